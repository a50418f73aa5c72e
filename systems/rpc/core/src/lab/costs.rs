//! The messages of calls without faults, and the executions of a call whose replies are lost.

use exhibit::Lab;
use exhibit::theory::{Measure, scripted_run};
use simulator::trace::Trace;

use super::node::Node;

/// The number of calls that the client makes in a row: `c` in the formulas.
const CALLS: u32 = 5;

/// The number of times that the client sends one call: `k` in the formulas.
const TRANSMISSIONS: u32 = 3;

/// Delivers the call in flight, and lets its procedure end. The reply is then in flight.
const EXECUTE: &str = "settle\nfire n0 work\n";

/// Returns the costs for the client n1.
pub fn measures(nodes: usize) -> Vec<Measure> {
    let lab = Lab::<Node>::new(nodes).with(&format!("calls={CALLS}"));
    let calls = (1..=CALLS).map(|call| format!("request n1 call #{call}\n{EXECUTE}settle\n"));
    let in_a_row = run(lab.clone(), &String::from_iter(calls), CALLS);

    // The cache answers a copy at once. Without it, each copy runs the procedure again.
    let at_most_once = run(lab.clone(), &lose_replies("deliver n1 n0 Call\n"), 1);
    let at_least_once = run(lab.with("semantics=at-least-once"), &lose_replies(EXECUTE), 1);
    let with_losses = "the client sends one call k=3 times, because all replies but the last are \
                       lost";
    vec![
        Measure::exact(
            nodes,
            "messages of c calls",
            "one client makes c=5 calls in a row, without losses; it first opens a session, and \
             each reply also acknowledges its call",
            in_a_row.messages() as f64,
            ("2 + 2c", f64::from(2 + 2 * CALLS)),
        ),
        Measure::exact(
            nodes,
            "executions of a call, at most once",
            with_losses,
            count_indications(&at_most_once, "executes") as f64,
            ("1", 1.0),
        ),
        Measure::exact(
            nodes,
            "executions of a call, at least once",
            with_losses,
            count_indications(&at_least_once, "executes") as f64,
            ("k", TRANSMISSIONS.into()),
        ),
    ]
}

/// Returns the story of a call whose replies are lost. `answer` makes the server reply to a copy.
fn lose_replies(answer: &str) -> String {
    let retransmission = format!("drop n0 n1 Reply\nfire n1 repeat\n{answer}");
    let retransmissions = retransmission.repeat(TRANSMISSIONS as usize - 1);
    format!("request n1 call #1\n{EXECUTE}{retransmissions}settle\n")
}

/// Performs a story in which this many calls must return.
fn run(lab: Lab<Node>, story: &str, calls: u32) -> Trace {
    let trace = scripted_run(&lab.into(), story);
    assert_eq!(count_indications(&trace, "returns"), calls as usize, "Every call returns.");
    trace
}

fn count_indications(trace: &Trace, word: &str) -> usize {
    let indications = trace.events.iter().flat_map(|event| &event.indications);
    indications.filter(|text| text.contains(word)).count()
}
