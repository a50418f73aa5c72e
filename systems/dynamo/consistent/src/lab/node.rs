//! A server with the threads of a served node, and with deliberate bugs around it.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::convert::identity;
use std::fmt::{self, Display};
use std::time::Duration;

use dynamo_types::channels::Notice;
use dynamo_types::eviction::Policy;
use model::order::Order;
use model::{Event, Moment, NodeId, Out, Process, Protocol, named};
use protocols_order::raft::Raft;
use replica::{Machine, Message, Operation, ReplicatedCommand};
use serde::{Deserialize, Serialize};
use served::{Connection, Input, Output, Served, Work};

use super::audit::Audit;
use super::calls::Calls;
use super::checkpoints::CheckpointedLog;
use super::inspection::ExpiredKey;
use super::readings::Readings;
use super::wall_clock::WallClock;
use super::{engine, inspection};
use crate::keyspace::Name;
use crate::machine::{Change, Entry};
use crate::{
    Answer, Batch, Call, Command, Member, Ordered, Query, Response, Server, Settings, Stamp,
    is_read,
};

/// The served process.
pub(super) type Inner = Server<Raft<Ordered>>;

const NANOS_PER_MILLI: u64 = 1_000_000;

/// The most ticks that a server counts for each timer, on average. It renews its subscriptions
/// every 20 ticks, so a higher rate would fill the log with renewals.
const MAX_TICK_RATE: u32 = 10;

named! {
    /// The deliberate bugs of a node.
    pub enum Mutant {
        /// A read does not wait for the leader's commit index.
        LocalReads,
        /// A read decides by the clock of its own node that a key has expired.
        LocalExpiry,
        /// The leader keeps the time with which a follower has stamped its entry.
        FollowerStamps,
        /// A rehearsal that arrives again counts for the scripts that are in the queue now.
        StaleRehearsal,
        /// `WATCH` does not notice a key that was created and deleted again.
        NoTombstones,
        /// A blocked client waits although its key has changed since its last attempt.
        LostWakeup,
        /// Subscribers stay connected when their node receives a whole state.
        HidesGap,
    }
}

/// A simulated node of the consistent mode.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node {
    pub(super) server: Inner,
    pub(super) log: CheckpointedLog,
    pub(super) max_bytes: u64,
    pub(super) policy: Policy,
    pub(super) ticks_at_once: u32,
    tick_timers: u32,
    /// The longest time that a thread takes for its work, or 0 if the node has no threads.
    work_time: Duration,
    /// For each work that a thread has, the server before it gave that work away. Work itself can
    /// be neither cloned nor compared, so it is taken again from there.
    lenders: VecDeque<Inner>,
    /// Whether the server has asked for time to work since it last had no work.
    is_work_due: bool,
    /// The milliseconds since 1970 at the last flush.
    pub(super) now: u64,
    pub(super) clock: WallClock,
    /// The nodes whose clocks it reads.
    pub(super) peers: Vec<NodeId>,
    calls: Calls,
    pub(super) readings: Readings,
    pub(super) audit: Option<Box<Audit>>,
    /// The events since its start.
    pub(super) steps: u64,
    /// Whether the event that it handles is a part of a state.
    receives_state: bool,
    /// The first check of its own steps that has failed, as a clause.
    pub(super) violation: Option<String>,
    /// The keys that had expired at the last flush.
    pub(super) expired: Vec<ExpiredKey>,
    /// An expired key that has come back.
    pub(super) revived: Option<Name>,
    mutant: Option<Mutant>,
    /// The reads without a reply, for [`Mutant::LocalExpiry`].
    reads: BTreeMap<u64, Batch>,
    /// The result of the last rehearsal, for [`Mutant::StaleRehearsal`].
    last_rehearsal: Option<Command>,
}

/// A timer of a simulated node.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    Server(<Inner as Process>::Timer),
    /// A thread has finished the oldest work.
    Work,
    /// The time of day makes a step.
    Step,
}

impl Process for Node {
    type Request = Input<Call>;
    type Indication = Output<Response>;
    type Message = <Inner as Process>::Message;
    type Timer = Timer;
    type Record = <Inner as Process>::Record;

    fn recover(&mut self, record: Self::Record) {
        self.server.recover(record);
    }

