//! The replay of a history against a map of versions, in the order of the timestamps.
//!
//! Every read must return the last version at its time. That covers keys without a value, and so
//! phantoms. A commit with an unknown outcome has no timestamp. If a read has seen it, there must
//! be one timestamp for it that fits all reads of all its keys.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::history::{History, Transaction, Versions};
use super::script::{Change, Id, Key, Mode, Outcome};
use super::{feeds, followers, opacity, survivors};

/// A commit with an unknown outcome.
struct Doubtful {
    writes: BTreeMap<Key, Option<Id>>,
    /// The timestamps that it can have.
    times: RangeInclusive<u64>,
    /// A transaction that has read one of its values.
    witness: Option<Id>,
    /// The timestamps at which a read would have seen it, with the reader that has not.
    missed: Vec<(RangeInclusive<u64>, Id)>,
}

/// Checks all reads and fences of a history.
pub(super) fn check(history: &History) -> Result<(), String> {
    let versions = versions(history)?;
    let mut doubtful = doubtful(history);
    for (&id, transaction) in &history.transactions {
        let Outcome::Done { at, seen, .. } = &transaction.outcome else { continue };
        let (script, at) = (&transaction.script, at.0);
        // A commit reads the state before its own writes, and an insert reads its key.
        let time = at - u64::from(!script.changes.is_empty());
        let inserted = script.inserted_keys().map(|key| (key, None));
        for (key, value) in seen.iter().copied().chain(inserted) {
            let last = versions.get(&key).and_then(|it| it.range(..=time).next_back());
            let (since, (writer, expected)) = last.map_or((0, (0, None)), |(at, it)| (*at, *it));
            let read = Read { id, key, value, times: since + 1..=time };
            if !read.fits(expected, &mut doubtful) {
                let show = |it: Option<Id>| it.map_or("nothing".into(), |it| format!("#{it}"));
                let value = show(value);
                return Err(format!(
                    "#{id} at {at} reads {value} in key {key}, but {}.",
                    match last {
                        Some(_) => format!("#{writer} wrote {} there at {since}", show(expected)),
                        None => "no commit has written it by then".into(),
                    }
                ));
            }
        }
        check_fences(history, id, transaction)?;
    }
    doubtful.iter_mut().try_for_each(|(id, it)| it.check(*id))?;
    feeds::check(history, &versions)?;
    followers::check(history, &versions)?;
    survivors::check(history, &versions)?;
    opacity::check(history, &versions)
}

/// A read of one key.
struct Read {
    id: Id,
    key: Key,
    value: Option<Id>,
    /// The times after the last known version, up to that of the read.
    times: RangeInclusive<u64>,
}

impl Read {
    /// Returns whether the last known version or a doubtful commit explains the read, and notes
    /// what follows for those commits.
    fn fits(&self, expected: Option<Id>, doubtful: &mut BTreeMap<Id, Doubtful>) -> bool {
        let overlaps = |it: &Doubtful| {
            it.times.start().max(self.times.start()) <= it.times.end().min(self.times.end())
        };
        let explains =
            |it: &Doubtful| it.writes.get(&self.key) == Some(&self.value) && overlaps(it);
        let sources = Vec::from_iter(doubtful.iter().filter(|it| explains(it.1)).map(|it| *it.0));
        match sources[..] {
            [] if self.value == expected => {
                for it in doubtful.values_mut().filter(|it| it.writes.contains_key(&self.key)) {
                    it.missed.push((self.times.clone(), self.id));
                }
            }
            [] => return false,
            [only] if self.value != expected => {
                let it = doubtful.get_mut(&only).expect("It was just found.");
                let start = it.times.start().max(self.times.start());
                it.times = *start..=*it.times.end().min(self.times.end());
                it.witness = Some(self.id);
            }
            // Several removals could explain that a key has no value.
            _ => {}
        }
        true
    }
}

impl Doubtful {
    fn check(&mut self, id: Id) -> Result<(), String> {
        let Some(witness) = self.witness else { return Ok(()) };
        self.missed.sort_by_key(|(times, _)| *times.start());
        let mut first = *self.times.start();
        for (times, reader) in &self.missed {
            if times.contains(&first) {
                first = times.end() + 1;
                if !self.times.contains(&first) {
                    return Err(format!(
                        "#{witness} has seen #{id}, whose outcome is unknown, and #{reader} has \
                         not. No timestamp of #{id} explains all reads."
                    ));
                }
            }
        }
        Ok(())
    }
}

fn versions(history: &History) -> Result<Versions, String> {
    let mut versions = Versions::new();
    for (&id, Transaction { script, outcome, .. }) in &history.transactions {
        let Outcome::Done { at, .. } = outcome else { continue };
        for (key, value) in script.writes(id) {
            if let Some((other, _)) = versions.entry(key).or_default().insert(at.0, (id, value)) {
                return Err(format!("#{other} and #{id} both write key {key} at {}.", at.0));
            }
        }
    }
    Ok(versions)
}

fn doubtful(history: &History) -> BTreeMap<Id, Doubtful> {
    let unknown = history.transactions.iter().filter(|(_, it)| it.outcome == Outcome::Unknown);
    let describe = |(&id, it): (&Id, &Transaction)| {
        let first = history.acknowledged_before(it);
        let (writes, times) = (it.script.writes(id), first + 1..=u64::MAX);
        (id, Doubtful { writes, times, witness: None, missed: Vec::new() })
    };
    unknown.map(describe).collect()
}

/// Checks that a transaction knew every earlier fence of the keys that it has used.
fn check_fences(history: &History, id: Id, transaction: &Transaction) -> Result<(), String> {
    let Transaction { script, outcome: Outcome::Done { at, known, seen }, .. } = transaction else {
        return Ok(());
    };
    let mut used = Vec::from_iter(seen.iter().map(|(key, _)| *key));
    used.extend(script.writes(id).into_keys());
    let is_locked = matches!(script.mode, Mode::Locked(_));
    for (other, fencing) in &history.transactions {
        let Outcome::Done { at: fenced, .. } = fencing.outcome else { continue };
        if fenced <= *known || fenced > *at || (fenced == *at && is_locked) {
            continue;
        }
        for change in &fencing.script.changes {
            if let Change::Fence(keys) = change
                && let Some(key) = used.iter().find(|key| keys.contains(key))
            {
                return Err(format!("#{id} uses key {key}, and misses the fence of #{other}."));
            }
        }
    }
    Ok(())
}
