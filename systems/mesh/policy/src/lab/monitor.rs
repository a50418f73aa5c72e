//! What the clients of `front` and the services behind it may rely on.

use std::collections::BTreeSet;

use model::{NodeId, NodeSet};
use monitors::Monitor;

use super::interface::{FRONT, Indication, Request};
use crate::Refusal;
use crate::policy::MAX_PROBE;

/// Checks that a POST is executed at most once and is not lost to the close of an idle connection,
/// that every request gets one response, and that no breaker stays shut.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Guarantees {
    pending: BTreeSet<u64>,
    executed: BTreeSet<u64>,
    /// Whether open breakers may refuse a request.
    fail_fast: bool,
}

impl Guarantees {
    pub fn new(fail_fast: bool) -> Guarantees {
        Guarantees { fail_fast, ..Guarantees::default() }
    }
}

impl Monitor<Request, Indication> for Guarantees {
    fn requested(&mut self, _: NodeId, request: &Request) {
        if let Request::Call { id, .. } = request {
            self.pending.insert(*id);
        }
    }

    fn indicated(&mut self, node: NodeId, indication: &Indication) -> Result<(), String> {
        match *indication {
            Indication::Executed(id) if !self.executed.insert(id) => {
                Err(format!("{node} executes #{id} a second time, and it is not idempotent."))
            }
            Indication::Raced(id) => {
                Err(format!("#{id} cannot be repeated, and meets the close of an idle connection."))
            }
            Indication::Refused(id, Refusal::Open(_)) if !self.fail_fast => {
                Err(format!("#{id} is refused, although an instance might serve it."))
            }
            Indication::Refused(id, Refusal::Open(wait)) if wait > MAX_PROBE => {
                Err(format!("#{id} is refused, and no breaker will admit a probe again."))
            }
            Indication::Responded(id, _)
            | Indication::Refused(id, _)
            | Indication::Cancelled(id)
                if !self.pending.remove(&id) =>
            {
                Err(format!("#{id} gets a second response."))
            }
            _ => Ok(()),
        }
    }

    fn crashed(&mut self, node: NodeId) {
        if node == FRONT {
            self.pending.clear();
        }
    }

    fn check_liveness(&self, correct: NodeSet) -> Result<(), String> {
        match self.pending.first().filter(|_| correct.contains(FRONT)) {
            Some(id) => Err(format!("#{id} never gets a response.")),
            None => Ok(()),
        }
    }
}
