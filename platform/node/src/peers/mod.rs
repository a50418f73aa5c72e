//! Connections between the nodes of a cluster: they carry frames over TCP, on the caller's thread
//! and poll.
//!
//! Every node opens a connection to every other. It sends only on the connections that it opened,
//! and receives only on those that it accepted. A frame arrives complete, unchanged and in order,
//! or not at all. Frames are lost when a connection is lost or a queue is full; the protocols
//! tolerate this. `format.rs` has the byte layout, and `access.rs` says whom a node trusts.
//!
//! The caller polls, passes every event to [`Peers::process_event`], and sends frames with
//! [`Peers::send`]. Before it polls again it calls [`Peers::flush`] and [`Peers::tick`], which
//! returns how long the poll may sleep.

mod accepting;
mod access;
mod counters;
mod dialer;
mod event;
mod format;
mod hellos;
mod host_check;
mod inbound;
mod inquiry;
mod listeners;
mod logins;
mod outbound;
mod proof;
mod revocation;
mod route;
mod socket;
mod stream;
mod workers;

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpListener};
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use mio::event::Event;
use mio::{Interest, Registry, Token};
use model::NodeId;

pub use access::{Access, LoginSecret};
pub use counters::Counters;
use event::EventQueue;
pub use event::PeerEvent;
#[cfg(feature = "fuzzing")]
pub use format::fuzz;
pub use format::{CloseReason, MAX_FRAME, MAX_QUESTION, VERSION};
use format::{Hello, NO_MEMBER};
use host_check::HostCheck;
use inbound::{InboundConnection, READ_SIZE, ReadResult};
pub use inquiry::{Question, ask, open_channel};
use listeners::Listeners;
pub use outbound::MAX_QUEUED_BYTES;
use outbound::{OutboundConnection, StateChange};
use route::Mode;
pub use route::Route;
pub use route::Target;
pub use stream::Channel;

use crate::bind;
use crate::engine::Engine;
pub use crate::error::PeersError;
use crate::tls::Credentials;

/// The most peers at a time, besides workers. Their numbers can be any but the highest.
pub const MAX_PEERS: usize = 64;

/// The maximum number of connections that have not sent a hello yet. A peer sends its hello within
/// a round trip, so more than a few are an attack or a port scan. Beyond the limit, a new
/// connection replaces the oldest of them.
pub const MAX_UNIDENTIFIED_CONNECTIONS: usize = 32;

/// The maximum number of inbound connections: one for each possible peer, and the unidentified
/// ones.
const MAX_INBOUND_CONNECTIONS: usize = MAX_PEERS + MAX_UNIDENTIFIED_CONNECTIONS;

/// The time that a new connection has to send its hello.
pub const HELLO_TIMEOUT: Duration = Duration::from_secs(3);

/// The connections of one node to its peers.
#[derive(Debug)]
pub struct Peers {
    me: NodeId,
    cluster: u64,
    /// The number of the engine whose messages the frames carry.
    order: u16,
    listeners: Listeners,
    registry: Registry,
    /// Where the peers may be.
    routes: Vec<(NodeId, Route)>,
    host_check: HostCheck,
    /// The listeners' token. Those of the outbound connections follow, and then
    /// those of the inbound connections.
    first_token: usize,
    max_peers: usize,
    /// The nodes that were removed from the cluster, in ascending order.
    removed: Vec<NodeId>,
    removed_by: Option<NodeId>,
    last_foreigner: Option<(u64, NodeId)>,
    outbound: Vec<OutboundConnection>,
    /// The inbound connections: one for each peer, and the unidentified ones.
    inbound: Vec<Option<InboundConnection>>,
    /// The number of connections accepted so far.
    accepted: u64,
    read_buffer: Vec<u8>,
    events: EventQueue,
    /// The identity of this node, with TLS.
    credentials: Option<Arc<Credentials>>,
    access: Access,
    admitted: revocation::Admitted,
    logins: logins::LoginState,
    /// The time that every timeout lasts at least.
    min_timeout: Duration,
    /// The frames received on closed connections.
    received: u64,
    rejected: u64,
    /// The questions that the caller has not taken yet.
    questions: Vec<Question>,
}

