//! `serve`: runs one agent in this process.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::{Args, value_parser};
use commands::failure::Failure;
use commands::service::export::{self, ExportFlags};
use commands::service::hold::HoldFlag;
use commands::service::log::{Log, LogFlags};
use commands::service::stop::watch_for_stop;
use commands::service::systemd::Systemd;
use commands::service::{open_files, preflight};
use mesh::gossip::Member;
use mesh::{Agent, Input, Settings, check_label};
use model::NodeId;
use node::{Address, LimitedPort};
use tokio::signal::unix::{SignalKind, signal};
use tracing::{info, warn};

use super::gossip::{self, Network};
use super::store::StoreFlags;
use super::threads::Threads;
use super::{AgentFlags, Running, admin, dns};
use crate::api::files::Sources;
use crate::api::{self, AccessFlags};
use crate::memberlist::{VERSIONS, encode_tags};

/// The usual port of the HTTP API. The next one is for gossip.
pub const PORT: u16 = 8500;

/// The distances from that port to the admin port, and to the port for DNS.
pub const ADMIN: u16 = 2;
pub const DNS: u16 = 3;

/// The time for which a failed member is remembered, and contacted now and then. It is Serf's.
const RETENTION: Duration = Duration::from_secs(24 * 3600);

/// The time for which a stopping agent waits for the store: a timeout at one node, and a write.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(3);

/// The clients that fit into 1,024 open files, beside DNS, gossip and probes.
const USUAL_CLIENTS: u32 = 600;

/// The maximum number of seeds.
const MAX_SEEDS: usize = 64;

const VERSION: &str = env!("CARGO_PKG_VERSION");

const EXAMPLES: &str = "\
An agent keeps nothing on its disk. It starts again with the same name.

  synod serve --store 127.0.0.1:2379
  synod serve --store s0:2379,s1:2379,s2:2379 --name web-1 --listen 127.0.0.1:8500/10.0.0.7:8501 \\
      --join 10.0.0.5:8501,10.0.0.6:8501 --services /etc/synod/services

SIGHUP reads the files of services again.";

/// The arguments of `serve`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Serve {
    /// The unique name of this agent [default: derived from its gossip address]
    #[arg(long)]
    name: Option<String>,
    /// The addresses of the HTTP API and of gossip. Other members must reach the second one
    #[arg(long, value_name = "HTTP/GOSSIP", value_parser = addresses, conflicts_with = "members",
        default_value = "127.0.0.1:8500/127.0.0.1:8501")]
    listen: [SocketAddr; 2],
    /// The DNS address [default: API port + 3]
    #[arg(long, value_name = "IP:PORT")]
    dns: Option<SocketAddr>,
    /// The admin port, which has no login [default: API port + 2, on 127.0.0.1]
    #[arg(long, value_name = "IP:PORT")]
    admin: Option<SocketAddr>,
    /// The gossip addresses of some other members. They need not run yet
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    join: Vec<Address>,
    /// A JSON file that defines services and checks, or a directory of such files. Can be repeated
    #[arg(long, value_name = "PATH")]
    services: Vec<PathBuf>,
    /// A label of this node, by which queries select with `node-meta`. Can be repeated
    #[arg(long, value_name = "KEY:VALUE", value_parser = label)]
    node_meta: Vec<(String, String)>,
    /// How many clients may be connected to the HTTP API. Further ones are refused
    /// [default: 600; up to 10000 where `ulimit -n` can exceed 1024]
    #[arg(long, value_name = "COUNT",
        value_parser = value_parser!(u32).range(1..=1_000_000))]
    max_clients: Option<u32>,
    /// The addresses of all agents of `up`
    #[arg(long, hide = true, value_delimiter = ',', value_parser = addresses, requires = "node")]
    members: Vec<[SocketAddr; 2]>,
    /// This agent's place in --members
    #[arg(long, hide = true, requires = "members")]
    node: Option<u16>,
    /// The number that `up` has for its directory. An agent has no use for it
    #[arg(long, hide = true, requires = "members")]
    cluster: Option<String>,
    /// A directory whose subdirectory `services` counts as --services
    #[arg(long, hide = true, requires = "members")]
    data: Option<PathBuf>,
    /// Stop when standard input ends, because the parent process has exited
    #[arg(long, hide = true)]
    with_parent: bool,
    #[command(flatten)]
    log: LogFlags,
    #[command(flatten)]
    export: ExportFlags,
    #[command(flatten)]
    hold: HoldFlag,
    #[command(flatten)]
    access: AccessFlags,
    #[command(flatten)]
    store: StoreFlags,
    #[command(flatten)]
    agent: AgentFlags,
}

