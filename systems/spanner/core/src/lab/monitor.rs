//! External consistency (section 4.1.2 of the paper), and the end of every transaction.

use std::collections::BTreeMap;

use model::{NodeId, NodeSet};
use monitors::Monitor;
use spanner_keys::Timestamp;

use super::interface::{Action, Request, Response};
use super::script::{Id, Mode, Outcome};

/// Checks that a transaction does not get a timestamp before that of a write which had been
/// acknowledged when it began. The history shows the rest at the end of a run.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ExternalConsistency {
    /// The acknowledged write with the latest timestamp.
    latest: Option<(Timestamp, Id)>,
    running: BTreeMap<Id, Running>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Running {
    node: NodeId,
    writes: bool,
    /// The write that it must follow.
    after: Option<(Timestamp, Id)>,
}

impl Monitor<Request, Response> for ExternalConsistency {
    fn requested(&mut self, node: NodeId, Request { id, action }: &Request) {
        if let Action::Run(script) = action {
            let writes = !script.changes.is_empty();
            let after = self.latest.filter(|_| writes || script.mode == Mode::Strong);
            self.running.insert(*id, Running { node, writes, after });
        }
    }

    fn indicated(&mut self, _: NodeId, response: &Response) -> Result<(), String> {
        if let Response::Misstates(why) = response {
            return Err(why.clone());
        }
        let Response::Ended(id, outcome) = response else { return Ok(()) };
        let Some(Running { writes, after, .. }) = self.running.remove(id) else {
            return Err(format!("#{id} ends twice."));
        };
        match *outcome {
            Outcome::Malformed(ref why) => Err(format!("#{id} gets a wrong response: {why}.")),
            Outcome::Done { at, .. } => {
                self.latest = self.latest.max(writes.then_some((at, *id)));
                match after.filter(|(time, _)| at < *time || (at == *time && writes)) {
                    Some((time, first)) => Err(format!(
                        "#{id} has the timestamp {}, but began after #{first} had committed at {}.",
                        at.0, time.0
                    )),
                    None => Ok(()),
                }
            }
            Outcome::Failed(_) | Outcome::Unknown => Ok(()),
        }
    }

    fn crashed(&mut self, node: NodeId) {
        self.running.retain(|_, running| running.node != node);
    }

    fn check_liveness(&self, _: NodeSet) -> Result<(), String> {
        let first = self.running.first_key_value();
        first.map_or(Ok(()), |(id, it)| Err(format!("#{id} never ends at {}.", it.node)))
    }
}
