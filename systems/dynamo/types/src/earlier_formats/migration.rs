//! Translates the markers with which formats 3 and 4 describe a reset into a tally.
//!
//! A node may be upgraded between a reset and its merge with concurrent increments. The first write
//! after that merge stores the tally, and the cleanup after the outage removes these markers.

use alloc::vec::Vec;

use super::ledger::{Line, lines};
use crate::causality::{Actor, Dot};
use crate::counters::{Counter, deadline, own_deadline};
use crate::entry::{Content, Stamp, Version};
use crate::fences::{has_receipt, is_fenced_before};
use crate::flags::Flag;
use crate::markers::{self, Outage};
use crate::object::number;
use crate::outage::{precedes, removals};
use crate::tally::{Reset, Series, Start, Sum, Tally, Witness};

/// Returns the tally that a witness would have stored in place of its total, if a reset has
/// removed the base of that increment.
pub(crate) fn tally_of_witness(counter: Counter<'_>) -> Option<Tally> {
    let totals = markers_of(counter, Outage::Total).iter().filter_map(|total| {
        let sum = counter.versions().iter().find(|it| it.dot == total.dot)?;
        let Content::Increments(base, _) = sum.content else { return None };
        counter.is_orphan(sum).then_some((total, base))
    });
    let (total, base) = totals.max_by_key(|(total, _)| total.stamp.time)?;
    // The total does not say what else it includes. So the reset counts beside any later write.
    let is_superseded = |other: &Version| {
        matches!(other.content, Content::Increments(of, _) if of == base)
            || precedes(other.stamp, total.stamp)
            || is_fenced_before(counter.object, other, total.dot)
    };
    if !counter.versions().iter().all(is_superseded) {
        return None;
    }
    let (expiry, value) = total.bytes().split_first_chunk()?;
    let expiry = Some(u64::from_be_bytes(*expiry)).filter(|time| *time > 0);
    let ledger = markers_of(counter, Outage::TotalLedger).iter().find(|it| it.dot == total.dot);
    // The start takes the place of all that the total includes, and the reset has removed.
    let mut number = number(value)?;
    for (series, sum) in counter.sums() {
        let included = match ledger {
            Some(ledger) if series.base.is_some() => {
                lines(ledger).find(|it| series_of(*it) == series).map_or(0, |it| it.amount)
            }
            _ if sum.stamp.time <= total.stamp.time => sum.amount,
            _ => 0,
        };
        number = number.wrapping_sub(included);
    }
    let mut tally = Tally::default();
    tally.epoch.start = Some(Start { dot: base, stamp: Stamp::default(), number });
    tally.witness = Some(Witness { time: total.stamp.time, dot: total.dot, expiry });
    tally.context.add(total.dot);
    for (dot, reset) in resets(counter) {
        if has_receipt(counter.object, reset.stamp.request(), total.dot) {
            tally.context.add(dot);
        }
    }
    Some(tally)
}

/// Iterates over the resets that have left a marker.
pub(crate) fn resets(counter: Counter<'_>) -> impl Iterator<Item = (Dot, Reset)> {
    let ledgers = markers_of(counter, Outage::EndedSums).iter().map(move |marker| {
        // The marker of a later reset in the key replaces that of an earlier one.
        let later = key_resets(counter).iter().filter(|it| it.dot.actor == marker.dot.actor);
        let deadlines = later.filter(|it| it.dot >= marker.dot).map(deadline);
        let deadline = deadlines.fold(own_deadline(marker), u64::max);
        // A later write leaves a ledger without flags if it drops sums on behalf of a reset.
        let time = if marker.stamp.has_flags() { marker.stamp.time } else { 0 };
        (marker.dot, Reset { stamp: Stamp { time, ..marker.stamp }, deadline })
    });
    let of_key = |it: &Version| (it.dot, Reset { stamp: it.stamp, deadline: deadline(it) });
    ledgers.chain(key_resets(counter).iter().map(of_key))
}

/// Returns whether a version is a resolution with sums that a reset may have ended.
pub(crate) fn may_be_outdated(counter: Counter<'_>, version: &Version) -> bool {
    counter.field.kind.can_count()
        && version.stamp.is_resolution()
        && !markers_of(counter, Outage::EndedSums).is_empty()
}

/// Ends the sums that the resets of a tally have seen, and those that resolutions include.
pub(crate) fn absorb(counter: Counter<'_>, tally: &mut Tally) {
    let resolutions = counter.versions().iter().filter(|it| it.stamp.is_resolution());
    let is_outdated = resolutions.clone().any(|it| has_missed_reset(counter, tally, it));
    for resolution in resolutions {
        let ledger = ledger_of(counter, resolution).into_iter().flat_map(lines);
        if is_outdated {
            // Its sums take its place, so that the reset can end some of them.
            tally.undone.insert(resolution.dot);
            let stamp = Stamp { time: resolution.stamp.time, tag: 0 };
            ledger.for_each(|line| tally.include(series_of(line), Sum { stamp, ..sum_of(line) }));
        } else if !tally.is_undone(resolution.dot) {
            ledger.for_each(|line| end_known(tally, line));
        }
    }
    if tally.epoch.resets.is_empty() {
        return;
    }
    let seen = seen_sums(counter, tally);
    seen.iter().for_each(|line| end_known(tally, *line));
    if hides_seen_sums(counter, tally) {
        // Only the order with all these increments before the reset is sure to be serial.
        tally.end_where(|series, sum| {
            let version = counter.versions().iter().find(|it| it.dot == sum.dot);
            version.is_some_and(|it| counter.is_orphan(it))
                && seen.iter().all(|line| series_of(*line) != series)
        });
    }
}

