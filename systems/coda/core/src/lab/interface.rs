//! The requests, messages and records of the simulated nodes.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use files::Image;
use model::named;
use replica::Operation;
use serde::{Deserialize, Serialize};

use crate::conflict::Side;
use crate::interface::{BlobPair, Command, Query, Reply};
use crate::object::{Access, Blob, Kind, Piece, Time};
use crate::transaction::TransactionId;
use crate::version::Id;
use crate::volume::Part;

/// The number that any client may write, so that contents are equal.
pub const COMMON: u64 = 0;

/// Two further numbers that any client may write. Their texts have one size and one checksum.
pub const COLLIDING: [u64; 2] = [6_837_208_255, 6_532_269_985];

/// Something that a program or a user does at a client. Only those numbers are written twice.
///
/// A path may begin with `%N` for some directory, or with `@N` for some other object. The path
/// `~N` is a name of N bytes, and `!` is a file whose version the editor has not seen, or else f.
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
    /// The program that has read files replaces one.
    Save(String, u64),
    /// That program writes at an offset, without reading first.
    Patch(String, u64, u64),
    /// Cuts a file, or adds zeros.
    Resize(String, u64),
    /// Empties a file and keeps it open, as a shell does for `program > file`.
    Redirect(String),
    /// Writes at an offset of the open file.
    Put(u64, u64),
    /// Gives the open file a size.
    Cut(u64),
    /// Closes a copy of its descriptor.
    Flush,
    /// Opens a file for reading, and keeps it open.
    View(String),
    /// Closes that file.
    Release,
    /// Looks a name up.
    Stat(String),
    Mknod(String, Kind),
    /// Renames, unless the new name exists.
    MoveToNew(String, String),
    Exchange(String, String),
    /// Moves an object, and removes the directory that it has left.
    MoveOut(String, String),
    Chown(String, u32, u32),
    Touch(String, Time),
    /// Repairs the conflict of a directory by a merge.
    MergeFolders,
    Unhoard,
    /// Makes a request while a sync runs: before its work on the disk, or after it.
    DuringSync {
        request: Box<Request>,
        is_early: bool,
    },
    /// At the servers: some of their next calls of GFS and of the volume are slow, or fail.
    Disturb(u64),
    /// At the servers: a file of several pieces passes through a volume of its own.
    LargeFile(u64),
    /// The editor reads a file and saves it at once. The number also chooses the way.
    Edit(String, u64),
    /// A program that has read nothing writes a new file, and renames it to this path.
    Install(String, u64),
    /// The editor opens a file without reading, and keeps it open. The number chooses whether and
    /// how it empties the file.
    Modify(String, u64),
    /// Stores all open files, and mounts again.
    Unmount,
    MkdirAs(String, Access),
    /// Makes a request while the disk has no room.
    OnFullDisk(Box<Request>),
    /// Kills the mount, and cuts the power of a copy after this many syncs of the recovery.
    Kill {
        syncs: u32,
        seed: u64,
    },
    /// Damages a copy of the disk.
    Rot(u64),
    /// Another program appends to a file, and the editor then saves it in one of four ways.
    AppendAndSave(String, u64),
    /// Another program reads a file and closes it, and the editor then saves it in those ways.
    ReadAndSave(String, u64),
    /// Writes, shortens and extends a file through one handle. The number also chooses the calls.
    Rework(String, u64),
    /// Makes the missing directories of a path, and writes the file.
    Unpack(String, u64),
    /// Removes an object with everything below it.
    RemoveTree(String),
    /// At the servers: two clients change a sparse file on a volume of its own.
    SparseFile(u64),
    /// At the servers: clients raise a counter under locks, on a volume of its own.
    Counter(u64),
    /// At the servers: a user restores one of the removed objects.
    Undelete(u64),
    /// Sets the extended attribute with this number, or removes it.
    Tag(String, u8, Option<u8>),
}

