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

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::causality::Dot;
use crate::entry::{Content, Field, Kind, Stamp, Version};
use crate::fences::{fenced_tags, is_fenced_before};
use crate::flags::Flag;
use crate::markers::{self, Outage, Subject};
use crate::object::Object;

/// Returns the versions that later writes would have removed, had they seen them. It reads a whole
/// collection only for the marker of a deletion or of `LREM`.
pub(crate) fn removed(object: &Object) -> Vec<(Field, Dot)> {
    let markers = object.with_prefix(markers::outage(Outage::Removal, &[]));
    let subjects = markers.filter_map(|(marker, _)| markers::detail(marker).try_into().ok());
    let subjects: BTreeSet<Subject> = subjects.collect();
    let mut suspects = Vec::new();
    for kind in [Kind::Hash, Kind::Set, Kind::SortedSet] {
        if object.ranks(kind) > 0 {
            let prefixes = subjects.iter().map(|it| Field { kind, name: it.to_vec().into() });
            suspects.extend(prefixes.flat_map(|prefix| object.with_prefix(prefix)));
        }
    }
    if !subjects.is_empty() {
        let kinds = [Kind::String, Kind::List, Kind::Expiry].into_iter();
        let others = kinds.flat_map(|kind| object.with_prefix(Field::first(kind)));
        suspects.extend(others.filter(|(field, version)| {
            markers::subject_of_version(field, version).is_some_and(|it| subjects.contains(&it))
        }));
    }
    let deletions = object.versions(&markers::deletion()).iter();
    if let Some(time) = deletions.map(|marker| marker.stamp.time).max() {
        let fenced = fenced_tags(object);
        let may_precede = |it: Stamp| it.time < time || fenced.contains(&it.request());
        suspects.extend(object.iter().filter(|(_, version)| may_precede(version.stamp)));
    }
    suspects.retain(|(field, version)| is_removed(object, field, version));
    let found = suspects.into_iter().map(|(field, version)| (field.clone(), version.dot));
    BTreeSet::from_iter(found).into_iter().collect()
}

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
    let is_other = |kind: &Kind| types.iter().any(|it| it.bytes() != [*kind as u8]);
    let others = Kind::TYPES.into_iter().filter(is_other);
    for (field, version) in others.flat_map(|kind| object.with_prefix(Field::first(kind))) {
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
