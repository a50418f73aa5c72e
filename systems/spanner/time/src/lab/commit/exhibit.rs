//! The exhibit of Spanner's transactions.

use checker::{Bounds, Flushing};
use exhibit::theory::Measure;
use exhibit::{
    Card, Exhibit, Family, Lab, Open, Pinned, Sketch, parameters, shortest, state_space,
};
use model::{Moment, NodeId, NodeSet, Random};
use simulator::timed::{MILLIS, SECONDS};
use simulator::{Scale, SystemModel, Timing};

use super::client::Client;
use super::interface::{CLIENT, Mutant, Transaction};
use super::monitor::StrictSerializability;
use super::range::{Lock, Range};
use super::{Clock, CommitNode, Role, costs};

/// The true time at the beginning, in milliseconds, unless a clock's error is as large.
const BEGINNING: u64 = 10;

parameters! {
    /// The clocks of all nodes, in milliseconds, and the kind of their commits.
    pub struct Clocks {
        /// The bound on its error that a clock claims.
        epsilon: u8 = 1 => [4],
        /// By how much more than that bound a clock is wrong.
        excess: u8 = 0,
        /// Whether a transaction in both ranges commits in one round. The mutants of that commit
        /// imply it.
        one_round: bool = false => [true],
    }
}

parameters! {
    /// The transactions of an exploration. They are numbered in this order.
    pub struct Usage {
        /// The number of transactions that write one key, x and y in turns.
        writes: u8 = 2,
        /// The number of transactions that write both keys.
        pairs: u8 = 0,
        /// The number of transactions that read one key and write the other, in turns.
        copies: u8 = 0,
        /// The number of read-only transactions of both keys.
        snapshots: u8 = 1,
    }
}

/// The family of strictly serializable transactions on two keys.
pub struct Transactions;

impl Family<CommitNode> for Transactions {
    const NAME: &'static str = "transactions";
    const GROWING: &'static [&'static str] = &["writes", "pairs", "copies", "snapshots"];

    type Parameters = Usage;
    type Monitor = StrictSerializability;
    type Workload = Open;

    fn monitor(_: &Lab<CommitNode>) -> StrictSerializability {
        StrictSerializability::default()
    }

    fn requests(lab: &Lab<CommitNode>, node: NodeId) -> Vec<Transaction> {
        let Usage { writes, pairs, copies, snapshots } = lab.usage;
        let one = |turn: u8| 1 << (turn % 2);
        let writes = (0..writes).map(|turn| (0, one(turn)));
        let copies = (0..copies).map(|turn| (one(turn), 3 - one(turn)));
        let all = writes.chain((0..pairs).map(|_| (0, 3))).chain(copies);
        let all = (1..).zip(all.chain((0..snapshots).map(|_| (3, 0))));
        all.filter(|_| node == CLIENT).map(|(id, (reads, writes))| of(id, reads, writes)).collect()
    }

    fn request(
        _: &Lab<CommitNode>,
        node: NodeId,
        count: u64,
        random: &mut Random,
    ) -> Option<Transaction> {
        let (reads, writes) = (random.below(4), random.below(6).saturating_sub(2));
        (node == CLIENT).then(|| of(count + 1, if writes == 0 { 3 } else { reads }, writes))
    }
}

impl Exhibit for CommitNode {
    type Family = Transactions;
    type Parameters = Clocks;

