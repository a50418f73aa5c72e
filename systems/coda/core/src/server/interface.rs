//! The requests of clients, and the steps that a server takes for them.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use replica::Operation;
use serde::{Deserialize, Serialize};

use crate::interface::{Command, Query, Reply};
use crate::layout::Layer;
use crate::object::Piece;
use crate::transaction::TransactionId;

/// A request of a client. Every request may be repeated.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Executes an operation of the volume.
    Call(Operation<Command, Query>),
    /// Asks for the version of the volume once it is after this one, or else after two seconds.
    /// The response is the callback.
    Watch(u64),
    /// Stores a piece of a staged transaction, or its layer if the blob has a layout. Without
    /// bytes, it asks whether GFS has that.
    Upload(TransactionId, Piece, Option<Bytes>),
    /// Asks for a piece of the volume with this number.
    Download(u64, Piece),
    /// Asks whether GFS has two pieces of that volume, with the same bytes.
    Compare(u64, [Piece; 2]),
    /// Asks for a layer of that volume.
    DownloadLayer(u64, Layer),
}

/// The response to a request that has not failed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// The reply of the volume. To an upload, it means that the transaction is not staged.
    Reply(Reply),
    /// GFS has the whole piece.
    Stored,
    /// The bytes of the piece or the layer.
    Piece(Bytes),
    /// GFS does not have the piece.
    Missing,
    /// The result of a comparison.
    Compared {
        /// Whether GFS has both pieces, with the same bytes.
        is_equal: bool,
    },
}

/// The next thing that the driver of a job must do.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    /// Execute this at the volume. The outcome is [`Outcome::Reply`].
    Volume(Operation<Command, Query>),
    /// Make this call of GFS.
    Files(FileCall),
    /// Wait until [`Callbacks`](super::Callbacks) has a version after this one, or until the client
    /// needs a sign of life. The outcome is [`Outcome::Done`].
    AwaitVersion(u64),
    /// End the job with this response, or with this reason for its failure.
    Respond(Result<Response, String>),
}

/// A call of GFS. One that fails may have taken effect, in part or in whole.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum FileCall {
    /// Creates a directory that only the servers' user may enter.
    Protect(String),
    /// Creates a file with these bytes, and its directories. It is refused if the path exists.
    Create(String, Bytes),
    /// Returns [`Outcome::Length`].
    Length(String),
    /// Returns at most this many bytes as [`Outcome::Bytes`].
    Read(String, u64),
    /// Moves a file from the first path to the second, in place of the file that is there.
    Replace(String, String),
    /// Deletes the files and trees at these paths for good, in any order, as far as they exist.
    Purge(Vec<String>),
}

/// The result of a step that has succeeded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The step returns nothing.
    Done,
    /// The reply of the volume.
    Reply(Reply),
    /// The durable length of a file, if it exists.
    Length(Option<u64>),
    /// The bytes of a file, if it exists.
    Bytes(Option<Bytes>),
}

/// The failure of a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Failure {
    /// What a job may conclude from it.
    pub kind: FailureKind,
    /// The text for the client.
    pub why: String,
}

/// The failures that jobs tell apart.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FailureKind {
    /// The service cannot be used, so a further call would only take time.
    Unavailable,
    /// GFS has no room.
    Full,
    /// The call is refused, or its result is unknown.
    Other,
}
