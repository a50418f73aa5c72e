//! `synod restore`: begins a new cluster with the content of a backup.

use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use clap::Args;
use commands::backup::{Summary, refuse_foreign};
use commands::failure::Failure;
use commands::name::command;
use commands::print::print_notice;
use commands::service::membership::parse_cluster;
use model::{Fingerprint, NodeId};
use node::Url;
use node::log::quoted;
use node::tls::Tls;
use replica::joiner::Place;
use server::{Backup, Founder, HashCheck, NewFolder, StoreOrder};

use crate::data_folder::{open_cluster_file, up_flags};
use crate::founders::Founders;

/// The maximum number of nodes, with the type that clap expects.
const MAX_NODES: i64 = children::MAX_NODES as i64;

/// More revisions than a cluster makes in a millisecond. Until the year 2286, the time of day in
/// this unit is below the 10¹⁵ revisions that Bigtable allows its lock service.
const REVISIONS_PER_MILLISECOND: u128 = 100;

/// The arguments of `synod restore`.
#[derive(Args)]
pub struct Restore {
    /// A backup of Synod or of etcd, as `etcdctl snapshot save` writes it
    file: PathBuf,
    /// Only verify the backup, and say what it has
    #[arg(long)]
    check: bool,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    /// Restore a file whose checksum is missing or wrong, such as member/snap/db of a stopped etcd
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true",
        default_value = "false", value_name = "BOOL", hide_default_value = true,
        value_parser = clap::builder::BoolishValueParser::new(), action = clap::ArgAction::Set)]
    skip_hash_check: bool,
    /// Has no effect, because Synod maps no file into memory
    #[arg(long, hide = true)]
    initial_memory_map_size: Option<u64>,
    #[command(flatten)]
    target: Target,
}

/// The folder and the identity of the new cluster.
#[derive(Args)]
#[command(mut_arg("nodes", crate::serve::with_usual_nodes))]
pub struct Target {
    /// The new data directory. `synod up --data` or `synod serve --data` then starts from it
    #[arg(long, alias = "data-dir", default_value = "synod-data")]
    data: PathBuf,
    /// The number of nodes of the new cluster
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=MAX_NODES))]
    nodes: u16,
    /// The protocol that will order the commands of the new cluster
    #[arg(long, default_value_t, value_parser = crate::serve::order())]
    order: StoreOrder,
    /// Raise the revision by this much, past all that clients remember, and compact the earlier
    /// ones. 0 keeps the history, and is safe only if the old cluster has no later write [default:
    /// at least 1000000000000; 0 for migrate]
    #[arg(long, value_name = "REVISIONS")]
    bump_revision: Option<u64>,
    /// As in etcdutl. A --bump-revision above 0 implies it
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true",
        value_name = "BOOL", value_parser = clap::builder::BoolishValueParser::new(),
        action = clap::ArgAction::Set)]
    mark_compacted: Option<bool>,
    /// Prepare only the directory of this node, for `synod serve` with the same --node and
    /// --cluster. Restore the same backup on each machine
    #[arg(long, requires = "cluster")]
    node: Option<u16>,
    /// The number of the new cluster: up to 16 hexadecimal digits
    #[arg(long, value_parser = parse_cluster, requires = "node")]
    cluster: Option<u64>,
    #[command(flatten, next_help_heading = "To prepare one node, with the flags of its `serve`")]
    founders: Founders,
    /// The URLs of this node for its peers. They must be those in --initial-cluster
    #[arg(long, value_name = "URLS", value_delimiter = ',')]
    initial_advertise_peer_urls: Vec<Url>,
    /// The directory of the log's segments, if it is not the data directory
    #[arg(long, value_name = "DIR")]
    wal_dir: Option<String>,
}

/// Where the content of a new cluster comes from.
#[derive(Clone, Copy)]
pub enum Origin {
    /// Clients may have seen later revisions.
    Backup,
    /// A cluster that has no later revision.
    IdleCluster,
}

