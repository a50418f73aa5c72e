//! Simulated clients. They send pipelines, transactions and scripts to random nodes, take locks,
//! block on lists, publish and subscribe.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use dynamo_types::Reply;
use dynamo_types::channels::Notice;
use exhibit::Parameters;
use model::{NodeId, NodeSet, Random};
use replica::{MemberChange, Operation, ReplicatedCommand};
use served::{Connection, Input, Output};
use simulator::timed::MILLIS;
use simulator::{
    Clients, DrawRequest, HistoryVerdict, InterfaceEvent, Plan, Probes, Workload, operation_random,
};

use super::backup::Agent;
use super::commands::{FIELDS, FILLER, MIXTURE, REFUSED, Vocabulary, short_lease};
use super::history::{History, Leeway, Request};
use super::subscribers::{CHANNEL, Subscribers, subscribe};
use super::tasks::{
    Pending, STEP_PAUSE, Step, Task, check_refused, continue_task, draw, large_write, pause,
    pipeline, pop,
};
use super::{SERVED, START, Scenario, Tuning, audit, mixed};
use crate::{Call, Outcome, Response};

/// The operation of a plan with the number n has this many steps, divided by n + 2.
const STEPS: u64 = 64;

/// The calls that sometimes reach one node together.
const BURST: u64 = 4;

/// The distance of their numbers. It exceeds all others, so that their values are unique.
const BURST_STRIDE: u64 = 1 << 40;

/// The distance of all clocks up to which none ends a long lease: half of that lease.
const NEAR_CLOCKS: Duration = Duration::from_secs(1_800);

/// Clients of Redis, which check their history.
#[derive(Clone, Copy, Debug, Default)]
pub struct RedisClients {
    /// The settings of the nodes, unless a plan says otherwise.
    pub(super) tuning: Tuning,
}

impl Workload<Input<Call>, Output<Response>> for RedisClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        _: DrawRequest<'a, Input<Call>>,
    ) -> Box<dyn Clients<Input<Call>, Output<Response>> + 'a> {
        let mut tuning = self.tuning;
        for (name, value) in &plan.parameters {
            // The others are those of the simulator.
            _ = tuning.set(name, value);
        }
        let fills_cache = tuning.eviction && tuning.scenario == Scenario::Usual;
        let has_far_clocks = tuning.skew * plan.nodes as u32 > NEAR_CLOCKS;
        let leeway = Leeway {
            cuts_pipelines: tuning.pipeline_bytes < SERVED.pipeline_reply_bytes,
            forgets_deletions: tuning.tombstones < SERVED.kept_tombstones,
            refuses_scripts: tuning.effect_bytes < SERVED.effect_bytes,
        };
        let mut run = Run {
            fills_cache,
            has_far_clocks,
            learner: tuning.learner_among(plan.nodes),
            history: History::new(leeway),
            seed: plan.seed,
            settle: plan.settle,
            is_quiet: plan.quiet,
            writes_large_key: !fills_cache && Random::child(plan.seed, "large").chance(1, 8),
            scenario: tuning.scenario,
            connected: NodeSet::first(if tuning.reads_clocks { plan.nodes } else { 0 }),
            has_notifications: Random::child(plan.seed, "notifications").chance(1, 3),
            agent: Random::child(plan.seed, "backup").chance(1, 4).then(Agent::default),
            ..Run::default()
        };
        // The median moves while a leader reads the clocks.
        if fills_cache || (has_far_clocks && tuning.reads_clocks) {
            run.history.allow_early_ends();
        }
        for operation in &plan.operations {
            let mut random = operation_random(plan.seed, operation.count);
            let mut at = operation.at;
            for step in 0..(STEPS / (operation.count + 2)).max(2) {
                let count = operation.count * STEPS + step;
                run.schedule.insert((at, count), Step::Begin);
                at += pause(&mut random);
            }
        }
        Box::new(run)
    }
}

