//! Clients of a simulated store, each with one request at a time. They draw from the whole grammar
//! of the store, and record the history of the run, which is checked at its end.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ::model::{NodeId, NodeSet, Random};
use replica::{Indication, Operation, Request};
use simulator::{
    Clients, DrawRequest, HistoryVerdict, InterfaceEvent, Plan, Probes, Workload, operation_random,
};

use super::StoreRequest;
use super::grammar::{Focus, Grammar};
use super::history::History;
use super::membership::Administrator;
use super::record::revision_of;
use crate::etcd::{Command, Query, Reply};

/// The time after which a client gives up, in virtual nanoseconds. The server uses the same.
const REQUEST_TIMEOUT: u64 = 7_000_000_000;

/// The longest time after which an impatient client gives up, in virtual nanoseconds: about as long
/// as an election.
const IMPATIENT_TIMEOUT: u64 = 500_000_000;

/// The time after healing within which a node must serve requests again, in virtual nanoseconds. It
/// covers several elections of at most a second each.
const RECOVERY_TIME: u64 = 5_000_000_000;

/// The first number of the clients that probe the nodes after healing. The clients of the plan have
/// lower numbers.
const FIRST_PROBER: u16 = 1 << 12;

/// The number of operations for each planned one, if there is a single node.
const SERIES: u64 = 3;

/// Clients that use the whole interface of the store. Some give up early, and some of those try
/// again, perhaps at another node, and half of them with an idempotency key.
#[derive(Clone, Copy, Debug, Default)]
pub struct StoreClients;

impl Workload<StoreRequest, Indication<Reply>> for StoreClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, StoreRequest>,
    ) -> Box<dyn Clients<StoreRequest, Indication<Reply>> + 'a> {
        Box::new(RecordingClients::new(plan, draw))
    }

    fn check_history(
        &self,
        events: &[(u64, InterfaceEvent<StoreRequest, Indication<Reply>>)],
    ) -> HistoryVerdict {
        let mut history = History::default();
        events.iter().for_each(|(_, event)| history.observe(event));
        history.check()
    }
}

/// Returns the operations of a plan. A single node has no replication to test, so its runs test
/// the machine with longer histories: each operation is followed by some others.
fn operations_of(plan: &Plan) -> VecDeque<simulator::Operation> {
    let length = if plan.nodes == 1 { SERIES } else { 1 };
    let series = plan.operations.iter().flat_map(|first| {
        (0..length).map(move |index| simulator::Operation {
            at: first.at + plan.heal.saturating_sub(first.at) / length * index,
            client: first.client.wrapping_add((index * first.count) as u16),
            count: first.count * length + index,
        })
    });
    let mut operations: Vec<_> = series.collect();
    operations.sort_by_key(|operation| operation.at);
    operations.into()
}

/// The clients of one run, with the history that they have seen.
struct RecordingClients<'a> {
    seed: u64,
    nodes: usize,
    operations: VecDeque<simulator::Operation>,
    settle: u64,
    /// Whether clients make no requests after faults have healed. They then wait for all replies.
    is_quiet: bool,
    next_id: u64,
    /// The requests that clients wait for, by id.
    pending: BTreeMap<u64, Pending>,
    /// The clients with a pending request.
    busy: BTreeSet<u16>,
    /// The nodes at which a client has given up. They do not know it yet.
    abandoned: NodeSet,
    /// The requests that clients send again.
    retries: VecDeque<Attempt>,
    history: History,
    /// The highest revision in a reply.
    revision: i64,
    /// After healing: repeated requests at every node of the core.
    probes: Option<Probes>,
    /// The nodes that have replied to such a request, other than from their own state.
    responsive: NodeSet,
    /// The time of healing.
    healed_at: Option<u64>,
    /// The nodes that must reply after healing.
    core: NodeSet,
    /// The leader that each node has reported last.
    leaders: BTreeMap<NodeId, NodeId>,
    /// A node of the core that did not reply in time after healing, and the operation.
    unanswered: Option<(NodeId, StoreOperation)>,
    administrator: Administrator<'a>,
}

/// An operation of a client on the store.
type StoreOperation = Operation<Command, Query>;

/// An operation that a client sends to a node.
#[derive(Clone)]
struct Attempt {
    client: u16,
    node: NodeId,
    operation: StoreOperation,
    /// The time until the client gives up.
    patience: u64,
    /// The node at which the client tries again after it has given up, if it does.
    next_node: Option<NodeId>,
}

/// A request that a client waits for.
struct Pending {
    attempt: Attempt,
    deadline: u64,
}

