//! The deletion of garbage. The volume forgets a blob only after GFS has deleted all its pieces.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use replica::Operation;

use super::{Failure, FileCall, Outcome, Response, Server, Step};
use crate::interface::{Command, Query, Reply};
use crate::object::{Blob, Piece};

/// The number of pieces in one step. A reply can name 262 million, which is too many paths.
const PIECES_AT_ONCE: usize = 1000;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Collection {
    Listing,
    Deleting(Batch),
    Reporting,
}

/// The garbage of one reply that no step has named yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Batch {
    volume: u64,
    /// The sequence number of its last blob.
    last: u64,
    blobs: VecDeque<Blob>,
    /// The next piece of the first blob.
    index: u32,
    layers: Vec<Piece>,
}

impl Collection {
    /// Asks this server's own replica. If that lags, it names only what is deleted already.
    pub fn begin() -> (Collection, Step) {
        (Collection::Listing, Step::Volume(Operation::LocalRead(Query::Garbage)))
    }

    pub fn resume(&mut self, server: &Server, result: Result<Outcome, Failure>) -> Step {
        let paths = &server.paths;
        match (&mut *self, result) {
            (Collection::Listing, Ok(Outcome::Reply(Reply::Garbage(volume, all)))) => {
                let Some(&(last, _)) = all.last() else { return done() };
                let blobs = all.into_iter().map(|(_, blob)| blob).collect();
                *self = Collection::Deleting(Batch {
                    volume,
                    last,
                    blobs,
                    index: 0,
                    layers: Vec::new(),
                });
                self.resume(server, Ok(Outcome::Done))
            }
            (
                Collection::Listing,
                Ok(Outcome::Reply(Reply::Layers { volume, last, blobs, layers })),
            ) => {
                let blobs = blobs.into();
                *self = Collection::Deleting(Batch { volume, last, blobs, index: 0, layers });
                self.resume(server, Ok(Outcome::Done))
            }
            // A replica that is not ready leaves the work to the others.
            (Collection::Listing, _) => done(),
            (_, Err(failure)) => Step::Respond(Err(failure.why)),
            (Collection::Deleting(batch), Ok(_)) if batch.is_empty() => {
                let command = Command::Collected(batch.last);
                *self = Collection::Reporting;
                Step::Volume(Operation::Update(command))
            }
            (Collection::Deleting(batch), Ok(_)) => {
                let (volume, mut all) = (batch.volume, Vec::new());
                let at_once = PIECES_AT_ONCE.min(server.max_batch);
                for piece in core::iter::from_fn(|| batch.next_piece()).take(at_once) {
                    all.push(paths.piece(volume, piece));
                    all.push(paths.retries(volume, piece));
                }
                Step::Files(FileCall::Purge(all))
            }
            (Collection::Reporting, Ok(_)) => {
                let (next, step) = Collection::begin();
                *self = next;
                step
            }
        }
    }
}

impl Batch {
    fn is_empty(&self) -> bool {
        self.blobs.is_empty() && self.layers.is_empty()
    }

    fn next_piece(&mut self) -> Option<Piece> {
        if let Some(layer) = self.layers.pop() {
            return Some(layer);
        }
        let piece = Piece { blob: *self.blobs.front()?, index: self.index };
        self.index += 1;
        if piece.range().end == piece.blob.size {
            self.blobs.pop_front();
            self.index = 0;
        }
        Some(piece)
    }
}

fn done() -> Step {
    Step::Respond(Ok(Response::Reply(Reply::Done)))
}
