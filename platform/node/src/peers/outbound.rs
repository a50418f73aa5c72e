//! A connection that this node opens to a peer. It sends frames on it, and receives only the peer's
//! hello.
//!
//! Each direction has a connection of its own. A shared connection would need rules for
//! simultaneous connects and half-open connections. Frames of different connections have no order.
//! Lost frames are not retransmitted, because only the protocols know which messages are still
//! worth sending.
//!
//! A node reconnects with exponential backoff, and at once when a peer's hello arrives. It tries
//! the addresses of a peer in turn, and keeps one that has worked. With a certificate and schemes
//! in its own URLs, it tries an `http://` URL with and without TLS, because a peer that has
//! restarted with TLS can publish its URL only once it has a leader.
//!
//! Each timeout is at least the election timeout plus one second.

use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use mio::{Interest, Registry, Token};
use model::NodeId;

use super::access::Access;
use super::format::{
    CloseReason, HELLO, Hello, MAX_FRAME, NO_MEMBER, PROVES_LOGINS, encode_frame, frames_before,
};
use super::proof::{self, Block, Caller, DENIAL, Step};
use super::route::Attempt;
use super::stream::PeerStream;
use crate::tls::Credentials;

/// The number of queued bytes for one peer above which further frames are dropped. 8 MiB are 7 ms
/// of a 10 Gbit/s link; more would only become outdated in the queue. The last accepted frame can
/// be a large one, so a queue never exceeds `MAX_QUEUED_BYTES + MAX_FRAME` and a header: 72 MiB.
pub const MAX_QUEUED_BYTES: usize = 8 << 20;

/// The first delay before a reconnection attempt. It doubles up to [`MAX_RETRY_DELAY`]. When a peer
/// restarts, it connects to this node, which then connects back at once: the maximum rarely
/// matters.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(10);

/// The longest delay between reconnection attempts. It costs a hundredth of a percent of a core and
/// a few packets.
const MAX_RETRY_DELAY: Duration = Duration::from_millis(500);

/// The time limit for connecting and exchanging hellos. This takes two round trips, or five with
/// TLS and a token. 3 s are enough between any two points on Earth, even if one packet is lost.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);

/// The time after which a connection that accepts no bytes counts as dead. A receiver that is alive
/// but this slow has missed all timeouts of the protocols anyway.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3);

/// The time without progress after which each flush tries to write, although the poll is silent.
const WRITE_RETRY_DELAY: Duration = Duration::from_millis(250);

#[derive(Debug)]
enum State {
    /// There is no connection. The next attempt starts at the given time, which the next tick sets.
    Disconnected(Option<Instant>),
    /// The connection is being opened since the given time, which the next tick sets.
    Connecting(PeerStream, Option<Instant>),
    /// The first bytes were sent. The time is that of `Connecting`, and the bytes are the received
    /// part of the peer's hello, or of a block of the handshake before it.
    AwaitingHello(PeerStream, Option<Instant>, Vec<u8>),
    /// The peer's hello was accepted. Frames can be sent.
    Connected(PeerStream),
}

/// A change of the connection's state.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum StateChange {
    None,
    Connected,
    Disconnected(CloseReason),
}

/// The result of the last handshake about the secret of the logins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PeerSecret {
    /// There was none.
    Unknown,
    /// The peer has this node's secret, and proves it when it connects.
    Same,
    /// The peer has another secret, or none.
    Other,
    /// The peer connects without that proof, because it has a token or certificates.
    NeverProven,
}

impl PeerSecret {
    pub fn is_lacking(self) -> bool {
        matches!(self, PeerSecret::Other | PeerSecret::NeverProven)
    }
}

#[derive(Debug)]
pub(super) struct OutboundConnection {
    pub peer: NodeId,
    /// The address of this connection, or of the last attempt.
    pub address: SocketAddr,
    /// The ways to connect. There is at least one.
    attempts: Vec<Attempt>,
    /// The way that is in use, or that is tried next.
    attempt: usize,
    pub token: Token,
    hello: Hello,
    /// The identity of this node, with TLS.
    credentials: Option<Arc<Credentials>>,
    access: Access,
    /// The handshake of this attempt, until it is over.
    handshake: Option<Caller>,
    /// Whether this node proves the secret of its logins, because it has no token.
    pub proves_logins: bool,
    /// Whether the peer must prove that secret too.
    pub requires_logins: bool,
    pub secret: PeerSecret,
    /// Whether the peer has demanded a secret since the caller last cleared this.
    pub was_denied: bool,
    /// The time that every timeout lasts at least.
    min_timeout: Duration,
    state: State,
    retry_delay: Duration,
    /// The queued frames. The first `written` bytes were already written to the socket.
    queue: Vec<u8>,
    written: usize,
    /// Whether the socket's buffer is full. An event of the poll reports when there is room again.
    is_blocked: bool,
    /// The time since which no byte was written, as observed by the ticks.
    stalled_since: Option<Instant>,
    pub frames_sent: u64,
    pub frames_dropped: u64,
    /// Whether the peer was removed from the cluster. The connection is not opened again.
    pub is_leaving: bool,
    /// The last reported reasons for being disconnected, at most one for each way to connect.
    reported: Vec<(SocketAddr, CloseReason)>,
}

