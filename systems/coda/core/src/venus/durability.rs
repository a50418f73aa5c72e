//! Syncs, compaction and recovery.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::ToString;
use alloc::vec::Vec;

use files::Files;

use super::cache::{self, Cache, Prefix};
use super::hoard::Arrivals;
use super::journal::{self, Journal};
use super::readers::Readers;
use super::reintegration::Progress;
use super::state::{Record, State};
use super::{Error, Settings, Venus};
use crate::mutant::Mutant;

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
        self.unsynced.iter().try_for_each(|file| files.sync(&cache::name(*file)))?;
        self.unsynced.first().iter().try_for_each(|file| files.sync_name(&cache::name(**file)))?;
        self.length.iter().try_for_each(|length| journal::sync(files, *length))?;
        // The next recovery deletes a file that remains.
        self.unused.keys().for_each(|file| _ = files.remove(&cache::name(*file)));
        Ok(())
    }
}

impl<F: Files> Venus<F> {
    /// Recovers from a disk, or begins on an empty one.
    ///
    /// # Errors
    /// Fails if the disk does, or if the durable part of the journal is damaged.
    pub fn recover(files: F, settings: Settings) -> Result<Venus<F>, Error> {
        let names = files.list()?;
        let present = BTreeSet::from_iter(names.iter().filter_map(|name| cache::number(name)));
        let records = match names.iter().any(|name| name == journal::NAME) {
            true => journal::read::<Record>(&files)?,
            false if present.is_empty() => Vec::new(),
            false => return Err(Error::Disk("the cache has contents, but no journal".into())),
        };
        let (mut state, mut blobs) = (State::default(), Vec::new());
        let mut read = BTreeMap::<u64, Prefix>::new();
        // A pull gives a blob to another object when it becomes a conflict copy.
        let mut owners = BTreeMap::new();
        'records: for (record, is_durable) in records {
            let is_trusted = is_durable || settings.mutant == Some(Mutant::TrustsJournal);
            for cached in record.cached().iter().filter(|_| !is_trusted) {
                let prefix = read.entry(cached.file).or_default();
                // A conflict copy may be of a blob that another one has continued.
                if prefix.size > cached.blob.size {
                    *prefix = Prefix::default();
                }
                if !prefix.verify(&files, cached)? {
                    break 'records;
                }
            }
            blobs.extend_from_slice(record.cached());
            if let Record::Pulled { objects, .. } = &record {
                let pulled = objects.values().flatten();
                owners.extend(pulled.filter_map(|it| Some((it.contents.blob()?.id, it.id))));
            }
            state.apply(record);
        }
        for cached in &mut blobs {
            cached.object = owners.get(&cached.blob.id).copied().unwrap_or(cached.object);
        }
        let mut cache = Cache::default();
        cache.last_file = present.last().copied().unwrap_or(0);
        blobs.retain(|cached| present.contains(&cached.file));
        blobs.into_iter().filter(|it| state.needs(it)).for_each(|it| cache.insert(it, false));
        // After a crash of the process alone, the kernel may not have written these yet.
        cache.unsynced.retain(|file| read.contains_key(file));
        cache.unused =
            present.into_iter().filter(|it| !cache.uses(*it)).map(|it| (it, 0)).collect();
        let (progress, journal) = (Progress::default(), Journal::default());
        let (open, rewritten, failure) = Default::default();
        let mut venus = Venus {
            files,
            settings,
            state,
            journal,
            cache,
            open,
            rewritten,
            last_seen: BTreeMap::new(),
            readers: Readers::default(),
            copied: None,
            progress,
            arrivals: Arrivals::default(),
            failure,
        };
        // The limit may be lower than before.
        _ = venus.make_room(0);
        venus.compact()?;
        Ok(venus)
    }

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
            self.progress.note_durable(self.journal.durable);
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

    /// Replaces the journal by a snapshot.
    fn compact(&mut self) -> Result<(), Error> {
        let SyncPlan { unsynced, unused, .. } = self.begin_sync();
        SyncPlan { unsynced, length: None, unused: BTreeMap::new() }.run(&mut self.files)?;
        let records = [Record::Snapshot(self.state.clone(), self.cache.list())];
        self.journal = Journal::create(&mut self.files, &records)?;
        self.progress.note_durable(u64::MAX);
        SyncPlan { unsynced: BTreeSet::new(), length: None, unused }.run(&mut self.files)
    }
}
