//! Reads ranges of keys, with filters, sorting and a limit.

use alloc::vec::Vec;
use core::cmp::Ordering;

use bytes::Bytes;

use super::command::{Range, SortOrder, SortTarget};
use super::reply::{Error, KeyValue, RangeReply};
use super::store::Store;
use super::version::Version;

/// Executes a range query. `current` is the current revision; in a transaction it is the
/// uncommitted one.
pub(super) fn range(store: &Store, current: i64, range: &Range) -> Result<RangeReply, Error> {
    let at = revision_of(store, current, range)?;
    let live = store.live(&range.keys, at);
    if range.count_only {
        let count = live.count() as i64;
        return Ok(RangeReply { revision: current, kvs: Vec::new(), more: false, count });
    }
    let max_found = max_found(range);
    let mut count = 0;
    let mut found = Vec::new();
    for version in live {
        count += 1;
        if found.len() < max_found && matches_filters(range, &version) {
            found.push(version);
        }
    }
    sort(&mut found, range);
    let limit = limit(range);
    let more = found.len() > limit;
    found.truncate(limit);
    let kvs = found.into_iter().map(|version| pair(&version, range));
    Ok(RangeReply { revision: current, kvs: kvs.collect(), more, count })
}

/// Returns the revision at which a range is read.
///
/// # Errors
/// Returns `FutureRevision` or `Compacted`.
pub(super) fn revision_of(store: &Store, current: i64, range: &Range) -> Result<i64, Error> {
    if range.revision > current {
        return Err(Error::FutureRevision);
    }
    let at = if range.revision > 0 { range.revision } else { current };
    if at < store.compacted() { Err(Error::Compacted) } else { Ok(at) }
}

/// Returns a key in the form in which the query asks for it.
pub(super) fn pair(version: &Version<'_>, range: &Range) -> KeyValue {
    let mut kv = version.to_kv();
    if range.keys_only {
        // etcd answers from its index, which has no leases, unless it must sort by value.
        let lease = if range.target == SortTarget::Value { kv.lease } else { 0 };
        (kv.value, kv.lease) = (Bytes::new(), lease);
    }
    kv
}

/// Refuses compacted and future revisions, as etcd does before it executes a transaction. Unlike in
/// a separate range query, a negative revision counts as compacted.
pub(super) fn check_revision(store: &Store, range: &Range) -> Result<(), Error> {
    match range.revision {
        0 => Ok(()),
        revision if revision > store.revision() => Err(Error::FutureRevision),
        revision if revision < store.compacted() => Err(Error::Compacted),
        _ => Ok(()),
    }
}

fn limit(range: &Range) -> usize {
    if range.limit > 0 { usize::try_from(range.limit).unwrap_or(usize::MAX) } else { usize::MAX }
}

/// Returns the maximum number of keys to collect before sorting. It is one more than the limit,
/// which shows whether there are more keys. If sorting or filters can change which keys are within
/// the limit, it is unlimited. An order of `None` counts as sorted by key even with another target:
/// as in etcd, the limit then applies before sorting.
fn max_found(range: &Range) -> usize {
    let is_by_key = match range.order {
        SortOrder::None => true,
        SortOrder::Ascend => range.target == SortTarget::Key,
        SortOrder::Descend => false,
    };
    if is_by_key && !range.has_revision_filter() {
        limit(range).saturating_add(1)
    } else {
        usize::MAX
    }
}

fn matches_filters(range: &Range, version: &Version<'_>) -> bool {
    let within =
        |min, max, revision| (min == 0 || min <= revision) && (max == 0 || revision <= max);
    within(range.min_mod_revision, range.max_mod_revision, version.mod_revision)
        && within(range.min_create_revision, range.max_create_revision, version.create_revision)
}

/// Sorts keys that are in ascending order. The sort is stable.
fn sort(found: &mut [Version<'_>], range: &Range) {
    let order: fn(&Version<'_>, &Version<'_>) -> Ordering = match range.target {
        SortTarget::Key if range.order != SortOrder::Descend => return,
        SortTarget::Key => return found.reverse(),
        SortTarget::Version => |a, b| a.version.cmp(&b.version),
        SortTarget::Create => |a, b| a.create_revision.cmp(&b.create_revision),
        SortTarget::Mod => |a, b| a.mod_revision.cmp(&b.mod_revision),
        SortTarget::Value => |a, b| a.value.cmp(b.value),
    };
    match range.order {
        SortOrder::None | SortOrder::Ascend => found.sort_by(order),
        SortOrder::Descend => found.sort_by(|a, b| order(b, a)),
    }
}