/// The clients of one run.
#[derive(Default)]
struct Run {
    seed: u64,
    settle: u64,
    is_quiet: bool,
    fills_cache: bool,
    /// Whether the clock of another leader may end a long lease.
    has_far_clocks: bool,
    writes_large_key: bool,
    scenario: Scenario,
    has_notifications: bool,
    /// The nodes that read each other's clocks.
    connected: NodeSet,
    agent: Option<Agent>,
    /// The node that begins as a learner.
    learner: Option<NodeId>,
    /// The next steps, by their times and numbers.
    schedule: BTreeMap<(u64, u64), Step>,
    probes: Option<Probes>,
    unsent: VecDeque<(NodeId, Input<Call>)>,
    last_id: u64,
    pending: BTreeMap<u64, Pending>,
    /// The highest position in the replies of each node since its start.
    passed: BTreeMap<NodeId, usize>,
    first_leader: Option<NodeId>,
    history: History,
    subscribers: Subscribers,
    /// The replies of `XREADGROUP`.
    delivered: BTreeSet<String>,
    violation: Option<String>,
    /// The time at which faults have healed, and the nodes that stay up.
    healing: Option<(u64, NodeSet)>,
}

impl Run {
    /// Returns the generator of a step. Each time has its own, because a task keeps its number.
    fn random(&self, count: u64, now: u64) -> Random {
        operation_random(self.seed ^ now, count)
    }

