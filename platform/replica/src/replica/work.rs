//! The commands and reads that wait for their execution, and the work that other threads take.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use super::interface::Command;
use super::state::{CommandResult, State, weight_of};
use crate::Machine;

/// Work that another thread can do for a replica.
#[derive(Debug)]
pub struct Work<M: Machine>(pub(super) Task<M>);

#[derive(Debug)]
pub(super) enum Task<M: Machine> {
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

/// The work that a replica has not done yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Execution<M: Machine> {
    /// The commands after the state's slot that the order has delivered.
    pub commands: VecDeque<Option<Command<M::Command>>>,
    /// Reads that may take long. The state is recent enough for them.
    pub reads: VecDeque<(u64, M::Query)>,
    /// Whether the replica waits until its driver has handled other events.
    pub is_paused: bool,
    /// The number of the last task with commands, and whether another thread has it.
    pub last_task: u64,
    pub is_lent: bool,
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
