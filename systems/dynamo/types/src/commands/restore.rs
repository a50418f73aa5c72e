//! `DUMP` and `RESTORE`, and the commands that move a large key in pieces.
//!
//! `RESTORE` takes Redis' payloads and [our own](super::dump). `DUMP` returns Redis' only with a
//! leader. Without one, it returns our own, which moves and backups read.

use alloc::vec::Vec;

use bytes::Bytes;

use super::arguments::{Outcome, error, integer, keyword, syntax_error, type_error};
use super::command::Access::{Grow, Read};
use super::command::{Command, needs_leader};
use super::dump::{HEADER, Value, has_field_times, items, malformed, piece_from, pieces, whole};
use super::fields::{MAX_KEY_BYTES, check_growth, check_limit};
use super::keys::{self, Clock};
use super::rdb;
use super::steps::OWN_DUMP;
use super::streams::NO_STREAMS;
use crate::causality::VersionVector;
use crate::edit::Edit;
use crate::entry::{Field, Kind};
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::key("dump", 2, Read, |edit, _| {
        check_dump(edit)?;
        let payload = if edit.is_serial() { rdb::payload::encode } else { whole };
        Ok(payload(edit.view(), edit.author().now).into())
    }),
    Command::key("restore", -4, Grow, restore),
    Command::key("dynamo.dump", 2, Read, |edit, _| {
        Ok(Reply::bulks(pieces(edit.view(), edit.author().now)))
    })
    .serial(NO_PIECES),
    Command::key("dynamo.piece", 3, Read, piece),
    Command::key("dynamo.extend", 4, Grow, extend),
];

pub(super) const INTERNAL: &[Command] =
    &[Command::key(OWN_DUMP, 2, Read, |edit, _| Ok(whole(edit.view(), edit.author().now).into()))];

const NO_PIECES: &str = "without a leader, DYNAMO.PIECE returns a large key piece by piece";

/// The cursor at which `DYNAMO.PIECE` returns the concurrent values of a string, one by one and the
/// latest first.
pub const SIBLINGS_CURSOR: &[u8] = b"siblings";

/// The most bytes and the most items that `DUMP` returns without a leader. No larger reply fits
/// into a message, and `RESTORE` takes only a quarter of those items.
const MAX_DUMPED_BYTES: usize = 48 << 20;
const MAX_DUMPED_ITEMS: usize = 2_000_000;

/// The most to which a payload of Redis may expand, in bytes. It is compressed, and every replica
/// holds all its items at once. Six million short elements fit.
const MAX_EXPANDED_BYTES: usize = 512 << 20;

fn restore(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let (replaces, clock) = parse_options(&arguments[2..])?;
    if !replaces && edit.kind().is_some() {
        return Err(Reply::Error("BUSYKEY Target key name already exists.".into()));
    }
    let expiry = match integer(&arguments[0])? {
        ..0 => return Err(error("Invalid TTL value, must be >= 0")),
        0 => None,
        time => Some(clock.to_time(time, edit.author().now).ok_or(keys::invalid_time("restore"))?),
    };
    let value = match &arguments[1] {
        payload if payload.starts_with(HEADER) => decode_own(edit, payload)?,
        payload => {
            let limit = edit.max_bytes().min(MAX_EXPANDED_BYTES);
            rdb::payload::decode(payload, limit, edit.is_upgraded())?
        }
    };
    if value.kind == Kind::Stream && !edit.is_serial() {
        return Err(needs_leader("RESTORE of a stream", NO_STREAMS));
    }
    let limit = if value.kind == Kind::String { MAX_KEY_BYTES } else { edit.max_bytes() };
    check_limit(value.bytes(), limit)?;
    edit.clear();
    value.add_to(edit);
    if let Some(time) = expiry {
        keys::expire_at(edit, time);
    }
    Ok(Reply::ok())
}

/// Decodes our own payload. In a log of format 1, one with times of fields counts as damaged.
fn decode_own(edit: &Edit, payload: &Bytes) -> Result<Value, Reply> {
    if has_field_times(payload) && !edit.is_upgraded() {
        return Err(malformed());
    }
    Value::decode_within(payload, edit.max_bytes())
}

