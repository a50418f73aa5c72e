//! Lists. An element is a field whose name is its position.

use alloc::vec::Vec;
use core::ops::Range;

use bytes::Bytes;

use super::arguments::{
    Outcome, arity_error, at_least, count, error, integer, keyword, ranks, symmetric, syntax_error,
};
use super::claims::{is_claimed, unclaimed};
use super::command::Access::{Grow, Read, Write};
use super::command::Command;
use super::fields::{self, length};
use super::position::End::{self, Left, Right};
use super::position::{between, beyond};
use crate::edit::Edit;
use crate::entry::Field;
use crate::entry::Kind::List;
use crate::ranges::Trim;
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::key("lpush", -3, Grow, |edit, it| push(edit, it, Left)),
    Command::key("rpush", -3, Grow, |edit, it| push(edit, it, Right)),
    Command::key("lpushx", -3, Grow, |edit, it| push_existing(edit, it, Left)),
    Command::key("rpushx", -3, Grow, |edit, it| push_existing(edit, it, Right)),
    Command::key("lpop", -2, Write, |edit, it| pop(edit, it, Left, "lpop")),
    Command::key("rpop", -2, Write, |edit, it| pop(edit, it, Right, "rpop")),
    Command::key("llen", 2, Read, |edit, _| Ok(length(edit, List)?.into())),
    Command::key("lindex", 3, Read, |edit, it| match length(edit, List)? {
        0 => Ok(Reply::Null),
        _ => Ok(at_index(edit, &it[0])?.map(|(_, value)| value).into()),
    }),
    Command::key("lrange", 4, Read, |edit, it| {
        let ranks = ranks(integer(&it[0])?, integer(&it[1])?, length(edit, List)?);
        Ok(Reply::bulks(edit.view().values(List, ranks)))
    }),
    Command::key("lset", 4, Grow, set),
    Command::key("ltrim", 4, Write, trim),
    Command::key("linsert", 5, Grow, insert),
    Command::key("lrem", 4, Write, remove),
    Command::key("lpos", -3, Read, find),
];

/// Adds values at one end of a key that is a list or empty.
pub(super) fn append(edit: &mut Edit, values: impl Iterator<Item = Bytes>, end: End) {
    let rank = if end == Left { 0 } else { edit.view().length(List).saturating_sub(1) };
    let mut outermost = element(edit, rank).map(|(field, _)| field.name);
    for value in values {
        let name = beyond(outermost.as_deref(), end, edit.author());
        edit.set(Field { kind: List, name: name.clone() }, value);
        outermost = Some(name);
    }
}

fn push(edit: &mut Edit, values: &[Bytes], end: End) -> Outcome {
    let length = length(edit, List)?;
    fields::check_room(edit, values, 1)?;
    append(edit, values.iter().cloned(), end);
    Ok((length + values.len()).into())
}

fn push_existing(edit: &mut Edit, values: &[Bytes], end: End) -> Outcome {
    if length(edit, List)? == 0 { Ok(Reply::Integer(0)) } else { push(edit, values, end) }
}

fn pop(edit: &mut Edit, arguments: &[Bytes], end: End, command: &str) -> Outcome {
    let wanted = match arguments {
        [] => None,
        [wanted] => Some(count(wanted)?),
        _ => return Err(arity_error(command)),
    };
    length(edit, List)?;
    let found = unclaimed(edit.view(), end, edit.author().now);
    let (fields, mut values): (Vec<_>, Vec<_>) = found.take(wanted.unwrap_or(1)).unzip();
    fields::check_pop(edit, values.iter())?;
    let is_empty = values.is_empty() && (wanted != Some(0) || edit.kind().is_none());
    for field in &fields {
        edit.remove(field);
    }
    Ok(match wanted {
        None => values.pop().into(),
        Some(_) if is_empty => Reply::NullArray,
        Some(_) => Reply::bulks(values),
    })
}

fn trim(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let start = integer(&arguments[0])?;
    let stop = integer(&arguments[1])?;
    let kept = ranks(start, stop, length(edit, List)?);
    fields::check_marker_room(edit, fields::ELEMENT_BYTES)?;
    if edit.kind().is_some() {
        edit.set_changed(true);
    }
    remove_ranks(edit, kept.end..usize::MAX);
    remove_ranks(edit, 0..kept.start);
    // Indexes from one end keep a fixed number of elements.
    if (start < 0) == (stop < 0) {
        let count = if start <= stop { stop.abs_diff(start) + 1 } else { 0 };
        edit.mark_trim(Trim { kind: List, keeps_first: start >= 0, count });
    }
    Ok(Reply::ok())
}

fn set(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    if length(edit, List)? == 0 {
        return Err(error("no such key"));
    }
    let (field, _) = at_index(edit, &arguments[0])?.ok_or_else(|| error("index out of range"))?;
    fields::check_room(edit, &arguments[1..], 1)?;
    edit.set(field, arguments[1].clone());
    Ok(Reply::ok())
}

