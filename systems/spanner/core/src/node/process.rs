//! The handlers of a node: they pass each event to the role that it concerns.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use model::{NodeId, Out, Process};
use served::{Connection, Exit, Input, Output};
use spanner_keys::{Request, Response};
use truetime::{Status, TrueTime};

use super::{Node, Stage};
use crate::interface::{Call, FORMAT, Parent, Record, Reply, Timer};
use crate::message::{Message, RangeRequest};
use crate::operation::Operation;
use crate::range::TreeId;
use crate::registry::Member;

/// The most keys of [`Response::RangeStarts`]: the ranges of 4 GiB, at 8 MiB each.
const MAX_RANGE_STARTS: usize = 512;

impl Parent for Node {}

impl Process for Node {
    type Request = Input<Call>;
    type Indication = Output<Reply>;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        match record {
            _ if matches!(self.stage, Stage::Unreadable(_)) => {}
            Record::Start { format: 1..=FORMAT, boot } => self.local.boot = boot,
            Record::Start { format, .. } => self.stage = Stage::Unreadable(format),
            Record::Member(record) => self.member.recover(record),
            Record::Clock(record) => self.time.recover(record),
            Record::Ranges(record) => self.groups.recover(record),
            Record::Aligned => self.closing.is_aligned = true,
            Record::Trace(range, trace) => self.closing.traces.push((range, trace)),
            Record::Sealed(range, file) => {
                self.groups.edit(range, |range| range.seal(TreeId::Versions, file));
            }
            Record::StagedSealed(range, commit, file) => {
                self.groups.edit(range, |range| range.seal(TreeId::Staged(commit), file));
            }
            Record::IncomingSealed(range, tree, file) => {
                self.groups.edit_incoming(range, |range| range.seal(tree, file));
            }
            Record::Upgraded | Record::Finalized => {}
            Record::Flushed(flushed, purged) => self.apply_flushed(&flushed, &purged),
        }
    }

    fn records(&self) -> Vec<Record> {
        self.records_with(self.member.records().into_iter()).collect()
    }

    fn check_disk(&self, disk: &Node) -> Result<(), String> {
        if disk.local.boot != self.local.boot {
            return Err("another start".into());
        }
        self.member.check_disk(&disk.member)?;
        self.time.check_disk(&disk.time)?;
        self.groups.check_disk(&disk.groups)
    }

    fn start(&mut self, out: &mut Out<Node>) {
        if let Stage::Unreadable(format) = self.stage {
            let text = format!(
                "The log has format {format}, and this version reads formats up to {FORMAT}. Run \
                 the version that has written it."
            );
            out.indicate(Output::Warning { event: "format".into(), text });
            return out.indicate(Output::Exit(Exit::Stopped));
        }
        self.local.boot += 1;
        out.save(Record::Start { format: FORMAT, boot: self.local.boot });
        if self.groups.count() == 0 {
            self.note_aligned(out);
        }
        // Durable, because the names of transactions must differ from those of every later start.
        out.send_durable(self.local.me, Message::Started);
        out.set(Timer::Tick, self.local.settings.groups.tick..self.local.settings.groups.tick);
        self.with_time(out, TrueTime::start);
        self.with_member(out, Member::start);
    }

    fn request(&mut self, input: Input<Call>, out: &mut Out<Node>) {
        let input = match input {
            _ if matches!(self.stage, Stage::Unreadable(_)) => return,
            Input::Call { id, call } => return self.take_call(id, call, out),
            Input::Forget { before } => {
                self.gateway.forget(before);
                return self.forget_member_calls(before, out);
            }
            Input::Stop if matches!(self.stage, Stage::Stopping(_)) => return,
            Input::Stop if self.is_running() && !self.leaders.is_empty() => {
                self.stage = Stage::Stopping(self.local.now + self.local.settings.groups.election);
                return self.upkeep.busy.extend(self.leaders.keys());
            }
            Input::Stop => Input::Stop,
            Input::Connection(Connection::Reached(version)) => {
                self.local.version = version;
                return;
            }
            Input::Connection(news) => Input::Connection(news),
            Input::Transfer(member) => Input::Transfer(member),
        };
        self.with_member(out, |member, out| member.request(input, out));
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Node>) {
        match message {
            _ if matches!(self.stage, Stage::Unreadable(_)) => {}
            Message::Member(it) => {
                self.with_member(out, |member, out| member.message(from, it, out))
            }
            Message::Clock(it) => self.with_time(out, |time, out| time.message(from, it, out)),
            Message::Started if from == self.local.me && self.stage == Stage::Starting => {
                self.stage = Stage::Identifying;
            }
            _ if !self.is_running() => {}
            Message::Ranges(message) => {
                // A follower commits early by a message to itself.
                let is_led = |id| self.leaders.contains_key(id);
                let may_commit_early = from == self.local.me
                    && matches!(&message, groups::Message::Raft(id, _) if !is_led(id));
                self.groups.message(from, message, out);
                self.take_events(out);
                if may_commit_early {
                    self.with_gateway(out, |gateway, cx| gateway.find_commits(cx));
                }
            }
            Message::Request(range, id, request) => {
                self.with_leader(range, out, |leader, cx| {
                    leader.request(from, id, request, None, cx)
                });
            }
            Message::ConfirmingRead(range, id, reads, earlier) => {
                let request = RangeRequest::Read(reads);
                self.with_leader(range, out, |leader, cx| {
                    leader.request(from, Some(id), request, Some(earlier), cx)
                });
            }
            Message::ConfirmedAnswer(id, answer, confirmations) => {
                self.gateway.take_confirmations(id, &confirmations);
                self.with_gateway(out, |it, cx| it.answer(id, answer, cx))
            }
            Message::Answer(id, answer) => {
                self.with_gateway(out, |it, cx| it.answer(id, answer, cx))
            }
            Message::Probe(range, mut owners) => {
                owners.retain(|id| self.gateway.has_ended(*id, self.local.boot));
                if !owners.is_empty() {
                    // Harmless to forget: a crash ends all transactions of this gateway.
                    out.send(from, Message::Request(range, None, RangeRequest::Ended(owners)));
                }
            }
            Message::Wounded(id) => self.with_gateway(out, |gateway, cx| gateway.wound(id, cx)),
            Message::Chase(path, holder) => {
                self.with_gateway(out, |gateway, cx| gateway.chase(&path, holder, cx))
            }
            Message::Interrupt(id, reason) => {
                self.with_gateway(out, |gateway, cx| gateway.end_wait(id, reason, cx))
            }
            Message::Routes(routes) => routes.into_iter().for_each(|route| self.learn(route)),
            Message::Locate => self.send_routes(from, out),
            Message::Status(status) => self.take_status(from, status, out),
            Message::Locality(locality) => _ = self.local.localities.0.insert(from, *locality),
            Message::StaleRead(range, id, reads) => {
                self.take_stale_read((from, id), range, reads, out);
            }
            Message::Unlinked(files) if from == self.local.me => self.remove_files(files),
            Message::Started | Message::Unlinked(_) => {}
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Node>) {
        match timer {
            Timer::Member(timer) => self.with_member(out, |member, out| member.timer(timer, out)),
            Timer::Clock(timer) => self.with_time(out, |time, out| time.timer(timer, out)),
            Timer::Tick => self.tick(out),
            Timer::CommitWait => self.with_gateway(out, |gateway, cx| gateway.end_waits(true, cx)),
        }
    }

    fn flush(&mut self, out: &mut Out<Node>) {
        if matches!(self.stage, Stage::Unreadable(_)) {
            return;
        }
        self.with_member(out, Member::flush);
        self.follow_registry(out);
        if self.is_running() {
            self.announce(out);
            if core::mem::take(&mut self.upkeep.has_new_routes) {
                self.with_gateway(out, |gateway, cx| gateway.review(cx));
            }
            self.begin_slices(out);
            self.groups.flush(out);
            self.take_events(out);
            self.review_memory(out);
        }
        self.with_gateway(out, |gateway, cx| gateway.end_waits(false, cx));
    }
}

