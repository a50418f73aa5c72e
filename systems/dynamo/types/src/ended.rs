//! Takes the increments that a reset has seen out of the resolutions that it has not.
//!
//! A resolution copies sums, so removing those does not end them. A reset therefore leaves a ledger
//! of the sums that it has seen, directly or in resolutions.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::causality::Dot;
use crate::entry::{Content, Field, Kind, Version};
use crate::fences::{has_receipt, is_fenced_before};
use crate::ledger::{Ledger, Sum};
use crate::markers::{self, Outage};
use crate::object::{Object, bases, is_shared};
use crate::outage::{precedes, removals};

/// Returns the sums that the resets of a counter have ended.
pub(crate) fn sums(object: &Object, field: &Field) -> Ledger {
    let markers = object.versions(&markers::ended_sums(field));
    if markers.iter().all(|marker| is_undone(object, field, marker)) {
        return Ledger::default();
    }
    Ledger::of_all(markers)
}

/// Returns the resolutions whose increments have all ended.
pub(crate) fn resolutions(object: &Object) -> Vec<(Field, Dot)> {
    let ended = all_resolutions(object).filter(|(field, version)| {
        Ledger::of_write(object.versions(&markers::ledger(field)), version.dot)
            .is_some_and(|ledger| sums(object, field).covers(&ledger))
    });
    ended.map(|(field, version)| (field.clone(), version.dot)).collect()
}

/// The restored totals of a counter, which have all missed a reset that may have a reply.
pub(crate) struct Outdated {
    pub field: Field,
    /// The totals, and the sums that add to them.
    pub versions: Vec<Dot>,
    /// The increments that still count.
    pub ledger: Ledger,
}

pub(crate) fn outdated_totals(object: &Object) -> Vec<Outdated> {
    let fields = BTreeSet::from_iter(all_resolutions(object).map(|(field, _)| field));
    fields.into_iter().filter_map(|field| outdated(object, field)).collect()
}

fn outdated(object: &Object, field: &Field) -> Option<Outdated> {
    let all = object.versions(field);
    let totals =
        all.iter().filter(|it| it.stamp.is_resolution() && matches!(it.content, Content::Value(_)));
    let reset = traces(object, field, totals.clone().next()?)
        .find(|reset| totals.clone().all(|total| has_missed(object, field, total, reset)))?;
    let (mut ledger, _) = object.joined_ledger(field, all)?;
    let mut versions = Vec::from_iter(totals.map(|it| it.dot));
    for sum in all.iter().filter_map(Sum::of) {
        if versions.contains(&sum.base) {
            ledger.add(sum, ledger.gain(sum).unwrap_or(sum.amount));
            versions.push(sum.dot);
        }
    }
    let mut ended = Ledger::of_all(object.versions(&markers::ended_sums(field)));
    // A write has seen all earlier sums of its own actor.
    ended.add(Sum { dot: reset.dot, base: reset.dot, amount: 0 }, 0);
    ledger.exclude(&ended);
    Some(Outdated { field: field.clone(), versions, ledger })
}

/// Iterates over the values and markers that the resets of a version's field have left.
pub(crate) fn traces<'a>(
    object: &'a Object,
    field: &Field,
    version: &Version,
) -> impl Iterator<Item = &'a Version> {
    let values = bases(object.versions(field)).filter(|it| !is_shared(it));
    values
        .chain(removals(object, field, version))
        .chain(object.versions(&markers::ended_sums(field)))
}

/// Returns whether a restored total has not seen a reset that may have a reply.
fn has_missed(object: &Object, field: &Field, total: &Version, reset: &Version) -> bool {
    let resets = object.versions(&markers::outage(Outage::Reset, &[]));
    let deadlines = resets.iter().chain(overwrites(object, field));
    let mut deadlines =
        deadlines.filter(|it| it.dot.actor == reset.dot.actor && it.dot >= reset.dot);
    // The rank of a resolution is the time of its last increment.
    deadlines.any(|it| total.stamp.request() <= deadline(it))
        && reset.dot.actor != total.dot.actor
        && !has_receipt(object, reset.stamp.request(), total.dot)
        && !is_fenced_before(object, reset, total.dot)
        && !is_undone(object, field, reset)
}

pub(crate) fn all_resolutions(object: &Object) -> impl Iterator<Item = (&Field, &Version)> {
    object.iter().filter(|(field, version)| {
        matches!(field.kind, Kind::String | Kind::Hash) && version.stamp.is_resolution()
    })
}

/// Iterates over the markers of the actors that have reset a field without finding a counter.
pub(crate) fn overwrites<'a>(
    object: &'a Object,
    field: &Field,
) -> impl Iterator<Item = &'a Version> {
    object.versions(&markers::outage(Outage::Overwrite, &[])).iter().filter(move |marker| {
        let values = bases(object.versions(field)).filter(|it| !is_shared(it));
        values.chain(removals(object, field, marker)).any(|it| it.dot.actor == marker.dot.actor)
    })
}

/// Returns the time until which the reset with a marker may be acknowledged.
pub(crate) fn deadline(reset: &Version) -> u64 {
    reset.bytes().try_into().map_or(u64::MAX, u64::from_be_bytes)
}

/// Returns whether a total goes before a reset, which it would have seen if that had a reply.
fn is_undone(object: &Object, field: &Field, marker: &Version) -> bool {
    let resets = object.versions(&markers::outage(Outage::Reset, &[]));
    let totals = object.versions(&markers::total(field));
    object.is_void(marker.stamp.request())
        || totals.iter().filter(|total| total.dot.actor != marker.dot.actor).any(|total| {
            let mut resets = resets.iter().chain(overwrites(object, field));
            let is_late = resets.all(|reset| deadline(reset) < total.stamp.time);
            (is_late && precedes(marker, total)) || is_fenced_before(object, marker, total.dot)
        })
}