impl<'a> RecordingClients<'a> {
    fn new(plan: &Plan, draw: DrawRequest<'a, StoreRequest>) -> RecordingClients<'a> {
        RecordingClients {
            seed: plan.seed,
            nodes: plan.nodes,
            operations: operations_of(plan),
            settle: plan.settle,
            is_quiet: plan.quiet,
            next_id: 1,
            pending: BTreeMap::new(),
            busy: BTreeSet::new(),
            abandoned: NodeSet::EMPTY,
            retries: VecDeque::new(),
            history: History::default(),
            revision: 1,
            probes: None,
            responsive: NodeSet::EMPTY,
            healed_at: None,
            core: NodeSet::EMPTY,
            leaders: BTreeMap::new(),
            unanswered: None,
            administrator: Administrator::new(plan, draw),
        }
    }

    /// Returns whether clients wait for the replies to their last requests without a limit.
    fn waits_for_all(&self) -> bool {
        self.is_quiet && self.healed_at.is_some()
    }

    /// Sends an operation, unless the client has a pending one.
    fn send(&mut self, now: u64, attempt: Attempt) -> Option<(NodeId, StoreRequest)> {
        if !self.busy.insert(attempt.client) {
            return None;
        }
        let (id, node) = (self.next_id, attempt.node);
        self.next_id += 1;
        let request = Request::Execute { id, operation: attempt.operation.clone() };
        self.history.observe(&InterfaceEvent::Request(node, request.clone()));
        let deadline = now + attempt.patience;
        self.pending.insert(id, Pending { attempt, deadline });
        Some((node, request))
    }

    /// Gives up the requests that match. They may still take effect at any time, or never.
    fn give_up(&mut self, matches: impl Fn(&Pending) -> bool) -> NodeSet {
        let mut nodes = NodeSet::EMPTY;
        for (_, Pending { attempt, .. }) in self.pending.extract_if(.., |_, p| matches(p)) {
            self.busy.remove(&attempt.client);
            nodes.insert(attempt.node);
            if let Some(node) = attempt.next_node {
                let (patience, next_node) = (REQUEST_TIMEOUT, None);
                self.retries.push_back(Attempt { node, patience, next_node, ..attempt });
            }
        }
        nodes
    }

    /// Notes a request to the core that has reached its deadline, if the node had enough time after
    /// healing. Requests that a crash interrupted are no longer pending.
    fn check_deadlines(&mut self, now: u64) {
        let Some(healed) = self.healed_at else {
            return;
        };
        let is_overdue = |pending: &&Pending| {
            let is_due = pending.deadline >= healed + RECOVERY_TIME && pending.deadline <= now;
            is_due && self.core.contains(pending.attempt.node)
        };
        if self.unanswered.is_none() {
            let overdue = self.pending.values().find(is_overdue).map(|pending| &pending.attempt);
            self.unanswered = overdue.map(|attempt| (attempt.node, attempt.operation.clone()));
        }
    }

    fn complete(&mut self, id: u64, reply: &Reply) {
        self.revision = revision_of(reply).unwrap_or(0).max(self.revision);
        let Some(Pending { attempt, .. }) = self.pending.remove(&id) else {
            return; // The client has given up.
        };
        self.busy.remove(&attempt.client);
        let is_local = matches!(attempt.operation, Operation::LocalRead(_));
        if attempt.client >= FIRST_PROBER && !is_local {
            self.responsive.insert(attempt.node);
        }
    }

    /// Draws the operation with this number.
    fn draw(&self, number: u64) -> StoreOperation {
        let mut random = operation_random(self.seed, number);
        let mut grammar = Grammar::new(&mut random, self.revision, number);
        grammar.focus = Focus::of(self.seed);
        grammar.operation()
    }

    /// Draws what the client does with a planned operation.
    fn attempt(&self, planned: simulator::Operation) -> Attempt {
        let mut random = Random::child(self.seed ^ planned.count.rotate_left(32), "patience");
        let is_patient = random.chance(3, 4);
        let impatient = 1 + random.below(IMPATIENT_TIMEOUT);
        let next_node = NodeId(random.below(self.nodes as u64) as u16);
        let next_node = random.chance(1, 2).then_some(next_node);
        let operation = match self.draw(planned.count) {
            Operation::Update(command) if next_node.is_some() && random.chance(1, 2) => {
                let key =
                    crate::byzantine::bind_key(planned.count.to_string().as_bytes(), &command);
                Operation::Update(Command::Once { key, command: command.into() })
            }
            operation => operation,
        };
        Attempt {
            client: planned.client % FIRST_PROBER,
            node: NodeId(planned.client % self.nodes as u16),
            operation,
            patience: if is_patient { REQUEST_TIMEOUT } else { impatient },
            next_node,
        }
    }

    /// Tells a node which requests its clients no longer wait for.
    fn forget(&mut self, up: NodeSet) -> Option<(NodeId, StoreRequest)> {
        let node = self.abandoned.iter().find(|&node| up.contains(node))?;
        self.abandoned.remove(node);
        let mut at_node = self.pending.iter().filter(|(_, pending)| pending.attempt.node == node);
        let before = at_node.next().map_or(self.next_id, |(&id, _)| id);
        Some((node, Request::Forget { before }))
    }

    fn probe(&mut self, now: u64) -> Option<(NodeId, StoreRequest)> {
        while let Some((node, number)) = self.probes.as_mut()?.due(now) {
            let (client, operation) = (FIRST_PROBER + node.0, self.draw(number));
            let (patience, next_node) = (REQUEST_TIMEOUT, None);
            let attempt = Attempt { client, node, operation, patience, next_node };
            if let Some(request) = self.send(now, attempt) {
                return Some(request);
            }
        }
        None
    }
}

impl Clients<StoreRequest, Indication<Reply>> for RecordingClients<'_> {
    fn next(&self) -> Option<u64> {
        let operation = self.operations.front().map(|operation| operation.at);
        let probe = self.probes.as_ref().map(Probes::next);
        let deadline = self.pending.values().map(|pending| pending.deadline).min();
        let deadline = deadline.filter(|_| !self.waits_for_all());
        let retry = (!self.retries.is_empty()).then_some(0);
        let change = self.administrator.next();
        operation.into_iter().chain(probe).chain(deadline).chain(retry).chain(change).min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, StoreRequest)> {
        if !self.waits_for_all() {
            self.check_deadlines(now);
            for node in self.give_up(|pending| pending.deadline <= now).iter() {
                self.abandoned.insert(node);
            }
        }
        if let Some(request) = self.forget(up) {
            return Some(request);
        }
        while let Some(attempt) = self.retries.pop_front() {
            if up.contains(attempt.node)
                && let Some(request) = self.send(now, attempt)
            {
                return Some(request);
            }
        }
        while let Some(planned) = self.operations.pop_front_if(|next| next.at <= now) {
            let attempt = self.attempt(planned);
            let change = self.administrator.change(attempt.node, planned.count);
            if let Some(change) = change.filter(|_| up.contains(attempt.node)) {
                return Some((attempt.node, change));
            }
            if up.contains(attempt.node)
                && let Some(request) = self.send(now, attempt)
            {
                return Some(request);
            }
        }
        if let Some(change) = self.administrator.due(now) {
            return Some(change);
        }
        self.probe(now)
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, _: u64, event: InterfaceEvent<StoreRequest, Indication<Reply>>) {
        match &event {
            InterfaceEvent::Request(..) => return, // `send` has recorded it.
            InterfaceEvent::Indication(_, Indication::Reply { id, reply }) => {
                self.complete(*id, reply);
            }
            InterfaceEvent::Crash(node) => {
                self.give_up(|pending| pending.attempt.node == *node);
                self.leaders.remove(node);
            }
            InterfaceEvent::Indication(node, Indication::Leader { leader, .. }) => match leader {
                Some(leader) => _ = self.leaders.insert(*node, *leader),
                None => _ = self.leaders.remove(node),
            },
            InterfaceEvent::Indication(_, Indication::Unknown { id }) => {
                if let Some(Pending { attempt, .. }) = self.pending.remove(id) {
                    self.busy.remove(&attempt.client);
                }
            }
            _ => {}
        }
        self.history.observe(&event);
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.healed_at = Some(now);
        self.core = core;
        // With a cut link, a second call tries the nodes without its other end.
        self.responsive = NodeSet::EMPTY;
        self.unanswered = None;
        self.administrator.healed(now, core);
        match self.is_quiet {
            true => {
                self.operations.clear();
                self.retries.clear();
            }
            false => self.probes = Some(Probes::new(now, core, self.settle)),
        }
    }

    fn check_history(&self) -> HistoryVerdict {
        self.history.check()
    }

    fn settled(&self) -> Result<(), String> {
        let core = self.core;
        let is_silent = |node: &NodeId| !self.is_quiet && !self.responsive.contains(*node);
        if let Some(node) = core.iter().find(is_silent) {
            return Err(format!("{node} has not replied to a request since faults healed."));
        }
        let leaders: BTreeSet<_> = core.iter().map(|node| self.leaders.get(&node)).collect();
        if leaders.len() > 1 || leaders.contains(&None) {
            return Err(format!("The nodes {core} do not report the same leader."));
        }
        // The last requests were sent a while ago, so every reply should be here.
        let mut pending = self.pending.values().map(|pending| &pending.attempt);
        let pending = pending.find(|attempt| core.contains(attempt.node));
        let pending = pending.map(|attempt| (attempt.node, attempt.operation.clone()));
        match pending.or(self.unanswered.clone()) {
            None => Ok(()),
            Some((node, operation)) => {
                Err(format!("{node} never replied after faults had healed: {operation}."))
            }
        }
    }
}
