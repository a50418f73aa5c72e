//! Differential vector clocks in the lab.

use checker::{Bounds, Network};
use exhibit::theory::{Measure, even_run};
use exhibit::{Card, Exhibit, Formula, Lab, Pinned, compare, shortest, state_space};
use model::{NodeId, Random};
use simulator::SystemModel;
use simulator::timed::MILLIS;

use super::DifferentialClock;
use crate::EventRequest;
use crate::lab::{Clocks, numbers_in_last};
use crate::vector::Vector;

impl Exhibit for DifferentialClock<u64> {
    type Family = Clocks<Vector>;
    type Parameters = ();

    const CARD: Card = Card {
        name: "differential-clock",
        what: "vector clocks that send only the counts that have changed",
        file: "protocols/clock/src/differential/mod.rs",
        source: "Singhal, Kshemkalyani 1992",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["links", "order", "faults"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, states = 1_860, depth = 10)],
        steps: &[shortest!(mutant = "forget-update", nodes = 3, steps = 4)],
        runs: &[("forget-update", 2), ("one-receiver", 8)],
        needs: 36,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        DifferentialClock::new(node, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { ordered: true, ..SystemModel::crash_stop(lab.nodes, lab.nodes - 1) }
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { network: Network::Fifo { copies: 1 }, ..Bounds::default() }
    }

    /// Measures the worst case, in which every count has changed, and two nodes that talk to each
    /// other after they have heard of everyone.
    fn theory(nodes: usize) -> Vec<Measure> {
        let (lab, n) = (Lab::<Self>::new(nodes), nodes as f64);
        let worst =
            [Formula("numbers per message", "n", n), Formula("messages per send", "1", 1.0)];
        let mut measures = compare(&lab, &worst);
        let node = |number: usize| NodeId((number % nodes) as u16);
        let ring = (1..=2 * nodes).map(|number| (node(number), node(number + 1)));
        let talk = (0..4).map(|number| (node(1 - number % 2), node(number % 2)));
        let hop = |(number, (from, to)): (usize, (NodeId, NodeId))| {
            let number = number as u64 + 1;
            (number * MILLIS, from, EventRequest::Send(to, number))
        };
        let requests: Vec<_> = ring.chain(talk).enumerate().map(hop).collect();
        let last = numbers_in_last(&even_run(&lab, &requests, 1));
        let what = "numbers per message between two nodes";
        let convention = "in the fourth message after the ring; others are silent";
        measures.push(Measure::exact(nodes, what, convention, last, ("2", 2.0)));
        measures.push(average(&lab));
        measures
    }
}

/// Measures how many numbers messages have on average, if nodes write to random others. The ratio
/// to the formula is the share that is left of a vector clock.
fn average(lab: &Lab<DifferentialClock<u64>>) -> Measure {
    let (nodes, mut random) = (lab.nodes as u64, Random::new(1));
    let send = |number: u64| {
        let from = random.below(nodes);
        let to = (from + 1 + random.below(nodes - 1)) % nodes;
        let [from, to] = [from, to].map(|node| NodeId(node as u16));
        (number * MILLIS, from, EventRequest::Send(to, number))
    };
    let requests: Vec<_> = (1..=10 * nodes).map(send).collect();
    let trace = even_run(lab, &requests, 2);
    let (what, convention) = ("numbers per message on average", "10n messages to random nodes");
    Measure::mean(lab.nodes, what, convention, &crate::lab::numbers(&trace), ("n", nodes as f64))
        .at_most()
}
