//! The settings of a node that most operators leave at their defaults.

use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use node::peers::Access;
use node::{ELECTION_TIMEOUT, Timing};

use crate::keys::NodeKeys;
use crate::urls::Urls;

/// The names of the ways in which a node can lie, for [`Options::lie`].
pub const LIES: [&str; 8] =
    ["twins", "replay", "view-change", "forge", "censor", "false-state", "clock", "all"];

/// The settings of a node beside its [`Config`](crate::Config).
#[derive(Clone, Debug)]
pub struct Options {
    /// The URLs of this node with their schemes, if the addresses in the `Config` are not enough.
    pub urls: Urls,
    /// The folder of the log's segments, if it is not the data folder.
    pub wal_folder: Option<PathBuf>,
    /// Whether this node becomes the only member of its cluster, and keeps its data.
    pub forces_new_cluster: bool,
    /// The token that this node proves to its peers, and demands of them.
    pub peer_access: Access,
    /// The number of members that may be learners, if it is limited. It applies only when this
    /// node adds a learner.
    pub max_learners: Option<usize>,
    /// The cost of the hashes of new passwords, from 4 to 31.
    pub bcrypt_cost: u32,
    /// Whether users can log in for a token. Otherwise only certificates name users.
    pub has_tokens: bool,
    /// Whether the clients' port also serves the API as JSON.
    pub has_gateway: bool,
    /// The origins of pages that may call this node from a browser. `*` allows all.
    pub cors_origins: Vec<String>,
    /// The host names under which clients without TLS may call this node. `*` allows all.
    pub allowed_hosts: Vec<String>,
    /// The interval at which this node pings a client, or `None` for no pings.
    pub keepalive_interval: Option<Duration>,
    /// The time that a client has to respond to a ping.
    pub keepalive_timeout: Duration,
    /// The number of streams that one connection may open, if it is less than the node's limit.
    pub max_streams: Option<u32>,
    /// The timers of the order protocol, if they are not its usual ones.
    pub timing: Option<Timing>,
    /// The keys of this node, which a Byzantine order needs. Their
    /// [credentials](NodeKeys::credentials) must be those for peers in the `Config`.
    pub keys: Option<NodeKeys>,
    /// The way in which this node lies to its peers, to test a Byzantine order: one of [`LIES`].
    pub lie: Option<String>,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            urls: Urls::default(),
            wal_folder: None,
            forces_new_cluster: false,
            peer_access: Access::default(),
            max_learners: None,
            bcrypt_cost: 10,
            has_tokens: true,
            has_gateway: true,
            cors_origins: vec!["*".into()],
            allowed_hosts: vec!["*".into()],
            // The connection of a client that has disappeared is closed within a minute and a half.
            keepalive_interval: Some(Duration::from_secs(60)),
            keepalive_timeout: Duration::from_secs(30),
            max_streams: None,
            timing: None,
            keys: None,
            lie: None,
        }
    }
}

impl Options {
    /// Returns the range from which election timeouts are drawn.
    pub fn election_timeout(&self) -> Range<Duration> {
        self.timing.map_or(ELECTION_TIMEOUT, |timing| timing.election_timeout())
    }

    /// Returns the time after which a request fails without a response. As in etcd, it is 5 s for
    /// queues and disks, and two election timeouts. It is at least 7 s, etcd's usual value.
    pub fn request_timeout(&self) -> Duration {
        node::request_timeout(&self.election_timeout())
    }
}
