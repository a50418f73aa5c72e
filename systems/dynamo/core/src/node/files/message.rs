//! The messages about files.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use dynamo_types::VersionVector;
use model::{NodeId, Out};
use serde::{Deserialize, Serialize};

use crate::key::Key;
use crate::node::{Message, Node};
use crate::store::{Condition, State};

/// A message between nodes with files. A new variant goes at the end.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum FileMessage {
    /// The answer to a greeting of release 5.
    Hello,
    /// Whether so many messages wait at the sender that its writers should wait too.
    Backlog(bool),
    /// Asks for all that a member can read at the places of a hole.
    Question(Question),
    /// The answer to the question with this number.
    Answer(u64, Excerpt),
    /// Times of day in nanoseconds, for a node that has asked for them.
    Time {
        /// That of the sender.
        own: u64,
        /// That of a third member.
        third: Option<u64>,
    },
}

/// The question for some places of one partition.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Question {
    pub(super) number: u64,
    pub(super) first: u64,
    pub(super) last: u64,
    /// The keys that other members have there. A damaged replica may know that they are absent.
    pub(super) keys: Vec<Key>,
}

/// All that a member can read from the first place of a question on.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Excerpt {
    pub(super) view: u64,
    pub(super) last: u64,
    pub(super) condition: Condition,
    /// The writes that all keys of its replica reflect.
    pub(super) seen: VersionVector,
    /// The keys in their order, each with its whole context.
    pub(super) states: Vec<State>,
    /// The keys that are too large for a message.
    pub(super) oversized: Vec<Key>,
}

impl Node {
    pub(in crate::node) fn take_file_message(
        &mut self,
        from: NodeId,
        message: FileMessage,
        out: &mut Out<Self>,
    ) {
        match message {
            FileMessage::Hello => {}
            // A `StoredNode` has asked for it, and takes it.
            FileMessage::Time { .. } => {}
            FileMessage::Backlog(is_long) => self.note_backlog(from, is_long, out),
            FileMessage::Question(question) => self.begin_answer(from, question, out),
            FileMessage::Answer(number, excerpt) => self.take_answer(from, number, excerpt, out),
        }
    }
}

impl From<FileMessage> for Message {
    fn from(message: FileMessage) -> Message {
        Message::Files(Box::new(message))
    }
}

impl Display for FileMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FileMessage::Hello => f.write_str("Hello"),
            FileMessage::Time { own, .. } => write!(f, "Time {own}"),
            FileMessage::Backlog(true) => f.write_str("Backlog"),
            FileMessage::Backlog(false) => f.write_str("No backlog"),
            FileMessage::Question(it) => write!(f, "Salvage {:x} to {:x}", it.first, it.last),
            FileMessage::Answer(_, Excerpt { condition, states, last, seen, .. }) => {
                write!(f, "Salvaged {} to {last:x}, {condition:?} {seen}", states.len())
            }
        }
    }
}
