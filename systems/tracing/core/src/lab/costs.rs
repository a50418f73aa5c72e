//! The messages with which a trace is collected, and those of a read's fan-out.

use exhibit::Lab;
use exhibit::theory::{Measure, even_run};
use model::NodeId;
use simulator::timed::MILLIS;

use super::interface::Request;
use super::node::Node;

/// Returns the cost of recording a request, of showing its trace, and of searching for it.
pub fn measures(nodes: usize) -> Vec<Measure> {
    let others = nodes as f64 - 1.0;
    let fan_out = "questions and answers, with n - 1 collectors";
    let count_read = |read| count_messages(nodes, nodes as u16 - 1, Some(read), ["Ask", "Answer"]);
    vec![
        Measure::exact(
            nodes,
            "messages per traced request",
            "exports and acknowledgements, with a chain of n - 1 services",
            count_messages(nodes, 1, None, ["Export", "Acknowledge"]),
            ("2(n - 1)", 2.0 * others),
        ),
        Measure::exact(
            nodes,
            "messages per read of a trace",
            fan_out,
            count_read(Request::Show(0, 1)),
            ("2(n - 1)", 2.0 * others),
        ),
        Measure::exact(
            nodes,
            "messages per page of a search",
            fan_out,
            count_read(Request::Search(0, 20)),
            ("6(n - 1)", 6.0 * others),
        ),
    ]
}

/// Counts the messages of two kinds in a run that traces one request, and may then read it.
fn count_messages(nodes: usize, collectors: u16, read: Option<Request>, kinds: [&str; 2]) -> f64 {
    let mut lab = Lab::<Node>::new(nodes);
    lab.own.collectors = collectors;
    lab.own.cuts = 0;
    let service = NodeId(collectors);
    let mut requests = vec![(MILLIS, service, Request::Serve(1))];
    requests.extend(read.map(|read| (500 * MILLIS, service, read)));
    let trace = even_run(&lab, &requests, 1);
    kinds.iter().map(|kind| trace.messages_called(kind)).sum::<u64>() as f64
}
