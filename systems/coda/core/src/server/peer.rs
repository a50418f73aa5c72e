//! The kind of program at the other end of a connection.

use replica::Operation;

use super::Request;
use crate::interface::{Command, Query};

/// The requests that a connection has had.
///
/// A program of format 6 gets no extended attributes. That does a mount no harm, but a backup would
/// silently lack them. Both register and then pull, but only a mount asks for the version first.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Peer {
    has_registered: bool,
    has_asked_version: bool,
}

impl Peer {
    pub(super) fn note(&mut self, request: &Request) {
        match request {
            Request::Call(Operation::Update(Command::Register(_))) => self.has_registered = true,
            Request::Call(Operation::Read(Query::Version)) | Request::Watch(_) => {
                self.has_asked_version = true;
            }
            _ => {}
        }
    }

    pub(super) fn is_backup(self) -> bool {
        self.has_registered && !self.has_asked_version
    }
}
