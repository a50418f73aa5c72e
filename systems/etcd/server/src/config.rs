//! The configuration of a node.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use api::etcd::Limits;
use model::{NodeId, NodeSet};
use node::peers::Access;
use node::tls::{Credentials, Tls};
use node::{Address, ELECTION_TIMEOUT, Gate, Timing};
use replica::Member;

use crate::error::Error;
use crate::keys::NodeKeys;
use crate::maps::map_of;
use crate::order::StoreOrder;
use crate::retention::Retention;
use crate::tokens::{AUTH_TOKEN_TTL, JwtKeys};
use crate::urls::Urls;

/// The names of the ways in which a node can lie, for [`Config::lie`].
pub const LIES: [&str; 8] =
    ["twins", "replay", "view-change", "forge", "censor", "false-state", "clock", "all"];

/// The usual cost of the hashes of passwords, as in etcd.
pub const DEFAULT_BCRYPT_COST: u32 = 10;

/// The usual quota in bytes, as in etcd: 2 GiB.
pub const DEFAULT_QUOTA: u64 = 2 << 30;

/// The usual growth of the log before a checkpoint: 200,000 puts of 256 bytes, which a restart
/// replays in less than a second.
pub const DEFAULT_CHECKPOINT_BYTES: u64 = node::DEFAULT_CHECKPOINT_BYTES;

/// The usual interval at which idle watchers that want it hear of the revision, as in etcd.
pub const WATCH_PROGRESS_INTERVAL: Duration = Duration::from_secs(600);

/// The usual interval at which the leader compares the states of the members. A comparison takes
/// each member about a third of a second for a million keys, on a thread of its own.
pub const CORRUPT_CHECK_INTERVAL: Duration = Duration::from_secs(300);

/// The configuration of a node and its cluster.
#[derive(Clone, Debug)]
pub struct Config {
    /// This node's number.
    pub me: NodeId,
    /// The cluster's random number. A node refuses connections from other clusters and does not
    /// open their data folders.
    pub cluster: u64,
    /// The nodes that this one knows at first, including itself. Later, the replicated state names
    /// the members.
    pub members: BTreeMap<NodeId, Addresses>,
    /// The names of the founders, if they are not `n0` and so on.
    pub names: BTreeMap<NodeId, String>,
    /// The protocol that orders the commands. All nodes have the same one.
    pub order: StoreOrder,
    /// Where this node listens.
    pub listen: Listen,
    /// Whether this node has joined a running cluster. Otherwise `members` have founded it, and
    /// each of them is started with the same ones.
    pub has_joined: bool,
    /// The size of the store in bytes above which this node refuses to write keys. Reads, deletes
    /// and compactions go on, so that clients can make room.
    pub quota: u64,
    /// The number of bytes that the log grows, at least, before a checkpoint is written only to
    /// shorten a restart.
    pub checkpoint_bytes: u64,
    /// What this node accepts from its clients.
    pub limits: Limits,
    /// How much of the history remains readable.
    pub retention: Retention,
    /// The interval at which idle watchers that want it hear of the revision.
    pub watch_progress_interval: Duration,
    /// The interval at which the leader compares the states of the members.
    pub corrupt_check_interval: Duration,
    /// The time for which the token of a user is valid after its last use.
    pub auth_token_ttl: Duration,
    /// The keys with which the nodes sign tokens, if other programs must be able to check them.
    pub jwt: Option<JwtKeys>,
    /// Other addresses at which this node reaches some peers, such as those of a proxy.
    /// A peer is named by its number, or by its own address.
    pub routes: BTreeMap<String, SocketAddr>,
    /// The folder of this node's log.
    pub data: PathBuf,
    /// Which of the two ports use TLS.
    pub tls: Tls,
    /// Whether this node serves linearizable reads without asking the others when it leads; see
    /// `protocols/order/src/raft/leases.rs`.
    pub uses_leases: bool,
    /// The URLs of this node with their schemes, if the addresses are not enough.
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
    /// [credentials](NodeKeys::credentials) must be those for peers in `tls`.
    pub keys: Option<NodeKeys>,
    /// The way in which this node lies to its peers, to test a Byzantine order: one of [`LIES`].
    pub lie: Option<String>,
    /// Whether this node keeps the version of its cluster from rising.
    pub holds_upgrade: bool,
    /// The faults that a test injects into this node.
    pub disk_gate: Option<Arc<Gate>>,
}

