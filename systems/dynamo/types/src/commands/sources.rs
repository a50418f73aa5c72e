//! Reads the sources of a union, an intersection or a difference.
//!
//! An intersection has only members of its smallest source, and a difference only those of its
//! first one. So the other sources, if they are large, are asked only for those members.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use bytes::Bytes;

use super::arguments::{Outcome, type_error};
use super::command::Access::Read;
use super::command::Command;
use super::dump::{Value, whole};
use super::fields::field;
use super::float::Score;
use super::steps::{Steps, Stop};
use crate::edit::Edit;
use crate::entry::Kind;
use crate::reply::Reply;

/// The most members of a source that is read whole at once, which saves two rounds of requests.
const SMALL: usize = 128;

/// Replies with the dump of a small key, or else with its length.
pub(super) const DUMP_SMALL: &str = "dump small";

/// Replies with the dump of those of some members that a key has.
pub(super) const DUMP_MEMBERS: &str = "dump members";

/// The argument of both with which a sorted set is a source too.
const SORTED: &str = "sorted";

pub(super) const INTERNAL: &[Command] =
    &[Command::key(DUMP_SMALL, 3, Read, dump_small), Command::key(DUMP_MEMBERS, -3, Read, select)];

/// A way to combine sets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Union,
    Intersection,
    Difference,
}

/// Members with their scores. Those of a set have the score 1.
pub(super) type Members = Vec<(Bytes, Score)>;

/// A set or a sorted set.
pub(super) struct Source {
    pub length: usize,
    /// Its members, at least those that can matter for the result.
    pub members: Members,
}

/// Reads sets, and sorted sets too if `kind` says so.
pub(super) fn read(
    steps: &mut Steps,
    keys: &[Bytes],
    kind: Kind,
    operation: Operation,
) -> Result<Vec<Source>, Stop> {
    if operation == Operation::Union {
        return read_whole(steps, keys, kind);
    }
    let types = Bytes::from(if kind == Kind::SortedSet { SORTED } else { "" });
    let calls = keys.iter().map(|key| steps.call(DUMP_SMALL, key, core::slice::from_ref(&types)));
    let replies = steps.attempt(Vec::from_iter(calls))?;
    let mut sources = parse_all(replies, kind)?;
    let bounding = match operation {
        Operation::Intersection => (0..keys.len()).min_by_key(|at| sources[*at].length),
        _ => None,
    };
    let bounding = bounding.unwrap_or(0);
    if sources[bounding].is_unread() {
        sources[bounding] = parse(steps.run("dump", &keys[bounding], &[])?, kind)?;
    }
    let unread = Vec::from_iter((0..keys.len()).filter(|at| sources[*at].is_unread()));
    if unread.is_empty() || sources[bounding].length == 0 {
        return Ok(sources);
    }
    let members = sources[bounding].members.iter().map(|(member, _)| member.clone());
    let arguments = Vec::from_iter([types].into_iter().chain(members));
    let mut calls = Vec::new();
    let mut seen = BTreeSet::new();
    for at in &unread {
        // Each call copies the arguments. Only different keys bound the size of those copies.
        let is_new = seen.insert(&keys[*at]);
        calls.push(if is_new && sources[*at].length / 2 >= arguments.len() {
            steps.call(DUMP_MEMBERS, &keys[*at], &arguments)
        } else {
            steps.call("dump", &keys[*at], &[])
        });
    }
    let found = parse_all(steps.ask(calls)?, kind)?;
    for (at, source) in unread.into_iter().zip(found) {
        sources[at].members = source.members;
    }
    Ok(sources)
}

impl Source {
    fn is_unread(&self) -> bool {
        self.members.len() < self.length
    }
}

fn read_whole(steps: &mut Steps, keys: &[Bytes], kind: Kind) -> Result<Vec<Source>, Stop> {
    parse_all(steps.ask(steps.calls("dump", keys))?, kind)
}

fn parse_all(replies: &[Reply], kind: Kind) -> Result<Vec<Source>, Stop> {
    replies.iter().map(|reply| parse(reply, kind)).collect()
}

fn parse(reply: &Reply, kind: Kind) -> Result<Source, Stop> {
    let value = match reply {
        Reply::Bulk(payload) => Value::decode(payload)?,
        Reply::Integer(length) => {
            return Ok(Source { length: *length as usize, members: Vec::new() });
        }
        Reply::Error(_) => return Err(reply.clone().into()),
        _ => return Ok(Source { length: 0, members: Vec::new() }),
    };
    if value.kind != Kind::Set && value.kind != kind {
        return Err(type_error().into());
    }
    let score = |bytes: Bytes| Score::from_bytes(&bytes).unwrap_or(Score::ONE);
    let members = Vec::from_iter(value.items.into_iter().map(|(member, it)| (member, score(it))));
    Ok(Source { length: members.len(), members })
}

/// Returns the type of a source, unless it does not exist.
fn kind_of(edit: &Edit, types: &[u8]) -> Result<Option<Kind>, Reply> {
    match edit.kind() {
        kind @ (None | Some(Kind::Set)) => Ok(kind),
        kind @ Some(Kind::SortedSet) if types == SORTED.as_bytes() => Ok(kind),
        _ => Err(type_error()),
    }
}

fn dump_small(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let Some(kind) = kind_of(edit, &arguments[0])? else { return Ok(Reply::Null) };
    Ok(match edit.view().length(kind) {
        ..=SMALL => whole(edit.view(), edit.author().now).into(),
        length => length.into(),
    })
}

fn select(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let Some(kind) = kind_of(edit, &arguments[0])? else { return Ok(Reply::Null) };
    let item = |member: &Bytes| Some((member.clone(), edit.view().value(&field(kind, member))?));
    let items = Vec::from_iter(arguments[1..].iter().filter_map(item));
    Ok(if items.is_empty() { Reply::Null } else { Reply::Bulk(Value::new(kind, items).encode()) })
}
