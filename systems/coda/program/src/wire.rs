//! The messages between a client and a server. After the login, each request follows the last
//! response, which is a `Result<Response, String>`. Every request may be repeated.

use bytes::Bytes;
use coda::interface::{Command, Query, Reply};
use coda::object::{PIECE_BYTES, Piece};
use coda::transaction::TransactionId;
use login::Service;
use replica::Operation;
use serde::{Deserialize, Serialize};

/// The protocol. A frame has room for a piece, which is larger than any part or page.
pub const SERVICE: Service =
    Service { magic: *b"synodco1", program: "synod-coda", max_frame: PIECE_BYTES as u32 + 1024 };

#[derive(Clone, Serialize, Deserialize)]
pub enum Request {
    Call(Operation<Command, Query>),
    /// Asks for the version of the volume once it is after this one, or else after two seconds.
    /// The response is the callback.
    Watch(u64),
    /// Stores a piece of a staged transaction. Without bytes, it asks whether GFS has the piece.
    Upload(TransactionId, Piece, Option<Bytes>),
    /// Asks for a piece of the volume with this number.
    Download(u64, Piece),
    /// Asks whether GFS has two pieces of that volume, with the same bytes.
    Compare(u64, [Piece; 2]),
}

#[derive(Serialize, Deserialize)]
pub enum Response {
    /// The reply of the volume. To an upload, it means that the transaction is not staged.
    Reply(Reply),
    Stored,
    Piece(Bytes),
    /// GFS does not have the piece.
    Missing,
    Compared {
        is_equal: bool,
    },
}
