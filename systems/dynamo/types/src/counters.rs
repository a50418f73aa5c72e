//! Increments whose counter a concurrent write has deleted or replaced: a *reset*.
//!
//! Increments that are older than the reset end. Later ones restore their total if the reset cannot
//! have been acknowledged. Otherwise no node may know which of the two writes has a reply, so both
//! count: the increments that the reset has not seen add to its result.
//!
//! A write of its own stores that, a *resolution*. Concurrent resolutions are one counter: the
//! one with the highest rank counts, with the increments of all, and with what their [`Ledger`]s
//! have beyond its own.

use alloc::collections::BTreeSet;
use alloc::string::ToString;
use alloc::vec::Vec;

use bytes::Bytes;

use crate::causality::Dot;
use crate::commands::integer;
use crate::ended;
use crate::entry::{Content, Field, Version};
use crate::fences::{has_receipt, is_fenced_before};
use crate::flags::Flag;
use crate::ledger::{Ledger, Sum};
use crate::markers::{self, Outage};
use crate::object::{Object, bases, best_resolution, is_shared, latest};
use crate::outage::{is_removed, precedes, removals};

/// A counter after an increment.
pub(crate) struct Total {
    pub value: Bytes,
    /// The expiry of its key.
    pub expiry: Option<u64>,
    /// The amount of its resolution, unless that replaces the versions of the field.
    pub addend: Option<i64>,
    /// The sums that its resolution includes, if they are known.
    pub ledger: Option<Ledger>,
}

/// A counter with sums whose base is gone, or with resolutions that a reset has missed.
pub(crate) struct Conflict {
    pub field: Field,
    pub sums: Vec<Dot>,
    /// The new value, unless these sums end.
    pub total: Option<Total>,
    /// The time of the last of these increments.
    pub time: u64,
}

/// A sum whose base is gone.
struct Orphan<'a> {
    object: &'a Object,
    field: &'a Field,
    version: &'a Version,
    sum: Sum,
    /// The marker with its total.
    marker: Option<&'a Version>,
}

/// Returns the counters that a write has reset without seeing all their increments.
pub(crate) fn conflicts(object: &Object) -> Vec<Conflict> {
    let found = object.iter().filter_map(|(field, it)| Orphan::new(object, field, it));
    let orphans = Vec::from_iter(found);
    let conflicts = orphans.chunk_by(|one, other| one.field == other.field).map(|all| Conflict {
        field: all[0].field.clone(),
        sums: all.iter().map(|orphan| orphan.sum.dot).collect(),
        total: resolve(all).or_else(|| correct(object, all[0].field)),
        time: all.iter().map(|orphan| orphan.version.stamp.time).fold(0, u64::max),
    });
    let mut conflicts = Vec::from_iter(conflicts);
    for field in BTreeSet::from_iter(ended::all_resolutions(object).map(|(field, _)| field)) {
        if orphans.binary_search_by_key(&field, |orphan| orphan.field).is_err()
            && let total @ Some(_) = correct(object, field)
        {
            conflicts.push(Conflict { field: field.clone(), sums: Vec::new(), total, time: 0 });
        }
    }
    conflicts
}

/// Returns the new value of a counter whose resolutions include increments that have ended.
fn correct(object: &Object, field: &Field) -> Option<Total> {
    let versions = object.versions(field);
    let (mut ledger, missed) = object.joined_ledger(field, versions)?;
    let change = ledger.exclude(&ended::sums(object, field));
    if change == 0 {
        return None;
    }
    let addend = Some(addend(versions, missed.wrapping_add(change))?);
    let value = integer(&object.value(field)?).ok()?.wrapping_add(change);
    Some(Total { value: value.to_string().into(), expiry: None, addend, ledger: Some(ledger) })
}

/// Returns whether applying the outage markers may give a counter a new value.
pub fn has_unresolved_reset(object: &Object) -> bool {
    let loses_base = |(field, version): (&Field, &Version)| {
        let Some(sum) = Sum::of(version) else { return false };
        object.versions(field).iter().any(|it| it.dot == sum.base && is_removed(object, field, it))
    };
    object.iter().any(loses_base)
        || !ended::resolutions(object).is_empty()
        || !ended::outdated_totals(object).is_empty()
        || conflicts(object).iter().any(|conflict| conflict.total.is_some())
}

/// Returns the rank of a resolution, given the time of the last increment that it includes.
pub(crate) fn rank(versions: &[Version], time: u64) -> u64 {
    let earlier = versions.iter().filter(|it| it.stamp.is_resolution());
    earlier.map(|it| it.stamp.request() + 1).fold(time, u64::max)
}

