//! Ricart and Agrawala's algorithm in the lab.

use exhibit::{Card, Exhibit, Formula, Lab, Pinned, parameters};
use model::NodeId;
use simulator::SystemModel;

use super::RicartAgrawala;
use crate::lab::MutualExclusion;

parameters! {
    /// The timestamps that nodes have seen before a run.
    pub struct InitialTimestamps {
        /// The highest timestamp that each node has seen before the run, such as 7,0,11.
        seen: Vec<u64> = Vec::new() => [vec![7, 0, 11], vec![0, 0, 1 << 40]],
    }
}

impl Exhibit for RicartAgrawala {
    type Family = MutualExclusion;
    type Parameters = InitialTimestamps;

    const CARD: Card = Card {
        name: "ricart-agrawala",
        what: "mutual exclusion: a node enters when all others have given permission",
        file: "protocols/mutex/src/ricart_agrawala/mod.rs",
        source: "Ricart, Agrawala 1981",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["links", "faults"];
    const PINNED: Pinned = Pinned {
        states: &[
            (1, "stays=2", 10, 0),
            (2, "stays=2", 624, 0),
            (3, "", 2_822, 0),
            (3, "stays=2", 302_986, 0),
        ],
        steps: &[
            ("number-alone", 2, "stays=2 invariants=none", 6),
            ("reply-inside", 2, "stays=2 invariants=none", 6),
            ("fewer-replies", 2, "stays=2 invariants=none", 2),
            ("same-number", 2, "stays=2 invariants=none", 6),
            ("unseen-number", 2, "stays=2 invariants=none", 6),
        ],
        runs: &[("*", 20)],
        sizes: &[1, 2, 3, 5, 9],
        marks_from: 2,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let highest = lab.own.seen.get(node.index()).copied().unwrap_or(0);
        RicartAgrawala::new(node, lab.nodes, highest, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel::faultless(lab.nodes)
    }

    fn formulas(n: f64) -> Vec<Formula> {
        crate::lab::formulas(("2(n-1)", 2.0 * (n - 1.0)), ("2", 2.0), ("1", 1.0))
    }
}
