//! The workload of simulated servers: clients that read and write, beside the operator.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::marker::PhantomData;

use model::{NodeId, NodeSet, Random};
use simulator::timed::MILLIS;
use simulator::{
    Clients, DrawRequest, HistoryVerdict, InterfaceEvent, Plan, Probes, Workload, operation_random,
};

use super::application::{Application, ClientEvent, CommandOf, OperationOf, QueryOf, ReplyOf};
use super::interface::{Indication, Request};
use super::inventory::Inventory;
use super::operator::Operator;
use super::procedures::Task;
use crate::Operation;

/// One planned operation in this many is a task of the operator.
const TASK_EVERY: u64 = 4;

/// The nine tasks that every application gets, the loss of a majority, and a move.
const KINDS_OF_TASKS: u64 = 11;

/// The number of the operation with which the first of the replacements in a row begins. The
/// exhibit draws a request for each replacement, and none for a later number.
pub(super) const FIRST_REPLACEMENT: u64 = 1 << 48;

/// The latest time at which an impatient operator adds a member, in nanoseconds: about the time of
/// the first election.
const FIRST_MOMENTS: u64 = 600 * MILLIS;

/// The number of requests that clients wait for at once. Each may end without a reply, which makes
/// the history harder to check.
const MAX_PENDING: usize = 8;

pub(super) type RequestOf<A> = Request<CommandOf<A>, QueryOf<A>>;
type Event<A> = InterfaceEvent<RequestOf<A>, Indication<ReplyOf<A>>>;

/// Clients, and an operator who adds, promotes, removes, wipes and replaces servers.
#[derive(Debug)]
pub struct OperatedClients<A>(PhantomData<A>);

impl<A> Default for OperatedClients<A> {
    fn default() -> Self {
        OperatedClients(PhantomData)
    }
}

impl<A: Application> Workload<RequestOf<A>, Indication<ReplyOf<A>>> for OperatedClients<A> {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, RequestOf<A>>,
    ) -> Box<dyn Clients<RequestOf<A>, Indication<ReplyOf<A>>> + 'a> {
        Box::new(Users::<A>::new(plan, &draw))
    }

    fn check_history(&self, events: &[(u64, Event<A>)]) -> HistoryVerdict {
        A::check_history(&client_history::<A>(events))
    }
}

/// The clients and the operator of one run.
struct Users<A: Application> {
    seed: u64,
    settle: u64,
    is_quiet: bool,
    operations: VecDeque<simulator::Operation>,
    inventory: Inventory,
    operator: Operator<CommandOf<A>, QueryOf<A>>,
    /// The time at which the operator adds a member without a look at the cluster, if it does.
    add_at: Option<u64>,
    /// Whether the operator only replaces members, a given number of times.
    only_replaces: bool,
    last_id: u64,
    /// The server of each request without a response.
    pending: BTreeMap<u64, NodeId>,
    /// The servers that have just begun to run a member. A client reads from them at once.
    started: NodeSet,
    /// The servers that must make progress, once faults have healed.
    core: Option<NodeSet>,
    /// The time at which the operator begins to finish, unless a call of `healed` comes first.
    finish_at: Option<u64>,
    probes: Option<Probes>,
    /// The probes since the operator has finished, and the servers that have replied to one.
    last_probes: BTreeSet<u64>,
    responsive: NodeSet,
    events: Vec<(u64, Event<A>)>,
}

