//! Reads the counters that format 4 has merged with their resets.
//!
//! Such a *resolution* is a version with a ledger of the sums that it includes. Concurrent ones are
//! one counter: the best one counts, with what the ledgers of the others have beyond its own.

use alloc::collections::BTreeMap;

use crate::entry::{Content, Field, Version};
use crate::markers;
use crate::object::Object;

/// The words of an entry: the actor and the count of a sum's dot and of its base, its amount, and
/// the part of that amount which counts.
type Words = [u64; 6];

/// Returns the resolution to which the others add what it lacks. A whole value goes first.
pub(crate) fn best_resolution(versions: &[Version]) -> Option<&Version> {
    let resolutions = versions.iter().filter(|it| it.stamp.is_resolution());
    resolutions.max_by_key(|it| (matches!(it.content, Content::Value(_)), it.stamp.tag))
}

/// Returns the amount that the best resolution of a field lacks.
pub(crate) fn missed_amount(object: &Object, field: &Field, versions: &[Version]) -> i64 {
    let Some(best) = best_resolution(versions) else { return 0 };
    let ledgers = object.versions(&markers::ledger(field));
    let ledger_of = |version: &Version| ledgers.iter().find(|it| it.dot == version.dot);
    let Some(own) = ledger_of(best) else { return 0 };
    let mut latest = BTreeMap::new();
    for [actor, count, base_actor, base_count, amount, _] in entries(own) {
        latest.insert((actor, base_actor, base_count), (count, amount));
    }
    let mut missed = 0u64;
    for entry in versions.iter().filter_map(ledger_of).flat_map(entries) {
        let [actor, count, base_actor, base_count, amount, counted] = entry;
        let series = (actor, base_actor, base_count);
        let gain = match latest.get(&series) {
            Some((known, _)) if *known >= count => continue,
            Some((_, earlier)) => amount.wrapping_sub(*earlier),
            None => counted,
        };
        missed = missed.wrapping_add(gain);
        latest.insert(series, (count, amount));
    }
    missed.cast_signed()
}

fn entries(ledger: &Version) -> impl Iterator<Item = Words> {
    let entries = ledger.bytes().as_chunks::<8>().0.as_chunks::<6>().0;
    entries.iter().map(|words| words.map(u64::from_be_bytes))
}
