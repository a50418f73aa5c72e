//! The interface of a replicated state machine.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::hash::Hash;

use bytes::Bytes;
use model::{NodeId, Value};

use crate::{Directory, MemberChange, MemberError};

/// The number of searches that are prefetched together. A core waits for about that many cache
/// lines at once, and their leaves take a small part of its cache.
pub const PREFETCHED_AT_ONCE: usize = 32;

/// A deterministic state machine that turns commands into replies.
///
/// The same commands in the same order produce the same state and the same replies on every node.
/// `apply` and `query` must not panic, whatever a client has sent: a command that cannot be
/// executed changes nothing, and its reply says why.
pub trait Machine: Clone + Eq + Hash + Debug + Default + 'static {
    /// A command changes the state and is replicated.
    type Command: Value;
    /// A query reads the state and is not replicated.
    type Query: Value;
    /// The reply to a command or a query.
    type Reply: Value;

    /// A part of the state, small enough for one message.
    type Part: Value;

    /// Returns the part of the state that begins at a place, and the place of the next part if
    /// there is one. The first part begins at the empty place. A part has about 256 KiB.
    fn part(&self, from: &Bytes) -> (Self::Part, Option<Bytes>);

    /// Adds a part to a state that has received all parts before it.
    fn add_part(&mut self, part: Self::Part);

    /// Executes the next command of the log, at this time of the log in milliseconds. The time is
    /// the same on all nodes and never decreases, except that a command from [`due`](Machine::due)
    /// gets a slightly earlier one if nodes may lie.
    fn apply(&mut self, command: Self::Command, time: u64) -> Self::Reply;

    /// Executes a query on the current state.
    fn query(&self, query: &Self::Query) -> Self::Reply;

    /// Loads the memory that the next commands will need into the processor's cache. A large state
    /// is rarely there, and several commands can wait for it at the same time.
    fn prefetch<'a>(&self, commands: impl Iterator<Item = &'a Self::Command>) {
        let _ = commands;
    }

    /// Does the same for queries.
    fn prefetch_reads<'a>(&self, queries: impl Iterator<Item = &'a Self::Query>) {
        let _ = queries;
    }

    /// Returns whether a command may take so long that others should not wait for it: more than
    /// about a millisecond.
    fn is_long(&self, command: &Self::Command) -> bool {
        let _ = command;
        false
    }

    /// Returns whether a query may take that long.
    fn is_long_read(&self, query: &Self::Query) -> bool {
        let _ = query;
        false
    }

    /// Returns the number of items, such as keys, that a query has read for this reply.
    fn items(reply: &Self::Reply) -> usize {
        let _ = reply;
        1
    }

    /// Returns the command that the machine needs next without a request of a client, and the time
    /// of the log at which it is due. The leader proposes it then. It must be harmless to execute
    /// it more than once.
    fn due(&self) -> Option<(u64, Self::Command)> {
        None
    }

    /// Prepares the state of a survivor that goes on alone, at this time of the log. Clients may
    /// have seen later commands, which are lost, so the machine skips the numbers that those may
    /// have given out. Returns a sentence that tells the operator what else is affected.
    fn skip_lost_history(&mut self, time: u64) -> Option<&'static str> {
        let _ = time;
        None
    }

    /// Returns the members of the cluster, if the state includes them.
    fn directory(&self) -> Option<&Directory> {
        None
    }

    /// Returns whether these members have only a part of some changes that belong together. The
    /// voters of the order stay as they are until the rest has followed.
    fn awaits_member_changes(&self, members: &Directory) -> bool {
        let _ = members;
        false
    }

    /// Returns the command that changes the members, if the state includes them.
    fn member_change(change: MemberChange) -> Option<Self::Command> {
        let _ = change;
        None
    }

    /// Returns the member that such a command has changed, or why it was refused, if this is the
    /// reply to one.
    fn changed_member(reply: &Self::Reply) -> Option<Result<NodeId, MemberError>> {
        let _ = reply;
        None
    }

    /// Returns a sentence that tells an operator how to move a member to these peer URLs, if the
    /// system has a way. A node logs it when the directory has it at other URLs.
    fn move_hint(urls: &str) -> Option<String> {
        let _ = urls;
        None
    }

    /// Returns the approximate size of a command in bytes, in a message or in the log. It limits
    /// the size of batches.
    fn weight(command: &Self::Command) -> usize {
        let _ = command;
        1
    }

    /// Returns the approximate size of the state in bytes of memory, for status reports. A
    /// replica keeps up to as much of its log for nodes that lag.
    fn size(&self) -> u64 {
        0
    }

    /// Returns numbers for metrics and the console, as in [`served::Report::gauges`]. It must take
    /// constant time in the size of the state.
    fn gauges(&self) -> Vec<(&'static str, &'static str, i64)> {
        Vec::new()
    }
}
