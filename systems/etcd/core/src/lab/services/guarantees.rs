//! The monitor that keeps the history of a run, and applies the checks of streams and locks.

use std::collections::BTreeMap;

use model::NodeId;
use monitors::Monitor;

use super::history::History;
use super::interface::{Indication, Request, StreamRequest, View};
use super::locks::LockCheck;
use super::streams::{Facts, StreamCheck};
use crate::etcd::Command;
use crate::services::StreamId;

const EXACT: &str = "Exact watches: a watcher receives what it has asked for, once and in order.";
const EXCLUSIVE: &str =
    "Mutual exclusion: the oldest candidate holds a lock, until it or its lease ends that.";
const PROMPT: &str = "No lost wake-up: an idle node owes nothing to a client that reads.";

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ServiceGuarantees {
    response_bytes: usize,
    history: History,
    nodes: BTreeMap<NodeId, NodeRecord>,
    locks: LockCheck,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct NodeRecord {
    view: View,
    streams: BTreeMap<StreamId, StreamCheck>,
}

impl ServiceGuarantees {
    /// Creates the monitor of nodes whose responses are complete at this size.
    pub fn new(response_bytes: usize) -> ServiceGuarantees {
        ServiceGuarantees { response_bytes, ..ServiceGuarantees::default() }
    }
}

impl Monitor<Request, Indication> for ServiceGuarantees {
    fn requested(&mut self, node: NodeId, request: &Request) {
        let streams = &mut self.nodes.entry(node).or_default().streams;
        match request {
            Request::Stream(id, StreamRequest::Close) => _ = streams.remove(id),
            Request::Stream(id, request) => streams.entry(*id).or_default().requested(request),
            Request::Call(id, call) => self.locks.begin(*id, call.clone(), self.history.revision()),
            Request::GiveUp(id) => self.locks.give_up(*id),
            Request::Write(Command::Lease(command)) => self.locks.note_lease(*command),
            Request::Write(_) | Request::Tick => {}
        }
    }

    fn indicated(&mut self, node: NodeId, indication: &Indication) -> Result<(), String> {
        let ServiceGuarantees { response_bytes, history, nodes, locks } = self;
        let NodeRecord { view, streams } = nodes.entry(node).or_default();
        let facts = Facts { history, view: *view, response_bytes: *response_bytes };
        let on_stream = |id: &StreamId, why| format!("On stream {id} of {node}, {why}.");
        match indication {
            Indication::Applied { view: later, changes, leases } => {
                *view = *later;
                let known = history.revision();
                for kv in changes.iter().filter(|kv| kv.mod_revision > known) {
                    locks.check_change(kv, leases, history)?;
                    history.push(kv);
                }
                Ok(())
            }
            Indication::Response(id, head, events) => {
                let Some(stream) = streams.get_mut(id) else { return Ok(()) };
                stream.check_response(head, events, facts).map_err(|why| on_stream(id, why))
            }
            Indication::Outcome(id, outcome) => {
                let checked = locks.check_outcome(*id, outcome, history);
                checked.map_err(|why| format!("Call {id} of {node} {why}."))
            }
            Indication::Idle(idle) => {
                for (id, stream) in streams.iter_mut().filter(|it| !idle.stalled.contains(it.0)) {
                    stream.check_idle(idle.has_ticked, facts).map_err(|why| on_stream(id, why))?;
                }
                match idle.asleep.iter().find(|id| !locks.may_sleep(**id, view.revision, history)) {
                    Some(id) => Err(format!("Call {id} of {node} waits for what has happened.")),
                    None => Ok(()),
                }
            }
        }
    }

    fn guarantee(&self, _: NodeId, indication: &Indication) -> Option<&'static str> {
        Some(match indication {
            Indication::Response(..) => EXACT,
            Indication::Applied { .. } | Indication::Outcome(..) => EXCLUSIVE,
            Indication::Idle(_) => PROMPT,
        })
    }

    fn crashed(&mut self, node: NodeId) {
        self.nodes.remove(&node);
    }
}
