//! The exchange with the order: updates and reads go in, and delivered commands come out.

use core::mem;
use core::time::Duration;

use model::order::{self, Order};
use model::{NodeId, Out};

use super::Replica;
use super::copies::OfferedState;
use super::interface::{Command, Indication, Message, Origin, Record, Timer};
use super::mutant::ReplicaMutant;
use super::updates::split_by_weight;
use crate::Machine;

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Runs a handler of the order and processes its indications.
    pub(super) fn with_order(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut O, &mut Out<O>),
    ) {
        let lift = (Message::Order, Timer::Order, Record::Order);
        for indication in out.run_child(lift, |child| run(&mut self.order, child)) {
            match indication {
                order::Indication::Deliver { slot, mut command } => {
                    if self.mutant == ReplicaMutant::OnlyLeaderExecutes {
                        command.take_if(|_| self.leadership.leader != Some(self.me));
                    }
                    self.deliver(slot, command);
                }
                order::Indication::Leader { term, leader } => self.set_leader(term, leader, out),
                order::Indication::Readable { read, slot } => {
                    if self.reads.permit(read, slot) {
                        self.serve_waiting_reads(out);
                    }
                }
                order::Indication::Members { .. } => {}
                order::Indication::NeedsState(node) if node == self.me => self.note_rollback(),
                order::Indication::NeedsState(node) => self.offer_state(node, out),
            }
        }
    }

    /// Calls [`Order::resign`].
    pub(crate) fn resign(&mut self, out: &mut Out<Self>) {
        self.with_order(out, O::resign);
    }

    /// Calls [`Order::deliver_previous_configuration`].
    pub(crate) fn deliver_previous_configuration(&mut self, out: &mut Out<Self>) {
        if self.introductions.is_welcome {
            self.with_order(out, O::deliver_previous_configuration);
        }
    }

    /// Records the term and its leader. A new leader may not have received the requests to an
    /// earlier one, so all pending requests are sent again. A leader that was only silent for a
    /// while does not get them twice: it is probably busy, and would become busier.
    fn set_leader(&mut self, term: u64, leader: Option<NodeId>, out: &mut Out<Self>) {
        out.indicate(Indication::Leader { term, leader });
        if leader == Some(self.me) {
            self.leadership.since = (self.working_time(out.now()), self.latest_time());
        }
        // An order with Byzantine nodes keeps the requests of this node for every leader.
        if self.leadership.change(term, leader) && !self.is_distrusting() {
            self.updates.resend_all();
            self.reads.resend_all();
        }
    }

    /// Returns the time of the last command that this node knows.
    fn latest_time(&self) -> u64 {
        let queued = self.execution.commands.iter().flatten().map(|command| command.time);
        queued.fold(self.state.time, u64::max)
    }

    /// Takes an update, which the next flush sends.
    pub(super) fn enqueue(&mut self, id: u64, body: M::Command) {
        let weight = M::weight(&body);
        self.updates.enqueue(id, body, weight);
    }

    /// Forwards the unsent updates to the leader, or proposes them if this node leads.
    pub(super) fn send_updates(&mut self, leader: NodeId, out: &mut Out<Self>) {
        if leader == self.me {
            return self.propose_updates(out);
        }
        let unsent = self.updates.take_within(self.limits.forward_window());
        let commands = unsent.into_iter().filter_map(|number| self.command(number)).collect();
        for commands in split_by_weight::<M>(commands, self.limits.forward_weight) {
            // A crash that makes this node forget the command is harmless: the command is applied
            // at most once, and its client is gone.
            out.send(leader, Message::Forward(commands));
        }
    }

    /// Proposes the unsent updates. If the order ignores one because its log is full, that update
    /// and all after it stay unsent until a later flush.
    fn propose_updates(&mut self, out: &mut Out<Self>) {
        let mut unsent = mem::take(&mut self.updates.unsent);
        let is_sent = |&number: &u64| {
            let command = self.command(number);
            command.is_none_or(|command| self.propose(command, out))
        };
        let sent = unsent.iter().map(is_sent).take_while(|is_sent| *is_sent).count();
        unsent.drain(..sent);
        unsent.append(&mut self.updates.unsent);
        self.updates.unsent = unsent;
    }

    /// Returns the command of a pending update.
    fn command(&self, number: u64) -> Option<Command<M::Command>> {
        let body = self.updates.pending.get(&number)?.body.clone();
        let origin = Origin { node: self.me, incarnation: self.incarnation.number, number };
        Some(Command { origin, time: 0, body })
    }

    /// Proposes a command, and returns whether it is in the log now.
    pub(super) fn propose(&mut self, command: Command<M::Command>, out: &mut Out<Self>) -> bool {
        let time = self.claimed_time(out);
        self.keep_clock(time, out);
        let before = self.order.last_slot();
        let request = order::Request::Propose(Command { time, ..command });
        self.with_order(out, |order, out| order.request(request, out));
        self.order.last_slot() > before
    }

    /// Proposes the next command of the machine itself when it is due, if this node leads. Sets a
    /// timer until then.
    pub(super) fn propose_due(&mut self, out: &mut Out<Self>) {
        let is_pending = (self.leadership.term, self.state.slot) < self.leadership.due.proposed;
        if self.leadership.leader != Some(self.me)
            || !self.execution.commands.is_empty()
            || is_pending
        {
            return;
        }
        let Some((at, command)) = self.next_own_command() else { return };
        let now = self.leadership.time(self.working_time(out.now()));
        if now >= at {
            if self.propose(command, out) {
                self.leadership.due.proposed = (self.leadership.term, self.order.last_slot());
                // The order has been flushed already. The timer causes the next flush.
                out.set(Timer::Due, Duration::ZERO..Duration::ZERO);
            }
        } else if self.leadership.due.timer != Some(at) {
            self.leadership.due.timer = Some(at);
            let delay = Duration::from_millis(at - now);
            out.set(Timer::Due, delay..delay);
        }
    }

    /// Returns the next command that no client asks for, and when it is due.
    fn next_own_command(&self) -> Option<(u64, Command<M::Command>)> {
        let (at, body) = self.state.machine.due()?;
        let record_at = self.leadership.next_record(self.state.time);
        if self.limits.records_time
            && record_at < at
            && let Some(record) = Self::time_record()
        {
            return Some((record_at, record));
        }
        let origin = Origin { node: self.me, incarnation: self.incarnation.number, number: 0 };
        Some((at, Command { origin, time: 0, body }))
    }

    /// Sends all unsent reads to the order as one batch.
    pub(super) fn send_reads(&mut self, out: &mut Out<Self>) {
        if let Some(batch) = self.reads.open_batch(&self.incarnation, self.limits.max_open_batches)
        {
            self.with_order(out, |order, out| order.request(order::Request::Read(batch), out));
        }
    }

    /// Offers a state to a node that needs one: the same one as to other nodes if the order can
    /// still continue from there.
    pub(super) fn offer_state(&mut self, node: NodeId, out: &mut Out<Self>) {
        if self.is_distrusting() {
            return self.offer_snapshots(node, out);
        }
        let has_current = self
            .transfers
            .offered
            .as_ref()
            .is_some_and(|offered| self.can_follow(offered.state.slot));
        if !has_current {
            let Some(base) = self.order.base_at(self.state.slot) else {
                return; // The order has not committed the slot yet after a restart.
            };
            self.transfers.offered = Some(OfferedState {
                base,
                state: self.state.clone(),
                is_in_use: true,
                spare_periods: 0,
                held_weight: None,
            });
        }
        if let Some(offered) = &mut self.transfers.offered {
            offered.is_in_use = true;
            // Harmless to forget: an offer says nothing that can become wrong.
            out.send(node, Message::OfferState { slot: offered.state.slot });
        }
        self.set_retry_timer(out);
    }

    /// Returns whether the order still has all commands after this slot.
    fn can_follow(&self, slot: u64) -> bool {
        self.order.base_at(slot).is_some()
    }

    /// Sets the timer for retries, unless it is set already.
    pub(super) fn set_retry_timer(&mut self, out: &mut Out<Self>) {
        if !self.is_retry_set {
            self.is_retry_set = true;
            out.set(Timer::Retry, self.limits.retry_interval..self.limits.retry_interval);
        }
    }
}