    fn vocabulary<'a>(&self, count: u64, random: &'a mut Random) -> Vocabulary<'a> {
        // A clock that has jumped back would end a short lease while the nodes should rest.
        Vocabulary { random, value: count, has_short_leases: !self.is_quiet }
    }

    fn perform(&mut self, now: u64, up: NodeSet, count: u64, step: Step) {
        let random = &mut self.random(count, now);
        let Some(node) = up.iter().nth(random.below(up.len().max(1) as u64) as usize) else {
            return;
        };
        match step {
            Step::Begin if random.chance(1, 64) => self.forget(node, random.below(16)),
            Step::Begin
                if let Some(learner) = self.learner
                    && random.chance(1, 128) =>
            {
                let change = ReplicatedCommand::Member(MemberChange::Promote(learner));
                let call = Call::Members(Box::new(Operation::Update(change)));
                self.call(now, node, count, Task::Unchecked, call);
            }
            // The renewals of a subscriber would keep the nodes from resting.
            Step::Begin if !self.is_quiet && random.chance(1, 16) => {
                let has_left = self.subscribers.close(node);
                self.call(now, node, count, Task::Unchecked, subscribe((!has_left).into()));
                if !has_left {
                    self.subscribers.open(node, self.last_id);
                }
            }
            Step::Begin => {
                if !self.begin_unchecked(now, node, count, random) {
                    self.begin(now, up, node, count, random);
                }
            }
            Step::Send(request, task) => {
                if let Some(lease) = request.lines.last().and_then(|line| short_lease(line)) {
                    self.meet_expiry(now + lease, count, &request, random);
                }
                let batch = self.history.call(self.last_id + 1, request);
                self.call(now, node, count, task, Call::Execute(batch));
            }
            Step::Wait { node, key, position, since } if up.contains(node) => {
                let call = Call::Wait { database: key.0, name: key.1.clone().into(), since };
                self.call(now, node, count, Task::Wait(key, position), call);
            }
            Step::Call(node, task, call) if up.contains(node) => {
                self.call(now, node, count, task, call);
            }
            Step::Wait { .. } | Step::Call(..) => {}
        }
    }

    /// Begins a task of the history, or a fixed pipeline.
    fn begin(&mut self, now: u64, up: NodeSet, node: NodeId, count: u64, random: &mut Random) {
        if self.writes_large_key {
            self.writes_large_key = false;
            self.call(now, node, count, Task::Unchecked, large_write());
        } else if self.fills_cache && random.chance(1, 6) {
            let mut batch = pipeline(FILLER, &mut self.vocabulary(count, random));
            // A key without its lease could never be evicted.
            batch.is_transaction = self.history.leeway.cuts_pipelines;
            self.call(now, node, count, Task::Unchecked, Call::Execute(batch));
        } else if random.chance(1, 32) {
            let forms = REFUSED[random.below(REFUSED.len() as u64) as usize];
            let mut batch = pipeline(forms, &mut self.vocabulary(count, random));
            batch.is_transaction = random.chance(1, 2);
            batch.lacks_room = true;
            self.call(now, node, count, Task::Overfill, Call::Execute(batch));
        } else if random.chance(1, 16) {
            let batch = pipeline(MIXTURE, &mut self.vocabulary(count, random));
            self.call(now, node, count, Task::Consume, Call::Execute(batch));
        } else if random.chance(1, 24) {
            let batch = pipeline(FIELDS, &mut self.vocabulary(count, random));
            self.call(now, node, count, Task::Unchecked, Call::Execute(batch));
        } else if random.chance(1, 8) {
            self.burst(now, node, count, random);
        } else {
            let step = self.draw_step(count, random);
            self.perform(now, up, count, step);
        }
    }

    /// Perhaps begins a task outside the history. Returns whether it has.
    fn begin_unchecked(&mut self, now: u64, node: NodeId, count: u64, random: &mut Random) -> bool {
        let mut words = self.vocabulary(count, random);
        let has_history = self.scenario == Scenario::Usual;
        let listeners = if self.has_notifications { 12 } else { 64 };
        let (task, call) = if self.healing.is_none() && words.random.chance(1, 256) {
            let successor = NodeId(words.random.below(u64::from(node.0) + 1) as u16);
            self.unsent.push_back((node, Input::Transfer(successor)));
            return true;
        } else if self.connected.contains(node) && words.random.chance(1, 128) {
            // The connections of a node break, and return.
            for peers in [NodeSet::EMPTY, self.connected] {
                let news = Connection::Connected(peers.iter().filter(|it| *it != node).collect());
                self.unsent.push_back((node, Input::Connection(news)));
            }
            return true;
        } else if !self.is_quiet && words.random.chance(1, listeners) {
            (Task::Unchecked, Call::Subscribe(vec![mixed::count(words.random)]))
        } else if self.has_notifications && words.random.chance(1, 24) {
            (Task::Unchecked, Call::Execute(mixed::configure(&mut words)))
        } else if let Some(agent) = &self.agent
            && words.random.chance(1, 24)
        {
            (Task::Backup(agent.position()), Call::Execute(pipeline(&["ping"], &mut words)))
        } else if self.scenario == Scenario::Following && words.random.chance(1, 2) {
            (Task::Follow, mixed::watch_position())
        } else if !has_history || words.random.chance(1, 8) {
            let calls = if words.random.chance(1, 4) { 2 * BURST } else { 1 };
            for _ in 0..=words.random.below(calls) {
                let batch = mixed::batch(self.last_id + 1, has_history, &mut words);
                self.call(now, node, count, Task::Mixed(batch.actions.len()), Call::Execute(batch));
            }
            if calls > 1 && words.random.chance(1, 3) {
                self.forget(node, words.random.below(3));
            }
            return true;
        } else {
            return false;
        };
        self.call(now, node, count, task, call);
        true
    }

    /// Lets several calls reach a node together, so that they share an entry.
    fn burst(&mut self, now: u64, node: NodeId, count: u64, random: &mut Random) {
        for place in 0..BURST {
            let count = count + place * BURST_STRIDE;
            let step = self.draw_step(count, random);
            self.perform(now, NodeSet::from_iter([node]), count, step);
        }
    }

    fn draw_step(&self, count: u64, random: &mut Random) -> Step {
        let (mut request, task) = draw(&mut self.vocabulary(count, random));
        // The journal must not show a message whose pipeline has ended before it.
        request.is_transaction |=
            self.history.leeway.cuts_pipelines && request.lines[0].starts_with("publish");
        Step::Send(request, task)
    }

    /// Lets a batch read, write and read the key of a lease when that ends.
    fn meet_expiry(&mut self, end: u64, count: u64, request: &Request, random: &mut Random) {
        let line = request.lines.last().expect("It has the lease.");
        let key = line.split(' ').nth(1).expect("A lease has a key.");
        let write = if random.chance(1, 2) { "persist" } else { "del" };
        let is_transaction = line.starts_with("hsetex");
        let lines = if is_transaction {
            ["dbsize", "hget h x", "hpersist h fields 1 x", "exists h"].map(String::from).into()
        } else {
            ["exists", write, "pttl"].map(|name| format!("{name} {key}")).into()
        };
        let request =
            Request { database: request.database, lines, is_transaction, watches: Vec::new() };
        let time = end + random.below(STEP_PAUSE / 4);
        self.schedule.insert((time, count), Step::Send(request, Task::Single));
    }

    fn call(&mut self, time: u64, node: NodeId, count: u64, task: Task, call: Call) {
        // The audit would silently skip the entry.
        if let Call::Execute(batch) = &call {
            assert!(audit::is_specified(batch), "The specification lacks a command of {batch}.");
        }
        self.last_id += 1;
        let passed = self.passed.get(&node).copied().unwrap_or_default();
        self.pending.insert(self.last_id, Pending { node, task, count, time, passed });
        self.unsent.push_back((node, Input::Call { id: self.last_id, call }));
    }

    /// Gives up the calls at a node, except those among so many last ones.
    fn forget(&mut self, node: NodeId, kept: u64) {
        let before = (self.last_id + 1).saturating_sub(kept);
        self.pending.retain(|id, call| call.node != node || *id >= before);
        self.unsent.push_back((node, Input::Forget { before }));
    }

    fn receive(&mut self, now: u64, id: u64, response: Response) -> Result<(), String> {
        let Some(call) = self.pending.remove(&id) else { return Ok(()) };
        let random = &mut self.random(call.count, now);
        let step = match (response, &call.task) {
            (Response::Subscribed, _) => {
                self.subscribers.acknowledge(call.node, id, self.last_id);
                None
            }
            (_, Task::Unchecked) => None,
            (Response::Outcome(outcome), Task::Mixed(actions)) => {
                return mixed::check(id, *actions, &outcome);
            }
            (Response::Outcome(outcome), Task::Follow) => {
                let words = &mut self.vocabulary(call.count, random);
                mixed::position_in(&outcome).map(|position| {
                    let batch = mixed::follow(position, (START + now) / MILLIS, words);
                    Step::Call(call.node, Task::Unchecked, Call::Execute(batch))
                })
            }
            (Response::Outcome(_), Task::Backup(position)) => {
                // A node that restarts forgets this call, and so captures nothing after that.
                self.call(now, call.node, call.count, Task::Backup(*position), Call::Capture);
                None
            }
            (Response::Capture(capture), Task::Backup(position)) => match &mut self.agent {
                Some(agent) if agent.position() == *position => {
                    agent.take(&capture)?.map(|next| Step::Call(call.node, Task::Unchecked, next))
                }
                _ => None,
            },
            (Response::Outcome(outcome), Task::Consume) => return self.consume(id, &outcome),
            (Response::Outcome(outcome), Task::Overfill) => return check_refused(id, &outcome),
            (Response::Woken, Task::Wait(key, _)) if random.chance(2, 3) => Some(pop(key.clone())),
            (Response::Woken, Task::Wait(..)) => None,
            (Response::Outcome(outcome), _) => {
                let writes = if let Outcome::Done { writes, .. } = outcome { writes } else { 0 };
                let Some(completion) = self.history.respond(id, outcome)? else { return Ok(()) };
                self.note_progress(id, &call, completion.position);
                continue_task(&call, &completion, writes, &mut self.vocabulary(call.count, random))
            }
            (response, _) => return Err(format!("#{id} gets the response {response}.")),
        };
        let is_over = self.is_quiet && self.healing.is_some();
        if let Some(step) = step
            && !is_over
        {
            self.schedule.insert((now + pause(random), call.count), step);
        }
        Ok(())
    }

    /// Checks that a consumer gets an entry which no other has got. It has just added one itself.
    fn consume(&mut self, id: u64, outcome: &Outcome) -> Result<(), String> {
        if let Outcome::Done { replies, .. } = outcome
            && replies.len() < MIXTURE.len()
            && self.history.leeway.cuts_pipelines
        {
            return Ok(());
        }
        if let Outcome::Done { replies, .. } = outcome
            && let Some(entry) = replies.get(MIXTURE.len() - 1)
            && !matches!(entry, Reply::Error(_) | Reply::Null | Reply::NullArray)
            && self.delivered.insert(entry.to_string())
        {
            return Ok(());
        }
        Err(format!("#{id} gets no new entry of the stream: {outcome}."))
    }

    fn take_notice(&mut self, now: u64, node: NodeId, notice: Notice) {
        if let Notice::Published(message) = notice {
            if message.channel.name == CHANNEL {
                self.subscribers.receive(node, &message.payload);
            }
        } else if self.subscribers.close(node) {
            self.call(now, node, 0, Task::Unchecked, subscribe(0));
        }
    }

    /// Notes how far a node has come, and which earlier calls still wait there.
    fn note_progress(&mut self, id: u64, call: &Pending, position: usize) {
        let passed = self.passed.entry(call.node).or_default();
        *passed = position.max(*passed);
        self.subscribers.note_progress(call.node, call.passed);
        for (_, earlier) in self.pending.range(..id).filter(|(_, it)| it.node == call.node) {
            if let Task::Wait(key, since) = &earlier.task {
                self.history.note_sleep(key.clone(), *since, call.passed);
            }
        }
    }
}

