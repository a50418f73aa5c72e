//! Hybrid logical clocks (Kulkarni, Demirbas, Madappa, Avva and Leone, "Logical Physical Clocks and
//! Consistent Snapshots in Globally Distributed Databases", 2014; cited as `HLC`).
//!
//! Physical clocks tell when something happened, but not in which order: of two nodes, one is
//! always a little ahead, and an answer may seem older than its question. [Lamport's
//! clock](super::lamport) has the order, but its numbers mean nothing to a person. A hybrid clock
//! has both in one timestamp: a physical time l, and a counter c for events that share it.
//!
//! l is the latest physical time that the node has heard of: its own, or one that a message
//! brought. If the node's clock is behind, l stands still, and c counts the events until the clock
//! has caught up. So an event always has a later timestamp than every event that happened before
//! it.
//!
//! Why l stays close to the real time: every l was read from some node's clock, and never changed.
//! It is at least the time of the node itself, and at most that of the fastest clock. If clocks are
//! synchronized within ε, then l is wrong by at most ε. The simple idea, to take the larger of the
//! own clock and l+1, does not have this property: while nodes exchange messages faster than their
//! clocks tick, l runs away. The mutant `run-ahead` does that.
//!
//! Cost: no additional messages, and two numbers in each message. They fit into 64 bits, the size
//! of an NTP timestamp: 48 for l and 16 for c.
//!
//! Model: asynchronous; messages may be lost, duplicated and reordered, and any node may stop,
//! because a timestamp covers only what was received. Clocks may differ and drift as they like, but
//! must not be set back. Plain `send` is enough for every message: a crashed node does not restart,
//! so it uses no timestamp twice. No quorum.
//!
//! Left out: refusing messages from clocks that are too far ahead, and saving an upper bound of l
//! so that a node can restart.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::fmt::{self, Display};
use core::marker::PhantomData;

use model::{
    Event, Invariant, Mark, Moment, Never, NodeId, NodeMap, Out, Process, Protocol, Rule, Value,
    named,
};
use serde::{Deserialize, Serialize};

use super::{EventKind, EventRequest, Stamped};

/// A hybrid time: l and c. Prints as `2.000000s+1`.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct HybridTime {
    /// l, the latest physical time that the node has heard of.
    pub physical: Moment,
    /// c, the number of events since then.
    pub count: u32,
}

/// The hybrid time of an event, and its node, which breaks ties.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct HybridTimestamp {
    /// The hybrid time.
    pub time: HybridTime,
    /// The node of the event.
    pub node: NodeId,
}

impl From<HybridTimestamp> for Moment {
    /// Returns the physical time.
    fn from(stamp: HybridTimestamp) -> Moment {
        stamp.time.physical
    }
}

/// A message with the time at which it was sent.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Message<V> {
    /// The content.
    pub payload: V,
    /// The hybrid time.
    pub time: HybridTime,
}

/// The clock of one node.
///
/// Invariant: `time` is that of the node's last event, and later than every time that it has
/// received.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct HybridClock<V> {
    me: NodeId,
    mutant: Option<Mutant>,
    time: HybridTime,
    /// The latest time received from each other node.
    received: NodeMap<HybridTime>,
    payload: PhantomData<V>,
}

impl<V: Value> Process for HybridClock<V> {
    type Request = EventRequest<V>;
    type Indication = Stamped<V, HybridTimestamp>;
    type Message = Message<V>;
    type Timer = Never;
    type Record = Never;

    // HLC figure 5, "Send or local event".
    fn request(&mut self, request: EventRequest<V>, out: &mut Out<Self>) {
        self.advance(HybridTime::default(), out.now());
        match request {
            EventRequest::Local => self.indicate(EventKind::Local, out),
            EventRequest::Send(to, payload) => {
                self.indicate(EventKind::Sent(payload.clone()), out);
                out.send(to, Message { payload, time: self.time });
            }
        }
    }

    // HLC figure 5, "Receive event of message m".
    fn message(
        &mut self,
        from: NodeId,
        Message { payload, time }: Message<V>,
        out: &mut Out<Self>,
    ) {
        let latest = self.received.get_or_default(from);
        *latest = time.max(*latest);
        self.advance(time, out.now());
        self.indicate(EventKind::Received(from, payload), out);
    }
}

impl<V: Value> HybridClock<V> {
    /// Returns the clock of a node without events.
    pub fn new(me: NodeId, mutant: Option<Mutant>) -> HybridClock<V> {
        let (time, received) = (HybridTime::default(), NodeMap::new());
        HybridClock { me, mutant, time, received, payload: PhantomData }
    }

    /// Moves the clock beyond its own time and that of a message. The three rules of the paper for
    /// c are one: it counts on from the later of the two times, unless the physical clock is later
    /// still.
    fn advance(&mut self, message: HybridTime, now: Moment) {
        let message = match self.mutant {
            Some(Mutant::IgnoreMessage) => HybridTime::default(),
            _ => message,
        };
        let latest = self.time.max(message);
        let counted = HybridTime { count: latest.count.saturating_add(1), ..latest };
        self.time = match (now.cmp(&latest.physical), self.mutant) {
            (Ordering::Greater, _) | (_, Some(Mutant::FollowClock)) => {
                HybridTime { physical: now, count: 0 }
            }
            (_, Some(Mutant::RunAhead)) => {
                HybridTime { physical: Moment(latest.physical.0.saturating_add(1)), count: 0 }
            }
            _ => counted,
        };
    }

    fn indicate(&self, what: EventKind<V>, out: &mut Out<Self>) {
        let stamp = HybridTimestamp { time: self.time, node: self.me };
        out.indicate(Stamped { what, stamp });
    }
}

impl<V: Value> Protocol for HybridClock<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "received times were sent", holds: received_were_sent }];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "every event is stamped, and every message sent",
        holds: super::stamps_and_sends,
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a message arrives from a clock that is ahead",
            seen: |event, clock| {
                let Event::Message(_, message) = event else { return false };
                message.time.physical == clock.time.physical
            },
        },
        Mark {
            name: "a message arrives from a clock that is behind",
            seen: |event, clock| {
                let Event::Message(_, message) = event else { return false };
                message.time.physical < clock.time.physical
            },
        },
    ];
}

fn received_were_sent<V: Value>(clocks: &[&HybridClock<V>]) -> Result<(), String> {
    let clocks = clocks.iter().map(|clock| (clock.me, clock.time, &clock.received));
    super::received_were_sent(&clocks.collect::<Vec<_>>())
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// The receiver ignores the time of a message.
        IgnoreMessage,
        /// A node always takes the time of its own clock, even if that is behind.
        FollowClock,
        /// There is no counter. If the own clock is behind, l becomes l+1.
        RunAhead,
    }
}

impl Display for HybridTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.physical, self.count)
    }
}

impl Display for HybridTimestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.time, self.node)
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let HybridTime { physical, count } = self.time;
        write!(f, "Carry {} time:{physical} count:{count}", self.payload)
    }
}
