//! Zab in the lab.

use std::time::Duration;

use checker::{Bounds, Flushing};
use exhibit::theory::{Measure, even_run};
use exhibit::{Card, Exhibit, Family, Lab, Pinned, Sketch, parameters, state_space};
use model::order::{Order, Request};
use model::{NodeId, NodeSet, Random, Value};
use simulator::SystemModel;
use simulator::timed::SECONDS;

use super::{Phase, Role, Setup, Zab};
use crate::lab::draw_change;
use crate::lab::primary_order::{PrimaryBackup, PrimaryOrder};
use crate::raft::exhibit::weight;
use crate::raft::{APPEND_WEIGHT, MAX_IN_FLIGHT, MAX_LAG, MAX_SILENT_HEARTBEATS, MAX_UNCOMMITTED};

parameters! {
    /// The limits of an exploration: it does not continue from states beyond them.
    pub struct ExplorationLimits {
        /// The highest epoch that is explored.
        epochs: u64 = 2,
        /// The longest history that is explored.
        transactions: u64 = 1,
        /// The highest round of an election, and of the pings in an epoch, that is explored.
        rounds: u64 = 1,
        /// Whether clients of random runs also change the members and hand leadership over.
        changes: bool = false => [true],
    }
}

parameters! {
    /// The limits and timeouts of Zab itself.
    pub struct Limits {
        /// How many proposals to one follower may be in flight.
        proposals_in_flight: u32 = MAX_IN_FLIGHT => [1, 2],
        /// After how many heartbeats without a reply transactions count as lost.
        silent_heartbeats: u8 = MAX_SILENT_HEARTBEATS => [0, 1],
        /// Above how many uncommitted transactions a leader ignores commands.
        uncommitted: u64 = MAX_UNCOMMITTED => [6, 16],
        /// The weight at which a message is full.
        message_weight: usize = APPEND_WEIGHT => [1, 3],
        /// The time for which a follower waits for its leader. A round of an election takes up to
        /// twice as long.
        election_timeout: Duration = Duration::from_millis(500) => [Duration::from_millis(250)],
        /// The time between two pings of a leader.
        heartbeat_interval: Duration = Duration::from_millis(50) => [Duration::from_millis(100)],
        /// Whether nodes save their last committed slot.
        saves_commit: bool = false => [true],
        /// How many transactions a learner may lack when it becomes a voter.
        learner_lag: u64 = MAX_LAG => [0, 2],
    }
}

impl Limits {
    /// Creates a node with these limits and, apart from them, this configuration.
    pub fn node<V: Value>(&self, setup: Setup<V>) -> Zab<V> {
        Zab::new(Setup {
            max_in_flight: self.proposals_in_flight,
            max_silent_heartbeats: self.silent_heartbeats,
            max_uncommitted: self.uncommitted,
            message_weight: self.message_weight,
            election_timeout: self.election_timeout..self.election_timeout * 2,
            heartbeat_interval: self.heartbeat_interval,
            saves_commit: self.saves_commit,
            max_lag: self.learner_lag,
            ..setup
        })
    }
}

impl Exhibit for Zab<u64> {
    type Family = PrimaryBackup;
    type Parameters = (ExplorationLimits, Limits);

    const CARD: Card = Card {
        name: "zab",
        what: "ZooKeeper's broadcast: each primary continues exactly where the last one ended",
        file: "protocols/order/src/zab/mod.rs",
        source: "Junqueira, Reed, Serafini 2011",
        ..Card::USUAL
    };
    const GROWING: &'static [&'static str] = &["epochs", "transactions"];
    const NEEDS: &'static [&'static str] = &["disk"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 2, settings = "quick", states = 3_930)],
        runs: &[
            ("epoch-before-history", 6),
            ("early-ack-leader", 400),
            ("early-ack", 16),
            // These need two winners of an election, or four leaders in a row. Stories have them.
            ("promise-twice", 0),
            ("compare-zxids-only", 0),
            ("skip-truncation", 12),
            ("early-broadcast", 6),
            ("accept-gap", 12),
            ("unconfirmed-read", 80),
            // Only the runs of the store repair logs.
            ("cut-damaged-log", 0),
        ],
        marks_from: 4,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let usual = Setup::new(node, NodeSet::first(lab.nodes));
        lab.own.1.node(Setup { weight_of: weight, mutant: lab.mutant, ..usual })
    }

    fn monitor(lab: &Lab<Self>) -> PrimaryOrder<u64> {
        PrimaryOrder::new(lab.own.1.uncommitted)
    }

    fn request(
        lab: &Lab<Self>,
        node: NodeId,
        count: u64,
        random: &mut Random,
    ) -> Option<Request<u64>> {
        if lab.own.0.changes && random.chance(1, 4) {
            return Some(draw_change(lab.nodes, count, random));
        }
        <PrimaryBackup as Family<Self>>::request(lab, node, count, random)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        let model = SystemModel::consensus(lab.nodes);
        // Any node may be the only voter when faults heal.
        if lab.own.0.changes { SystemModel { core: lab.nodes, ..model } } else { model }
    }

    fn within(lab: &Lab<Self>, nodes: &[&Self]) -> bool {
        let ExplorationLimits { epochs, transactions, rounds, .. } = lab.own.0;
        nodes.iter().all(|node| {
            let round = match &node.role {
                Role::Looking(election) => election.round,
                Role::Following { .. } => 0,
                Role::Leading(leader) => leader.reads.round,
            };
            node.term() <= epochs && node.last_slot() <= transactions && round <= rounds
        })
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { crashes: 1, timeouts: Some(2), flushing: Flushing::Eager, ..Bounds::default() }
    }

    /// The votes of a third node multiply the states.
    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(2);
        let bounds = Self::bounds(&lab);
        (lab, bounds)
    }

    fn sketch(&self) -> Sketch {
        let sketch = Sketch::default().badge(Some(format!("last {}", self.history().last)));
        match &self.role {
            Role::Looking(election) => {
                let candidate = election.vote.map(|vote| vote.node).filter(|it| *it != self.me());
                sketch.badge(Some("looking")).arrows("votes for", candidate)
            }
            Role::Following { leader, .. } => sketch.arrows("follows", [*leader]),
            Role::Leading(leader) => sketch.badge(Some(match leader.phase {
                Phase::Discovery { .. } => "discovery",
                Phase::Synchronisation => "synchronisation",
                Phase::Broadcast => "leader",
            })),
        }
    }

    fn theory(nodes: usize) -> Vec<Measure> {
        // Only the leader accepts the command. It repeats its last Commit with every heartbeat, so
        // the messages of a run without commands are subtracted.
        let propose = |node| (3 * SECONDS, node, Request::Propose(1));
        let requests: Vec<_> = NodeId::first(nodes).map(propose).collect();
        let lab = Lab::<Self>::new(nodes);
        let count = |requests: &[_]| {
            let trace = even_run(&lab, requests, 4);
            ["Propose", "Ack", "Commit"].map(|name| trace.messages_called(name) as f64)
        };
        let messages = count(&requests).iter().sum::<f64>() - count(&[]).iter().sum::<f64>();
        let convention = "with a stable leader, without heartbeats and messages to oneself";
        let formula = ("3(n-1)", 3.0 * (nodes as f64 - 1.0));
        vec![Measure::exact(nodes, "messages per command", convention, messages, formula)]
    }
}
