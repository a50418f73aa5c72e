//! The steps by which an operator removes a member without the loss of a chunk.
//!
//! The change of the members is unconditional, and can commit at any later time. So the log first
//! notes that the removal has begun. From then on no master gives that member a chunk, whatever
//! happens to the drains. The change follows only if a master that has this note finds it safe.

use model::NodeId;

use crate::chunk::ChunkId;
use crate::message::Removal;
use crate::metadata::{Applied, Command};

/// The first format whose log notes removals.
const NOTES_REMOVALS: u64 = 6;

/// One attempt to remove a member. It begins with a check from chunk 0.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Departure {
    member: NodeId,
    format: u64,
    /// The number that the log has given this attempt.
    number: Option<u64>,
    has_begun_drain: bool,
}

/// What the owner of a [`Departure`] does next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// Asks the master about the chunks from this one on.
    Check(ChunkId),
    /// Logs a command, passes on its reply, and checks from chunk 0.
    Log(Command),
    /// Changes the members.
    Remove,
    /// Gives up, or checks again later.
    Blocked(Removal),
}

impl Departure {
    /// Begins an attempt in a cluster that has this format.
    pub fn new(member: NodeId, format: u64) -> Departure {
        Departure { member, format, number: None, has_begun_drain: false }
    }

    /// Returns the member.
    pub fn member(&self) -> NodeId {
        self.member
    }

    /// Continues with the master's answer to a check.
    pub fn note_checked(&mut self, removal: Removal) -> Step {
        match (removal, self.number) {
            (Removal::SafeBefore(next), _) => Step::Check(next),
            (Removal::NeedsDrain, _) => {
                self.has_begun_drain = true;
                Step::Log(Command::Drain(self.member, true))
            }
            (Removal::Safe, None) if self.format < NOTES_REMOVALS => Step::Remove,
            (Removal::Safe | Removal::SafeAfter(_), None) => {
                Step::Log(Command::BeginRemoval(self.member))
            }
            (Removal::SafeAfter(known), Some(own)) if known >= own => Step::Remove,
            // A deposed master has answered.
            (Removal::Safe | Removal::SafeAfter(_), Some(_)) => Step::Check(0),
            (Removal::Draining(_) | Removal::Loses(_) | Removal::OnlyMember, _) => {
                Step::Blocked(removal)
            }
        }
    }

    /// Notes the reply to the command of a [`Step::Log`].
    pub fn note_logged(&mut self, reply: &Applied) {
        if let Applied::RemovalBegun(number) = reply {
            assert!(self.number.is_none(), "An attempt begins once.");
            self.number = Some(*number);
        }
    }

    /// Returns whether this attempt has begun the member's drain.
    pub fn has_begun_drain(&self) -> bool {
        self.has_begun_drain
    }

    /// Ends an attempt whose change of the members was refused, or never asked for. Returns the
    /// command to log. After an unknown outcome the attempt must stay open.
    pub fn abandon(self) -> Option<Command> {
        self.number.map(|_| Command::AbandonRemoval(self.member))
    }
}