impl Peers {
    /// The number of tokens that the connections need: the listener's, two for each possible peer,
    /// and one for each unidentified connection.
    pub const REQUIRED_TOKENS: usize = 1 + MAX_PEERS + MAX_INBOUND_CONNECTIONS;

    /// Listens on `listen`, and prepares connections to `peers`, which are all nodes but this one.
    ///
    /// # Errors
    /// Fails if the port cannot be opened, or if `tokens` or `peers` are invalid.
    pub fn new(
        me: NodeId,
        cluster: u64,
        listen: SocketAddr,
        peers: Vec<(NodeId, Target)>,
        registry: Registry,
        tokens: Range<usize>,
    ) -> Result<Peers, PeersError> {
        let port = bind::port(listen, &[]);
        let port = port.map_err(|source| PeersError::Listen { address: listen, source })?;
        Peers::with_ports(me, cluster, vec![(port, false)], peers, registry, tokens)
    }

    /// Prepares connections as [`Peers::new`] does, with open ports. Each says whether it has TLS.
    pub fn with_ports(
        me: NodeId,
        cluster: u64,
        ports: Vec<(TcpListener, bool)>,
        peers: Vec<(NodeId, Target)>,
        registry: Registry,
        tokens: Range<usize>,
    ) -> Result<Peers, PeersError> {
        let (given, needed) = (tokens.len(), Peers::REQUIRED_TOKENS);
        if given < needed {
            return Err(PeersError::TooFewTokens { given, needed });
        }
        for (index, (peer, _)) in peers.iter().enumerate() {
            let is_repeated = peers[..index].iter().any(|(other, _)| other == peer);
            if *peer == me || is_repeated || *peer == NO_MEMBER || index >= MAX_PEERS {
                return Err(PeersError::InvalidPeer(*peer));
            }
        }
        let mut new = Peers {
            me,
            cluster,
            order: 0,
            listeners: Listeners::new(ports, &registry, Token(tokens.start))?,
            registry,
            routes: peers.into_iter().map(|(peer, target)| (peer, target.into())).collect(),
            host_check: HostCheck::default(),
            first_token: tokens.start,
            max_peers: MAX_PEERS,
            removed: Vec::new(),
            removed_by: None,
            last_foreigner: None,
            outbound: Vec::new(),
            inbound: (0..MAX_INBOUND_CONNECTIONS).map(|_| None).collect(),
            accepted: 0,
            read_buffer: vec![0; READ_SIZE],
            events: EventQueue::new(),
            credentials: None,
            access: Access::default(),
            admitted: revocation::Admitted::default(),
            logins: logins::LoginState::default(),
            min_timeout: Duration::ZERO,
            received: 0,
            rejected: 0,
            questions: Vec::new(),
        };
        new.renew_outbound();
        Ok(new)
    }

    /// Uses TLS for all connections. Must be called before the first tick.
    pub fn use_tls(&mut self, credentials: Arc<Credentials>) {
        self.listeners.use_tls();
        self.use_credentials(credentials);
    }

    /// Uses TLS where a port or a URL asks for it. Must be called before the first tick.
    pub fn use_credentials(&mut self, credentials: Arc<Credentials>) {
        self.credentials = Some(credentials);
        self.renew_outbound();
    }

    /// Proves and demands these secrets. Must be called before the first tick.
    pub fn use_access(&mut self, access: Access) {
        self.logins = logins::LoginState::new(&access);
        self.access = access;
        self.renew_outbound();
    }

    /// Accepts only peers that run this engine, instead of the first one. Must be called before
    /// the first tick.
    pub fn use_engine(&mut self, engine: Engine) {
        self.order = engine.number();
        self.renew_outbound();
    }

    /// Lets every timeout last at least this long. Must be called before the first tick.
    pub fn use_min_timeout(&mut self, timeout: Duration) {
        self.min_timeout = timeout;
        self.renew_outbound();
    }

    /// Prepares the connections to peers again, because all of them change.
    fn renew_outbound(&mut self) {
        self.outbound.clear();
        self.set_routes(self.routes.clone());
    }

