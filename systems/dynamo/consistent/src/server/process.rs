//! The handlers of a server: they pass events to the replica, and its results to the clients.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::convert::identity;
use core::time::Duration;

use bytes::Bytes;
use model::order::Order;
use model::{Fingerprint, NodeId, Out, Process};
use replica::{Message, Operation, ReplicatedCommand, ReplicatedQuery, ReplicatedReply};
use served::{Connection, Input, Output};

use super::audience::Audience;
use super::gathering::{Gathering, Share};
use super::interface::{Call, ReplicaOperation, Response, Timer};
use super::state::{Member, Ordered, Purpose, RehearsalPhase, Server};
use crate::batch::{Batch, Outcome};
use crate::keyspace::{Event, MAX_PREFETCHED_KEYS, Name, hashes_of, is_read};
use crate::machine::{Answer, Change, Command, Entry, Query, Rehearsal, Stamp};

/// The interval at which expired keys are deleted, as in Redis.
const TICK: Duration = Duration::from_millis(100);

/// The rounds of evictions in flight, of up to 1,024 keys each, from which a flush begins no more.
/// Choosing their victims takes about 30 ms.
const ROUNDS_OF_FLUSH: usize = 32;

/// Writes of this size begin one further round, which frees at least as much. So evictions keep up
/// with any writer, whose next write follows them in the log.
const BYTES_PER_ROUND: usize = 256 << 10;

impl<O: Order<Command = Ordered>> Process for Server<O> {
    type Request = Input<Call>;
    type Indication = Output<Response>;
    type Message = <Member<O> as Process>::Message;
    type Timer = Timer<O::Timer>;
    type Record = <Member<O> as Process>::Record;

    fn recover(&mut self, record: Self::Record) {
        self.member.recover(record);
    }

    fn records(&self) -> Vec<Self::Record> {
        self.member.records()
    }

    fn summary(&self) -> Vec<Self::Record> {
        self.member.summary()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        self.member.check_disk(&disk.member)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        out.set(Timer::Tick, TICK..TICK);
        self.audience = Audience::new(out.time_of_day().0);
        self.with_member(out, Member::start);
    }

    fn request(&mut self, input: Input<Call>, out: &mut Out<Self>) {
        let input = match input {
            Input::Call { id, call } => return self.take_call(id, call, out),
            Input::Forget { before } => {
                self.propose_gathered(out);
                Input::Forget { before: self.forget(before) }
            }
            Input::Connection(news) => {
                if let Connection::Connected(nodes) = &news {
                    self.connected.clone_from(nodes);
                    self.read_clocks(out);
                }
                Input::Connection(news)
            }
            Input::Transfer(member) => Input::Transfer(member),
            Input::Stop => {
                self.propose_gathered(out);
                Input::Stop
            }
        };
        self.with_member(out, |member, out| member.request(input, out));
    }

    fn message(&mut self, from: NodeId, mut message: Self::Message, out: &mut Out<Self>) {
        // Only the leader's clock and limit count, so one fast follower ends no lock.
        if let Message::Forward(commands) = &mut message {
            if self.take_clock_message(from, commands, out) {
                return;
            }
            let stamp = self.stamp(out);
            let mut bytes = 0;
            for command in commands {
                if let ReplicatedCommand::Machine(Command::Change(entry)) = &mut command.body {
                    entry.stamp = stamp;
                    bytes += entry.bytes();
                }
            }
            self.evict(bytes.div_ceil(BYTES_PER_ROUND), out);
        }
        self.with_member(out, |member, out| member.message(from, message, out));
    }