impl Restore {
    /// Prepares the folders, and prints how to start the cluster.
    pub fn run(self) -> Result<(), Failure> {
        refuse_foreign(&self.file, "etcd")?;
        if self.file.is_dir() {
            let flags = "--nodes 3";
            server::log::check_folder_with(&self.file, flags).map_err(fail)?;
            return Err(Failure::new(format!(
                "{} is a directory, not a backup: `etcdctl snapshot save FILE` makes one",
                self.file.display()
            )));
        }
        if self.initial_memory_map_size.is_some() {
            print_notice("--initial-memory-map-size has no effect: no file is mapped");
        }
        if !self.check {
            self.target.check(Origin::Backup)?;
        }
        let check = if self.skip_hash_check { HashCheck::Skipped } else { HashCheck::Required };
        let backup = Backup::read(&self.file, check).map_err(fail)?;
        let summary = if self.check {
            describe(&backup).intact()
        } else {
            self.target.restore(backup, Origin::Backup)?
        };
        summary.print("etcd", &self.file, self.json)
    }
}

impl Target {
    /// Checks the flags and the folders, before the long work on the backup.
    pub fn check(&self, origin: Origin) -> Result<(), Failure> {
        if self.mark_compacted.is_some_and(|is_set| is_set != (self.bump(origin) > 0)) {
            return Err(Failure::new(
                "--mark-compacted must be true exactly if --bump-revision is above 0. Leave it out",
            ));
        }
        let of_serve = std::env::var_os("ETCD_DATA_DIR").filter(|folder| !folder.is_empty());
        if of_serve.is_some_and(|folder| folder != self.data.as_os_str()) {
            let (data, serve) = (self.data.display(), command("serve"));
            print_notice(format_args!(
                "WARNING: the backup goes to {data}, but ETCD_DATA_DIR names another directory for \
                 `{serve}`. --data-dir chooses the directory"
            ));
        }
        let urls = &self.initial_advertise_peer_urls;
        let own = self.founders.own_url();
        if let Some(first) = urls.first()
            && !urls.iter().any(|url| url.address() == own.as_ref())
        {
            return Err(Failure::new(format!(
                "--initial-cluster must give this node the URLs of --initial-advertise-peer-urls: \
                 {}={first}",
                self.founders.name
            )));
        }
        let single_node = self.single_node()?;
        let nodes = single_node.map_or(self.nodes.into(), |founder| founder.founders);
        self.order.check_nodes(nodes).map_err(fail)?;
        if single_node.is_none() && self.wal().is_some() {
            return Err(Failure::new(
                "--wal-dir belongs to one node: add its --name and --initial-cluster",
            ));
        }
        [&*self.data].into_iter().chain(self.wal()).try_for_each(NewFolder::check).map_err(fail)
    }

    /// Prepares the folders with the content of a backup, and returns how to start the cluster.
    pub fn restore(&self, mut backup: Backup, origin: Origin) -> Result<Summary, Failure> {
        let single_node = self.single_node()?;
        let mut bump = self.bump(origin);
        // Nodes that restore separately must agree on the revision, so they cannot ask a clock.
        let decides_alone = single_node.is_none_or(|founder| founder.founders == 1);
        if bump > 0 && self.bump_revision.is_none() && decides_alone {
            // The backup of a restored cluster is close to the clock, so this must grow too.
            let least = bump + distance_to_clock(CLOCK_IN_2027);
            bump = least.max(distance_to_clock(backup.state().revision()));
        }
        if bump > 0 {
            backup.bump_revision(bump).map_err(fail)?;
        }
        let mut text = match single_node {
            Some(founder) => self.restore_node(&backup, founder)?,
            None => self.restore_cluster(&backup)?,
        };
        let auth = backup.auth();
        if !(auth.users.is_empty() && auth.roles.is_empty()) {
            let state = if auth.is_enabled { "enabled" } else { "DISABLED" };
            let (users, roles) = (auth.users.len(), auth.roles.len());
            text = format!(
                "Authentication is {state}, as in the backup. Users: {users}, roles: {roles}.\n\
                 {text}"
            );
        }
        Ok(describe(&backup).worded(|_| text))
    }

    /// Returns the number of revisions that the new cluster skips.
    fn bump(&self, origin: Origin) -> u64 {
        self.bump_revision.unwrap_or(match origin {
            Origin::Backup => store::etcd::SKIPPED_REVISIONS.unsigned_abs(),
            Origin::IdleCluster => 0,
        })
    }

