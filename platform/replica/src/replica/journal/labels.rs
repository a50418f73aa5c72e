//! The name and the clock of a log, and the position that they give to each slot.

use model::{Fingerprint, NodeId};

use crate::replica::interface::{Command, Origin};
use crate::replica::state::State;
use crate::{Machine, MemberChange};

/// The nodes whose sessions are the labels. Real origins are seats, which are below 64.
pub const NAME: NodeId = NodeId(u16::MAX);
pub const CLOCK: NodeId = NodeId(u16::MAX - 1);

/// The value of a name that was dropped. Every name is greater.
pub const NO_NAME: u64 = 1;

/// A number that no member has.
const NOBODY: NodeId = NodeId(u16::MAX);

/// The bits of a position that follow its slot. The other 48 last nine years at a million slots a
/// second.
const HASH_BITS: u32 = 16;

/// The slots after which a request renews the name.
const RENEWAL_SLOTS: u64 = 1 << 20;

/// The slots after which nodes keep no journal for a name that was not renewed. An entry has at
/// least 21 bytes, so an agent that has missed seven million has lost its place in 128 MiB anyway.
const RECORDED_SLOTS: u64 = 8 << 20;

/// A session that serves as a label. The greatest one counts, so a late copy has no effect.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Label {
    /// The last slot that its author knew.
    pub slot: u64,
    pub value: u64,
}

/// What backups know about a log up to a slot. A state has all of it too.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Point {
    pub slot: u64,
    /// The latest time of the log, in milliseconds.
    time: u64,
    name: Label,
    clock: Label,
}

/// What a node does about the name. It asks its replica with a change that no directory accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Upkeep {
    /// Draws a name, or keeps the present one fresh.
    Renew,
    /// Draws another name.
    Rename,
}

/// Returns the slot of a position.
pub fn slot_of(position: u64) -> u64 {
    position >> HASH_BITS
}

impl Label {
    /// Returns the command that sets it, unless the machine has no members.
    pub fn command<M: Machine>(self, node: NodeId) -> Option<Command<M::Command>> {
        let origin = Origin { node, incarnation: self.slot, number: self.value };
        Some(Command { origin, time: 0, body: Upkeep::Renew.command::<M>()? })
    }
}

impl Point {
    pub(super) fn of<M>(state: &State<M>) -> Point {
        let label = |node| {
            let (slot, value) = state.sessions.get(&node).copied().unwrap_or_default();
            Label { slot, value }
        };
        Point { slot: state.slot, time: state.time, name: label(NAME), clock: label(CLOCK) }
    }

    /// Passes the next slot, as the state will.
    pub fn advance<C>(&mut self, command: Option<&Command<C>>) {
        self.slot += 1;
        let Some(Command { origin, time, .. }) = command else { return };
        self.time = self.time.max(*time);
        let label = Label { slot: origin.incarnation, value: origin.number };
        match origin.node {
            NAME => self.name = self.name.max(label),
            CLOCK => self.clock = self.clock.max(label),
            _ => {}
        }
    }

    pub fn name(&self) -> Option<u64> {
        (self.name.value > NO_NAME).then_some(self.name.value)
    }

    /// Returns whether nodes keep this slot in their journals.
    pub fn is_recorded(&self) -> bool {
        self.has_name_within(RECORDED_SLOTS)
    }

    pub fn needs_renewal(&self) -> bool {
        !self.has_name_within(RENEWAL_SLOTS)
    }

    pub fn position(&self) -> u64 {
        let hash = Fingerprint::of(&(self.clock, self.time));
        self.slot << HASH_BITS | hash >> (u64::BITS - HASH_BITS)
    }

    /// Returns the microseconds since 1970 at a time of the log. Without a clock, that is in 1970.
    pub fn time_of_day(&self, time: u64) -> u64 {
        self.clock.value.saturating_add(time.saturating_mul(1_000))
    }

    fn has_name_within(&self, slots: u64) -> bool {
        self.name().is_some() && self.slot.saturating_sub(self.name.slot) < slots
    }
}

impl Upkeep {
    pub fn of<M: Machine>(update: &M::Command) -> Option<Upkeep> {
        let is_meant = |upkeep: &Upkeep| upkeep.command::<M>().as_ref() == Some(update);
        [Upkeep::Renew, Upkeep::Rename].into_iter().find(is_meant)
    }

    pub fn command<M: Machine>(self) -> Option<M::Command> {
        M::member_change(match self {
            Upkeep::Renew => MemberChange::Remove(NOBODY),
            Upkeep::Rename => MemberChange::Promote(NOBODY),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_is_not_renewed_ends_the_journal_but_stays() {
        let name = Label { slot: 5, value: 7 };
        let after = |slots| Point { slot: name.slot + slots, name, ..Point::default() };
        assert!(!after(RENEWAL_SLOTS - 1).needs_renewal());
        assert!(after(RENEWAL_SLOTS).needs_renewal() && after(RENEWAL_SLOTS).is_recorded());
        assert!(!after(RECORDED_SLOTS).is_recorded());
        assert_eq!(after(RECORDED_SLOTS).name(), Some(7));
    }
}
