//! The part of the program that runs operations and chores for an agent. The catalogue, which the
//! exhibit `mesh` covers, has a store here that never fails.

use std::collections::{BTreeMap, BTreeSet};
use std::format;
use std::prelude::rust_2024::*;
use std::time::Duration;

use model::{Never, NodeId, Out, Process};

use super::interface::{
    Action, Indication, Isolation, Message, Origin, Record, Request, Timer, Verb,
};
use super::{CHECK, Node};
use crate::lab::STORE;
use crate::lab::computer::{address, node, settings};
use crate::shared::{self, Answer, Call, Chore, KeyOperation, Mutant, Operation, Reply, Step};
use crate::{Agent, Check, CheckDefinition, Command, Health, Input, Instance, Kind, Output};
use crate::{StoreRequest, StoreResponse};

const TIMEOUT: Duration = Duration::from_millis(150);

/// The length of an isolation: enough for a failure, an accusation and its grace.
const ISOLATION: Duration = Duration::from_millis(800);

/// The time to live of the agent's check. It outlasts a run.
const CHECK_TTL: Duration = Duration::from_secs(24 * 3600);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Machine {
    pub agent: Agent,
    pub starts: u32,
    /// The sessions that the agent has known when their check failed.
    pub doomed: BTreeSet<String>,
    max_batch: usize,
    mutant: Option<Mutant>,
    isolation: Option<Isolation>,
    /// The operations in progress, by the count of their current call.
    tasks: BTreeMap<u32, Task>,
    last_count: u32,
    /// The count of the request for changes, and the revision of the copy.
    follow: (u32, Option<u64>),
    /// The revision of each entry in the last reply that had it.
    seen: BTreeMap<String, u64>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Task {
    operation: Operation,
    origin: Origin,
    chore: Option<Chore>,
    /// The call that waits for the end of its pause.
    paused: Option<Call>,
}

impl Machine {
    pub fn new(me: NodeId, nodes: usize, max_batch: usize, mutant: Option<Mutant>) -> Machine {
        let mut agent = Agent::new(settings(me, nodes), None);
        agent.reaper.mutant = mutant;
        Machine {
            agent,
            starts: 0,
            doomed: BTreeSet::new(),
            max_batch,
            mutant,
            isolation: None,
            tasks: BTreeMap::new(),
            last_count: 0,
            follow: (0, None),
            seen: BTreeMap::new(),
        }
    }

    pub fn start(&mut self, out: &mut Out<Node>) {
        self.starts += 1;
        out.save(Record::Start(self.starts));
        let definition = CheckDefinition::new(CHECK.into(), Kind::Ttl(CHECK_TTL));
        let check = Check::new(definition, Health::Passing);
        let files = [Instance { checks: [check].into(), ..Instance::node(true) }];
        self.run(out, |agent, out| {
            agent.start(out);
            agent.request(Input::Files(files.into()), out);
        });
        self.follow(out);
    }

    pub fn request(&mut self, request: Request, out: &mut Out<Node>) {
        match request {
            _ if self.agent.obstacle().is_some() => {}
            Request::Call(call, action) => {
                let Some(request) = self.resolve(call, action) else { return };
                out.indicate(Indication::Began(call, request.clone()));
                self.begin(request, Origin::Client(call), out);
            }
            Request::Isolate(isolation) => {
                self.isolation = Some(isolation);
                out.set(Timer::Isolation, ISOLATION..ISOLATION);
            }
            Request::Report { fails } => {
                for (id, _, session) in self.agent.shared().sessions() {
                    let is_own = session.node == self.agent.name();
                    if fails && is_own && session.checks().any(|check| check == CHECK) {
                        self.doomed.insert(id.into());
                    }
                }
                let health = if fails { Health::Critical } else { Health::Passing };
                let report = Command::Report(CHECK.into(), health, String::new());
                self.input(Input::Call(0, report), out);
            }
        }
    }

    pub fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Node>) {
        match message {
            _ if self.isolation.is_some_and(|it| it == Isolation::FromAll || from != STORE) => {}
            Message::Packet(messages) => self.input(Input::Packet(address(from), messages), out),
            Message::Push(list) => {
                self.input(Input::List(list), out);
                out.send(from, Message::Pull(self.agent.gossip().list()));
            }
            Message::Pull(list) => self.input(Input::List(list), out),
            Message::Answer((start, count), answer) if start == self.starts => {
                self.advance(count, answer, out);
            }
            Message::Update(id, revision, update) if id == (self.starts, self.follow.0) => {
                self.input(Input::Shared(update), out);
                self.follow.1 = Some(revision);
                self.follow(out);
            }
            _ => {}
        }
    }

    pub fn timer(&mut self, timer: Timer, out: &mut Out<Node>) {
        match timer {
            Timer::Agent(timer) => self.run(out, |agent, out| agent.timer(timer, out)),
            Timer::Call(count) => self.send_or_time_out(count, out),
            // The program reads everything again after a failure.
            Timer::Follow => {
                if out.choose(4) == 0 {
                    self.follow.1 = None;
                }
                self.follow(out);
            }
            Timer::Isolation => self.isolation = None,
            Timer::Lease(_) => {}
        }
    }

    /// Returns the request for an action, unless the agent refuses it or knows no session.
    fn resolve(&self, call: u16, action: Action) -> Option<shared::Request> {
        let ids = Vec::from_iter(self.agent.shared().sessions().map(|(id, ..)| id.to_string()));
        let pick = |number: u8| ids.get(usize::from(number) % ids.len().max(1)).cloned();
        let steps = match action {
            Action::Create(mut session) => {
                session.node = self.agent.name().into();
                let session = self.agent.admit(session).ok()?;
                return Some(shared::Request::Create(format!("s{call}"), session));
            }
            Action::Renew(number) => return pick(number).map(shared::Request::Renew),
            Action::Destroy(number) => return pick(number).map(shared::Request::Destroy),
            Action::Transact(steps) => steps,
        };
        let mut operations = Vec::new();
        for (flags, (verb, key)) in (u64::from(call) * 10..).zip(steps) {
            let verb = match verb {
                Verb::Set => shared::Verb::Set,
                Verb::Cas => shared::Verb::Cas(self.seen.get(&key).copied().unwrap_or(0)),
                Verb::Lock(number) => shared::Verb::Lock(pick(number)?),
                Verb::Unlock(number) => shared::Verb::Unlock(pick(number)?),
                Verb::GetTree => shared::Verb::GetTree,
                Verb::Delete => shared::Verb::Delete,
                Verb::DeleteTree => shared::Verb::DeleteTree,
            };
            operations.push(KeyOperation { verb, key, value: Default::default(), flags });
        }
        Some(shared::Request::Transact(operations))
    }

    fn begin(&mut self, request: shared::Request, origin: Origin, out: &mut Out<Node>) {
        let chore = if let shared::Request::Chore(it) = &request { Some(it.clone()) } else { None };
        if chore.is_some() && self.tasks.values().any(|task| task.chore == chore) {
            return;
        }
        let (operation, step) = Operation::begin_with(request, self.max_batch, self.mutant);
        self.take_step(Task { operation, origin, chore, paused: None }, step, out);
    }

    fn advance(&mut self, count: u32, answer: Answer, out: &mut Out<Node>) {
        let Some(mut task) = self.tasks.remove(&count) else { return };
        out.cancel(Timer::Call(count));
        let step = task.operation.advance(answer);
        self.take_step(task, step, out);
    }

    fn take_step(&mut self, task: Task, step: Step, out: &mut Out<Node>) {
        match (step, task.origin) {
            (Step::Call(pause, call), _) => {
                self.last_count += 1;
                self.tasks.insert(self.last_count, Task { paused: Some(call), ..task });
                if pause.is_zero() {
                    self.send_or_time_out(self.last_count, out);
                } else {
                    out.set(Timer::Call(self.last_count), pause..pause * 2);
                }
            }
            (Step::Reply(_, reply), Origin::Client(call)) => {
                if let Reply::Results(entries) = &reply {
                    self.seen.extend(entries.iter().map(|it| (it.key.clone(), it.modified)));
                }
                out.indicate(Indication::Reply(call, reply));
            }
            (Step::Reply(..) | Step::Fail(_), _) => {}
        }
    }

    fn send_or_time_out(&mut self, count: u32, out: &mut Out<Node>) {
        let Some(task) = self.tasks.get_mut(&count) else { return };
        let Some(call) = task.paused.take() else {
            return self.advance(count, Answer::Failed("timeout".into()), out);
        };
        out.send_durable(STORE, Message::Call((self.starts, count), task.origin, call));
        out.set(Timer::Call(count), TIMEOUT..TIMEOUT);
    }

    fn follow(&mut self, out: &mut Out<Node>) {
        self.follow.0 += 1;
        out.send_durable(STORE, Message::Follow((self.starts, self.follow.0), self.follow.1));
        out.set(Timer::Follow, TIMEOUT..TIMEOUT);
    }

    fn input(&mut self, input: Input, out: &mut Out<Node>) {
        self.run(out, |agent, out| agent.request(input, out));
    }

    fn run(&mut self, out: &mut Out<Node>, handler: impl FnOnce(&mut Agent, &mut Out<Agent>)) {
        let lift = (|it: Never| match it {}, Timer::Agent, |it: Never| match it {});
        for output in out.run_child(lift, |out| handler(&mut self.agent, out)) {
            match output {
                Output::Packet(to, messages) => out.send(node(to), Message::Packet(messages)),
                Output::Exchange(to) => {
                    let to = node(to.parse().expect("The lab has no names of hosts."));
                    out.send(to, Message::Push(self.agent.gossip().list()));
                }
                Output::Store(request) => {
                    let response = match request {
                        StoreRequest::Claim => StoreResponse::Claimed(1, Vec::new()),
                        StoreRequest::Follow(None) => StoreResponse::Snapshot(1, Vec::new()),
                        StoreRequest::Follow(Some(_)) => continue,
                        _ => StoreResponse::Written(1),
                    };
                    self.input(Input::Store(response), out);
                }
                Output::Chore(chore) => {
                    let is_conviction = matches!(chore, Chore::Convict { .. });
                    let origin = if is_conviction { Origin::Conviction } else { Origin::Chore };
                    self.begin(shared::Request::Chore(chore), origin, out);
                }
                _ => {}
            }
        }
    }
}
