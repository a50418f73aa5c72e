//! Matrix clocks in the lab.

use exhibit::{Card, Exhibit, Formula, Lab, Pinned, shortest, state_space};
use model::NodeId;
use simulator::SystemModel;

use super::MatrixClock;
use crate::lab::{Clocks, crash_stop_over_lossy_links};
use crate::vector::Vector;

impl Exhibit for MatrixClock<u64> {
    type Family = Clocks<Vector>;
    type Parameters = ();

    const CARD: Card = Card {
        name: "matrix-clock",
        what: "vector clocks that also show what all others know, so that logs can be discarded",
        file: "protocols/clock/src/matrix/mod.rs",
        source: "Wuu, Bernstein 1984; Sarin, Lynch 1987",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["faults"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, states = 1_860, depth = 10)],
        steps: &[
            shortest!(mutant = "assume-receipt", nodes = 3, steps = 2),
            shortest!(mutant = "keep-row", nodes = 3, steps = 2),
        ],
        runs: &[("*", 2)],
        needs: 6,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        MatrixClock::new(node, lab.nodes, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        crash_stop_over_lossy_links(lab.nodes)
    }

    fn formulas(n: f64) -> Vec<Formula> {
        vec![Formula("numbers per message", "n²", n * n), Formula("messages per send", "1", 1.0)]
    }
}
