//! A rolling upgrade that lasts until the faults heal. Each node takes its peers for nodes of
//! release 4. It must then send no vote, packed piece, read of present keys or confirming read, and
//! must not call the upgrade finalized. Log entries, parts of states and files are not checked.

use super::audit::{Verdict, require};
use super::server::Server;
use crate::Message;
use crate::message::{Attempt, RangeRequest, Status, Step};
use crate::range::Changes;

impl Server {
    /// Makes a status look like one of release 4, while the upgrade lasts.
    pub(super) fn backdate(&self, message: &mut Message) {
        if let Message::Status(status) = message
            && self.is_upgrading()
        {
            status.mebibytes &= !(Status::KNOWS_RELEASE_5 | Status::IS_FINALIZED);
        }
    }

    /// Checks that a message is none of those kinds while the upgrade lasts.
    pub(super) fn check_format(&self, message: &Message) -> Verdict {
        let is_new = match message {
            Message::Request(.., RangeRequest::Piece(piece)) => {
                matches!(piece.step, Step::Vote(..))
                    || matches!(piece.writes.changes, Changes::Packed(_))
            }
            Message::Request(.., RangeRequest::Try(_, Attempt::Present))
            | Message::ConfirmingRead(..) => true,
            Message::Status(status) => status.knows(Status::IS_FINALIZED),
            _ => false,
        };
        require(!is_new || !self.is_upgrading(), "a peer may run release 4")
    }

    fn is_upgrading(&self) -> bool {
        self.deployment.is_upgrading && !self.has_healed
    }
}
