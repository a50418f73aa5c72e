//! The faults of a rehearsal, and their ends.

use model::NodeId;

use super::plan::Fault;
use super::{Cluster, Condition, note};
use crate::lab::FIRST_FILES;
use crate::lab::actions::{self, pick};
use crate::lab::interface::Action;
use crate::lab::links::{self, LOG};
use crate::lab::server::Message;
use crate::message::{self, Attempt, ToMaster};
use crate::node;

/// The ticks after a fault in which no message causes another.
const RESPITE: u64 = 2;

impl Cluster<'_> {
    /// Strikes the sender or the receiver of some messages, just before they arrive.
    pub(super) fn aim(&mut self, from: NodeId, to: NodeId, message: &Message) {
        let is_aim = links::kind(message).is_some_and(|kind| self.plan.aims >> kind & 1 == 1);
        if is_aim && self.now >= self.struck + RESPITE && self.random.chance(1, 6) {
            let node = pick(&[from, to], &mut self.random);
            self.strike(node);
        }
    }

    pub(super) fn strike(&mut self, node: NodeId) {
        let (index, fault) = (node.index(), pick(&self.plan.faults, &mut self.random));
        if self.conditions[index] != Condition::Up {
            return;
        }
        self.struck = self.now;
        let end = self.now + (2 << self.random.below(5));
        note(&mut self.history, || format!("{node}: {fault}"));
        let action = match fault {
            Fault::Restart => return self.crash(index, self.now),
            Fault::Crash => {
                let is_first = self.conditions.iter().all(|it| *it == Condition::Up);
                let is_final = is_first && self.random.chance(1, 3);
                return self.crash(index, if is_final { u64::MAX } else { end });
            }
            Fault::PowerCut => {
                for index in 0..self.plan.nodes {
                    let end = self.now + pick(&[0, 0, 0, 2, 10], &mut self.random);
                    self.crash(index, end);
                }
                return;
            }
            Fault::Pause => return self.conditions[index] = Condition::Paused(end),
            Fault::Partition => return self.conditions[index] = Condition::CutOff(end),
            Fault::Election => return self.leader = node,
            Fault::Operator => {
                let file = self.random.below(FIRST_FILES);
                let step =
                    actions::operate(&self.plan.tuning, self.plan.nodes, file, &mut self.random);
                return self.clients.plan(step);
            }
            Fault::Disk => actions::disturb(self.computers[index].can_rot, &mut self.random),
            Fault::Rot => Action::Rot,
            Fault::Links => actions::interfere(&mut self.random),
            Fault::Lag => {
                Action::Delay { kinds: 1 << LOG, millis: actions::duration(&mut self.random) }
            }
        };
        note(&mut self.history, || format!("{node}: {action}"));
        self.computers[index].begin_fault(self.random.bits(), action, &self.log);
    }

    /// Ends the faults of a computer that are due. Only members run.
    pub(super) fn recover(&mut self, index: usize) {
        let computer = &mut self.computers[index];
        let node = computer.id;
        let released = computer.end_faults(&self.log);
        self.packets.extend(released.into_iter().map(|(from, message)| (from, node, message)));
        computer.links.has_echoes |= self.plan.has_echoes;
        if self.log.latest().members.get(node).is_none() {
            return self.crash(index, self.now);
        }
        match self.conditions[index] {
            Condition::Up => {}
            Condition::Down(end) | Condition::Paused(end) | Condition::CutOff(end)
                if end > self.now =>
            {
                self.consider_removal(node);
            }
            condition => {
                self.conditions[index] = Condition::Up;
                if let Condition::Down(_) = condition {
                    note(&mut self.history, || format!("{node} starts"));
                    computer.start(&self.log, &mut self.random);
                }
            }
        }
    }

    /// Elects another leader soon after the last one has failed.
    pub(super) fn replace_leader(&mut self) {
        let has_failed = self.conditions[self.leader.index()] != Condition::Up;
        if has_failed && self.conditions.contains(&Condition::Up) && self.random.chance(1, 3) {
            self.leader = self.any_running();
        }
    }

    /// Asks the master whether the chunks from any one on need a member that is away. The answer
    /// goes to no task, so only the witness sees it.
    fn consider_removal(&mut self, server: NodeId) {
        let metadata = &self.log.latest().metadata;
        if !self.plan.tuning.rots && !metadata.is_draining(server) && self.random.chance(1, 24) {
            self.clients.plan(Action::Drain { server, drains: true });
        }
        if self.random.chance(1, 2) {
            let first = self.random.below(metadata.table.totals.last_chunk + 1);
            let attempt = Attempt { node: self.leader, boot: 0, number: 0 };
            let question = message::Message::Master(ToMaster::CheckRemoval(attempt, server, first));
            let question = Message::Node(node::Message::Chunks(question));
            self.packets.push((self.leader, self.leader, question));
        }
    }

    /// Stops a computer until a tick, unless it is down already.
    fn crash(&mut self, index: usize, end: u64) {
        if !matches!(self.conditions[index], Condition::Down(_)) {
            self.computers[index].crash();
            self.conditions[index] = Condition::Down(end);
        }
    }
}
