//! The clients of a random run.

use std::collections::VecDeque;

use model::{NodeId, NodeSet, Random};
use simulator::{
    Clients, DrawRequest, HistoryVerdict, InterfaceEvent, Operation, Plan, Probes, Workload,
};

use super::history::History;
use super::interface::{Action, Request, Response};
use super::operator::Operator;
use super::script::{Outcome, Script};

/// The operation for which the exhibit draws an inspection of the founders.
pub(super) const FOUNDING: u64 = Probes::FIRST;

/// Clients that send their transactions at the planned times, and an operator. After the faults,
/// every member must commit a transaction over all keys.
#[derive(Clone, Copy, Debug, Default)]
pub struct OperatedClients;

struct RunClients<'a> {
    draw: DrawRequest<'a, Request>,
    seed: u64,
    operations: VecDeque<Operation>,
    operator: Operator,
    /// The servers that have not been told to rest. It is empty until faults heal.
    restless: NodeSet,
    history: History,
}

impl Workload<Request, Response> for OperatedClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Response> + 'a> {
        let Some(Request { action: Action::Inspect(founders), .. }) = draw(NodeId(0), FOUNDING)
        else {
            unreachable!("The exhibit names the founders.");
        };
        Box::new(RunClients {
            draw,
            seed: plan.seed,
            operations: plan.operations.iter().copied().collect(),
            operator: Operator::new(plan.nodes as u16, founders),
            restless: NodeSet::EMPTY,
            history: History::default(),
        })
    }

    fn check_history(&self, events: &[(u64, InterfaceEvent<Request, Response>)]) -> HistoryVerdict {
        let mut history = History::default();
        events.iter().for_each(|(_, event)| history.observe(event));
        history.check()
    }
}

impl Clients<Request, Response> for RunClients<'_> {
    fn next(&self) -> Option<u64> {
        let rest = (!self.restless.is_empty()).then_some(0);
        let operation = self.operations.front().map(|operation| operation.at);
        operation.into_iter().chain(self.operator.next().or(rest)).min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        let (node, request) = self.next_request(now, up)?;
        // The simulator shows clients no requests.
        self.history.observe(&InterfaceEvent::Request(node, request.clone()));
        Some((node, request))
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, now: u64, event: InterfaceEvent<Request, Response>) {
        self.history.observe(&event);
        match event {
            InterfaceEvent::Indication(_, Response::Answer(id, has_succeeded)) => {
                self.operator.observe(now, id, has_succeeded);
            }
            InterfaceEvent::Indication(_, Response::Ended(id, outcome)) => {
                self.operator.observe(now, id, matches!(outcome, Outcome::Done { .. }));
            }
            _ => {}
        }
    }

    fn healed(&mut self, _: u64, core: NodeSet) {
        self.operations.clear();
        self.restless = core;
        let members = self.operator.members.clone();
        for member in members.clone() {
            self.operator.then(member..member + 1, Action::Run(Script::audit()));
        }
        self.operator.then(members.clone(), Action::Inspect(members));
    }

    fn check_history(&self) -> HistoryVerdict {
        self.history.check()
    }

    fn settled(&self) -> Result<(), String> {
        let Some(action) = self.operator.task().cloned() else { return Ok(()) };
        let request = Request { id: 0, action }.to_string();
        Err(format!("The request `{}` never succeeds.", request.trim_start_matches("#0 ")))
    }
}

impl RunClients<'_> {
    fn next_request(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        while let Some(operation) = self.operations.pop_front_if(|next| next.at <= now) {
            let members = &self.operator.members;
            let member = members.start + operation.client % members.len() as u16;
            let node = self.operator.address_of(member);
            match (self.draw)(node, operation.count) {
                // An inspection stands for a procedure of the operator.
                Some(Request { id, action: Action::Inspect(_) }) => {
                    self.operator.begin(&mut Random::child(self.seed, &format!("procedure {id}")));
                }
                Some(request) if up.contains(node) => return Some((node, request)),
                _ => {}
            }
        }
        if self.operator.task().is_some() {
            return self.operator.act(now, up);
        }
        let node = self.restless.iter().next()?;
        self.restless.remove(node);
        Some((node, Request { id: 0, action: Action::Rest }))
    }
}
