//! Flooding consensus: every node sends all values that it knows to all nodes, for `f + 1` rounds
//! (Lynch, "Distributed Algorithms", 1996, section 6.2: FloodSet).
//!
//! A node that has proposed knows its own value. In each round it sends the values that it knows,
//! and adds those that it receives. After `f + 1` rounds it decides the smallest one.
//!
//! Why it is safe: at most `f` nodes crash, so in one of the `f + 1` rounds no node does. In that
//! round every node that is up receives the values of all others, so from then on all of them know
//! the same values. That also holds for a node that decides and crashes later.
//!
//! Why fewer rounds are not enough: a node can crash while it sends, so that only one other node
//! learns its value. That one can do the same in the next round, and so on. Each crash hides the
//! value for one round. Every protocol needs as many rounds (Fischer and Lynch 1982).
//!
//! Cost: (f+1)n(n-1) messages and f+1 rounds, which are f+1 message delays.
//!
//! Model: synchronous, perfect links, and at most `f` nodes that crash and never recover. Nothing
//! outlives a crash, so plain `send` is enough for every message. There is no quorum: `f` can be
//! n-1, because in a synchronous system silence proves a crash.
//!
//! A value may arrive shortly before its receiver begins the round in which it was sent. Nothing is
//! lost if the node knows it earlier.
//!
//! Left out: a node may send only values that it has not sent before. That takes fewer messages.

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{Event, Invariant, Mark, Never, NodeId, NodeSet, Out, Process, Protocol, Value, named};
use serde::{Deserialize, Serialize};

use super::{Decide, Propose};
use crate::rounds::{RoundEnds, Rounds};

/// All values that the sender knows: the paper's `W`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "V: Ord + Deserialize<'de>"))]
pub struct Values<V>(pub BTreeSet<V>);

/// One node of the protocol.
///
/// Invariant: `values` only grows, and only until the last round ends.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Flooding<V> {
    me: NodeId,
    nodes: NodeSet,
    /// One more than the number of nodes that may crash.
    rounds: Rounds,
    values: BTreeSet<V>,
    mutant: Option<Mutant>,
}

impl<V: Value + Ord> Process for Flooding<V> {
    type Request = Propose<V>;
    type Indication = Decide<V>;
    type Message = Values<V>;
    type Timer = RoundEnds;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        self.rounds.start(out);
    }

    /// FloodSet, start: `W` is the node's own value.
    fn request(&mut self, Propose(value): Propose<V>, _: &mut Out<Self>) {
        if self.rounds.current() == 0 && self.values.is_empty() {
            self.values.insert(value);
        }
    }

    /// FloodSet, trans: `W := W ∪ ⋃ X`.
    fn message(&mut self, _: NodeId, Values(values): Values<V>, _: &mut Out<Self>) {
        if !self.rounds.have_ended() {
            self.values.extend(values);
        }
    }

    /// Ends a round, and begins the next one or decides.
    fn timer(&mut self, RoundEnds: RoundEnds, out: &mut Out<Self>) {
        self.rounds.end(out);
        if self.rounds.have_ended() {
            // FloodSet, trans: every node decides by the same rule.
            let decided = match self.mutant {
                Some(Mutant::DecideLargest) if self.me == NodeId(0) => self.values.last(),
                _ => self.values.first(),
            };
            return decided.cloned().into_iter().for_each(|value| out.indicate(Decide(value)));
        }
        // FloodSet, msgs: `W` to all other nodes.
        if self.rounds.current() == 1 || self.mutant != Some(Mutant::NoRelay) {
            for node in self.nodes.iter().filter(|&node| node != self.me) {
                out.send(node, Values(self.values.clone()));
            }
        }
    }
}

impl<V: Value + Ord> Flooding<V> {
    /// Returns node `me` of `n0` to `n(nodes-1)`, of which at most `max_crashes` crash. A round
    /// must last longer than a message takes; see [`Rounds::new`].
    pub fn new(
        me: NodeId,
        nodes: usize,
        max_crashes: usize,
        round_length: Duration,
        mutant: Option<Mutant>,
    ) -> Flooding<V> {
        let count = max_crashes + 1 - usize::from(mutant == Some(Mutant::FewerRounds));
        let rounds = Rounds::new(count, round_length);
        Flooding { me, nodes: NodeSet::first(nodes), rounds, values: BTreeSet::new(), mutant }
    }

    /// Returns whether the first round has begun.
    pub fn has_begun(&self) -> bool {
        self.rounds.current() > 0
    }

    /// Returns whether this node knows a value.
    pub fn knows_value(&self) -> bool {
        !self.values.is_empty()
    }
}

impl<V: Value + Ord> Protocol for Flooding<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "nodes that end know the same values", holds: ends_are_equal }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a node decides",
            seen: |_, node| node.rounds.have_ended() && node.knows_value(),
        },
        Mark {
            name: "a node learns a value after the first round",
            seen: |event, node| {
                let Event::Message(_, Values(values)) = event else { return false };
                node.rounds.current() > 1 && !values.is_empty()
            },
        },
    ];
}

/// The lemma of the proof: all nodes that reach the end know the same values.
fn ends_are_equal<V: Value + Ord>(nodes: &[&Flooding<V>]) -> Result<(), String> {
    let mut ended = nodes.iter().filter(|node| node.rounds.have_ended());
    let Some(first) = ended.next() else { return Ok(()) };
    match ended.find(|node| node.values != first.values) {
        Some(other) => Err(format!(
            "{} and {} have ended their last round, but do not know the same values.",
            first.me, other.me
        )),
        None => Ok(()),
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// There is one round fewer.
        FewerRounds,
        /// A node sends its values in the first round only.
        NoRelay,
        /// `n0` decides the largest value.
        DecideLargest,
    }
}

impl<V: Display> Display for Values<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Values")?;
        self.0.iter().try_for_each(|value| write!(f, " {value}"))
    }
}
