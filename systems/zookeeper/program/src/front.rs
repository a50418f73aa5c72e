//! What the connections of one node share.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::fmt::Display;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use node::request_queue::{MAX_PENDING_BYTES, MAX_PENDING_REQUESTS, RequestError, lock};
use node::{Config, Handle};
use protocols_order::zab::Zab;
use tokio::sync::Semaphore;
use zookeeper::Server;
use zookeeper::server::{Call, ConnectionId, Ordered, Reply};

use crate::outbox::{Item, Outbox};
use crate::peer_port;

/// The process that a node serves.
pub type Process = Server<Zab<Ordered>>;

/// The bytes of a request that count as one further request.
pub const BYTES_PER_SHARE: usize = MAX_PENDING_BYTES / MAX_PENDING_REQUESTS;

/// The shares of the node's queue that requests may fill. The rest is for handshakes and for the
/// ends of connections. ZooKeeper has no error for a full queue, so a connection waits instead.
pub const SHARES: usize = MAX_PENDING_REQUESTS * 3 / 4;

/// The pause before a call is repeated that has found the queue full.
const RETRY_DELAY: Duration = Duration::from_millis(10);

/// The server of a node, as its connections reach it.
pub struct Front {
    pub node: Handle<Process>,
    pub config: Config,
    pub peer_port: peer_port::Policy,
    pub room: Arc<Semaphore>,
    pub started: Instant,
    pub traffic: Traffic,
    clients: Arc<Mutex<HashMap<ConnectionId, Client>>>,
    last_connection: Cell<ConnectionId>,
    by_address: RefCell<HashMap<IpAddr, usize>>,
    last_refusal: Cell<Option<Instant>>,
}

/// The numbers of frames since the start, and the times that requests have taken.
#[derive(Default)]
pub struct Traffic {
    pub received: Cell<u64>,
    pub sent: Cell<u64>,
    /// The number of responses, and the shortest, the total and the longest time.
    latencies: Cell<(u64, Duration, Duration, Duration)>,
}

impl Traffic {
    /// Counts the time from a request to its response.
    pub fn add_latency(&self, time: Duration) {
        self.latencies.update(|(count, least, total, most)| {
            let least = if count == 0 { time } else { least.min(time) };
            (count + 1, least, total.saturating_add(time), most.max(time))
        });
    }

    /// Returns the shortest, the mean and the longest latency in milliseconds.
    pub fn latencies(&self) -> (u128, f64, u128) {
        let (count, least, total, most) = self.latencies.get();
        (least.as_millis(), total.as_secs_f64() * 1e3 / count.max(1) as f64, most.as_millis())
    }
}

struct Client {
    address: SocketAddr,
    outbox: Arc<Outbox>,
}

/// A connection that counts towards the limit of its address, until it is dropped.
pub struct Place<'a>(&'a Front, IpAddr);

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut counts = self.0.by_address.borrow_mut();
        let others = counts.remove(&self.1).and_then(|count| count.checked_sub(1));
        counts.extend(others.filter(|count| *count > 0).map(|count| (self.1, count)));
    }
}

impl Front {
    /// Creates the front of a node, which then gets that node's notices.
    pub fn new(node: Handle<Process>, config: Config, peer_port: peer_port::Policy) -> Front {
        let clients: Arc<Mutex<HashMap<ConnectionId, Client>>> = Arc::default();
        let known = clients.clone();
        node.queue().listen(move |notice| {
            let clients = lock(&known);
            let push = |id, item| clients.get(&id).map(|client| client.outbox.push(item));
            match notice {
                Reply::Event(owners, event) => {
                    let event = Arc::new(event);
                    owners.into_iter().for_each(|id| _ = push(id, Item::Event(event.clone())));
                }
                Reply::Closed(id, _) => _ = push(id, Item::End),
                _ => {}
            }
        });
        Front {
            node,
            room: Arc::new(Semaphore::new(SHARES)),
            started: Instant::now(),
            traffic: Traffic::default(),
            clients,
            last_connection: Cell::new(0),
            config,
            peer_port,
            by_address: RefCell::default(),
            last_refusal: Cell::new(None),
        }
    }

    /// Counts a connection, unless its address has `limit` already. With 0, there is no limit.
    pub fn admit(&self, address: IpAddr, limit: usize) -> Option<Place<'_>> {
        let mut counts = self.by_address.borrow_mut();
        let count = counts.entry(address).or_default();
        (limit == 0 || *count < limit).then(|| {
            *count += 1;
            Place(self, address)
        })
    }

    /// Logs why a connection is closed, since the protocol cannot tell the client. Clients retry at
    /// once, so at most one line is written each second.
    pub fn log_refusal(&self, client: SocketAddr, why: impl Display) {
        if self.last_refusal.get().is_none_or(|last| last.elapsed().as_secs() >= 1) {
            self.last_refusal.set(Some(Instant::now()));
            tracing::warn!(event = "refused", "closing the connection of {client}: {why}");
        }
    }

    /// Numbers a new connection, and returns the outbox that gets its notices.
    pub fn register(&self, address: SocketAddr) -> (ConnectionId, Arc<Outbox>) {
        let (id, outbox) = (self.last_connection.get() + 1, Arc::<Outbox>::default());
        self.last_connection.set(id);
        lock(&self.clients).insert(id, Client { address, outbox: outbox.clone() });
        (id, outbox)
    }

    /// Ends a connection at the server, which drops its watches.
    pub async fn unregister(&self, id: ConnectionId) {
        lock(&self.clients).remove(&id);
        while self.node.call(Call::Disconnect(id), 0).await == Err(RequestError::Overloaded) {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Returns the address of a connection's client.
    pub fn address_of(&self, id: ConnectionId) -> Option<SocketAddr> {
        lock(&self.clients).get(&id).map(|client| client.address)
    }
}
