//! The encoding of an object.
//!
//! Logs, checkpoints, journals and backups of all formats contain objects, and the checksum of a
//! transaction covers their bytes. So an object without extended attributes is encoded as it was
//! before there were any. One that has some carries them in a further variant of its kind.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Access, Contents, Kind, Link, Object, Time};
use crate::conflict::Conflict;
use crate::version::{ClientId, Id};

/// An object, with its large fields as values or as references.
#[derive(Serialize, Deserialize)]
struct Encoded<L, C, F> {
    id: Id,
    kind: EncodedKind,
    links: L,
    access: Access,
    accessed: Time,
    modified: Time,
    changed: Time,
    contents: C,
    writer: ClientId,
    conflicts: F,
}

#[derive(Serialize, Deserialize)]
enum EncodedKind {
    File,
    Folder,
    Symlink(Bytes),
    Pipe,
    Socket,
    CharacterDevice(u32),
    BlockDevice(u32),
    WithXattrs(Kind, Vec<(Bytes, Bytes)>),
}

impl Serialize for Object {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let kind = match self.kind.clone() {
            kind if !self.xattrs.is_empty() => {
                EncodedKind::WithXattrs(kind, self.xattrs.clone().into_iter().collect())
            }
            Kind::File => EncodedKind::File,
            Kind::Folder => EncodedKind::Folder,
            Kind::Symlink(target) => EncodedKind::Symlink(target),
            Kind::Pipe => EncodedKind::Pipe,
            Kind::Socket => EncodedKind::Socket,
            Kind::CharacterDevice(number) => EncodedKind::CharacterDevice(number),
            Kind::BlockDevice(number) => EncodedKind::BlockDevice(number),
        };
        let Object { id, access, accessed, modified, changed, writer, .. } = *self;
        let Object { links, contents, conflicts, .. } = self;
        Encoded {
            id,
            kind,
            links,
            access,
            accessed,
            modified,
            changed,
            contents,
            writer,
            conflicts,
        }
        .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Object, D::Error> {
        let encoded: Encoded<BTreeSet<Link>, Contents, BTreeSet<Conflict>> =
            Encoded::deserialize(deserializer)?;
        let mut xattrs = Vec::new();
        let kind = match encoded.kind {
            EncodedKind::File => Kind::File,
            EncodedKind::Folder => Kind::Folder,
            EncodedKind::Symlink(target) => Kind::Symlink(target),
            EncodedKind::Pipe => Kind::Pipe,
            EncodedKind::Socket => Kind::Socket,
            EncodedKind::CharacterDevice(number) => Kind::CharacterDevice(number),
            EncodedKind::BlockDevice(number) => Kind::BlockDevice(number),
            EncodedKind::WithXattrs(kind, all) => {
                xattrs = all;
                kind
            }
        };
        Ok(Object {
            id: encoded.id,
            kind,
            links: encoded.links,
            access: encoded.access,
            accessed: encoded.accessed,
            modified: encoded.modified,
            changed: encoded.changed,
            contents: encoded.contents,
            writer: encoded.writer,
            conflicts: encoded.conflicts,
            xattrs: xattrs.into_iter().collect(),
        })
    }
}
