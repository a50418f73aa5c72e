//! Cristian's algorithm (Cristian, "Probabilistic Clock Synchronization", 1989; cited as `C89`).
//!
//! A client asks a server for the time and measures the round trip on its own clock. The reply
//! shows the server's clock at the moment when it was sent, T_s. The client cannot know how long
//! the reply took: at least the shortest delay of the network, min, and at most the rest of the
//! round trip. The error is smallest in the middle between the two, so the client assumes that the
//! server's clock now shows T_s + RTT/2. It is wrong by at most RTT/2 - min.
//!
//! Why no client can do better: shift all events at the server by the same time, within these
//! limits. The client observes exactly the same, but the server's clock shows something else. But a
//! client can ask again until a round trip happens to be short. Hence the title of the paper: with
//! enough attempts, any error above that of the shortest round trip is reached with a probability
//! as close to 1 as desired.
//!
//! Cost: two messages and one round trip for each reading.
//!
//! Model: asynchronous; messages may be lost, duplicated and reordered. No node stops: without the
//! server nobody knows the time. Clocks drift at most by a known rate and never jump. Plain `send`
//! is enough for every message, because the protocol has no state that must survive. No quorum.
//!
//! Left out: asking again after a long round trip, several servers, and setting the local clock,
//! which must speed up or slow down gradually, because programs expect that time passes.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{
    Event, Invariant, Mark, Moment, Never, NodeId, NodeMap, Out, Process, Protocol, Rule, named,
};
use serde::{Deserialize, Serialize};

use super::{Drift, Offset, ReadClock, Reading, RoundTrip, SERVER, replies_were_given};

/// The time after which a client asks again: longer than a round trip in most networks.
const RETRY: Duration = Duration::from_millis(100);

/// A message between a client and the server.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks for the time.
    Request {
        /// The number of the request at its client, so that an old reply is not taken for its own.
        number: u64,
    },
    /// The time of the server when it sent this message.
    Reply {
        /// The number of the request.
        number: u64,
        /// T_s.
        time: Moment,
    },
}

/// The timer of a client: the request or its reply was lost.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Retry;

/// The facts that a client has about clocks and the network.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Bounds {
    /// The largest drift of a clock.
    pub drift: Drift,
    /// The shortest delay of a message, min.
    pub shortest: Duration,
}

/// A client, or the server.
///
/// Invariant: while `waiting` is above 0, request `number` was sent at `sent`, and has no reply.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Cristian {
    me: NodeId,
    mutant: Option<Mutant>,
    bounds: Bounds,
    /// The number of readings that wait for the next reply.
    waiting: u32,
    /// The number of the last request.
    number: u64,
    /// When it was sent, on the client's clock.
    sent: Moment,
    /// The number of the last request to each node that was answered, as its client counts.
    accepted: NodeMap<u64>,
    /// The number of the last request of each client that this node has answered.
    answered: NodeMap<u64>,
}

impl Process for Cristian {
    type Request = ReadClock;
    type Indication = Reading;
    type Message = Message;
    type Timer = Retry;
    type Record = Never;

    fn request(&mut self, ReadClock: ReadClock, out: &mut Out<Self>) {
        if self.me == SERVER {
            let reading = Reading { time: out.now(), error: Duration::ZERO, round: 0 };
            return out.indicate(reading);
        }
        self.waiting += 1;
        if self.waiting == 1 {
            self.ask(out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Request { number } => {
                let answered = self.answered.get_or_default(from);
                *answered = number.max(*answered);
                out.send(from, Message::Reply { number, time: out.now() });
            }
            Message::Reply { number, time } => {
                let is_current = number == self.number || self.mutant == Some(Mutant::AnyReply);
                if self.waiting > 0 && is_current {
                    self.accepted.insert(from, number);
                    self.read(time, out);
                }
            }
        }
    }

    fn timer(&mut self, Retry: Retry, out: &mut Out<Self>) {
        self.ask(out);
    }
}

impl Cristian {
    /// Returns a node that knows these bounds. [`SERVER`] is the server.
    pub fn new(me: NodeId, bounds: Bounds, mutant: Option<Mutant>) -> Cristian {
        Cristian {
            me,
            mutant,
            bounds,
            waiting: 0,
            number: 0,
            sent: Moment::ZERO,
            accepted: NodeMap::new(),
            answered: NodeMap::new(),
        }
    }

    /// Sends a request. A reply to an earlier one no longer counts: its round trip would seem to
    /// have begun now.
    fn ask(&mut self, out: &mut Out<Self>) {
        self.number += 1;
        self.sent = out.now();
        out.send(SERVER, Message::Request { number: self.number });
        out.set(Retry, RETRY..RETRY * 2);
    }

    /// Returns the time to all clients that wait (C89, section 3: "reading a remote clock").
    fn read(&mut self, time: Moment, out: &mut Out<Self>) {
        let now = out.now();
        let trip = RoundTrip { sent: self.sent, received: time, replied: time, returned: now };
        let error = trip.error(self.bounds.drift).saturating_sub(self.bounds.shortest);
        let offset = match self.mutant {
            Some(Mutant::IgnoreDelay) => super::difference(time, now),
            _ => trip.offset(),
        };
        let reading =
            Offset { nanos: offset, error, measured: now }.read(now, self.bounds.drift, 0);
        (0..self.waiting).for_each(|_| out.indicate(reading));
        self.waiting = 0;
        out.cancel(Retry);
    }
}

impl Protocol for Cristian {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "accepted replies were sent", holds: accepted_were_sent }];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "the server needs no request, and readings that overlap share one",
        holds: |step| {
            let needs_request = step.before.me != SERVER && step.before.waiting == 0;
            step.event != Event::Request(ReadClock) || needs_request || step.sent().count() == 0
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a reply arrives",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Reply { number, .. })
                    if *number == node.number)
            },
        },
        Mark { name: "a client asks again", seen: |event, _| matches!(event, Event::Timer(Retry)) },
    ];
}

/// A client accepts only replies to requests that the server has answered.
fn accepted_were_sent(nodes: &[&Cristian]) -> Result<(), String> {
    let replies = nodes.iter().map(|node| (node.me, &node.accepted, &node.answered));
    replies_were_given(&replies.collect::<Vec<_>>())
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A client accepts the reply to an earlier request, and measures a round trip that is too
        /// short.
        AnyReply,
        /// A client assumes that the reply took no time.
        IgnoreDelay,
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Request { number } => write!(f, "Request #{number}"),
            Message::Reply { number, time } => write!(f, "Reply #{number} time={time}"),
        }
    }
}

impl Display for Retry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("retry")
    }
}
