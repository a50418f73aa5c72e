//! The order between an abandoned write and the writes that have seen its fence.
//!
//! This order needs neither clocks nor majorities. A replica that has a fence keeps it, so all
//! later dots of its actor follow it. The dot of the fence shows that for the actor that has stored
//! it. Any other actor leaves a *receipt* with its next write during an outage.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::causality::Dot;
use crate::entry::{Content, Field, Kind, Version};
use crate::markers::{self, ALL_FIELDS, SEVERAL_FIELDS, Subject};
use crate::object::{Object, latest};

/// Returns whether a version is of an abandoned write whose fence the write with a dot has seen.
pub(crate) fn is_fenced_before(object: &Object, version: &Version, later: Dot) -> bool {
    has_seen(object, version.stamp.request(), later)
}

/// Returns the tags of all writes that have a fence.
pub(crate) fn fenced_tags(object: &Object) -> BTreeSet<u64> {
    object.fences().map(|(tag, _)| tag).collect()
}

/// Returns whether the write with a dot is known to have seen the fence with a tag.
pub(crate) fn has_seen(object: &Object, tag: u64, write: Dot) -> bool {
    let fences = object.versions(&markers::fence(tag));
    // The fence of a linearizable write has no subjects, and orders nothing.
    if fences.iter().all(|fence| fence.bytes().is_empty()) {
        return false;
    }
    has_earlier_dot(fences, write) || has_receipt(object, tag, write)
}

/// Returns whether the actor of a write had left a receipt for a tag by then.
pub(crate) fn has_receipt(object: &Object, tag: u64, write: Dot) -> bool {
    has_earlier_dot(object.versions(&markers::receipt(tag)), write)
}

/// Returns whether a fence lists a subject.
fn has_subject(fence: &Version, subject: Subject) -> bool {
    fence.bytes().as_chunks().0.binary_search(&subject).is_ok()
}

/// Returns whether an abandoned write may have replaced or removed the value that a field shows.
pub(crate) fn may_be_replaced(object: &Object, field: &Field) -> bool {
    replacements(object, field).next().is_some()
}

/// Returns whether an abandoned write may have replaced a field of a hash, and no other one.
pub(crate) fn may_be_replaced_alone(object: &Object, field: &Field) -> bool {
    let Some(subject) = markers::subject_of_field(field) else { return false };
    replacements(object, field).any(|fence| {
        has_subject(fence, markers::replacement_of(subject)) && !has_subject(fence, SEVERAL_FIELDS)
    })
}

/// Returns whether a write that was fenced after a time may have replaced a field of a hash
/// together with other ones.
pub(crate) fn may_be_replaced_with_others(object: &Object, field: &Field, since: u64) -> bool {
    let Some(subject) = markers::subject_of_field(field) else { return false };
    replacements(object, field).filter(|fence| fence.stamp.time > since).any(|fence| {
        if has_subject(fence, ALL_FIELDS) {
            return object.length(Kind::Hash) > 1
                || has_subject(fence, subject)
                || has_subject(fence, SEVERAL_FIELDS);
        }
        has_subject(fence, markers::replacement_of(subject)) && has_subject(fence, SEVERAL_FIELDS)
    })
}

/// Iterates over the fences whose writes may have replaced or removed the value that a field shows.
fn replacements<'a>(object: &'a Object, field: &'a Field) -> impl Iterator<Item = &'a Version> {
    let fences = object.fences().filter(|(tag, fence)| {
        fence.bytes().ends_with(&markers::REPLACEMENT)
            && latest(object.versions(field))
                .is_some_and(|it| it.stamp.time < fence.stamp.time && it.stamp.request() != *tag)
    });
    fences.map(|(_, fence)| fence)
}

/// Returns the abandoned versions whose field a later write has emptied, or has given a value that
/// they would hide because their clock was ahead.
pub(crate) fn superseded(object: &Object) -> Vec<(Field, Dot)> {
    let mut found = Vec::new();
    let fenced = fenced_tags(object);
    if fenced.is_empty() {
        return found;
    }
    let abandoned = object.iter().filter(|(_, it)| fenced.contains(&it.stamp.request()));
    for (field, version) in abandoned.filter(|(it, _)| Kind::TYPES.contains(&it.kind)) {
        let is_popped = field.kind == Kind::List && {
            let pops = object.versions(&markers::pop(&field.name));
            pops.iter().any(|pop| is_fenced_before(object, version, pop.dot))
        };
        if is_popped || hides_later_value(object, field, version) {
            found.push((field.clone(), version.dot));
        }
    }
    found
}

fn hides_later_value(object: &Object, field: &Field, version: &Version) -> bool {
    let mut hides = false;
    for other in object.versions(field) {
        match other.content {
            // Acknowledged increments would end with their base.
            Content::Increments(base, _) if base == version.dot => return false,
            Content::Increments(..) => {}
            // `SET` voids an abandoned string, and `DYNAMO.PUT` must keep it as a sibling.
            Content::Value(_) if field.kind == Kind::String => {}
            _ => {
                hides |= other.stamp.time < version.stamp.time
                    && is_fenced_before(object, version, other.dot);
            }
        }
    }
    hides && matches!(version.content, Content::Value(_))
}

fn has_earlier_dot(versions: &[Version], write: Dot) -> bool {
    versions.iter().any(|it| it.dot.actor == write.actor && it.dot.count <= write.count)
}