    /// Connects to exactly these peers from now on. A connection to another peer remains until that
    /// peer closes it: it may still have to learn that it was removed.
    pub fn set_peers(&mut self, peers: &[(NodeId, Target)]) {
        let routes = peers.iter().map(|(peer, target)| (*peer, target.clone().into()));
        self.set_routes(routes.collect());
    }

    /// Connects to these peers as [`Peers::set_peers`] does, each at any address of its route.
    pub fn set_routes(&mut self, routes: Vec<(NodeId, Route)>) {
        let known = || routes.iter().filter(|(_, route)| !route.targets.is_empty());
        let listed = BTreeSet::from_iter(known().map(|(peer, _)| *peer));
        for connection in &mut self.outbound {
            connection.is_leaving = !listed.contains(&connection.peer);
        }
        self.close_unlisted();
        known().for_each(|(peer, route)| _ = self.connect(*peer, route));
        self.routes = routes;
    }

    /// Disconnects the nodes that were removed. They learn why when they connect again.
    pub fn set_removed(&mut self, mut removed: Vec<NodeId>) {
        removed.sort_unstable();
        let is_removed = |peer: &NodeId| removed.binary_search(peer).is_ok();
        for index in 0..self.inbound.len() {
            let peer = self.inbound[index].as_ref().and_then(|connection| connection.peer);
            if let Some(peer) = peer.filter(is_removed) {
                self.close(index, CloseReason::Removed(peer));
            }
        }
        for connection in &mut self.outbound {
            connection.is_leaving |= is_removed(&connection.peer);
        }
        self.removed = removed;
    }

    /// Returns a peer that has said that this node was removed.
    pub fn removed_by(&self) -> Option<NodeId> {
        self.removed_by
    }

    /// Returns the cluster and the number of the last node that has connected from another cluster.
    pub fn last_foreigner(&self) -> Option<(u64, NodeId)> {
        self.last_foreigner
    }

    /// Connects to a peer along a route that has at least one address. Returns `None` if
    /// there are too many peers.
    fn connect(&mut self, peer: NodeId, route: &Route) -> Option<()> {
        let mode = match &self.credentials {
            None => Mode::Plain,
            Some(own) if self.access.allows_no_tls && own.pins().is_none() => Mode::Either,
            Some(credentials) if !credentials.policy().allows_plain_peers => Mode::Tls,
            Some(_) => Mode::ByScheme { prefers_tls: self.listeners.has_tls() },
        };
        let attempts = route.attempts(mode);
        if let Some(connection) = self.outbound.iter_mut().find(|c| c.peer == peer) {
            connection.move_to(attempts);
            return Some(());
        }
        let token = self.free_token()?;
        let credentials = self.credentials.clone();
        let hello = self.hello(peer, self.listeners.first_port);
        let mut new = OutboundConnection::new(
            peer,
            attempts,
            token,
            hello,
            credentials,
            self.access.clone(),
            self.min_timeout,
        );
        new.proves_logins = self.proves_logins_to(peer);
        new.requires_logins = new.proves_logins && self.is_sealed();
        self.outbound.push(new);
        Some(())
    }

    /// Returns a token for an outbound connection. If all are in use, drops a former peer.
    fn free_token(&mut self) -> Option<Token> {
        let used = BTreeSet::from_iter(self.outbound.iter().map(|connection| connection.token));
        let mut tokens = (1..=self.max_peers).map(|index| Token(self.first_token + index));
        tokens.find(|token| !used.contains(token)).or_else(|| {
            let index = self.outbound.iter().position(|connection| connection.is_leaving)?;
            Some(self.outbound.remove(index).token)
        })
    }

    fn hello(&self, to: NodeId, port: u16) -> Hello {
        Hello { cluster: self.cluster, from: self.me, to, port, order: self.order }
    }

