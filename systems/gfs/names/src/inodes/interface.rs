//! The requests of a gateway, and the commands and queries that a node makes of them.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::sharing;
use super::turns::Access;
use crate::acl;
use crate::command::Caller;
use crate::contents::{FileId, Layout};
use crate::special::Special;

/// The approximate size of a command without its texts, in bytes of memory.
const COMMAND_WEIGHT: usize = 1024;

/// A user, and the part of a file system that this user may reach.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Scope {
    /// The user. New files get the first group.
    pub caller: Caller,
    /// The path of a directory. Every file outside it is stale.
    pub top: String,
    /// The number of the file system, from [`Outcome::Mounted`](super::Outcome::Mounted).
    pub volume: u64,
}

/// The id of a request. It stays the same when a client repeats its call at any gateway.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct RequestId {
    /// The address of the client, or that of its [session](sharing::SessionId::address).
    pub client: u128,
    /// The number that the client has given its call.
    pub number: u32,
    /// A digest of the call, which tells the calls of two clients at one address apart.
    pub digest: u64,
}

/// What a gateway asks of a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Request {
    /// The user and the export.
    pub scope: Scope,
    /// The file, or the directory of a name.
    pub file: FileId,
    /// The operation.
    pub operation: Operation,
}

/// The operations of a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Operation {
    /// Reads the namespace.
    Query(Read),
    /// Changes the namespace.
    Change(RequestId, Change),
    /// Reads at most this many bytes from an offset on. They follow the reply.
    Read(u64, u32),
    /// Writes this many bytes at an offset. They follow the request. The reply
    /// [`Outcome::Accepted`](super::Outcome::Accepted) may come before the last one.
    Write(RequestId, u64, u32),
}

/// A question about a file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Query {
    /// The user and the export.
    pub scope: Scope,
    /// The file.
    pub file: FileId,
    /// The question.
    pub read: Read,
}

/// The questions about a file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Read {
    /// Finds the directory at this path below the top. It needs no file and no volume.
    Mount(String),
    /// Returns the attributes.
    Attributes,
    /// Finds an entry of a directory.
    Lookup(String),
    /// Lists the entries of a directory in the order of their cookies.
    List {
        /// The cookie of the last entry that the caller has, or 0.
        after: u64,
        /// The number of entries, at most.
        count: u32,
    },
    /// Returns the size of the file system.
    Space,
    /// Checks that the caller may read the bytes.
    MayRead,
    /// Checks that the caller may write at this offset, and that the request is new.
    MayWrite(RequestId, u64),
    /// Returns all entries of the access ACL and of the default ACL.
    Acl,
    /// Returns the attributes of those of these files that are not stale. The file of the request
    /// only chooses the node.
    AttributesOf(Vec<FileId>),
    /// Checks that the caller may search the directories from the top down to each of these files.
    /// The file of the request only chooses the node.
    /// It returns [`Outcome::Found`] only if none of them is stale.
    MayReach(Vec<FileId>),
    /// Returns the value of an extended attribute. Its name lacks the prefix `user.`.
    Xattr(String),
    /// Returns the names of the extended attributes with that prefix, without it.
    XattrNames,
    /// Finds the next hole or the next data. It returns the length of the file if there is none.
    Seek {
        /// The offset at which the search begins.
        offset: u64,
        /// Whether it looks for a hole.
        wants_hole: bool,
    },
    /// Finds the file of the open with this id, if the permit with this serial number covers it.
    MayDefer(RequestId, Box<sharing::Open>, u64),
    /// Checks an access against the open of a state, or without one against all reservations.
    MayAccess(Option<sharing::StateId>, u8),
    /// Returns the name of an owner, or the lock that is in its way, even if that has expired.
    MayLock(Box<sharing::Owner>, sharing::Lock),
    /// Counts the bytes of a range that lie in holes or after the end, if the caller may write.
    Unstored(Range<u64>),
}

/// A change of a file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Command {
    /// The user and the export.
    pub scope: Scope,
    /// The file, or the directory of a name.
    pub file: FileId,
    /// The id under which the result is recorded.
    pub id: RequestId,
    /// The time of day in milliseconds since 1970.
    pub now: u64,
    /// The layout of a new file.
    pub layout: Layout,
    /// The change.
    pub change: Change,
}

/// The changes of a file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Change {
    /// Sets attributes, unless a time of change is given and the file has another.
    Set(Settings, Option<u64>),
    /// Creates an entry with these attributes, except for the length.
    Create(String, Creation, Settings),
    /// Removes an entry. With `keeps`, a file that loses its last name can be undeleted.
    Remove { name: String, is_directory: bool, keeps: bool },
    /// Moves an entry, and replaces the one at its destination.
    Rename { from: String, directory: FileId, to: String, keeps: bool },
    /// Gives the file a further name.
    Link { directory: FileId, name: String },
    /// Makes the file ready for a write at this offset.
    Prepare(u64),
    /// Records that the bytes of a write are durable.
    Wrote,
    /// Changes the state of a client, its opens or its locks.
    Share(sharing::Request),
    /// Replaces the ACLs that are given.
    SetAcl { access: Option<Vec<acl::Entry>>, defaults: Option<Vec<acl::Entry>> },
    /// Sets an extended attribute. Its name lacks the prefix `user.`.
    SetXattr { name: String, value: Bytes, may_create: bool, may_replace: bool },
    /// Removes such an attribute.
    RemoveXattr(String),
    /// Adds a hole to a file that is shorter than this length.
    Lengthen(u64),
    /// Frees the whole chunks in a range. The caller must write zeros over the rest, which
    /// [`Outcome::Ranges`](super::Outcome::Ranges) lists.
    Punch(Range<u64>),
    /// Writes this many zeros at an offset, at most 1 MiB, and stops at the end of the file. A node
    /// logs it when they are durable, in place of `Wrote`.
    Zero(u64, u32),
}

