//! Takes the increments that a reset has seen out of the resolutions that it has not.
//!
//! A resolution copies sums, so removing those does not end them. A reset therefore leaves a ledger
//! of the sums that it has seen, directly or in resolutions.

use alloc::vec::Vec;

use crate::causality::Dot;
use crate::entry::{Field, Kind, Version};
use crate::fences::is_fenced_before;
use crate::ledger::Ledger;
use crate::markers::{self, Outage};
use crate::object::Object;
use crate::outage::precedes;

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

pub(crate) fn all_resolutions(object: &Object) -> impl Iterator<Item = (&Field, &Version)> {
    object.iter().filter(|(field, version)| {
        matches!(field.kind, Kind::String | Kind::Hash) && version.stamp.is_resolution()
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
            let is_late = resets.iter().all(|reset| deadline(reset) < total.stamp.time);
            (is_late && precedes(marker, total)) || is_fenced_before(object, marker, total.dot)
        })
}
