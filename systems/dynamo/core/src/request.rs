//! What a client asks of one key, and what it gets.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use dynamo_types::{Kind, Reply, Text, VersionVector, commands};
use model::named;
use serde::{Deserialize, Serialize};

use crate::connection::errors::explain;
use crate::key::Key;

/// A request about one key, or about the keys of one partition.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Request {
    /// The key. A listing uses only its database.
    pub key: Key,
    /// What to do.
    pub action: Action,
    /// How many replicas take part.
    pub consistency: Consistency,
    /// What the client's session has done in this partition, if it wants a guarantee.
    pub past: Option<Box<Past>>,
}

/// What a request does.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Action {
    /// Executes commands of Redis on this key, with no other command between them. Each has its
    /// name and its arguments, as [`commands::execute`] takes them.
    Commands(Vec<Vec<Bytes>>),
    /// Answers once the key exists, or after ten heartbeats. The answer has no replies.
    Wait,
    /// Returns all concurrent values of a string.
    Siblings,
    /// Replaces the values of a string that this context has seen.
    Put(VersionVector, Bytes),
    /// Goes through about `count` keys from a place on, at most to the end of its partition.
    Keys {
        /// The place.
        from: u64,
        /// The number of keys to examine.
        count: u32,
    },
    /// Counts the keys of the partition that has this place.
    Count(u64),
}

/// The quorums of a request. A quorum counts at most as many nodes as have a replica.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Consistency {
    /// R: the number of nodes whose state a command sees.
    pub read: u8,
    /// W: the number of nodes that have a write on their disks before it is acknowledged.
    pub write: u8,
    /// Which nodes count.
    pub quorum: Quorum,
}

named! {
    /// Which nodes count for a quorum.
    pub enum Quorum {
        /// The first N nodes that can be reached, so fallback nodes too.
        Sloppy,
        /// Only the primaries of the key.
        Strict,
        /// A majority of the primaries, whatever R and W are. A read writes back what it returns.
        Linearizable,
    }
}

/// The session guarantees (Terry and others, 1994).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Guarantees {
    /// A read sees the session's earlier writes.
    pub read_your_writes: bool,
    /// A read sees all that the session's earlier reads saw.
    pub monotonic_reads: bool,
    /// A write follows the session's earlier writes of that key.
    pub monotonic_writes: bool,
    /// A write follows what the session has read of that key.
    pub writes_follow_reads: bool,
}

/// What a session has done in one partition.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Past {
    /// What it wants.
    pub guarantees: Guarantees,
    /// The writes that its reads have seen.
    pub read: VersionVector,
    /// Its writes, and those that they have seen.
    pub written: VersionVector,
}

/// The result of a request.
pub type Outcome = Result<Answer, Failure>;

/// The result of an offer of writes. The node has not executed those after the counted ones.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum BundleOutcome {
    /// So many of the first writes have succeeded, perhaps none.
    Stored(usize),
    /// So many of them may have taken effect, or may still do so.
    Unknown(usize),
}

/// The answer to a request. A version vector is the context of the key after it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// The reply to each command. A put has the reply `OK`.
    Replies(Vec<Reply>, VersionVector),
    /// The concurrent values, the latest first.
    Siblings(Vec<Bytes>, VersionVector),
    /// Keys with their types, and the place at which to go on, unless the ring ends.
    Keys(Vec<(Bytes, Kind)>, Option<u64>),
    /// The number of keys.
    Count(u64),
}

named! {
    /// The reason why a request has no answer. Only after `Unknown` can it have had an effect.
    pub enum Failure {
        /// Too few nodes or primaries can be reached, or have answered.
        Unavailable,
        /// No node that can be reached has what the session or the context of a put has seen.
        Behind,
        /// The write may have taken effect, or may still do so.
        Unknown,
        /// The node has as much data as it may hold.
        Full,
        /// A string, or what the write adds, would exceed [`commands::MAX_KEY_BYTES`].
        TooLarge,
        /// Only reads and a plain `SET` can be linearizable.
        NotLinearizable,
        /// The key has another type than a string.
        WrongType,
        /// No node that can be reached has all keys of the partition yet.
        Incomplete,
    }
}

