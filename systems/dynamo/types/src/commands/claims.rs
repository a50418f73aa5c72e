//! The internal commands with which a move removes from its source only what it has copied.
//!
//! A move copies first, so a failure leaves the data in the source, or in both keys. Two leases
//! keep other clients away in between: a *claim* on an element, and a *hold* on a key. A lease
//! that ends too early can cause a duplicate or a retry, but no loss.
//!
//! A move begins with a write of its source, so it follows the writes that its client has abandoned
//! there. That is its claim, or else a *barrier*, which changes nothing. The deletion of a rename
//! may then pass the writes that wait for a hold, because they have arrived after its barrier.

use alloc::vec::Vec;
use core::hash::Hasher;

use bytes::Bytes;
use model::Fingerprint;

use super::arguments::{Outcome, error};
use super::command::Access::{Read, Write};
use super::command::Command;
use super::fence;
use super::fields::{field, length};
use super::position::End;
use super::steps::Call;
use crate::edit::Edit;
use crate::entry::{Field, Kind, Version};
use crate::markers;
use crate::object::Object;
use crate::reply::Reply;
use crate::view::View;

/// The lease of a claim: a move has three requests, and each takes at most 5 s by default.
const CLAIM_MILLIS: u64 = 15_000;

/// The lease of a hold: half of the time for which a coordinator lets a write wait by default.
const HOLD_MILLIS: u64 = 2_000;

/// The command that replies with the start of a lease that begins now.
pub(super) const LEASE_CLOCK: &str = "lease clock";

/// The command that tells whether another client may have an element, given its claim's start.
pub(super) const IS_TAKEN: &str = "is taken";

const DELETE_COPIED: &str = "delete copied";
const RELEASE_CLAIM: &str = "release claim";

pub(super) const INTERNAL: &[Command] = &[
    Command::key("claim left", 2, Write, |edit, _| claim(edit, End::Left)),
    Command::key("claim right", 2, Write, |edit, _| claim(edit, End::Right)),
    Command::key(RELEASE_CLAIM, 3, Write, |edit, it| {
        Ok(edit.remove(&markers::claim(&it[0])).into())
    }),
    Command::key("remove claimed", 4, Write, |edit, it| {
        let element = Field { kind: Kind::List, name: it[0].clone() };
        let removal = remove_copied(edit, &element, &it[1]);
        let was_claimed = edit.remove(&markers::claim(&it[0]));
        removal.map(|()| was_claimed.into())
    }),
    Command::key(LEASE_CLOCK, 2, Read, |edit, _| Ok(Reply::Bulk(lease_start(edit)))),
    Command::key(IS_TAKEN, 4, Read, |edit, it| Ok(is_taken(edit, &it[0], &it[1]).into())),
    Command::key("member token", 3, Read, |edit, it| {
        Ok(Reply::Bulk(field_token(edit.view(), &field(Kind::Set, &it[0]))))
    }),
    Command::key("remove copied", 4, Write, |edit, it| {
        let member = field(Kind::Set, &it[0]);
        let is_member = edit.view().has(&member);
        remove_copied(edit, &member, &it[1])?;
        Ok(is_member.into())
    }),
    Command::key("key token", 2, Read, |edit, _| {
        Ok(Reply::Bulk(key_token(&edit.view().to_object())))
    }),
    Command::key(DELETE_COPIED, 3, Write, |edit, it| {
        let is_copied = edit.kind().is_none() || key_token(&edit.view().to_object()) == it[0];
        if is_copied {
            edit.clear();
        } else {
            begin_lease(edit, markers::hold());
        }
        Ok(is_copied.into())
    }),
];

/// Returns whether a write must wait for a rename, at a time in milliseconds since 1970.
pub fn must_wait(commands: &[Vec<Bytes>], object: &Object, now: u64) -> bool {
    is_leased(View::Object(object), &markers::hold(), HOLD_MILLIS, now) && !passes_hold(commands)
}

/// Returns whether a write is the deletion of a rename, which passes the writes that wait.
pub fn passes_hold(commands: &[Vec<Bytes>]) -> bool {
    commands.iter().any(|words| words.first().is_some_and(|name| name == DELETE_COPIED))
}

/// Returns whether a command is a write that changes nothing, and only follows the earlier ones.
pub fn is_barrier(words: &[Bytes]) -> bool {
    matches!(words, [name, _, position] if name == RELEASE_CLAIM && position.is_empty())
}

/// Returns whether a write may pass earlier ones, because it may fence them.
pub fn skips_queue(commands: &[Vec<Bytes>]) -> bool {
    commands.iter().any(|words| words.first().is_some_and(|name| name == fence::NAME))
}

/// Returns whether a key exists, and has more than claimed elements.
pub fn has_unclaimed(object: &Object, now: u64) -> bool {
    match object.kind(now) {
        Some(Kind::List) => unclaimed(View::Object(object), End::Left, now).next().is_some(),
        kind => kind.is_some(),
    }
}

