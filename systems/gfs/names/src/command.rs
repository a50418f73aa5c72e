//! Commands and queries.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::acl::Entry;
use crate::contents::Layout;
use crate::special::Special;

/// A user whom a node has authenticated.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Caller {
    /// The name of the user.
    pub user: String,
    /// The groups of the user.
    pub groups: Vec<String>,
    /// Whether the user passes every check of permissions.
    pub is_superuser: bool,
}

/// A change of the namespace.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Command {
    /// The user who asks.
    pub caller: Caller,
    /// The time of day in milliseconds since 1970.
    pub now: u64,
    /// The path to change.
    pub path: String,
    /// The change.
    pub change: Change,
}

/// The permissions of a new file or directory.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Mode {
    /// The mode after the client's umask.
    pub masked: u16,
    /// The mode before the umask, which counts under a default ACL.
    pub unmasked: u16,
}

/// The changes of a path.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Change {
    /// Creates a directory and its missing ancestors.
    MakeDirectories(Mode),
    /// Creates an empty file.
    Create {
        /// The permissions of the file.
        mode: Mode,
        /// How its bytes are stored.
        layout: Layout,
        /// Whether an existing file is deleted first.
        overwrites: bool,
        /// Whether missing ancestors are created.
        creates_parents: bool,
    },
    /// Moves a file or a tree to a path. Without options it moves into a directory at that path,
    /// and most obstacles give the reply `false` instead of a refusal.
    Rename(String, Option<RenameOptions>),
    /// Deletes a file or a tree.
    Delete {
        /// Whether a directory may have entries.
        is_recursive: bool,
        /// Whether it is freed at once, instead of being kept.
        purges: bool,
    },
    /// Restores what was deleted.
    Undelete {
        /// The deletion. The default is the caller's latest one of the path.
        id: Option<u64>,
        /// The new path. The default is the old one.
        destination: Option<String>,
    },
    /// Frees a batch of what is kept at or below the path. The reply says whether more may remain.
    Purge,
    /// Frees a batch of what has expired or was purged.
    Sweep,
    /// Moves the bytes of these files to the end of the file, and removes their names.
    Concat(Vec<String>),
    /// Cuts a file to a length.
    Truncate(u64),
    /// Copies a file or a tree to a new path, copy on write (GFS §3.4).
    CloneTo(String),
    /// Sets the mode, with the set-ID bits.
    SetPermission(u16),
    /// Sets the owner and the group, as far as they are given.
    SetOwner(Option<String>, Option<String>),
    /// Sets the times of modification and of access, as far as they are given.
    SetTimes(Option<u64>, Option<u64>),
    /// Sets the number of replicas.
    SetReplication(u8),
    /// Changes the ACL.
    Acl(AclChange),
    /// Sets an extended attribute.
    SetXattr {
        /// The name, with its prefix such as `user.`.
        name: String,
        /// The value.
        value: Bytes,
        /// Whether the attribute may be new.
        may_create: bool,
        /// Whether the attribute may exist.
        may_replace: bool,
    },
    /// Removes an extended attribute.
    RemoveXattr(String),
    /// Allows snapshots of a directory.
    AllowSnapshots,
    /// Disallows them again.
    DisallowSnapshots,
    /// Takes a read-only snapshot with a name.
    CreateSnapshot(String),
    /// Renames a snapshot from the first name to the second.
    RenameSnapshot(String, String),
    /// Deletes a snapshot.
    DeleteSnapshot(String),
    /// Brings the namespace to format 2, unless it has that. The two changes below do it, too.
    Upgrade,
    /// Creates a symbolic link or a special file.
    MakeSpecial(Special),
    /// Gives a file this further path.
    LinkTo(String),
}

/// The options of a rename to an exact path.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct RenameOptions {
    /// Whether a file or an empty directory at the destination is deleted first.
    pub overwrites: bool,
    /// Whether the caller needs the permission to delete the source.
    pub is_to_trash: bool,
}

/// The changes of an ACL.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum AclChange {
    /// Adds or replaces entries.
    Modify(Vec<Entry>),
    /// Removes entries, whatever their permissions.
    Remove(Vec<Entry>),
    /// Replaces the access ACL, the default ACL, or both.
    Replace(Vec<Entry>),
    /// Removes the default ACL.
    RemoveDefaults,
    /// Removes all but the mode.
    RemoveAll,
}

/// A question about a path.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Query {
    /// The user who asks.
    pub caller: Caller,
    /// The path to read.
    pub path: String,
    /// The question.
    pub read: Read,
}

