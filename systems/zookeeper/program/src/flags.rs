//! The flags of a node.

use std::net::SocketAddr;
use std::time::Duration;

use clap::value_parser;
use zookeeper::server::Settings;

use crate::access::Access;
use crate::admin_tls::AdminTls;

/// The sizes to which requests can be limited. A frame of the log has up to four times as much.
pub const REQUEST_BYTES: std::ops::RangeInclusive<i64> = 1024..=16 << 20;

/// The longest --sync-limit in milliseconds. It also delays the keepalive of TCP, for which Linux
/// takes at most 32,767 s.
pub const MAX_SYNC_LIMIT: u64 = 8 * 3_600_000;

/// The four-letter words that a node answers.
pub const WORDS: [&str; 18] = [
    "ruok", "srvr", "stat", "mntr", "envi", "conf", "cons", "wchs", "isro", "crst", "srst", "dirs",
    "gtmk", "stmk", "hash", "dump", "wchc", "wchp",
];

/// The words that show paths, whatever their ACLs say.
const REVEALING_WORDS: [&str; 3] = ["dump", "wchc", "wchp"];

/// The flags of a node.
#[derive(clap::Args, Clone)]
pub struct ZooKeeper {
    /// The shortest session timeout. A client that asks for less gets this
    #[arg(long, value_name = "MS", default_value_t = Settings::default().min_timeout,
        value_parser = value_parser!(u32).range(1..=i32::MAX.into()))]
    pub min_session_timeout: u32,
    /// The longest session timeout
    #[arg(long, value_name = "MS", default_value_t = Settings::default().max_timeout,
        value_parser = value_parser!(u32).range(1..=i32::MAX.into()))]
    pub max_session_timeout: u32,
    /// How long a node waits for a silent leader or quorum while their connections are open.
    /// ZooKeeper calls this syncLimit, and counts in ticks [default: the election timeout]
    #[arg(long, value_name = "MS", value_parser = value_parser!(u64).range(1..=MAX_SYNC_LIMIT))]
    pub sync_limit: Option<u64>,
    /// The same until a follower is synchronised with a new leader. ZooKeeper calls this initLimit
    /// [default: as for --sync-limit]
    #[arg(long, value_name = "MS", value_parser = value_parser!(u32).range(1..))]
    pub init_limit: Option<u32>,
    /// Let every read see all writes that any client has seen. A read then needs a majority
    #[arg(long)]
    pub linearizable_reads: bool,
    /// Without a majority, serve reads to the clients that accept a read-only node
    #[arg(long, conflicts_with = "linearizable_reads")]
    pub read_only_mode: bool,
    /// Let clients that may write /zookeeper/config add, promote and remove members
    #[arg(long)]
    pub reconfig_enabled: bool,
    /// While this node is the only member, list nobody in /zookeeper/config, and let only its own
    /// user and root back up or change the members without a credential
    #[arg(long)]
    pub standalone: bool,
    /// Leave the client addresses out of /zookeeper/config, so that clients behind a proxy or NAT
    /// keep their connection strings
    #[arg(long)]
    pub hide_client_addresses: bool,
    /// Let other users and machines back up, import and change the members without a credential.
    /// They can then read every znode
    #[arg(long)]
    pub open_peer_port: bool,
    /// Refuse clients until `migrate` has loaded the data into this cluster
    #[arg(long)]
    pub await_import: bool,
    /// The size of the largest request. A larger one closes its connection. ZooKeeper calls this
    /// jute.maxbuffer
    #[arg(long, value_name = "BYTES", default_value_t = 0xfffff,
        value_parser = value_parser!(u32).range(REQUEST_BYTES))]
    pub max_request_bytes: u32,
    /// The size of the tree from which writes that add znodes or data get QuotaExceeded. Every node
    /// holds the tree in memory
    #[arg(long, value_name = "BYTES", default_value_t = Settings::default().max_size,
        value_parser = value_parser!(u64).range(1..))]
    pub max_data_bytes: u64,
    /// How many clients may be connected from one IP address; 0 for any number. ZooKeeper calls
    /// this maxClientCnxns
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    pub max_clients_per_address: usize,
    /// The four-letter words that the client port answers [default: all but dump, wchc and wchp,
    /// which show paths]
    #[arg(long, value_name = "WORDS", value_delimiter = ',', 
        default_values = WORDS.into_iter().filter(|word| !REVEALING_WORDS.contains(word)),
        value_parser = WORDS, hide_default_value = true)]
    pub four_letter_words: Vec<String>,
    /// Also serve the clients of the client port at this address, such as one of loopback, if it is
    /// free
    #[arg(long, value_name = "IP:PORT")]
    pub also_listen: Option<SocketAddr>,
    /// How many clients may be connected to that port, and to --secure-listen [default: as for
    /// --max-clients]
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u32).range(1..=1_000_000))]
    pub max_further_clients: Option<u32>,
    /// Serve the commands of ZooKeeper's AdminServer over HTTP. They need no login, and show paths
    #[arg(long, value_name = "IP:PORT")]
    pub admin_server: Option<SocketAddr>,
    /// Go on without the AdminServer if its port is in use
    #[arg(long, requires = "admin_server")]
    pub admin_server_if_free: bool,
    /// The path below which it has its commands
    #[arg(long, value_name = "PATH", default_value = "/commands")]
    pub admin_server_path: String,
    #[command(flatten)]
    pub admin_tls: AdminTls,
    /// Serve /metrics under the names of ZooKeeper's provider for Prometheus
    #[arg(long, value_name = "IP:PORT")]
    pub metrics_listen: Option<SocketAddr>,
    /// Log each write of this node's clients, with its user and its result
    #[arg(long)]
    pub audit: bool,
    #[command(flatten)]
    pub access: Access,
}

impl ZooKeeper {
    /// Returns the sync limit and the init limit. Zero stands for the election timeout.
    pub fn silence_limits(&self) -> (Duration, Duration) {
        let sync_limit = self.sync_limit.unwrap_or(0);
        let init_limit = self.init_limit.map_or(sync_limit, u64::from);
        (Duration::from_millis(sync_limit), Duration::from_millis(init_limit))
    }
}
