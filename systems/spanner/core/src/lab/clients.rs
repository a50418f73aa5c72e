//! The clients of a random run.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use model::{Moment, NodeId, NodeSet, Random};
use simulator::timed::{MILLIS, SECONDS};
use simulator::{
    Clients, DrawRequest, HistoryVerdict, InterfaceEvent, Operation, Plan, Probes, Workload,
};
use spanner_keys::Lock;

use super::history::History;
use super::interface::{Action, Request, Response};
use super::operator::Operator;
use super::script::{Change, Id, KEYS, Key, Mode, Outcome, Script, Step};
use crate::Advice;

/// The operation for which the exhibit draws an inspection of the founders.
pub(super) const FOUNDING: u64 = Probes::FIRST;

/// The true time at which a run begins.
pub(super) const BEGINNING: Moment = Moment(100 * SECONDS);

/// The numbers of the reads that race with a write, and of those that follow its end, are this far
/// from the write's own. Planned requests stay below both, and the operator's begin after them.
const RACING: Id = 100_000;
const FOLLOWING: Id = 200_000;

/// The distance of the reads at the very timestamp of a write, which a follower may have prepared.
const EXACT: Id = 400_000;

/// The distance of the writes that wait for the locks of another write.
const RIVAL: Id = 500_000;
/// The distance of the commits in several ranges that follow any request.
const SPREAD: Id = 600_000;
/// The numbers of the inserts that follow the first commits.
const DUPLICATING: Range<Id> = 700_000..700_010;
/// The numbers of the requests that follow an election, a split, a merge, a slow job or a race.
const REACTING: Range<Id> = 300_000..300_200;

/// Most plans have few operations, so the n-th stands for this many divided by n. Their numbers are
/// `COPY_DISTANCE` apart.
const COPIES: u64 = 60;
const COPY_DISTANCE: u64 = 1_000;

/// Clients that send their transactions at the planned times, an operator, and the time service of
/// the machines. Other clients read the keys of some writes while those run, or right after their
/// end. After the faults, every member must commit a transaction over all keys.
#[derive(Clone, Copy, Debug, Default)]
pub struct OperatedClients;

