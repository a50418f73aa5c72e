//! Anti-entropy (Demers and others, "Epidemic Algorithms for Replicated Database Maintenance",
//! 1987; cited as `D87`) with hash trees (Merkle 1987), as in Dynamo and Cassandra.
//!
//! In every round each node compares its whole database with that of a random other node and
//! removes the differences. Unlike a [rumor](super::rumor), this never stops, so it finds
//! everything: whatever some correct node has, all have in the end, however many messages were
//! lost.
//!
//! Comparing everything would be expensive, so nodes compare hashes. A hash tree has one hash for
//! all entries, one for each sixteenth of them, and so on. If two nodes have the same entries, the
//! first hashes agree, and two messages are enough. Otherwise a node asks for the hashes below
//! those that differ, until it knows which small parts of the databases do.
//!
//! Then there are three ways to remove a difference. The node that began can give what it has
//! (*push*), take what the other has (*pull*), or both. The choice matters at the end: if few nodes
//! lack an entry, push must happen to hit one of them, and each round leaves a share of 1/e of
//! them. With pull, a node without the entry asks somebody, who nearly always has it: a share s of
//! missing nodes becomes s².
//!
//! Why all correct nodes agree: the choice is random, so every pair meets again and again, and what
//! one has reaches the other directly or on a detour.
//!
//! Cost: two messages per node and round, even without news. An entry reaches n nodes after
//! log₂ n + ln n + O(1) rounds of push, and in about log₃ n with push and pull.
//!
//! Model: asynchronous, crash-stop; messages may be lost, duplicated and reordered. Plain `send` is
//! enough for every message: no node restarts. No quorum.
//!
//! Left out: entries that change or are deleted. They need versions and tombstones.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{Fingerprint, Never, NodeId, Out, Process, Value, named};
use protocols_broadcast::{Broadcast, BroadcastId, BroadcastSet, Deliver};
use serde::{Deserialize, Serialize};

/// The number of hashes below each hash of the tree.
const FANOUT: u8 = 16;

/// A part of the database. The tree has three levels: everything, branches, and leaves.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Part {
    /// All entries.
    Root,
    /// A sixteenth of them.
    Branch(u8),
    /// A sixteenth of a branch.
    Leaf(u8, u8),
}

/// A message between two nodes. The node that began asks; the other only answers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message<V> {
    /// Asks for the hashes below these parts.
    Ask(Vec<Part>),
    /// The hashes below some parts.
    Hashes(Vec<(Part, u64)>),
    /// Asks for the entries of these leaves.
    Pull(Vec<Part>),
    /// Entries that the receiver may lack.
    Entries(Vec<(BroadcastId, V)>),
}

named! {
    /// The direction in which entries travel between the node that begins and the other.
    pub enum Direction {
        /// From the node that begins.
        Push,
        /// To the node that begins.
        Pull,
        /// In both directions.
        PushPull,
    }
}

/// The timer of a node: it is time to compare with another node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Round;

/// A node with its database.
///
/// Invariant: `known` has exactly the numbers of `entries`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct AntiEntropy<V> {
    me: NodeId,
    nodes: usize,
    mutant: Option<Mutant>,
    period: Duration,
    direction: Direction,
    /// The number of broadcasts of this node.
    sent: u64,
    known: BroadcastSet,
    entries: BTreeMap<BroadcastId, V>,
}

impl<V: Value> Process for AntiEntropy<V> {
    type Request = Broadcast<V>;
    type Indication = Deliver<V>;
    type Message = Message<V>;
    type Timer = Round;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        out.set(Round, self.period..self.period);
    }

    fn request(&mut self, Broadcast(payload): Broadcast<V>, out: &mut Out<Self>) {
        self.sent += 1;
        self.add(BroadcastId { origin: self.me, number: self.sent }, payload, out);
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        match message {
            Message::Ask(parts) => {
                let below = parts.into_iter().flat_map(children);
                let hashes = below.map(|part| (part, self.hash(part))).collect();
                out.send(from, Message::Hashes(hashes));
            }
            Message::Hashes(hashes) => self.compare(from, &hashes, out),
            Message::Pull(leaves) => self.give(from, &leaves, out),
            Message::Entries(entries) => {
                entries.into_iter().for_each(|(id, payload)| self.add(id, payload, out));
            }
        }
    }

    // D87, section 1.3: "each site regularly chooses another site at random".
    fn timer(&mut self, Round: Round, out: &mut Out<Self>) {
        if let Some(other) = super::random_other(self.me, self.nodes, out) {
            out.send(other, Message::Ask([Part::Root].into()));
        }
        out.set(Round, self.period..self.period);
    }
}