    /// Returns the folder of the segments, unless it is the data folder.
    fn wal(&self) -> Option<&Path> {
        let is_other =
            |wal: &&Path| std::path::absolute(wal).ok() != std::path::absolute(&self.data).ok();
        self.wal_dir.as_deref().filter(|wal| !wal.is_empty()).map(Path::new).filter(is_other)
    }

    /// Returns the node, if only one folder is wanted.
    fn single_node(&self) -> Result<Option<Founder>, Failure> {
        let order = self.order;
        if self.node.is_some() || !self.founders.are_listed() {
            if let Some(name) = self.founders.given_name().filter(|_| self.node.is_none()) {
                return Err(Failure::new(format!(
                    "--name needs the list of founders: add --initial-cluster {name}=PEER_URL"
                )));
            }
            let (numbers, founders) = (self.node.map(NodeId).zip(self.cluster), self.nodes.into());
            return Ok(numbers.map(|(node, cluster)| Founder { node, cluster, founders, order }));
        }
        let Place { node, cluster, members, .. } = self.listed_place()?;
        Ok(Some(Founder { node, cluster, founders: members.len(), order }))
    }

    fn listed_place(&self) -> Result<Place, Failure> {
        self.founders.listed_place(&[], &Tls::default(), &self.data)
    }

    fn restore_node(&self, backup: &Backup, founder: Founder) -> Result<String, Failure> {
        let mut place = if self.node.is_none() { Some(self.listed_place()?) } else { None };
        // Founders with different backups must be in different clusters. In the same one, they
        // would agree on a log and apply it to different states.
        if let Some(place) = &mut place
            && !place.is_sole_founder()
        {
            place.cluster = Fingerprint::of(&(place.cluster, backup.digest()));
        }
        let cluster = place.as_ref().map_or(founder.cluster, |place| place.cluster);
        let founder = Founder { cluster, ..founder };
        let folder = NewFolder::begin(&self.data).map_err(fail)?;
        let wal = self.wal().map(NewFolder::begin).transpose().map_err(fail)?;
        folder.fill(backup, wal.as_ref(), founder).map_err(fail)?;
        wal.into_iter().chain([folder]).try_for_each(NewFolder::finish).map_err(fail)?;
        // The flags of the first start cannot tell the number of the cluster.
        place.iter().try_for_each(|place| server::save_place(&self.data, place)).map_err(fail)?;
        let (data, Founder { node, founders, .. }) = (self.data.display(), founder);
        Ok(format!("{data} is ready for {node} of a cluster of {founders} nodes."))
    }

    fn restore_cluster(&self, backup: &Backup) -> Result<String, Failure> {
        let (data, nodes, order) = (&self.data, self.nodes, self.order);
        let mut folders = vec![NewFolder::begin(data).map_err(fail)?];
        let cluster = open_cluster_file(data, nodes, order)?;
        for node in (0..nodes).map(NodeId) {
            let folder = NewFolder::begin(&data.join(node.to_string())).map_err(fail)?;
            let founder = Founder { node, cluster, founders: nodes.into(), order };
            folder.fill(backup, None, founder).map_err(fail)?;
            folders.insert(0, folder);
        }
        folders.into_iter().try_for_each(NewFolder::finish).map_err(fail)?;
        let (flags, data) = (up_flags(nodes, order), quoted(data));
        Ok(format!("Start the restored cluster:  {} {flags} --data {data}", command("up")))
    }
}

/// The revision that stands for the first moment of 2027.
const CLOCK_IN_2027: i64 = 179_876_160_000_000;

/// Returns the jump that takes a revision to the time of day. It passes the revisions of clusters
/// that were restored from the same backup before, of which the backup cannot know.
fn distance_to_clock(revision: i64) -> u64 {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() * REVISIONS_PER_MILLISECOND;
    (now as u64).saturating_sub(revision.unsigned_abs())
}

fn describe(backup: &Backup) -> Summary {
    let revision = backup.state().revision();
    let summary = Summary::new(format!("revision {revision}")).with("revision", revision);
    summary.warn(backup.warnings().to_vec())
}

fn fail(error: impl ToString) -> Failure {
    Failure::new(error.to_string())
}
