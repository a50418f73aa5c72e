//! What the connections of one node share.

use std::collections::HashMap;
use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::AtomicI64;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use node::request_queue::{MAX_PENDING_BYTES, MAX_PENDING_REQUESTS, RequestError, lock};
use node::{Config, Handle};
use tokio::sync::Semaphore;
use zookeeper::server::{Call, ConnectionId, Overview, Reply};
use zookeeper::server_list::ServerList;

use crate::flags::ZooKeeper;
use crate::launch::Launch;
use crate::monitor::meter;
use crate::monitor::metered::Metered;
use crate::monitor::statistics::{Activity, Statistics, Summary};
use crate::outbox::{Item, Outbox};

/// The process that a node serves.
pub type Process = Metered;

/// The bytes of a request that count as one further request.
pub const BYTES_PER_SHARE: usize = MAX_PENDING_BYTES / MAX_PENDING_REQUESTS;

/// The shares of the node's queue that requests may fill. The rest is for handshakes and for the
/// ends of connections. ZooKeeper has no error for a full queue, so a connection waits instead.
pub const SHARES: usize = MAX_PENDING_REQUESTS * 3 / 4;

/// The pause before a call is repeated that has found the queue full.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// The trace mask with which ZooKeeper starts.
const FIRST_TRACE_MASK: i64 = 306;

/// The server of a node, as its connections reach it. Its clones refer to the same node.
#[derive(Clone)]
pub struct Front {
    pub node: Handle<Process>,
    pub config: Config,
    pub flags: ZooKeeper,
    pub launch: Option<Arc<Launch>>,
    /// The servers in the files of that launch. They change with a `dynamicConfigFile`.
    pub server_list: Arc<Mutex<Option<ServerList>>>,
    pub client_port: u16,
    pub room: Arc<Semaphore>,
    pub started: Instant,
    pub statistics: Arc<Mutex<Statistics>>,
    pub metering: Arc<meter::Shared>,
    /// The number that `stmk` sets and `gtmk` returns. It has no effect on the log.
    pub trace_mask: Arc<AtomicI64>,
    clients: Arc<Mutex<Clients>>,
}

/// The part of a connection that others reach.
pub struct Link {
    pub address: SocketAddr,
    pub is_secure: bool,
    pub outbox: Outbox,
    pub activity: Mutex<Activity>,
}

#[derive(Default)]
struct Clients {
    links: HashMap<ConnectionId, Arc<Link>>,
    last_connection: ConnectionId,
    by_address: HashMap<IpAddr, usize>,
    last_refusal: Option<Instant>,
}

/// A connection that counts towards the limit of its address, until it is dropped.
pub struct Place<'a>(&'a Front, IpAddr);

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let counts = &mut lock(&self.0.clients).by_address;
        if let Some(count @ 2..) = counts.remove(&self.1) {
            counts.insert(self.1, count - 1);
        }
    }
}

impl Front {
    /// Creates the front of a node, which then gets that node's notices.
    pub fn new(
        node: Handle<Process>,
        config: Config,
        flags: ZooKeeper,
        client_port: u16,
        metering: Arc<meter::Shared>,
    ) -> Front {
        let launch = Launch::of_this_process().map(Arc::new);
        let front = Front {
            node,
            config,
            flags,
            server_list: Arc::new(Mutex::new(launch.as_ref().map(|it| it.record.list.clone()))),
            launch,
            client_port,
            room: Arc::new(Semaphore::new(SHARES)),
            started: Instant::now(),
            statistics: Arc::default(),
            metering,
            trace_mask: Arc::new(FIRST_TRACE_MASK.into()),
            clients: Arc::default(),
        };
        let clients = front.clients.clone();
        let statistics = front.statistics.clone();
        front.node.queue().listen(move |notice| {
            if let Reply::Event(owners, event) = &notice {
                lock(&statistics).add_watches(event.kind, owners.len());
            }
            let clients = lock(&clients);
            let push = |id, item| clients.links.get(&id).map(|link| link.outbox.push(item));
            match notice {
                Reply::Event(owners, event) => {
                    let event = Arc::new(event);
                    owners.into_iter().for_each(|id| _ = push(id, Item::Event(event.clone())));
                }
                Reply::Closed(id, _) => _ = push(id, Item::End),
                _ => {}
            }
        });
        front
    }

    /// Returns whether this node takes itself for the leader.
    pub fn leads(&self) -> bool {
        self.node.status().leader() == Some(self.config.me)
    }

    /// Describes the node, unless it is stopping or overloaded.
    pub async fn inspect(&self) -> Option<Box<Overview>> {
        match self.ask(Call::Inspect(false)).await? {
            Reply::Overview(overview) => Some(overview),
            _ => None,
        }
    }

    /// Returns the reply to a call for monitoring, unless the node is stopping or overloaded.
    pub async fn ask(&self, call: Call) -> Option<Reply> {
        node::housekeeping(self.node.call(call, 0)).await.ok()
    }

    /// Resets the numbers that `srvr` shows.
    pub fn reset_statistics(&self) {
        lock(&self.statistics).reset();
        lock(&self.metering.readings).proposal_sizes = Summary::default();
    }

    /// Changes the statistics.
    pub fn count(&self, change: impl FnOnce(&mut Statistics)) {
        change(&mut lock(&self.statistics));
    }

    /// Counts a connection, unless its address has as many as it may.
    pub fn admit(&self, address: IpAddr) -> Option<Place<'_>> {
        let limit = self.flags.max_clients_per_address;
        let mut clients = lock(&self.clients);
        let count = clients.by_address.entry(address).or_default();
        if limit != 0 && *count >= limit {
            return None;
        }
        *count += 1;
        Some(Place(self, address))
    }

    /// Logs why a client is refused, since the protocol cannot tell it. Clients retry at once, so
    /// at most one line is written each second.
    pub fn log_refusal(&self, client: SocketAddr, why: impl Display) {
        let last = &mut lock(&self.clients).last_refusal;
        if last.is_none_or(|last| last.elapsed().as_secs() >= 1) {
            *last = Some(Instant::now());
            tracing::warn!(event = "refused", "closing the connection of {client}: {why}");
        }
    }

    /// Numbers a new connection, and returns the link that gets its notices.
    pub fn register(&self, address: SocketAddr, is_secure: bool) -> (ConnectionId, Arc<Link>) {
        let activity = Mutex::new(Activity::begin());
        let link = Arc::new(Link { address, is_secure, outbox: Outbox::default(), activity });
        let mut clients = lock(&self.clients);
        clients.last_connection += 1;
        let id = clients.last_connection;
        clients.links.insert(id, link.clone());
        (id, link)
    }

    /// Ends a connection at the server, which drops its watches.
    pub async fn unregister(&self, id: ConnectionId) {
        lock(&self.clients).links.remove(&id);
        while self.node.call(Call::Disconnect(id), 0).await == Err(RequestError::Overloaded) {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    pub fn link(&self, id: ConnectionId) -> Option<Arc<Link>> {
        lock(&self.clients).links.get(&id).cloned()
    }

    /// Resets the numbers of all connections.
    pub fn reset_connections(&self) {
        for link in lock(&self.clients).links.values() {
            let mut activity = lock(&link.activity);
            *activity = Activity { established: activity.established, ..Activity::begin() };
        }
    }
}
