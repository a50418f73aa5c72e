//! `serve` and `up`: replicas that answer over HTTP, and meet their peers by themselves.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use bayou::State;
use children::PORTS_PER_NODE;
use clap::Args;
use commands::cluster::up::UpFlags;
use commands::print::{print_notice, print_or_continue};
use commands::service::export::{self, ExportFlags};
use commands::service::lifetime::Lifetime;
use commands::service::{open_files, preflight};
use node::Url;
use node::tls::Credentials;
use serde_json::json;

use super::adopt::{self, KeyChoice};
use super::failures::Failures;
use super::flags::{ForgetAfter, Secrets, Target};
use super::primary::succession_warning;
use crate::error::{Result, invalid};
use crate::folder::{Folder, MAX_STEPS};
use crate::forgetting::{self, Policy};
use crate::http::client::Peer;
use crate::http::server::{self, Access, STACK_BYTES, USUAL_CLIENTS};
use crate::log::Log;
use crate::transfer::BATCH_ITEMS;
use crate::{api, files};

/// The time between two truncations of a served log.
const TRUNCATION_PERIOD: Duration = Duration::from_secs(10);

/// The commits between two searches for deleted keys to forget. A search reads the entries of up to
/// 100,000 commits, and so each entry at most 10 times.
const FORGETTING_INTERVAL: u64 = 10_000;

/// The longest wait for the peers at the start. They tell an outdated copy of a directory what it
/// is before it accepts a write, but a replica must also work offline.
const FIRST_CONTACT: Duration = Duration::from_secs(2);

#[derive(Args)]
pub struct Serve {
    /// The address for applications, other replicas and the console. One that other machines reach
    /// needs --token-file or --client-cert-auth
    #[arg(long, default_value = "127.0.0.1:7600", value_name = "IP:PORT")]
    listen: SocketAddr,
    /// A replica to synchronise with whenever it can be reached; repeat it for several
    #[arg(long = "peer", value_name = "URL")]
    peers: Vec<Url>,
    #[command(flatten)]
    chores: Chores,
    /// A file through which a test fills the disk of this replica
    #[arg(long, hide = true)]
    disk_gate: Option<PathBuf>,
    /// Stop when standard input ends, because the parent process has exited
    #[arg(long, hide = true)]
    with_parent: bool,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    secrets: Secrets,
    /// Serve only clients with a certificate that --trusted-ca-file has signed
    #[arg(long, requires_all = ["cert_file", "trusted_ca_file"])]
    client_cert_auth: bool,
    #[command(flatten)]
    export: ExportFlags,
}

#[derive(Args)]
#[command(
    mut_arg("base_port", |flag| flag.default_value("7600")
        .help("The first port: replica i listens on BASE_PORT + 10 i")),
    mut_arg("data", |flag| flag.default_value("synod-bayou-data")),
)]
pub struct Up {
    #[command(flatten)]
    pub cluster: UpFlags,
    #[command(flatten)]
    chores: Chores,
    #[command(flatten)]
    export: ExportFlags,
}

/// What a served replica does by itself, and its limit.
#[derive(Args, Clone, Copy)]
struct Chores {
    /// The seconds between two synchronisations with a peer. With 0, only the command sync does it
    #[arg(long, default_value_t = 1, value_name = "SECONDS")]
    sync_every: u32,
    /// The number of committed writes that stay in the log
    #[arg(long, default_value_t = 100_000, value_name = "WRITES")]
    keep: u64,
    #[command(flatten)]
    forget: ForgetAfter,
    /// How many clients may be connected to a replica [default: 128; up to 10000 where `ulimit -n`
    /// can exceed 1024]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    max_clients: Option<u32>,
}

impl Serve {
    pub fn run(self) -> Result<()> {
        let access = self.access()?;
        let peers = self.peers.iter().map(|url| self.secrets.peer(url)).collect::<Result<_>>()?;
        let hold = self.chores.forget.hold;
        let folder = self.target.open()?;
        let folder = Arc::new(folder.with_gate(self.disk_gate.as_deref())?);
        hold.notice().into_iter().for_each(print_notice);
        node::private::warning(&folder.path).into_iter().for_each(print_notice);
        let status = api::status(&folder)?;
        folder.with(|it| Ok(self.role_warning(it.state())))?.into_iter().for_each(print_notice);
        let lifetime = Lifetime::begin(self.with_parent)?;
        let _exporter = export::start(self.export.settings("bayou", &status.replica))?;
        let scheme = if access.tls.is_some() { "https" } else { "http" };
        self.chores.start(&folder, peers)?;
        folder.peers.check()?;
        if !self.peers.is_empty() {
            folder.check_is_current()?;
        }
        let address =
            server::start(folder.clone(), self.listen, access, self.chores.max_clients(1))?;
        let url = format!("{scheme}://{address}");
        match self.target.json {
            true => print_or_continue(
                json!({ "event": "ready", "replica": status.replica, "url": url }),
            ),
            false => print_or_continue(format!("The replica {} serves at {url}", status.replica)),
        }
        lifetime.report_ready();
        // Ending at any moment is safe, so nothing waits for a request or a synchronisation.
        lifetime.block_until_stop();
        Ok(())
    }

