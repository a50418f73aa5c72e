//! The handlers of a node. They pass each event to its role.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use dynamo_types::VersionVector;
use model::{NodeId, Out, Process};
use served::{Connection, Exit, Input, Output};

use super::clock::ClockReading;
use super::interface::{Call, Reply};
use super::message::{Message, Timer};
use super::pages::Pull;
use super::previous_release::boot_number;
use super::{Node, random};
use crate::channels::Relay;
use crate::key::Partition;
use crate::store::Record;

impl Process for Node {
    type Request = Input<Call>;
    type Indication = Output<Reply>;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        self.store.apply(&record);
        self.pack_idle_keys();
    }

    fn records(&self) -> Vec<Record> {
        self.store.records().collect()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        // With 59 bits at first, a tag leaves room for the flags of a version.
        self.last_number = random(out) >> 3;
        self.boot = boot_number(self.last_number);
        self.relay = Relay::new(self.me, self.boot);
        self.save(Record::Format11, out);
        self.start_bundles();
        self.start_files();
        self.abort_transfers(out);
        out.set(Timer::Tick, self.settings.tick..self.settings.tick);
        self.start_member(out);
    }

    fn request(&mut self, input: Input<Call>, out: &mut Out<Self>) {
        self.begin_step(out);
        if !matches!(input, Input::Call { call: Call::Execute(_), .. }) {
            self.submit_gathered(out);
        }
        match input {
            Input::Call { id, call } => self.take_call(id, call, out),
            Input::Forget { before } => {
                self.forget(before);
                self.forget_followers(before, out);
                self.forget_bundles(before, out);
            }
            Input::Connection(Connection::Connected(nodes)) => self.set_connected(nodes, out),
            Input::Connection(Connection::RemovedBy(node)) => {
                if self.note_dismissal(node) {
                    out.indicate(Output::Exit(Exit::Removed));
                }
            }
            Input::Connection(Connection::Foreigner { cluster, member }) => {
                self.note_foreigner(cluster, member, out)
            }
            Input::Connection(Connection::Reached(_)) | Input::Transfer(_) => {}
            Input::Stop => self.begin_stop(out),
        }
        self.advance_window(out);
        self.advance_stops(out);
        self.evict(out);
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        self.begin_step(out);
        self.submit_gathered(out);
        if let Some(message) = self.pass_doubt(from, message) {
            self.take_message(from, message, out);
        }
        self.advance_window(out);
        self.advance_stops(out);
        self.evict(out);
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        self.begin_step(out);
        self.submit_gathered(out);
        match timer {
            Timer::Accrual(timer) => self.with_accrual(out, |it, out| it.timer(timer, out)),
            Timer::Swim(timer) => self.with_swim(out, |it, out| it.timer(timer, out)),
            Timer::Job => {}
            Timer::Tick => {
                self.ticks += 1;
                out.set(Timer::Tick, self.settings.tick..self.settings.tick);
                self.tick_member(out);
                self.tick_copies(out);
                self.tick_clock(out);
                self.tick_faults(out);
                self.tick_deafness(out);
                self.tick_rivals();
                self.tick_pace(out);
                self.tick_replicas();
                self.tick_transfers(out);
                self.tick_remains();
                self.script_time = Duration::ZERO;
                self.tick_files(out);
                self.tick_bundles(out);
                self.tick_attempts(out);
                self.tick_operations(out);
                self.delete_expired(out);
                self.evictions.renew();
                self.evict(out);
                self.tick_exchanges(out);
                self.with_relay(out, Relay::tick);
                self.has_caught_up = self.is_caught_up();
                self.ask_for_releases(out);
                self.advance_window(out);
                self.advance_stops(out);
            }
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        if !self.gathering.is_empty() {
            self.begin_step(out);
            self.submit_gathered(out);
            self.evict(out);
        }
    }
}