impl Request {
    /// Returns the place on the ring that it concerns.
    pub fn place(&self) -> u64 {
        match self.action {
            Action::Keys { from, .. } | Action::Count(from) => from,
            _ => self.key.place(),
        }
    }

    /// Returns whether it is a write that may be executed again: a plain `SET`, unless that is
    /// linearizable.
    pub(crate) fn is_repeatable(&self) -> bool {
        self.action.is_plain_set() && self.consistency.quorum != Quorum::Linearizable
    }
}

impl Action {
    /// Returns whether it may change the key.
    pub fn writes(&self) -> bool {
        match self {
            Action::Commands(all) => all.iter().any(|command| commands::writes(command)),
            Action::Put(..) => true,
            _ => false,
        }
    }

    /// Returns whether it is a `SET` without options. Its reply does not depend on the key's state.
    pub fn is_plain_set(&self) -> bool {
        let Action::Commands(all) = self else { return false };
        let [command] = &all[..] else { return false };
        command.len() == 3 && command[0].eq_ignore_ascii_case(b"set")
    }

    /// Returns whether its answer shows the state of the key.
    pub fn reads(&self) -> bool {
        !self.is_plain_set() && !matches!(self, Action::Put(..))
    }

    /// Returns whether it concerns all keys of a partition.
    pub(crate) fn is_listing(&self) -> bool {
        matches!(self, Action::Keys { .. } | Action::Count(_))
    }

    /// Returns its commands, if it has any.
    pub(crate) fn commands(&self) -> &[Vec<Bytes>] {
        if let Action::Commands(all) = self { all } else { &[] }
    }

    /// Returns the bytes of its arguments.
    pub fn bytes(&self) -> usize {
        match self {
            Action::Commands(all) => all.iter().flatten().map(Bytes::len).sum(),
            Action::Put(_, value) => value.len(),
            _ => 0,
        }
    }
}

impl BundleOutcome {
    /// Returns the reply to each write that the node has taken.
    pub fn replies(self) -> Vec<Reply> {
        match self {
            BundleOutcome::Stored(count) => vec![Reply::ok(); count],
            BundleOutcome::Unknown(count) => vec![explain(Failure::Unknown); count],
        }
    }
}

impl Default for Consistency {
    /// Returns the setting of the paper.
    fn default() -> Consistency {
        Consistency { read: 2, write: 2, quorum: Quorum::Sloppy }
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.action {
            Action::Commands(all) => {
                all.iter().flatten().try_for_each(|word| write!(f, "{} ", Text(word)))?;
            }
            Action::Wait => write!(f, "wait {} ", self.key)?,
            Action::Siblings => write!(f, "siblings {} ", self.key)?,
            Action::Put(context, value) => {
                write!(f, "put {} {context} {} ", self.key, Text(value))?
            }
            Action::Keys { from, .. } => write!(f, "keys {from:x} ")?,
            Action::Count(from) => write!(f, "count {from:x} ")?,
        }
        match self.consistency {
            Consistency { quorum: Quorum::Linearizable, .. } => f.write_str("linearizable"),
            Consistency { read, write, quorum } => write!(f, "{quorum} R={read} W={write}"),
        }
    }
}

impl Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Replies(replies, context) => {
                replies.iter().try_for_each(|reply| write!(f, "{reply} "))?;
                write!(f, "at {context}")
            }
            Answer::Siblings(values, context) => {
                values.iter().try_for_each(|value| write!(f, "{} ", Text(value)))?;
                write!(f, "at {context}")
            }
            Answer::Keys(keys, _) => write!(f, "{} keys", keys.len()),
            Answer::Count(count) => write!(f, "{count} keys"),
        }
    }
}
