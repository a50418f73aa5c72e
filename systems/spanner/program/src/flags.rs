//! The flags of a node.

use std::thread;
use std::time::Duration;

use clap::{ValueEnum, value_parser};
use node::Address;
use spanner::{GroupSettings, Locality, Settings};
use spanner_sql::Limits;
use truetime::{Drift, Source};

use crate::access::Access;

/// The least memory for replicas. Its cache holds the largest value of the map.
const MIN_MEMORY_BYTES: u64 = 4 << 20;

/// The share of that memory which the log of one idle range may keep.
const KEPT_LOG_DIVISOR: u64 = 1 << 14;

/// The share of that memory up to which a database has one range with `--postgres`. The memtables
/// have as much at most, so a merge of that range's files takes about as long as their flush.
const FIRST_SPLIT_DIVISOR: u64 = 4;

/// The greatest limit of a transaction. Its commit names some 16,000 ranges in one entry of a log.
const MAX_TRANSACTION_BYTES: u64 = 128 << 30;

/// The usual limit of a message. Parsing that much text delays other clients noticeably.
const MESSAGE_BYTES: u32 = 16 << 20;

/// That limit with `--postgres`. The largest `bytea` takes half of it as text.
const POSTGRES_MESSAGE_BYTES: u32 = 256 << 20;

/// The length of the name of a region or a zone. Nodes send it to each other twice a second.
const MAX_PLACE_BYTES: usize = 64;

/// The settings that only Spanner has. All nodes of a cluster should have the same, but for their
/// regions and zones.
#[derive(Clone, clap::Args)]
pub struct Spanner {
    /// Found a cluster with the defaults that PostgreSQL's applications expect: READ COMMITTED, and
    /// the disk as the limit of data and transactions. That choice is stored with the data
    #[arg(long)]
    pub postgres: bool,
    /// How many nodes keep each range
    #[arg(long, value_name = "COUNT", default_value_t = usual().replication as u8,
        value_parser = value_parser!(u8).range(1..=9))]
    replicas: u8,
    /// The region of this node. The replicas of a range spread over regions, then zones, then hosts
    #[arg(long, value_name = "NAME", value_parser = parse_place)]
    region: Option<String>,
    /// The zone of this node within its region, such as a building or a rack
    #[arg(long, value_name = "NAME", value_parser = parse_place)]
    zone: Option<String>,
    /// The region that has a replica of every range, and all leaders while it is up
    #[arg(long, value_name = "NAME", value_parser = parse_place, requires = "region")]
    pub preferred_region: Option<String>,
    /// The size above which a range splits
    #[arg(long, value_name = "BYTES", default_value_t = usual().split_bytes,
        value_parser = value_parser!(u64).range(4096..))]
    range_bytes: u64,
    /// The size below which a database stays in one range, where commits are cheapest. Only a load
    /// from several nodes splits it earlier [default: 0; with --postgres, a quarter of
    /// --data-memory-bytes]
    #[arg(long, value_name = "BYTES")]
    first_split_bytes: Option<u64>,
    /// The requests in a second above which a range splits
    #[arg(long, value_name = "COUNT", default_value_t = (usual().split_load / window()) as u32,
        value_parser = value_parser!(u32).range(1..))]
    range_load: u32,
    /// For how long an old version of a row stays readable
    #[arg(long, value_name = "SECONDS", default_value_t = usual().retention.as_secs() as u32,
        value_parser = value_parser!(u32).range(1..))]
    version_retention: u32,
    /// For how long a node may be silent before its replicas are replaced
    #[arg(long, value_name = "SECONDS", default_value_t = seconds(usual().repair_delay) as u32,
        value_parser = value_parser!(u32).range(1..=86_400))]
    repair_delay: u32,
    /// Where the true time comes from. All nodes need the same source
    #[arg(long, value_name = "SOURCE", default_value = "peers")]
    pub clock_source: ClockSource,
    /// The largest drift of a node's clock, in parts per million. All nodes need the same value
    #[arg(long, value_name = "PPM", default_value_t = usual().clock.drift.0,
        value_parser = value_parser!(u32).range(1..))]
    clock_drift: u32,
    /// The size of a node's replicas, with old versions, above which only deletions commit
    /// [default: 4294967296; with --postgres, no limit]
    #[arg(long, value_name = "BYTES")]
    max_data_bytes: Option<u64>,
    /// The memory of a node for its replicas: recent writes, logs, and the cache of its data files
    #[arg(long, value_name = "BYTES", default_value_t = usual().memory_bytes,
        value_parser = value_parser!(u64).range(MIN_MEMORY_BYTES..))]
    data_memory_bytes: u64,
    /// The size of the writes of one transaction. They need not fit into memory, so it may be
    /// raised up to 128 GiB [default: 536870912; with --postgres, 128 GiB]
    #[arg(long, value_name = "BYTES",
        value_parser = value_parser!(u64).range(1024..=MAX_TRANSACTION_BYTES))]
    max_transaction_bytes: Option<u64>,
    /// The memory of one statement, for sorts, joins, groups and results. Above half of it,
    /// they use temporary files
    #[arg(long, value_name = "BYTES", default_value_t = Limits::default().statement_bytes)]
    max_statement_bytes: usize,
    /// The memory of all statements and transactions of a node
    #[arg(long, value_name = "BYTES", default_value_t = Limits::default().node_bytes)]
    max_work_bytes: usize,
    /// The size of one message of a client, such as a statement or its parameters
    /// [default: 16777216; with --postgres, 268435456]
    #[arg(long, value_name = "BYTES", value_parser = value_parser!(u32).range(1024..=1 << 30))]
    max_message_bytes: Option<u32>,
    /// The threads that serve clients and run their SQL [default: the number of cores]
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u16).range(1..=1024))]
    client_threads: Option<u16>,
    /// The isolation level of a session that chooses none [default: serializable; with --postgres,
    /// read committed]
    #[arg(long, value_name = "LEVEL",
        value_parser = ["serializable", "repeatable read", "read committed"])]
    default_transaction_isolation: Option<String>,
    #[command(flatten)]
    pub access: Access,
}

