//! The updates of a node's clients, from their arrival until they are applied.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::mem;

use super::interface::Command;
use crate::Machine;

/// The updates that are not yet applied.
///
/// Invariants: `pending` holds no number that was answered, and numbers in `unsent` that are
/// missing from `pending` are skipped. `unsent` ascends.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Updates<C> {
    /// The last number given to an update.
    pub last_number: u64,
    /// The updates by number.
    pub pending: BTreeMap<u64, Update<C>>,
    /// The total weight of `pending`.
    weight: usize,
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
    weight: usize,
    /// Whether the update was already pending when the retry timer last fired.
    is_old: bool,
}

impl<C> Updates<C> {
    pub fn new() -> Updates<C> {
        Updates {
            last_number: 0,
            pending: BTreeMap::new(),
            weight: 0,
            unsent: Vec::new(),
            last_forgotten: 0,
        }
    }

    /// Gives an update the next number, and marks it as unsent.
    pub fn enqueue(&mut self, id: u64, body: C, weight: usize) {
        self.last_number += 1;
        self.weight += weight;
        self.pending.insert(self.last_number, Update { id, body, weight, is_old: false });
        self.unsent.push(self.last_number);
    }

    /// Removes and returns an update.
    pub fn remove(&mut self, number: u64) -> Option<Update<C>> {
        let update = self.pending.remove(&number)?;
        self.weight -= update.weight;
        Some(update)
    }

    /// Returns the highest number before which less than `window` is pending. Later updates are not
    /// forwarded until earlier ones are applied.
    fn last_within(&self, window: usize) -> u64 {
        if !self.fills(window) {
            return u64::MAX;
        }
        let mut weight = 0;
        let last = self.pending.iter().find(|(_, update)| {
            weight += update.weight;
            weight >= window
        });
        last.map_or(u64::MAX, |(number, _)| *number)
    }

    /// Takes the unsent updates within a window.
    pub fn take_within(&mut self, window: usize) -> Vec<u64> {
        if self.unsent.is_empty() {
            return Vec::new();
        }
        let last = self.last_within(window);
        let later = self.unsent.split_off(self.unsent.partition_point(|number| *number <= last));
        mem::replace(&mut self.unsent, later)
    }

    /// Returns whether further updates would wait for the pending ones.
    pub fn fills(&self, window: usize) -> bool {
        self.weight >= window
    }

    /// Marks all updates as unsent.
    pub fn resend_all(&mut self) {
        self.unsent = self.pending.keys().copied().collect();
    }

    /// Marks the updates as unsent that were already pending at the last call. A leader does not
    /// repeat its own proposals: they stay in its log as long as it leads. An update ages only
    /// once it is within the window.
    pub fn resend_old(&mut self, is_leader: bool, window: usize) {
        let last = self.last_within(window);
        for (&number, update) in self.pending.range_mut(..=last) {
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
        let taken = mem::replace(&mut self.pending, later);
        self.weight -= taken.values().map(|update| update.weight).sum::<usize>();
        taken.into_values()
    }

    /// Drops the updates whose ids are below `before`.
    pub fn forget(&mut self, before: u64) {
        for (number, update) in self.pending.extract_if(.., |_, update| update.id < before) {
            self.last_forgotten = self.last_forgotten.max(number);
            self.weight -= update.weight;
        }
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
