//! Sentinel's discovery, by which clients of Redis find another node when theirs is lost.
//!
//! Every node is a sentinel, on its port for clients. It names the leader as the master, which
//! saves a client one hop. Any node takes any command, so an outdated answer harms nobody.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use bytes::Bytes;
use dynamo_consistent::{Call, Census, Response};
use dynamo_types::Reply;
use dynamo_types::channels::{Publication, Space};
use dynamo_types::commands::{error, keyword};
use model::NodeId;
use node::Address;

use super::catalog::misuse;
use super::cluster::{CUT_OFF_TIME, Cluster};
use super::front::Front;
use super::mailbox::lock;

const SUBCOMMANDS: [&str; 8] = [
    "get-master-addr-by-name",
    "masters",
    "master",
    "replicas",
    "slaves",
    "sentinels",
    "ckquorum",
    "myid",
];

/// The channel that announces another master.
const SWITCH_CHANNEL: &str = "+switch-master";

/// The channel that announces the former master as a replica. node-redis listens only to this one.
const REPLICA_CHANNEL: &str = "+slave";

/// The time between two looks at the leader.
const INTERVAL: Duration = Duration::from_millis(50);

/// The time between two looks at the quorum of a leaderless node, which cost more.
const QUORUM_INTERVAL: Duration = Duration::from_millis(250);

const NO_QUORUM: &str = "NOQUORUM This node reaches too few members of its cluster.";

/// What a node needs to be a sentinel.
pub struct Sentinel {
    me: NodeId,
    /// The names by which clients ask for the cluster.
    names: Vec<String>,
    /// Whether this node has stored [`Census::SENTINEL_KEY`], or is doing so. A leaderless one
    /// names only itself, and so stores nothing.
    has_noted_clients: Arc<AtomicBool>,
    is_evacuated: AtomicBool,
    /// The last leader that a client may have heard of.
    announced: Mutex<Option<Server>>,
}

/// A member that has started.
#[derive(Clone)]
struct Server {
    node: NodeId,
    address: Address,
    is_connected: bool,
}

/// The cluster as this node sees it.
struct View {
    servers: Vec<Server>,
    /// The node that clients should use, unless this one is cut off.
    master: Option<Server>,
}

impl Sentinel {
    pub fn new(me: NodeId, names: Vec<String>) -> Sentinel {
        Sentinel {
            me,
            names,
            has_noted_clients: Arc::default(),
            is_evacuated: AtomicBool::new(false),
            announced: Mutex::default(),
        }
    }

    /// Returns whether the node is cut off, and has sent its clients away. It then refuses
    /// `HELLO`, because Lettuce asks its next sentinel only after a failed handshake.
    pub fn is_evacuated(&self) -> bool {
        self.is_evacuated.load(Ordering::Relaxed)
    }

    /// Lets all nodes know that their clients can find another one.
    fn note_clients(&self, cluster: &Cluster) {
        if !self.has_noted_clients.swap(true, Ordering::Relaxed) && cluster.is_consistent() {
            let cluster = cluster.clone();
            let has_noted = self.has_noted_clients.clone();
            tokio::spawn(async move {
                let result = cluster.store_setting(Census::SENTINEL_KEY, "yes".into()).await;
                has_noted.store(result.is_ok(), Ordering::Relaxed);
            });
        }
    }
}