impl Request {
    /// Returns the path of a request that needs the contents of a file.
    pub fn path(&self) -> Option<&str> {
        use Request::*;
        match self {
            Append(path, _)
            | AppendAndSave(path, _)
            | ReadAndSave(path, _)
            | Rework(path, _)
            | Patch(path, ..)
            | Resize(path, _)
            | Edit(path, _) => Some(path),
            Read(path) | Open(path) | View(path) | Modify(path, _) => Some(path),
            _ => None,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// A request with a number that the response repeats.
    Call(u64, Operation<Command, Query>),
    /// Stores a piece. Without bytes, it asks whether GFS has it.
    Upload(u64, TransactionId, Piece, Option<Vec<u8>>),
    Missing(u64, TransactionId, Piece),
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
    Server { parts: Vec<Part>, files: Vec<gfs_model::Change>, time: u64 },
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
        /// A slow step of a server ends.
        Resume,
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
            Request::Save(path, number) => write!(f, "save {path} {number}"),
            Request::Patch(path, offset, number) => write!(f, "patch {path} {number} at {offset}"),
            Request::Resize(path, size) => write!(f, "resize {path} to {size}"),
            Request::Redirect(path) => write!(f, "redirect {path}"),
            Request::Put(offset, number) => write!(f, "put {number} at {offset}"),
            Request::Cut(size) => write!(f, "truncate to {size}"),
            Request::Flush => f.write_str("flush"),
            Request::View(path) => write!(f, "view {path}"),
            Request::Release => f.write_str("release"),
            Request::Stat(path) => write!(f, "stat {path}"),
            Request::Mknod(path, Kind::Symlink(to)) => {
                write!(f, "symlink {path} {}", to.escape_ascii())
            }
            Request::Mknod(path, kind) => write!(f, "mknod {path} {kind:?}"),
            Request::MoveToNew(from, to) => write!(f, "move-to-new {from} {to}"),
            Request::Exchange(one, other) => write!(f, "exchange {one} {other}"),
            Request::MoveOut(from, to) => write!(f, "move-out {from} {to}"),
            Request::Chown(path, owner, group) => write!(f, "chown {path} {owner}:{group}"),
            Request::Touch(path, time) => write!(f, "touch {path} {time}"),
            Request::MergeFolders => f.write_str("repair merged"),
            Request::Unhoard => f.write_str("unhoard"),
            Request::DuringSync { request, is_early: true } => {
                write!(f, "{request} early in a sync")
            }
            Request::DuringSync { request, .. } => write!(f, "{request} late in a sync"),
            Request::Disturb(seed) => write!(f, "disturb seed={seed}"),
            Request::LargeFile(seed) => write!(f, "large-file seed={seed}"),
            Request::Edit(path, number) => write!(f, "edit {path} {number}"),
            Request::Install(path, number) => write!(f, "install {path} {number}"),
            Request::Modify(path, way) => write!(f, "modify {path} way={way}"),
            Request::AppendAndSave(path, number) => write!(f, "append-and-save {path} {number}"),
            Request::ReadAndSave(path, number) => write!(f, "read-and-save {path} {number}"),
            Request::Rework(path, number) => write!(f, "rework {path} {number}"),
            Request::Unpack(path, number) => write!(f, "unpack {path} {number}"),
            Request::RemoveTree(path) => write!(f, "remove-tree {path}"),
            Request::SparseFile(seed) => write!(f, "sparse-file seed={seed}"),
            Request::Counter(seed) => write!(f, "counter seed={seed}"),
            Request::Undelete(seed) => write!(f, "undelete seed={seed}"),
            Request::Tag(path, name, Some(value)) => write!(f, "tag {path} {name} {value}"),
            Request::Tag(path, name, None) => write!(f, "untag {path} {name}"),
            Request::Unmount => f.write_str("unmount"),
            Request::MkdirAs(path, Access { mode, owner, group }) => {
                write!(f, "mkdir {path} {mode:o} {owner}:{group}")
            }
            Request::OnFullDisk(request) => write!(f, "{request} on a full disk"),
            Request::Kill { syncs, seed } => write!(f, "kill syncs={syncs} seed={seed}"),
            Request::Rot(seed) => write!(f, "rot seed={seed}"),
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
            Message::Upload(_, _, piece, None) => write!(f, "Offer {}", piece.blob.id),
            Message::Missing(_, _, piece) => write!(f, "Missing {}", piece.blob.id),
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
            Record::Server { parts, files, .. } => {
                let blobs = files.iter().filter(|it| matches!(it, gfs_model::Change::File(..)));
                write!(f, "{} blobs={}", parts[0], blobs.count())
            }
            Record::Client { .. } => f.write_str("cache"),
        }
    }
}