/// The addresses of a node, under which others reach it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Addresses {
    /// The address for clients. If it is unknown, it is the one for peers: both cannot be the same.
    pub clients: Address,
    /// The address for peers.
    pub peers: Address,
}

/// The addresses at which a node listens, if they differ from those under which others reach it.
#[derive(Clone, Debug, Default)]
pub struct Listen {
    /// The addresses for clients.
    pub clients: Vec<SocketAddr>,
    /// The Unix sockets for clients on this machine. If there are any, `clients` can be empty.
    pub sockets: Vec<PathBuf>,
    /// Further addresses that answer only probes and requests for metrics, always without TLS.
    pub metrics: Vec<SocketAddr>,
    /// The address for peers.
    pub peers: Option<SocketAddr>,
}

impl Config {
    /// Returns the usual configuration of a node that has no place in a cluster yet.
    pub fn new(data: PathBuf) -> Config {
        Config::founder(NodeId(0), 0, Vec::new(), data)
    }

    /// Returns the usual configuration of a node that founds a cluster with these members, `n0` and
    /// so on.
    pub fn founder(me: NodeId, cluster: u64, members: Vec<Addresses>, data: PathBuf) -> Config {
        let members = map_of(NodeId::first(members.len()).zip(members));
        let (quota, routes) = (DEFAULT_QUOTA, BTreeMap::new());
        Config {
            me,
            cluster,
            members,
            names: BTreeMap::new(),
            order: StoreOrder::default(),
            listen: Listen::default(),
            has_joined: false,
            quota,
            checkpoint_bytes: DEFAULT_CHECKPOINT_BYTES,
            limits: Limits::USUAL,
            retention: Retention::Everything,
            watch_progress_interval: WATCH_PROGRESS_INTERVAL,
            corrupt_check_interval: CORRUPT_CHECK_INTERVAL,
            auth_token_ttl: AUTH_TOKEN_TTL,
            jwt: None,
            routes,
            data,
            tls: Tls::default(),
            uses_leases: false,
            urls: Urls::default(),
            wal_folder: None,
            forces_new_cluster: false,
            peer_access: Access::default(),
            max_learners: None,
            bcrypt_cost: DEFAULT_BCRYPT_COST,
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
            holds_upgrade: false,
            disk_gate: None,
        }
    }

    /// Checks that the settings agree with each other, without opening a port or a file.
    ///
    /// # Errors
    /// Fails with the reason for which a node would not start.
    pub fn check(&self) -> Result<(), Error> {
        self.own_addresses()?;
        let order = self.order;
        order.check_nodes(self.members.len())?;
        self.check_keys()?;
        if let Some(why) = order.why_fixed().filter(|_| self.has_joined) {
            return Err(Error::Config(format!("this node cannot join a cluster, because {why}")));
        }
        if let Some(most) = order.max_command_bytes().filter(|it| *it < self.limits.request_bytes) {
            return Err(Error::Config(format!(
                "--max-request-bytes can be at most {most} with --order {order}"
            )));
        }
        let why = if order != StoreOrder::Raft && self.uses_leases {
            "leader leases need the order raft"
        } else if self.uses_leases && self.election_timeout().start > Timing::MIN_ELECTION_TIMEOUT {
            "--leader-leases needs an --election-timeout of at most 175 ms, because a member with \
             a shorter one could elect another leader during a lease: remove one of the two"
        } else {
            return Ok(());
        };
        Err(Error::Config(why.into()))
    }

    /// Checks that this node has its own keys if its order needs any, and none otherwise.
    fn check_keys(&self) -> Result<(), Error> {
        let (order, me, nodes) = (self.order, self.me, self.members.len());
        let pins = self.tls.peers.as_deref().and_then(Credentials::pins);
        let needless = |flag| format!("{flag} needs --order pbft or hotstuff, not {order}");
        let why = match (&self.keys, &self.lie) {
            (Some(_), _) if !order.is_byzantine() => needless("--keys"),
            (_, Some(_)) if !order.is_byzantine() => needless("--lie"),
            (None, _) if order.is_byzantine() => format!(
                "--order {order} needs --keys: the command `keys --nodes {nodes}` creates a file \
                 for each node"
            ),
            (Some(keys), _) if keys.nodes() != nodes => format!(
                "the keys are those of a cluster of {} nodes, but this one has {nodes}",
                keys.nodes()
            ),
            (Some(keys), _) if keys.node() != me => format!(
                "the keys are those of {}, but this node is {me}: give it {me}.keys. Founders with \
                 names are numbered in the order of their names",
                keys.node()
            ),
            (Some(keys), _) if pins != Some(&keys.pins()?) => {
                "the credentials for peers must be those of the keys".into()
            }
            (_, Some(lie)) if !LIES.contains(&lie.as_str()) => {
                format!("--lie must be one of {}", LIES.join(", "))
            }
            _ => return Ok(()),
        };
        Err(Error::Config(why))
    }