impl OutboundConnection {
    pub fn new(
        peer: NodeId,
        attempts: Vec<Attempt>,
        token: Token,
        hello: Hello,
        credentials: Option<Arc<Credentials>>,
        access: Access,
        min_timeout: Duration,
    ) -> OutboundConnection {
        OutboundConnection {
            peer,
            address: attempts[0].target.address,
            attempts,
            attempt: 0,
            token,
            hello,
            credentials,
            access,
            handshake: None,
            proves_logins: false,
            requires_logins: false,
            secret: PeerSecret::Unknown,
            was_denied: false,
            min_timeout,
            state: State::Disconnected(None),
            retry_delay: Duration::ZERO,
            queue: Vec::new(),
            written: 0,
            is_blocked: false,
            stalled_since: None,
            frames_sent: 0,
            frames_dropped: 0,
            is_leaving: false,
            reported: Vec::new(),
        }
    }

    pub fn is_connected(&self) -> bool {
        matches!(self.state, State::Connected(_))
    }

    /// Returns the number of bytes that are queued and not yet written.
    pub fn queued(&self) -> usize {
        self.queue.len() - self.written
    }

    /// Queues a frame. Drops it if there is no connection, if the queue is full, or if the frame is
    /// too large.
    pub fn send(&mut self, encode: impl FnOnce(&mut Vec<u8>)) {
        let is_disconnected = matches!(self.state, State::Disconnected(_));
        if is_disconnected
            || self.queued() >= MAX_QUEUED_BYTES
            || !encode_frame(&mut self.queue, MAX_FRAME, encode)
        {
            self.frames_dropped += 1;
        }
    }

