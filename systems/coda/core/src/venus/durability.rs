//! Syncs, and the compaction of the journal.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::ToString;
use alloc::vec::Vec;

use files::Files;

use super::journal::{self, Journal};
use super::state::Record;
use super::{Error, Venus, blocks};

/// The slow part of a sync. It can run on another thread while the cache manager serves calls, but
/// only one may run at a time.
#[must_use = "nothing is durable until it has run"]
pub struct SyncPlan {
    unsynced: BTreeSet<u64>,
    /// The length of the journal, if it has grown.
    length: Option<u64>,
    unused: BTreeMap<u64, u64>,
}

impl SyncPlan {
    /// Syncs the contents and then the journal, and deletes the files that it no longer names.
    ///
    /// # Errors
    /// Fails if the disk does.
    pub fn run(&self, files: &mut impl Files) -> Result<(), Error> {
        self.unsynced.iter().try_for_each(|file| files.sync(&blocks::name(*file)))?;
        self.unsynced.first().iter().try_for_each(|file| files.sync_name(&blocks::name(**file)))?;
        self.length.iter().try_for_each(|length| journal::sync(files, *length))?;
        // The next recovery deletes a file that remains.
        self.unused.keys().for_each(|file| _ = files.remove(&blocks::name(*file)));
        Ok(())
    }
}

impl<F: Files> Venus<F> {
    /// Returns whether a sync would do anything.
    pub fn needs_sync(&self) -> bool {
        self.journal.durable < self.journal.length || !self.cache.unused.is_empty()
    }

    /// Returns whether the files that wait for their deletion take the cache beyond its limit.
    pub fn is_overfull(&self) -> bool {
        self.cache.bytes + self.cache.unused.values().sum::<u64>() > self.settings.limit
    }

    /// Plans a sync of everything so far.
    pub fn begin_sync(&mut self) -> SyncPlan {
        SyncPlan {
            unsynced: core::mem::take(&mut self.cache.unsynced),
            length: Some(self.journal.length).filter(|it| *it > self.journal.durable),
            unused: core::mem::take(&mut self.cache.unused),
        }
    }

    /// Notes the result of a plan, and compacts the journal if it has grown long.
    ///
    /// # Errors
    /// Fails if this sync or an earlier one has failed. Every later change then fails, too.
    pub fn end_sync(&mut self, plan: SyncPlan, result: Result<(), Error>) -> Result<(), Error> {
        let result = self.failure.clone().map_or(result, |why| Err(Error::Disk(why)));
        let result = result.and_then(|()| {
            self.journal.durable = plan.length.unwrap_or(self.journal.durable);
            assert!(self.journal.durable <= self.journal.length, "Only one sync runs at a time.");
            self.note_durable(self.journal.durable);
            let is_long =
                self.journal.length > 2 * self.journal.compacted + self.settings.journal_slack;
            // A compaction that runs out of room could not be told from one that has failed later.
            let has_room = || self.files.space().is_ok_and(|it| it.free > 2 * self.journal.length);
            if is_long && has_room() { self.compact() } else { Ok(()) }
        });
        result.inspect_err(|error| self.failure = Some(error.to_string()))
    }

    /// Does a whole sync on this thread.
    ///
    /// # Errors
    /// Fails as [`Venus::end_sync`] does.
    pub fn sync(&mut self) -> Result<(), Error> {
        let plan = self.begin_sync();
        let result = plan.run(&mut self.files);
        self.end_sync(plan, result)
    }

    fn note_durable(&mut self, length: u64) {
        self.progress.note_durable(length);
        self.holds.unsynced.take_if(|needed| *needed <= length);
    }

    /// Replaces the journal by a snapshot.
    pub(super) fn compact(&mut self) -> Result<(), Error> {
        let SyncPlan { unsynced, unused, .. } = self.begin_sync();
        SyncPlan { unsynced, length: None, unused: BTreeMap::new() }.run(&mut self.files)?;
        let (state, blobs) = (self.state.clone(), self.cache.list());
        let (lacks_xattrs, has_holds) = (state.lacks_xattrs, state.has_holds);
        let mut records = Vec::from([
            Record::Checkpoint { state, lacks_xattrs, has_holds, blobs },
            Record::RefsBases(self.state.refs_bases.clone()),
        ]);
        if !self.state.disputed_refs.is_empty() {
            records.push(Record::DisputedRefs(self.state.disputed_refs.clone()));
        }
        self.journal = Journal::create(&mut self.files, &records)?;
        self.note_durable(u64::MAX);
        SyncPlan { unsynced: BTreeSet::new(), length: None, unused }.run(&mut self.files)
    }
}
