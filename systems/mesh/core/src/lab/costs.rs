//! The costs of a registration, and of gossip while nothing happens.

use std::prelude::rust_2024::*;
use std::vec;

use exhibit::Lab;
use exhibit::theory::{Measure, even_run};
use model::NodeId;
use simulator::timed::{MILLIS, SECONDS};
use simulator::trace::Trace;

use super::Node;
use super::computer::PERIOD;
use super::interface::Request;

/// The time by which all agents have joined and serve. A measured run lasts one second.
pub(super) const SETTLED: u64 = 500 * MILLIS;

/// Returns the costs for a store and `nodes - 1` agents, of which there are at least two.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    // The instance of this call has no check, whose result would be a second write.
    let request = Request::Change { call: 3, id: 'a', registers: true };
    let trace = even_run(&Lab::<Node>::new(nodes), &[(SETTLED, NodeId(1), request)], 1);
    let agents = (nodes - 1) as f64;
    let periods = (SECONDS - SETTLED) as f64 / PERIOD.as_nanos() as f64;
    vec![
        Measure::exact(
            nodes,
            "messages per registration",
            "the write, its response, and the change for each agent's watch",
            count_messages(&trace, &["Write ", "Written ", "Changes "]),
            ("2 + (n - 1)", 2.0 + agents),
        ),
        Measure::exact(
            nodes,
            "gossip messages per period",
            "the pings and acknowledgements of all agents, while none fails",
            count_messages(&trace, &["Ping", "Ack"]) / periods,
            ("2(n - 1)", 2.0 * agents),
        ),
    ]
}

/// Counts the messages from [`SETTLED`] on whose text begins with one of these prefixes.
pub(super) fn count_messages(trace: &Trace, prefixes: &[&str]) -> f64 {
    let sent = trace.events.iter().filter(|event| event.at >= SETTLED).flat_map(|it| &it.sends);
    sent.filter(|it| prefixes.iter().any(|prefix| it.text.starts_with(prefix))).count() as f64
}
