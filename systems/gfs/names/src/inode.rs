//! What the namespace stores about a file or directory.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::acl::Acl;
use crate::contents::{FileId, Layout};
use crate::special::Special;

/// The number of the root, as in HDFS.
pub const ROOT: FileId = 16385;

/// The parent of the root, of the top of a snapshot, and of what was deleted.
pub const NO_PARENT: FileId = 0;

/// The nanoseconds of a millisecond.
pub const NANOS: u64 = 1_000_000;

/// The bits of a mode that HDFS lacks.
pub const SET_USER: u16 = 0o4000;
pub const SET_GROUP: u16 = 0o2000;
pub const SET_ID: u16 = SET_USER | SET_GROUP;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Inode {
    /// The number, which is stored in the key.
    #[serde(skip)]
    pub id: FileId,
    pub parent: FileId,
    /// The original, if this is its copy in a snapshot.
    pub origin: Option<FileId>,
    pub owner: String,
    pub group: String,
    pub acl: Acl,
    pub modified: u64,
    pub accessed: u64,
    pub xattrs: u8,
    pub kind: Kind,
    /// What format 2 stores after the other fields, unless it is the default.
    #[serde(skip)]
    pub unix: Unix,
    /// The name through which a shared file was reached. `parent` is then that of this name.
    #[serde(skip)]
    pub link: Option<Link>,
}

/// The attributes that HDFS lacks.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Unix {
    /// The time of the last change of any kind in nanoseconds. No two states have the same one.
    pub changed: u64,
    /// The nanoseconds after the milliseconds of the other two times.
    pub modified: u32,
    pub accessed: u32,
    pub set_id: u16,
    pub subdirectories: u32,
    /// The number by which the client of an exclusive creation recognizes its file.
    pub verifier: Option<u64>,
    /// Whether it has had several names, so that each of its names is a [`Link`].
    pub is_shared: bool,
}

/// One name of a shared file. The first name has the number of the file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Link {
    pub id: FileId,
    /// The original, if this is its copy in a snapshot.
    pub origin: Option<FileId>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Kind {
    File(Layout),
    Directory(Directory),
    Special(Special),
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Directory {
    /// The name, from which the path of a directory with snapshots is found.
    pub name: String,
    pub children: u32,
    /// An upper bound of the levels below it, which never decreases. A rename walks the tree only
    /// if this bound is too high for the destination.
    pub height: u16,
}

impl Unix {
    /// Returns the default for an inode with this time of modification.
    pub fn since(modified: u64) -> Unix {
        Unix { changed: modified.saturating_mul(NANOS), ..Unix::default() }
    }
}

impl Inode {
    /// Moves the time of change forward, even if the clock stands still or goes back. Clients of
    /// NFS keep what they have cached while this time stays the same.
    pub fn note_change(&mut self, now: u64) {
        self.unix.changed = now.saturating_mul(NANOS).max(self.unix.changed.wrapping_add(1));
    }

    /// Notes a change of the bytes or the entries.
    pub fn note_modification(&mut self, now: u64) {
        let next = (self.unix.modified + 1) % NANOS as u32;
        (self.unix.modified, self.modified) = (if self.modified == now { next } else { 0 }, now);
        self.note_change(now);
    }

    /// Takes away the privileges that a program has through its mode, as Unix does when the bytes
    /// or the owners of a file change.
    pub fn clear_set_id(&mut self) {
        if !self.is_directory() {
            self.unix.set_id &= if self.acl.mode & 0o010 == 0 { SET_GROUP } else { 0 };
        }
    }

    /// Returns the number that its directory lists.
    pub fn entry(&self) -> FileId {
        self.link.map_or(self.id, |link| link.id)
    }

    /// Returns the number of its name that stays the same in all snapshots.
    pub fn entry_identity(&self) -> FileId {
        self.link.map_or(self.identity(), |link| link.origin.unwrap_or(link.id))
    }

    pub fn special(&self) -> Option<&Special> {
        if let Kind::Special(special) = &self.kind { Some(special) } else { None }
    }

    pub fn layout(&self) -> Option<Layout> {
        if let Kind::File(layout) = self.kind { Some(layout) } else { None }
    }

    pub fn directory(&self) -> Option<&Directory> {
        if let Kind::Directory(directory) = &self.kind { Some(directory) } else { None }
    }

    pub fn is_directory(&self) -> bool {
        self.directory().is_some()
    }

    pub fn children(&self) -> u32 {
        self.directory().map_or(0, |directory| directory.children)
    }

    pub fn height(&self) -> u16 {
        self.directory().map_or(0, |directory| directory.height)
    }

    /// Returns the number that stays the same in all snapshots.
    pub fn identity(&self) -> FileId {
        self.origin.unwrap_or(self.id)
    }
}
