//! Uniform reliable broadcast in the lab.

use exhibit::{Card, Exhibit, Formula, Lab, Pinned, interchangeable_nodes, shortest, state_space};
use model::{NodeId, NodeSet};
use simulator::SystemModel;
use simulator::rename::Symmetry;

use super::Majority;
use crate::lab::{Broadcasts, Uniform};

impl Exhibit for Majority<u64> {
    type Family = Broadcasts<Uniform>;
    type Parameters = ();

    const CARD: Card = Card {
        name: "uniform-broadcast",
        what: "uniform reliable broadcast: a node delivers once a majority has the broadcast",
        file: "protocols/broadcast/src/majority/mod.rs",
        source: "Cachin, Guerraoui, Rodrigues 2011, algorithm 3.5",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["links", "faults", "count"];
    const PINNED: Pinned = Pinned {
        // Broadcasts of different nodes are independent: 421 states for each.
        states: &[state_space!(nodes = 3, states = 421 * 421, depth = 17)],
        // Of four nodes, two have what is delivered, and both may crash.
        steps: &[shortest!(mutant = "fewer-copies", nodes = 4, steps = 2)],
        runs: &[
            ("fewer-copies", 10),
            ("no-relay", 2),
            ("deliver-at-once", 10),
            ("forget-delivered", 2),
        ],
        needs: 10,
        sound: 200,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        Majority::new(node, lab.nodes, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        let minority = lab.nodes - NodeSet::first(lab.nodes).majority();
        SystemModel::crash_stop(lab.nodes, minority)
    }

    fn symmetry(lab: &Lab<Self>) -> Option<Symmetry<Lab<Self>>> {
        interchangeable_nodes(lab, NodeSet::first(lab.nodes))
    }

    fn formulas(n: f64) -> Vec<Formula> {
        crate::lab::formulas(n, ("2", 2.0))
    }
}
