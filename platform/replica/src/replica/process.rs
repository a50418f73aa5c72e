//! The handlers of a replica.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem;

use model::order::{self, Order};
use model::{NodeId, Out, Process};

use super::Replica;
use super::interface::{Command, Indication, Message, Operation, Record, Request, Timer};
use crate::Machine;

impl<M, O> Process for Replica<O, M>
where
    M: Machine,
    O: Order<Command = Command<M::Command>>,
{
    type Request = Request<M::Command, M::Query>;
    type Indication = Indication<M::Reply>;
    type Message = Message<O::Message, M::Command, O::Base, M::Part>;
    type Timer = Timer<O::Timer>;
    type Record = Record<O::Record, O::Base, M::Part>;

    fn recover(&mut self, record: Self::Record) {
        match record {
            Record::Order(record) => {
                self.order.recover(record);
                self.replay();
            }
            Record::Incarnation(incarnation) => self.incarnation.number = incarnation,
            Record::Introductions(introductions) => self.introductions = introductions,
            Record::State(part) => self.add_part(part),
        }
    }

    fn records(&self) -> Vec<Self::Record> {
        self.checkpoint().records().collect()
    }

    fn summary(&self) -> Vec<Self::Record> {
        self.repair_records()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        if disk.incarnation.number != self.incarnation.number {
            let (disk, node) = (disk.incarnation.number, self.incarnation.number);
            return Err(format!("incarnation {disk} instead of {node}"));
        }
        if disk.introductions != self.introductions {
            return Err(format!("{} instead of {}", disk.introductions, self.introductions));
        }
        self.order.check_disk(&disk.order)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.incarnation.number += 1;
        out.save(Record::Incarnation(self.incarnation.number));
        // The message arrives once the record is durable, and no command leaves the node before.
        // Otherwise the next incarnation after a crash could get the same number, and its commands
        // would count as duplicates.
        out.send_durable(self.me, Message::IncarnationDurable);
        self.check_session();
        self.introduce(out);
    }

    fn request(&mut self, request: Self::Request, out: &mut Out<Self>) {
        match request {
            Request::Execute { id, operation } => self.execute(id, operation, out),
            Request::Change { voters, learners } => {
                let change = order::Request::Change { voters, learners };
                self.with_order(out, |order, out| order.request(change, out));
            }
            Request::Transfer(node) => {
                let transfer = order::Request::Transfer(node);
                self.with_order(out, |order, out| order.request(transfer, out));
            }
            Request::Forget { before } => self.forget(before),
        }
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        match message {
            Message::Introduce { identity } => self.meet(from, identity, out),
            Message::KnownAs { identity } => self.note_meeting(from, identity, out),
            Message::IncarnationDurable if from == self.me => self.incarnation.is_durable = true,
            // The sender takes part already, so it repeats what is important.
            _ if !self.is_introduced() => {}
            Message::Order(message) => {
                self.with_order(out, |order, out| order.message(from, message, out));
            }
            Message::Forward(_) if self.is_distrusting() => {}
            Message::OfferState { slot } if self.is_distrusting() => {
                self.count_offer(from, slot, out)
            }
            Message::FetchState { slot, from: place } if self.is_distrusting() => {
                self.lend_part(from, slot, place, out);
            }
            // The node that forwarded a command sends it again if it is ignored.
            Message::Forward(commands) => commands.into_iter().for_each(|command| {
                self.propose(command, out);
            }),
            Message::OfferState { slot } => self.handle_offer(from, slot, out),
            Message::FetchState { slot, from: place } => self.send_part(from, slot, place, out),
            Message::State(part) => self.handle_part(from, part, out),
            Message::IncarnationDurable => {}
        }
    }

    fn timer(&mut self, timer: Self::Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Order(timer) => self.with_order(out, |order, out| order.timer(timer, out)),
            Timer::Retry => self.retry(out),
            Timer::Execute => self.resume_execution(out),
            // The next flush proposes the command.
            Timer::Due => match &mut self.distrust {
                Some(distrust) => distrust.clock.is_timer_set = false,
                None => self.leadership.due.timer = None,
            },
            Timer::Introduce => self.send_introductions(out),
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        let is_own_proposer = self.is_distrusting();
        if is_own_proposer && !self.is_introduced() {
            return; // The order has not started.
        }
        let proposer = if is_own_proposer { Some(self.me) } else { self.leadership.leader };
        let proposer = if self.incarnation.is_durable { proposer } else { None };
        if let Some(proposer) = proposer {
            self.send_updates(proposer, out);
            self.send_reads(out);
        }
        let is_window_full = !self.updates.unsent.is_empty();
        self.with_order(out, |order, out| order.flush(out));
        self.execute_some(out);
        if is_window_full
            && let Some(leader) = proposer
            && leader != self.me
            && self.leadership.leader == proposer
        {
            self.send_updates(leader, out); // The executed updates have made room.
        }
        if !self.reads.early.is_empty() && self.serves_local_reads() {
            let reads = mem::take(&mut self.reads.early);
            self.reply_to_reads(reads, out);
            self.execute_some(out); // Long reads need the timer.
        }
        self.trim_backlog(out.now());
        if is_own_proposer { self.claim_time(out) } else { self.propose_due(out) }
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        matches!(message, Message::Order(message) if self.order.sends_early(to, message))
    }
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    fn execute(
        &mut self,
        id: u64,
        operation: Operation<M::Command, M::Query>,
        out: &mut Out<Self>,
    ) {
        match operation {
            Operation::LocalRead(query) if !self.serves_local_reads() => {
                self.reads.early.push((id, query))
            }
            Operation::LocalRead(query) => {
                return self.reply_to_reads(Vec::from([(id, query)]), out);
            }
            Operation::Read(query) => self.reads.unsent.push((id, query)),
            Operation::Update(body) if self.is_forbidden(&body) => {
                return out.indicate(Indication::Unknown { id });
            }
            Operation::Update(body) => {
                self.keep_name(&body, out);
                self.enqueue(id, body);
            }
        }
        self.set_retry_timer(out);
    }

    /// Sends the requests again that were already pending when the timer last fired.
    fn retry(&mut self, out: &mut Out<Self>) {
        let is_proposer = self.is_distrusting() || self.leadership.leader == Some(self.me);
        self.updates.resend_old(is_proposer, self.limits.forward_window());
        self.reads.resend_old();
        self.transfers.drop_unused_state(self.leadership.leader == Some(self.me));
        self.distrust.iter_mut().for_each(|distrust| distrust.drop_unused_states());
        self.is_retry_set = false;
        let is_lending = self.distrust.as_ref().is_some_and(|distrust| !distrust.lent.is_empty());
        if self.has_pending_requests() || self.transfers.offered.is_some() || is_lending {
            self.set_retry_timer(out);
        }
    }

    fn forget(&mut self, before: u64) {
        self.first_awaited = before;
        self.updates.forget(before);
        self.reads.forget(before);
        self.execution.reads.retain(|(id, _)| *id >= before);
    }
}
