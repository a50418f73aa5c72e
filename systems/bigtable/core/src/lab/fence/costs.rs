//! The costs of a write, a read and a recovery.

use exhibit::theory::{Measure, scripted_run};
use simulator::AnySubject;

/// The first server takes the lock, and loads the tablet.
const LOAD: &str = "request n2 #1 write\nsettle\n";

/// Returns the costs in a model with at least two servers.
pub(super) fn measures(model: &AnySubject) -> Vec<Measure> {
    let messages = |then: &str| scripted_run(model, &format!("{LOAD}{then}")).messages() as f64;
    let loaded = messages("");
    let write = messages("request n2 #5 write\nsettle\n") - loaded;
    let read = messages("request n2 #6 read\nsettle\n") - loaded;
    let takeover = messages("fire n0 lease\nrequest n3 #6 read\nsettle\n") - loaded;
    let nodes = model.nodes();
    vec![
        Measure::exact(
            nodes,
            "messages per write",
            "at the server that has the tablet; the check of the lock is the fence",
            write,
            ("2 round trips: append, check the lock", 4.0),
        ),
        Measure::exact(
            nodes,
            "messages per read",
            "at the server that has the tablet; a served node relies on its lease instead",
            read,
            ("1 round trip: check the lock", 2.0),
        ),
        Measure::exact(
            nodes,
            "messages per recovery",
            "the first read at a successor, less the messages of a read",
            takeover - read,
            ("3 round trips: lock, replay, commit", 6.0),
        ),
    ]
}