    fn timer(&mut self, timer: Self::Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Member(timer) => self.with_member(out, |member, out| member.timer(timer, out)),
            Timer::Tick => {
                out.set(Timer::Tick, TICK..TICK);
                wake(self.waits.tick(), out);
                self.read_clocks(out);
                self.sweep(out);
                self.tick_channels(out);
                self.log_reads(out);
            }
            Timer::Rehearse => {
                if let Some(rehearsal) = self.begin_rehearsal(self.millis(out)) {
                    self.finish_rehearsal(rehearsal.run(), out);
                }
            }
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.prefetch_reads();
        self.propose_gathered(out);
        self.announce(out);
        self.evict(ROUNDS_OF_FLUSH.saturating_sub(self.evictions.rounds_in_flight()), out);
        self.with_member(out, Member::flush);
        self.peak_data_bytes = self.peak_data_bytes.max(self.store().data_bytes());
        self.now = self.millis(out);
        if self.rehearsal == RehearsalPhase::Idle && self.leads() && self.store().needs_rehearsal()
        {
            self.rehearsal = RehearsalPhase::Due;
            out.set(Timer::Rehearse, Duration::ZERO..Duration::ZERO);
        }
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        self.member.sends_early(to, message)
    }
}

impl<O: Order<Command = Ordered>> Server<O> {
    fn take_call(&mut self, id: u64, call: Call, out: &mut Out<Self>) {
        if let Call::Execute(batch) = &call
            && self.settings.eviction.tracks_usage()
        {
            self.reads.note(batch);
            if self.reads.is_enough_for_entry(&self.store().keyspace().limits) {
                self.log_reads(out);
            }
        }
        match call {
            Call::Execute(batch) if is_query(&batch) && !self.awaits_upgrade(&batch) => {
                let room = MAX_PREFETCHED_KEYS - self.wanted_keys.len();
                let keys = hashes_of(&batch).map(|hash| (batch.database, hash));
                self.wanted_keys.extend(keys.take(room));
                let now = self.millis(out);
                let query = Query { batch, now, seed: Fingerprint::of(&(id, now)) };
                self.call(
                    Purpose::Batch(id),
                    Operation::Read(ReplicatedQuery::Machine(query)),
                    out,
                );
            }
            Call::Execute(batch) => self.gather(id, batch, out),
            Call::Wait { database, name, since } => self.wait(id, database, name, since, out),
            Call::Subscribe(counts) => self.audience.change(id, counts),
            Call::Census => {
                out.indicate(Output::Reply { id, reply: Response::Census(self.store().census()) });
            }
            Call::Snapshot => {
                let reply = Response::Snapshot(Box::new(self.store().clone()));
                out.indicate(Output::Reply { id, reply });
            }
            Call::Capture => {
                let reply = Response::Capture(Box::new(self.member.replica().capture()));
                out.indicate(Output::Reply { id, reply });
            }
            Call::Members(operation) => self.call(Purpose::Members(id), *operation, out),
        }
    }

    /// Prepares the searches of all new reads together. Each runs alone, after the read index.
    fn prefetch_reads(&mut self) {
        for keys in self.wanted_keys.chunk_by(|(one, _), (other, _)| one == other) {
            if let [(database, _), _, ..] = keys {
                self.store().keyspace().prefetch(*database, keys.iter().map(|(_, hash)| *hash));
            }
        }
        self.wanted_keys.clear();
    }

    /// Proposes the batch of a call, now or with others. Their entries keep their order.
    fn gather(&mut self, id: u64, batch: Batch, out: &mut Out<Self>) {
        let refused = match &mut self.gathering {
            Some(gathering) => gathering.add(id, batch).err(),
            None => Some(batch),
        };
        let Some(batch) = refused else { return };
        self.propose_gathered(out);
        match Gathering::begin(id, batch) {
            Ok(gathering) => self.gathering = Some(gathering),
            Err(batch) => self.propose_batch(id, batch.into(), out),
        }
    }

    fn propose_gathered(&mut self, out: &mut Out<Self>) {
        let Some(gathering) = self.gathering.take() else { return };
        let entry = gathering.finish(self.store().keyspace().clock.writes);
        let id = entry.last_call();
        let batch = entry.batch.clone();
        if entry.calls().len() > 1 {
            self.shared.insert(id, entry);
        }
        self.propose_batch(id, batch, out);
    }

