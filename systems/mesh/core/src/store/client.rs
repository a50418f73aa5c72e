//! Answers the requests of an agent, one at a time, from one node of the store after another.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::Fingerprint;

use super::{Answer, Operation, Pair, Transaction, Value};
use crate::interface::{Mutant, StoreRequest, StoreResponse};

/// The client for one queue of requests: an agent's writes, or its reads.
///
/// Invariant: an open watch is at the revision that the agent has.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Client {
    agent: String,
    nodes: usize,
    node: usize,
    /// The revision up to which the open watch has delivered.
    watch: Option<u64>,
    /// The request in flight, without the changes of a write.
    request: Option<Request>,
    /// Whether it waits for a probe.
    is_probing: bool,
    mutant: Option<Mutant>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Request {
    Claim,
    Write,
    Snapshot,
    Follow(u64),
}

/// What the driver of a client does next, at [`Client::node`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    /// Runs a transaction.
    Transact(Transaction),
    /// Opens a watch for the changes from this revision on, and waits for its first message.
    Watch(u64),
    /// Waits for the next message of the watch.
    Receive,
    /// Passes a response to the agent.
    Respond(StoreResponse),
    /// Closes the connection with its watch, pauses, and then does the same.
    Fail(StoreResponse),
}

impl Client {
    /// Returns a client of a store with this many nodes. Agents begin at different ones.
    pub fn new(agent: String, nodes: usize, mutant: Option<Mutant>) -> Client {
        let nodes = nodes.max(1);
        let node = usize::from(Fingerprint::of(&agent) as u16) % nodes;
        Client { agent, nodes, node, watch: None, request: None, is_probing: false, mutant }
    }

    /// Returns the index of the node that has its turn.
    pub fn node(&self) -> usize {
        self.node
    }

    /// Begins a request.
    ///
    /// # Panics
    /// Another one is in flight, or the agent follows from another revision than it has reached.
    pub fn begin(&mut self, request: StoreRequest) -> Step {
        assert!(self.request.is_none(), "One request is in flight at a time.");
        // A probe comes first where the time limit is long, so that a dead node costs little.
        let (request, step) = match request {
            StoreRequest::Claim => (Request::Claim, self.probe()),
            StoreRequest::Follow(None) => (Request::Snapshot, self.probe()),
            StoreRequest::Follow(Some(after)) => (Request::Follow(after), self.follow(after)),
            StoreRequest::Write { guard, changes } => {
                let changes = changes.into_iter().map(|(id, it)| Operation::Set(id, it));
                (Request::Write, self.transact(guard, changes.chain([Operation::SetGuard(false)])))
            }
            StoreRequest::Leave(guard) => {
                (Request::Write, self.transact(Some(guard), [Operation::SetGuard(true)]))
            }
        };
        self.request = Some(request);
        step
    }

    /// Takes the answer to the last step.
    ///
    /// # Panics
    /// No request is in flight.
    pub fn advance(&mut self, answer: Answer) -> Step {
        let request = self.request.expect("An answer follows a request.");
        let was_probing = core::mem::take(&mut self.is_probing);
        let result = match (request, answer) {
            (_, Answer::Failed(why)) => Err(why),
            (Request::Claim, Answer::Committed(..)) if was_probing => {
                return self.transact(None, [Operation::SetGuard(false), Operation::ReadOwn]);
            }
            (Request::Snapshot, Answer::Committed(..)) if was_probing => {
                return self.transact(None, [Operation::ReadCatalog]);
            }
            // A node that is cut off keeps its watches open, and sends nothing.
            (Request::Follow(_), Answer::Silence) if self.mutant != Some(Mutant::TrustsSilence) => {
                return self.probe();
            }
            (Request::Claim, Answer::Committed(revision, pairs)) => claimed(revision, pairs),
            (Request::Write, Answer::Committed(revision, _)) => {
                Ok(StoreResponse::Written(revision))
            }
            (Request::Snapshot, Answer::Committed(revision, pairs)) => {
                self.watch = None;
                Ok(StoreResponse::Snapshot(
                    revision,
                    pairs.into_iter().map(Pair::into_change).collect(),
                ))
            }
            // The revision of a probe may be ahead of the watch.
            (Request::Follow(after), Answer::Committed(..) | Answer::Silence) => {
                Ok(StoreResponse::Changes(after, Vec::new()))
            }
            (Request::Follow(after), Answer::Events(pairs)) => {
                let revision = pairs.last().map_or(after, |pair| pair.revision);
                self.watch = Some(revision);
                Ok(StoreResponse::Changes(
                    revision,
                    pairs.into_iter().map(Pair::into_change).collect(),
                ))
            }
            (Request::Write, Answer::Refused) => Err(format!(
                "another writer has changed the keys of {}. Has another agent this name?",
                self.agent
            )),
            _ => Err("the store has sent an answer of the wrong kind".into()),
        };
        self.request = None;
        result.map_or_else(|why| self.fail(request, why), Step::Respond)
    }

    fn fail(&mut self, request: Request, why: String) -> Step {
        self.watch = None;
        if self.mutant != Some(Mutant::NoFailover) {
            self.node = (self.node + 1) % self.nodes;
        }
        Step::Fail(match request {
            Request::Claim | Request::Write => StoreResponse::Failed(why),
            Request::Snapshot | Request::Follow(_) => StoreResponse::Interrupted(why),
        })
    }

    fn follow(&mut self, after: u64) -> Step {
        match self.watch.replace(after) {
            None => Step::Watch(after + 1),
            Some(reached) => {
                assert_eq!(reached, after, "An open watch is at the revision that the agent has.");
                Step::Receive
            }
        }
    }

    fn probe(&mut self) -> Step {
        self.is_probing = true;
        self.transact(None, [Operation::Probe])
    }

    fn transact(&self, guard: Option<u64>, all: impl IntoIterator<Item = Operation>) -> Step {
        let operations = all.into_iter().collect();
        Step::Transact(Transaction { agent: self.agent.clone(), guard, operations })
    }
}

/// Returns the result of a claim. An agent that skipped an unreadable instance would lose it.
fn claimed(revision: u64, pairs: Vec<Pair>) -> Result<StoreResponse, String> {
    let mut instances = Vec::new();
    for pair in pairs {
        match pair.value {
            Value::Instance(instance) => instances.push(instance.settled(pair.revision)),
            Value::Unreadable(why) => return Err(why),
            Value::Guard(_) | Value::Removed => {}
        }
    }
    Ok(StoreResponse::Claimed(revision, instances))
}
