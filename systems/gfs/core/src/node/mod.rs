//! The process of one node: a replica of the master, a chunkserver and a client.
//!
//! Work on files and the transfer of bytes leave the process as notices, and their results come
//! back as calls. The program gives them to threads, and the lab to a simulated disk and network.

#[cfg(feature = "lab")]
pub(crate) mod checks;
mod interface;
pub(crate) mod log;
mod routes;
mod serving;
mod worker;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use model::order::Order;
use model::{NodeId, Out, Process};
use replica::workers::{HasWorkers, Outbox, Role, RoleMessage, RoleTimer, is_worker};
use replica::{Membership, Operation, Replicated, ReplicatedCommand, ReplicatedQuery};
use served::{Input, Output};

use crate::agent::Agent;
use crate::chunkserver::Chunkserver;
use crate::effects::{Asker, Context, Effect};
use crate::master::Master;
use crate::message::{self, Bulk, Cargo, Leg, Purpose, ToAgent};
use crate::metadata::{Applied, Command, Metadata};
use crate::mutant::Mutant;
use crate::readiness::Readiness;
use crate::settings::{Settings, Ticks};
#[cfg(feature = "lab")]
use crate::witness::Cause;
pub use interface::{Call, Message, ReplicaOperation, Reply, Timer};
use worker::Worker;

/// A command in the order below a node.
pub type Ordered = replica::Command<ReplicatedCommand<Command>>;

/// The replica below a node.
pub type Member<O> = Membership<O, Replicated<Metadata>>;

/// A node of GFS, over the order `O`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node<O: Order<Command = Ordered>> {
    pub(crate) role: Role<O, Metadata>,
    worker: Option<Box<Worker>>,
    pub(crate) roles: Roles,
    settings: Settings,
    /// The number that it has drawn at its start.
    boot: u32,
    pub(crate) now: Ticks,
    leader: Option<NodeId>,
    /// The calls to the replica that have no reply, by number.
    pending: BTreeMap<u64, Asker>,
    last_call: u64,
    /// The replies to snapshots that wait for the end of leases, by the number of their call.
    held: BTreeMap<u64, Applied>,
    outbox: Outbox<Outgoing>,
    routes: routes::Routes,
    pub(crate) mutant: Option<Mutant>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Roles {
    /// The master, while this node leads and its epoch is the last one.
    pub master: Option<Master>,
    pub chunkserver: Chunkserver,
    pub agent: Agent,
    pub readiness: Readiness,
    /// The checks of its steps, in the simulator.
    #[cfg(feature = "lab")]
    pub witness: Option<Box<checks::Witness>>,
}

/// A message that waits for a connection from or to a worker.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Outgoing {
    Control(message::Message),
    Bytes(Bulk),
    Routed(Leg, Cargo),
}

type Effects = VecDeque<Effect>;

impl<O: Order<Command = Ordered>> Node<O> {
    /// Creates a node whose replica has not started.
    pub fn new(member: Member<O>, settings: Settings, mutant: Option<Mutant>) -> Self {
        Node::with_role(Role::seated(member), settings, mutant)
    }

    /// Creates a node with a seat, or a worker: a chunkserver and a client without a replica.
    pub fn with_role(role: Role<O, Metadata>, settings: Settings, mutant: Option<Mutant>) -> Self {
        let (roles, pending, held, leader, outbox) = Default::default();
        Node {
            worker: role.member().is_none().then(|| Box::new(Worker::new())),
            role: role.with_interval(settings.tick * settings.retry as u32),
            roles,
            settings,
            boot: 0,
            now: 0,
            leader,
            pending,
            last_call: 0,
            held,
            outbox,
            routes: routes::Routes::new(),
            mutant,
        }
    }

    /// Returns the member below, for a takeover before the node starts.
    ///
    /// # Panics
    /// Panics if this node is a worker.
    pub fn member_mut(&mut self) -> &mut Member<O> {
        self.role.member_mut().expect("A worker takes nothing over.")
    }

    /// Returns this node's replica of the master's state. That of a worker has no files.
    pub fn metadata(&self) -> &Metadata {
        metadata(&self.role, &self.worker)
    }