/// The origin of the true time.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ClockSource {
    /// The median of the nodes' clocks, which they measure themselves
    Peers,
    /// The time service of each machine, such as chrony, with its bound on the error
    Machine,
}

impl Spanner {
    /// Returns the settings of the ranges.
    pub fn settings(&self) -> Settings {
        let source = match self.clock_source {
            ClockSource::Peers => Source::Peers,
            ClockSource::Machine => Source::Machine,
        };
        let usual = usual();
        let kept_bytes = (self.data_memory_bytes / KEPT_LOG_DIVISOR) as usize;
        let kept_bytes = kept_bytes.min(usual.groups.kept_bytes);
        Settings {
            groups: GroupSettings { kept_bytes, ..usual.groups },
            clock: truetime::Settings { source, drift: Drift(self.clock_drift), ..usual.clock },
            replication: self.replicas.into(),
            // A lock over a sequence would make `nextval` wait for its own caller.
            lock_prefix: spanner_sql::INDEX_PREFIX_BYTES,
            retention: Duration::from_secs(self.version_retention.into()),
            repair_delay: ticks(Duration::from_secs(self.repair_delay.into())),
            split_bytes: self.range_bytes,
            first_split_bytes: self.first_split_bytes(),
            split_load: u64::from(self.range_load) * window(),
            // Otherwise the halves of a range could merge again.
            merge_bytes: usual.merge_bytes.min(self.range_bytes / 8),
            max_transaction_bytes: self.max_transaction_bytes(),
            max_bytes: self.max_data_bytes(),
            memory_bytes: self.data_memory_bytes,
            ..usual
        }
    }

    /// Returns the locality of a node with these peer URLs.
    pub fn locality(&self, peers: &[String]) -> Locality {
        let address = peers.iter().find_map(|url| Address::from_url(url));
        let mut locality = Locality::default();
        locality.region = self.region.clone().unwrap_or_default();
        locality.zone = self.zone.clone().unwrap_or_default();
        locality.host = address.map(|it| it.host.to_ascii_lowercase()).unwrap_or_default();
        locality.is_preferred = self.region.is_some() && self.region == self.preferred_region;
        locality
    }

    /// Returns the number of threads for clients.
    pub fn client_threads(&self) -> usize {
        let cores = || thread::available_parallelism().map_or(1, usize::from);
        self.client_threads.map_or_else(cores, usize::from)
    }

    /// Returns the limits of the sessions.
    pub fn limits(&self) -> Limits {
        Limits {
            statement_bytes: self.max_statement_bytes,
            // A session also counts the memory around each key and value.
            transaction_bytes: 2 * self.max_transaction_bytes() as usize,
            node_bytes: self.max_work_bytes,
        }
    }

    /// Returns the isolation level of a session that chooses none.
    pub fn default_transaction_isolation(&self) -> &str {
        let default = if self.postgres { "read committed" } else { "serializable" };
        self.default_transaction_isolation.as_deref().unwrap_or(default)
    }

    /// Returns whether the operator has named that level.
    pub fn chooses_isolation(&self) -> bool {
        self.default_transaction_isolation.is_some()
    }

    /// Returns the limit of a client's message.
    pub fn max_message_bytes(&self) -> usize {
        let default = if self.postgres { POSTGRES_MESSAGE_BYTES } else { MESSAGE_BYTES };
        self.max_message_bytes.unwrap_or(default) as usize
    }

    fn first_split_bytes(&self) -> u64 {
        let default = if self.postgres { self.data_memory_bytes / FIRST_SPLIT_DIVISOR } else { 0 };
        self.first_split_bytes.unwrap_or(default)
    }

    fn max_data_bytes(&self) -> u64 {
        let default = if self.postgres { u64::MAX } else { usual().max_bytes };
        self.max_data_bytes.unwrap_or(default)
    }

    fn max_transaction_bytes(&self) -> u64 {
        let default =
            if self.postgres { MAX_TRANSACTION_BYTES } else { usual().max_transaction_bytes };
        self.max_transaction_bytes.unwrap_or(default)
    }
}

/// Returns a time in the ticks of the ranges.
pub fn ticks(time: Duration) -> spanner::Ticks {
    time.as_millis().div_ceil(usual().groups.tick.as_millis()) as spanner::Ticks
}

fn parse_place(text: &str) -> Result<String, String> {
    let name = text.trim();
    if name.is_empty() || name.len() > MAX_PLACE_BYTES {
        return Err(format!("a name has 1 to {MAX_PLACE_BYTES} bytes"));
    }
    Ok(name.to_lowercase())
}

fn seconds(ticks: spanner::Ticks) -> u64 {
    usual().groups.tick.mul_f64(ticks as f64).as_secs()
}

/// Returns the seconds over which the load of a range is measured.
fn window() -> u64 {
    seconds(usual().load_window).max(1)
}

fn usual() -> Settings {
    Settings::default()
}
