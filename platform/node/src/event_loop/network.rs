//! The poll of an event loop with everything that wakes it: clients, peers and changed names.

use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use mio::{Poll, Token, Waker};
use model::NodeId;
use served::Connection;

use super::routes::Routes;
use crate::address::Resolver;
use crate::config::Config;
use crate::error::Error;
use crate::peers::Peers;
use crate::request_queue::RequestQueue;
use crate::timing::request_timeout;
use crate::version::VersionKeeper;

/// The poll token of the request queue. The tokens of the peers follow it.
const QUEUE_TOKEN: Token = Token(0);

/// The longest time that a process has to hand its duties over before it stops: half of the 10 s
/// after which Docker kills a process.
const MAX_STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// The inputs of an event loop whose clients make calls `C` and get replies `R`.
pub struct Network<C, R> {
    /// The poll that the other parts wake.
    pub poll: Poll,
    /// The calls of clients.
    pub queue: Arc<RequestQueue<C, R>>,
    /// The connections to peers.
    pub peers: Peers,
    /// The addresses of peers.
    pub routes: Routes,
    /// The time that the process has to hand its duties over when the node is asked to stop. A
    /// transfer of the leadership takes two round trips and two syncs.
    pub stop_timeout: Duration,
    /// The version of the cluster.
    pub version: VersionKeeper,
}

impl<C: Send + 'static, R: Send + 'static> Network<C, R> {
    /// Takes the open ports for peers, each with whether it has TLS.
    ///
    /// # Errors
    /// Fails if the operating system refuses a poll or a thread, if no member can have the node's
    /// number, or if the cluster has a later version than this program.
    pub fn new(config: &Config, ports: Vec<(TcpListener, bool)>) -> Result<Network<C, R>, Error> {
        if config.me == NodeId(u16::MAX) {
            return Err(Error::Config(format!("the number of a node must be below {}", u16::MAX)));
        }
        let version = VersionKeeper::open(config)?;
        let election_timeout = config.election_timeout();
        let poll = Poll::new().map_err(Error::System)?;
        let waker = Waker::new(poll.registry(), QUEUE_TOKEN).map_err(Error::System)?;
        let queue = RequestQueue::new(waker).with_timeout(request_timeout(&election_timeout));
        let queue = Arc::new(queue);
        let wake = queue.clone();
        let resolver = Resolver::start(move || wake.wake()).map_err(Error::System)?;
        let registry = poll.registry().try_clone().map_err(Error::System)?;
        let first_token = QUEUE_TOKEN.0 + 1;
        let tokens = first_token..first_token + Peers::TOKENS_WITH_WORKERS;
        let peers = Peers::with_ports(config.me, config.cluster, ports, vec![], registry, tokens);
        let mut peers = peers.map_err(Error::Peers)?;
        if config.has_workers {
            peers.allow_workers();
        }
        peers.use_engine(config.engine);
        peers.use_access(config.peer_access.clone());
        // A long election timeout stands for a slow link.
        let max_silence = election_timeout.start.max(config.max_silence);
        peers.use_min_timeout(Duration::from_secs(1) + max_silence);
        if let Some(credentials) = &config.tls {
            peers.use_credentials(credentials.clone());
        }
        let routes = Routes::new(resolver, config.routes.clone());
        let stop_timeout = election_timeout.end.min(MAX_STOP_TIMEOUT);
        Ok(Network { poll, queue, peers, routes, stop_timeout, version })
    }
}

/// What the process has been told about the connections.
#[derive(Debug, Default)]
pub(super) struct Reported {
    connected: Vec<NodeId>,
    removed_by: Option<NodeId>,
    foreigner: Option<(u64, NodeId)>,
}

impl Reported {
    /// Returns whether the process knows everything.
    pub fn is_current(&self, peers: &Peers) -> bool {
        peers.connected().eq(self.connected.iter().copied())
            && (self.removed_by, self.foreigner) == (peers.removed_by(), peers.last_foreigner())
    }

    /// Returns something that the process does not know yet, and notes that it will.
    pub fn take_news(&mut self, peers: &Peers) -> Option<Connection> {
        if self.removed_by != peers.removed_by() {
            self.removed_by = peers.removed_by();
            return self.removed_by.map(Connection::RemovedBy);
        }
        if self.foreigner != peers.last_foreigner() {
            self.foreigner = peers.last_foreigner();
            return self
                .foreigner
                .map(|(cluster, member)| Connection::Foreigner { cluster, member });
        }
        (!self.is_current(peers)).then(|| {
            self.connected = peers.connected().collect();
            Connection::Connected(self.connected.clone())
        })
    }
}
