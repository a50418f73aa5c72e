//! The execution of delivered commands and of reads.
//!
//! The order can deliver commands faster than the machine executes them: a node that catches up
//! gets thousands at once, and one transaction may read a million keys. Delivered commands
//! therefore wait in a queue. A replica executes a limited number of them, then lets its driver
//! handle messages and timers before it goes on, so long work never delays a heartbeat.
//!
//! A driver with several threads takes the rest of the work ([`Replica::take_work`]). Another
//! thread executes it on a clone of the state, which takes constant time to make, and the replica
//! then continues with the result ([`Replica::finish_work`]). The commands take effect in the same
//! order either way, so the simulator needs no threads to cover both.

use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use model::order::Order;
use model::{Moment, Out};

use super::Replica;
use super::interface::{Command, Indication, Timer};
use super::limits::KEPT_CHECKPOINTS;
use super::mutant::ReplicaMutant;
use super::state::{CommandResult, weight_of};
use super::updates::Update;
use super::work::{Task, Work};
use crate::{Machine, PREFETCHED_AT_ONCE};

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Queues the command at the next slot. It is executed in order, at the pace of the machine.
    pub(super) fn deliver(&mut self, slot: u64, command: Option<Command<M::Command>>) {
        assert!(slot == self.delivered() + 1, "The order delivers slots without a gap.");
        command.iter().for_each(|command| self.check_origin(command));
        self.journal.record(command.as_ref(), self.journal_bytes);
        self.execution.commands.push_back(command);
        self.drop_late_state();
    }

    /// Executes committed commands while the log is read, so that a long log is never in memory as
    /// a whole. The node then starts as if from a later checkpoint.
    pub(super) fn replay(&mut self) {
        while let Some(command) = self.order.replay(self.state.slot + 1) {
            let weight = weight_of::<M>(command.as_ref());
            self.journal.record(command.as_ref(), self.journal_bytes);
            self.state.execute(command); // Its client is gone.
            self.discard_old_commands(weight, Moment::ZERO);
            self.drop_late_state();
        }
    }

    /// Executes delivered commands, unless the replica waits for other events first.
    pub(super) fn execute_some(&mut self, out: &mut Out<Self>) {
        if !self.execution.is_paused {
            self.execute_commands(false, out);
        }
    }

    /// Continues after other events were handled.
    pub(super) fn resume_execution(&mut self, out: &mut Out<Self>) {
        self.execution.is_paused = false;
        if let Some((id, query)) = self.execution.reads.pop_front() {
            let reply = self.state.machine.query(&query);
            out.indicate(Indication::Reply { id, reply });
        }
        self.execute_commands(true, out);
    }

    /// Executes commands until there are none left, as many as allowed were executed, or the next
    /// one may take long. With `must_execute`, the first one is executed in any case.
    fn execute_commands(&mut self, must_execute: bool, out: &mut Out<Self>) {
        let mut count = 0;
        while !self.execution.is_lent && count < self.limits.commands_at_once {
            let Some(command) = self.execution.commands.front() else { break };
            let machine = &self.state.machine;
            if count % PREFETCHED_AT_ONCE == 0 {
                let next = self.execution.commands.iter().take(PREFETCHED_AT_ONCE);
                machine.prefetch(next.flatten().map(|command| &command.body));
            }
            let is_long = command.as_ref().is_some_and(|command| machine.is_long(&command.body));
            if is_long && !(must_execute && count == 0) {
                break;
            }
            let command = self.execution.commands.pop_front().flatten();
            let weight = weight_of::<M>(command.as_ref());
            let result = self.state.execute(command);
            self.finish_commands(result, weight, out);
            count += 1;
        }
        if self.execution.is_busy() && !self.execution.is_lent && !self.execution.is_paused {
            self.execution.is_paused = true;
            out.set(Timer::Execute, Duration::ZERO..Duration::ZERO);
        }
    }

    /// Replies to the clients of executed commands, and to the reads that waited for the state.
    fn finish_commands(
        &mut self,
        results: impl IntoIterator<Item = CommandResult<M::Reply>>,
        weight: usize,
        out: &mut Out<Self>,
    ) {
        for (origin, reply) in results {
            let is_own = origin.node == self.me && origin.incarnation == self.incarnation.number;
            let update = if is_own { self.updates.remove(origin.number) } else { None };
            let Some(Update { id, body, .. }) = update else { continue };
            match reply {
                Some(reply) => out.indicate(Indication::Reply { id, reply }),
                None => self.enqueue(id, body), // It was skipped, so it had no effect.
            }
        }
        self.has_state |= self.execution.commands.is_empty();
        self.discard_old_commands(weight, out.now());
        self.serve_waiting_reads(out);
    }

    /// Replies to the reads whose slot the state has reached.
    pub(super) fn serve_waiting_reads(&mut self, out: &mut Out<Self>) {
        while let Some(reads) = self.reads.take_permitted(self.state.slot) {
            self.reply_to_reads(reads, out);
        }
    }

    /// Replies to reads from the current state. Those that may take long wait.
    pub(super) fn reply_to_reads(&mut self, reads: Vec<(u64, M::Query)>, out: &mut Out<Self>) {
        let mut items = 0;
        let mut reads = reads.into_iter();
        for count in 0.. {
            if count % PREFETCHED_AT_ONCE == 0 && items < self.limits.items_at_once {
                let next = reads.as_slice().iter().take(PREFETCHED_AT_ONCE);
                self.state.machine.prefetch_reads(next.map(|(_, query)| query));
            }
            let Some((id, query)) = reads.next() else { break };
            if items >= self.limits.items_at_once || self.state.machine.is_long_read(&query) {
                self.execution.reads.push_back((id, query));
                continue;
            }
            let reply = self.state.machine.query(&query);
            items += M::items(&reply);
            out.indicate(Indication::Reply { id, reply });
        }
    }

    /// Lets the order discard commands once this node has executed enough later ones.
    fn discard_old_commands(&mut self, weight: usize, now: Moment) {
        if let Some(distrust) = &mut self.distrust {
            let is_checkpoint = distrust.keep_if_needed(&self.state, &self.order);
            let weight = weight
                + usize::from(is_checkpoint) * (self.limits.kept_weight / KEPT_CHECKPOINTS + 1);
            let held = distrust.hold(weight);
            let released = self.kept.add(weight, self.state.slot, self.limits.kept_weight);
            return released.into_iter().for_each(|slot| self.order.discard_up_to(slot.min(held)));
        }
        if self.transfers.hold(weight) {
            return;
        }
        // The released commands precede the counted ones, and have about the same weight. Those
        // that were held for a transfer count towards its limit instead.
        let counted = self.kept.weight + weight;
        if let Some(last_slot) = self.kept.add(weight, self.state.slot, self.limits.kept_weight) {
            self.release(last_slot, counted, now);
        }
    }

    /// Drops the incoming state if this node has caught up without it.
    fn drop_late_state(&mut self) {
        if self.transfers.incoming.as_ref().is_some_and(|state| self.is_old_state(state.slot)) {
            self.transfers.incoming = None;
        }
    }

    /// Returns whether a state up to this slot has nothing new for this node.
    pub(super) fn is_old_state(&self, slot: u64) -> bool {
        slot <= self.delivered() && self.mutant != ReplicaMutant::OldState
    }

    /// Returns work that another thread should do, if there is any. The replica goes on without the
    /// result. A driver calls this after each flush, until nothing is left, and ignores
    /// [`Timer::Execute`]. Reads wait here unless `can_read`, so that only a few large replies
    /// exist at a time.
    pub fn take_work(&mut self, can_read: bool) -> Option<Work<M>> {
        self.execution.is_paused = false;
        if can_read && let Some((id, query)) = self.execution.reads.pop_front() {
            let machine = self.state.machine.clone();
            return Some(Work(Task::Read { machine, id, query, reply: None }));
        }
        if self.execution.is_lent || self.execution.commands.is_empty() {
            return None;
        }
        self.execution.last_task += 1;
        self.execution.is_lent = true;
        let most = self.limits.commands_per_work();
        let count = most.min(self.commands_until_checkpoint().unwrap_or(usize::MAX));
        Some(Work(Task::Commands {
            number: self.execution.last_task,
            state: self.state.clone(),
            commands: self.execution.commands.iter().take(count).cloned().collect(),
            results: Vec::new(),
            weight: 0,
        }))
    }

    /// Continues with the result of work that another thread has done. Returns what is left of it,
    /// if that can take long to drop.
    pub fn finish_work(&mut self, work: Work<M>, out: &mut Out<Self>) -> Option<Work<M>> {
        match work.0 {
            Task::Read { id, reply, .. } => {
                out.indicate(Indication::Reply { id, reply: reply? });
                None
            }
            Task::Commands { number, mut state, results, weight, commands } => {
                // The node may have received a later state meanwhile.
                if self.execution.is_lent && number == self.execution.last_task {
                    self.execution.is_lent = false;
                    self.execution.commands.drain(..(state.slot - self.state.slot) as usize);
                    if self.execution.commands.len() <= self.limits.commands_per_work() {
                        // After a restart, the queue has held the whole log.
                        self.execution.commands.shrink_to(self.limits.commands_per_work());
                    }
                    mem::swap(&mut self.state, &mut state);
                    self.finish_commands(results, weight, out);
                }
                let results = Vec::new();
                Some(Work(Task::Commands { number: 0, state, commands, results, weight: 0 }))
            }
        }
    }
}
