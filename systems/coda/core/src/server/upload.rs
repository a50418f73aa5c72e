//! The upload of a piece, or of its layer.
//!
//! It never empties a file, because a repeated request may arrive after the commit. The remains of
//! an attempt that has failed are replaced by a rename.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use replica::Operation;

use super::{Failure, FailureKind, FileCall, Outcome, Response, Server, Step};
use crate::interface::{Query, Refusal, Reply};
use crate::object::Piece;
use crate::transaction::TransactionId;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Upload {
    id: TransactionId,
    piece: Piece,
    /// The bytes, unless the client only asks whether GFS has the piece.
    bytes: Option<Bytes>,
    /// The size that the file in GFS must have.
    size: usize,
    nonce: u64,
    phase: Phase,
}

/// The step for whose result an upload waits.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    CheckingTransaction,
    /// It asks for the size of the layer.
    Sizing,
    Protecting,
    Creating,
    Measuring,
    CreatingCopy,
    Replacing,
    /// It deletes its copy, and then gives this response.
    CleaningUp(Result<Response, String>),
}

impl Upload {
    pub fn new(id: TransactionId, piece: Piece, bytes: Option<Bytes>, nonce: u64) -> Upload {
        Upload { id, piece, bytes, size: piece.size(), nonce, phase: Phase::CheckingTransaction }
    }

    pub fn resume(&mut self, server: &mut Server, result: Result<Outcome, Failure>) -> Step {
        let volume = self.id.identity.volume;
        let path = server.paths.piece(volume, self.piece);
        let retries = server.paths.retries(volume, self.piece);
        let copy = format!("{retries}/{:016x}", self.nonce);
        self.note_size(&result);
        let (phase, call) = match (&self.phase, result, self.bytes.clone()) {
            // A later upload could bring garbage back.
            (Phase::CheckingTransaction, Ok(Outcome::Reply(reply)), _)
                if reply != Reply::Staged(self.id.parts.max(1)) =>
            {
                return Step::Respond(Ok(Response::Reply(reply)));
            }
            // The last read has brought this replica up to date.
            (Phase::CheckingTransaction, Ok(_), bytes)
                if bytes.as_ref().is_none_or(|it| it.len() != self.size) =>
            {
                self.phase = Phase::Sizing;
                return Step::Volume(Operation::LocalRead(Query::Recipe(self.piece)));
            }
            (Phase::CheckingTransaction | Phase::Sizing, Ok(_), None) => {
                (Phase::Measuring, FileCall::Length(path))
            }
            (Phase::CheckingTransaction | Phase::Sizing, Ok(_), Some(bytes))
                if !self.fits(&bytes) =>
            {
                let why = "the piece has another size or author than it claims";
                return Step::Respond(Err(why.into()));
            }
            // GFS does not know the permissions of the files.
            (Phase::CheckingTransaction | Phase::Sizing, Ok(_), _) if !server.is_protected => {
                (Phase::Protecting, FileCall::Protect(server.paths.volume(volume)))
            }
            (
                Phase::CheckingTransaction | Phase::Sizing | Phase::Protecting,
                Ok(_),
                Some(bytes),
            ) => {
                server.is_protected = true;
                (Phase::Creating, FileCall::Create(path, bytes))
            }
            (Phase::Creating, Ok(_), _) => return Step::Respond(Ok(Response::Stored)),
            (Phase::Creating, Err(failure), _) if failure.kind != FailureKind::Unavailable => {
                (Phase::Measuring, FileCall::Length(path))
            }
            (Phase::Measuring, Ok(Outcome::Length(Some(length))), _)
                if length == self.size as u64 =>
            {
                return Step::Respond(Ok(Response::Stored));
            }
            (Phase::Measuring, Ok(_), None) => return Step::Respond(Ok(Response::Missing)),
            (Phase::Measuring, Ok(_), Some(bytes)) => {
                (Phase::CreatingCopy, FileCall::Create(copy, bytes))
            }
            (Phase::CreatingCopy, Ok(_), _) => (Phase::Replacing, FileCall::Replace(copy, path)),
            // Any other copy is needless now.
            (Phase::Replacing, Ok(_), _) => {
                (Phase::CleaningUp(Ok(Response::Stored)), FileCall::Purge(Vec::from([retries])))
            }
            (Phase::CreatingCopy | Phase::Replacing, Err(failure), _) => {
                (Phase::CleaningUp(refuse(failure)), FileCall::Purge(Vec::from([copy])))
            }
            (Phase::CleaningUp(response), ..) => return Step::Respond(response.clone()),
            (_, Err(failure), _) => return Step::Respond(refuse(failure)),
            (Phase::Protecting, Ok(_), None) => unreachable!("Only a write protects the folder."),
        };
        self.phase = phase;
        Step::Files(call)
    }

    fn note_size(&mut self, result: &Result<Outcome, Failure>) {
        if let Ok(Outcome::Reply(Reply::Recipe(recipe))) = result {
            self.size = recipe.layer_of(self.piece).map_or(0, |layer| layer.size as usize);
        }
    }

    fn fits(&self, bytes: &Bytes) -> bool {
        bytes.len() == self.size && self.piece.blob.id.client() == self.id.identity.client
    }
}

fn refuse(failure: Failure) -> Result<Response, String> {
    match failure.kind {
        FailureKind::Full => Ok(Response::Reply(Reply::Refused(Refusal::Full))),
        FailureKind::Unavailable | FailureKind::Other => Err(failure.why),
    }
}
