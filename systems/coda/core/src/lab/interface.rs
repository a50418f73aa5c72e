//! The requests, messages and records of the simulated nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

use files::Image;
use model::named;
use replica::Operation;
use serde::{Deserialize, Serialize};

use crate::conflict::Side;
use crate::interface::{BlobPair, Command, Query, Reply};
use crate::object::{Blob, Piece};
use crate::transaction::TransactionId;
use crate::version::Id;
use crate::volume::Part;

/// The files in GFS. Simulated files have one piece.
pub type Blobs = BTreeMap<Blob, Vec<u8>>;

/// The number that any client may write, so that contents are equal.
pub const COMMON: u64 = 0;

/// Something that a program or a user does at a client. Only [`COMMON`] is written twice.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Creates or replaces a file, and closes it.
    Write(String, u64),
    Append(String, u64),
    Read(String),
    /// Opens a file for writing, and keeps it open.
    Open(String),
    /// Closes that file, and then writes to it, as a mapping does.
    Finish(u64),
    Mkdir(String),
    Remove(String),
    Move(String, String),
    Link(String, String),
    Chmod(String, u16),
    /// Repairs one conflict. Without a side, it keeps both.
    Repair(Option<Side>),
    List,
    Fsync,
    /// Stays away from the servers for some seconds.
    Disconnect,
    /// Cuts the power after this many syncs of a sync, or of the recovery that follows.
    PowerCut {
        syncs: u32,
        seed: u64,
    },
    Hoard(String),
    /// Removes the open file if a newer version has arrived, as a save by rename does.
    RemoveOutdated,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A request with a number that the response repeats.
    Call(u64, Operation<Command, Query>),
    Upload(u64, TransactionId, Piece, Vec<u8>),
    Reply(u64, Reply),
    Uploaded(u64, Piece),
    /// Asks for a callback if the volume has a version after this one.
    Watch(u64),
    Callback(u64),
    Download(Id, Blob),
    Contents(Id, Blob, Vec<u8>),
    Compare(u64, BlobPair),
    Compared(u64, BlobPair, bool),
}

/// The whole disk of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Record {
    Server { parts: Vec<Part>, blobs: Blobs, time: u64 },
    Client { image: Image, ledger: Ledger, starts: u64 },
}

/// The work of one client's programs, by the checksums of contents. Only the checks read it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Ledger {
    /// The contents that they have written and closed.
    pub closed: BTreeSet<u32>,
    /// The contents that they have seen, and then overwritten or removed.
    pub replaced: BTreeSet<u32>,
    /// Those of `closed` that a power cut may take.
    pub unsynced: BTreeSet<u32>,
}

named! {
    pub enum Timer {
        /// A client turns to the servers.
        Connect,
        /// The servers forget tombstones and delete garbage.
        Collect,
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Write(path, number) => write!(f, "write {path} {number}"),
            Request::Append(path, number) => write!(f, "append {path} {number}"),
            Request::Read(path) => write!(f, "read {path}"),
            Request::Open(path) => write!(f, "open {path}"),
            Request::Finish(number) => write!(f, "finish {number}"),
            Request::Mkdir(path) => write!(f, "mkdir {path}"),
            Request::Remove(path) => write!(f, "remove {path}"),
            Request::Move(from, to) => write!(f, "move {from} {to}"),
            Request::Link(from, to) => write!(f, "link {from} {to}"),
            Request::Chmod(path, mode) => write!(f, "chmod {path} {mode:o}"),
            Request::Repair(Some(side)) => write!(f, "repair {side}"),
            Request::Repair(None) => f.write_str("repair both"),
            Request::Hoard(path) => write!(f, "hoard {path}"),
            Request::RemoveOutdated => f.write_str("remove-outdated"),
            Request::List => f.write_str("list"),
            Request::Fsync => f.write_str("fsync"),
            Request::Disconnect => f.write_str("disconnect"),
            Request::PowerCut { syncs, seed } => write!(f, "cut syncs={syncs} seed={seed}"),
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Call(_, Operation::Update(command)) => command.fmt(f),
            Message::Call(_, Operation::Read(query) | Operation::LocalRead(query)) => query.fmt(f),
            Message::Upload(_, _, piece, _) => write!(f, "Upload {}", piece.blob.id),
            Message::Reply(_, reply) => reply.fmt(f),
            Message::Uploaded(_, piece) => write!(f, "Uploaded {}", piece.blob.id),
            Message::Compare(_, [one, other]) => write!(f, "Compare {} {}", one.id, other.id),
            Message::Compared(_, _, is_equal) => write!(f, "Compared equal={is_equal}"),
            Message::Watch(version) => write!(f, "Watch version={version}"),
            Message::Callback(version) => write!(f, "Callback version={version}"),
            Message::Download(_, blob) => write!(f, "Download {}", blob.id),
            Message::Contents(_, blob, _) => write!(f, "Contents {}", blob.id),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Server { parts, blobs, .. } => write!(f, "{} blobs={}", parts[0], blobs.len()),
            Record::Client { .. } => f.write_str("cache"),
        }
    }
}