    /// Runs a handler of the roles, and collects its effects.
    fn step(
        &mut self,
        effects: &mut Effects,
        out: &Out<Self>,
        run: impl FnOnce(&mut Roles, &mut Context<'_>),
    ) {
        let mut cx = Context {
            me: self.role.id(),
            boot: self.boot,
            now: self.now,
            time_of_day: out.time_of_day().0 / 1_000_000,
            leader: self.leader,
            settings: &self.settings,
            metadata: metadata(&self.role, &self.worker),
            members: self.role.member().and_then(Member::directory),
            mutant: self.mutant,
            effects,
        };
        #[cfg(feature = "lab")]
        let earlier = cx.effects.len();
        run(&mut self.roles, &mut cx);
        #[cfg(feature = "lab")]
        self.roles.review(earlier, &cx);
    }

    /// Runs a handler of the roles, and carries out its effects.
    fn with_roles(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut Roles, &mut Context<'_>)) {
        let mut effects = Effects::new();
        self.step(&mut effects, out, run);
        self.carry_out(effects, out);
    }

    /// Carries out effects, and those that they cause. The roles of one node call each other here.
    fn carry_out(&mut self, mut effects: Effects, out: &mut Out<Self>) {
        let me = self.role.id();
        while let Some(effect) = effects.pop_front() {
            let effects = &mut effects;
            match effect {
                Effect::Send(to, message) if to == me => {
                    self.step(effects, out, |roles, cx| roles.message(me, message, cx));
                }
                Effect::SendBulk(to, bulk) if to == me => {
                    self.step(effects, out, |roles, cx| roles.receive(me, bulk, cx));
                }
                Effect::Send(to, message) => self.route(to, Outgoing::Control(message), out),
                Effect::SendBulk(to, bulk) => self.route(to, Outgoing::Bytes(bulk), out),
                Effect::Run(id, job) => out.indicate(Output::Notice(Reply::Run(id, job))),
                Effect::Finish(ticket, result) => {
                    out.indicate(Output::Notice(Reply::Done(ticket, result)));
                }
                Effect::SlowDisk(is_slow) => out.indicate(Output::Notice(Reply::SlowDisk(is_slow))),
                Effect::Warn(event, text) => {
                    out.indicate(Output::Warning { event: event.into(), text });
                }
                Effect::Propose(asker, command) => {
                    let update = Operation::Update(ReplicatedCommand::Machine(command));
                    self.call(asker, update, effects, out);
                }
                Effect::Ask(asker, query) => {
                    self.call(
                        asker,
                        Operation::Read(ReplicatedQuery::Machine(query)),
                        effects,
                        out,
                    );
                }
            }
        }
    }

    fn send(&mut self, to: NodeId, message: Outgoing, out: &mut Out<Self>) {
        match message {
            message if !self.role.reach(to) => self.outbox.hold(to, message),
            // Messages about chunks report only what a job has synced, or what the log has.
            Outgoing::Control(message) => out.send(to, Message::Chunks(message)),
            Outgoing::Bytes(bulk) => out.indicate(Output::Notice(Reply::Send(to, bulk))),
            Outgoing::Routed(leg, cargo) => out.send(to, Message::Routed(leg, Box::new(cargo))),
        }
    }

    fn take_chunks(&mut self, from: NodeId, message: message::Message, out: &mut Out<Self>) {
        match (message, &mut self.worker) {
            (message::Message::Agent(_, ToAgent::Restarts(all)), Some(worker)) => {
                worker.metadata.table.raise_restarts(&all);
            }
            (message, _) => self.with_roles(out, |roles, cx| roles.message(from, message, cx)),
        }
    }

    /// Returns whether a sender has the number of a worker that has not joined. Its connection may
    /// lack any proof. A worker that has just joined retries, and only a seat has the registry.
    fn is_stranger(&self, from: NodeId) -> bool {
        is_worker(from) && self.worker.is_none() && !self.metadata().workers().admits(from)
    }

    fn take_call(&mut self, id: u64, call: Call, out: &mut Out<Self>) {
        #[cfg(feature = "lab")]
        self.roles.note_call(&call);
        match call {
            Call::Master(operation) => {
                let mut effects = Effects::new();
                self.call(Asker::Caller(id), operation, &mut effects, out);
                return self.carry_out(effects, out);
            }
            Call::Start(ticket, task) => {
                self.with_roles(out, |roles, cx| roles.agent.start(ticket, task, cx));
            }
            Call::Finished(job, result) => {
                self.with_roles(out, |roles, cx| roles.chunkserver.finish(job, result, cx));
            }
            Call::Received(from, _) if self.is_stranger(from) => {}
            Call::Received(from, bulk) => self.take_bulk(from, bulk, out),
            Call::SlowDisk(is_slow) => self.roles.chunkserver.speed.is_log_slow = is_slow,
            Call::LinkStalled(to) => self.report_stalled_link(to, out),
            Call::SyncTime(time) => self.roles.chunkserver.speed.sync_time = time,
        }
        out.indicate(Output::Reply { id, reply: Reply::Accepted });
    }

    fn tick(&mut self, out: &mut Out<Self>) {
        self.now += 1;
        out.set(Timer::Tick, self.settings.tick..self.settings.tick);
        // This comes first, so that a command of this tick for which nobody waits reaches the log.
        self.drop_abandoned_calls(0, out);
        let mut effects = Effects::new();
        self.campaign(&mut effects);
        self.catch_up(&mut effects);
        self.tick_worker(&mut effects, out);
        if self.now.is_multiple_of(self.settings.retry) {
            self.outbox.expire();
            self.probe_routes(out);
        }
        self.step(&mut effects, out, Roles::tick);
        self.carry_out(effects, out);
    }
}

/// Returns [`Node::metadata`], and borrows only the two fields that it needs.
fn metadata<'a, O: Order<Command = Ordered>>(
    role: &'a Role<O, Metadata>,
    worker: &'a Option<Box<Worker>>,
) -> &'a Metadata {
    match (role.member(), worker) {
        (Some(member), _) => member.machine().inner(),
        (None, worker) => &worker.as_ref().expect("A node without a seat is a worker.").metadata,
    }
}