    /// Checks all flags and the files that they name. Returns what the replica would do.
    pub fn check(&self, warnings: &mut Vec<String>) -> Result<String> {
        self.access()?;
        for url in &self.peers {
            self.secrets.peer(url)?;
        }
        let data = &self.target.data;
        warnings.extend(preflight::check_folder(data)?);
        if Folder::has_replica(data) {
            match Log::inspect(&data.join(files::LOG)) {
                Ok(state) => warnings.extend(self.role_warning(&state)),
                Err(why) => warnings.push(format!("cannot read {}: {why}", data.display())),
            }
        } else {
            warnings.push(format!("{} has no replica yet: `create` makes one", data.display()));
        }
        warnings.extend(preflight::port_warning(self.listen));
        let (clients, address) = (self.chores.max_clients(1), self.listen);
        Ok(format!("The replica in {} takes up to {clients} clients at {address}.", data.display()))
    }

    /// Returns what the operator may not expect from a replica in this role.
    fn role_warning(&self, state: &State) -> Option<String> {
        let data = &self.target.data;
        if state.is_primary() {
            return state.is_successor().then(|| succession_warning(data));
        }
        self.chores.forget.forget_after.is_some().then(|| {
            format!(
                "{} is not the primary, so --forget-after has no effect until it is promoted",
                data.display()
            )
        })
    }

    fn access(&self) -> Result<Access> {
        let Secrets { cert_file, key_file, trusted_ca_file, .. } = &self.secrets;
        let authorities = if self.client_cert_auth { trusted_ca_file } else { &None };
        let tls = Credentials::for_port(cert_file, key_file, authorities).map_err(invalid)?;
        let access = Access { token: self.secrets.token()?, tls };
        if !self.listen.ip().is_loopback() {
            if access.token.is_none() && !self.client_cert_auth {
                return Err(invalid(format!(
                    "anybody who reaches {} could change the database: add --token-file",
                    self.listen
                )));
            }
            if access.tls.is_none() {
                print_notice("without --cert-file, the token and the data travel unencrypted");
            }
        }
        Ok(access)
    }
}

impl Up {
    pub fn run(self) -> Result<()> {
        let flags = &self.cluster;
        flags.check_ports()?;
        flags.check_ports_are_free()?;
        let is_node = Folder::has_replica(&flags.data) || node::log::has_log(&flags.data);
        if is_node || flags.data.join("cluster.json").exists() {
            return Err(invalid(format!(
                "{} belongs to a single node or to another system: name another with --data",
                flags.data.display()
            )));
        }
        let path = |node: u16| flags.data.join(format!("n{node}"));
        if Folder::has_replica(&path(flags.nodes)) {
            return Err(invalid(format!(
                "{} has more than {} replicas: raise --nodes, or name another --data directory",
                flags.data.display(),
                flags.nodes
            )));
        }
        let hold = self.chores.forget.hold;
        hold.notice().into_iter().for_each(print_notice);
        let lifetime = Lifetime::begin(flags.with_parent)?;
        let _exporter = export::start(self.export.settings("bayou", "up"))?;
        let address =
            |node| SocketAddr::from((Ipv4Addr::LOCALHOST, flags.base_port + PORTS_PER_NODE * node));
        let (mut folders, mut replicas) = (Vec::new(), Vec::new());
        for node in 0..flags.nodes {
            let folder = Arc::new(open_or_create(path(node), node, address(0))?);
            let clients = self.chores.max_clients(flags.nodes);
            server::start(folder.clone(), address(node), Access::default(), clients)?;
            replicas.push((api::status(&folder)?, format!("http://{}", address(node))));
            folders.push(folder);
        }
        for (node, folder) in (0..).zip(&folders) {
            let peers = (0..node).map(|other| Peer::plain(address(other)));
            self.chores.start(folder, peers.collect::<Result<_>>()?)?;
        }
        self.announce(&replicas);
        lifetime.report_ready();
        lifetime.block_until_stop();
        Ok(())
    }