/// Returns the amount of a resolution that adds to the versions of a field, unless it must replace
/// them. Other coordinators can go on incrementing those that stay.
fn addend(versions: &[Version], unseen: i64) -> Option<i64> {
    let hides_counter = bases(versions).any(is_shared) && !latest(versions).is_some_and(is_shared);
    if hides_counter {
        return None;
    }
    match best_resolution(versions).map(|it| &it.content) {
        None => Some(unseen),
        Some(Content::Counter(earlier)) => Some(earlier.wrapping_add(unseen)),
        Some(_) => None,
    }
}

impl Total {
    pub fn encode(&self) -> Bytes {
        [&self.expiry.unwrap_or(0).to_be_bytes(), &self.value[..]].concat().into()
    }

    fn decode(marker: &Version) -> Option<Total> {
        let Content::Value(bytes) = &marker.content else { return None };
        let (expiry, value) = bytes.split_first_chunk()?;
        let expiry = u64::from_be_bytes(*expiry);
        Some(Total {
            value: bytes.slice_ref(value),
            expiry: (expiry > 0).then_some(expiry),
            addend: None,
            ledger: None,
        })
    }
}

impl Sum {
    /// Returns the value of the marker which says that a reset has seen this sum.
    pub fn encode(self) -> Bytes {
        let Sum { dot, base, amount } = self;
        let words = [base.actor.0, base.count, dot.count, amount.cast_unsigned()];
        words.into_iter().flat_map(u64::to_be_bytes).collect()
    }

    /// Returns the earlier state of this sum that a marker holds, unless that has another base.
    fn earlier(self, marker: &Version) -> Option<Sum> {
        let words: [[u8; 8]; 4] = marker.bytes().as_chunks().0.try_into().ok()?;
        let [base_actor, base_count, count, amount] = words.map(u64::from_be_bytes);
        if base_actor != self.base.actor.0 || base_count != self.base.count {
            return None;
        }
        Some(Sum { dot: Dot { count, ..self.dot }, amount: amount.cast_signed(), ..self })
    }
}

/// Returns the new value of a counter, given all its orphans.
fn resolve(orphans: &[Orphan<'_>]) -> Option<Total> {
    let later = orphans.iter().filter(|it| it.has_latest_total() || it.follows_reset());
    let last = later.clone().max_by_key(|it| it.version.stamp.time)?;
    let Orphan { object, field, .. } = *last;
    let total = last.marker.and_then(Total::decode);
    let shown = object.value(field);
    let has_other_type = object.kind(0).is_some_and(|kind| kind != field.kind);
    let start = shown.as_ref().map_or(Some(0), |value| integer(value).ok());
    // Nothing adds to a value that is no number, so the later write wins, as among strings.
    if last.has_latest_total() && (start.is_none() || !last.may_miss_acknowledged_reset()) {
        return total.map(|total| restore(total, last, orphans));
    }
    if has_other_type {
        return None;
    }
    let parts = Vec::from_iter(later.filter_map(|it| Some((it.sum, it.unseen_amount()?))));
    let unseen = parts.iter().map(|(_, amount)| *amount).reduce(i64::wrapping_add)?;
    let mut value = start?.wrapping_add(unseen);
    // The client has seen an old counter, so it gives the new key no expiry of its own.
    let expiry = if object.kind(0).is_none() { total.and_then(|it| it.expiry) } else { None };
    let versions = object.versions(field);
    let (joined, missed) = object.joined_ledger(field, versions).unzip();
    let mut addend = addend(versions, unseen.wrapping_add(missed.unwrap_or(0)));
    let mut ledger = if addend.is_some() { joined } else { ledger_of_value(object, field) };
    if let Some(ledger) = &mut ledger {
        parts.into_iter().for_each(|(sum, amount)| ledger.add(sum, amount));
        if let Some(addend) = &mut addend {
            let change = ledger.exclude(&ended::sums(object, field));
            *addend = addend.wrapping_add(change);
            value = value.wrapping_add(change);
        }
    }
    Some(Total { value: value.to_string().into(), expiry, addend, ledger })
}

/// Returns the total of the last increment, with the concurrent ones that it has not seen.
fn restore(total: Total, last: &Orphan<'_>, orphans: &[Orphan<'_>]) -> Total {
    let markers = last.object.versions(&markers::total_ledger(last.field));
    let Some(mut ledger) = Ledger::of_write(markers, last.sum.dot) else { return total };
    let Ok(mut value) = integer(&total.value) else { return total };
    for orphan in orphans {
        let sum = orphan.sum;
        let unseen = if sum.base == last.sum.base {
            Some(sum.amount)
        } else if orphan.follows_reset() {
            orphan.unseen_amount()
        } else {
            None
        };
        if let Some(amount) = ledger.gain(sum).or(unseen) {
            ledger.add(sum, amount);
            value = value.wrapping_add(amount);
        }
    }
    Total { value: value.to_string().into(), ledger: Some(ledger), ..total }
}