struct RunClients<'a> {
    draw: DrawRequest<'a, Request>,
    seed: u64,
    /// The time at which faults heal. A later call of `healed` begins a lasting fault.
    heal: u64,
    /// The servers that have not been told of that.
    unhealed: NodeSet,
    /// Whether `healed` was called.
    has_healed: bool,
    operations: VecDeque<Operation>,
    /// The requests that events have caused, by time and number, each with that of a client.
    reactions: BTreeMap<(u64, Id), (u16, Action)>,
    unused: Range<Id>,
    duplicates: Range<Id>,
    /// The servers that have asked for the time, and when.
    askers: Vec<(NodeId, Moment)>,
    operator: Operator,
    /// The servers that have not been told to rest. It is empty until faults heal.
    restless: NodeSet,
    /// The transactions in progress, with their servers. They need the time of a majority, which
    /// servers at rest no longer ask for.
    running: BTreeMap<Id, NodeId>,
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
            heal: plan.heal,
            operations: with_copies(plan).into(),
            unhealed: plan.core,
            has_healed: false,
            reactions: BTreeMap::new(),
            unused: REACTING,
            duplicates: DUPLICATING,
            askers: Vec::new(),
            operator: Operator::new(plan.nodes as u16, founders),
            restless: NodeSet::EMPTY,
            running: BTreeMap::new(),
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
        let rest = self.next_to_rest().map(|_| 0);
        let operation = self.operations.front().map(|operation| operation.at);
        let read = self.reactions.first_key_value().map(|((at, _), _)| *at);
        let heal = (!self.unhealed.is_empty()).then_some(self.heal + 1);
        let time = (!self.askers.is_empty()).then_some(0);
        [operation, read, time, heal, self.operator.next().or(rest)].into_iter().flatten().min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        let (node, request) = self.next_request(now, up)?;
        // The simulator shows clients no requests.
        self.history.observe(&InterfaceEvent::Request(node, request.clone()));
        if matches!(request.action, Action::Run(_)) {
            self.running.insert(request.id, node);
        }
        self.add_rival(request.id, now);
        self.add_spread(request.id, now);
        self.add_read(request.id, RACING, Mode::Strong, now + 20 * MILLIS);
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
                self.running.remove(&id);
                let is_done = matches!(outcome, Outcome::Done { .. });
                self.operator.observe(now, id, is_done);
                if let Outcome::Done { at, .. } = outcome {
                    self.add_read(id, FOLLOWING, Mode::Strong, now);
                    self.add_duplicate(id, now);
                    self.add_read(id, EXACT, Mode::At(at), now);
                }
            }
            InterfaceEvent::Indication(node, Response::AsksTime(asked)) => {
                self.askers.push((node, asked));
            }
            InterfaceEvent::Indication(_, Response::Leads(keys)) => self.react(&keys, now),
            InterfaceEvent::Indication(_, Response::Stalls(keys)) => self.reshape(&keys, now),
            InterfaceEvent::Crash(node) => self.running.retain(|_, server| *server != node),
            _ => {}
        }
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.operations.clear();
        self.duplicates = Range::default();
        self.unused = Range::default();
        self.reactions.clear();
        self.restless = core;
        // With a cut link, a second call tries the members without its other end.
        self.operator.drop_audits();
        self.has_healed = true;
        // Two members cannot spare their link, nor can the ranges while a member is replaced.
        let is_replacing = self.operator.task().is_some() && !self.operator.has_all_in(core);
        if is_replacing || !self.operator.has_majority_in(core) {
            return self.operator.give_up();
        }
        // Each call of a server with a slow disk may wait for a sync.
        let audit = if now > self.heal { Script::short_audit() } else { Script::audit() };
        let members = self.operator.members.clone();
        for member in members.clone() {
            if core.contains(self.operator.address_of(member)) {
                self.operator.then(member..member + 1, Action::Run(audit.clone()));
            }
        }
        if now == self.heal {
            self.operator.then(members.clone(), Action::Inspect(members));
        }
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
    /// Plans a read of the keys that a planned transaction writes, for one in four of them.
    fn add_read(&mut self, write: Id, distance: Id, mode: Mode, at: u64) {
        let Some(transaction) = self.history.transactions.get(&write) else { return };
        let (id, keys) = (write + distance, transaction.script.writes(write));
        let mut random = Random::child(self.seed, &format!("read {id}"));
        if write < RACING && !keys.is_empty() && random.chance(1, 4) {
            let steps = vec![match (mode, random.below(4)) {
                (Mode::At(_), 0) => Step::Changes { keys: 0..KEYS, millis: 100 },
                (Mode::At(_), 1) => Step::Feed { keys: 0..KEYS, millis: 100 },
                _ => Step::Get(keys.into_keys().collect()),
            }];
            let script = Script::new(mode, steps, Vec::new());
            self.reactions.insert((at, id), (random.bits() as u16, Action::Run(script)));
        }
    }

    /// Plans a commit in several ranges after one in four planned requests. Most other transactions
    /// conflict, or write one range.
    fn add_spread(&mut self, request: Id, now: u64) {
        let id = request + SPREAD;
        let mut random = Random::child(self.seed, &format!("spread {id}"));
        if (1..RACING).contains(&request) && random.chance(1, 4) {
            let at = now + random.below(200 * MILLIS);
            let action = Action::Run(Script::draw_spread(&mut random));
            self.reactions.insert((at, id), (random.bits() as u16, action));
        }
    }

    /// Plans the insert of a key that a commit has just set, in one block with the key before it.
    /// That one often has no version yet at the beginning of a run.
    fn add_duplicate(&mut self, write: Id, now: u64) {
        let mut keys = self.history.transactions[&write].script.writes(write).into_iter();
        let Some((key @ 1.., _)) = keys.rfind(|(_, value)| value.is_some()) else { return };
        if let Some(id) = self.duplicates.next() {
            let changes = vec![Change::Insert(key - 1), Change::Insert(key)];
            let script = Script::new(Mode::Locked(Lock::Shared), Vec::new(), changes);
            self.reactions.insert((now, id), (write as u16, Action::Run(script)));
        }
    }

    /// Plans a rival of a planned transaction, for one in eight of them.
    fn add_rival(&mut self, write: Id, now: u64) {
        let Some(transaction) = self.history.transactions.get(&write) else { return };
        let id = write + RIVAL;
        let mut random = Random::child(self.seed, &format!("rival {id}"));
        if write < RACING
            && random.chance(1, 8)
            && let Some(rival) = transaction.script.draw_rival(&mut random)
        {
            let at = now + random.below(5 * MILLIS);
            self.reactions.insert((at, id), (random.bits() as u16, Action::Run(rival)));
        }
    }

    /// Plans requests for the first moments of a leader: transactions, and the next change.
    fn react(&mut self, keys: &Range<Key>, now: u64) {
        for id in Vec::from_iter(self.unused.by_ref().take(3)) {
            let mut random = Random::child(self.seed, &format!("reaction {id}"));
            let member = self.draw_member(&mut random);
            let action = match random.below(12) {
                0..3 => Action::Advise(keys.start, Advice::Merge),
                3 => Action::Advise(keys.start, Advice::LeadAt(member)),
                _ => Action::Run(Script::draw_within(keys, &mut random)),
            };
            let delay = [0, 0, 20, 200][random.below(4) as usize] * MILLIS;
            self.reactions.insert((now + delay, id), (random.bits() as u16, action));
        }
    }

    /// Plans a change of a range, and rivals of its writers, while a job or a request waits.
    fn reshape(&mut self, keys: &Range<Key>, now: u64) {
        let Some(id) = self.unused.next() else { return };
        let mut random = Random::child(self.seed, &format!("reaction {id}"));
        let key = keys.start + random.below(keys.len() as u64) as Key;
        let put = Script::new(Mode::Locked(Lock::Shared), Vec::new(), vec![Change::Put(key)]);
        let action = match random.below(7) {
            // A single key has no room for a split, but an insert may wait for it.
            0..3 if keys.len() == 1 => Action::Run(put),
            0..3 => Action::Split(key),
            3 => Action::Advise(key, Advice::Merge),
            4 => Action::Advise(key, Advice::MoveTo(self.draw_member(&mut random))),
            5 => Action::Advise(key, Advice::LeadAt(self.draw_member(&mut random))),
            _ => Action::Run(Script::draw_within(keys, &mut random)),
        };
        self.reactions.insert((now, id), (random.bits() as u16, action));
        let running = self.running.keys().rev().map(|id| &self.history.transactions[id].script);
        let writers = running.filter(|it| it.writes(0).keys().any(|key| keys.contains(key)));
        for (writer, id) in writers.take(2).zip(self.unused.by_ref()) {
            if let Some(rival) = writer.draw_rival(&mut random) {
                self.reactions.insert((now, id), (random.bits() as u16, Action::Run(rival)));
            }
        }
    }

    fn draw_member(&self, random: &mut Random) -> NodeId {
        let members = &self.operator.members;
        NodeId(members.start + random.below(members.len() as u64) as u16)
    }

    fn next_to_rest(&self) -> Option<NodeId> {
        if self.running.is_empty() { self.restless.iter().next() } else { None }
    }

    fn server_of(&self, client: u16) -> NodeId {
        let members = &self.operator.members;
        self.operator.address_of(members.start + client % members.len() as u16)
    }

    fn next_request(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        if now > self.heal
            && let Some(node) = self.unhealed.iter().next()
        {
            self.unhealed.remove(node);
            if self.unhealed.is_empty() && !self.has_healed {
                // A lasting fault follows. It must find the cluster idle and redundant.
                self.duplicates = Range::default();
                self.unused = Range::default();
                let members = self.operator.members.clone();
                self.operator.then(members.clone(), Action::Inspect(members));
            }
            return Some((node, Request { id: 0, action: Action::Heal(!self.has_healed) }));
        }
        self.askers.retain(|(node, _)| up.contains(*node));
        if let Some((node, asked)) = self.askers.pop() {
            let action = Action::Time(asked, Moment(BEGINNING.0 + now));
            return Some((node, Request { id: 0, action }));
        }
        while let Some(entry) = self.reactions.first_entry().filter(|entry| entry.key().0 <= now) {
            let ((_, id), (client, action)) = entry.remove_entry();
            let node = self.server_of(client);
            if up.contains(node) {
                return Some((node, Request { id, action }));
            }
        }
        while let Some(operation) = self.operations.pop_front_if(|next| next.at <= now) {
            let node = self.server_of(operation.client);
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
        let node = self.next_to_rest()?;
        self.restless.remove(node);
        Some((node, Request { id: 0, action: Action::Rest }))
    }
}

/// Returns the operations of a plan and their copies, by time.
fn with_copies(plan: &Plan) -> Vec<Operation> {
    let mut operations = plan.operations.clone();
    if operations.iter().any(|it| it.count >= COPY_DISTANCE) {
        return operations;
    }
    for &Operation { count, .. } in &plan.operations {
        let mut random = Random::child(plan.seed, &format!("copies {count}"));
        for copy in 1..COPIES / (count + 1) {
            let at = random.below(plan.heal.max(1));
            operations.push(Operation {
                at,
                client: random.bits() as u16,
                count: count + copy * COPY_DISTANCE,
            });
        }
    }
    operations.sort_by_key(|operation| operation.at);
    operations
}