    fn announce(&self, replicas: &[(api::Status, String)]) {
        if self.cluster.json {
            let all = replicas.iter().map(|(it, url)| json!({ "replica": it.replica, "url": url }));
            return print_or_continue(json!({ "event": "ready", "replicas": Vec::from_iter(all) }));
        }
        let data = self.cluster.data.display();
        print_or_continue("Synod Bayou");
        for (node, (status, url)) in replicas.iter().enumerate() {
            let api::Status { replica, role, .. } = status;
            print_or_continue(format!("  {data}/n{node}  {url}  {replica} ({role})"));
        }
        let (last, url) = (replicas.len() - 1, &replicas[0].1);
        print_or_continue(format!(
            "Try   synod-bayou write -d {data}/n{last} \"CREATE TABLE notes (text); \
             INSERT INTO notes VALUES ('hello')\"\n      \
             curl {url}/read -d '{{\"query\": \"SELECT * FROM notes\"}}'  # after they met\n\
             Open  {url}/ to see what a replica knows. Ctrl-C stops all."
        ));
    }
}

/// Returns the replica of a node of `up`. A new one is created by the primary.
fn open_or_create(path: PathBuf, node: u16, primary: SocketAddr) -> Result<Folder> {
    let peer = Peer::plain(primary)?;
    let folder = match node {
        _ if Folder::has_replica(&path) => Folder::open(&path)?,
        0 if Folder::has_replica(&path.with_file_name("n1")) => {
            return Err(invalid(format!(
                "the primary {} is gone: back up another replica, and restore that file there",
                path.display()
            )));
        }
        0 => {
            adopt::found(&path, MAX_STEPS, KeyChoice::Fixed, None)?;
            Folder::open(&path)?
        }
        _ => peer.create_replica(&path)?,
    };
    if node > 0 && api::status(&folder)?.role == "incomplete" {
        peer.synchronise(&folder, BATCH_ITEMS, |_| {})?;
    }
    Ok(folder)
}

impl Chores {
    /// Returns the limit of each of the replicas that share this process.
    fn max_clients(self, replicas: u16) -> u32 {
        let all = open_files::default_clients(USUAL_CLIENTS);
        let share = all / u32::from(replicas);
        self.max_clients.unwrap_or(share.max(all.min(USUAL_CLIENTS)))
    }

    fn start(self, folder: &Arc<Folder>, peers: Vec<Peer>) -> Result<()> {
        let period = Duration::from_secs(self.sync_every.into());
        let (untried, all_tried) = mpsc::channel::<()>();
        for peer in peers.into_iter().filter(|_| !period.is_zero()) {
            let folder = folder.clone();
            let mut untried = Some(untried.clone());
            repeat(period, move || {
                let mut span = spans::Span::server("anti-entropy", None);
                let on_round = |_: &_| folder.peers.note_same_database();
                let result = span.run(|| peer.synchronise(&folder, BATCH_ITEMS, on_round));
                folder.peers.note_outcome(peer.url.to_string(), result.as_ref().err());
                drop(untried.take());
                result.inspect_err(|_| span.fail("the synchronisation has failed")).map(drop)
            })?;
        }
        let folder = folder.clone();
        let mut failures = Failures::of(&folder)?;
        drop(untried);
        _ = all_tried.recv_timeout(FIRST_CONTACT); // It returns once no sender is left.
        let policy = Policy::new(self.keep, self.forget.forget_after);
        let mut next_search = 0;
        repeat(TRUNCATION_PERIOD, move || {
            folder.remove_leftovers()?;
            crate::room::hold_ballast(&folder.path)?;
            // This also executes what an interrupted synchronisation has left.
            folder.catch_up()?;
            failures.announce(&folder)?;
            folder.check_is_current()?; // Its log keeps the stranded writes.
            folder.with(|replica| {
                replica.truncate(self.keep)?;
                if replica.state().known.commit >= next_search {
                    forgetting::forget(replica, policy)?;
                    next_search = replica.state().known.commit + FORGETTING_INTERVAL;
                }
                Ok(())
            })
        })
    }
}

/// Does a chore again and again. Peers are mostly offline, so an error is printed once.
fn repeat(period: Duration, mut chore: impl FnMut() -> Result<()> + Send + 'static) -> Result<()> {
    let mut last_error = None;
    thread::Builder::new().stack_size(STACK_BYTES).spawn(move || {
        loop {
            let error = chore().err().map(|error| error.to_string());
            error.iter().filter(|_| error != last_error).for_each(print_notice);
            last_error = error;
            thread::park_timeout(period);
        }
    })?;
    Ok(())
}
