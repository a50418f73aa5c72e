//! The latency of a replicated state machine, in message delays.
//!
//! Every message takes the same time, and computing and syncing take almost none. So the time of a
//! request counts the messages on its critical path, regardless of the heartbeats around it.

use exhibit::theory::Measure;
use model::NodeId;
use simulator::timed::{Conditions, MICROS, MILLIS, SECONDS, Simulation, Spread};
use simulator::trace::{EventKind, TraceEvent};
use simulator::{AnySubject, AnyValue};

const DELAY: u64 = MILLIS;

/// The time by which the nodes have a leader and are ready.
const START: u64 = 3 * SECONDS;

/// The time between two requests, in which the cluster comes to rest.
const PAUSE: u64 = 71 * MILLIS;

/// The critical path of a request in words, and its number of messages.
type Path = (&'static str, f64);

/// The formulas for a kind of request.
pub struct Delays {
    /// The names of the measures at the fastest and at the slowest node.
    names: [&'static str; 2],
    paths: [Path; 2],
    is_read: bool,
}

impl Delays {
    /// An update in an order with a leader and majorities.
    pub const MAJORITY_UPDATE: Delays = Delays::of_update(
        ("propose, acknowledge", 2.0),
        ("forward, propose, acknowledge, commit", 4.0),
    );

    /// A linearizable read in such an order, without leases.
    pub const MAJORITY_READ: Delays = Delays {
        names: ["delays per read, at best", "delays per read, at worst"],
        paths: [("confirm, acknowledge", 2.0), ("ask, confirm, acknowledge, answer", 4.0)],
        is_read: true,
    };

    /// Returns the formulas for an update at the fastest and at the slowest node.
    pub const fn of_update(best: Path, worst: Path) -> Delays {
        let names = ["delays per update, at best", "delays per update, at worst"];
        Delays { names, paths: [best, worst], is_read: false }
    }

    /// Measures one request at each node. `request` returns the one with a given number.
    ///
    /// # Panics
    /// The run violates a guarantee, or a request gets no response.
    pub fn measure(&self, cluster: &AnySubject, request: &dyn Fn(u64) -> AnyValue) -> Vec<Measure> {
        let nodes = cluster.nodes();
        let events = run(cluster, request);
        let mut delays = Vec::from_iter((1..=nodes).map(|id| count_delays(&events, id)));
        delays.sort_unstable();
        let convention = "from a request to its response at the same node, over all nodes";
        let extremes = [delays[0], delays[nodes - 1]];
        let measure = |at: usize| {
            Measure::exact(nodes, self.names[at], convention, extremes[at] as f64, self.paths[at])
        };
        // Of three nodes, the leader and the reader are a majority, which can save a round trip.
        let has_shortcut = self.is_read && nodes == 3;
        let worst = if has_shortcut { measure(1).at_most() } else { measure(1) };
        vec![measure(0), worst]
    }
}

fn run(cluster: &AnySubject, request: &dyn Fn(u64) -> AnyValue) -> Vec<TraceEvent> {
    let delay = Spread { least: DELAY, most: DELAY };
    let instant = Spread { least: MICROS, most: MICROS };
    let conditions = Conditions { delay, wake: instant, sync: instant, ..Conditions::calm() };
    let mut simulation = Simulation::new(cluster, 1, conditions, u32::MAX, usize::MAX);
    simulation.run(START);
    for (id, node) in (1..).zip(NodeId::first(cluster.nodes())) {
        simulation.request(node, request(id));
        simulation.run(START + id * PAUSE);
    }
    assert_eq!(simulation.violation(), None, "The costs of a wrong run mean nothing.");
    simulation.trace().expect("The run was recorded.").events
}

fn count_delays(events: &[TraceEvent], id: usize) -> u64 {
    let prefix = format!("#{id} ");
    let has_id = |text: &String| text.starts_with(&prefix);
    let request = events.iter().find(|it| it.kind == EventKind::Request && has_id(&it.text));
    let request = request.expect("The run has each request.");
    let response = events.iter().find(|event| event.indications.iter().any(has_id));
    (response.expect("Each request has a response.").at - request.at) / DELAY
}
