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

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use model::Out;
use model::order::Order;

use super::transfer::Sessions;
use super::{Command, Indication, Origin, Replica, Timer, Update};
use crate::{Machine, PREFETCHED_AT_ONCE};

/// The number of commands that a replica executes before it handles messages again. A put takes
/// about 3 µs, so these take 3 ms: a fraction of the interval between two heartbeats.
pub const COMMANDS_AT_ONCE: usize = 1024;

/// The number of commands that another thread gets at once. Copying them takes a millisecond.
pub(super) const COMMANDS_PER_WORK: usize = 16 * COMMANDS_AT_ONCE;

/// The number of items that one batch of quick reads may visit before the others count as long.
/// Each takes about 100 ns and 100 bytes, so these take 3 ms and 3 MB.
pub const ITEMS_AT_ONCE: usize = 32 << 10;

/// The state after the commands up to a slot.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct State<M> {
    /// The last slot whose command was executed.
    pub slot: u64,
    /// The time of the last command; see [`Command::time`].
    pub time: u64,
    /// For each node, the incarnation and number of its last executed command.
    pub sessions: Sessions,
    pub machine: M,
}

/// The result of a command: its origin, and the reply if it was executed.
type CommandResult<R> = (Origin, Option<R>);

impl<M: Machine> State<M> {
    pub fn new(machine: M) -> State<M> {
        State { slot: 0, time: 0, sessions: BTreeMap::new(), machine }
    }

    /// Executes the command of the next slot, unless it or a later one of the same node was
    /// executed before.
    pub(super) fn execute(
        &mut self,
        command: Option<Command<M::Command>>,
    ) -> Option<CommandResult<M::Reply>> {
        self.slot += 1;
        let Command { origin, time, body } = command?;
        self.time = self.time.max(time);
        if origin.number == 0 {
            self.machine.apply(body, self.time); // No client waits for a command of the machine.
            return None;
        }
        let session = self.sessions.entry(origin.node).or_default();
        let is_next = (origin.incarnation, origin.number) > *session;
        let reply = is_next.then(|| {
            *session = (origin.incarnation, origin.number);
            self.machine.apply(body, self.time)
        });
        Some((origin, reply))
    }
}

/// Work that another thread can do for a replica.
#[derive(Debug)]
pub struct Work<M: Machine>(Task<M>);

#[derive(Debug)]
enum Task<M: Machine> {
    /// Executes commands on a clone of the state.
    Commands {
        /// The number of the task, or 0 if only its old state is left.
        number: u64,
        state: State<M>,
        commands: VecDeque<Option<Command<M::Command>>>,
        results: Vec<CommandResult<M::Reply>>,
        weight: usize,
    },
    /// Executes a read on a clone of the machine.
    Read { machine: M, id: u64, query: M::Query, reply: Option<M::Reply> },
}

impl<M: Machine> Work<M> {
    /// Returns whether the work consists of commands. They must be executed in order, so only one
    /// such work exists at a time.
    pub fn has_commands(&self) -> bool {
        matches!(self.0, Task::Commands { .. })
    }

    /// Returns whether the replica needs the results. Otherwise the work only holds an old state.
    pub fn has_results(&self) -> bool {
        match &self.0 {
            Task::Commands { number, .. } => *number > 0,
            Task::Read { .. } => true,
        }
    }

    /// Does the work. This can take long.
    pub fn run(&mut self) {
        match &mut self.0 {
            Task::Commands { state, commands, results, weight, .. } => {
                for command in commands.drain(..) {
                    *weight += weight_of::<M>(command.as_ref());
                    results.extend(state.execute(command));
                }
            }
            Task::Read { machine, query, reply, .. } => {
                *reply = Some(machine.query(query));
                *machine = M::default(); // Dropping a state can take long, too.
            }
        }
    }
}

fn weight_of<M: Machine>(command: Option<&Command<M::Command>>) -> usize {
    command.map_or(0, |command| M::weight(&command.body))
}

/// What a leader has done about the next command of the machine itself.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Due {
    /// The term and the slot at which it has proposed the last one.
    pub(super) proposed: (u64, u64),
    /// The time of the log for which the timer is set.
    pub timer: Option<u64>,
}