impl Clients<Input<Call>, Output<Response>> for Run {
    fn next(&self) -> Option<u64> {
        let step = self.schedule.keys().next().map(|(time, _)| *time);
        let unsent = if self.unsent.is_empty() { None } else { Some(0) };
        [step, unsent, self.probes.as_ref().map(Probes::next)].into_iter().flatten().min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Input<Call>)> {
        while self.unsent.is_empty() {
            if let Some(entry) = self.schedule.first_entry().filter(|entry| entry.key().0 <= now) {
                let ((_, count), step) = entry.remove_entry();
                let core = self.healing.map_or(up, |(_, core)| core);
                self.perform(now, up.intersection(core), count, step);
            } else {
                let (node, count) = self.probes.as_mut()?.due(now)?;
                self.perform(now, [node].into_iter().collect(), count, Step::Begin);
            }
        }
        self.unsent.pop_front()
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, now: u64, event: InterfaceEvent<Input<Call>, Output<Response>>) {
        match event {
            InterfaceEvent::Indication(_, Output::Reply { id, reply }) => {
                if let Err(why) = self.receive(now, id, reply) {
                    self.violation.get_or_insert(why);
                }
            }
            InterfaceEvent::Indication(_, Output::Unknown { id }) => _ = self.pending.remove(&id),
            InterfaceEvent::Indication(_, Output::Leader { leader: Some(leader), .. }) => {
                let first = *self.first_leader.get_or_insert(leader);
                if leader != first && self.has_far_clocks {
                    self.history.allow_early_ends();
                }
            }
            InterfaceEvent::Indication(node, Output::Notice(Response::Notice(notice))) => {
                self.take_notice(now, node, notice);
            }
            InterfaceEvent::Crash(node) => {
                self.subscribers.close(node);
                self.unsent.retain(|(to, _)| *to != node);
                self.pending.retain(|_, call| call.node != node);
                self.passed.remove(&node);
            }
            _ => {}
        }
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.healing = Some((now, core));
        if self.is_quiet {
            self.schedule.clear();
        } else {
            self.probes = Some(Probes::new(now, core, self.settle));
        }
    }

    /// Checks that the core has responded to all calls, except those of the last half of the span.
    fn settled(&self) -> Result<(), String> {
        let Some((healed, core)) = self.healing else { return Ok(()) };
        let is_late =
            |call: &Pending| core.contains(call.node) && call.time < healed + self.settle / 2;
        match self.pending.iter().find(|(_, call)| is_late(call)) {
            Some((id, call)) => Err(format!("{} does not respond to #{id}.", call.node)),
            None => Ok(()),
        }
    }

    fn check_history(&self) -> HistoryVerdict {
        let of_subscribers = self.subscribers.check(&self.history.messages()).err();
        match self.violation.clone().or(of_subscribers) {
            Some(why) => HistoryVerdict::Violated(why),
            None => self.history.check(),
        }
    }
}
