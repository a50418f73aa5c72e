//! Orders a write after the unacknowledged ones that only an unreachable node has.
//!
//! No node may be left to fence such a write. So during an outage, later writes leave
//! *outage markers*. A coordinator applies them to the versions that arrive later, as part of an
//! ordinary write, and deletes them once it has fetched from all members.
//!
//! A marker acts on the abandoned writes whose fences it has seen. Without a fence, markers act
//! only between writes with [`Flag::Majority`], whose quorums intersect. A version that
//! the marker's write has not seen was not acknowledged before. A write that begins after the
//! marker was acknowledged sees it, and so has a later stamp whatever the clocks say.

use alloc::vec::Vec;

use crate::causality::Dot;
use crate::entry::{Content, Field, Kind, Stamp, Version};
use crate::fences::is_fenced_before;
use crate::flags::Flag;
use crate::markers::{self, Outage, Subject};
use crate::object::Object;

/// Returns whether a later write would have removed a version, had it seen it.
pub(crate) fn is_removed(object: &Object, field: &Field, version: &Version) -> bool {
    // A sum includes the increments of earlier writes.
    if field.kind == Kind::Void || matches!(version.content, Content::Increments(..)) {
        return false;
    }
    let subject = markers::subject_of_version(field, version);
    removals(object, subject).any(|marker| applies(object, marker, version))
}

/// Returns the versions that would hide the type of a later write, with their expiries.
pub(crate) fn of_other_types(object: &Object) -> Vec<(Field, Dot)> {
    let types = object.versions(&markers::outage(Outage::Type, &[]));
    let expiry = Field::first(Kind::Expiry);
    let mut found = Vec::new();
    for (field, version) in object.iter().filter(|(it, _)| Kind::TYPES.contains(&it.kind)) {
        if types.iter().any(|it| it.bytes() != [field.kind as u8] && applies(object, it, version)) {
            found.push((field.clone(), version.dot));
            if object.versions(&expiry).iter().any(|it| it.dot == version.dot) {
                found.push((expiry.clone(), version.dot));
            }
        }
    }
    found
}

/// Returns whether a marker is later than a version.
pub(crate) fn applies(object: &Object, marker: &Version, version: &Version) -> bool {
    (precedes(version.stamp, marker.stamp) && !may_follow_abandoned(object, version, marker))
        || is_fenced_before(object, version, marker.dot)
}

/// Returns whether a version may follow the abandoned write of a marker, whatever their stamps say.
/// One that is older than the fence has not seen it. The marker acts on that, because it may have
/// replaced the marker of an acknowledged write.
fn may_follow_abandoned(object: &Object, version: &Version, marker: &Version) -> bool {
    let tag = marker.stamp.request();
    let fences = object.versions(&markers::fence(tag));
    object.has(&markers::void(tag)) || fences.iter().any(|it| it.stamp.time <= version.stamp.time)
}

/// Iterates over the markers of the writes that have removed a subject, or the whole key.
pub(crate) fn removals(
    object: &Object,
    subject: Option<Subject>,
) -> impl Iterator<Item = &Version> {
    let of_subject = subject.map(|it| object.versions(&markers::outage(Outage::Removal, &it)));
    object.versions(&markers::deletion()).iter().chain(of_subject.unwrap_or_default())
}

pub(crate) fn precedes(earlier: Stamp, later: Stamp) -> bool {
    earlier.has(Flag::Majority) && later.has(Flag::Majority) && earlier.time < later.time
}
