//! The round trips of a read, with and without the location of its tablet in the cache (§5.1).

use std::ops::Range;

use exhibit::Lab;
use exhibit::theory::{Measure, even_run};
use model::NodeId;
use simulator::timed::MILLIS;
use simulator::trace::Trace;

use super::{Action, Computer, Operation, Request};

/// The time of each client's first read. The table exists by then.
const COLD: Range<u64> = 700 * MILLIS..850 * MILLIS;

/// The time of its second read.
const WARM: Range<u64> = COLD.end..1_000 * MILLIS;

/// Returns the costs in a cluster with at least three servers. One of them is then neither the
/// master nor the server of the tablet, so all requests of its client cross the network.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    // The reads must not split the tablet.
    let lab = Lab::<Computer>::new(nodes).with("split_load=1000");
    let times = [COLD.start, WARM.start].map(|at| servers(nodes).map(move |node| (at, node)));
    let read = |id| Request { id, action: Action::Row(0, Operation::Read) };
    let requests = (1..).zip(times.into_iter().flatten());
    let requests = requests.map(|(id, (at, node))| (at, node, read(id)));
    let trace = even_run(&lab, &Vec::from_iter(requests), 1);
    vec![
        Measure::exact(
            nodes,
            "round trips of a read, cold cache",
            "at a node without the master and the tablet; the master has all of METADATA, where \
             the paper's client needs 3 round trips through Chubby and two levels of tablets",
            round_trips(&trace, &COLD),
            ("locate + read", 2.0),
        ),
        Measure::exact(
            nodes,
            "round trips of a read, warm cache",
            "at a node without the master and the tablet; as in the paper, it asks no master",
            round_trips(&trace, &WARM),
            ("read", 1.0),
        ),
    ]
}

/// Returns the most requests that the client of one server has sent to other servers in a period.
fn round_trips(trace: &Trace, period: &Range<u64>) -> f64 {
    let requests_of = |node| {
        let events = trace.events.iter().filter(|it| it.node == Some(node));
        let sends = events.filter(|it| period.contains(&it.at)).flat_map(|it| &it.sends);
        sends.filter(|it| it.text.starts_with("Locate ") || it.text.starts_with("read ")).count()
    };
    servers(trace.nodes).map(requests_of).max().unwrap_or(0) as f64
}

/// Returns all nodes but that of the services.
fn servers(nodes: usize) -> impl Iterator<Item = NodeId> {
    NodeId::first(nodes).skip(1)
}
