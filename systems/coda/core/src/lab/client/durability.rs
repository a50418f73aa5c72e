//! Syncs and power cuts, and the checks of what they leave.
//!
//! A power cut must leave the state after some call since the last sync, with all its contents.

use std::collections::BTreeSet;

use files::MemoryFiles;
use model::Random;

use super::{Client, SECTOR, check_eviction, hoard, violation};
use crate::Namespace;
use crate::lab::interface::Request;
use crate::venus::{Error, OpenMode, Step, Venus};

impl Client {
    /// Notes a state that a power cut may leave.
    pub(super) fn note_state(&mut self) {
        let Some(venus) = &self.venus else { return };
        if self.history.last() != Some(venus.names()) {
            self.history.push(venus.names().clone());
            self.missed.retain(|id| venus.names().get(*id).is_some());
            self.pages.retain(|id, _| venus.names().get(*id).is_some());
        }
    }

    pub(super) fn sync(&mut self) -> Result<(), Error> {
        self.venus()?.sync()?;
        self.ledger.unsynced.clear();
        self.history.clear();
        self.note_state();
        Ok(())
    }

    /// Syncs, and checks that the durable files alone recover everything.
    pub(super) fn sync_and_check(&mut self) -> Result<(), Error> {
        self.sync()?;
        let recovered = self.recover_durable()?;
        self.check_complete(&recovered)
    }

    /// Kills the mount. Its next process finds everything, and makes it durable.
    pub(super) fn kill(&mut self, syncs: u32, seed: u64) -> Result<(), Error> {
        let files = self.venus()?.files().clone();
        let mut doomed = files.clone();
        doomed.plan_power_cut(syncs, seed);
        let mut first = Venus::recover(doomed, self.settings)?;
        if let Some(image) = first.files_mut().take_power_cut() {
            self.check_recovery(&Venus::recover(MemoryFiles::new(SECTOR, &image), self.settings)?)?;
        }
        self.history.clear();
        self.note_state();
        self.check_recovery(&first)?;
        self.check_complete(&first)?;
        self.start_on(files);
        let recovered = self.recover_durable()?;
        self.check_complete(&recovered)
    }

    /// Checks that a recovery has lost nothing beside the names.
    fn check_complete(&mut self, recovered: &Venus<MemoryFiles>) -> Result<(), Error> {
        let summary = |it: &Venus<MemoryFiles>| {
            (it.version(), it.transactions().0, it.hoard().clone(), it.is_disconnected())
        };
        if summary(recovered) != summary(self.venus()?) {
            return Err(violation("a power cut would undo a record that was synced"));
        }
        if !self.venus()?.changes().eq(recovered.changes()) {
            return Err(violation("a recovery changes the log"));
        }
        check_eviction(recovered, &hoard(self.venus()?)[0])
    }

    /// Checks that a transaction which is sealed during a sync leaves only once it is durable.
    fn seal_during_sync(&mut self) -> Result<(), Error> {
        let mut copy = self.venus()?.clone();
        let plan = copy.begin_sync();
        let result = plan.run(copy.files_mut());
        if copy.step(true)? != Step::Sync {
            return Ok(());
        }
        copy.end_sync(plan, result)?;
        let step = copy.step(true)?;
        let files = MemoryFiles::new(SECTOR, &copy.files().durable());
        if step != Step::Sync && Venus::recover(files, self.settings)?.step(true)? != step {
            return Err(violation("a transaction leaves before its own disk has it"));
        }
        Ok(())
    }

    /// Serves a request while a sync runs on another thread: before its work on the disk, or after.
    pub(super) fn sync_during(&mut self, request: &Request, is_early: bool) -> Result<(), Error> {
        self.seal_during_sync()?;
        let plan = self.venus()?.begin_sync();
        self.history.clear();
        self.note_state();
        let (served, result);
        if is_early {
            served = self.use_contents(request);
            result = plan.run(self.venus()?.files_mut());
        } else {
            result = plan.run(self.venus()?.files_mut());
            served = self.use_contents(request);
        }
        self.venus()?.end_sync(plan, result)?;
        self.recover_durable()?;
        self.sync_and_check().and(served).map(drop)
    }

    /// Cuts the power before or inside a sync, and once more inside the recovery.
    pub(super) fn cut_power(&mut self, syncs: u32, seed: u64) -> Result<(), Error> {
        let venus = self.venus()?;
        let mut image = venus.files().after_power_cut(&mut Random::new(seed));
        if let Some(syncs) = syncs.checked_sub(1) {
            venus.files_mut().plan_power_cut(syncs, seed);
            venus.sync()?;
            image = venus.files_mut().take_power_cut().unwrap_or_else(|| venus.files().durable());
        }
        let mut files = MemoryFiles::new(SECTOR, &image);
        files.plan_power_cut(syncs, seed);
        let mut first = Venus::recover(files, self.settings)?;
        self.check_recovery(&first)?;
        let again = first.files_mut().take_power_cut();
        let lost = std::mem::take(&mut self.ledger.unsynced);
        self.start_on(MemoryFiles::new(SECTOR, &again.unwrap_or(image)));
        let left = BTreeSet::from_iter(self.names()?.objects().map(|it| it.contents.checksum));
        self.ledger.closed.retain(|it| !lost.contains(it) || left.contains(it));
        // The changes that replaced these are undone, so they must be kept again.
        self.ledger.replaced.retain(|it| !left.contains(it) || !self.ledger.closed.contains(it));
        Ok(())
    }

    /// Returns what the worst power cut would leave now.
    fn recover_durable(&mut self) -> Result<Venus<MemoryFiles>, Error> {
        let files = MemoryFiles::new(SECTOR, &self.venus()?.files().durable());
        let recovered = Venus::recover(files, self.settings)?;
        self.check_recovery(&recovered).map(|()| recovered)
    }

    fn check_recovery(&self, recovered: &Venus<MemoryFiles>) -> Result<(), Error> {
        self.check_state(recovered)?;
        recovered.check_cache().map_err(violation)?;
        match super::find_missing_blob(recovered) {
            Some(blob) => Err(violation(format!("a power cut loses the blob {}", blob.id))),
            None => Ok(()),
        }
    }

    /// Checks that a recovery has the names of some moment since the last sync.
    pub(super) fn check_state(&self, recovered: &Venus<MemoryFiles>) -> Result<(), Error> {
        let matches = |earlier: &Namespace| earlier.objects().eq(recovered.names().objects());
        if !self.history.iter().any(matches) {
            return Err(violation("a power cut leaves no state since the last sync"));
        }
        Ok(())
    }
}

/// Appends to each conflict copy in a copy of a cache, and checks that no other version suffers.
/// A recovery may find it in one file with a later version that has continued it.
pub fn check_appends(recovered: &Venus<MemoryFiles>) -> Result<(), Error> {
    for object in recovered.names().in_conflict() {
        if object.contents.blob().is_some_and(|blob| recovered.is_cached(&blob)) {
            let mut copy = recovered.clone();
            // A power cut may have torn a version that had left the cache, or there may be no room.
            if copy.open(object.id, OpenMode::Write, 0).is_ok() {
                _ = copy.write(object.id, None, b"+", 0);
            }
            copy.check_cache().map_err(violation)?;
        }
    }
    Ok(())
}