impl Roles {
    pub fn tick(&mut self, cx: &mut Context<'_>) {
        self.chunkserver.tick(cx);
        self.readiness.advance(&self.chunkserver, cx);
        self.agent.tick(cx);
        self.master.iter_mut().for_each(|master| master.tick(cx));
    }

    pub fn message(&mut self, from: NodeId, message: message::Message, cx: &mut Context<'_>) {
        #[cfg(feature = "lab")]
        self.note_cause(|| Cause::Message(from, message.clone()));
        match (message, &mut self.master) {
            (message::Message::Master(message), Some(master)) => master.message(from, message, cx),
            (message::Message::Master(_), None) => {}
            (message::Message::Chunkserver(it), _) => self.chunkserver.message(from, it, cx),
            (message::Message::Agent(attempt, it), _) if self.readiness.awaits(attempt, cx) => {
                self.readiness.answer(it, cx);
            }
            (message::Message::Agent(attempt, it), _) => self.agent.answer(attempt, it, cx),
        }
    }

    pub fn receive(
        &mut self,
        from: NodeId,
        Bulk { attempt, purpose, data }: Bulk,
        cx: &mut Context<'_>,
    ) {
        #[cfg(feature = "lab")]
        self.note_cause(|| {
            Cause::Bulk(from, Bulk { attempt, purpose: purpose.clone(), data: data.clone() })
        });
        match purpose {
            Purpose::Push(route) => self.chunkserver.push(attempt, &route, data, cx),
            Purpose::Read(result) => {
                self.agent.piece(from, attempt, result.map(|it| (it, data)), cx)
            }
            Purpose::Copy(chunk, result) => {
                self.chunkserver.receive(attempt, chunk, result.map(|()| data), cx);
            }
            // No node relays bytes twice.
            Purpose::Relayed(..) => {}
        }
    }
}

impl<O: Order<Command = Ordered>> Process for Node<O> {
    type Request = Input<Call>;
    type Indication = Output<Reply>;
    type Message = Message<<Member<O> as Process>::Message>;
    type Timer = Timer<O::Timer>;
    type Record = <Member<O> as Process>::Record;

    fn recover(&mut self, record: Self::Record) {
        self.role.recover(record);
    }

    fn records(&self) -> Vec<Self::Record> {
        self.role.records()
    }

    fn summary(&self) -> Vec<Self::Record> {
        self.role.summary()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        self.role.check_disk(&disk.role)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.boot = out.choose(u32::MAX);
        out.set(Timer::Tick, self.settings.tick..self.settings.tick);
        self.with_roles(out, |roles, cx| roles.chunkserver.start(cx));
        self.with_member(out, Role::start);
    }

    fn request(&mut self, input: Input<Call>, out: &mut Out<Self>) {
        let input = match input {
            Input::Call { id, call } => return self.take_call(id, call, out),
            Input::Forget { before } => return self.drop_abandoned_calls(before, out),
            Input::Connection(news) => Input::Connection(news),
            Input::Transfer(member) => Input::Transfer(member),
            Input::Stop => Input::Stop,
        };
        self.with_member(out, |member, out| member.request(input, out));
        for (to, message) in self.outbox.release(|to| self.role.reach(to)) {
            self.send(to, message, out);
        }
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        if self.is_stranger(from) {
            return;
        }
        self.hear(from);
        let message = match message {
            Message::Member(message) => RoleMessage::Member(message),
            Message::Workers(message) => RoleMessage::Workers(*message),
            Message::Chunks(message) => return self.take_chunks(from, message, out),
            Message::Routed(leg, cargo) => return self.take_routed(from, leg, *cargo, out),
        };
        self.with_member(out, |member, out| member.message(from, message, out));
    }

    fn timer(&mut self, timer: Self::Timer, out: &mut Out<Self>) {
        let timer = match timer {
            Timer::Member(timer) => RoleTimer::Member(timer),
            Timer::Leases => RoleTimer::Tick,
            Timer::Tick => return self.tick(out),
        };
        self.with_member(out, |member, out| member.timer(timer, out));
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.with_member(out, Role::flush);
        self.release_held(out);
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        let (Some(member), Message::Member(message)) = (self.role.member(), message) else {
            return false;
        };
        member.sends_early(to, message)
    }
}
