//! The state of a serving node, from which the words and the AdminServer take their responses.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;

use model::NodeId;
use node::request_queue::lock;
use node::{Address, Url};
use zookeeper::response::SessionId;
use zookeeper::server::{Call, ConnectionSummary, Mode, Overview, Reply, SessionSummary};
use zookeeper::server_list::server_id;

use super::checkpoints;
use super::statistics::{Activity, Statistics, Summary};
use crate::front::Front;

/// The version of the protocol, by which clients choose their features, and that of Synod.
pub const VERSION: &str =
    concat!("3.9.3-synod-", env!("CARGO_PKG_VERSION"), ", built on an unknown date");

pub const NOT_SERVING: &str = "This ZooKeeper instance is not currently serving requests";

/// The value by which ZooKeeper says that the system chooses the backlog of a port.
pub const USUAL_BACKLOG: i32 = -1;

/// A node that serves clients.
pub struct View<'a> {
    pub front: &'a Front,
    pub overview: Overview,
    pub mode: Mode,
    pub statistics: Statistics,
}

/// A connection of a client.
pub struct Client<'a> {
    pub summary: &'a ConnectionSummary,
    pub address: SocketAddr,
    pub is_secure: bool,
    pub activity: Activity,
}

/// A member, as ZooKeeper would describe it.
pub struct Server {
    pub number: NodeId,
    pub id: u64,
    pub peers: Address,
    /// Its address for elections, which no node uses.
    pub election: Address,
    pub clients: String,
}

impl<'a> View<'a> {
    /// Returns the view of a node, unless it serves no clients.
    pub async fn take(front: &'a Front, lists_connections: bool) -> Option<View<'a>> {
        if !front.node.status().is_ready() {
            return None;
        }
        let reply = front.ask(Call::Inspect(lists_connections)).await?;
        let Reply::Overview(overview) = reply else { return None };
        let mode = match overview.mode? {
            // The file has `standaloneEnabled=false`, or servers that have not joined yet.
            Mode::Standalone if front.launch.is_some() && !front.flags.standalone => Mode::Leader,
            mode => mode,
        };
        front.count(|it| it.elections.follow(&front.node.status().elections(), front.config.me));
        let statistics = lock(&front.statistics).clone();
        Some(View { front, overview: *overview, mode, statistics })
    }

    /// Returns the number of znodes. ZooKeeper counts the root twice, and alerts compare numbers.
    pub fn node_count(&self) -> u64 {
        self.overview.totals.znodes + 1
    }

    /// Returns the sizes of the entries that this node has proposed as a leader.
    pub fn proposal_sizes(&self) -> Summary {
        lock(&self.front.metering.readings).proposal_sizes
    }

    /// Returns the connections, if the view lists them.
    pub fn clients(&self) -> impl Iterator<Item = Client<'_>> {
        self.overview.connections.iter().filter_map(|summary| {
            let link = self.front.link(summary.id)?;
            let activity = *lock(&link.activity);
            Some(Client { summary, address: link.address, is_secure: link.is_secure, activity })
        })
    }

    /// Returns the reply to a call that lists sessions, unless the node is stopping or overloaded.
    pub async fn sessions(&self, call: Call) -> Option<Vec<SessionSummary>> {
        match self.front.ask(call).await? {
            Reply::Sessions(sessions) => Some(sessions),
            _ => None,
        }
    }

    /// Returns the members that have started.
    pub async fn servers(&self) -> Vec<Server> {
        let members = self.front.node.report().await.unwrap_or_default().members;
        let started = members.into_iter().filter(|member| !member.name.is_empty());
        let servers = started.filter_map(|member| {
            let url: Url = member.peers.first()?.parse().ok()?;
            let peers = url.address()?.clone();
            Some(Server {
                number: member.number,
                id: server_id(&member.name).unwrap_or(u64::from(member.number.0) + 1),
                election: Address { port: peers.port.wrapping_add(1), ..peers.clone() },
                peers,
                clients: member.clients.first()?.clone(),
            })
        });
        servers.collect()
    }

    /// Returns this node among the members.
    pub async fn own_server(&self) -> Option<Server> {
        self.servers().await.into_iter().find(|it| it.number == self.front.config.me)
    }

    /// Returns the id of this server. That of a standalone one is 0, as in ZooKeeper.
    pub fn id(&self, own: &Server) -> u64 {
        if self.mode == Mode::Standalone { 0 } else { own.id }
    }

    /// Returns the ports for clients without and with TLS, or -1 for one that the node lacks.
    pub fn client_ports(&self) -> (i32, i32) {
        let access = &self.front.flags.access;
        let main = i32::from(self.front.client_port);
        match access.secure_listen {
            Some(secure) => (main, secure.port().into()),
            None if access.has_only_tls() => (-1, main),
            None => (main, -1),
        }
    }

    /// Returns `tickTime`. Without `zoo.cfg`, it follows from the shortest timeout.
    pub fn tick_time(&self) -> u32 {
        let usual = self.front.flags.min_session_timeout / 2;
        self.front.launch.as_ref().map_or(usual, |launch| launch.tick_time)
    }

    pub fn directory(&self) -> String {
        let data = &self.front.config.data;
        std::path::absolute(data).as_ref().unwrap_or(data).display().to_string()
    }

    /// Returns the bytes of the checkpoints, and of the log.
    pub fn directory_sizes(&self) -> (u64, u64) {
        let size = |extension| self.files(extension).iter().map(fs::Metadata::len).sum();
        (size("checkpoint"), size("log"))
    }

    /// Describes the files of the node that have this extension.
    pub fn files(&self, extension: &str) -> Vec<fs::Metadata> {
        checkpoints::files(&self.front.config.data, extension).collect()
    }
}

/// Returns the properties of the process that ZooKeeper has as well.
pub fn environment() -> Vec<(&'static str, String)> {
    let directory = std::env::current_dir().unwrap_or_default();
    vec![
        ("zookeeper.version", VERSION.into()),
        ("host.name", crate::machine::host_name()),
        ("os.name", std::env::consts::OS.into()),
        ("os.arch", std::env::consts::ARCH.into()),
        ("user.dir", directory.display().to_string()),
    ]
}

/// Returns the sessions that watch each path.
pub fn by_path(watchers: &[SessionSummary]) -> BTreeMap<&str, Vec<SessionId>> {
    let mut paths: BTreeMap<&str, Vec<SessionId>> = BTreeMap::new();
    for watcher in watchers {
        for path in &watcher.paths {
            paths.entry(path).or_default().push(watcher.session);
        }
    }
    paths
}
