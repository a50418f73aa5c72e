//! The costs of reintegrating one file, and of reading it from a cache.

use exhibit::Lab;
use exhibit::theory::{Measure, scripted_run};
use simulator::trace::EventKind;

use super::node::Node;

/// The number of times that the writer replaces the file before it connects.
const WRITES: u32 = 3;

/// Returns the costs of a run in which n1 writes, and all other clients wait for a callback.
pub fn measures(nodes: usize) -> Vec<Measure> {
    let trace = scripted_run(&Lab::<Node>::new(nodes).into(), &story(nodes));
    let last_request = trace.events.iter().rposition(|event| event.kind == EventKind::Request);
    let cached_read = &trace.events[last_request.expect("The story has requests.")..];
    assert_eq!(cached_read[0].indications, [format!("f has {WRITES};")], "The cache is current.");
    vec![
        Measure::exact(
            nodes,
            "uploads of a file that is replaced 3 times",
            "the client reintegrates after the last write, which cancels the earlier ones in its \
             log",
            trace.messages_called("Upload") as f64,
            ("1", 1.0),
        ),
        Measure::exact(
            nodes,
            "callbacks per reintegration",
            "the nodes are the servers, the writer, and n - 2 clients that watch the volume; a \
             callback covers the volume, not one file",
            trace.messages_called("Callback") as f64,
            ("n - 2", (nodes - 2) as f64),
        ),
        Measure::exact(
            nodes,
            "messages of a cached read",
            "all messages after a client opens a file whose current version it has read before",
            cached_read.iter().map(|event| event.sends.len()).sum::<usize>() as f64,
            ("0", 0.0),
        ),
    ]
}

fn story(nodes: usize) -> String {
    let mut story = String::new();
    for watcher in 2..nodes {
        // A client first pulls the changes, and then watches.
        story += &format!("fire n{watcher} connect\nsettle\n").repeat(2);
    }
    for number in 1..=WRITES {
        story += &format!("request n1 write f {number}\n");
    }
    story += "fire n1 connect\nsettle\n";
    // The first read downloads the new version.
    story + &format!("request n{} read f\nsettle\n", nodes - 1).repeat(2)
}