    /// Queues one frame for `to`. `encode` must append the payload to the vector and must not
    /// change its other bytes. Drops and counts the frame if there is no connection, if the queue
    /// is full, or if the payload exceeds [`MAX_FRAME`]. Ignores frames for unknown nodes.
    pub fn send(&mut self, to: NodeId, encode: impl FnOnce(&mut Vec<u8>)) {
        if let Some(connection) = self.outbound.iter_mut().find(|c| c.peer == to) {
            connection.send(encode);
        }
    }

    /// Writes the queued frames, with at most one system call for each peer.
    pub fn flush(&mut self) {
        for index in 0..self.outbound.len() {
            if let Err(reason) = self.outbound[index].flush() {
                self.disconnect(index, reason);
            }
        }
    }

    /// Processes an event of the poll, and passes every received frame to `deliver`. Ignores events
    /// whose token is not in the range given to [`Peers::new`].
    pub fn process_event(&mut self, event: &Event, deliver: &mut impl FnMut(NodeId, &[u8])) {
        let Some(index) = event.token().0.checked_sub(self.first_token) else {
            return;
        };
        let first_inbound = 1 + self.max_peers;
        if index == 0 {
            self.accept();
        } else if index < first_inbound {
            let is_it = |connection: &OutboundConnection| connection.token == event.token();
            let Some(index) = self.outbound.iter().position(is_it) else {
                return; // The peer has moved or left.
            };
            let connection = &mut self.outbound[index];
            match connection.process_event(event.is_writable(), event.is_readable()) {
                Ok(StateChange::Connected) => {
                    self.events.push(PeerEvent::Connected(connection.peer, connection.address));
                }
                Ok(_) => {}
                Err(reason) => self.disconnect(index, reason),
            }
        } else if index - first_inbound < self.inbound.len() {
            self.read(index - first_inbound, event.is_read_closed(), deliver);
        }
    }

    /// Returns a peer that has sent a further part of a long frame since it was last returned.
    pub fn take_partial_sender(&mut self) -> Option<NodeId> {
        let connection = self.inbound.iter_mut().flatten().find(|it| it.has_partial_frame)?;
        connection.has_partial_frame = false;
        connection.peer
    }

    /// Opens connections, and closes those that are stalled or sent no hello. The caller must call
    /// this once in every iteration of its loop, and the poll must not sleep beyond the returned
    /// time.
    pub fn tick(&mut self, now: Instant) -> Option<Instant> {
        self.events.tick(now);
        self.review_credentials(now);
        self.outbound.retain(|connection| connection.is_connected() || !connection.is_leaving);
        let mut next = self.listeners.tick(now, &self.registry, &mut self.events);
        let mut schedule = |at: Option<Instant>| next = next.into_iter().chain(at).min();
        let mut disconnected = Vec::new();
        for (index, connection) in self.outbound.iter_mut().enumerate() {
            let (change, at) = connection.tick(now, &self.registry);
            schedule(at);
            if let StateChange::Disconnected(reason) = change {
                disconnected.push((index, reason));
            }
        }
        let mut timed_out = Vec::new();
        for (index, connection) in self.inbound.iter_mut().enumerate() {
            let Some(connection) = connection.as_mut().filter(|c| c.peer.is_none()) else {
                continue;
            };
            let deadline =
                *connection.deadline.get_or_insert(now + HELLO_TIMEOUT.max(self.min_timeout));
            if deadline > now { schedule(Some(deadline)) } else { timed_out.push(index) }
        }
        disconnected.into_iter().for_each(|(index, reason)| self.report_disconnect(index, reason));
        timed_out.into_iter().for_each(|index| self.reject(index, CloseReason::HelloTimeout));
        next
    }

    /// Returns the current counts of connections and frames.
    pub fn counters(&self) -> Counters {
        let inbound = || self.inbound.iter().flatten();
        Counters {
            connected: self.outbound.iter().filter(|c| c.is_connected()).count(),
            accepted: inbound().filter(|c| c.peer.is_some()).count(),
            sent: self.outbound.iter().map(|c| c.frames_sent).sum(),
            received: self.received + inbound().map(|c| c.frames).sum::<u64>(),
            dropped: self.outbound.iter().map(|c| c.frames_dropped).sum(),
            rejected: self.rejected,
        }
    }

