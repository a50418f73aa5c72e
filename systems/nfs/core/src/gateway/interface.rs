//! The inputs and effects of a gateway.

use alloc::boxed::Box;
use alloc::string::String;
use core::net::SocketAddr;

use bytes::Bytes;
use gfs_names::inodes::{Reply, Request};
use xdr::Encoded;

use crate::settings::User;

/// A call of NFS, or of a protocol that accompanies it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Call {
    /// The address and the port of the client.
    pub client: SocketAddr,
    /// The number that the client has given the call, and keeps when it repeats it.
    pub xid: u32,
    /// The number of the program.
    pub program: u32,
    /// The version of the program.
    pub version: u32,
    /// The number of the procedure.
    pub procedure: u32,
    /// The user, if the call names one.
    pub user: Option<User>,
    /// The arguments in XDR.
    pub arguments: Bytes,
    /// Their CRC-32C.
    pub checksum: u32,
}

/// What the driver of a gateway must do.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[allow(clippy::large_enum_variant)] // An effect lives only until the end of its step.
pub enum Effect {
    /// Sends a request to GFS, with the bytes of a write, and passes its responses back under this
    /// ticket. The driver may send it any number of times.
    Send(u64, Request, Bytes),
    /// Answers the call with this number.
    Answer(u64, Result<Encoded, Rejection>),
    /// Tells the operator something.
    Warn(String),
    /// Calls a client over the connection from its address. The driver passes the reply to
    /// [`Gateway::take_callback_reply`](super::Gateway::take_callback_reply).
    Callback(Callback),
}

/// A CB_COMPOUND on the back channel of a session.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Callback {
    /// The address and the port of the client.
    pub client: SocketAddr,
    /// The number that the reply repeats.
    pub xid: u32,
    /// The number of the program that the client has chosen.
    pub program: u32,
    /// The user that the call must name.
    pub user: Option<User>,
    /// The arguments in XDR.
    pub arguments: Encoded,
}

/// The reason why a call has no result.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Rejection {
    /// The program has no such procedure.
    NoProcedure,
    /// The arguments are malformed.
    Garbage,
    /// The change may have taken effect. NFS has no status for that, so the driver closes the
    /// connection. The client then repeats the call with the same number, and learns the result.
    Unknown,
}

/// What GFS has answered to a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Response {
    /// A reply, with the bytes of a read. Only `Accepted` is followed by another.
    Reply(Box<Reply>, Bytes),
    /// The driver has given up. The request may have taken effect.
    Failed,
}

/// What a gateway has done since its start, and what it holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    /// The requests that wait for GFS or for their turn.
    pub requests: usize,
    /// The writes that are answered and not durable.
    pub unstable_writes: usize,
    /// The writes that were answered and have then failed.
    pub lost_writes: u64,
    /// The bytes that are read ahead.
    pub read_ahead_bytes: usize,
}