impl Node {
    pub(super) fn take_message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        let is_member = from == self.me || self.peers.contains_key(&from);
        match message {
            Message::Members(roster) => self.merge_roster(from, roster, out),
            // The sender has joined later, or was removed. Each side learns that from the other.
            Message::Heartbeat { .. } if !is_member => self.send_roster(from, out),
            _ if !is_member => {}
            Message::Heartbeat { beat, boot, view, clock } => {
                self.note_clock(from, ClockReading { micros: clock, arrival: out.now() });
                self.hear(from, beat, (boot, view), out);
            }
            Message::Swim(message) => self.with_swim(out, |it, out| it.message(from, message, out)),
            Message::Forward(forward) => self.accept(from, *forward, out),
            Message::Result(tag, reply) => self.answer(tag, reply, out),
            Message::Check { operation, key, digest, context } => {
                self.check(from, operation, key, (digest, &context), out);
            }
            Message::Checked { operation, view, news, is_stale } => {
                is_stale.inspect(|key| self.send_repair(from, key, &VersionVector::default(), out));
                self.take_check(operation, from, view, news, out);
            }
            Message::Update { operation, before, after, update } => {
                self.take_update(from, operation, (before, after), update, out);
            }
            Message::Stored { operation, view } => self.count_answer(operation, from, view, out),
            Message::Differs { operation, key, dot } => {
                self.send_repair(from, &key, &Vec::from_iter(dot).into(), out);
                self.note_difference(operation, from, out);
            }
            Message::Probe { operation, partition, root } => {
                self.answer_probe_or_greeting(from, operation, partition, root, out);
            }
            Message::Probed { operation, view, offer } => {
                self.take_probe(operation, from, view, offer.as_deref(), out);
            }
            Message::Copies(partitions) => self.note_copies(from, partitions),
            Message::AfterRival(answer) if !self.answers_slow_reset(&answer, out) => {
                self.message(from, *answer, out);
            }
            Message::BesideRival(answer) | Message::AfterRival(answer) => {
                if self.take_warning(from, &answer, out) {
                    self.message(from, *answer, out);
                }
            }
            Message::Channels(message) => self.with_relay(out, |it| it.message(from, *message)),
            Message::Met(nodes) => nodes.into_iter().for_each(|node| self.meet(node, out)),
            Message::Repair(state) => self.repair(from, *state, out),
            Message::Repaired(key) => self.end_repair(from, key, out),
            Message::Continue(operation) => self.resume(operation, out),
            Message::Survey { round, receipts } => self.offer(from, round, receipts, out),
            Message::Offers { round, view, offers } => {
                self.take_offers(from, round, view, offers, out)
            }
            Message::Pull { pull, from: at, digests } => {
                self.answer_pull(Pull { by: from, number: pull, from: at, digests }, out);
            }
            Message::Page { pull, page } => {
                self.take_page(from, pull, page.map(|it| *it), Vec::new(), out);
            }
            Message::Transfer(message) => self.take_transfer(from, *message, out),
            Message::Files(message) => self.take_file_message(from, *message, out),
            Message::Bundle(message) => self.take_bundle_message(from, *message, out),
            Message::Unlinked(files) => self.remove_files(from, files),
            Message::Stopping { boot } => self.note_stop(from, boot),
            Message::Released { boot } => self.note_release(from, boot),
            Message::Stance(stance) => self.note_stance(from, stance, out),
            Message::Unheard => self.note_complaint(from, out),
            Message::Understood => {}
        }
    }

    fn note_copies(&mut self, from: NodeId, partitions: Vec<Partition>) {
        self.peers.entry(from).and_modify(|peer| peer.copies = partitions);
    }

    fn note_clock(&mut self, from: NodeId, reading: ClockReading) {
        self.store.observe(reading.micros);
        self.peers.entry(from).and_modify(|peer| peer.clock = Some(reading));
    }

    fn take_call(&mut self, id: u64, call: Call, out: &mut Out<Self>) {
        let changed = match call {
            Call::Execute(request) => return self.gather(id, request, out),
            Call::Bundle(requests) => return self.begin_bundle(id, requests, out),
            Call::Subscribe(counts) => return self.with_relay(out, |it| it.subscribe(id, counts)),
            Call::Publish(message) => return self.with_relay(out, |it| it.publish(id, message)),
            Call::InspectChannels(arguments) => {
                let reply = Reply::Channels(self.relay.subscriptions().inspect(&arguments));
                return out.indicate(Output::Reply { id, reply });
            }
            Call::Census => {
                return out.indicate(Output::Reply { id, reply: Reply::Census(self.census(out)) });
            }
            Call::SlowDisk(is_slow) => {
                self.set_slow_disk(is_slow, out);
                return out.indicate(Output::Reply { id, reply: Reply::Noted });
            }
            Call::Inspect => {
                let reply = Reply::Overview(Box::new(self.overview()));
                return out.indicate(Output::Reply { id, reply });
            }
            Call::Members => Ok(None),
            Call::Invite(url, number) => self.invite(url, number, out).map(Some),
            Call::Remove(node) => self.remove(node, out).map(|()| Some(node)),
        };
        let reply = Reply::Members(changed.map(|node| (self.store.roster().clone(), node)));
        self.reply_when_durable(id, reply, out);
    }
}
