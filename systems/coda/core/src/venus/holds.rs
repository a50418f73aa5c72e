//! The versions that the servers keep for this client.
//!
//! The cache has only some pieces of a streamed file. A program that has it open needs the others
//! later, and so does a version that is made from it. So the client *holds* that version at the
//! servers before it evicts a piece or writes. A hold lasts however long the client is away.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use files::Files;
use replica::Operation;

use super::cache::Entry;
use super::journal::Journal;
use super::state::Record;
use super::{Error, Step, Venus};
use crate::interface::Command;
use crate::object::Blob;
use crate::transaction::Identity;
use crate::version::Id;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Holds {
    /// The last serial number that the servers are known to have taken.
    pub serial: u64,
    /// The blobs of the last request.
    asked: BTreeSet<Blob>,
    /// The blobs that are held, whether or not that request takes effect.
    held: BTreeSet<Blob>,
    /// Whether the servers may hold other blobs than were asked for.
    pub is_unsure: bool,
    /// The length of the journal that must be durable before a request may leave.
    pub unsynced: Option<u64>,
    /// The blobs that the client has needed at that length.
    durable: Option<BTreeMap<Blob, Id>>,
}

impl Holds {
    pub fn has(&self, blob: &Blob) -> bool {
        self.held.contains(blob)
    }

    /// Notes that the last request has taken effect.
    pub fn confirm(&mut self, held: Vec<Blob>) {
        self.serial += 1;
        self.held = held.into_iter().collect();
        self.is_unsure = false;
    }
}

impl<F: Files> Venus<F> {
    /// Returns whether the servers have been told which versions this client needs.
    pub fn are_holds_current(&self) -> bool {
        !self.holds.is_unsure && self.wanted_holds().keys().eq(&self.holds.asked)
    }

    /// Returns the step that tells them, if they need one.
    pub(super) fn hold_step(&mut self, identity: Identity) -> Result<Option<Step>, Error> {
        let mut wanted = self.wanted_holds();
        if self.are_holds_current() {
            if wanted.is_empty() && self.state.has_holds {
                self.record(Record::Holding(false))?;
            }
            self.holds.durable = None;
            return Ok(None);
        }
        // After a crash, the client must know that it has holds to release.
        if !self.state.has_holds {
            self.record(Record::Holding(true))?;
        }
        // A power cut must not bring back a version whose origin is no longer held.
        if self.holds.durable.is_none() {
            self.holds.durable = Some(wanted.clone());
            let Journal { length, durable, .. } = self.journal;
            self.holds.unsynced = (length > durable).then_some(length);
        }
        if self.holds.unsynced.is_some() {
            return Ok(Some(Step::Sync));
        }
        wanted.extend(self.holds.durable.take().into_iter().flatten());
        self.holds.asked = wanted.keys().copied().collect();
        self.holds.held.retain(|blob| wanted.contains_key(blob));
        self.holds.is_unsure = true;
        let blobs = wanted.into_iter().map(|(blob, object)| (object, blob)).collect();
        let command = Command::Hold { identity, serial: self.holds.serial + 1, blobs };
        Ok(Some(Step::Call(Operation::Update(command))))
    }

    /// Returns the blob under which the servers have the absent pieces of another one.
    pub(super) fn source(&self, entry: &Entry) -> Blob {
        let blob = entry.stored.blob;
        let Some(origin) = entry.stored.delta.map(|delta| delta.origin.blob) else { return blob };
        // The origin of an unsent version was held before its first write.
        let is_origin_held = self.state.is_dirty(blob.id) || self.holds.has(&origin);
        if entry.absent > 0 && is_origin_held && !self.holds.has(&blob) { origin } else { blob }
    }

    /// Fails unless the servers keep the absent pieces of a blob.
    pub(super) fn check_held(&self, entry: &Entry) -> Result<(), Error> {
        let blob = entry.stored.blob;
        if self.holds.has(&blob) || self.source(entry) != blob {
            Ok(())
        } else if self.are_holds_current() {
            Err(Error::Lost)
        } else {
            Err(Error::NotHeld)
        }
    }

    /// Returns the blobs that the servers must keep, each with its file.
    fn wanted_holds(&self) -> BTreeMap<Blob, Id> {
        let mut wanted = BTreeMap::new();
        for entry in self.cache.streamed.iter().map(|blob| &self.cache.entries[blob]) {
            let (stored, is_dirty) = (&entry.stored, self.state.is_dirty(entry.stored.blob.id));
            if entry.pins > 0 && !is_dirty {
                wanted.insert(stored.blob, stored.object);
            }
            if let Some(delta) = stored.delta
                && (entry.pins > 0 || is_dirty)
                && self.source(entry) != stored.blob
            {
                wanted.insert(delta.origin.blob, delta.origin.object);
            }
        }
        wanted
    }
}