    /// Returns this node's own addresses.
    ///
    /// # Errors
    /// Fails if the node is not in `members`, or if there are more members than protocols support.
    pub fn own_addresses(&self) -> Result<&Addresses, Error> {
        let count = self.members.len();
        if count > model::NodeSet::CAPACITY {
            return Err(Error::Config(format!(
                "a cluster has at most {} nodes, not {count}",
                model::NodeSet::CAPACITY
            )));
        }
        self.members.get(&self.me).ok_or_else(|| {
            Error::Config(format!("{} is not one of the cluster's {count} nodes", self.me))
        })
    }

    /// Returns the node with these addresses as a member of the replicated state.
    pub fn as_member(&self, node: NodeId, addresses: &Addresses) -> Member {
        let clients = Some(&addresses.clients).filter(|clients| **clients != addresses.peers);
        Member {
            name: self.names.get(&node).cloned().unwrap_or_else(|| node.to_string()),
            peers: vec![self.tls.peer_url(&addresses.peers)],
            clients: clients.map(|clients| self.tls.client_url(clients)).into_iter().collect(),
            is_learner: false,
        }
    }

    /// Returns the addresses at which this node listens for clients.
    pub fn client_ports(&self, own: &Addresses) -> Vec<SocketAddr> {
        match self.listen.clients.is_empty() && self.listen.sockets.is_empty() {
            true => vec![own.clients.listen()],
            false => self.listen.clients.clone(),
        }
    }

    /// Returns the address at which this node listens for peers.
    pub fn peer_port(&self, own: &Addresses) -> SocketAddr {
        self.listen.peers.unwrap_or_else(|| own.peers.listen())
    }

    /// Returns the nodes that have founded the cluster, or none if this one has joined it later.
    pub fn founders(&self) -> NodeSet {
        let members = self.members.keys().copied();
        members.filter(|_| !self.has_joined).collect()
    }

    /// Returns whether this node has a name, and founds its cluster alone.
    pub fn is_sole_founder(&self) -> bool {
        self.founders().len() == 1 && !self.names.is_empty()
    }

    /// Returns the settings that the nodes of all systems have. They lack the ports, which
    /// [`Config::urls`] can change.
    pub(crate) fn of_node(&self) -> node::Config {
        let engine = self.order.into();
        let (data, no_port) = (self.data.clone(), SocketAddr::from(([0; 4], 0)));
        let mut node = node::Config::new(self.me, self.cluster, engine, data, no_port);
        node.listen.clear();
        node.tls.clone_from(&self.tls.peers);
        node.peer_access.clone_from(&self.peer_access);
        node.routes.clone_from(&self.routes);
        node.checkpoint_bytes = self.checkpoint_bytes;
        node.timing = self.timing;
        node.holds_upgrade = self.holds_upgrade;
        node.gate.clone_from(&self.disk_gate);
        node
    }

    /// Returns the range from which election timeouts are drawn.
    pub fn election_timeout(&self) -> Range<Duration> {
        self.timing.map_or(ELECTION_TIMEOUT, |timing| timing.election_timeout())
    }

    /// Returns the time after which a request fails without a response. As in etcd, it is 5 s for
    /// queues and disks, and two election timeouts. It is at least 7 s, etcd's usual value.
    pub fn request_timeout(&self) -> Duration {
        node::request_timeout(&self.election_timeout())
    }

    /// Returns the node with this id in etcd's API.
    pub fn node(&self, member_id: u64) -> Option<NodeId> {
        node(self.cluster, member_id)
    }

    /// Returns the id of a node in etcd's API. It is never 0.
    pub fn member_id(&self, node: NodeId) -> u64 {
        member_id(self.cluster, node)
    }
}

/// Returns the node of a cluster with this id in etcd's API.
pub fn node(cluster: u64, id: u64) -> Option<NodeId> {
    (0..u16::MAX).map(NodeId).find(|node| member_id(cluster, *node) == id)
}

/// Returns the id of a cluster's node in etcd's API. It is never 0.
pub fn member_id(cluster: u64, node: NodeId) -> u64 {
    model::Fingerprint::of(&(cluster, node)).max(1)
}
