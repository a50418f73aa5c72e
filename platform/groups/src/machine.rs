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

    /// Adds a part to a state that began as the default one, and has all parts before it.
    fn add_part(&mut self, part: &Self::Part);

    /// Returns the approximate size of a command in bytes.
    fn weight(command: &Self::Command) -> usize;

    /// Returns the approximate size of the state in bytes, in constant time.
    fn size(&self) -> u64;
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
