//! Clients of a register that record its history, which is checked at the end of a run. The check
//! supplements the monitor, which gives up when too many operations are pending.

use std::collections::BTreeMap;

use exhibit::ClosedLoop;
use exhibit::linearizability::{self, MAX_WORK};
use histories::Recorder;
use histories::models::{Register, RegisterInput, RegisterOutput};
use model::{NodeId, NodeSet};
use simulator::{Clients, DrawRequest, HistoryVerdict, InterfaceEvent, Plan, Workload};

use crate::{Indication, Request};

/// One client at each node, with one operation at a time.
#[derive(Clone, Copy, Debug)]
pub struct RegisterClients {
    /// The limit for the work of checking a history, as in [`histories::Limits::work`].
    pub max_work: u64,
}

impl Default for RegisterClients {
    fn default() -> Self {
        RegisterClients { max_work: MAX_WORK }
    }
}

impl Workload<Request<u64>, Indication<u64>> for RegisterClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, Request<u64>>,
    ) -> Box<dyn Clients<Request<u64>, Indication<u64>> + 'a> {
        Box::new(RecordingClients {
            max_work: self.max_work,
            clients: ClosedLoop.clients(plan, draw),
            history: RegisterHistory::default(),
            pending: BTreeMap::new(),
            operations: 0,
        })
    }
}

/// The clients of one run, with the history that they have seen.
struct RecordingClients<'a> {
    max_work: u64,
    clients: Box<dyn Clients<Request<u64>, Indication<u64>> + 'a>,
    history: RegisterHistory,
    /// The pending operation of each node.
    pending: BTreeMap<NodeId, u64>,
    /// The number of operations so far.
    operations: u64,
}

impl Clients<Request<u64>, Indication<u64>> for RecordingClients<'_> {
    fn next(&self) -> Option<u64> {
        self.clients.next()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request<u64>)> {
        let (node, request) = self.clients.act(now, up)?;
        self.operations += 1;
        let write = match &request {
            Request::Read => None,
            Request::Write(value) => Some(*value),
        };
        self.history.invoke(self.operations, write);
        self.pending.insert(node, self.operations);
        Some((node, request))
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, now: u64, event: InterfaceEvent<Request<u64>, Indication<u64>>) {
        match &event {
            InterfaceEvent::Indication(node, indication) => {
                if let Some(operation) = self.pending.remove(node) {
                    self.history.complete(operation, indication);
                }
            }
            // The interrupted operation never completes: it may take effect at any time, or never.
            InterfaceEvent::Crash(node) => _ = self.pending.remove(node),
            _ => {}
        }
        self.clients.observe(now, event);
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.clients.healed(now, core);
    }

    fn check_history(&self) -> HistoryVerdict {
        linearizability::check_history(&Register::default(), &self.history.recorder, self.max_work)
    }
}

/// The history of a register.
#[derive(Default)]
pub struct RegisterHistory {
    /// The calls and returns so far.
    pub recorder: Recorder<RegisterInput, RegisterOutput>,
    /// The number of events so far, which serves as the time of the next.
    events: u64,
}

impl RegisterHistory {
    /// Records the start of an operation: a write of this value, or a read.
    pub fn invoke(&mut self, operation: u64, write: Option<u64>) {
        let input = match write {
            Some(value) => RegisterInput::Write(Some(value as i64)),
            None => RegisterInput::Read,
        };
        self.events += 1;
        self.recorder.invoke(self.events, operation, input).expect("Operation numbers are unique.");
    }

    /// Records the result of a pending operation.
    pub fn complete(&mut self, operation: u64, indication: &Indication<u64>) {
        let output = match indication {
            Indication::ReadReturns(value) => {
                RegisterOutput::Value(value.map(|value| value as i64))
            }
            Indication::WriteReturns => RegisterOutput::Written,
        };
        self.events += 1;
        self.recorder.ok(self.events, operation, output).expect("The operation is pending.");
    }
}
