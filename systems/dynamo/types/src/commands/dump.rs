//! `DUMP` and `RESTORE`. The format is not Redis' own, and backups store it.
//!
//! | bytes | content |
//! |---|---|
//! | 4 | `SYD` and the version, 1 |
//! | 1 | the type: 0 string, 1 hash, 2 set, 3 sorted set, 4 list |
//! | any | strings, each after its length in 4 bytes; a hash or a sorted set has two for a member |
//! | 8 | the [fingerprint](model::Fingerprint) of all bytes before |
//!
//! Numbers are big-endian. A score has the 8 bytes that a field holds.

use alloc::vec::Vec;

use bytes::Bytes;

use super::arguments::{Outcome, error, integer, keyword, syntax_error};
use super::command::Access::{Grow, Read};
use super::command::Command;
use super::fields::{self, Item, field};
use super::float::Score;
use super::keys::{self, Clock};
use super::lists;
use super::position::End;
use super::steps::{Steps, Stop};
use crate::edit::Edit;
use crate::entry::{Field, Kind};
use crate::markers::hash;
use crate::object::{Object, VERSION_BYTES};
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::key("dump", 2, Read, |edit, _| Ok(dump(edit.object(), edit.author().now).into())),
    Command::key("restore", -4, Grow, restore),
];

const HEADER: &[u8] = b"SYD\x01";

/// The value of a key without its history.
pub(super) struct Value {
    pub kind: Kind,
    /// The members. Only those of a hash and of a sorted set have a value.
    pub items: Vec<Item>,
}

/// Returns what `DUMP` returns for an object at a time in milliseconds since 1970.
pub fn dump(object: &Object, now: u64) -> Option<Bytes> {
    let kind = object.kind(now)?;
    let items = object.fields(kind, 0..usize::MAX).map(|(name, value)| match kind {
        Kind::String | Kind::List => (value, Bytes::new()),
        _ => fields::item((name, value)),
    });
    Some(Value { kind, items: items.collect() }.encode())
}

impl Value {
    pub fn encode(&self) -> Bytes {
        let mut bytes = [HEADER, &[self.kind as u8]].concat();
        for (member, value) in &self.items {
            for string in [member, value].into_iter().take(width(self.kind)) {
                bytes.extend((string.len() as u32).to_be_bytes());
                bytes.extend_from_slice(string);
            }
        }
        bytes.extend(hash(&bytes).to_be_bytes());
        bytes.into()
    }

    /// Decodes a payload. The items share its memory.
    pub fn decode(payload: &Bytes) -> Result<Value, Reply> {
        let checked =
            payload.split_last_chunk().filter(|(it, sum)| hash(it).to_be_bytes() == **sum);
        let body = checked.and_then(|(bytes, _)| bytes.strip_prefix(HEADER));
        let body = body.ok_or_else(|| error("DUMP payload version or checksum are wrong"))?;
        let malformed = || error("Bad data format");
        let (kind, mut rest) = body.split_first().ok_or_else(malformed)?;
        let kind = *Kind::TYPES.get(usize::from(*kind)).ok_or_else(malformed)?;
        let string = |rest: &mut &[u8]| {
            let (length, tail) = rest.split_first_chunk()?;
            let string = tail.get(..u32::from_be_bytes(*length) as usize)?;
            *rest = &rest[4 + string.len()..];
            Some(payload.slice_ref(string))
        };
        let (mut items, mut bytes) = (Vec::new(), 0);
        while !rest.is_empty() {
            let member = string(&mut rest).ok_or_else(malformed)?;
            let value = if width(kind) == 2 { string(&mut rest) } else { Some(Bytes::new()) };
            let value = value.ok_or_else(malformed)?;
            if kind == Kind::SortedSet && Score::from_bytes(&value).is_none() {
                return Err(malformed());
            }
            // An element takes at least this much, which bounds the memory of the items.
            bytes += member.len() + VERSION_BYTES;
            fields::check_size(bytes)?;
            items.push((member, value));
        }
        match (kind, items.len()) {
            (_, 0) | (Kind::String, 2..) => Err(malformed()),
            _ => Ok(Value { kind, items }),
        }
    }

    /// Ends a plan: replaces a key by this value, and replies with the number of its items.
    pub fn store(&self, steps: &Steps, key: &Bytes) -> Stop {
        let call = if self.items.is_empty() {
            steps.call("del", key, &[])
        } else if let Err(error) = self.check_size() {
            return error.into();
        } else {
            steps.call("restore", key, &["0".into(), self.encode(), "replace".into()])
        };
        Stop::Finish(Vec::from([call]), self.items.len().into())
    }

    /// Fails if a key cannot hold it. Every collection that a key holds passes.
    fn check_size(&self) -> Result<(), Reply> {
        let name = match self.kind {
            Kind::String => 0,
            Kind::List => 16,
            _ => 8,
        };
        let bytes = |(member, value): &Item| VERSION_BYTES + name + member.len() + value.len();
        fields::check_size(self.items.iter().map(bytes).sum())
    }

    /// Replaces the key by copies of the items.
    fn write(&self, edit: &mut Edit) -> Outcome {
        self.check_size()?;
        edit.clear();
        let (kind, copy) = (self.kind, |bytes: &Bytes| Bytes::copy_from_slice(bytes));
        let members = self.items.iter().map(|(member, _)| copy(member));
        match kind {
            Kind::String => members.for_each(|value| edit.set(Field::first(kind), value)),
            Kind::List => lists::append(edit, members, End::Right),
            Kind::SortedSet => self.items.iter().for_each(|(member, score)| {
                edit.set(field(kind, member), Score::stored(score).to_bytes());
            }),
            _ => self.items.iter().for_each(|(name, it)| edit.set(field(kind, name), copy(it))),
        }
        Ok(Reply::ok())
    }
}

/// Returns the number of strings for each member.
fn width(kind: Kind) -> usize {
    if matches!(kind, Kind::Hash | Kind::SortedSet) { 2 } else { 1 }
}

fn restore(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let (mut replaces, mut clock) = (false, Clock::MILLISECONDS);
    for option in &arguments[2..] {
        match keyword(option, &["replace", "absttl", "idletime", "freq"]) {
            "replace" => replaces = true,
            "absttl" => clock = Clock::UNIX_MILLISECONDS,
            "" => return Err(syntax_error()),
            _ => return Err(error("No key is ever evicted, so leave out IDLETIME and FREQ.")),
        }
    }
    if !replaces && edit.kind().is_some() {
        return Err(Reply::Error("BUSYKEY Target key name already exists.".into()));
    }
    let expiry = match integer(&arguments[0])? {
        ..0 => return Err(error("Invalid TTL value, must be >= 0")),
        0 => None,
        time => Some(clock.to_time(time, edit.author().now).ok_or(keys::invalid_time("restore"))?),
    };
    let reply = Value::decode(&arguments[1])?.write(edit)?;
    expiry.inspect(|time| keys::expire_at(edit, *time));
    Ok(reply)
}
