//! Point-to-point messages in causal order in the lab.

use exhibit::theory::{Measure, even_run};
use exhibit::{Card, Exhibit, Formula, Lab, Pinned, compare, shortest, state_space};
use model::NodeId;
use monitors::CausalDelivery;
use simulator::SystemModel;
use simulator::timed::MILLIS;

use super::CausalLink;
use crate::Send;

impl Exhibit for CausalLink<u64> {
    type Family = crate::lab::Links<CausalDelivery<u64>>;
    type Parameters = ();

    const CARD: Card = Card {
        name: "causal-link",
        what: "point-to-point messages in causal order, by a matrix of counts",
        file: "protocols/link/src/causal/mod.rs",
        source: "Raynal, Schiper, Toueg 1991",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["links", "faults"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, states = 29_225, depth = 13)],
        // FIFO order is not causal order: the shortest run that shows it is the triangle.
        steps: &[shortest!(mutant = "wait-for-sender", nodes = 3, steps = 5)],
        runs: &[
            ("hold-nothing", 2),
            ("wait-for-sender", 2),
            ("no-merge", 2),
            ("send-uncounted", 2),
        ],
        needs: 10,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        CausalLink::new(node, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel::faultless(lab.nodes)
    }

    /// Each of n² messages has n² numbers.
    const THEORY_SIZES: &'static [usize] = &[3, 5, 9, 16];

    fn theory(nodes: usize) -> Vec<Measure> {
        let formulas = [
            Formula("messages per send", "1", 1.0),
            Formula("message delays until delivery", "1", 1.0),
        ];
        let lab = Lab::<Self>::new(nodes);
        let mut measures = compare(&lab, &formulas);
        measures.push(numbers_per_message(&lab));
        measures
    }
}

/// Counts the numbers in the last message of a run. Every node sends to every other. Then a message
/// goes twice around the ring, so that its last sender knows of all messages.
fn numbers_per_message(lab: &Lab<CausalLink<u64>>) -> Measure {
    let nodes = lab.nodes;
    let node = |number: usize| NodeId((number % nodes) as u16);
    let pairs = (0..nodes).flat_map(|from| (1..nodes).map(move |step| (from, from + step)));
    let routes = pairs.chain((0..2 * nodes).map(|hop| (hop, hop + 1)));
    let send = |(number, (from, to)): (usize, (usize, usize))| {
        let number = number as u64 + 1;
        (number * MILLIS, node(from), Send { to: node(to), payload: number })
    };
    let requests: Vec<_> = routes.enumerate().map(send).collect();
    let trace = even_run(lab, &requests, 1);
    let last = trace.events.iter().flat_map(|event| &event.sends).next_back();
    let last = &last.expect("A message was sent.").text;
    Measure::exact(
        nodes,
        "numbers per message",
        "counts in the last message, once every node knows that all have sent to all",
        (last.matches(':').count() - last.matches(": [").count()) as f64,
        ("n(n-1)", (nodes * (nodes - 1)) as f64),
    )
}