    /// Writes as much of the queue as the socket accepts in one call.
    pub fn flush(&mut self) -> Result<(), CloseReason> {
        let State::Connected(stream) = &mut self.state else {
            return Ok(());
        };
        if self.is_blocked || self.written == self.queue.len() {
            return Ok(());
        }
        match stream.write(&self.queue[self.written..]) {
            Ok(0) => return Err(CloseReason::ClosedByPeer),
            Ok(count) => {
                self.written += count;
                self.stalled_since = None;
                // After a partial write the socket's buffer is full, and the poll will report room.
                self.is_blocked = self.written < self.queue.len();
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.is_blocked = true,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(CloseReason::Io(error.to_string())),
        }
        if self.written == self.queue.len() {
            self.frames_sent += frames_before(&self.queue, self.written).0;
            self.queue.clear();
            self.queue.shrink_to(MAX_QUEUED_BYTES);
            self.written = 0;
        } else if self.written >= MAX_QUEUED_BYTES {
            // Moving the rest to the front costs no more than the written bytes did.
            let (frames, end) = frames_before(&self.queue, self.written);
            self.frames_sent += frames;
            self.queue.drain(..end);
            self.written -= end;
        }
        Ok(())
    }

    /// Processes an event of this connection's socket.
    pub fn process_event(
        &mut self,
        is_writable: bool,
        is_readable: bool,
    ) -> Result<StateChange, CloseReason> {
        if is_writable {
            self.is_blocked = false;
            self.send_hello()?;
            if let State::AwaitingHello(stream, ..) | State::Connected(stream) = &mut self.state {
                stream.push().map_err(|error| CloseReason::Io(error.to_string()))?;
            }
            self.flush()?;
        }
        if is_readable { self.read() } else { Ok(StateChange::None) }
    }

    /// Connects if the retry delay has passed, and closes a connection that has timed out. Returns
    /// the time at which this must be called again.
    pub fn tick(&mut self, now: Instant, registry: &Registry) -> (StateChange, Option<Instant>) {
        if let State::Disconnected(at) = &mut self.state {
            let at = *at.get_or_insert(now + self.retry_delay);
            if at > now {
                return (StateChange::None, Some(at));
            }
            if let Err(reason) = self.connect(registry) {
                self.close();
                return (StateChange::Disconnected(reason), Some(now + self.retry_delay));
            }
        }
        // The poll reports room only once a third of the socket's buffer is free, which takes
        // seconds on a narrow link. A write shows any progress.
        if self.stalled_since.is_some_and(|since| now >= since + WRITE_RETRY_DELAY) {
            self.is_blocked = false;
        }
        let (since, timeout, reason) = match &mut self.state {
            State::Disconnected(_) => return (StateChange::None, None),
            State::Connecting(_, since) | State::AwaitingHello(_, since, _) => {
                (*since.get_or_insert(now), HANDSHAKE_TIMEOUT, CloseReason::HelloTimeout)
            }
            State::Connected(_) if self.written == self.queue.len() => {
                return (StateChange::None, None);
            }
            State::Connected(_) => {
                (*self.stalled_since.get_or_insert(now), WRITE_TIMEOUT, CloseReason::Stalled)
            }
        };
        let deadline = since + timeout.max(self.min_timeout);
        if deadline > now {
            return (StateChange::None, Some(deadline));
        }
        self.close();
        (StateChange::Disconnected(reason), Some(now + self.retry_delay))
    }

    /// Returns whether `reason` differs from the last reported reasons since the connection was up,
    /// and stores it as the last one.
    pub fn is_new_reason(&mut self, reason: &CloseReason) -> bool {
        let failure = (self.address, reason.clone());
        if self.reported.contains(&failure) {
            return false;
        }
        self.reported.insert(0, failure);
        self.reported.truncate(self.attempts.len());
        true
    }

    /// Uses other ways to connect from now on, but keeps a connection that works: the peer is the
    /// same, and will probably restart soon.
    pub fn move_to(&mut self, attempts: Vec<Attempt>) {
        if attempts == self.attempts {
            return;
        }
        if !self.is_connected() {
            self.close();
            self.retry_now();
        }
        self.attempts = attempts;
        self.attempt = 0;
    }

    /// Connects at the next tick, because the peer is known to be up.
    pub fn retry_now(&mut self) {
        if let State::Disconnected(_) = self.state {
            self.retry_delay = Duration::ZERO;
            self.state = State::Disconnected(None);
        }
    }

    /// Drops the connection and its queue, and increases the delay before the next attempt. That
    /// takes the next way to connect, unless this one has worked.
    pub fn close(&mut self) {
        if !self.is_connected() {
            self.attempt = (self.attempt + 1) % self.attempts.len();
        }
        self.frames_dropped += frames_before(&self.queue, self.queue.len()).0;
        let (complete, _) = frames_before(&self.queue, self.written);
        self.frames_dropped -= complete;
        self.frames_sent += complete;
        self.queue.clear();
        self.queue.shrink_to(MAX_QUEUED_BYTES);
        (self.written, self.is_blocked, self.stalled_since) = (0, false, None);
        self.retry_delay = (self.retry_delay * 2).clamp(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
        // This closes the socket, which also removes it from the poll.
        self.state = State::Disconnected(None);
    }

    fn connect(&mut self, registry: &Registry) -> Result<(), CloseReason> {
        let Attempt { target, has_tls } = &self.attempts[self.attempt];
        self.handshake = (self.access.token.is_some() || self.proves_logins).then(|| {
            Caller::new(self.access.keys(), proof::digest(&self.hello, &[]), proof::random())
        });
        self.address = target.address;
        let credentials = self.credentials.as_deref().filter(|_| *has_tls);
        let connect = || {
            let mut stream = PeerStream::connect(target, credentials)?;
            let interest = Interest::READABLE | Interest::WRITABLE;
            registry.register(&mut stream, self.token, interest)?;
            Ok(stream)
        };
        let stream = connect().map_err(|error: io::Error| CloseReason::Io(error.to_string()))?;
        self.state = State::Connecting(stream, None);
        Ok(())
    }

    /// Sends the hello, or begins the handshake before it, as soon as the connection is open.
    fn send_hello(&mut self) -> Result<(), CloseReason> {
        let State::Connecting(stream, since) = &mut self.state else {
            return Ok(());
        };
        let io = |error: io::Error| CloseReason::Io(error.to_string());
        if !stream.finish_connecting(self.min_timeout).map_err(io)? {
            return Ok(());
        }
        stream
            .write_short(&self.handshake.as_ref().map_or(self.hello.encode(), Caller::opening))?;
        let since = *since;
        let state = std::mem::replace(&mut self.state, State::Disconnected(None));
        if let State::Connecting(stream, _) = state {
            self.state = State::AwaitingHello(stream, since, Vec::with_capacity(HELLO));
        }
        Ok(())
    }

    /// Reads the peer's hello. Any further input, including the end of the stream, is an error.
    fn read(&mut self) -> Result<StateChange, CloseReason> {
        let mut change = StateChange::None;
        let mut bytes = [0; HELLO];
        loop {
            let (stream, wanted) = match &mut self.state {
                State::Disconnected(_) => return Ok(change),
                State::Connecting(stream, _) | State::Connected(stream) => (stream, 1),
                State::AwaitingHello(stream, _, hello) => (stream, HELLO - hello.len()),
            };
            let count = match stream.read(&mut bytes[..wanted]) {
                Ok(0) => return Err(CloseReason::ClosedByPeer),
                Ok(count) => count,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(change),
                // The socket is not connected yet. A writable event will follow.
                Err(error) if error.kind() == io::ErrorKind::NotConnected => return Ok(change),
                Err(error) => return Err(CloseReason::Io(error.to_string())),
            };
            let State::AwaitingHello(stream, _, hello) = &mut self.state else {
                return Err(CloseReason::UnexpectedData);
            };
            hello.extend_from_slice(&bytes[..count]);
            if let Some(&block) = hello.first_chunk() {
                hello.clear();
                stream.check_member(self.peer)?;
                if let Some(handshake) = &mut self.handshake {
                    match handshake.receive(&block) {
                        Step::Offer(offer) => stream.write_short(&offer)?,
                        Step::Unproven if self.access.requires_token() => {
                            return Err(CloseReason::Io(proof::NO_TOKEN.into()));
                        }
                        Step::Unproven if self.requires_logins => {
                            return Err(CloseReason::Io(proof::NO_SECRET.into()));
                        }
                        step @ (Step::Proven | Step::Unproven) => {
                            self.handshake = None;
                            stream.write_short(&self.hello.encode())?;
                            self.note_handshake(step == Step::Proven);
                        }
                    }
                    continue;
                }
                self.note_response(&block);
                self.check_hello(&block)?;
                let state = std::mem::replace(&mut self.state, State::Disconnected(None));
                if let State::AwaitingHello(stream, ..) = state {
                    self.state = State::Connected(stream);
                }
                self.retry_delay = Duration::ZERO;
                self.reported.clear();
                change = StateChange::Connected;
                self.flush()?;
            }
        }
    }

    fn note_handshake(&mut self, is_proven: bool) {
        if !self.proves_logins {
            return;
        }
        if !is_proven {
            self.secret = PeerSecret::Other;
        } else if self.secret != PeerSecret::NeverProven {
            // Such a peer passes the handshake too. Only its response tells it apart.
            self.secret = PeerSecret::Same;
        }
    }

    /// Notes whether the peer proves the secret of the logins.
    fn note_response(&mut self, block: &Block) {
        if !self.proves_logins {
            return;
        }
        self.was_denied = *block == DENIAL;
        let is_welcome = |hello: &Hello| hello.from == self.peer && hello.to == self.hello.from;
        let response = Hello::decode(block).ok().filter(is_welcome);
        let uses_logins = self.was_denied || response.is_some_and(|it| it.port == PROVES_LOGINS);
        if uses_logins && self.secret == PeerSecret::NeverProven {
            self.secret = PeerSecret::Same;
        } else if !uses_logins && response.is_some() {
            self.secret = PeerSecret::NeverProven;
        }
    }

    /// Checks that the hello comes from the expected peer and is addressed to this node.
    fn check_hello(&self, block: &Block) -> Result<(), CloseReason> {
        if *block == DENIAL {
            let reason = if self.proves_logins {
                "it needs its token or its file of logins: compare --peer-token-file and that file"
            } else {
                "it needs its token: check --peer-token-file"
            };
            return Err(CloseReason::Io(reason.into()));
        }
        let hello = Hello::decode(block)?;
        hello.check_cluster(self.hello.cluster, self.hello.order)?;
        if hello.to == NO_MEMBER {
            // With pins, only the number of the expected peer is proven.
            let is_pinned = self.credentials.as_ref().is_some_and(|it| it.pins().is_some());
            return Err(CloseReason::RemovedBy(if is_pinned { self.peer } else { hello.from }));
        }
        if hello.from != self.peer {
            return Err(CloseReason::WrongSender(hello.from));
        }
        if hello.to != self.hello.from {
            return Err(CloseReason::WrongRecipient(hello.to));
        }
        Ok(())
    }
}
