//! The updates of a node's clients, from their arrival until they are applied.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use super::interface::Command;
use crate::Machine;

/// The updates that are not yet applied.
///
/// Invariants: `pending` holds no number that was answered, and numbers in `unsent` that are
/// missing from `pending` are skipped.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Updates<C> {
    /// The last number given to an update.
    pub last_number: u64,
    /// The updates by number.
    pub pending: BTreeMap<u64, Update<C>>,
    /// The numbers of the updates to send to the leader.
    pub unsent: Vec<u64>,
    /// The highest number of an update that was dropped because its client no longer waits. Only an
    /// invariant reads it.
    pub last_forgotten: u64,
}

/// An update that is not yet applied.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Update<C> {
    pub id: u64,
    pub body: C,
    /// Whether the update was already pending when the retry timer last fired.
    is_old: bool,
}

impl<C> Updates<C> {
    pub fn new() -> Updates<C> {
        Updates { last_number: 0, pending: BTreeMap::new(), unsent: Vec::new(), last_forgotten: 0 }
    }

    /// Gives an update the next number, and marks it as unsent.
    pub fn enqueue(&mut self, id: u64, body: C) {
        self.last_number += 1;
        self.pending.insert(self.last_number, Update { id, body, is_old: false });
        self.unsent.push(self.last_number);
    }

    /// Marks all updates as unsent.
    pub fn resend_all(&mut self) {
        self.unsent = self.pending.keys().copied().collect();
    }

    /// Marks the updates as unsent that were already pending at the last call. A leader does not
    /// repeat its own proposals: they stay in its log as long as it leads.
    pub fn resend_old(&mut self, is_leader: bool) {
        for (&number, update) in &mut self.pending {
            // An update that is sent again counts as new. Otherwise an order that is merely slow
            // would get more work each time the timer fires.
            if update.is_old && !is_leader {
                self.unsent.push(number);
            }
            update.is_old = !update.is_old;
        }
        self.unsent.sort_unstable();
        self.unsent.dedup();
    }

    /// Removes and returns the updates up to a number.
    pub fn take_up_to(&mut self, number: u64) -> impl Iterator<Item = Update<C>> + use<C> {
        let later = self.pending.split_off(&(number + 1));
        mem::replace(&mut self.pending, later).into_values()
    }

    /// Drops the updates whose ids are below `before`.
    pub fn forget(&mut self, before: u64) {
        let dropped = self.pending.extract_if(.., |_, update| update.id < before);
        self.last_forgotten = dropped.map(|(number, _)| number).fold(self.last_forgotten, u64::max);
        self.unsent.retain(|number| self.pending.contains_key(number));
    }
}

/// Splits a list of commands into messages that weigh little more than `limit`.
pub(super) fn split_by_weight<M: Machine>(
    commands: Vec<Command<M::Command>>,
    limit: usize,
) -> Vec<Vec<Command<M::Command>>> {
    let mut messages: Vec<Vec<_>> = Vec::new();
    let mut weight = limit;
    for command in commands {
        if weight >= limit {
            messages.push(Vec::new());
            weight = 0;
        }
        weight += M::weight(&command.body);
        messages.last_mut().expect("The first command starts a message.").push(command);
    }
    messages
}
