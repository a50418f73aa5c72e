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
use node::{Address, ELECTION_TIMEOUT, Error, Gate, Timing, Url};
use replica::Member;
use replica::joiner::Place;

use crate::keys::NodeKeys;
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
    /// The numbers of this node and of its cluster, and the members that it knows at first. Later,
    /// the replicated state names them. A URL without a scheme has TLS if this node has.
    pub place: Place,
    /// The name of this node. Without one, it is `n0` or the like, and its flags have the current
    /// addresses of all founders.
    pub name: Option<String>,
    /// Where this node listens, and where others reach it.
    pub urls: Urls,
    /// The protocol that orders the commands. All nodes have the same one.
    pub order: StoreOrder,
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
    /// The address for clients.
    pub clients: Address,
    /// The address for peers.
    pub peers: Address,
}

impl Addresses {
    /// Returns the place of one of the founders with these addresses.
    pub fn place(me: NodeId, cluster: u64, founders: &[Addresses]) -> Place {
        let member = |founder: &Addresses| Member {
            peers: vec![founder.peers.to_string()],
            clients: vec![founder.clients.to_string()],
            ..Member::default()
        };
        Place::founder(cluster, me, founders.iter().map(member).collect())
    }
}

impl Config {
    /// Returns the usual configuration of a node that has neither URLs nor a place yet.
    pub fn new(data: PathBuf) -> Config {
        Config {
            place: Place::default(),
            name: None,
            order: StoreOrder::default(),
            quota: DEFAULT_QUOTA,
            checkpoint_bytes: DEFAULT_CHECKPOINT_BYTES,
            limits: Limits::USUAL,
            retention: Retention::Everything,
            watch_progress_interval: WATCH_PROGRESS_INTERVAL,
            corrupt_check_interval: CORRUPT_CHECK_INTERVAL,
            auth_token_ttl: AUTH_TOKEN_TTL,
            jwt: None,
            routes: BTreeMap::new(),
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
        self.check_place()?;
        self.check_keys()?;
        let order = self.order;
        if let Some(why) = order.why_fixed().filter(|_| self.forces_new_cluster) {
            return Err(node::forced::refusal(&format!("{why}. Restore a backup")));
        }
        if let Some(why) = order.why_fixed().filter(|_| self.place.has_joined) {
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
        let (order, me, nodes) = (self.order, self.me(), self.place.members.len());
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

    fn check_place(&self) -> Result<(), Error> {
        let (me, count, most) = (self.me(), self.place.members.len(), NodeSet::CAPACITY);
        if count > most {
            return Err(Error::Config(format!("a cluster has at most {most} nodes, not {count}")));
        }
        // The log of a node with a name may show that it was removed.
        if self.name.is_none() && !self.place.members.contains_key(&me) {
            return Err(Error::Config(format!("{me} is not one of the cluster's {count} nodes")));
        }
        self.order.check_nodes(count)
    }

    /// Returns this node's number.
    pub fn me(&self) -> NodeId {
        self.place.node
    }

    /// Returns the cluster's random number.
    pub fn cluster(&self) -> u64 {
        self.place.cluster
    }

    /// Returns the name and the URLs that this node publishes.
    pub fn own(&self) -> Member {
        let texts = |urls: &[Url], has_tls| {
            Vec::from_iter(urls.iter().map(|url| url.or_tls(has_tls).to_string()))
        };
        Member {
            name: self.name.clone().unwrap_or_else(|| self.me().to_string()),
            peers: texts(&self.urls.advertise_peers, self.tls.peers.is_some()),
            clients: texts(&self.urls.advertise_clients, self.tls.clients.is_some()),
            is_learner: false,
        }
    }

    /// Returns the members of the place, this node included. All have names, and URLs with schemes.
    pub fn members(&self) -> BTreeMap<NodeId, Member> {
        let mut members = BTreeMap::from([(self.me(), self.own())]);
        for (node, listed) in &self.place.members {
            let member = members.entry(*node).or_insert_with(|| Member {
                name: if listed.name.is_empty() { node.to_string() } else { listed.name.clone() },
                clients: with_schemes(&listed.clients, |it| self.tls.client_url(it)),
                ..Member::default()
            });
            member.peers = with_schemes(&listed.peers, |it| self.tls.peer_url(it));
        }
        members
    }

    /// Returns the nodes that have founded the cluster, or none if this one has joined it later.
    pub fn founders(&self) -> NodeSet {
        if self.place.has_joined { NodeSet::EMPTY } else { self.members().into_keys().collect() }
    }

    /// Returns the flags with which `synod restore` prepares the folder of this place.
    pub fn restore_flags(&self) -> String {
        let Place { node, cluster, members, .. } = &self.place;
        format!("--node {} --cluster {cluster:016x} --nodes {}", node.0, members.len())
    }

    /// Returns the settings that the nodes of all systems have. They lack the ports, which are in
    /// [`Config::urls`].
    pub fn of_node(&self) -> node::Config {
        let engine = self.order.into();
        let (data, no_port) = (self.data.clone(), SocketAddr::from(([0; 4], 0)));
        let mut node = node::Config::new(self.me(), self.cluster(), engine, data, no_port);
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
        node(self.cluster(), member_id)
    }

    /// Returns the id of a node in etcd's API. It is never 0.
    pub fn member_id(&self, node: NodeId) -> u64 {
        member_id(self.cluster(), node)
    }
}

/// Replaces each plain address by its URL.
fn with_schemes(urls: &[String], url_of: impl Fn(&Address) -> String) -> Vec<String> {
    let complete = |text: &String| match Address::from_url(text) {
        Some(address) if !text.contains("://") => url_of(&address),
        _ => text.clone(),
    };
    urls.iter().map(complete).collect()
}

/// Returns the node of a cluster with this id in etcd's API.
pub fn node(cluster: u64, id: u64) -> Option<NodeId> {
    (0..u16::MAX).map(NodeId).find(|node| member_id(cluster, *node) == id)
}

/// Returns the id of a cluster's node in etcd's API. It is never 0.
pub fn member_id(cluster: u64, node: NodeId) -> u64 {
    model::Fingerprint::of(&(cluster, node)).max(1)
}