impl Serve {
    /// Runs the agent until it is asked to stop.
    pub fn run(mut self) -> Result<(), Failure> {
        if let Some(node) = self.node {
            let missing = || Failure::new("--node is not among --members");
            self.listen = *self.members.get(usize::from(node)).ok_or_else(missing)?;
            self.name = self.name.or(Some(NodeId(node).to_string()));
            self.join.extend(self.members.iter().map(|[_, gossip]| Address::from(*gossip)));
            self.services.extend(self.data.iter().map(|data| data.join("services")));
        }
        let log = Log::start(NodeId(self.node.unwrap_or(0)), &self.log, self.log.open()?);
        self.hold.log();
        super::probe::use_spare_files(self.max_clients());
        let runtime = commands::program::runtime()?;
        let (threads, others) = Threads::start()?;
        let result = runtime.block_on(self.serve(threads));
        others.into_iter().chain([runtime]).for_each(|it| it.shutdown_background());
        log.finish();
        result
    }

    /// Checks all flags and the files that they name. Returns what the agent would do.
    pub fn check(&self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        warnings.extend(self.ports()?.into_iter().filter_map(preflight::port_warning));
        self.access.load()?;
        self.store.load()?;
        self.agent.wire()?;
        self.sources().read().map_err(Failure::new)?;
        let name = self.settings(self.agent.zone()?.datacenter())?.me.name;
        let (clients, http) = (self.max_clients(), self.listen[0]);
        Ok(format!("The agent {name} takes up to {clients} clients at {http}."))
    }

    fn sources(&self) -> Sources {
        Sources {
            paths: self.services.clone(),
            node_meta: self.node_meta.iter().cloned().collect(),
        }
    }

    fn max_clients(&self) -> u32 {
        self.max_clients.unwrap_or_else(|| open_files::default_clients(USUAL_CLIENTS))
    }

    /// Returns the addresses for the HTTP API, gossip, DNS and operators.
    fn ports(&self) -> Result<[SocketAddr; 4], Failure> {
        let [http, peers] = self.listen;
        let names = self.dns.map_or_else(|| beside(http, DNS, http.ip(), "--dns"), Ok)?;
        let loopback = Ipv4Addr::LOCALHOST.into();
        let admin = self.admin.map_or_else(|| beside(http, ADMIN, loopback, "--admin"), Ok)?;
        Ok([http, peers, names, admin])
    }

    async fn serve(&self, threads: Threads) -> Result<(), Failure> {
        let stop = watch_for_stop(self.with_parent)?;
        let mut hangups =
            signal(SignalKind::hangup()).map_err(|it| Failure::new(it.to_string()))?;
        let [http, peers, names, admin] = self.ports()?;
        let (zone, access, store) = (self.agent.zone()?, self.access.load()?, self.store.load()?);
        let files = self.sources().read().map_err(Failure::new)?;
        let agent = Agent::new(self.settings(zone.datacenter())?, None);
        let _exporter = export::start(self.export.settings("mesh", agent.name()))?;
        let (network, packets) = Network::open(peers, self.agent.wire()?).map_err(busy(peers))?;
        let open = |address, limit| LimitedPort::open(address, limit).map_err(busy(address));
        let (clients, exchanges) =
            (open(http, self.max_clients() as usize)?, open(peers, gossip::MAX_CONNECTIONS)?);
        let queries = tokio::net::UdpSocket::bind(names).await.map_err(busy(names))?;
        let (resolvers, operators) =
            (open(names, dns::MAX_CONNECTIONS)?, open(admin, node::admin::MAX_CONNECTIONS)?);
        info!(
            event = "listening",
            pid = std::process::id(),
            "{} is listening for HTTP on {http}, for gossip on {peers}, for DNS on {names}, and \
             for operators on http://{admin}",
            agent.name()
        );
        let running = Running::start(agent, zone, store, self.sources(), network, threads);
        self.agent.warn_of_open_port(self.access.has_logins());
        running.input(Input::Files(files));
        tokio::spawn(gossip::receive_packets(running.clone(), packets));
        tokio::spawn(gossip::accept(running.clone(), exchanges));
        tokio::spawn(dns::serve_udp(running.clone(), queries));
        tokio::spawn(dns::serve_tcp(running.clone(), resolvers));
        tokio::spawn(api::serve(running.clone(), clients, access));
        let console = super::console::Console::new(http, &self.access);
        tokio::spawn(admin::serve(running.clone(), operators, console));
        let systemd = Systemd::from_environment(self.with_parent);
        tokio::spawn(report_ready(running.clone(), systemd.clone()));
        let reload = async {
            while hangups.recv().await.is_some() {
                match running.reload() {
                    Ok(()) => info!(event = "reload", "has read the files of services again"),
                    Err(why) => warn!(event = "reload", "keeps its services: {why}"),
                }
            }
        };
        tokio::select! {
            _ = stop => {}
            () = running.stop.notified() => {}
            () = reload => {}
        }
        systemd.report_stopping();
        leave(&running).await;
        Ok(())
    }

