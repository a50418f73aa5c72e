//! Single-decree Paxos in the lab, over numbers.

use std::time::Duration;

use checker::{Bounds, Flushing};
use exhibit::theory::{Measure, delays_until, faultless_run};
use exhibit::{
    Card, Exhibit, Family, Lab, Pinned, interchangeable_nodes, parameters, shortest, state_space,
};
use model::{NodeId, NodeSet};
use simulator::rename::Symmetry;
use simulator::timed::{MILLIS, SECONDS};
use simulator::{Scale, SystemModel};

use super::{Ballot, Message, Paxos, Setup};
use crate::lab::{Consensus, delays_until_decided};
use crate::{Decide, Propose};

parameters! {
    /// How far Paxos is explored.
    pub struct ExplorationLimits {
        /// How many nodes may propose, those with the lowest numbers.
        proposers: usize = 2,
        /// How many values each of them may propose; more than one matters only after a crash.
        values: usize = 1,
        /// How many ballots a node may begin.
        ballots: u64 = 1,
        /// How many nodes may decide before a run ends. One is enough: it does not change what the
        /// others can decide, and the step in which a second node decides is still checked.
        deciders: usize = 1,
        /// The shortest time after which a proposer tries again; the longest is five times as long.
        retry: Duration = Duration::from_millis(100) => [Duration::from_millis(20)],
    }
}

impl Exhibit for Paxos<u64> {
    type Family = Consensus;
    type Parameters = ExplorationLimits;

    const CARD: Card = Card {
        name: "paxos",
        what: "a single decision, by ballots that respect earlier choices",
        file: "protocols/consensus/src/paxos/mod.rs",
        source: "Lamport 2001, Paxos Made Simple",
        ..Card::USUAL
    };
    const GROWING: &'static [&'static str] = &["ballots", "values", "proposers"];
    const NEEDS: &'static [&'static str] = &["faults", "disk"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, settings = "quick", states = 2_283_884, depth = 37)],
        // Clients see the violations of all mutants but the last.
        steps: &[
            shortest!(
                mutant = "fewer-promises",
                nodes = 3,
                settings = "invariants=none crashes=0 timeouts=0",
                steps = 14
            ),
            shortest!(
                mutant = "fewer-votes",
                nodes = 3,
                settings = "invariants=none crashes=0 timeouts=0",
                steps = 14
            ),
            shortest!(
                mutant = "early-promise",
                nodes = 3,
                settings = "invariants=none crashes=1 timeouts=0",
                steps = 20
            ),
            shortest!(
                mutant = "early-accepted",
                nodes = 3,
                settings = "invariants=none crashes=1 timeouts=0",
                steps = 18
            ),
            shortest!(
                mutant = "early-accept",
                nodes = 3,
                settings = "proposers=1 values=2 invariants=none crashes=1 timeouts=1",
                steps = 25
            ),
            shortest!(
                mutant = "own-value",
                nodes = 3,
                settings = "invariants=none crashes=0 timeouts=0",
                steps = 20
            ),
            shortest!(
                mutant = "vote-below-promise",
                nodes = 3,
                settings = "invariants=none crashes=0 timeouts=0",
                steps = 20
            ),
            shortest!(
                mutant = "take-stale-promise",
                nodes = 3,
                settings = "ballots=2 crashes=0 timeouts=1",
                steps = 8
            ),
        ],
        runs: &[
            ("fewer-promises", 8),
            ("fewer-votes", 8),
            ("early-promise", 700),
            ("early-accepted", 1_500),
            ("early-accept", 10_000),
            ("own-value", 6),
            ("lowest-vote", 12_000),
            ("vote-below-promise", 6),
            ("take-stale-promise", 90),
        ],
        needs: 200,
        sizes: &[1, 2, 3, 4, 5, 7],
        sound: 1_000,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let retry = lab.own.retry..lab.own.retry * 5;
        Paxos::new(Setup { retry, mutant: lab.mutant, ..Setup::new(node, lab.nodes) })
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel::consensus(lab.nodes)
    }

    fn requests(lab: &Lab<Self>, node: NodeId) -> Vec<Propose<u64>> {
        let count = if node.index() < lab.own.proposers { lab.own.values } else { 0 };
        Consensus::requests(lab, node).into_iter().take(count).collect()
    }

    /// Returns messages that claim a decision, a vote, and that there was no vote.
    fn forgeries(lab: &Lab<Self>, from: NodeId, to: NodeId) -> Vec<Message<u64>> {
        let ballot = Ballot::NONE.next(to, lab.nodes).unwrap_or_default();
        vec![
            Message::Decided { value: u64::from(from.0) },
            Message::Accepted { ballot },
            Message::Promise { ballot, vote: None },
        ]
    }

    fn symmetry(lab: &Lab<Self>) -> Option<Symmetry<Lab<Self>>> {
        interchangeable_nodes(lab, NodeSet::first(lab.nodes))
    }

    fn within(lab: &Lab<Self>, nodes: &[&Self]) -> bool {
        // Of n nodes, each has one ballot from n to 2n-1, one from 2n to 3n-1, and so on.
        let is_early = |node: &&Self| node.begun().0 / (lab.nodes as u64) <= lab.own.ballots;
        let deciders = nodes.iter().filter(|node| node.has_decided()).count();
        nodes.iter().all(is_early) && deciders <= lab.own.deciders
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { crashes: 1, timeouts: Some(1), flushing: Flushing::Eager, ..Bounds::default() }
    }

    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(3);
        let bounds = Bounds { timeouts: Some(0), ..Self::bounds(&lab) };
        (lab, bounds)
    }

    /// A run has one decision, so it is short and has many requests and faults.
    fn scale() -> Scale {
        Scale { faults: 2 * SECONDS, settle: 5 * SECONDS, operations: 50, max_faults: 50 }
    }

    fn theory(nodes: usize) -> Vec<Measure> {
        let proposal = (10 * MILLIS, NodeId(0), Propose(7));
        let trace = faultless_run(&Lab::<Self>::new(nodes), 1, &[proposal], 1);
        let sent = |name| trace.messages_called(name) as f64;
        let phases: f64 = ["Prepare", "Promise", "Accept", "Accepted"].map(sent).iter().sum();
        let first = delays_until_decided(&trace, NodeId(0));
        let last = delays_until(&trace, &Decide(7).to_string()).map_or(f64::NAN, f64::from);
        let others = nodes as f64 - 1.0;
        let convention = "one proposer, no faults, no messages to oneself";
        let exact =
            |what, measured, formula| Measure::exact(nodes, what, convention, measured, formula);
        vec![
            exact("messages until the decision", phases, ("4(n-1)", 4.0 * others)),
            exact("messages that announce the decision", sent("Decided"), ("n-1", others)),
            exact("acknowledgements of the announcement", sent("Learned"), ("n-1", others)),
            exact("delays until the proposer decides", first, ("4", 4.0)),
            exact("delays until all nodes decide", last, ("5", 5.0)),
        ]
    }
}
