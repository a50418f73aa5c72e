//! Flow control for large messages, so that they never overflow the 8 MiB that a node queues for
//! a peer. It repeats nothing.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::{Moment, NodeId};
use serde::{Deserialize, Serialize};

use crate::message::Message;

/// A message below this size need not wait. A thousand of them fill half of the peer's queue.
const SMALL_BYTES: usize = 4 << 10;

/// The bytes in flight below which another large message may leave.
const WINDOW_BYTES: usize = 3 << 20;

/// What one node sends to another.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Packet(pub(crate) Content);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variant.
pub(crate) enum Content {
    /// A message. A large one has a number, which the receiver acknowledges.
    Message(Option<u64>, Message),
    Received(u64),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Links {
    links: BTreeMap<NodeId, Link>,
    last_number: u64,
    /// The packets that may leave.
    pub ready: Vec<(NodeId, Packet)>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Link {
    /// The size of each message in flight, and the time at which it counts as lost.
    in_flight: BTreeMap<u64, (usize, Moment)>,
    queue: VecDeque<(usize, Moment, Message)>,
}

impl Links {
    /// Sends a message, or queues it until the deadline.
    pub fn send(&mut self, to: NodeId, message: Message, deadline: Moment) {
        // The platform drops what follows a message that fills the peer's queue by itself.
        let is_full = self.links.get(&to).is_some_and(|link| link.bytes() >= 2 * WINDOW_BYTES);
        match message.size() {
            ..SMALL_BYTES if !is_full => {
                self.ready.push((to, Packet(Content::Message(None, message))))
            }
            size => {
                self.links.entry(to).or_default().queue.push_back((size, deadline, message));
                self.pump(to);
            }
        }
    }

    /// Returns the message of a packet.
    pub fn receive(&mut self, from: NodeId, Packet(content): Packet) -> Option<Message> {
        match content {
            Content::Message(number, message) => {
                self.ready.extend(number.map(|number| (from, Packet(Content::Received(number)))));
                Some(message)
            }
            Content::Received(number) => {
                // A connection keeps the order, so all earlier messages have arrived or are lost.
                self.links.get_mut(&from)?.in_flight.retain(|sent, _| *sent > number);
                self.pump(from);
                None
            }
        }
    }

    /// Forgets the messages that are too old, or whose receiver is not connected.
    pub fn expire(&mut self, now: Moment, connected: &[NodeId]) {
        self.links.retain(|node, _| connected.contains(node));
        for node in connected {
            let Some(link) = self.links.get_mut(node) else { continue };
            link.in_flight.retain(|_, (_, deadline)| now < *deadline);
            link.queue.retain(|(_, deadline, _)| now < *deadline);
            self.pump(*node);
        }
    }

    fn pump(&mut self, to: NodeId) {
        let Some(link) = self.links.get_mut(&to) else { return };
        while link.bytes() < WINDOW_BYTES
            && let Some((size, deadline, message)) = link.queue.pop_front()
        {
            self.last_number += 1;
            link.in_flight.insert(self.last_number, (size, deadline));
            self.ready.push((to, Packet(Content::Message(Some(self.last_number), message))));
        }
    }
}

impl Link {
    fn bytes(&self) -> usize {
        self.in_flight.values().map(|(size, _)| size).sum()
    }
}

impl Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Content::Message(_, message) => message.fmt(f),
            Content::Received(_) => f.write_str("Received"),
        }
    }
}