/// Returns the sums that the value of a field includes, or has superseded in its resolutions.
pub(crate) fn ledger_of_value(object: &Object, field: &Field) -> Option<Ledger> {
    let versions = object.versions(field);
    let (mut ledger, _) = object.joined_ledger(field, versions)?;
    let shown = latest(versions)?;
    for base in bases(versions).filter(|it| is_shared(shown) || it.dot == shown.dot) {
        let sums = versions.iter().filter_map(Sum::of).filter(|sum| sum.base == base.dot);
        sums.for_each(|sum| ledger.add(sum, sum.amount));
    }
    Some(ledger)
}

/// Returns whether each reset with a marker has also marked the sums that it has seen.
pub(crate) fn resets_mark_sums(object: &Object) -> bool {
    let proofs = object.versions(&markers::outage(Outage::SeenSum, &[]));
    resets(object).iter().all(|reset| proofs.iter().any(|it| it.dot == reset.dot))
}

fn resets(object: &Object) -> &[Version] {
    object.versions(&markers::outage(Outage::Reset, &[]))
}

impl<'a> Orphan<'a> {
    fn new(object: &'a Object, field: &'a Field, version: &'a Version) -> Option<Orphan<'a>> {
        let sum = Sum::of(version)?;
        if object.versions(field).iter().any(|it| it.dot == sum.base) {
            return None;
        }
        let marker = object.versions(&markers::total(field)).iter().find(|it| it.dot == sum.dot);
        Some(Orphan { object, field, version, sum, marker })
    }

    /// Returns whether it has a total that quorums or fences order after the field's other writes.
    fn has_latest_total(&self) -> bool {
        let Orphan { object, field, version, sum, .. } = *self;
        let Some(marker) = self.marker else { return false };
        let is_earlier =
            |it: &Version| precedes(it, marker) || is_fenced_before(object, it, marker.dot);
        let is_superseded = |other: &Version| {
            Sum::of(other).is_some_and(|it| it.base == sum.base) || is_earlier(other)
        };
        // A reset without a majority has a marker of its own.
        let removals = removals(object, field, version);
        object.versions(field).iter().all(is_superseded)
            && removals.filter(|it| it.stamp.has(Flag::Majority)).all(is_earlier)
            && !object.is_void(marker.stamp.request())
    }

    /// Returns whether its last increment is later than the reset, by fences or else by stamps.
    fn follows_reset(&self) -> bool {
        let Orphan { object, field, version, .. } = *self;
        let is_earlier = |it: &Version| {
            it.stamp.time < version.stamp.time && !is_fenced_before(object, version, it.dot)
        };
        // A new counter is no reset, and the marker of a majority may be about another field.
        let values = bases(object.versions(field)).filter(|it| !it.stamp.is_resolution());
        let values = values.filter(|it| matches!(it.content, Content::Value(_)));
        // A value outlasts concurrent deletions, so the increments that follow it must too.
        let has_survivor =
            bases(object.versions(field)).any(|it| !it.stamp.is_resolution() && is_earlier(it));
        let deletions = if has_survivor { &[] } else { resets(object) };
        let minorities = deletions.iter().filter(|it| !it.stamp.has(Flag::Majority));
        (self.marker.is_some() || !resets(object).is_empty())
            && !object.has(&markers::void(version.stamp.request()))
            && values.chain(minorities).chain(removals(object, field, version)).all(is_earlier)
    }

    fn may_miss_acknowledged_reset(&self) -> bool {
        let Orphan { object, field, version, .. } = *self;
        resets(object).iter().chain(ended::overwrites(object, field)).any(|reset| {
            reset.dot.actor != version.dot.actor
                && version.stamp.time <= ended::deadline(reset)
                && !has_receipt(object, reset.stamp.request(), version.dot)
                && !object.is_void(reset.stamp.request())
        })
    }

    /// Returns the part that no reset has seen, unless a reset of format 3 leaves that open.
    fn unseen_amount(&self) -> Option<i64> {
        let markers = self.object.versions(&markers::seen_sum(self.field, self.sum.dot.actor));
        let seen = markers.iter().filter_map(|marker| self.sum.earlier(marker)).max();
        // A marker holds one sum of an actor, but a resolution can include several.
        let joined = self.object.joined_ledger(self.field, self.object.versions(self.field));
        if let Some((ledger, _)) = joined
            && seen.is_none_or(|seen| ledger.gain(seen) == Some(0))
            && let Some(gain) = ledger.gain(self.sum)
        {
            return Some(gain);
        }
        if let Some(seen) = seen {
            return Some(self.sum.amount.wrapping_sub(seen.amount));
        }
        // In that format, a number that is set without a majority has no marker.
        let is_unmarked = resets(self.object).is_empty()
            && self.object.versions(self.field).iter().any(|it| {
                matches!(it.content, Content::Value(_))
                    && !it.stamp.has(Flag::Majority)
                    && !it.stamp.is_resolution()
            });
        (resets_mark_sums(self.object) && !is_unmarked).then_some(self.sum.amount)
    }
}
