//! The events that the connections report to an operator, with a limit on their rate.

use std::collections::VecDeque;
use std::fmt;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use model::NodeId;

use super::format::CloseReason;

/// The maximum number of events reported in one second: enough to see a problem, too few to fill a
/// disk.
const EVENTS_PER_SECOND: u32 = 16;

/// A change of the connections to peers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerEvent {
    /// The outbound connection to a peer is established.
    Connected(NodeId, SocketAddr),
    /// The outbound connection to a peer was lost, or could not be established.
    Disconnected(NodeId, SocketAddr, CloseReason),
    /// An inbound connection was closed. The node is `None` if it had not identified itself.
    InboundClosed(Option<NodeId>, SocketAddr, CloseReason),
    /// The operating system could not accept a connection.
    AcceptFailed(String),
    /// This many events were dropped to limit the rate.
    Suppressed(u64),
}

impl fmt::Display for PeerEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PeerEvent::Connected(peer, address) => write!(f, "connected to {peer} at {address}"),
            PeerEvent::Disconnected(peer, address, reason) => {
                write!(f, "no connection to {peer} at {address}: {reason}")
            }
            PeerEvent::InboundClosed(Some(peer), address, reason) => {
                write!(f, "closed the connection from {peer} at {address}: {reason}")
            }
            PeerEvent::InboundClosed(None, address, reason) => {
                write!(f, "rejected a connection from {address}: {reason}")
            }
            PeerEvent::AcceptFailed(error) => write!(f, "cannot accept connections: {error}"),
            PeerEvent::Suppressed(count) => {
                write!(f, "suppressed {count} more messages about peers")
            }
        }
    }
}

/// The events that the caller has not taken yet.
#[derive(Debug)]
pub(super) struct EventQueue {
    events: VecDeque<PeerEvent>,
    /// The number of events that the current second still allows.
    allowed: u32,
    /// The start of the current second; `None` before the first tick.
    second: Option<Instant>,
    suppressed: u64,
}

impl EventQueue {
    pub fn new() -> EventQueue {
        EventQueue {
            events: VecDeque::new(),
            allowed: EVENTS_PER_SECOND,
            second: None,
            suppressed: 0,
        }
    }

    /// Adds an event, or counts it as suppressed.
    pub fn push(&mut self, event: PeerEvent) {
        if self.allowed == 0 || self.events.len() >= EVENTS_PER_SECOND as usize {
            self.suppressed += 1;
            return;
        }
        self.allowed -= 1;
        self.events.push_back(event);
    }

    /// Allows further events once a second has passed, and reports how many were suppressed.
    pub fn tick(&mut self, now: Instant) {
        let second = *self.second.get_or_insert(now);
        if now.saturating_duration_since(second) >= Duration::from_secs(1) {
            self.second = Some(now);
            self.allowed = EVENTS_PER_SECOND;
            if self.suppressed > 0 {
                let suppressed = std::mem::take(&mut self.suppressed);
                self.push(PeerEvent::Suppressed(suppressed));
            }
        }
    }

    /// Removes and returns all events, oldest first.
    pub fn drain(&mut self) -> impl Iterator<Item = PeerEvent> + '_ {
        self.events.drain(..)
    }
}
