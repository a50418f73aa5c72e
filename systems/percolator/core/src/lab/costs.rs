//! The cost of a transaction that writes one cell in each of some rows.

use exhibit::Lab;
use exhibit::theory::{Measure, delays_until, even_run};
use model::NodeId;
use simulator::timed::MILLIS;

use super::interface::Request;
use super::node::Node;
use super::script::{Area, Statement};

/// Returns the costs for one row, and for several.
pub fn measures(nodes: usize) -> Vec<Measure> {
    let convention = "until the client has committed all rows";
    let (messages, delays) = measure(nodes, 1);
    let mut measures = vec![
        Measure::exact(nodes, "messages, 1 row", convention, messages, ("4r + 4", 8.0)),
        Measure::exact(nodes, "message delays, 1 row", convention, delays, ("4 round trips", 8.0)),
    ];
    let (messages, delays) = measure(nodes, 10);
    measures.extend([
        Measure::exact(nodes, "messages, 10 rows", convention, messages, ("4r + 4", 44.0)),
        Measure::exact(
            nodes,
            "message delays, 10 rows",
            convention,
            delays,
            ("6 round trips", 12.0),
        ),
    ]);
    measures
}

/// Returns the messages and the message delays.
fn measure(nodes: usize, rows: u8) -> (f64, f64) {
    let write = Statement::Set(Area { table: 0, rows: 0..rows, columns: 0..1 });
    let requests = [(MILLIS, NodeId(1), Request::Script(1, vec![write]))];
    let trace = even_run(&Lab::<Node>::new(nodes), &requests, 1);
    let delays = delays_until(&trace, "#1 committed").expect("A lone transaction commits.");
    (trace.messages() as f64, delays.into())
}
