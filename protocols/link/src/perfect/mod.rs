//! Perfect links: retransmit until acknowledged, deliver once (Cachin, Guerraoui and Rodrigues,
//! "Introduction to Reliable and Secure Distributed Programming", algorithms 2.1 and 2.2; `CGR`).
//!
//! A sender numbers its payloads for each receiver and retransmits each one until it is
//! acknowledged. A receiver delivers each number once. So every payload between two nodes that stay
//! up is delivered exactly once, though perhaps in another order. TCP does the same and keeps the
//! order.
//!
//! Cost: two messages per payload, and as many more as the links lose.
//!
//! Model: crash-stop, fair-loss links (loss, duplication, reordering), asynchronous. No quorum.
//! Plain `send` is enough for every message: a node forgets one only in a crash, and a crashed node
//! does not restart in this model.
//!
//! The book's stubborn links retransmit forever; these stop when the acknowledgement arrives. The
//! receiver does not store every delivered number, but a prefix and the few numbers beyond it.
//!
//! Left out: crash-recovery. A node that restarts would use its numbers again.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{
    Event, Invariant, Mark, Never, NodeId, NodeMap, Out, Process, Protocol, Rule, Value, named,
};
use protocols_clock::numbers::Numbers;
use serde::{Deserialize, Serialize};

use super::{Deliver, Send};

/// A message between the two ends of a link.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Message<V> {
    /// A payload with its number among those from this sender to this receiver, from 1.
    Carry { number: u64, payload: V },
    /// The payload with this number has arrived.
    Acknowledge { number: u64 },
}

/// The timer that retransmits unacknowledged payloads.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Repeat;

/// One node's end of its links to all others.
///
/// Invariants: a payload is in `unacknowledged` from its first transmission until its
/// acknowledgement arrives; the timer is set exactly while `unacknowledged` is not empty.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct PerfectLink<V> {
    interval: Duration,
    mutant: Option<Mutant>,
    /// The number of the last payload, by receiver.
    sent: NodeMap<u64>,
    /// The payloads without an acknowledgement, by receiver and number.
    unacknowledged: BTreeMap<(NodeId, u64), V>,
    /// The numbers of the delivered payloads, by sender.
    delivered: NodeMap<Numbers>,
}

impl<V: Value> Process for PerfectLink<V> {
    type Request = Send<V>;
    type Indication = Deliver<V>;
    type Message = Message<V>;
    type Timer = Repeat;
    type Record = Never;

    // CGR algorithm 2.1, send.
    fn request(&mut self, Send { to, payload }: Send<V>, out: &mut Out<Self>) {
        let number = self.sent.get(&to).copied().unwrap_or(0) + 1;
        self.sent.insert(to, number);
        if self.unacknowledged.is_empty() {
            self.set_timer(out);
        }
        self.unacknowledged.insert((to, number), payload.clone());
        out.send(to, Message::Carry { number, payload });
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        match message {
            // CGR algorithm 2.2: deliver once.
            Message::Carry { number, payload } => {
                // Retransmissions are acknowledged too: the first acknowledgement may be lost.
                out.send(from, Message::Acknowledge { number });
                let is_new = self.delivered.get_or_default(from).insert(number);
                if is_new || self.mutant == Some(Mutant::DeliverRepeats) {
                    out.indicate(Deliver { from, payload });
                }
            }
            // Not in the book: an acknowledged payload is not retransmitted.
            Message::Acknowledge { number } => {
                let was_missing = self.unacknowledged.remove(&(from, number)).is_some();
                if self.mutant == Some(Mutant::AcknowledgeAll) {
                    self.unacknowledged.retain(|&(to, _), _| to != from);
                }
                if was_missing && self.unacknowledged.is_empty() {
                    out.cancel(Repeat);
                }
            }
        }
    }

    // CGR algorithm 2.1: retransmit.
    fn timer(&mut self, Repeat: Repeat, out: &mut Out<Self>) {
        if self.mutant == Some(Mutant::NeverRepeat) {
            return;
        }
        for (&(to, number), payload) in &self.unacknowledged {
            out.send(to, Message::Carry { number, payload: payload.clone() });
        }
        if !self.unacknowledged.is_empty() {
            self.set_timer(out);
        }
    }
}

impl<V: Value> PerfectLink<V> {
    /// Returns a link that retransmits unacknowledged payloads once per `interval`.
    pub fn new(interval: Duration, mutant: Option<Mutant>) -> PerfectLink<V> {
        PerfectLink {
            interval,
            mutant,
            sent: NodeMap::new(),
            unacknowledged: BTreeMap::new(),
            delivered: NodeMap::new(),
        }
    }

    fn set_timer(&self, out: &mut Out<Self>) {
        out.set(Repeat, self.interval..self.interval);
    }
}

impl<V: Value> Protocol for PerfectLink<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "acknowledged payloads have arrived", holds: acknowledged_arrived }];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "a payload leaves at once, and does not delay the repetition of others",
            holds: |step| {
                !matches!(step.event, Event::Request(_))
                    || (step.sent().count() == 1
                        && step.sets(&Repeat) == step.before.unacknowledged.is_empty())
            },
        },
        Rule {
            name: "the numbers of payloads take memory only after a missing one",
            holds: |step| {
                let mut delivered = step.after.delivered.values();
                delivered.all(|numbers| {
                    !numbers.has_gap() || numbers.missing(numbers.last()).next().is_some()
                })
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a payload is retransmitted",
            seen: |event, link| matches!(event, Event::Timer(_)) && !link.unacknowledged.is_empty(),
        },
        Mark {
            name: "every payload is acknowledged",
            seen: |event, link| {
                matches!(event, Event::Message(_, Message::Acknowledge { .. }))
                    && link.unacknowledged.is_empty()
            },
        },
    ];
}

/// Every payload that its sender no longer retransmits has been delivered, and every delivered
/// payload was sent. A node that is down seems to have sent and received nothing; it is not
/// compared.
pub fn acknowledged_arrived<V: Value>(links: &[&PerfectLink<V>]) -> Result<(), String> {
    for (from, sender) in NodeId::first(links.len()).zip(links) {
        for (&to, &sent) in sender.sent.iter() {
            let is_up =
                |node: &&&PerfectLink<V>| !(node.sent.is_empty() && node.delivered.is_empty());
            let Some(receiver) = links.get(to.index()).filter(is_up) else { continue };
            let none = Numbers::default();
            let delivered = receiver.delivered.get(&from).unwrap_or(&none);
            let is_acknowledged =
                |number: &u64| !sender.unacknowledged.contains_key(&(to, *number));
            if let Some(number) = delivered.missing(sent).find(is_acknowledged) {
                return Err(format!(
                    "{from} counts its payload #{number} as acknowledged by {to}, which has not \
                     received it."
                ));
            }
            if delivered.last() > sent {
                let last = delivered.last();
                return Err(format!("{to} has payload #{last} of {from}, which has sent {sent}."));
            }
        }
    }
    Ok(())
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// Nothing is retransmitted.
        NeverRepeat,
        /// Retransmissions are delivered again.
        DeliverRepeats,
        /// An acknowledgement counts for every payload to its sender.
        AcknowledgeAll,
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Carry { number, payload } => write!(f, "Carry #{number} {payload}"),
            Message::Acknowledge { number } => write!(f, "Acknowledge #{number}"),
        }
    }
}

impl Display for Repeat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("repeat")
    }
}