    fn propose_batch(&mut self, id: u64, batch: Arc<Batch>, out: &mut Out<Self>) {
        self.evict(batch.bytes().div_ceil(BYTES_PER_ROUND), out);
        self.propose(Purpose::Batch(id), self.change_of(batch), out);
    }

    /// Replies to a call, and to those that have shared its entry.
    fn reply(
        &mut self,
        id: u64,
        outcome: Outcome,
        follow_ups: &mut Vec<FollowUp>,
        out: &mut Out<Self>,
    ) {
        let Some(entry) = self.shared.remove(&id) else {
            return out.indicate(Output::Reply { id, reply: Response::Outcome(outcome) });
        };
        for (id, share) in entry.split(outcome) {
            match share {
                Share::Outcome(outcome) => {
                    out.indicate(Output::Reply { id, reply: Response::Outcome(outcome) });
                }
                // Its client may have written the key again.
                Share::Left(_) if id < self.first_wanted => {}
                Share::Left(batch) => follow_ups.push(FollowUp::Log(id, batch)),
            }
        }
    }

    /// Tells a call, and those that have shared its entry, that the outcome is lost.
    fn reply_unknown(&mut self, id: u64, out: &mut Out<Self>) {
        match self.shared.remove(&id) {
            Some(entry) => entry.calls().for_each(|id| out.indicate(Output::Unknown { id })),
            None => out.indicate(Output::Unknown { id }),
        }
    }

    fn wait(&mut self, id: u64, database: u8, name: Bytes, since: u64, out: &mut Out<Self>) {
        let name = Name::new(name);
        let keyspace = self.store().keyspace();
        let swapped = keyspace.clock.swapped.get(usize::from(database));
        if swapped.is_some_and(|it| *it <= since && keyspace.last_write(database, &name) <= since) {
            self.waits.add(name.hash, id);
        } else {
            wake([id], out);
        }
    }

    /// Returns whether it refuses the writes that add data.
    pub(super) fn is_full(&self) -> bool {
        self.store().data_bytes() >= self.settings.max_bytes
            && (self.store().is_following()
                || self.store().keyspace().count_evictable(self.settings.eviction) == 0)
    }

    fn stamp(&self, out: &Out<Self>) -> Stamp {
        Stamp { now: self.clock_millis(out.time_of_day(), out.now()), is_full: self.is_full() }
    }

    pub(super) fn propose(&mut self, purpose: Purpose, change: Change, out: &mut Out<Self>) {
        let command = Command::Change(Entry { stamp: self.stamp(out), change });
        self.call(purpose, Operation::Update(ReplicatedCommand::Machine(command)), out);
    }

    /// Passes an operation to the replica.
    fn call(&mut self, purpose: Purpose, call: ReplicaOperation, out: &mut Out<Self>) {
        self.last_call += 1;
        let id = self.last_call;
        self.pending.insert(id, purpose);
        self.with_member(out, |member, out| member.request(Input::Call { id, call }, out));
    }

    /// Lets the log delete the keys that have expired, if this node leads.
    fn sweep(&mut self, out: &mut Out<Self>) {
        let is_due = self.store().needs_sweep(self.millis(out));
        if is_due && self.leads() && !self.is_sweeping {
            self.is_sweeping = true;
            self.propose(Purpose::Sweep, Change::Sweep, out);
        }
    }

    /// Lets the log evict keys in at most so many rounds, if this node leads and is full.
    fn evict(&mut self, rounds: usize, out: &mut Out<Self>) {
        if self.settings.eviction.criterion().is_none()
            || !self.leads()
            || self.store().is_following()
        {
            return;
        }
        self.evictions.end_tickets(self.store().next_ticket());
        let limit = (self.settings.eviction, self.settings.max_bytes);
        for _ in 0..rounds {
            let keyspace = self.member.machine().inner().keyspace();
            let round = self.evictions.begin_round(keyspace, limit, &self.reads, self.millis(out));
            let Some((number, victims)) = round else { return };
            self.propose(Purpose::Eviction(number), Change::Evict(victims), out);
        }
    }