/// Returns whether the key may exist, and the meaning of its time. `IDLETIME` and `FREQ` are hints
/// for Redis' eviction, which it also ignores under most policies.
fn parse_options(options: &[Bytes]) -> Result<(bool, Clock), Reply> {
    let mut replaces = false;
    let mut clock = Clock::MILLISECONDS;
    let mut hint = None;
    let mut options = options.iter();
    while let Some(option) = options.next() {
        match keyword(option, &["replace", "absttl", "idletime", "freq"]) {
            "replace" => replaces = true,
            "absttl" => clock = Clock::UNIX_MILLISECONDS,
            name @ ("idletime" | "freq") if *hint.get_or_insert(name) == name => {
                let number = integer(options.next().ok_or_else(syntax_error)?)?;
                if name == "freq" && u8::try_from(number).is_err() {
                    return Err(error("Invalid FREQ value, must be >= 0 and <= 255"));
                } else if number < 0 {
                    return Err(error("Invalid IDLETIME value, must be >= 0"));
                }
            }
            _ => return Err(syntax_error()),
        }
    }
    Ok((replaces, clock))
}

/// Fails if a whole key is too large for the messages between leaderless nodes.
fn check_dump(edit: &Edit) -> Result<(), Reply> {
    let object = edit.view();
    let Some(kind) = edit.kind() else { return Ok(()) };
    if edit.is_serial() || object.bytes() <= MAX_DUMPED_BYTES {
        return Ok(());
    }
    let sizes = items(object, kind).map(|(member, value)| member.len() + value.len());
    if object.length(kind) <= MAX_DUMPED_ITEMS && sizes.sum::<usize>() <= MAX_DUMPED_BYTES {
        return Ok(());
    }
    let why = "TOOLARGE Without a leader, this command cannot read so large a key at once. Read it \
        in ranges or with a scan, or use a consistent cluster.";
    Err(Reply::Error(why.into()))
}

/// Replies with the piece at a cursor, and with the next cursor unless it is the last. The first
/// cursor is empty. A later one fails if the key has ended, or has changed its type.
fn piece(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    if let Some(place) = arguments[0].strip_prefix(SIBLINGS_CURSOR) {
        return Ok(Reply::bulks(sibling(edit, place).unwrap_or_default()));
    }
    let Some(kind) = edit.kind() else {
        let is_first = arguments[0].is_empty();
        return if is_first { Ok(Reply::Array(Vec::new())) } else { Err(type_error()) };
    };
    let name = match arguments[0].first() {
        _ if kind == Kind::Stream => return Err(type_error()),
        None => Bytes::new(),
        Some(code) if *code == kind as u8 => arguments[0].slice(1..),
        Some(_) => return Err(type_error()),
    };
    let (piece, next) = piece_from(edit.view(), &Field { kind, name });
    let cursor = next.map(|name| Bytes::from([&[kind as u8], &name[..]].concat()));
    Ok(Reply::bulks(piece.into_iter().chain(cursor)))
}

/// Returns the sibling at a place and the next cursor, unless the string has changed. A place is
/// empty at first, and then the digest of the key and an index.
fn sibling(edit: &Edit, place: &[u8]) -> Option<Vec<Bytes>> {
    if edit.kind() != Some(Kind::String) {
        return None;
    }
    let object = edit.view().to_object();
    let digest = object.digest().to_be_bytes();
    let index = match place {
        [] => 0,
        _ => u32::from_be_bytes(place.strip_prefix(&digest)?.try_into().ok()?),
    };
    let mut rest = object.siblings(&Field::first(Kind::String)).into_iter();
    let mut words = Vec::from([rest.nth(index as usize)?]);
    if rest.next().is_some() {
        words.push([SIBLINGS_CURSOR, &digest, &(index + 1).to_be_bytes()].concat().into());
    }
    Some(words)
}

/// Adds a piece to a collection, given the number of items in the earlier pieces. For a string, a
/// piece is its latest sibling. Replies with 0 if the key has ended since its first piece. With an
/// empty piece, `restore` of release 5 asks whether keys may be large.
fn extend(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let earlier = integer(&arguments[0])?;
    if arguments[1].is_empty() && !edit.is_serial() {
        return Ok(true.into());
    }
    let value = decode_own(edit, &arguments[1])?;
    match edit.kind() {
        None => return Ok(false.into()),
        Some(kind) if kind != value.kind => return Err(type_error()),
        Some(Kind::String) if edit.is_serial() || earlier < 1 => return Err(malformed()),
        Some(Kind::String) => {
            check_growth(edit, value.bytes())?;
            let sibling = Bytes::copy_from_slice(&value.items[0].0);
            edit.set_after(Field::first(Kind::String), &VersionVector::default(), sibling);
            return Ok(true.into());
        }
        // Only a list would change if a delayed copy of the command ran too.
        Some(Kind::List) if edit.view().length(Kind::List) as i64 != earlier => {
            return Err(error("The list has changed since its last piece. Pause its clients."));
        }
        Some(_) => {}
    }
    check_growth(edit, value.bytes())?;
    value.add_to(edit);
    Ok(true.into())
}