/// Executes `SENTINEL`.
pub async fn execute(
    front: &Front,
    arguments: &[Bytes],
    has_sent_config: bool,
) -> Result<Reply, Reply> {
    let Sentinel { me, names, .. } = &front.sentinel;
    let subcommand = keyword(&arguments[0], &SUBCOMMANDS);
    let wanted = match (subcommand, &arguments[1..]) {
        ("myid", []) => return Ok(Reply::Bulk(run_id(*me).into())),
        ("masters", []) => &names[..],
        ("" | "myid" | "masters", _) | (_, [] | [_, _, ..]) => {
            return Err(misuse("sentinel", &arguments[0], &SUBCOMMANDS));
        }
        (_, [name]) => match names.iter().position(|own| own == name) {
            Some(place) => &names[place..=place],
            None if subcommand == "get-master-addr-by-name" => return Ok(Reply::NullArray),
            None => {
                let names = names.join(", ");
                return Err(error(format!(
                    "No such master with that name. --sentinel-name has {names}."
                )));
            }
        },
    };
    let view = View::of(front).await;
    let Some(master) = &view.master else {
        // A client then asks its next sentinel.
        return match subcommand {
            "get-master-addr-by-name" => Ok(Reply::NullArray),
            "masters" => Ok(Reply::Array(Vec::new())),
            _ => Err(Reply::Error(NO_QUORUM.into())),
        };
    };
    // StackExchange.Redis probes every server with `CONFIG GET` and then `SENTINEL MASTERS`.
    let is_probe = subcommand == "masters" && has_sent_config;
    if !is_probe && !matches!(subcommand, "ckquorum" | "sentinels") {
        front.sentinel.note_clients(&front.cluster);
    }
    let others = |node: NodeId| view.servers.iter().filter(move |it| it.node != node);
    Ok(match subcommand {
        "get-master-addr-by-name" => {
            Reply::bulks([master.address.host.clone(), master.address.port.to_string()])
        }
        "masters" => {
            Reply::Array(wanted.iter().map(|it| view.describe_master(master, it)).collect())
        }
        "master" => view.describe_master(master, &wanted[0]),
        "sentinels" => Reply::Array(others(*me).map(Server::describe_sentinel).collect()),
        "ckquorum" => {
            let usable = view.servers.iter().filter(|it| it.is_connected).count();
            Reply::Status(format!("OK {usable} usable Sentinels"))
        }
        _ => Reply::Array(others(master.node).map(|it| it.describe_replica(master)).collect()),
    })
}

/// Announces each new leader of a consistent cluster, and sends clients away from a node that is
/// cut off. It ends with the front.
pub async fn watch(front: Weak<Front>) {
    let mut quorum_lost_at = None;
    while let Some(front) = front.upgrade() {
        let announced = lock(&front.sentinel.announced).as_ref().map(|it| it.node);
        if front.cluster.status().leader().is_some_and(|leader| Some(leader) != announced) {
            View::of(&front).await;
        }
        let is_evacuated = must_evacuate(&front, &mut quorum_lost_at).await;
        let was_evacuated = front.sentinel.is_evacuated.swap(is_evacuated, Ordering::Relaxed);
        if is_evacuated && !was_evacuated {
            close_connections(&front);
        }
        let interval = if front.cluster.is_consistent() { INTERVAL } else { QUORUM_INTERVAL };
        drop(front);
        tokio::time::sleep(interval).await;
    }
}

/// Publishes a change of the leader.
fn announce(front: &Front, leader: &Server) {
    let mut announced = lock(&front.sentinel.announced);
    let Some(old) = announced.replace(leader.clone()) else { return };
    if old.node == leader.node {
        return;
    }
    let (old, new) = (&old.address, &leader.address);
    for name in &front.sentinel.names {
        let from = format!("{} {}", old.host, old.port);
        let to = format!("{} {}", new.host, new.port);
        let replica = format!("slave {}:{} {from} @ {name} {to}", old.host, old.port);
        for (channel, text) in
            [(SWITCH_CHANNEL, format!("{name} {from} {to}")), (REPLICA_CHANNEL, replica)]
        {
            front.hub.deliver(&Publication::new(Space::Channel, channel.into(), text.into()));
        }
    }
}

