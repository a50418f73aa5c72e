//! Replies to commands and queries.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::acl::Entry;
use crate::contents::{FileId, Layout};
use crate::refusal::Refusal;
use crate::special::Special;

/// The reply to a command or a query.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// Nothing has changed.
    Refused(Refusal),
    /// The command has taken effect.
    Done,
    /// The result of a command that HDFS answers with a boolean.
    Boolean(bool),
    /// The new file, or the top of a clone.
    Created(FileId),
    /// The status of a path.
    Status(Status),
    /// Entries of a directory, and the number of entries after them. In a snapshot, it counts at
    /// most one batch.
    Listing(Vec<Status>, u64),
    /// The size of a tree.
    Summary(Summary),
    /// The status of a path, and the entries of its ACL that the mode does not hold.
    Acl(Status, Vec<Entry>),
    /// The names and values of extended attributes.
    Xattrs(Vec<(String, Bytes)>),
    /// The snapshots of a directory.
    Snapshots(Vec<Snapshot>),
    /// Directories that allow snapshots.
    Snapshottable(Vec<Snapshottable>),
    /// The differences between two snapshots.
    Differences(Vec<Difference>),
    /// Deletions, in the order of their paths. More may follow a full batch.
    Deleted(Vec<Deleted>),
}

/// The attributes of a file or directory.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Status {
    /// The name in a listing. It is empty for the path of the query itself.
    pub name: String,
    /// The number by which the bytes are read and written.
    pub file: FileId,
    /// The number that clients see. In a snapshot it is that of the original.
    pub origin: FileId,
    /// The owner. The empty name stands for the superuser.
    pub owner: String,
    /// The group.
    pub group: String,
    /// The permission bits and the sticky bit.
    pub mode: u16,
    /// The time of the last modification, in milliseconds since 1970.
    pub modified: u64,
    /// The time of access. Reads do not change it.
    pub accessed: u64,
    /// The length in bytes.
    pub length: u64,
    /// The layout of a regular file.
    pub layout: Option<Layout>,
    /// The number of entries of a directory.
    pub children: u32,
    /// Whether the ACL has more entries than the mode holds.
    pub has_acl: bool,
    /// Whether the directory allows snapshots.
    pub is_snapshottable: bool,
    /// What it is, if it is neither a regular file nor a directory.
    pub special: Option<Special>,
    /// The number of its other names.
    pub other_names: u32,
    /// The set-user-ID and set-group-ID bits, at their places in a mode.
    pub set_id: u16,
}

/// The size of a tree, without its snapshots and deleted files.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    /// The number of files.
    pub files: u64,
    /// The number of directories, with the top.
    pub directories: u64,
    /// The sum of the lengths of the files.
    pub length: u64,
    /// The sum of their lengths times their replication.
    pub space: u64,
}

/// A snapshot of a directory.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Snapshot {
    /// The number of snapshots that were taken before it, of any directory.
    pub id: u64,
    /// The status of its top, under the name of the snapshot.
    pub status: Status,
}

/// A directory that allows snapshots.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Snapshottable {
    /// The path of its parent. It is empty for the root.
    pub parent: String,
    /// Its status, under its name.
    pub status: Status,
    /// The number of its snapshots.
    pub snapshots: u32,
}

/// A difference between two snapshots. Paths are relative to their top.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Difference {
    /// The attributes, the bytes or the entries differ.
    Modified(String),
    /// Only the second snapshot has the file or tree.
    Created(String),
    /// Only the first snapshot has the file or tree.
    Deleted(String),
    /// The file or tree has moved from the first path to the second.
    Renamed(String, String),
}

/// A file or tree that was deleted and is still kept.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Deleted {
    /// The number of the deletion.
    pub id: u64,
    /// The path that it had.
    pub path: String,
    /// The time of the deletion, in milliseconds since 1970.
    pub time: u64,
    /// Its status.
    pub status: Status,
}

impl Status {
    /// Returns whether it is a directory.
    pub fn is_directory(&self) -> bool {
        self.layout.is_none() && self.special.is_none()
    }
}

impl Reply {
    /// Returns the file that was created or cloned.
    pub fn file(&self) -> Option<FileId> {
        if let Reply::Created(file) = self { Some(*file) } else { None }
    }

    /// Returns whether this is a refusal.
    pub fn is_refusal(&self) -> bool {
        matches!(self, Reply::Refused(_))
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reply::Refused(refusal) => write!(f, "refused: {refusal}"),
            Reply::Done => f.write_str("done"),
            Reply::Boolean(result) => write!(f, "{result}"),
            Reply::Created(file) => write!(f, "file {file}"),
            Reply::Status(it) | Reply::Acl(it, _) => {
                write!(f, "file {} with {} bytes", it.file, it.length)
            }
            Reply::Listing(entries, _) => write!(f, "{} entries", entries.len()),
            Reply::Summary(it) => write!(f, "{} files with {} bytes", it.files, it.length),
            Reply::Xattrs(all) => write!(f, "{} attributes", all.len()),
            Reply::Snapshots(all) => write!(f, "{} snapshots", all.len()),
            Reply::Snapshottable(all) => write!(f, "{} directories", all.len()),
            Reply::Differences(all) => write!(f, "{} differences", all.len()),
            Reply::Deleted(all) => write!(f, "{} deletions", all.len()),
        }
    }
}