/// The questions about a path.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Read {
    /// Returns the status.
    Status,
    /// Returns the status of a file that the caller may read.
    OpenToRead,
    /// Returns the status of a file that the caller may write.
    OpenToWrite,
    /// Lists a batch of the entries of a directory after this name, or a file itself.
    List(String),
    /// Counts the files, directories and bytes of a tree.
    Summary,
    /// Checks that the caller has these permissions.
    CheckAccess(u8),
    /// Returns the status and the entries of the ACL that the mode does not hold.
    Acl,
    /// Returns the extended attributes with these names, or without names all.
    Xattrs(Vec<String>),
    /// Lists the snapshots of a directory.
    Snapshots,
    /// Lists the caller's directories that allow snapshots.
    Snapshottable,
    /// Compares two snapshots. The empty name stands for the present.
    Difference(String, String),
    /// Lists a batch of the caller's deletions at or below the path, after the one with this id.
    Deleted(Option<u64>),
}

impl Caller {
    /// Returns the superuser without a name, who owns the root at first.
    pub fn superuser() -> Caller {
        Caller { user: String::new(), groups: Vec::new(), is_superuser: true }
    }
}

impl Mode {
    /// Returns a mode to which no umask applies.
    pub fn exactly(mode: u16) -> Mode {
        Mode { masked: mode, unmasked: mode }
    }
}

impl Command {
    /// Returns a command of the superuser at the time of day 0.
    pub fn new(path: &str, change: Change) -> Command {
        Command { caller: Caller::superuser(), now: 0, path: path.into(), change }
    }

    /// Returns the command that creates a file, unless the path exists.
    pub fn create(path: &str, layout: Layout) -> Command {
        let mode = Mode::exactly(0o644);
        Self::new(path, Change::Create { mode, layout, overwrites: false, creates_parents: true })
    }

    /// Returns the command that makes a writable copy.
    pub fn clone_to(from: &str, to: &str) -> Command {
        Self::new(from, Change::CloneTo(to.into()))
    }

    /// Returns the command that deletes a file or a tree, and does not keep it.
    pub fn purge(path: &str) -> Command {
        Self::new(path, Change::Delete { is_recursive: true, purges: true })
    }

    /// Returns the command that cuts a file to a length.
    pub fn truncate(path: &str, length: u64) -> Command {
        Self::new(path, Change::Truncate(length))
    }
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        let verb = match &self.change {
            Change::Sweep => return f.write_str("sweep"),
            Change::Upgrade => return f.write_str("upgrade"),
            Change::LinkTo(to) => return write!(f, "link {path} to {to}"),
            Change::Rename(to, _) => return write!(f, "rename {path} to {to}"),
            Change::CloneTo(to) => return write!(f, "clone {path} to {to}"),
            Change::Truncate(length) => return write!(f, "truncate {path} to {length}"),
            Change::MakeDirectories(_) => "mkdirs",
            Change::Create { .. } | Change::MakeSpecial(_) => "create",
            Change::Delete { .. } => "delete",
            Change::Undelete { .. } => "undelete",
            Change::Purge => "purge",
            Change::Concat(_) => "concat to",
            Change::SetPermission(_) => "set the mode of",
            Change::SetOwner(..) => "set the owner of",
            Change::SetTimes(..) => "set the times of",
            Change::SetReplication(_) => "set the replication of",
            Change::Acl(_) => "change the ACL of",
            Change::SetXattr { .. } => "set an attribute of",
            Change::RemoveXattr(_) => "remove an attribute of",
            Change::AllowSnapshots => "allow snapshots of",
            Change::DisallowSnapshots => "disallow snapshots of",
            Change::CreateSnapshot(_) => "snapshot",
            Change::RenameSnapshot(..) => "rename a snapshot of",
            Change::DeleteSnapshot(_) => "delete a snapshot of",
        };
        write!(f, "{verb} {path}")
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = match self.read {
            Read::Status => "status of",
            Read::OpenToRead | Read::OpenToWrite => "open",
            Read::List(_) => "list",
            Read::Summary => "summary of",
            Read::CheckAccess(_) => "check access to",
            Read::Acl => "ACL of",
            Read::Xattrs(_) => "attributes of",
            Read::Snapshots => "snapshots of",
            Read::Snapshottable => "snapshottable directories in",
            Read::Difference(..) => "compare snapshots of",
            Read::Deleted(_) => "deletions in",
        };
        write!(f, "{verb} {}", self.path)
    }
}