    /// Returns whether there is a connection to this peer.
    pub fn is_connected(&self, peer: NodeId) -> bool {
        self.outbound.iter().any(|c| c.peer == peer && c.is_connected())
    }

    /// Returns the peers to which there is a connection.
    pub fn connected(&self) -> impl Iterator<Item = NodeId> {
        self.outbound.iter().filter(|c| c.is_connected()).map(|c| c.peer)
    }

    /// Returns the number of bytes that are queued for `to` and not yet written.
    pub fn queued(&self, to: NodeId) -> usize {
        self.outbound.iter().filter(|c| c.peer == to).map(OutboundConnection::queued).sum()
    }

    /// Removes and returns the events since the last call, oldest first. Their number is limited.
    pub fn take_events(&mut self) -> impl Iterator<Item = PeerEvent> + '_ {
        self.events.drain()
    }

    /// Removes and returns the questions since the last call. Their number is limited.
    pub fn take_questions(&mut self) -> impl Iterator<Item = Question> + '_ {
        self.questions.drain(..)
    }

    fn inbound_token(&self, index: usize) -> Token {
        Token(self.first_token + 1 + self.max_peers + index)
    }

    fn read(&mut self, index: usize, is_closed: bool, deliver: &mut impl FnMut(NodeId, &[u8])) {
        loop {
            let token = self.inbound_token(index);
            let Some(connection) = &mut self.inbound[index] else {
                return;
            };
            let read = connection.read(is_closed, &self.access, &mut self.read_buffer, deliver);
            let result = match read {
                Ok(ReadResult::Drained) => return,
                Ok(ReadResult::Question(bytes)) => return self.take_question(index, bytes),
                Ok(ReadResult::Hello(hello)) => self.process_hello(index, hello),
                Ok(ReadResult::BudgetExhausted) => {
                    // Registering the stream again makes the poll report the remaining bytes.
                    let stream = &mut connection.stream;
                    match self.registry.reregister(stream, token, Interest::READABLE) {
                        Ok(()) => return,
                        Err(error) => Err(CloseReason::Io(error.to_string())),
                    }
                }
                Err(reason) => Err(reason),
            };
            if let Err(reason) = result {
                return self.reject(index, reason);
            }
        }
    }

    /// Hands a connection over to its question.
    fn take_question(&mut self, index: usize, bytes: Vec<u8>) {
        let Some(mut caller) = self.inbound[index].take() else { return };
        let has_room = self.questions.len() < MAX_UNIDENTIFIED_CONNECTIONS;
        if has_room && self.registry.deregister(&mut caller.stream).is_ok() {
            self.questions.push(Question::new(bytes, caller, self.demands_logins()));
        }
    }

    /// Closes an inbound connection, and counts it as rejected unless a peer merely disconnected.
    fn reject(&mut self, index: usize, reason: CloseReason) {
        let is_disconnect = matches!(reason, CloseReason::ClosedByPeer | CloseReason::Io(_));
        let is_peer = self.inbound[index].as_ref().is_some_and(|c| c.peer.is_some());
        self.rejected += u64::from(!(is_peer && is_disconnect));
        self.close(index, reason);
    }

    fn close(&mut self, index: usize, reason: CloseReason) {
        let Some(connection) = self.inbound[index].take() else {
            return;
        };
        self.received += connection.frames;
        let InboundConnection { peer, address, .. } = connection;
        self.events.push(PeerEvent::InboundClosed(peer, address, reason));
    }

    fn disconnect(&mut self, index: usize, reason: CloseReason) {
        if let CloseReason::RemovedBy(peer) = reason {
            self.removed_by = Some(peer);
        }
        self.outbound[index].close();
        self.report_disconnect(index, reason);
    }

    /// Reports a lost connection. If a peer stays down, repeated failures are reported only once.
    fn report_disconnect(&mut self, index: usize, reason: CloseReason) {
        let connection = &mut self.outbound[index];
        if connection.is_new_reason(&reason) {
            let (peer, address) = (connection.peer, connection.address);
            self.events.push(PeerEvent::Disconnected(peer, address, reason));
        }
    }
}
