//! Reads the counters that format 4 has merged with their resets.
//!
//! Such a *resolution* is a version with a ledger of the sums that it includes. Concurrent ones are
//! one counter: the best one counts, with what the ledgers of the others have beyond its own.

use alloc::collections::BTreeMap;

use crate::causality::{Actor, Dot};
use crate::entry::{Content, Field, Version};
use crate::markers;
use crate::object::Object;

/// A sum in a ledger.
#[derive(Clone, Copy)]
pub(crate) struct Line {
    pub dot: Dot,
    pub base: Dot,
    pub amount: i64,
    /// The part of the amount that counts.
    pub counted: i64,
}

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
    let mut latest = BTreeMap::from_iter(lines(own).map(|it| ((it.dot.actor, it.base), it)));
    let mut missed = 0i64;
    for line in versions.iter().filter_map(ledger_of).flat_map(lines) {
        let series = (line.dot.actor, line.base);
        let gain = match latest.get(&series) {
            Some(known) if known.dot >= line.dot => continue,
            Some(earlier) => line.amount.wrapping_sub(earlier.amount),
            None => line.counted,
        };
        missed = missed.wrapping_add(gain);
        latest.insert(series, line);
    }
    missed
}

/// Iterates over the sums in the marker of a ledger.
pub(crate) fn lines(ledger: &Version) -> impl Iterator<Item = Line> {
    let lines = ledger.bytes().as_chunks::<8>().0.as_chunks::<6>().0;
    lines.iter().map(|words| {
        let [actor, count, base_actor, base_count, amount, counted] = words.map(u64::from_be_bytes);
        Line {
            dot: Dot { actor: Actor(actor), count },
            base: Dot { actor: Actor(base_actor), count: base_count },
            amount: amount.cast_signed(),
            counted: counted.cast_signed(),
        }
    })
}
