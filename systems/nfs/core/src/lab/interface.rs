//! The requests of simulated programs, and the messages between clients, gateways and GFS.

use std::fmt::{self, Display};

use bytes::Bytes;
use gfs_model::{Change, Reach};
use gfs_names::inodes;
use model::named;
use serde::{Deserialize, Serialize};

use super::CELL;
use super::identity::Identity;
use crate::procedures::procedure_name;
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
    /// Makes random calls of every kind in the client's own directory, drawn from this seed.
    Work(u64),
    /// GFS has a fault for a while.
    Fail(Fault),
    /// Gives a gateway or a router of its own random inputs, drawn from this seed.
    Rehearse(u64),
}

/// A fault of GFS.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Fault {
    /// A server loses its requests, and refuses connections.
    Crash(usize),
    /// All servers do.
    Outage,
    /// A server is silent, and executes its accepted writes afterwards.
    Stall(usize),
    /// Writes fail for lack of room.
    Full,
    /// A stream of WebHDFS takes the next file that is written.
    Stream,
}

/// The head of a call, which its result repeats.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Header {
    /// The number by which the client finds its call. It stands for the xid and the connection.
    pub serial: u32,
    pub xid: u32,
    pub program: u32,
    pub procedure: u32,
    pub identity: Identity,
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
    /// A call with its arguments.
    Call(Header, Bytes),
    Result(Header, Bytes),
    /// A request to GFS, with the bytes of a write.
    Request(Tag, Box<inodes::Request>, Bytes),
    /// Its reply, with the bytes of a read.
    Reply(Tag, Box<inodes::Reply>, Bytes),
    /// A server refuses or closes the connection of a request.
    Reset(Tag),
}

/// The connection of one attempt of a request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Tag {
    /// The start of the gateway.
    pub boot: u64,
    pub ticket: u64,
    /// The number of the attempt, from 1.
    pub attempt: u32,
    pub server: usize,
}

named! {
    /// The timers of all roles.
    pub enum Timer {
        /// A client or a gateway sends again what has no answer.
        Retry,
        /// The oldest write that GFS has accepted becomes durable.
        Disk,
        /// A fault of GFS ends.
        Recovery,
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Record {
    /// A client or a gateway has started. The count stands for the random number of a real one.
    Start,
    Files(Change),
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
            Action::Work(seed) => write!(f, "work {seed}"),
            Action::Rehearse(seed) => write!(f, "rehearse {seed}"),
            Action::Fail(Fault::Crash(server)) => write!(f, "crash server {server}"),
            Action::Fail(Fault::Outage) => f.write_str("crash all servers"),
            Action::Fail(Fault::Stall(server)) => write!(f, "stall server {server}"),
            Action::Fail(Fault::Full) => f.write_str("fill the disks"),
            Action::Fail(Fault::Stream) => f.write_str("open a stream"),
        }
    }
}

impl Display for Header {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_mount = self.program == wire::MOUNT_PROGRAM;
        let name = if is_mount { "MNT" } else { procedure_name(self.procedure) };
        write!(f, "{name} x{}", self.serial)
    }
}

impl Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.attempt {
            1 => write!(f, "{}", self.ticket),
            attempt => write!(f, "{}, attempt {attempt} at server {}", self.ticket, self.server),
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
            Message::Call(header, _) => header.fmt(f),
            Message::Result(Header { serial, procedure, .. }, bytes) => {
                write!(f, "Result x{serial} {}", describe(*procedure, bytes).unwrap_or_default())
            }
            Message::Request(tag, request, _) => write!(f, "Request {tag}: {request}"),
            Message::Reply(tag, reply, _) => write!(f, "Reply {tag}: {reply}"),
            Message::Reset(tag) => write!(f, "Reset {tag}"),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Start => f.write_str("start"),
            Record::Files(Change::Write(file, offset, bytes, Reach::All)) => {
                write!(f, "{} at {offset} of f{file}", show(bytes))
            }
            Record::Files(change) => change.fmt(f),
        }
    }
}

/// Returns the letters that a session has written, or else the cells.
fn show(bytes: &Bytes) -> String {
    let is_text = bytes.iter().all(|byte| *byte == 0 || byte.is_ascii_lowercase());
    let letters = bytes.iter().filter(|byte| **byte != 0).count();
    if is_text && letters > bytes.len() / CELL as usize {
        format!("{:?}", String::from_utf8_lossy(bytes).replace('\0', "."))
    } else {
        format!("{:?}", cells(bytes))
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
            ReadResult::Ok(it) => show(&it.data),
            ReadResult::Default(..) => return None,
        },
        _ => "Ok".into(),
    })
}
