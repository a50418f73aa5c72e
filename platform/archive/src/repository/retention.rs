//! Removes what no moment of a given age needs.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use super::backups::{Backup, began, chain};
use super::changes::{CHANGES, earliest_use, hour_of};
use super::objects::Repository;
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
        let backups = &catalog.usable;
        let Some(last) = backups.iter().rfind(|it| it.is_good()) else {
            return Ok(0);
        };
        // If backups have stopped, or one of two clocks is wrong, that keeps more.
        let cutoff = time(last).min(now).before(keep);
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

        let given_up = time(last).min(now).before(UPLOAD_TIME);
        let unfinished = catalog.unfinished.iter().filter(|name| began(name) < Some(given_up));
        let broken = catalog.broken.keys().filter(|name| began(name) < Some(cutoff.min(given_up)));
        unfinished.chain(broken).try_for_each(|name| self.remove(name))?;

        // Without any base, the first one may still be uploading.
        let bases = wanted.iter().filter_map(|backup| backup.description.mark);
        let first = bases.map(earliest_use).min().unwrap_or(given_up).min(cutoff);
        for hour in self.store.list(CHANGES)?.into_iter().filter(|hour| *hour < hour_of(first)) {
            self.clear(&format!("{CHANGES}/{hour}"))?;
        }
        Ok(expired.len())
    }
}

fn time(backup: &Backup) -> Moment {
    backup.description.time
}
