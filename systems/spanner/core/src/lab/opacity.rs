//! Opacity: a transaction that does not commit has read one state too, and no stale one.
//!
//! It has no timestamp, so the check looks for a time at which all its reads were right. A commit
//! with an unknown outcome has no timestamp either, and explains a read at any time.

use super::history::{History, Versions};
use super::script::{Id, Key, Mode, Outcome};

/// Checks the reads of the transactions that are not known to have committed.
pub(super) fn check(history: &History, versions: &Versions) -> Result<(), String> {
    let unknown = history.transactions.iter().filter(|(_, it)| it.outcome == Outcome::Unknown);
    let doubtful = Vec::from_iter(unknown.flat_map(|(id, it)| it.script.writes(*id)));
    for (id, seen) in &history.uncommitted_reads {
        let reads = Vec::from_iter(seen.iter().filter(|read| !doubtful.contains(read)));
        let changes = reads.iter().filter_map(|(key, _)| versions.get(key));
        let transaction = &history.transactions[id];
        let is_past = matches!(transaction.script.mode, Mode::Past(_) | Mode::At(_));
        let first = if is_past { 0 } else { history.acknowledged_before(transaction) };
        let mut times = changes.flat_map(|it| it.range(first..).map(|(at, _)| *at)).chain([first]);
        let fits = |time| reads.iter().all(|(key, value)| value_at(versions, *key, time) == *value);
        // Only its commit tells a patient transaction that it has lost a lock.
        if !transaction.script.is_patient && !times.any(fits) {
            return Err(format!("#{id} reads {seen:?}, which is no state from {first} on."));
        }
    }
    for (id, key) in &history.duplicates {
        let script = &history.transactions[id].script;
        if script.inserts_twice() {
            continue;
        }
        if script.inserted_keys().all(|it| it != *key) {
            return Err(format!("#{id} finds a value in key {key}, which it may overwrite."));
        }
        let first = history.acknowledged_before(&history.transactions[id]);
        let later = versions.get(key).into_iter().flat_map(|it| it.range(first..));
        let unknown = doubtful.iter().filter(|(other, _)| other == key).map(|(_, value)| value);
        let mut values = later.map(|(_, (_, value))| value).chain(unknown);
        if value_at(versions, *key, first).is_none() && values.all(Option::is_none) {
            return Err(format!(
                "#{id} finds a value in key {key}, which has none from {first} on."
            ));
        }
    }
    Ok(())
}

fn value_at(versions: &Versions, key: Key, time: u64) -> Option<Id> {
    let (_, (_, value)) = versions.get(&key)?.range(..=time).next_back()?;
    *value
}