    fn log_reads(&mut self, out: &mut Out<Self>) {
        let limits = self.store().keyspace().limits;
        while let Some(uses) = self.reads.begin_entry(&limits) {
            self.propose(Purpose::Uses, Change::Use(uses), out);
        }
    }

    /// Returns the rehearsal that is due, at a time in milliseconds since 1970.
    pub(super) fn begin_rehearsal(&mut self, now: u64) -> Option<Rehearsal> {
        if self.rehearsal != RehearsalPhase::Due {
            return None;
        }
        if !self.leads() || !self.store().needs_rehearsal() {
            self.rehearsal = RehearsalPhase::Idle;
            return None;
        }
        self.rehearsal = RehearsalPhase::Running;
        Some(self.store().rehearsal(self.settings.engine, now))
    }

    pub(super) fn finish_rehearsal(&mut self, result: Command, out: &mut Out<Self>) {
        assert!(self.rehearsal == RehearsalPhase::Running, "One rehearsal runs at a time.");
        self.rehearsal = RehearsalPhase::Proposed;
        self.call(Purpose::Rehearsal, Operation::Update(ReplicatedCommand::Machine(result)), out);
    }

    /// Drops the calls of clients below a number. Returns the number below which the replica must
    /// drop its own.
    fn forget(&mut self, before: u64) -> u64 {
        self.first_wanted = self.first_wanted.max(before);
        self.audience.forget(before);
        self.queued.retain(|_, call| *call >= before);
        self.shared.retain(|call, _| *call >= before);
        self.pending.retain(|_, purpose| purpose.call().is_none_or(|call| call >= before));
        let first = self.pending.iter().find(|(_, purpose)| purpose.call().is_some());
        let first = first.map_or(self.last_call + 1, |(number, _)| *number);
        let kept = self.pending.split_off(&first);
        for purpose in core::mem::replace(&mut self.pending, kept).into_values() {
            self.end_own_call(purpose);
        }
        first
    }

    fn end_own_call(&mut self, purpose: Purpose) {
        match purpose {
            Purpose::Sweep => self.is_sweeping = false,
            Purpose::Eviction(round) => self.evictions.end_call(round),
            Purpose::Uses => self.reads.end_entry(),
            Purpose::Rehearsal => self.rehearsal = RehearsalPhase::Idle,
            Purpose::Batch(_) | Purpose::Members(_) | Purpose::Channels => {}
        }
    }

