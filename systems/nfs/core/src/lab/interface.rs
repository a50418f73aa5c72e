//! The requests of simulated programs, and the messages between clients, gateways and GFS.

use std::fmt::{self, Display};

use bytes::Bytes;
use gfs_names::{FileId, inodes};
use model::named;
use serde::{Deserialize, Serialize};

use super::CELL;
use crate::wire::{self, CommitResult, ReadResult, Status, WriteResult};

/// What a program asks of its client, under a number.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Request {
    pub id: u64,
    pub action: Action,
}

/// The actions of programs. Only client *i* writes file *i*.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Action {
    /// Writes the number of the request to every cell of a file, and closes it.
    Save(u8),
    /// Opens a file, and reads `count` cells from `first` on.
    Load { file: u8, first: u8, count: u8 },
    /// Reads the first cell of a file that is still open.
    Reread(u8),
    /// Makes a new directory.
    MakeDirectory,
    /// Makes a new directory and removes it, and looks it up after each.
    Cycle,
    /// Renames a file, and renames it back.
    Rename(u8),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// The client begins a request. It drops those that come while it is busy.
    Begun(Request),
    /// The client cannot know whether its writes are durable, and sends them again.
    Resends(u64),
    Done(u64),
    Read(u64, Vec<u64>),
    /// A call has had a result that no correct server gives.
    Failed(u64, String),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A call of NFS: its xid, its procedure and its arguments.
    Call(u32, u32, Bytes),
    /// Its result, with the same two numbers.
    Result(u32, u32, Bytes),
    /// A request to GFS, with the bytes of a write.
    Request(Tag, Box<inodes::Request>, Bytes),
    /// Its reply, with the bytes of a read.
    Reply(Tag, Box<inodes::Reply>, Bytes),
}

/// The start of a gateway, and a ticket of that start.
pub type Tag = (u64, u64);

named! {
    /// The timers of all roles.
    pub enum Timer {
        /// A client or a gateway sends again what has no answer.
        Retry,
        /// The oldest write that GFS has accepted becomes durable.
        Disk,
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Record {
    /// A client or a gateway has started. The count stands for the random number of a real one.
    Start,
    Change(Box<inodes::Command>),
    Bytes(FileId, u64, Bytes),
}

const PROCEDURES: &str = "NULL GETATTR SETATTR LOOKUP ACCESS READLINK READ WRITE CREATE MKDIR \
    SYMLINK MKNOD REMOVE RMDIR RENAME LINK READDIR READDIRPLUS FSSTAT FSINFO PATHCONF COMMIT";

/// Returns the name of a procedure.
pub fn procedure_name(procedure: u32) -> &'static str {
    PROCEDURES.split(' ').nth(procedure as usize).unwrap_or("UNKNOWN")
}

/// Returns the name of a file.
pub fn file_name(file: u8) -> char {
    char::from(b'a'.wrapping_add(file))
}

/// Returns the cells in some bytes.
pub fn cells(bytes: &[u8]) -> Vec<u64> {
    bytes.as_chunks::<{ CELL as usize }>().0.iter().map(|it| u64::from_be_bytes(*it)).collect()
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{} ", self.id)?;
        match self.action {
            Action::Save(file) => write!(f, "save {}", file_name(file)),
            Action::Load { file, first, count } => {
                write!(f, "load {} {first}+{count}", file_name(file))
            }
            Action::Reread(file) => write!(f, "reread {}", file_name(file)),
            Action::MakeDirectory => f.write_str("mkdir"),
            Action::Cycle => f.write_str("mkdir and rmdir"),
            Action::Rename(file) => write!(f, "rename {}", file_name(file)),
        }
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Begun(request) => write!(f, "#{} begun", request.id),
            Indication::Resends(id) => write!(f, "#{id} writes again"),
            Indication::Done(id) => write!(f, "#{id} done"),
            Indication::Read(id, cells) => write!(f, "#{id} read {cells:?}"),
            Indication::Failed(id, why) => write!(f, "#{id} failed: {why}"),
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Call(xid, procedure, _) => write!(f, "{} x{xid}", procedure_name(*procedure)),
            Message::Result(xid, procedure, bytes) => {
                write!(f, "Result x{xid} {}", describe(*procedure, bytes).unwrap_or_default())
            }
            Message::Request((_, ticket), request, _) => write!(f, "Request {ticket}: {request}"),
            Message::Reply((_, ticket), reply, _) => write!(f, "Reply {ticket}: {reply}"),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Start => f.write_str("start"),
            Record::Change(command) => write!(f, "{} f{}", command.change, command.file),
            Record::Bytes(file, offset, bytes) => {
                write!(f, "{:?} at {offset} of f{file}", cells(bytes))
            }
        }
    }
}

fn describe(procedure: u32, bytes: &Bytes) -> Option<String> {
    let status: Status = xdr::decode(bytes.clone()).ok()?;
    let verifier = |verifier| format!("verifier={:x}", u64::from_be_bytes(verifier));
    Some(match procedure {
        _ if status != Status::Ok => format!("{status:?}"),
        wire::NFSPROC3_WRITE => match xdr::decode(bytes.clone()).ok()? {
            WriteResult::Ok(it) => format!("{:?} {}", it.stability, verifier(it.verifier)),
            WriteResult::Default(..) => return None,
        },
        wire::NFSPROC3_COMMIT => match xdr::decode(bytes.clone()).ok()? {
            CommitResult::Ok(it) => verifier(it.verifier),
            CommitResult::Default(..) => return None,
        },
        wire::NFSPROC3_READ => match xdr::decode(bytes.clone()).ok()? {
            ReadResult::Ok(it) => format!("{:?}", cells(&it.data)),
            ReadResult::Default(..) => return None,
        },
        _ => "Ok".into(),
    })
}