fn insert(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let offset = match keyword(&arguments[0], &["before", "after"]) {
        "" => return Err(syntax_error()),
        side => usize::from(side == "after"),
    };
    let (length, values) = (length(edit, List)?, &arguments[2..]);
    let Some((pivot, _)) = occurrences(edit, &arguments[1], Left, length).next() else {
        return Ok(Reply::Integer(if length == 0 { 0 } else { -1 }));
    };
    let rank = pivot + offset;
    let Some((left, _)) = rank.checked_sub(1).and_then(|it| element(edit, it)) else {
        return push(edit, values, Left);
    };
    let Some((right, _)) = element(edit, rank) else { return push(edit, values, Right) };
    fields::check_room(edit, values, 1)?;
    let stamp = |field: &Field| edit.view().versions(field).iter().map(|it| it.stamp).max();
    let newer = if stamp(&left) >= stamp(&right) { Left } else { Right };
    let name = between(&left.name, &right.name, newer, edit.author());
    edit.set(Field { kind: List, name }, values[0].clone());
    Ok((length + 1).into())
}

fn remove(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let (count, length) = (integer(&arguments[0])?, length(edit, List)?);
    let most = if count == 0 { length } else { count.unsigned_abs() as usize };
    let found = occurrences(edit, &arguments[1], if count < 0 { Right } else { Left }, length);
    let mut removed = Vec::new();
    let mut claimed = Vec::new();
    for (_, field) in found {
        if is_claimed(edit.view(), &field.name, edit.author().now) {
            claimed.push(field);
        } else {
            removed.push(field);
        }
        if removed.len() == most {
            break;
        }
    }
    // A claimed element counts as moved, but must not stay here if its move has failed.
    let reply = removed.len().into();
    if count == 0 || removed.len() + claimed.len() < most {
        fields::check_marker_room(edit, fields::ELEMENT_BYTES)?;
        edit.void_element(&arguments[1]);
    }
    for field in removed.iter().chain(&claimed).take(most) {
        edit.remove(field);
    }
    Ok(reply)
}

fn find(edit: &mut Edit, arguments: &[Bytes]) -> Outcome {
    let (mut rank, mut count, mut most) = (1, None, 0);
    for option in arguments[1..].chunks(2) {
        match (keyword(&option[0], &["rank", "count", "maxlen"]), option.get(1)) {
            ("rank", Some(text)) => rank = symmetric(text)?,
            ("count", Some(text)) => count = Some(at_least(0, text, "COUNT can't be negative")?),
            ("maxlen", Some(text)) => most = at_least(0, text, "MAXLEN can't be negative")?,
            _ => return Err(syntax_error()),
        }
        if rank == 0 {
            return Err(error(
                "RANK can't be zero: use 1 to start from the first match, 2 from the second ... \
                 or use negative to start from the end of the list",
            ));
        }
    }
    let length = length(edit, List)?;
    let or_all = |limit: usize| if limit == 0 { length } else { limit.min(length) };
    let found = occurrences(edit, &arguments[0], if rank < 0 { Right } else { Left }, or_all(most));
    let mut found = found.skip(rank.unsigned_abs() as usize - 1).map(|(rank, _)| rank.into());
    Ok(match count {
        Some(count) => Reply::Array(found.take(or_all(count)).collect()),
        None => found.next().unwrap_or(Reply::Null),
    })
}

/// Iterates over the ranks and fields that hold a value, among the first `most` from one end.
fn occurrences(
    edit: &Edit,
    value: &[u8],
    from: End,
    most: usize,
) -> impl Iterator<Item = (usize, Field)> {
    let length = edit.view().length(List);
    let mut all = edit.view().fields(List, 0..length);
    (0..most).filter_map(move |step| {
        let (rank, (name, own)) = match from {
            Left => (step, all.next()?),
            Right => (length - 1 - step, all.next_back()?),
        };
        (own == value).then_some((rank, Field { kind: List, name }))
    })
}

fn element(edit: &Edit, rank: usize) -> Option<(Field, Bytes)> {
    let (name, value) = edit.view().fields(List, rank..rank + 1).next()?;
    Some((Field { kind: List, name }, value))
}

fn at_index(edit: &Edit, index: &[u8]) -> Result<Option<(Field, Bytes)>, Reply> {
    let index = integer(index)?;
    Ok(ranks(index, index, edit.view().length(List)).next().and_then(|rank| element(edit, rank)))
}

fn remove_ranks(edit: &mut Edit, ranks: Range<usize>) {
    for name in Vec::from_iter(edit.view().fields(List, ranks).map(|(name, _)| name)) {
        edit.remove(&Field { kind: List, name });
    }
}
