//! Files, folders and the other objects of a volume.

mod encoding;

use alloc::collections::{BTreeMap, BTreeSet};
use core::ops::Range;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::conflict::{Conflict, ConflictKind};
use crate::version::{ClientId, Id, MAX_WRITERS, VersionVector};

/// The maximum length of a name in bytes, as on Linux's own file systems.
pub const MAX_NAME_BYTES: usize = 255;

/// The maximum length of the target of a symbolic link: that of a path on Linux.
pub const MAX_TARGET_BYTES: usize = 4095;

/// The maximum size of a file: 262,144 pieces.
pub const MAX_FILE_BYTES: u64 = 1 << 40;

/// The size of a piece of a blob. A transfer that fails repeats at most one for each connection.
pub const PIECE_BYTES: u64 = 4 << 20;

/// The size of the largest blob that the volume keeps itself. GFS has all larger ones.
pub const MAX_ATTACHMENT_BYTES: u64 = 4 << 10;

/// The bytes of all names and values of extended attributes that a client gives to one object. That
/// is four times what ext4 has room for. A change with 16 conflicts of this size fits into a part.
pub const MAX_XATTR_BYTES: usize = 16 << 10;

/// Extended attributes, by name.
pub type Xattrs = BTreeMap<Bytes, Bytes>;

/// Nanoseconds since 1970, on the clock of the client that has made a change.
pub type Time = i64;

/// Everything about an object but the bytes of its contents.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Object {
    /// Its id, which never changes.
    pub id: Id,
    /// Its type, which never changes.
    pub kind: Kind,
    /// Its names. The root has none, another folder has one, and anything else has at least one.
    pub links: BTreeSet<Link>,
    /// Its owner and permissions.
    pub access: Access,
    /// The time of access that was last set. Reads do not change it.
    pub accessed: Time,
    /// The time at which its contents or entries last changed.
    pub modified: Time,
    /// The time at which anything about it last changed.
    pub changed: Time,
    /// Its contents, if it is a file.
    pub contents: Contents,
    /// The client that has changed it last.
    pub writer: ClientId,
    /// The conflicts that nobody has repaired.
    pub conflicts: BTreeSet<Conflict>,
    /// Its extended attributes.
    pub xattrs: Xattrs,
}

/// The type of an object.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Kind {
    /// A regular file.
    File,
    /// A directory.
    Folder,
    /// A symbolic link with its target.
    Symlink(Bytes),
    /// A named pipe.
    Pipe,
    /// The name of a socket.
    Socket,
    /// A character device with its number.
    CharacterDevice(u32),
    /// A block device with its number.
    BlockDevice(u32),
}

/// A name in a folder.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Link {
    /// The folder.
    pub parent: Id,
    /// The name.
    pub name: Bytes,
}

/// The owner and the permissions of an object.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Access {
    /// The twelve permission bits.
    pub mode: u16,
    /// The number of the user.
    pub owner: u32,
    /// The number of the group.
    pub group: u32,
}

/// One version of the contents of a file.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Contents {
    /// The writes from which it descends.
    pub version: VersionVector,
    /// The number of bytes.
    pub size: u64,
    /// Their CRC-32C.
    pub checksum: u32,
}

/// The bytes of one write. They never change.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Blob {
    /// The write.
    pub id: Id,
    /// The number of bytes.
    pub size: u64,
    /// Their CRC-32C.
    pub checksum: u32,
}

/// A part of a blob: the unit in which GFS stores it, and a cache evicts it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Piece {
    /// The blob.
    pub blob: Blob,
    /// The number of pieces before it.
    pub index: u32,
}

impl Object {
    /// Returns a new, empty object. Only the root has no link.
    pub fn new(id: Id, kind: Kind, link: Option<Link>, access: Access, now: Time) -> Object {
        Object {
            id,
            kind,
            links: link.into_iter().collect(),
            access,
            accessed: now,
            modified: now,
            changed: now,
            contents: Contents::default(),
            writer: id.client(),
            conflicts: BTreeSet::new(),
            xattrs: Xattrs::new(),
        }
    }

    /// Returns whether it is a folder.
    pub fn is_folder(&self) -> bool {
        self.kind == Kind::Folder
    }

    /// Returns whether a correct client could have made it.
    pub fn is_valid(&self) -> bool {
        let Contents { version, size, .. } = &self.contents;
        let has_links = match self.kind {
            Kind::Folder => self.links.len() == usize::from(self.id != Id::ROOT),
            _ => self.id != Id::ROOT && !self.links.is_empty(),
        };
        let fits_kind = match &self.kind {
            Kind::File => *size <= MAX_FILE_BYTES && (*size == 0 || version.latest().is_some()),
            Kind::Symlink(target) if target.len() > MAX_TARGET_BYTES => false,
            _ => self.contents == Contents::default(),
        };
        let mut names = self.links.iter().chain(self.conflicts.iter().filter_map(Conflict::link));
        has_links
            && fits_kind
            && self.id >= Id::ROOT
            && self.access.mode <= 0o7777
            && version.0.len() <= MAX_WRITERS
            && names.all(Link::is_valid)
            && self.xattrs.iter().all(|(name, value)| name.len() + value.len() <= MAX_XATTR_BYTES)
    }

    /// Returns it without its extended attributes. Changes of that leave them as they are.
    pub(crate) fn without_xattrs(mut self) -> Object {
        self.xattrs.clear();
        self.conflicts.retain(|it| !is_of_xattr(it));
        self
    }
}

impl Link {
    /// Returns the link with a copy of this name.
    pub fn new(parent: Id, name: &[u8]) -> Link {
        Link { parent, name: Bytes::copy_from_slice(name) }
    }

    /// Returns whether a folder can have this name.
    pub fn is_valid(&self) -> bool {
        !matches!(&self.name[..], b"" | b"." | b"..")
            && self.name.len() <= MAX_NAME_BYTES
            && !self.name.iter().any(|byte| matches!(byte, b'/' | 0))
    }
}

impl Contents {
    /// Returns the blob with the bytes, unless there are none.
    pub fn blob(&self) -> Option<Blob> {
        let id = self.version.latest().filter(|_| self.size > 0)?;
        Some(Blob { id, size: self.size, checksum: self.checksum })
    }
}

impl Blob {
    /// Returns its pieces in order.
    pub fn pieces(self) -> impl Iterator<Item = Piece> {
        (0..self.piece_count()).map(move |index| Piece { blob: self, index })
    }

    /// Returns the number of its pieces.
    pub fn piece_count(self) -> u32 {
        self.size.div_ceil(PIECE_BYTES) as u32
    }
}

impl Piece {
    /// Returns its place in the blob.
    pub fn range(&self) -> Range<u64> {
        let start = u64::from(self.index) * PIECE_BYTES;
        start.min(self.blob.size)..(start + PIECE_BYTES).min(self.blob.size)
    }

    /// Returns the number of its bytes.
    pub fn size(&self) -> usize {
        (self.range().end - self.range().start) as usize
    }
}

fn is_of_xattr(conflict: &Conflict) -> bool {
    matches!(conflict.kind, ConflictKind::Xattr { .. })
}
