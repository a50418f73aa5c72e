//! The replicated state: the machine, and the sessions by which it executes each command once.

use alloc::collections::BTreeMap;

use bytes::Bytes;

use super::interface::{Command, Origin, Sessions, StatePart};
use crate::Machine;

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
pub(super) type CommandResult<R> = (Origin, Option<R>);

impl<M: Machine> State<M> {
    pub fn new(machine: M) -> State<M> {
        State { slot: 0, time: 0, sessions: BTreeMap::new(), machine }
    }

    /// Executes the command of the next slot, unless it or a later one of the same node was
    /// executed before.
    pub fn execute(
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

    /// Returns the part that begins at a place. The order continues from `base` after the state.
    pub fn part<B>(&self, base: B, from: Bytes) -> StatePart<B, M::Part> {
        let (content, next) = self.machine.part(&from);
        let (slot, time, sessions) = (self.slot, self.time, self.sessions.clone());
        StatePart { slot, base, time, sessions, from, content, next }
    }
}

/// Returns the weight of the command in a slot.
pub(super) fn weight_of<M: Machine>(command: Option<&Command<M::Command>>) -> usize {
    command.map_or(0, |command| M::weight(&command.body))
}
