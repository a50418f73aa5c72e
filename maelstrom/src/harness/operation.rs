//! The requests of clients and their outcomes.

use model::NodeId;
use serde_json::Value as Json;

use super::report::{Finding, Percentiles};

/// A request of a client.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Request {
    /// The client's number. It has one request at a time.
    pub(super) client: u64,
    /// The node that it sends the request to.
    pub(super) node: NodeId,
    /// The body of the message.
    pub(super) body: Json,
    /// Whether it is one of the final reads, after everything else.
    pub(super) is_final: bool,
}

impl Request {
    /// Returns the type of the body.
    pub(super) fn kind(&self) -> &str {
        self.body["type"].as_str().unwrap_or_default()
    }

    /// Returns whether the request changes nothing.
    pub(super) fn is_read(&self) -> bool {
        matches!(self.kind(), "read" | "poll" | "list_committed_offsets")
    }
}

/// The outcome of a request.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Outcome {
    /// It succeeded, with this response.
    Ok(Json),
    /// It has definitely not taken effect; the number is the error code. A read that times out
    /// fails, because it never has an effect.
    Failed(u64),
    /// It may or may not have taken effect, or may still do so.
    Indefinite,
}

/// A request with its outcome. Times are in nanoseconds since the test began; no two are equal.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Operation {
    /// The number of the request in the test.
    pub(super) number: u64,
    pub(super) request: Request,
    pub(super) began: u64,
    pub(super) ended: u64,
    pub(super) outcome: Outcome,
}

impl Operation {
    /// Returns the type of the request.
    pub(super) fn kind(&self) -> &str {
        self.request.kind()
    }

    /// Returns whether the request succeeded.
    pub(super) fn is_ok(&self) -> bool {
        matches!(self.outcome, Outcome::Ok(_))
    }
}

/// Returns the operations of a type that succeeded, with their responses.
pub(super) fn successful<'o>(
    operations: &'o [Operation],
    kind: &'o str,
) -> impl Iterator<Item = (&'o Operation, &'o Json)> {
    let of_kind = operations.iter().filter(move |operation| operation.kind() == kind);
    of_kind.filter_map(|operation| match &operation.outcome {
        Outcome::Ok(body) => Some((operation, body)),
        _ => None,
    })
}

/// What the clients of a test send, and what they must see.
pub(super) trait Clients {
    /// Returns the body of the next request of an idle client.
    fn next_request(&mut self, client: u64) -> Json;

    /// Passes the outcome of a request to its client. Returns the body of a request that the client
    /// sends at once.
    fn handle_outcome(&mut self, operation: &Operation) -> Option<Json>;

    /// Decides whether an idle client crashes. A new client takes its place.
    fn crashes(&mut self) -> bool {
        false
    }

    /// Returns the body of a client's next final read, or `None` if it has read everything.
    fn final_request(&mut self, client: u64) -> Option<Json>;

    /// Checks all operations. `is_complete` is false if the test ended before its final reads did.
    fn check(&self, operations: &[Operation], is_complete: bool) -> Vec<Finding>;

    /// Returns how long additions took to reach all nodes, if the workload has any.
    fn propagation_times(&self, operations: &[Operation]) -> Option<Percentiles> {
        let _ = operations;
        None
    }
}
