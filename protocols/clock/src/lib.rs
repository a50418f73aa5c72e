//! Logical clocks: timestamps that show whether one event could have caused another.
//!
//! Requests: [`EventRequest`]. Indications: [`Stamped`].
//!
//! | protocol | timestamp | guarantees | numbers per message |
//! |---|---|---|---|
//! | [`lamport`] | a number | C(a) < C(b) if a happened before b; all events ordered | 1 |
//! | [`hybrid`] | a physical time and a number | the same, and close to the real time | 2 |
//! | [`vector`] | a count for each node | V(a) < V(b) exactly if a happened before b | n |
//! | [`differential`] | the same | the same, over FIFO links | 1 to n |
//! | [`matrix`] | the same | also shows what all others know | n² |
//!
//! *Happened before* (Lamport 1978): an event happened before every later event at the same node,
//! sending a message happened before receiving it, and the relation is transitive. Two events are
//! concurrent if neither happened before the other.
//!
//! Properties:
//! - *clock condition*: if a happened before b, then V(a) < V(b);
//! - *strong clock condition*: the converse holds too, so concurrent events have incomparable
//!   timestamps;
//! - *no creation*: a received message was sent.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};

use model::{Event, NodeId, NodeMap, Process, Transition};
use serde::{Deserialize, Serialize};

pub mod differential;
pub mod hybrid;
#[cfg(feature = "lab")]
pub mod lab;
pub mod lamport;
pub mod matrix;
pub mod numbers;
pub mod vector;

/// An event of the application, to be timestamped.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum EventRequest<V> {
    /// A local event.
    Local,
    /// Sending this payload to another node. Payloads are unique.
    Send(NodeId, V),
}

/// The timestamp of the event that has just happened.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Stamped<V, S> {
    /// The event.
    pub what: EventKind<V>,
    /// Its timestamp.
    pub stamp: S,
}

/// The kind of an event.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum EventKind<V> {
    /// A local event.
    Local,
    /// This payload was sent.
    Sent(V),
    /// This payload was received from another node.
    Received(NodeId, V),
}

impl<V, S> From<Stamped<V, S>> for (Option<V>, Option<V>, S) {
    /// Returns the sent payload, the received payload, and the timestamp.
    fn from(Stamped { what, stamp }: Stamped<V, S>) -> Self {
        match what {
            EventKind::Local => (None, None, stamp),
            EventKind::Sent(payload) => (Some(payload), None, stamp),
            EventKind::Received(_, payload) => (None, Some(payload), stamp),
        }
    }
}

/// A clock, as the invariant of scalar clocks sees it: its node, its time, and the latest time that
/// it has received from each other node.
type ScalarClock<'a, T> = (NodeId, T, &'a NodeMap<T>);

/// Checks that no node has received a later time from another than that one has reached. A node
/// that is down has lost its time, and is not compared.
fn received_were_sent<T: Copy + Ord + Default + Display>(
    clocks: &[ScalarClock<'_, T>],
) -> Result<(), String> {
    for &(sender, sent, _) in clocks.iter().filter(|(_, time, _)| *time > T::default()) {
        let is_ahead = |(_, _, received): &&ScalarClock<'_, T>| {
            received.get(&sender).is_some_and(|&time| time > sent)
        };
        if let Some((node, ..)) = clocks.iter().find(is_ahead) {
            return Err(format!(
                "{node} has received a later time from {sender} than {sent}, the time there."
            ));
        }
    }
    Ok(())
}

impl<V: Display> Display for EventRequest<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EventRequest::Local => f.write_str("local"),
            EventRequest::Send(to, payload) => write!(f, "send {to} {payload}"),
        }
    }
}

impl<V: Display, S: Display> Display for Stamped<V, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.what {
            EventKind::Local => write!(f, "local at {}", self.stamp),
            EventKind::Sent(payload) => write!(f, "sent {payload} at {}", self.stamp),
            EventKind::Received(from, payload) => {
                write!(f, "received {payload} from {from} at {}", self.stamp)
            }
        }
    }
}

/// Returns whether a step of a logical clock stamps its event once, and sends what it was asked to.
/// Timestamps alone cannot show that: a clock that drops every message orders all events correctly.
fn stamps_and_sends<V, P: Process<Request = EventRequest<V>>>(step: &Transition<P>) -> bool {
    let receiver = match &step.event {
        Event::Request(EventRequest::Send(to, _)) => Some(*to),
        Event::Request(EventRequest::Local) | Event::Message(..) => None,
        _ => return true,
    };
    step.indications().count() == 1 && step.sent().map(|(to, _)| to).eq(receiver)
}