impl<A: Application> Users<A> {
    fn new(plan: &Plan, draw: &DrawRequest<'_, RequestOf<A>>) -> Users<A> {
        let mut operator = Operator::new();
        for count in (FIRST_REPLACEMENT..).take_while(|count| draw(NodeId(0), *count).is_some()) {
            operator.schedule(Task::Replace, operation_random(plan.seed, count));
        }
        let only_replaces = operator.current_step().is_some();
        let mut random = Random::child(plan.seed, "first moments");
        let add_at = random.below(FIRST_MOMENTS);
        Users {
            seed: plan.seed,
            settle: plan.settle,
            is_quiet: plan.quiet,
            operations: plan.operations.iter().copied().collect(),
            inventory: Inventory::new(plan.nodes),
            operator,
            add_at: (random.chance(1, 4) && !only_replaces).then_some(add_at),
            only_replaces,
            last_id: 0,
            pending: BTreeMap::new(),
            started: NodeSet::EMPTY,
            core: None,
            finish_at: Some(plan.heal + 1),
            probes: None,
            last_probes: BTreeSet::new(),
            responsive: NodeSet::EMPTY,
            events: Vec::new(),
        }
    }

    /// Returns the next request of a client or of the operator that is due.
    fn next_request(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, RequestOf<A>)> {
        if self.add_at.take_if(|at| *at <= now).is_some() {
            self.operator.schedule(Task::AddAtOnce, Random::child(self.seed, "first task"));
        }
        if self.finish_at.is_some_and(|at| at <= now) {
            self.finish();
        }
        while let Some(address) = self.started.iter().next() {
            self.started.remove(address);
            let read = Operation::LocalRead(A::read());
            if let Some(request) = up.contains(address).then(|| self.send(address, read)).flatten()
            {
                return Some(request);
            }
        }
        while let Some(planned) = self.operations.pop_front_if(|next| next.at <= now) {
            if let Some(request) = self.perform(planned) {
                return Some(request);
            }
        }
        while let Some((address, count)) = self.probes.as_mut().and_then(|probes| probes.due(now)) {
            if let Some(request) = self.probe(address, count) {
                return Some(request);
            }
        }
        self.operator.act(now, &self.inventory)
    }

    fn send(
        &mut self,
        address: NodeId,
        operation: OperationOf<A>,
    ) -> Option<(NodeId, RequestOf<A>)> {
        let cluster = self.inventory.cluster.filter(|_| self.pending.len() < MAX_PENDING)?;
        self.last_id += 1;
        self.pending.insert(self.last_id, address);
        Some((address, Request::Execute { id: self.last_id, cluster, operation }))
    }

    /// Lets the operator end the current task, and stop the servers without a member. A lasting
    /// fault begins only some time after the healing, and that time is for this.
    fn finish(&mut self) {
        self.finish_at = None;
        self.operations.clear();
        if !self.only_replaces {
            self.operator.drop_tasks();
        }
        self.operator.schedule(Task::Finish, Random::child(self.seed, "last task"));
    }

    fn perform(&mut self, planned: simulator::Operation) -> Option<(NodeId, RequestOf<A>)> {
        let mut random = operation_random(self.seed, planned.count);
        if planned.count.is_multiple_of(TASK_EVERY) && !self.only_replaces {
            let usual = Task::draw(&mut random);
            let task = match random.clone().below(KINDS_OF_TASKS) {
                0 if A::SOLE_LEADER.is_some() => Task::LoseMajority,
                1 if A::MOVES => Task::Move,
                _ => usual,
            };
            self.operator.schedule(task, random);
            return None;
        }
        let address = self.inventory.find(planned.client.into(), |_| true)?;
        self.send(address, A::operation(planned.count, &mut random))
    }

    /// Sends a request after faults have healed. A read of the whole state shows any lost write.
    fn probe(&mut self, address: NodeId, count: u64) -> Option<(NodeId, RequestOf<A>)> {
        self.inventory.member_at(address)?;
        let mut random = operation_random(self.seed, count);
        if random.chance(1, 2) {
            return self.send(address, A::operation(count, &mut random));
        }
        let request = self.send(address, Operation::Read(A::read()))?;
        self.last_probes.extend(self.operator.current_step().is_none().then_some(self.last_id));
        Some(request)
    }
}

