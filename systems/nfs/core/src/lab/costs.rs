//! The calls of a client that reads a file under close-to-open consistency.

use exhibit::Lab;
use exhibit::theory::{Measure, scripted_run};
use model::NodeId;
use simulator::trace::{EventKind, TraceEvent};

use super::Node;

/// The number of blocks of the file: `b` in the formulas. A READ fetches one.
const BLOCKS: u8 = 4;

/// Returns the costs of three reads in a row by the last client.
pub fn measures(nodes: usize) -> Vec<Measure> {
    let client = NodeId(nodes as u16 - 1);
    let lab = Lab::<Node>::new(nodes).with(&format!("cells={BLOCKS} saves=0 loads=2 rereads=1"));
    let story = format!(
        "request {client} #1 load a 0+{BLOCKS}\nsettle\n\
         request {client} #2 load a 0+{BLOCKS}\nsettle\n\
         request {client} #3 reread a\nsettle\n"
    );
    let trace = scripted_run(&lab.into(), &story);

    let own = Vec::from_iter(trace.events.iter().filter(|event| event.node == Some(client)));
    let requests = own.chunk_by(|_, next| next.kind != EventKind::Request);
    let requests = requests.filter(|events| events[0].kind == EventKind::Request);
    let [uncached, cached, still_open] = Vec::from_iter(requests.map(count_calls))[..] else {
        unreachable!("The story has three requests.")
    };
    let convention = "the calls of a client that has the handle of a file of b=4 blocks, which \
                      nobody changes; each open validates the cache with a GETATTR, and a READ \
                      fetches one block";
    let measure = |what, calls, formula| Measure::exact(nodes, what, convention, calls, formula);
    vec![
        measure("calls to open and read a file", uncached, ("1 + b", f64::from(1 + BLOCKS))),
        measure("calls to open and read a cached file", cached, ("1", 1.0)),
        measure("calls to read a cached file that is still open", still_open, ("0", 0.0)),
    ]
}

/// Counts the calls in the client's events of one read.
fn count_calls(events: &[&TraceEvent]) -> f64 {
    let mut indications = events.iter().flat_map(|event| &event.indications);
    assert!(indications.any(|text| text.contains(" read [")), "A read without faults returns.");
    events.iter().map(|event| event.sends.len()).sum::<usize>() as f64
}
