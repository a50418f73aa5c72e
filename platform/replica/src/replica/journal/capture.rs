//! The questions of a backup's agent, and a node's answers.

use alloc::collections::VecDeque;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::labels::{Point, Upkeep};
use super::window::{Journal, Miss};
use crate::Machine;
use crate::replica::state::State;

/// What an agent asks of a node. New variants go at the end.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Question {
    /// Asks for the state.
    Base,
    /// Asks for all committed commands after a position.
    Changes {
        /// The name of the log.
        name: u64,
        /// The position.
        after: u64,
    },
}

/// The first piece of a node's response. New variants go at the end.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// The records of a base follow.
    Base {
        /// The name of the log.
        name: u64,
        /// The position of the state.
        position: u64,
    },
    /// Pieces for [`changes_in`](super::changes_in) follow.
    Changes,
    /// The name of the log was lost before it was committed. A further question may succeed.
    Unnamed,
    /// This node no longer has those commands, or has received a state in their place.
    Discarded,
    /// The position belongs to another log.
    OtherLog,
}

/// The state and the journal of a replica. Its answers are current only if a linearizable read of
/// that replica has ended between the question and the capture.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Capture<M> {
    pub(super) state: State<M>,
    pub(super) journal: Journal,
}

/// A response: an [`Answer`], the pieces that it announces, and an empty one. A part of a state is
/// encoded when it is needed.
#[derive(Debug)]
pub struct Pieces<M> {
    ready: VecDeque<Bytes>,
    /// The machine of a base, and the place of its next part.
    parts: Option<(M, Bytes)>,
    has_ended: bool,
}

impl<M: Machine> Capture<M> {
    /// Returns the update that the node must execute before it answers from a new capture, if any.
    pub fn upkeep(&self, question: Question) -> Option<M::Command> {
        let upkeep = match question {
            Question::Base => Upkeep::Renew,
            Question::Changes { name, .. } if self.journal.end.name() != Some(name) => return None,
            Question::Changes { after, .. } => match self.journal.entries_after(after) {
                Err(Miss::Unknown) => Upkeep::Rename,
                Ok(_) | Err(Miss::Discarded) => Upkeep::Renew,
            },
        };
        let is_due = upkeep == Upkeep::Rename || Point::of(&self.state).needs_renewal();
        if is_due { upkeep.command::<M>() } else { None }
    }

    /// Returns the response to a question.
    pub fn answer(self, question: Question) -> Pieces<M> {
        match question {
            Question::Base => self.base(),
            Question::Changes { name, .. } if self.journal.end.name() != Some(name) => {
                Pieces::new(Answer::OtherLog, [])
            }
            Question::Changes { after, .. } => match self.journal.entries_after(after) {
                Ok(entries) => Pieces::new(Answer::Changes, entries),
                Err(Miss::Discarded) => Pieces::new(Answer::Discarded, []),
                Err(Miss::Unknown) => Pieces::new(Answer::OtherLog, []),
            },
        }
    }

    fn base(self) -> Pieces<M> {
        let point = Point::of(&self.state);
        let (Some(name), true) = (point.name(), point.is_recorded()) else {
            return Pieces::new(Answer::Unnamed, []);
        };
        let State { slot, time, sessions, machine, .. } = self.state;
        let answer = Answer::Base { name, position: point.position() };
        let pieces = Pieces::new(answer, [encode(&(slot, time, sessions))]);
        Pieces { parts: Some((machine, Bytes::new())), ..pieces }
    }
}

impl<M> Pieces<M> {
    fn new(answer: Answer, pieces: impl IntoIterator<Item = Bytes>) -> Pieces<M> {
        let ready = [encode(&answer)].into_iter().chain(pieces).collect();
        Pieces { ready, parts: None, has_ended: false }
    }
}

impl<M: Machine> Iterator for Pieces<M> {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if let Some(piece) = self.ready.pop_front() {
            return Some(piece);
        }
        let Some((machine, place)) = self.parts.take() else {
            let has_ended = core::mem::replace(&mut self.has_ended, true);
            return if has_ended { None } else { Some(Bytes::new()) };
        };
        let (part, next) = machine.part(&place);
        self.parts = next.map(|next| (machine, next));
        let piece = encode(&part);
        assert!(!piece.is_empty(), "Only the last piece is empty.");
        Some(piece)
    }
}

fn encode(value: &impl Serialize) -> Bytes {
    postcard::to_vec(value).expect("A vector has room.").into()
}
