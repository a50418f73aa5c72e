//! The log of a client, as it travels to the servers.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::interface::Command;
use crate::object::{Blob, Object};
use crate::rows::encode;
use crate::version::{ClientId, Id};

/// The usual size of a part in bytes. Each part is one entry in the servers' log.
pub const PART_BYTES: usize = 256 << 10;

/// The net effect of everything that a client has done to one object.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Change {
    /// The object as the client last had it from the servers, unless it is new.
    pub before: Option<Object>,
    /// The object as the client has left it, unless it is removed.
    pub after: Option<Object>,
}

/// A cache, and the volume that knows it.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Identity {
    /// A random number that no other volume has.
    pub volume: u64,
    /// The cache.
    pub client: ClientId,
}

/// The name of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TransactionId {
    /// Its author.
    pub identity: Identity,
    /// Its place among the author's transactions, from 1.
    pub number: u64,
    /// The number of its parts.
    pub parts: u32,
    /// The checksum of its changes. It tells a repetition from the work of a copy of the cache.
    pub checksum: u32,
}

/// Changes that take effect together. A client stages the parts, uploads the blobs, and commits.
/// It may repeat each of these steps.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Transaction {
    /// Its name.
    pub id: TransactionId,
    parts: Vec<Vec<Change>>,
}

impl Change {
    /// Returns the id of its object.
    pub fn id(&self) -> Option<Id> {
        self.after.as_ref().or(self.before.as_ref()).map(|object| object.id)
    }

    /// Returns the blob that it has written.
    pub fn new_blob(&self) -> Option<Blob> {
        let old = self.before.as_ref().and_then(|before| before.contents.blob());
        self.after.as_ref()?.contents.blob().filter(|blob| Some(*blob) != old)
    }

    /// Returns whether a correct client with this number could have made it.
    pub fn is_valid(&self, client: ClientId) -> bool {
        let fits = match (&self.before, &self.after) {
            (Some(before), Some(after)) => before.id == after.id && before.kind == after.kind,
            _ => self.id().is_some_and(|id| id != Id::ROOT),
        };
        fits && self.before.iter().chain(&self.after).all(Object::is_valid)
            && self.new_blob().is_none_or(|blob| blob.id.client() == client)
    }
}

impl Transaction {
    /// Divides changes into parts of about `part_bytes`.
    pub fn new(
        identity: Identity,
        number: u64,
        changes: impl IntoIterator<Item = Change>,
        part_bytes: usize,
    ) -> Transaction {
        let (mut parts, mut part, mut size, mut checksum) = (Vec::new(), Vec::new(), 0, 0);
        for change in changes {
            if size >= part_bytes {
                parts.push(core::mem::take(&mut part));
                size = 0;
            }
            let bytes = encode(&change);
            (size, checksum) = (size + bytes.len(), crc32c::crc32c_append(checksum, &bytes));
            part.push(change);
        }
        parts.push(part);
        let id = TransactionId { identity, number, parts: parts.len() as u32, checksum };
        Transaction { id, parts }
    }

    /// Returns all changes.
    pub fn changes(&self) -> impl Iterator<Item = &Change> {
        self.parts.iter().flatten()
    }

    /// Returns the command that stages a part, unless there are fewer parts.
    pub fn stage(&self, index: u32) -> Option<Command> {
        let changes = self.parts.get(index as usize)?.clone();
        Some(Command::Stage { id: self.id, index, changes })
    }
}
