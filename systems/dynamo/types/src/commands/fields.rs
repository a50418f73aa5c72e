//! What the types have in common: checks of type and size, and fields that are named by a hash.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;

use super::arguments::{Outcome, error, integer, is, symmetric, syntax_error, type_error};
use super::scan::{CURSOR_SHIFT, Scan};
use crate::edit::Edit;
use crate::entry::{Field, Kind};
use crate::markers::hash;
use crate::object::VERSION_BYTES;
use crate::reply::Reply;

/// The most that a string holds, and that one write adds without a leader, as
/// [`crate::Object::bytes`] counts. It limits a collection too, if a repair must send that whole.
pub const MAX_KEY_BYTES: usize = 30 << 20;

/// The most that a collection holds if no message has to carry it whole: ten million elements of
/// 1.6 KiB.
pub(crate) const MAX_COLLECTION_BYTES: usize = 16 << 30;

/// The most that an element adds to its own bytes: a version, and a position or a hash and a score.
pub(super) const ELEMENT_BYTES: usize = VERSION_BYTES + 16;

/// The room for outage markers beyond the limit of a key, so that a full key can be trimmed.
const MARKER_RESERVE_BYTES: usize = 2 << 20;

/// A scan returns a collection of this size at once, as Redis does with its compact encodings.
const SMALL_COLLECTION: usize = 128;

/// A member of a collection, with the value of its field.
pub(super) type Item = (Bytes, Bytes);

/// Returns the number of fields of a key that has this type, or 0 if the key does not exist.
pub(super) fn length(edit: &Edit, kind: Kind) -> Result<usize, Reply> {
    match edit.kind() {
        None => Ok(0),
        Some(own) if own == kind => Ok(edit.view().length(kind)),
        Some(_) => Err(type_error()),
    }
}

/// Returns the value of a field of a key that has the field's type, or does not exist.
pub(super) fn value(edit: &Edit, field: &Field) -> Result<Option<Bytes>, Reply> {
    Ok(if length(edit, field.kind)? > 0 { edit.view().value(field) } else { None })
}

/// Fails if a key would have too many bytes.
pub(super) fn check_size(bytes: usize) -> Result<(), Reply> {
    check_limit(bytes, MAX_KEY_BYTES)
}

/// Fails if a key would have more bytes than a limit.
pub(super) fn check_limit(bytes: usize, limit: usize) -> Result<(), Reply> {
    if bytes <= limit {
        return Ok(());
    }
    let (what, advice) = match limit {
        MAX_KEY_BYTES => ("One write stores", "Add the elements of a collection in several writes"),
        _ => ("A key holds", "Spread the data over several keys"),
    };
    Err(too_large(what, limit, advice))
}

fn too_large(what: &str, limit: usize, advice: &str) -> Reply {
    Reply::Error(format!(
        "TOOLARGE {what} at most {} MiB, with up to {ELEMENT_BYTES} bytes for each element besides \
         its own. {advice}.",
        limit >> 20
    ))
}

/// Fails unless the key has room for these arguments, of which `width` make one element.
pub(super) fn check_room(edit: &Edit, arguments: &[Bytes], width: usize) -> Result<(), Reply> {
    let bytes: usize = arguments.iter().map(Bytes::len).sum();
    check_growth(edit, bytes + arguments.len() / width * ELEMENT_BYTES)
}

/// Fails unless the key and the write have room for so many more bytes.
pub(super) fn check_growth(edit: &Edit, bytes: usize) -> Result<(), Reply> {
    check_limit(edit.stored_bytes() + bytes, edit.max_bytes())?;
    let limit = edit.max_collection_bytes();
    if edit.view().bytes() + bytes <= limit {
        Ok(())
    } else if edit.view().has_outage_markers() {
        Err(full_of_markers(limit))
    } else {
        check_limit(usize::MAX, limit)
    }
}

/// Fails unless the key has room for outage markers of this size, if the write leaves any.
pub(super) fn check_marker_room(edit: &Edit, bytes: usize) -> Result<(), Reply> {
    if bytes == 0 || !edit.leaves_outage_markers() {
        return Ok(());
    }
    let limit = edit.max_collection_bytes();
    if edit.view().bytes() + bytes > limit + MARKER_RESERVE_BYTES {
        return Err(full_of_markers(limit));
    }
    check_size((edit.stored_bytes() + bytes).saturating_sub(MARKER_RESERVE_BYTES))
}

fn full_of_markers(limit: usize) -> Reply {
    Reply::Error(format!(
        "TOOLARGE A key holds at most {} MiB, with a marker for each removal while a node is \
         down. Start or remove that node, or spread the data over several keys.",
        limit >> 20
    ))
}

/// Fails if the reply to a pop of these elements may not fit into a message, which would lose them.
pub(super) fn check_pop<'a>(
    edit: &Edit,
    elements: impl ExactSizeIterator<Item = &'a Bytes>,
) -> Result<(), Reply> {
    if edit.is_serial() || elements.len() <= 1 {
        return Ok(());
    }
    let bytes: usize = elements.map(|element| VERSION_BYTES + element.len()).sum();
    if bytes > MAX_KEY_BYTES { Err(reply_too_large()) } else { Ok(()) }
}

/// Returns the error for a reply that repeats values until it is larger than a key can be.
pub(super) fn reply_too_large() -> Reply {
    let limit = MAX_KEY_BYTES >> 20;
    Reply::Error(format!("TOOLARGE The reply would exceed {limit} MiB. Ask for less at a time."))
}