    const CARD: Card = Card {
        name: "spanner-commit",
        what: "Spanner's locks, two-phase commit, commit wait and snapshots, on two ranges",
        file: "systems/spanner/time/src/lab/commit/mod.rs",
        source: "Corbett et al. 2012",
        sizes: (3, 3),
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned {
        states: &[
            state_space!(nodes = 3, settings = "writes=0 pairs=1", states = 3_197),
            state_space!(nodes = 3, settings = "writes=0 copies=2 snapshots=0", states = 2_696),
            state_space!(nodes = 3, settings = "quick", states = 27_488),
            state_space!(nodes = 3, settings = "writes=1 pairs=1", states = 56_285, depth = 20),
            state_space!(nodes = 3, settings = "one_round=true writes=0 pairs=1", states = 10_903),
            state_space!(
                nodes = 3,
                settings = "one_round=true writes=0 copies=2 snapshots=0",
                states = 26_963
            ),
            state_space!(nodes = 3, settings = "one_round=true writes=1 pairs=1", states = 245_880),
        ],
        steps: &[
            shortest!(mutant = "no-commit-wait", nodes = 3, steps = 8),
            shortest!(mutant = "reads-at-earliest", nodes = 3, settings = "writes=1", steps = 10),
            shortest!(
                mutant = "ignores-prepared",
                nodes = 3,
                settings = "writes=0 pairs=1",
                steps = 12
            ),
            shortest!(
                mutant = "forgets-reads",
                nodes = 3,
                settings = "writes=0 pairs=1",
                steps = 12
            ),
            shortest!(
                mutant = "no-read-locks",
                nodes = 3,
                settings = "writes=0 copies=2 snapshots=0",
                steps = 17
            ),
            shortest!(mutant = "no-wounds", nodes = 3, settings = "writes=0 pairs=2", steps = 4),
            shortest!(
                mutant = "presumes-abort",
                nodes = 3,
                settings = "writes=1 pairs=1",
                steps = 11
            ),
            shortest!(
                mutant = "allows-late-vote",
                nodes = 3,
                settings = "writes=1 pairs=1",
                steps = 13
            ),
            shortest!(
                mutant = "forgets-commit",
                nodes = 3,
                settings = "writes=1 pairs=1",
                steps = 17
            ),
        ],
        runs: &[
            ("no-commit-wait", 80),
            ("reads-at-earliest", 80),
            ("ignores-prepared", 80),
            ("forgets-reads", 80),
            ("no-read-locks", 80),
            ("no-wounds", 80),
            ("presumes-abort", 80),
            ("allows-late-vote", 80),
            // The outcome must reach the participant before a poll, and the coordinator after it.
            ("forgets-commit", 1_000),
        ],
        sizes: &[3],
        sound: 30,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let (epsilon, excess) = (u64::from(lab.own.epsilon), u64::from(lab.own.excess));
        let clock = Clock { epsilon, error: epsilon + excess };
        let has_one_round = lab.own.one_round || lab.mutant.is_some_and(Mutant::needs_one_round);
        let role = match node {
            CLIENT => Role::Client(Client::new(clock, lab.mutant, has_one_round)),
            _ => Role::Range(Range::new(node, clock, lab.mutant)),
        };
        CommitNode { role }
    }

    /// Returns the synchronous model, the only one in which the lab's clocks show the true time.
    /// An exploration delays messages without a bound.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { timing: Timing::Synchronous, ..SystemModel::faultless(lab.nodes) }
    }

    /// The true time begins above the error, so that no clock shows less than 1.
    fn time_of_day(lab: &Lab<Self>, _: NodeId) -> Option<Moment> {
        let error = u64::from(lab.own.epsilon) + u64::from(lab.own.excess);
        Some(Moment(BEGINNING.max(error + 1) * MILLIS))
    }

    /// Three ticks let the longest commit wait end.
    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { ticks: 3, flushing: Flushing::Eager, ..Bounds::default() }
    }

    fn node_name(_: &Lab<Self>, node: NodeId) -> Option<String> {
        ["A", "B", "C"].get(node.index()).map(|name| name.to_string())
    }

    fn sketch(&self) -> Sketch {
        let Role::Range(range) = &self.role else { return Sketch::default() };
        let version = range.versions.last_key_value().map(|(at, id)| format!("{id} at {at}"));
        range.running.iter().fold(Sketch::default().badge(version), |sketch, (id, part)| {
            sketch.badge(part.lock.map(|lock| match lock {
                Lock::Shared => format!("#{id} shared"),
                Lock::Exclusive => format!("#{id} exclusive"),
            }))
        })
    }

    /// Transactions follow each other within a few milliseconds, so that they conflict.
    fn scale() -> Scale {
        Scale { faults: 100 * MILLIS, settle: 5 * SECONDS, operations: 150, ..Scale::default() }
    }

    const THEORY_SIZES: &'static [usize] = &[3];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}

/// Returns a transaction. Bit 0 of a set stands for x, and bit 1 for y.
fn of(id: u64, reads: u64, writes: u64) -> Transaction {
    Transaction { id, reads: NodeSet::from_bits(reads), writes: NodeSet::from_bits(writes) }
}
