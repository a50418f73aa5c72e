//! Eager reliable broadcast in the lab.

use exhibit::{
    Card, Exhibit, Formula, Lab, Pinned, interchangeable_nodes, parameters, state_space,
};
use model::{NodeId, NodeSet};
use monitors::ReliableBroadcast;
use simulator::SystemModel;
use simulator::rename::Symmetry;

use super::Eager;
use crate::lab::{Agreement, Broadcasts, Regular};

parameters! {
    /// The guarantee that the monitor checks.
    pub struct Checked {
        /// Which nodes must agree; eager broadcast guarantees regular agreement only.
        agreement: Agreement = Agreement::Regular,
    }
}

impl Exhibit for Eager<u64> {
    type Family = Broadcasts<Regular>;
    type Parameters = Checked;

    const CARD: Card = Card {
        name: "eager-broadcast",
        what: "reliable broadcast: every node relays what it receives for the first time",
        file: "protocols/broadcast/src/eager/mod.rs",
        source: "Cachin, Guerraoui, Rodrigues 2011, algorithm 3.3",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["links", "faults"];
    const PINNED: Pinned = Pinned {
        // Broadcasts of different nodes are independent: 85 states for each.
        states: &[state_space!(nodes = 3, states = 85 * 85, depth = 13)],
        runs: &[("no-relay", 60), ("deliver-again", 2), ("same-number", 2), ("relay-as-own", 2)],
        needs: 25,
        sound: 200,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        Eager::new(node, lab.nodes, lab.mutant)
    }

    fn monitor(lab: &Lab<Self>) -> ReliableBroadcast<u64> {
        match lab.own.agreement {
            Agreement::Regular => ReliableBroadcast::regular(),
            Agreement::Uniform => ReliableBroadcast::uniform(),
        }
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel::crash_stop(lab.nodes, lab.nodes - 1)
    }

    fn symmetry(lab: &Lab<Self>) -> Option<Symmetry<Lab<Self>>> {
        interchangeable_nodes(lab, NodeSet::first(lab.nodes))
    }

    fn formulas(n: f64) -> Vec<Formula> {
        crate::lab::formulas(n, ("1", 1.0))
    }
}
