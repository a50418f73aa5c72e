//! Opacity: a transaction that does not commit has read one state too.
//!
//! It has no timestamp, so the check looks for a time at which all its reads were right. A commit
//! with an unknown outcome has no timestamp either, and explains a read at any time.

use super::history::{History, Versions};
use super::script::{Id, Key, Outcome};

/// Checks the reads of the transactions that are not known to have committed.
pub(super) fn check(history: &History, versions: &Versions) -> Result<(), String> {
    let unknown = history.transactions.iter().filter(|(_, it)| it.outcome == Outcome::Unknown);
    let doubtful = Vec::from_iter(unknown.flat_map(|(id, it)| it.script.writes(*id)));
    for (id, seen) in &history.uncommitted_reads {
        let reads = Vec::from_iter(seen.iter().filter(|read| !doubtful.contains(read)));
        let changes = reads.iter().filter_map(|(key, _)| versions.get(key));
        let mut times = changes.flat_map(|it| it.keys().copied()).chain([0]);
        let fits = |time| reads.iter().all(|(key, value)| value_at(versions, *key, time) == *value);
        if !times.any(fits) {
            return Err(format!("#{id} reads {seen:?}, which the keys never had at one time."));
        }
    }
    Ok(())
}

fn value_at(versions: &Versions, key: Key, time: u64) -> Option<Id> {
    let (_, (_, value)) = versions.get(&key)?.range(..=time).next_back()?;
    *value
}
