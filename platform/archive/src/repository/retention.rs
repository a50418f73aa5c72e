//! Removes what no moment of a given age needs.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use super::backups::{Backup, Catalog, began, chain};
use super::changes::{CHANGES, earliest_use, hour_of};
use super::objects::{Repository, is_damage};
use crate::change::Moment;

/// The age at which an upload without a manifest counts as given up.
const UPLOAD_TIME: Duration = Duration::from_hours(7 * 24);

impl Repository {
    /// Removes old backups and changes, and returns the number of those backups. Every moment of
    /// the time to `keep` before the last good backup stays, and all later ones.
    ///
    /// # Errors
    /// Fails if the repository does. The retained backups are unharmed even then.
    pub fn prune(&self, keep: Duration, now: Moment) -> io::Result<usize> {
        let catalog = self.catalog()?;
        let Some(last) = catalog.usable.iter().rfind(|it| it.is_good()) else {
            return Ok(0);
        };
        // If backups have stopped, or one of two clocks is wrong, that keeps more.
        let present = time(last).min(now);
        self.remove_before(&catalog, present.before(keep), present)
    }

    /// Removes what [`Repository::prune`] would remove after a backup that does not fit. It first
    /// reads the last good backup, and keeps the one before it too if that is damaged.
    ///
    /// # Errors
    /// Fails if the repository does. The retained backups are unharmed even then.
    pub fn make_room(&self, keep: Duration, now: Moment) -> io::Result<usize> {
        let catalog = self.catalog()?;
        for last in catalog.usable.iter().rev().filter(|it| it.is_good()) {
            match chain(&catalog.usable, last).iter().try_for_each(|it| self.check_backup(it)) {
                Err(why) if is_damage(&why) => continue,
                checked => checked?,
            }
            let after_last = Moment::from_micros(time(last).micros() + 1);
            let cutoff = now.before(keep).min(after_last);
            return self.remove_before(&catalog, cutoff, now);
        }
        Ok(0)
    }

    /// Keeps every moment from the cutoff on, and the last good backup before it. The age of an
    /// unfinished upload counts up to `present`.
    fn remove_before(
        &self,
        catalog: &Catalog,
        cutoff: Moment,
        present: Moment,
    ) -> io::Result<usize> {
        let backups = &catalog.usable;
        let (old, young) = backups.split_at(backups.partition_point(|it| time(it) < cutoff));
        let mut wanted = Vec::from_iter(young);
        wanted.extend(old.iter().rfind(|backup| backup.is_good()));
        // An ordinary backup may lie between the cutoff and the base that leads to it.
        if let Some(base) = old.iter().rfind(|backup| backup.description.mark.is_some())
            && !wanted.contains(&base)
            && self.windows(std::slice::from_ref(base))?.iter().any(|it| it.to >= cutoff)
        {
            wanted.push(base);
        }
        let needed = wanted.iter().flat_map(|backup| chain(backups, backup));
        let needed = BTreeSet::from_iter(needed.map(|backup| &backup.name));
        let mut expired = Vec::from_iter(backups.iter().filter(|it| !needed.contains(&it.name)));
        expired.sort_by_key(|backup| std::cmp::Reverse(chain(backups, backup).len()));
        expired.iter().try_for_each(|backup| self.remove(&backup.name))?;

        let given_up = present.before(UPLOAD_TIME);
        let unfinished = catalog.unfinished.iter().filter(|name| began(name) < Some(given_up));
        let broken = catalog.broken.keys().filter(|name| began(name) < Some(cutoff.min(given_up)));
        unfinished.chain(broken).try_for_each(|name| self.remove(name))?;

        // Without any base, the first one may still be uploading.
        let bases = wanted.iter().filter_map(|backup| backup.description.mark);
        let first = bases.map(earliest_use).min().unwrap_or(given_up).min(cutoff);
        for hour in self.hours()?.into_iter().filter(|hour| *hour < hour_of(first)) {
            self.clear(&format!("{CHANGES}/{hour}"))?;
        }
        Ok(expired.len())
    }
}

fn time(backup: &Backup) -> Moment {
    backup.description.time
}