impl<V: Value> AntiEntropy<V> {
    /// Returns node `me` among `n0` to `n(nodes-1)`, with an empty database.
    pub fn new(
        me: NodeId,
        nodes: usize,
        period: Duration,
        direction: Direction,
        mutant: Option<Mutant>,
    ) -> AntiEntropy<V> {
        let (known, entries) = (BroadcastSet::default(), BTreeMap::new());
        AntiEntropy { me, nodes, mutant, period, direction, sent: 0, known, entries }
    }

    /// Adds an entry to the database and delivers it, unless this node has it.
    fn add(&mut self, id: BroadcastId, payload: V, out: &mut Out<Self>) {
        if self.known.insert(id) || self.mutant == Some(Mutant::DeliverAgain) {
            self.entries.insert(id, payload.clone());
            out.indicate(Deliver { from: id.origin, payload });
        }
    }

    /// Returns the entries in a part of the database, in order.
    fn entries_of(&self, part: Part) -> impl Iterator<Item = (&BroadcastId, &V)> {
        self.entries.iter().filter(move |(id, _)| contains(part, **id))
    }

    /// Returns the hash of a part. Equal entries have equal hashes at all nodes.
    fn hash(&self, part: Part) -> u64 {
        let mut ids: Vec<BroadcastId> = self.entries_of(part).map(|(id, _)| *id).collect();
        if self.mutant == Some(Mutant::HashFirst) {
            ids.truncate(1);
        }
        Fingerprint::of(&ids)
    }

    /// Compares hashes of another node with those of this one. It asks for more hashes below
    /// branches that differ, and removes the differences in leaves.
    fn compare(&mut self, other: NodeId, hashes: &[(Part, u64)], out: &mut Out<Self>) {
        let differs = |&&(part, hash): &&(Part, u64)| self.hash(part) != hash;
        let parts = hashes.iter().filter(differs).map(|(part, _)| *part);
        let (leaves, branches): (Vec<Part>, Vec<Part>) =
            parts.partition(|part| matches!(part, Part::Leaf(..)));
        if !branches.is_empty() {
            out.send(other, Message::Ask(branches));
        }
        if leaves.is_empty() {
            return;
        }
        if self.direction != Direction::Pull {
            self.give(other, &leaves, out);
        }
        if self.direction != Direction::Push {
            out.send(other, Message::Pull(leaves));
        }
    }

    /// Sends all entries in these leaves, if there are any.
    fn give(&self, to: NodeId, leaves: &[Part], out: &mut Out<Self>) {
        let all = leaves.iter().flat_map(|&leaf| self.entries_of(leaf));
        let entries: Vec<_> = all.map(|(id, payload)| (*id, payload.clone())).collect();
        if !entries.is_empty() {
            out.send(to, Message::Entries(entries));
        }
    }
}

/// Returns the parts below a part; none below a leaf.
fn children(part: Part) -> impl Iterator<Item = Part> {
    let count = if matches!(part, Part::Leaf(..)) { 0 } else { FANOUT };
    (0..count).map(move |child| match part {
        Part::Branch(branch) => Part::Leaf(branch, child),
        Part::Root | Part::Leaf(..) => Part::Branch(child),
    })
}

/// Returns whether an entry is in this part. Its place depends on a hash of its number, so that all
/// leaves have about equally many.
fn contains(part: Part, id: BroadcastId) -> bool {
    let place = Fingerprint::of(&id);
    let (branch, leaf) = (place as u8 % FANOUT, (place >> 8) as u8 % FANOUT);
    match part {
        Part::Root => true,
        Part::Branch(other) => branch == other,
        Part::Leaf(first, second) => (branch, leaf) == (first, second),
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A hash covers only the first entry of its part.
        HashFirst,
        /// A node delivers the entries that it receives, although it may have them.
        DeliverAgain,
    }
}

impl Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Part::Root => f.write_str("all"),
            Part::Branch(branch) => write!(f, "{branch:x}"),
            Part::Leaf(branch, leaf) => write!(f, "{branch:x}{leaf:x}"),
        }
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Ask(parts) => {
                f.write_str("Ask")?;
                parts.iter().try_for_each(|part| write!(f, " {part}"))
            }
            Message::Hashes(hashes) => {
                let below = hashes.first().map_or(Part::Root, |(part, _)| *part);
                write!(f, "Hashes count={} from={below}", hashes.len())
            }
            Message::Pull(parts) => {
                f.write_str("Pull")?;
                parts.iter().try_for_each(|part| write!(f, " {part}"))
            }
            Message::Entries(entries) => {
                f.write_str("Entries")?;
                entries.iter().try_for_each(|(id, payload)| write!(f, " {id}={payload}"))
            }
        }
    }
}

impl Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("round")
    }
}