/// The kinds of new entries.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Creation {
    /// A regular file. One that exists is found instead.
    AnyFile,
    /// A regular file that must be new.
    NewFile,
    /// A regular file that must be new, unless it was created with this number.
    ExclusiveFile(u64),
    /// A directory.
    Directory,
    /// A symbolic link or a special file.
    Special(Special),
    /// One of the others with a umask, which counts unless the directory has a default ACL.
    Masked(u16, Box<Creation>),
}

/// The attributes to set.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Settings {
    pub mode: Option<u16>,
    pub owner: Option<String>,
    pub group: Option<String>,
    pub length: Option<u64>,
    pub accessed: Option<Time>,
    pub modified: Option<Time>,
}

/// A time to set.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Time {
    /// That of the command.
    Now,
    /// These nanoseconds since 1970.
    At(u64),
}

impl Operation {
    /// Returns which earlier writes of its file it waits for.
    pub fn access(&self) -> Access {
        match *self {
            Operation::Write(_, offset, count) => {
                Access::Write(offset..offset.saturating_add(count.into()))
            }
            _ => Access::Whole,
        }
    }
}

impl Creation {
    /// Returns the kind of the entry without its umask, and that umask.
    pub(super) fn unmasked(&self) -> (&Creation, u16) {
        match self {
            Creation::Masked(umask, creation) => (creation, *umask),
            creation => (creation, 0),
        }
    }
}

impl Change {
    /// Returns whether it may add an entry to a directory, or an extended attribute to a file.
    pub fn adds_name(&self) -> bool {
        match self {
            Change::Share(sharing::Request::Open(open)) => open.creation.is_some(),
            _ => matches!(self, Change::Create(..) | Change::Link { .. } | Change::SetXattr { .. }),
        }
    }
}

impl Command {
    /// Returns its approximate size in bytes of memory.
    pub fn weight(&self) -> usize {
        let target = match &self.change {
            Change::Create(_, Creation::Special(Special::Symlink(target)), _) => target.len(),
            Change::Share(sharing::Request::Report(report)) => {
                report.opens.iter().map(|open| size_of_val(open) + open.owner.len()).sum()
            }
            Change::SetXattr { name, value, .. } => name.len() + value.len(),
            Change::SetAcl { access, defaults } => {
                let entries = access.iter().chain(defaults).flatten();
                entries.map(|entry| size_of_val(entry) + entry.name.len()).sum()
            }
            _ => 0,
        };
        COMMAND_WEIGHT + self.scope.top.len() + target
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file;
        match &self.operation {
            Operation::Query(read) => write!(f, "{read} f{file}"),
            Operation::Change(_, change) => write!(f, "{change} f{file}"),
            Operation::Read(offset, count) => write!(f, "read {offset}+{count} of f{file}"),
            Operation::Write(_, offset, count) => write!(f, "write {offset}+{count} of f{file}"),
        }
    }
}

/// Writes the words before the number of the file.
impl Display for Read {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Read::Mount(path) => write!(f, "mount {path} in"),
            Read::Attributes => f.write_str("attributes of"),
            Read::Lookup(name) => write!(f, "look up {name} in"),
            Read::List { .. } => f.write_str("list"),
            Read::Space => f.write_str("space of"),
            Read::MayDefer(..) => f.write_str("may defer an open of"),
            Read::MayAccess(..) => f.write_str("may access"),
            Read::MayLock(_, lock) => write!(f, "may lock {lock} of"),
            Read::MayRead => f.write_str("may read"),
            Read::MayWrite(..) => f.write_str("may write"),
            Read::Unstored(range) => write!(f, "unstored bytes in {range:?} of"),
            Read::Acl => f.write_str("ACL of"),
            Read::Xattr(name) => write!(f, "user.{name} of"),
            Read::XattrNames => f.write_str("extended attributes of"),
            Read::Seek { offset, .. } => write!(f, "seek from {offset} in"),
            Read::MayReach(files) => write!(f, "may reach {files:?} from"),
            Read::AttributesOf(files) => write!(f, "attributes of {} files from", files.len()),
        }
    }
}

/// Writes the words before the number of the file.
impl Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Set(..) => f.write_str("set attributes of"),
            Change::Create(name, ..) => write!(f, "create {name} in"),
            Change::Remove { name, .. } => write!(f, "remove {name} from"),
            Change::Rename { from, to, .. } => write!(f, "rename {from} to {to} in"),
            Change::Link { name, .. } => write!(f, "link {name} to"),
            Change::Prepare(_) => f.write_str("prepare"),
            Change::Wrote => f.write_str("wrote"),
            Change::Share(request) => request.fmt(f),
            Change::SetAcl { .. } => f.write_str("set the ACL of"),
            Change::SetXattr { name, .. } => write!(f, "set user.{name} of"),
            Change::RemoveXattr(name) => write!(f, "remove user.{name} of"),
            Change::Lengthen(length) => write!(f, "lengthen to {length}"),
            Change::Punch(range) => write!(f, "punch {range:?} of"),
            Change::Zero(offset, count) => write!(f, "zero {offset}+{count} of"),
        }
    }
}