    /// Runs a handler of the replica, and passes its replies and the events of the store on.
    pub(super) fn with_member(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut Member<O>, &mut Out<Member<O>>),
    ) {
        let lift = (identity, Timer::Member, identity);
        let outputs = out.run_child(lift, |child| run(&mut self.member, child));
        let events = self.member.machine_mut().inner_mut().take_events();
        let mut follow_ups = Vec::new();
        for output in outputs {
            self.take_output(output, &mut follow_ups, out);
        }
        match events {
            Some(events) => {
                events.into_iter().for_each(|event| self.take_event(event, &mut follow_ups, out));
            }
            None => self.note_new_state(out),
        }
        for follow_up in follow_ups {
            match follow_up {
                FollowUp::Log(id, batch) => {
                    self.propose(Purpose::Batch(id), self.change_of(batch.into()), out);
                }
                FollowUp::Sweep => self.sweep(out),
            }
        }
    }

    fn take_output(
        &mut self,
        output: Output<ReplicatedReply<Answer>>,
        follow_ups: &mut Vec<FollowUp>,
        out: &mut Out<Self>,
    ) {
        let output = match output {
            Output::Reply { id, reply } => return self.take_reply(id, reply, follow_ups, out),
            Output::Unknown { id } => {
                let Some(purpose) = self.pending.remove(&id) else { return };
                self.end_own_call(purpose);
                let Some(id) = purpose.call() else { return };
                return self.reply_unknown(id, out);
            }
            Output::Notice(reply) => Output::Notice(Response::Members(Box::new(reply))),
            Output::Leader { term, leader } => Output::Leader { term, leader },
            Output::Peers(peers) => Output::Peers(peers),
            Output::Ready => Output::Ready,
            Output::Warning { event, text } => Output::Warning { event, text },
            Output::Exit(reason) => Output::Exit(reason),
        };
        out.indicate(output);
    }

    fn take_reply(
        &mut self,
        number: u64,
        reply: ReplicatedReply<Answer>,
        follow_ups: &mut Vec<FollowUp>,
        out: &mut Out<Self>,
    ) {
        let Some(purpose) = self.pending.remove(&number) else { return };
        if let Purpose::Eviction(round) = purpose
            && let ReplicatedReply::Machine(Answer::Queued(ticket)) = reply
        {
            self.evictions.note_ticket(round, ticket);
        }
        self.end_own_call(purpose);
        match (purpose, reply) {
            (Purpose::Members(id), reply) => {
                out.indicate(Output::Reply { id, reply: Response::Members(Box::new(reply)) });
            }
            (Purpose::Batch(id), ReplicatedReply::Machine(answer)) => match answer {
                Answer::Outcome(outcome) => self.reply(id, outcome, follow_ups, out),
                Answer::Queued(ticket) => _ = self.queued.insert(ticket, id),
                Answer::InDoubt(batch) => follow_ups.push(FollowUp::Log(id, batch)),
                Answer::Done => unreachable!("A batch has an outcome."),
            },
            // Keys that expire faster than one sweep a tick deletes them must not pile up.
            (Purpose::Sweep, ReplicatedReply::Machine(Answer::Done)) => {
                let keyspace = self.store().keyspace();
                if keyspace.first_expiry().is_some_and(|it| it < keyspace.clock.now) {
                    follow_ups.push(FollowUp::Sweep);
                }
            }
            _ => {}
        }
    }

    fn take_event(&mut self, event: Event, follow_ups: &mut Vec<FollowUp>, out: &mut Out<Self>) {
        match event {
            Event::Changed(hash) => wake(self.waits.wake(hash), out),
            Event::Channels(event) => self.take_channel_event(event, out),
            Event::Replaced => wake(self.waits.wake_all(), out),
            Event::Finished(ticket, outcome) => {
                if let Some(id) = self.queued.remove(&ticket) {
                    self.reply(id, outcome, follow_ups, out);
                }
            }
        }
    }

    /// Continues with a state from another node, whose events are missing.
    fn note_new_state(&mut self, out: &mut Out<Self>) {
        let still_queued = self.queued.split_off(&self.store().next_ticket());
        for id in core::mem::replace(&mut self.queued, still_queued).into_values() {
            self.reply_unknown(id, out);
        }
        wake(self.waits.wake_all(), out);
        self.note_gap(out);
    }
}

/// A call to the replica that a reply of the replica causes. It follows the events of that step.
enum FollowUp {
    /// The batch of the client's call with this number gets an entry of its own: a read that is in
    /// doubt, or a pipeline that a shared entry has not reached.
    Log(u64, Batch),
    Sweep,
}

fn is_query(batch: &Batch) -> bool {
    !batch.has_script() && batch.commands().all(|words| is_read(words))
}

fn wake<O: Order<Command = Ordered>>(
    calls: impl IntoIterator<Item = u64>,
    out: &mut Out<Server<O>>,
) {
    for id in calls {
        out.indicate(Output::Reply { id, reply: Response::Woken });
    }
}