impl<A: Application> Clients<RequestOf<A>, Indication<ReplyOf<A>>> for Users<A> {
    fn next(&self) -> Option<u64> {
        let operation = self.operations.front().map(|operation| operation.at);
        let read = (!self.started.is_empty()).then_some(0);
        let probe = self.probes.as_ref().map(Probes::next);
        [operation, read, probe, self.add_at, self.finish_at, self.operator.next()]
            .into_iter()
            .flatten()
            .min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, RequestOf<A>)> {
        let (address, request) = self.next_request(now, up)?;
        self.events.push((now, InterfaceEvent::Request(address, request.clone())));
        Some((address, request))
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, now: u64, event: Event<A>) {
        self.inventory.observe(&event);
        match &event {
            InterfaceEvent::Crash(address) => self.pending.retain(|_, at| at != address),
            InterfaceEvent::Indication(address, indication) => {
                self.operator.observe(now, indication);
                match indication {
                    Indication::Running(_) if self.core.is_none() => {
                        _ = self.started.insert(*address)
                    }
                    Indication::Reply { id, .. } if self.last_probes.contains(id) => {
                        self.responsive.insert(*address);
                    }
                    _ => {}
                }
                if let Indication::Reply { id, .. }
                | Indication::Rejected { id }
                | Indication::Unknown { id } = indication
                {
                    self.pending.remove(id);
                }
            }
            _ => {}
        }
        self.events.push((now, event));
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        if self.finish_at.is_some() {
            self.finish();
        }
        self.core = Some(core);
        self.responsive = NodeSet::EMPTY;
        self.pending.retain(|_, address| core.contains(*address));
        self.probes = (!self.is_quiet).then(|| Probes::new(now, core, self.settle));
    }

    fn check_history(&self) -> HistoryVerdict {
        A::check_history(&client_history::<A>(&self.events))
    }

    fn settled(&self) -> Result<(), String> {
        let core = self.core.unwrap_or_default();
        let voters = self.operator.voters;
        // Two voters cannot spare their link.
        if !voters.is_empty() && 2 * voters.intersection(core).len() <= voters.len() {
            return Ok(());
        }
        if let Some(step) = self.operator.current_step() {
            return Err(format!("The operator still waits until {step}."));
        }
        let is_silent = |it: &NodeId| !self.is_quiet && !self.responsive.contains(*it);
        if let Some(address) = self.operator.members.intersection(core).iter().find(is_silent) {
            return Err(format!("{address} has not replied to a read since faults healed."));
        }
        match self.pending.first_key_value() {
            Some((id, address)) => Err(format!("{address} has not responded to #{id}.")),
            None => Ok(()),
        }
    }
}

/// Returns what clients have seen, as if each server were a replica. The end of a program is like a
/// crash to them, and a rejected request is as if it was never made.
fn client_history<A: Application>(events: &[(u64, Event<A>)]) -> Vec<(u64, ClientEvent<A>)> {
    let rejected = events.iter().filter_map(|(_, event)| match event {
        InterfaceEvent::Indication(_, Indication::Rejected { id }) => Some(*id),
        _ => None,
    });
    let rejected: BTreeSet<u64> = rejected.collect();
    let translate = |event: &Event<A>| match *event {
        InterfaceEvent::Request(address, Request::Execute { id, ref operation, .. }) => {
            let request = crate::Request::Execute { id, operation: operation.clone() };
            (!rejected.contains(&id)).then_some(InterfaceEvent::Request(address, request))
        }
        InterfaceEvent::Indication(address, Indication::Reply { id, ref reply, .. }) => {
            let reply = crate::Indication::Reply { id, reply: reply.clone() };
            Some(InterfaceEvent::Indication(address, reply))
        }
        InterfaceEvent::Indication(address, Indication::Running(_))
        | InterfaceEvent::Crash(address) => Some(InterfaceEvent::Crash(address)),
        _ => None,
    };
    events.iter().filter_map(|(at, event)| Some((*at, translate(event)?))).collect()
}
