//! Checks the data of survivors against the history. A survivor has every commit up to its proven
//! time. With each later one, it has all that this commit has written and read.

use super::history::{History, Versions};
use super::interface::Remains;
use super::script::{KEYS, Key, Outcome};

pub(super) fn check(history: &History, versions: &Versions) -> Result<(), String> {
    for (id, remains) in &history.survivors {
        let mut needs = Vec::from_iter((0..KEYS).map(|key| (key, remains.proven.0)));
        for (writer, kept_at) in remains.rows.values() {
            let transaction = &history.transactions[writer];
            if let Outcome::Done { at, seen, .. } = &transaction.outcome
                && at == kept_at
            {
                let used = seen.iter().map(|(key, _)| *key);
                let used = used.chain(transaction.script.writes(*writer).into_keys());
                needs.extend(used.map(|key| (key, at.0)));
            }
        }
        for (key, time) in needs {
            if let Some((at, (writer, _))) =
                versions.get(&key).and_then(|it| it.range(..=time).next_back())
                && !has_reached(remains, key, *at, history)
            {
                return Err(format!(
                    "The survivor #{id} lacks the write of #{writer} in key {key}, which it needs \
                     for the time {time}."
                ));
            }
        }
    }
    Ok(())
}

/// Returns whether a survivor may have the version of a key at a time, or a later one. It may also
/// keep a removal that a later leader has replaced.
fn has_reached(remains: &Remains, key: Key, time: u64, history: &History) -> bool {
    if let Some((_, at)) = remains.rows.get(&key) {
        return at.0 >= time;
    }
    history.transactions.iter().any(|(id, it)| {
        !matches!(it.outcome, Outcome::Done { at, .. } if at.0 < time)
            && it.script.writes(*id).get(&key) == Some(&None)
    })
}
