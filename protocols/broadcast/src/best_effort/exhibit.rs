//! Best-effort broadcast in the lab.

use exhibit::{Card, Exhibit, Formula, Lab, Pinned, interchangeable_nodes, state_space};
use model::{NodeId, NodeSet};
use simulator::SystemModel;
use simulator::rename::Symmetry;

use super::BestEffort;
use crate::lab::{Broadcasts, DELAYS, MESSAGES, Sent};

impl Exhibit for BestEffort<u64> {
    type Family = Broadcasts<Sent>;
    type Parameters = ();

    const CARD: Card = Card {
        name: "best-effort-broadcast",
        what: "a node sends its broadcast to all others, and nobody relays it",
        file: "protocols/broadcast/src/best_effort/mod.rs",
        source: "Cachin, Guerraoui, Rodrigues 2011, algorithm 3.1",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["links"];
    const PINNED: Pinned = Pinned {
        // Broadcasts of different nodes are independent: 25 states for each.
        states: &[state_space!(nodes = 3, states = 25 * 25, depth = 13)],
        runs: &[("skip-one", 8), ("deliver-as-own", 2)],
        needs: 2,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        BestEffort::new(node, lab.nodes, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel::crash_stop(lab.nodes, lab.nodes - 1)
    }

    fn symmetry(lab: &Lab<Self>) -> Option<Symmetry<Lab<Self>>> {
        interchangeable_nodes(lab, NodeSet::first(lab.nodes))
    }

    fn formulas(n: f64) -> Vec<Formula> {
        vec![Formula(MESSAGES, "n-1", n - 1.0), Formula(DELAYS, "1", 1.0)]
    }
}