    fn settings(&self, datacenter: &str) -> Result<Settings, Failure> {
        let address = self.listen[1];
        let made = || address.to_string().replace(['[', ']'], "").replace(['.', ':'], "-");
        let name = self.name.clone().unwrap_or_else(made);
        check_label("the name of an agent", &name).map_err(Failure::new)?;
        let seeds = self.join.iter().map(Address::to_string);
        let seeds = Vec::from_iter(seeds.filter(|seed| *seed != address.to_string()));
        if seeds.len() > MAX_SEEDS {
            return Err(Failure::new(format!("--join takes at most {MAX_SEEDS} addresses")));
        }
        let tags = [("role", "mesh"), ("dc", datacenter), ("build", VERSION), api::upgrade::TAG];
        let tags = BTreeMap::from(tags.map(|(name, value)| (name, value.to_string())));
        let me = Member { name, address, meta: encode_tags(&tags), versions: VERSIONS[..].into() };
        let period = Duration::from_millis(self.agent.gossip_interval);
        let retention = (RETENTION.as_millis() / period.as_millis()) as u64;
        let update_interval = Duration::from_secs(self.agent.check_update_interval);
        Ok(Settings { me, seeds, period, retention, update_interval })
    }
}

/// Says so once the agent answers queries, and the store has the services of its files.
async fn report_ready(running: Arc<Running>, systemd: Systemd) {
    while !running.read(|agent| agent.obstacle().is_none() && agent.unpublished() == 0) {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    info!(event = "serving", "has read the catalogue, and answers queries");
    if let Err(error) = systemd.report_ready() {
        warn!("cannot tell systemd that this agent is ready: {error}");
    }
}

/// Tells the group and the store that the agent stops.
async fn leave(running: &Arc<Running>) {
    running.input(Input::Leave);
    let confirmed = async {
        while running.read(Agent::is_leaving) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    if tokio::time::timeout(LEAVE_TIMEOUT, confirmed).await.is_err() {
        commands::print::print_notice(
            "etcd has not confirmed that this agent leaves: if it does not return, remove it \
             with `synod-mesh members --remove`",
        );
    }
}

fn beside(http: SocketAddr, distance: u16, ip: IpAddr, flag: &str) -> Result<SocketAddr, Failure> {
    let address = http.port().checked_add(distance).map(|port| (ip, port).into());
    address.ok_or_else(|| Failure::new(format!("choose a port from 1 to 65535 with {flag}")))
}

fn busy(address: SocketAddr) -> impl Fn(std::io::Error) -> Failure {
    move |error| match error.kind() {
        std::io::ErrorKind::AddrInUse => Failure::new(format!("the port {address} is in use")),
        _ => Failure::new(format!("cannot listen on {address}: {error}")),
    }
}

/// Parses `KEY:VALUE`.
fn label(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once(':').filter(|(key, _)| !key.is_empty());
    pair.map(|(key, value)| (key.into(), value.into())).ok_or("expected KEY:VALUE".into())
}

/// Parses `HTTP/GOSSIP`.
fn addresses(text: &str) -> Result<[SocketAddr; 2], String> {
    let (http, gossip) = text.split_once('/').ok_or("expected HOST:PORT/HOST:PORT")?;
    let resolve = |text: &str| {
        let found = text.to_socket_addrs().ok().and_then(|mut all| all.next());
        found.filter(|it| it.port() != 0).ok_or(format!("{text} is not a known HOST:PORT"))
    };
    match [resolve(http)?, resolve(gossip)?] {
        [_, gossip] if gossip.ip().is_unspecified() => {
            Err("other members cannot reach an agent there: give its own address".into())
        }
        addresses => Ok(addresses),
    }
}
