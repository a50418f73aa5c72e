//! Lamport's logical clock in the lab.

use exhibit::{Card, Exhibit, Formula, Lab, MonitorOf, Pinned, shortest, state_space};
use model::NodeId;
use monitors::CausalTimestamps;
use simulator::SystemModel;

use super::{LamportClock, Timestamp};
use crate::lab::{Clocks, crash_stop_over_lossy_links};

impl Exhibit for LamportClock<u64> {
    type Family = Clocks<Timestamp>;
    type Parameters = ();

    const CARD: Card = Card {
        name: "lamport-clock",
        what: "timestamps that put all events into one order, which respects causality",
        file: "protocols/clock/src/lamport/mod.rs",
        source: "Lamport 1978",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["faults"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, states = 1_860, depth = 10)],
        steps: &[
            shortest!(mutant = "ignore-time", nodes = 3, steps = 2),
            shortest!(mutant = "take-time", nodes = 3, steps = 4),
        ],
        runs: &[("*", 2)],
        needs: 6,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        LamportClock::new(node, lab.mutant)
    }

    /// Concurrent events have ordered timestamps, too.
    fn monitor(_: &Lab<Self>) -> MonitorOf<Self> {
        CausalTimestamps::total_order()
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        crash_stop_over_lossy_links(lab.nodes)
    }

    fn formulas(_: f64) -> Vec<Formula> {
        vec![Formula("numbers per message", "1", 1.0), Formula("messages per send", "1", 1.0)]
    }
}