/// Returns the field of a member. Stored data depends on this hash.
pub(super) fn field(kind: Kind, member: &[u8]) -> Field {
    Field { kind, name: [&hash(member).to_be_bytes(), member].concat().into() }
}

/// Returns all members of a collection, in the order of their hashes.
pub(super) fn items(edit: &Edit, kind: Kind) -> Result<impl Iterator<Item = Item>, Reply> {
    let end = if length(edit, kind)? > 0 { usize::MAX } else { 0 };
    Ok(edit.view().members(kind, 0..end))
}

/// Removes members, and replies with the number of those that were there.
pub(super) fn remove(edit: &mut Edit, kind: Kind, members: &[Bytes]) -> Outcome {
    length(edit, kind)?;
    if edit.leaves_outage_markers() {
        // The marker of a member that is there takes the room of that member.
        let absent = members.iter().filter(|member| !edit.view().has(&field(kind, member)));
        check_marker_room(edit, absent.count() * ELEMENT_BYTES)?;
    }
    Ok(members.iter().filter(|member| edit.remove(&field(kind, member))).count().into())
}

/// Adds to a field that is missing or holds an integer, and replies with the sum.
pub(super) fn increment(edit: &mut Edit, field: Field, amount: i64, mistake: &str) -> Outcome {
    let old = value(edit, &field)?.map_or(Ok(0), |it| integer(&it).map_err(|_| error(mistake)))?;
    let sum = old.checked_add(amount);
    let sum = sum.ok_or_else(|| error("increment or decrement would overflow"))?;
    edit.add(field, amount);
    Ok(Reply::Integer(sum))
}

/// Executes a scan. `show` returns the value to put after a member.
pub(super) fn scan(
    edit: &Edit,
    kind: Kind,
    arguments: &[Bytes],
    show: fn(Bytes) -> Option<Bytes>,
) -> Outcome {
    let (start, length) = (Scan::start(&arguments[0])?, length(edit, kind)?);
    let Some(start) = start.filter(|_| length > 0) else { return Ok(Scan::reply(None, [].into())) };
    let scan = Scan::parse(&arguments[1..], false)?;
    let count = if length <= SMALL_COLLECTION { length } else { scan.count };
    let first = Field { kind, name: Bytes::copy_from_slice(&start.to_be_bytes()) };
    let members = edit.view().members(kind, edit.view().rank(&first)..usize::MAX);
    let (mut found, mut last) = (Vec::new(), start);
    for (index, (member, value)) in members.enumerate() {
        let place = hash(&member);
        if index >= count && place >> CURSOR_SHIFT > last >> CURSOR_SHIFT {
            return Ok(Scan::reply(Some(place), found));
        }
        last = place;
        if scan.matches(&member) {
            found.extend([Some(member), show(value)].into_iter().flatten().map(Reply::Bulk));
        }
    }
    Ok(Scan::reply(None, found))
}

/// Returns random members: different ones, or with repetitions if the count is negative.
pub(super) fn sample(edit: &Edit, kind: Kind, count: i64) -> Result<Vec<Item>, Reply> {
    let (length, object) = (length(edit, kind)?, edit.view());
    let wanted = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
    if length == 0 || count > 0 && wanted >= length {
        return Ok(items(edit, kind)?.collect());
    }
    // Only repetitions can make the reply larger than the key.
    let max_bytes = if count > 0 { edit.max_bytes() } else { MAX_KEY_BYTES };
    if wanted > max_bytes / VERSION_BYTES {
        return Err(reply_too_large());
    }
    let mut random = edit.random();
    // This is a Fisher-Yates shuffle that stores only the ranks that it has moved.
    let (mut left, mut moved) = (object.ranks(kind), BTreeMap::new());
    let (mut found, mut bytes) = (Vec::new(), 0);
    while found.len() < wanted {
        let mut rank = random.below(left as u64) as usize;
        if count > 0 {
            left -= 1;
            rank = moved.insert(rank, *moved.get(&left).unwrap_or(&left)).unwrap_or(rank);
        }
        // A field that holds only increments of a deleted counter has a rank, but no value.
        let Some((member, value)) = object.members(kind, rank..rank + 1).next() else {
            continue;
        };
        bytes += member.len() + value.len();
        if bytes > max_bytes {
            return Err(reply_too_large());
        }
        found.push((member, value));
    }
    Ok(found)
}

/// Executes `HRANDFIELD`, `SRANDMEMBER` or `ZRANDMEMBER`. `option` asks for the values too.
pub(super) fn random(
    edit: &Edit,
    kind: Kind,
    arguments: &[Bytes],
    option: &str,
    show: fn(Bytes) -> Reply,
) -> Outcome {
    let Some((count, options)) = arguments.split_first() else {
        return Ok(sample(edit, kind, 1)?.pop().map(|(member, _)| member).into());
    };
    let count = symmetric(count)?;
    match options {
        [] => Ok(Reply::bulks(sample(edit, kind, count)?.into_iter().map(|(member, _)| member))),
        [word] if is(word, option) && count.abs() > i64::MAX / 2 => {
            Err(error("value is out of range"))
        }
        [word] if is(word, option) => {
            let found = sample(edit, kind, count)?.into_iter();
            Ok(Reply::Pairs(found.map(|(member, it)| (Reply::Bulk(member), show(it))).collect()))
        }
        _ => Err(syntax_error()),
    }
}
