//! The two generals' problem: two nodes cannot agree to act together over links that lose messages
//! (Akkoyunlu, Ekanadham and Huber, "Some Constraints and Trade-offs in the Design of Network
//! Communications", 1975; named by Gray, "Notes on Data Base Operating Systems", 1978).
//!
//! Two generals must attack together at dawn, or not at all. The first, `n0`, may have the order to
//! attack. They send up to `k` messengers in turn: the first carries the order, and each later one
//! confirms the arrival of the one before. At dawn a general attacks if enough messengers have
//! reached him; the first general also needs the order. The only choice in a protocol of this kind
//! is the number of messengers that is enough for each general.
//!
//! Properties, checked by the `CoordinatedAttack` monitor:
//! - agreement: both generals attack, or neither does;
//! - validity: no general attacks without the order.
//!
//! Why no protocol has them, if both generals must also attack whenever the order is given and no
//! messenger is lost: take a run in which both attack, and lose its last messenger. His sender
//! cannot tell the difference, and attacks. If the other general still attacks, lose the messenger
//! before, and so on, until the second general attacks without any messenger. He then attacks
//! without the order, too.
//!
//! Model: synchronous, no faults, perfect links: no messenger is lost, and all arrive before dawn.
//! Without perfect links, agreement breaks; the protocol exists to show that. Generals do not
//! crash, so plain `send` is enough. No quorum.
//!
//! Left out: protocols that agree with high probability (Varghese and Lynch 1996).

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use core::fmt::{self, Display};
use core::time::Duration;

use model::{Never, NodeId, Out, Process};
use serde::{Deserialize, Serialize};

/// The order to attack at dawn.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Order;

/// A general's decision at dawn.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum AtDawn {
    /// He attacks.
    Attack,
    /// He does not attack.
    Stay,
}

/// A messenger with his number, counted from 1. Odd ones go from the first general to the second.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Messenger(pub u32);

/// The timer that fires at dawn.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Dawn;

/// The time until dawn.
const NIGHT: Duration = Duration::from_secs(1);

/// The rules that the generals agree on beforehand.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Rules {
    /// `k`: the highest number of messengers that they send.
    pub messengers: u32,
    /// The number of messengers that must reach each general for him to attack.
    pub enough: [u32; 2],
}

impl Rules {
    /// Returns the rules by which each general waits for all messengers that are sent to him.
    pub fn cautious(messengers: u32) -> Rules {
        Rules { messengers, enough: [messengers / 2, messengers.div_ceil(2)] }
    }
}

/// One of the two generals.
///
/// Invariant: `last` is the number of the last messenger who has arrived. Messengers arrive in
/// order, because each is sent when the one before has arrived.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct General {
    me: NodeId,
    rules: Rules,
    has_order: bool,
    last: u32,
    /// The number of messengers that have arrived.
    arrived: u32,
    is_day: bool,
}

impl Process for General {
    type Request = Order;
    type Indication = AtDawn;
    type Message = Messenger;
    type Timer = Dawn;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        out.set(Dawn, NIGHT..NIGHT);
    }

    fn request(&mut self, Order: Order, out: &mut Out<Self>) {
        if self.me == NodeId(0) && !self.has_order && !self.is_day {
            self.has_order = true;
            self.send(1, out);
        }
    }

    fn message(&mut self, from: NodeId, Messenger(number): Messenger, out: &mut Out<Self>) {
        // A duplicate has no effect, and neither has a messenger after dawn.
        if from == self.me || number <= self.last || self.is_day {
            return;
        }
        self.last = number;
        self.arrived += 1;
        self.send(number.saturating_add(1), out);
    }

    fn timer(&mut self, Dawn: Dawn, out: &mut Out<Self>) {
        self.is_day = true;
        let is_ordered = self.me != NodeId(0) || self.has_order;
        let attacks = is_ordered && self.arrived >= self.rules.enough[self.me.index()];
        out.indicate(if attacks { AtDawn::Attack } else { AtDawn::Stay });
    }
}

impl General {
    /// Returns the general `n0` or `n1` before any messenger is sent.
    pub fn new(me: NodeId, rules: Rules) -> General {
        assert!(me.index() < 2, "There are two generals.");
        General { me, rules, has_order: false, last: 0, arrived: 0, is_day: false }
    }

    fn send(&self, number: u32, out: &mut Out<Self>) {
        if number <= self.rules.messengers {
            out.send(NodeId(1 - self.me.0), Messenger(number));
        }
    }
}

impl From<AtDawn> for bool {
    /// Returns whether he attacks.
    fn from(at_dawn: AtDawn) -> bool {
        at_dawn == AtDawn::Attack
    }
}

impl Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("order")
    }
}

impl Display for AtDawn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AtDawn::Attack => "attack",
            AtDawn::Stay => "stay",
        })
    }
}

impl Display for Messenger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Messenger {}", self.0)
    }
}

impl Display for Dawn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("dawn")
    }
}