/// The work that a replica has not done yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Execution<M: Machine> {
    /// The commands after the state's slot that the order has delivered.
    pub commands: VecDeque<Option<Command<M::Command>>>,
    /// Reads that may take long. The state is recent enough for them.
    pub reads: VecDeque<(u64, M::Query)>,
    /// Whether the replica waits until its driver has handled other events.
    pub(super) is_paused: bool,
    /// The number of the last task with commands, and whether another thread has it.
    last_task: u64,
    is_lent: bool,
}

impl<M: Machine> Execution<M> {
    pub fn new() -> Execution<M> {
        let (commands, reads) = (VecDeque::new(), VecDeque::new());
        Execution { commands, reads, is_paused: false, last_task: 0, is_lent: false }
    }

    /// Drops all commands, and the results of those that another thread executes, because a later
    /// state includes them.
    pub fn drop_commands(&mut self) {
        self.commands.clear();
        self.is_lent = false;
    }

    /// Returns whether something is left to do.
    pub fn is_busy(&self) -> bool {
        self.is_lent || !(self.commands.is_empty() && self.reads.is_empty())
    }
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Returns the last slot that the order has delivered.
    pub fn delivered(&self) -> u64 {
        self.state.slot + self.execution.commands.len() as u64
    }

    /// Executes committed commands while the log is read, so that a long log is never in memory as
    /// a whole. The node then starts as if from a later checkpoint.
    pub(super) fn replay(&mut self) {
        while let Some(command) = self.order.replay(self.state.slot + 1) {
            let weight = weight_of::<M>(command.as_ref());
            self.state.execute(command); // Its client is gone.
            self.discard_old_commands(weight);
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
            let is_own = origin.node == self.me && origin.incarnation == self.incarnation;
            let update = if is_own { self.updates.remove(&origin.number) } else { None };
            let Some(Update { id, body, .. }) = update else { continue };
            match reply {
                Some(reply) => out.indicate(Indication::Reply { id, reply }),
                None => self.enqueue(id, body), // It was skipped, so it had no effect.
            }
        }
        self.has_state |= self.execution.commands.is_empty();
        self.discard_old_commands(weight);
        self.serve_waiting_reads(out);
    }

    /// Replies to the reads whose slot the state has reached.
    pub(super) fn serve_waiting_reads(&mut self, out: &mut Out<Self>) {
        while let Some(reads) = self.reads_by_slot.first_entry()
            && *reads.key() <= self.state.slot
        {
            let reads = reads.remove();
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
    fn discard_old_commands(&mut self, weight: usize) {
        if self.hold_for_transfer(weight) {
            return;
        }
        self.kept_weight += weight;
        if self.kept_weight >= self.limits.kept_weight {
            self.order.discard_up_to(self.kept_from);
            (self.kept_from, self.kept_weight) = (self.state.slot, 0);
        }
    }

    /// Proposes the next command of the machine itself when it is due, if this node leads. Sets a
    /// timer until then.
    pub(super) fn propose_due(&mut self, out: &mut Out<Self>) {
        let is_pending = (self.term, self.state.slot) < self.due.proposed;
        if self.leader != Some(self.me) || !self.execution.commands.is_empty() || is_pending {
            return;
        }
        let Some((at, body)) = self.state.machine.due() else { return };
        let now = self.time(out.now());
        if now >= at {
            let origin = Origin { node: self.me, incarnation: self.incarnation, number: 0 };
            if self.propose(Command { origin, time: 0, body }, out) {
                self.due.proposed = (self.term, self.order.last_slot());
                // The order has been flushed already. The timer causes the next flush.
                out.set(Timer::Due, Duration::ZERO..Duration::ZERO);
            }
        } else if self.due.timer != Some(at) {
            self.due.timer = Some(at);
            let delay = Duration::from_millis(at - now);
            out.set(Timer::Due, delay..delay);
        }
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
        Some(Work(Task::Commands {
            number: self.execution.last_task,
            state: self.state.clone(),
            commands: self.execution.commands.iter().take(COMMANDS_PER_WORK).cloned().collect(),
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
                    if self.execution.commands.len() <= COMMANDS_PER_WORK {
                        // After a restart, the queue has held the whole log.
                        self.execution.commands.shrink_to(COMMANDS_PER_WORK);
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