    fn records(&self) -> Vec<Self::Record> {
        self.server.records()
    }

    fn summary(&self) -> Vec<Self::Record> {
        self.server.summary()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        self.server.check_disk(&disk.server)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.check_rules(out.now(), false, || Some(Event::Start));
        self.with_server(out, Inner::start);
        if !self.peers.is_empty() {
            self.request(Input::Connection(Connection::Connected(self.peers.clone())), out);
        }
        self.await_step(out);
    }

    fn request(&mut self, mut input: Input<Call>, out: &mut Out<Self>) {
        self.check_rules(out.now(), false, || inspection::request_for(&input));
        if let Input::Call { id, call } = &mut input
            && let Some(reply) = self.mutate_call(*id, call, out)
        {
            return out.indicate(Output::Reply { id: *id, reply });
        }
        // The checks see the mutated call, so that the clients must catch a lost wakeup.
        self.calls.note_input(&input);
        let mut read_keys = Vec::new();
        let mut accepted = None;
        if let Input::Call { id, call: Call::Execute(batch) } = &input {
            read_keys = self.keys_to_note(batch);
            accepted = Some(*id);
        }
        self.with_server(out, |server, out| server.request(input, out));
        if !read_keys.into_iter().all(|place| self.server.has_noted_read(place)) {
            self.note(Err("a read does not count as a use of its key".into()));
        }
        if accepted.is_some_and(|id| !self.calls.is_open(id)) {
            self.note(Err("it answers a batch without its replica".into()));
        }
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        if let Message::Forward(commands) = &message
            && self.readings.take(from, commands, out.now())
        {
            self.clock.note_answer(from);
        }
        self.receives_state = matches!(message, Message::State(_));
        let is_transfer = self.receives_state
            || matches!(message, Message::OfferState { .. } | Message::FetchState { .. });
        self.check_rules(out.now(), is_transfer, || inspection::message_for(from, &message));
        let identity =
            if let Message::Introduce { identity } = message { Some(identity) } else { None };
        let last_slot = self.server.member().replica().order().last_slot();
        let stamp = matches!(message, Message::Forward(_)).then(|| self.stamp(out));
        let mut time = self.clock.show(out.time_of_day());
        if self.mutant == Some(Mutant::FollowerStamps)
            && let Message::Forward(commands) = &message
            && let Some(ReplicatedCommand::Machine(Command::Change(entry))) =
                commands.first().map(|command| &command.body)
        {
            time = Moment(entry.stamp.now * NANOS_PER_MILLI);
        }
        self.with_server(out, |server, out| {
            out.set_time_of_day(time);
            server.message(from, message, out);
        });
        self.receives_state = false;
        if let Some(stamp) = stamp {
            self.check_stamps(from, last_slot, stamp);
        }
        if let Some(identity) = identity {
            self.check_impostor(from, identity);
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        if let Some(event) = inspection::timer_for(&timer) {
            let is_rare = event == Event::Timer(replica::Timer::Retry);
            self.check_rules(out.now(), is_rare, || Some(event));
        }
        match timer {
            Timer::Server(crate::Timer::Tick) => self.count_ticks(out),
            Timer::Server(timer) if self.has_threads() && Inner::is_work_timer(&timer) => {
                self.is_work_due = true;
            }
            Timer::Server(timer) => self.with_server(out, |server, out| server.timer(timer, out)),
            Timer::Work => self.finish_work(out),
            Timer::Step => {
                self.clock.step(out);
                self.await_step(out);
            }
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.now = self.millis(out);
        self.check_clocks(out);
        if self.mutant == Some(Mutant::StaleRehearsal) {
            self.repeat_rehearsal(out);
        }
        self.check_rules(out.now(), false, || Some(Event::Flush));
        let store = self.server.store();
        let ticket = if self.leads() && !store.is_following() { store.next_ticket() } else { 0 };
        self.with_server(out, Inner::flush);
        if self.server.awaits_eviction_before(ticket) {
            self.note(Err("it counts on an eviction that has left the queue".into()));
        }
        let result = self.calls.check_server(&self.server);
        self.note(result);
        self.review_expired_keys();
        self.log.checkpoint(&self.server);
        if self.has_threads() {
            self.lend_work(out);
        }
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        self.server.sends_early(to, message)
    }
}

impl Node {
    pub(super) fn new(
        member: Member<Raft<Ordered>>,
        settings: Settings,
        work_time: Duration,
        mutant: Option<Mutant>,
    ) -> Node {
        let max_bytes = settings.max_bytes;
        let policy = settings.eviction;
        let server = Server::new(member, settings);
        Node {
            log: CheckpointedLog::new(server.clone()),
            server,
            max_bytes,
            policy,
            ticks_at_once: 1,
            tick_timers: 0,
            work_time,
            lenders: VecDeque::new(),
            is_work_due: false,
            now: 0,
            clock: WallClock::default(),
            peers: Vec::new(),
            calls: Calls::default(),
            readings: Readings::default(),
            audit: None,
            steps: 0,
            receives_state: false,
            violation: None,
            expired: Vec::new(),
            revived: None,
            mutant,
            reads: BTreeMap::new(),
            last_rehearsal: None,
        }
    }

    pub(super) fn leads(&self) -> bool {
        self.server.member().epoch().is_some_and(|epoch| epoch.leads)
    }

    pub(super) fn is_learner(&self) -> bool {
        let member = self.server.member();
        member.directory().and_then(|it| it.get(member.id())).is_some_and(|it| it.is_learner)
    }

    pub(super) fn has_lent_work(&self) -> bool {
        !self.lenders.is_empty()
    }

    fn has_threads(&self) -> bool {
        !self.work_time.is_zero()
    }

    /// Returns the milliseconds since 1970 by which the server goes.
    fn millis(&self, out: &Out<Node>) -> u64 {
        self.server.millis_at(self.clock.show(out.time_of_day()), out.now())
    }

    fn await_step(&self, out: &mut Out<Self>) {
        if let Some(pause) = self.clock.pause(out) {
            out.set(Timer::Step, pause);
        }
    }

    /// Returns the stamp that it must give an entry.
    fn stamp(&self, out: &Out<Node>) -> Stamp {
        let own = self.clock.show(out.time_of_day());
        Stamp { now: self.readings.millis(own, out.now()), is_full: self.is_full() }
    }

    /// Lets the server count the ticks of one timer.
    fn count_ticks(&mut self, out: &mut Out<Self>) {
        self.tick_timers += 1;
        let is_due = self.tick_timers.is_multiple_of(self.ticks_at_once.div_ceil(MAX_TICK_RATE));
        // Each tick may ask for a clock, and nodes at rest must send few messages.
        let has_had_subscribers = !self.server.store().keyspace().channels.nodes.is_empty();
        let ticks = if is_due && has_had_subscribers { self.ticks_at_once } else { 1 };
        (0..ticks).for_each(|_| self.tick(out));
    }

    fn tick(&mut self, out: &mut Out<Self>) {
        let silent = self.calls.tick(&self.server, self.leads());
        let calls = self.server.count_channel_calls();
        self.with_server(out, |server, out| server.timer(crate::Timer::Tick, out));
        if self.server.count_channel_calls() != calls + silent {
            self.note(Err("it does not dismiss exactly the nodes that are silent".into()));
        }
    }

    fn with_server(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut Inner, &mut Out<Inner>)) {
        let (round, _) = self.server.last_eviction();
        let bytes = self.server.store().data_bytes();
        let slot = self.server.member().replica().applied();
        let log = RefCell::new(&mut self.log);
        let save = |record: <Inner as Process>::Record| {
            log.borrow_mut().append(record.clone());
            record
        };
        let time = self.clock.show(out.time_of_day());
        let mut outputs = out.run_child((identity, Timer::Server, save), |child| {
            child.set_time_of_day(time);
            run(&mut self.server, child);
        });
        self.check_eviction(round, bytes);
        self.audit();
        let result = self.readings.check_sent(time, out);
        self.note(result);
        let has_new_state = self.receives_state && self.server.member().replica().applied() > slot;
        let result = self.calls.check_gap(&outputs, &self.server, has_new_state);
        self.note(result);
        // This mutant acts after the check above, so that the subscribers must catch it.
        if self.mutant == Some(Mutant::HidesGap) {
            outputs.retain(|output| *output != Output::Notice(Response::Notice(Notice::Gap)));
        }
        for mut output in outputs {
            let result = self.calls.check_output(&output, &self.server, has_new_state);
            self.note(result);
            if let Output::Reply { id, reply } = &mut output
                && let Some(batch) = self.reads.remove(id)
            {
                *reply = self.read_locally(batch, self.millis(out));
            }
            out.indicate(output);
        }
    }

    fn lend_work(&mut self, out: &mut Out<Self>) {
        while self.may_have_work() {
            let lender = self.server.clone();
            if self.server.take_work(true).is_none() {
                self.is_work_due = false;
                return;
            }
            if self.lenders.is_empty() {
                out.set(Timer::Work, Duration::ZERO..self.work_time);
            }
            self.lenders.push_back(lender);
        }
    }

    /// Returns `false` if the server certainly has no work, so that few steps pay for a clone.
    fn may_have_work(&self) -> bool {
        let replica = self.server.member().replica();
        self.is_work_due
            || replica.delivered() > replica.applied()
            || self.server.store().needs_rehearsal()
    }

    fn finish_work(&mut self, out: &mut Out<Self>) {
        let Some(mut lender) = self.lenders.pop_front() else { return };
        let mut work = lender.take_work(true).expect("An equal server has equal work.");
        work.run();
        self.with_server(out, |server, out| drop(server.finish_work(work, out)));
        if !self.lenders.is_empty() {
            out.set(Timer::Work, Duration::ZERO..self.work_time);
        }
    }

    /// Applies the mutant to a call. Returns the response if the server must not get that call.
    fn mutate_call(&mut self, id: u64, call: &mut Call, out: &Out<Self>) -> Option<Response> {
        match (self.mutant?, call) {
            (Mutant::LocalReads, Call::Execute(batch)) if is_query(batch) => {
                let query = Query { batch: batch.clone(), now: self.millis(out), seed: 0 };
                if let Answer::Outcome(outcome) = self.server.store().query(&query) {
                    return Some(Response::Outcome(outcome));
                }
            }
            (Mutant::LocalExpiry, Call::Execute(batch)) if is_query(batch) => {
                self.reads.insert(id, batch.clone());
            }
            (Mutant::NoTombstones, Call::Execute(batch)) => {
                batch.watches.iter_mut().for_each(|watch| watch.since = u64::MAX);
            }
            (Mutant::LostWakeup, Call::Wait { since, .. }) => *since = u64::MAX,
            _ => {}
        }
        None
    }

    /// Proposes the last rehearsal again once the queue has moved on, as if it were a new one.
    fn repeat_rehearsal(&mut self, out: &mut Out<Self>) {
        let store = self.server.store();
        if !store.needs_rehearsal() || !self.leads() {
            return;
        }
        let engine = engine::of(self.server.member().id());
        let last = self.last_rehearsal.replace(store.rehearsal(engine, self.now).run());
        if let Some(Command::Rehearsed { first, performances }) = last
            && first != store.next_ticket()
        {
            let command = Command::Rehearsed { first: store.next_ticket(), performances };
            let call = Operation::Update(ReplicatedCommand::Machine(command)).into();
            let input = Input::Call { id: u64::MAX, call };
            self.calls.note_input(&input);
            self.with_server(out, |server, out| server.request(input, out));
        }
    }

    /// Executes a read as if the log had reached the time of this node.
    fn read_locally(&self, batch: Batch, now: u64) -> Response {
        let mut store = self.server.store().clone();
        let sweep = Entry { stamp: Stamp { now, is_full: false }, change: Change::Sweep };
        store.apply(Command::Change(sweep), 0);
        match store.query(&Query { batch, now: 0, seed: 0 }) {
            Answer::Outcome(outcome) => Response::Outcome(outcome),
            _ => unreachable!("A read at the time of the log is not in doubt."),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Server(timer) => write!(f, "{timer}"),
            Timer::Work => f.write_str("work"),
            Timer::Step => f.write_str("clock step"),
        }
    }
}

pub(super) fn is_query(batch: &Batch) -> bool {
    !batch.has_script() && batch.commands().all(|words| is_read(words))
}
