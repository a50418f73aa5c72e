//! What the layer above provides: the state machine of a group, and the process around all groups.

use core::fmt::Debug;
use core::hash::Hash;

use bytes::Bytes;
use model::{Process, Value};

use crate::interface::{GroupId, Message, Record};

/// The deterministic state machine of one group. A clone must take little time.
pub trait Machine: Clone + Eq + Hash + Debug + Default + 'static {
    /// An entry of the log.
    type Command: Value;
    /// A part of the state, small enough for one message.
    type Part: Value;
    /// What a command tells the leader.
    type Output: Clone + Eq + Hash + Debug;
    /// Settings that are no part of the state. They must be equal on all nodes.
    type Context: Clone + Eq + Hash + Debug;

    /// Executes the next command. A split also returns a new group: a number that no group has had,
    /// and its first state. That group begins with the members of this one.
    fn apply(
        &mut self,
        command: &Self::Command,
        context: &Self::Context,
    ) -> (Self::Output, Option<(GroupId, Self)>);

    /// Returns the part of about `limit` bytes that begins at a place, and the place of the next
    /// part if there is one. The first part begins at the empty place.
    fn part(&self, from: &Bytes, limit: usize) -> (Self::Part, Option<Bytes>);

    /// Does the same for another node. A machine that keeps some of its state in files names them
    /// in [`part`](Machine::part), but must send their content. It returns `None` for a part that
    /// needs them, and its process then answers a [`PartRequest`](crate::PartRequest). The first
    /// part needs none.
    fn part_for_peer(&self, from: &Bytes, limit: usize) -> Option<(Self::Part, Option<Bytes>)> {
        Some(self.part(from, limit))
    }

    /// Adds a part to a state that began as the default one, and has all parts before it. A state
    /// that lacks its last parts can be divided into parts too.
    fn add_part(&mut self, part: &Self::Part);

    /// Returns the approximate size of a command in bytes.
    fn weight(command: &Self::Command) -> usize;

    /// Returns whether a command brings data into memory that this replica has in files.
    fn is_loaded_by(&self, _command: &Self::Command) -> bool {
        false
    }

    /// Returns the approximate size of the state in bytes, in constant time.
    fn size(&self) -> u64;

    /// Returns whether two states may be the result of the same commands. They can differ in what
    /// [`Groups::edit`](crate::Groups::edit) has changed.
    fn agrees_with(&self, other: &Self) -> bool {
        self == other
    }
}

/// A process whose messages and records include those of groups. Every such process has this trait.
pub trait Parent<M: Machine>:
    Process<Message: From<Message<M::Command, M::Part>>, Record: From<Record<M::Command, M::Part>>>
{
}

impl<M: Machine, P> Parent<M> for P where
    P: Process<
            Message: From<Message<M::Command, M::Part>>,
            Record: From<Record<M::Command, M::Part>>,
        >
{
}