/// Iterates from one end over the elements that no move has claimed.
pub(super) fn unclaimed(
    object: View<'_>,
    end: End,
    now: u64,
) -> impl Iterator<Item = (Field, Bytes)> {
    let mut all = object.fields(Kind::List, 0..usize::MAX);
    core::iter::from_fn(move || if end == End::Left { all.next() } else { all.next_back() })
        .filter(move |(position, _)| !is_claimed(object, position, now))
        .map(|(position, value)| (Field { kind: Kind::List, name: position }, value))
}

pub(super) fn is_claimed(object: View<'_>, position: &[u8], now: u64) -> bool {
    is_leased(object, &markers::claim(position), CLAIM_MILLIS, now)
}

/// Returns the token in a reply, or else the failure.
pub(super) fn token_of(reply: &Reply) -> Result<&Bytes, Reply> {
    match reply {
        Reply::Bulk(token) => Ok(token),
        failure => Err(failure.clone()),
    }
}

/// Appends a barrier to a call. It releases a position that no element has.
pub(super) fn with_barrier(call: Call) -> Call {
    call.and(RELEASE_CLAIM, &[Bytes::new()])
}

/// Removes a field, unless it was written again after a move has read its token.
///
/// # Errors
/// An abandoned write has done so. It would overtake the move if that were acknowledged. Its
/// version must stay, because it may have replaced the copy of an opposite move.
fn remove_copied(edit: &mut Edit, field: &Field, token: &Bytes) -> Result<(), Reply> {
    let object = edit.view();
    let is_abandoned = |it: &Version| object.has(&markers::fence(it.stamp.request()));
    if field_token(object, field) == token {
        edit.remove(field);
    } else if object.versions(field).iter().any(is_abandoned) {
        return Err(error("An abandoned write has changed the source. Read both keys."));
    }
    Ok(())
}

/// Claims an element. Replies with its value, its position and its token.
fn claim(edit: &mut Edit, end: End) -> Outcome {
    length(edit, Kind::List)?;
    let now = edit.author().now;
    let first = markers::claim(&[]);
    let later = edit.view().fields(first.kind, edit.view().rank(&first)..usize::MAX);
    let claims = later.take_while(|(name, _)| name.starts_with(&first.name));
    let claims = claims.map(|(name, _)| Field { kind: first.kind, name });
    let ended = claims.filter(|marker| !is_leased(edit.view(), marker, CLAIM_MILLIS, now));
    for marker in Vec::from_iter(ended) {
        edit.remove(&marker);
    }
    let Some((element, value)) = unclaimed(edit.view(), end, now).next() else {
        return Ok(Reply::Null);
    };
    begin_lease(edit, markers::claim(&element.name));
    let token = field_token(edit.view(), &element);
    Ok(Reply::bulks([value, element.name, token]))
}

fn begin_lease(edit: &mut Edit, marker: Field) {
    edit.set(marker, lease_start(edit));
}

fn lease_start(edit: &Edit) -> Bytes {
    Bytes::copy_from_slice(&edit.author().now.to_be_bytes())
}

/// Returns whether a claim has ended before its move, and its element is gone or claimed again.
/// The mover has then paused, or the clock has jumped.
fn is_taken(edit: &Edit, position: &Bytes, start: &Bytes) -> bool {
    let object = edit.view();
    let element = Field { kind: Kind::List, name: position.clone() };
    let claims = object.versions(&markers::claim(position));
    let is_untouched = object.has(&element) && matches!(&claims[..], [own] if own.bytes() == start);
    !is_untouched && !is_running(start, CLAIM_MILLIS, edit.author().now)
}

fn is_leased(object: View<'_>, marker: &Field, millis: u64, now: u64) -> bool {
    object.versions(marker).iter().any(|it| is_running(it.bytes(), millis, now))
}

/// Returns whether a lease runs. One from a clock that is far ahead does not.
fn is_running(start: &[u8], millis: u64, now: u64) -> bool {
    start.try_into().is_ok_and(|start| u64::from_be_bytes(start).abs_diff(now) < millis)
}

/// Returns bytes that change with every write of a field, even one of the same value.
fn field_token(object: View<'_>, field: &Field) -> Bytes {
    let versions = object.versions(field);
    let numbers = versions.iter().flat_map(|it| [it.dot.actor.0, it.dot.count]);
    numbers.flat_map(u64::to_be_bytes).collect()
}

/// Returns a hash that changes with every write of a key's data or expiry.
fn key_token(object: &Object) -> Bytes {
    let mut hasher = Fingerprint::default();
    hasher.write_u64(object.expiry().unwrap_or(0));
    for (field, version) in object.iter().filter(|(it, _)| Kind::TYPES.contains(&it.kind)) {
        hasher.write(&field.name);
        hasher.write_u64(version.dot.actor.0);
        hasher.write_u64(version.dot.count);
    }
    Bytes::copy_from_slice(&hasher.finish().to_be_bytes())
}