impl Node {
    /// Returns the records that recover the node, given those of its member.
    pub(super) fn records_with<I: Iterator<Item = <Member as Process>::Record>>(
        &self,
        member: I,
    ) -> impl Iterator<Item = Record> + use<I> {
        let start = Record::Start { format: FORMAT, boot: self.local.boot };
        let clock = self.time.records().into_iter().map(Record::Clock);
        let ranges = self.groups.checkpoint().map(Record::Ranges).chain(self.closing_records());
        [start].into_iter().chain(clock).chain(member.map(Record::Member)).chain(ranges)
    }

    /// Runs a handler of the clock.
    pub(super) fn with_time(
        &mut self,
        out: &mut Out<Node>,
        run: impl FnOnce(&mut TrueTime, &mut Out<TrueTime>),
    ) {
        let lift = (Message::Clock, Timer::Clock, Record::Clock);
        for status in out.run_child(lift, |child| run(&mut self.time, child)) {
            match status {
                Status::Serving => self.upkeep.has_new_routes = true,
                Status::NoMajority => {}
                _ => out
                    .indicate(Output::Warning { event: "clock".into(), text: status.to_string() }),
            }
        }
    }

    fn take_call(&mut self, id: u64, call: Call, out: &mut Out<Node>) {
        let reply = match call {
            Call::Keys(Operation { request: Request::Locks(detailed), .. }) => {
                let mut report = self.gateway.report_sessions(&self.local);
                for leader in self.leaders.values() {
                    leader.report_locks(&detailed, &self.local, &mut report);
                }
                Reply::Keys(Ok(Response::Locks(Box::new(report))))
            }
            Call::Keys(Operation { request: Request::RangeStarts(span), .. }) => {
                let starts = self.local.routes.overlapping(&span).map(|route| &route.span.start);
                let inner = starts.filter(|key| **key > span.start).take(MAX_RANGE_STARTS);
                Reply::Keys(Ok(Response::RangeStarts(inner.cloned().collect())))
            }
            Call::Keys(operation) => {
                return self.with_gateway(out, |it, cx| it.call(id, operation, cx));
            }
            Call::Await(earlier) => {
                return self.with_gateway(out, |it, cx| it.resume(id, earlier, cx));
            }
            Call::Member(operation) => return self.take_member_call(id, operation, out),
            Call::Machine(reading) => {
                self.with_time(out, |time, out| {
                    time.request(truetime::Request::Machine(reading), out)
                });
                Reply::Moment(out.now())
            }
            Call::Overview => Reply::Overview(Box::new(self.overview(out.now()))),
            Call::LacksRoom(lacks_room) => {
                self.store.lacks_room = lacks_room;
                Reply::Accepted
            }
            Call::SlowDisk(is_slow) => {
                self.upkeep.is_disk_slow = is_slow;
                Reply::Accepted
            }
            Call::Advise(key, advice) => {
                if let Some(route) = self.local.routes.find(&key) {
                    // Harmless to forget: it may be lost anyway.
                    out.send(
                        route.leader,
                        Message::Request(route.range, None, RangeRequest::Advise(advice)),
                    );
                }
                Reply::Accepted
            }
        };
        out.indicate(Output::Reply { id, reply });
    }

    fn tick(&mut self, out: &mut Out<Node>) {
        self.local.now += 1;
        out.set(Timer::Tick, self.local.settings.groups.tick..self.local.settings.groups.tick);
        self.counts.epsilon_micros =
            self.time.now_if_agreed(out.now()).map(|it| it.epsilon().as_micros() as u64);
        self.with_gateway(out, |gateway, cx| gateway.tick(cx));
        if !self.is_running() {
            return;
        }
        self.groups.tick(out);
        self.take_events(out);
        self.tick_ranges(out);
        self.tick_nearby(out);
        self.do_chores(out);
        self.has_filled = self.has_filled || self.holds_its_share();
        if let Stage::Stopping(end) = self.stage
            && (self.leaders.is_empty() || self.local.now >= end)
        {
            self.with_member(out, |member, out| member.request(Input::Stop, out));
        }
    }
}