/// Returns the sums that the resets which count have removed.
fn seen_sums(counter: Counter<'_>, tally: &Tally) -> Vec<Line> {
    let counts = |marker: &&Version| !tally.is_undone(marker.dot);
    let ledgers = markers_of(counter, Outage::EndedSums).iter().filter(counts);
    let mut seen = Vec::from_iter(ledgers.flat_map(lines));
    let prefix = markers::of_counter(Outage::SeenSum, counter.field);
    for (name, marker) in counter.object.with_prefix(prefix).filter(|(_, it)| counts(it)) {
        let Some(actor) = name.name.last_chunk().copied().map(u64::from_be_bytes) else { continue };
        let Ok(words) = <[_; 4]>::try_from(marker.bytes().as_chunks().0) else { continue };
        let [base_actor, base_count, count, amount] = words.map(u64::from_be_bytes);
        seen.push(Line {
            dot: Dot { actor: Actor(actor), count },
            base: Dot { actor: Actor(base_actor), count: base_count },
            amount: amount.cast_signed(),
            counted: 0,
        });
    }
    seen
}

/// Returns whether a reset that counts is of format 3, which does not say what it has seen.
fn hides_seen_sums(counter: Counter<'_>, tally: &Tally) -> bool {
    let counts = |it: &&Version| tally.epoch.resets.contains_key(&it.dot);
    let resets = key_resets(counter);
    if !resets.is_empty() {
        let proofs = counter.object.versions(&markers::outage(Outage::SeenSum, &[]));
        return resets.iter().filter(counts).any(|it| proofs.iter().all(|own| own.dot != it.dot));
    }
    // Later formats also mark a number that is set without a majority, and a removal in an outage.
    let Counter { object, field } = counter;
    let is_marked = counter.has_tally()
        || [markers::reset(None), markers::reset(Some(field)), markers::subtotal(field)]
            .iter()
            .any(|marker| object.has(marker));
    let is_minority_number = |it: &Version| {
        it.stamp.has_flags() && !it.stamp.has(Flag::Majority) && number(it.bytes()).is_some()
    };
    let has_removal = removals(object, markers::subject_of_field(field)).any(|it| counts(&it))
        && !object.has(&markers::outage(Outage::Overwrite, &[]));
    !is_marked && (has_removal || counter.versions().iter().filter(counts).any(is_minority_number))
}

/// Returns whether a resolution includes what a reset that may have a reply has ended.
fn has_missed_reset(counter: Counter<'_>, tally: &Tally, resolution: &Version) -> bool {
    let Some(ledger) = ledger_of(counter, resolution) else { return false };
    markers_of(counter, Outage::EndedSums).iter().any(|marker| {
        let Some(reset) = tally.epoch.resets.get(&marker.dot) else { return false };
        if let Content::Counter(_) = resolution.content {
            return lines(ledger).any(|own| {
                lines(marker).any(|ended| {
                    series_of(ended) == series_of(own)
                        && own.amount.wrapping_sub(ended.amount) != own.counted
                })
            });
        }
        // It has restored a total, and its tag holds the time of that witness.
        marker.dot.actor != resolution.dot.actor
            && resolution.stamp.request() <= reset.deadline
            && !has_receipt(counter.object, reset.stamp.request(), resolution.dot)
    })
}

/// Ends a sum, if the tally has its series.
fn end_known(tally: &mut Tally, line: Line) {
    if tally.sums.contains_key(&series_of(line)) {
        tally.end_part(series_of(line), sum_of(line));
    }
}

fn series_of(line: Line) -> Series {
    Series { actor: line.dot.actor, base: Some(line.base), first: 0 }
}

fn sum_of(Line { dot, amount, .. }: Line) -> Sum {
    Sum { dot, stamp: Stamp::default(), amount, began: 0, is_stored: false }
}

fn ledger_of<'a>(counter: Counter<'a>, resolution: &Version) -> Option<&'a Version> {
    let ledgers = counter.object.versions(&markers::ledger(counter.field));
    ledgers.iter().find(|it| it.dot == resolution.dot)
}

fn key_resets(counter: Counter<'_>) -> &[Version] {
    counter.object.versions(&markers::outage(Outage::KeyReset, &[]))
}

fn markers_of(counter: Counter<'_>, action: Outage) -> &[Version] {
    counter.object.versions(&markers::of_counter(action, counter.field))
}
