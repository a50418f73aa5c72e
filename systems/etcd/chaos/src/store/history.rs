//! The requests of clients and their responses, with the faults meanwhile, in one order.

use std::fmt::Write;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use histories::models::{Found, KeyRequest, RevisionsInput, RevisionsOutput};
use model::NodeId;
use serde_json::{Value as Json, json};

/// An entry of a history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// A client sends a request.
    Request {
        /// The client's number. It has one request at a time.
        client: u64,
        /// The node that it sends the request to.
        node: NodeId,
        /// The request.
        input: RevisionsInput,
    },
    /// The client receives a response.
    Response {
        /// The client.
        client: u64,
        /// The response.
        output: RevisionsOutput,
        /// The store's revision, from the response's header.
        revision: i64,
    },
    /// The client receives an error or gives up, so the request may or may not have taken effect.
    Failure {
        /// The client.
        client: u64,
        /// The error.
        why: String,
    },
    /// The client receives a response that no correct store gives.
    InvalidResponse {
        /// The client.
        client: u64,
        /// The response.
        what: String,
    },
    /// A fault begins or ends.
    Fault(String),
}

/// A history that all clients add to; clones share it. The order of events is that of time: a
/// response that was received before a request was sent comes before it.
#[derive(Clone, Debug)]
pub struct History {
    began: Instant,
    events: Arc<Mutex<Vec<(u64, Event)>>>,
}

impl Default for History {
    fn default() -> History {
        History { began: Instant::now(), events: Arc::default() }
    }
}

impl History {
    /// Appends an event that happens now.
    pub fn record(&self, event: Event) {
        let mut events = self.events.lock().unwrap_or_else(PoisonError::into_inner);
        // The time is read under the lock, so that times increase with the order.
        events.push((self.began.elapsed().as_nanos() as u64, event));
    }

    /// Returns all events so far, each with its time in nanoseconds.
    pub fn events(&self) -> Vec<(u64, Event)> {
        self.events.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// Returns a history as JSON lines of the model `revisions`, which `synod verify` reads. Faults are
/// events of the process `nemesis`, which the verifier skips.
pub(super) fn to_json_lines(events: &[(u64, Event)]) -> String {
    let mut text = String::new();
    for (time, event) in events {
        let line = match event {
            Event::Request { client, node, input } => {
                let (f, value) = match input.request {
                    KeyRequest::Get => ("get", Json::Null),
                    KeyRequest::Put { value } => ("put", json!(value)),
                    KeyRequest::Swap { at, value } => ("swap", json!([at, value])),
                };
                json!({
                    "process": client, "type": "invoke", "f": f, "key": &*input.key,
                    "value": value, "node": node.to_string(), "time": time,
                })
            }
            Event::Response { client, output, revision } => json!({
                "process": client, "type": "ok", "value": value(output), "revision": revision,
                "time": time,
            }),
            Event::Failure { client, why: what } | Event::InvalidResponse { client, what } => {
                json!({ "process": client, "type": "info", "error": what, "time": time })
            }
            Event::Fault(what) => {
                json!({ "process": "nemesis", "type": "info", "f": what, "time": time })
            }
        };
        writeln!(text, "{line}").expect("Writing to a string cannot fail.");
    }
    text
}

fn value(output: &RevisionsOutput) -> Json {
    let found = |found: Found| found.map_or(Json::Null, |(value, at)| json!([value, at]));
    match *output {
        RevisionsOutput::Written(revision) => json!(revision),
        RevisionsOutput::Found(what) => found(what),
    }
}