/// Returns whether this node is cut off, and may have clients that can find another one.
async fn must_evacuate(front: &Front, quorum_lost_at: &mut Option<Instant>) -> bool {
    let Front { cluster, sentinel, .. } = front;
    let Cluster::Consistent(node) = cluster else {
        if sentinel.has_noted_clients.load(Ordering::Relaxed) && cluster.lacks_quorum().await {
            return quorum_lost_at.get_or_insert_with(Instant::now).elapsed() >= CUT_OFF_TIME;
        }
        *quorum_lost_at = None;
        return false;
    };
    if !cluster.is_cut_off() {
        return false;
    }
    matches!(node.call(Call::Census, 0).await, Ok(Response::Census(it)) if it.has_sentinel_clients)
}

/// Returns whether this node must fail health checks. A leaderless one can still serve smaller
/// quorums, so it does that only for Sentinel's clients.
pub fn is_unfit(front: &Front) -> bool {
    front.cluster.is_cut_off() || front.sentinel.is_evacuated()
}

/// Ends all connections, as Sentinel does at a former master. Some clients ask again only then.
fn close_connections(front: &Front) {
    let open = front.registry.open();
    open.iter().for_each(|profile| profile.mailbox.abort());
    tracing::warn!(
        event = "failover",
        "closing {} connections, so that their clients find a node with a quorum",
        open.len()
    );
}

impl View {
    /// Looks at the cluster, and announces a new leader.
    async fn of(front: &Front) -> View {
        let me = front.sentinel.me;
        let status = front.cluster.status();
        let members = front.cluster.report().await.map(|it| it.members).unwrap_or_default();
        let connected = status.connected();
        let servers = Vec::from_iter(members.iter().filter_map(|member| {
            let address = Address::from_url(member.clients.first()?)?;
            let is_connected = member.number == me || connected.contains(&member.number);
            Some(Server { node: member.number, address, is_connected })
        }));
        let usable = |node: NodeId| servers.iter().find(|it| it.node == node && it.is_connected);
        // During an election, this node holds commands back until there is a leader.
        let has_majority = 2 * servers.iter().filter(|it| it.is_connected).count() > members.len();
        let may_serve = if front.cluster.is_consistent() {
            has_majority && !front.cluster.is_cut_off()
        } else {
            !front.cluster.lacks_quorum().await
        };
        let own = if may_serve { usable(me) } else { None };
        let leader = status.leader().and_then(usable);
        if let Some(leader) = leader {
            announce(front, leader);
        }
        let master = leader.or(own).cloned();
        View { servers, master }
    }

    fn describe_master(&self, master: &Server, name: &str) -> Reply {
        let others = (self.servers.len() - 1).to_string();
        let quorum = (self.servers.len() / 2 + 1).to_string();
        let counts =
            [("num-slaves", others.clone()), ("num-other-sentinels", others), ("quorum", quorum)];
        master.describe(name.into(), "master", counts)
    }
}

impl Server {
    fn describe_sentinel(&self) -> Reply {
        self.describe(run_id(self.node), "sentinel", [])
    }

    fn describe_replica(&self, master: &Server) -> Reply {
        let link = [
            ("master-link-status", if self.is_connected { "ok" } else { "err" }.into()),
            ("master-host", master.address.host.clone()),
            ("master-port", master.address.port.to_string()),
        ];
        self.describe(self.address.to_string(), "slave", link)
    }

    fn describe<const N: usize>(
        &self,
        name: String,
        role: &str,
        further: [(&'static str, String); N],
    ) -> Reply {
        let flags =
            if self.is_connected { role.into() } else { format!("s_down,{role},disconnected") };
        let fields = [
            ("name", name),
            ("ip", self.address.host.clone()),
            ("port", self.address.port.to_string()),
            ("runid", run_id(self.node)),
            ("flags", flags),
        ];
        let pair = |(name, value): (&'static str, String)| {
            (Reply::Bulk(name.into()), Reply::Bulk(value.into()))
        };
        Reply::Map(fields.into_iter().chain(further).map(pair).collect())
    }
}

/// Returns the number of a member in the forty digits that clients expect.
fn run_id(node: NodeId) -> String {
    format!("{:040x}", node.0)
}
