//! Commands that pop from one of several keys, or from one list into another one.
//!
//! A blocking command makes one attempt here. The server repeats it when a key has appeared.

use alloc::vec::Vec;
use core::slice::from_ref;

use bytes::Bytes;

use super::arguments::{at_least, error, is, keyword, syntax_error};
use super::claims::{IS_TAKEN, LEASE_CLOCK, token_of};
use super::command::Access::{Grow, Write};
use super::command::{Command, Keys};
use super::float::milliseconds;
use super::steps::{Call, Steps, Stop};
use crate::reply::Reply;

const TWO: Keys = Keys::Range(1, 2, 1);
const BEFORE_TIMEOUT: Keys = Keys::Range(1, -2, 1);

pub(super) const LISTS: &[Command] = &[
    Command::plan("blpop", -3, Write, BEFORE_TIMEOUT, |s, it| pop_one(s, it, "lpop")).blocking(-1),
    Command::plan("brpop", -3, Write, BEFORE_TIMEOUT, |s, it| pop_one(s, it, "rpop")).blocking(-1),
    Command::plan("lmove", 5, Grow, TWO, |steps, it| move_one(steps, it, Some(&it[2..4]), None)),
    Command::plan("rpoplpush", 3, Grow, TWO, |steps, it| move_one(steps, it, None, None)),
    Command::plan("blmove", 6, Grow, TWO, |s, it| move_one(s, it, Some(&it[2..4]), it.last()))
        .blocking(-1),
    Command::plan("brpoplpush", 4, Grow, TWO, |s, it| move_one(s, it, None, it.last()))
        .blocking(-1),
    Command::plan("lmpop", -4, Write, Keys::Counted(1), |s, it| pop_many(s, it, LIST, None)),
    Command::plan("blmpop", -5, Write, Keys::Counted(2), |steps, it| {
        pop_many(steps, &it[1..], LIST, it.first())
    })
    .blocking(1),
];

pub(super) const SORTED_SETS: &[Command] = &[
    Command::plan("bzpopmin", -3, Write, BEFORE_TIMEOUT, |s, it| pop_one(s, it, "zpopmin"))
        .blocking(-1),
    Command::plan("bzpopmax", -3, Write, BEFORE_TIMEOUT, |s, it| pop_one(s, it, "zpopmax"))
        .blocking(-1),
    Command::plan("zmpop", -4, Write, Keys::Counted(1), |s, it| pop_many(s, it, SORTED, None)),
    Command::plan("bzmpop", -5, Write, Keys::Counted(2), |steps, it| {
        pop_many(steps, &it[1..], SORTED, it.first())
    })
    .blocking(1),
];

/// The names of the two ends of a type, each with the command that pops there.
type Ends = [(&'static str, &'static str); 2];

const LIST: Ends = [("left", "lpop"), ("right", "rpop")];
const SORTED: Ends = [("min", "zpopmin"), ("max", "zpopmax")];

/// Pops from the first key that has an element. Returns that key and the reply.
fn pop_first<'a>(
    steps: &mut Steps<'a>,
    keys: &[Bytes],
    pop: &'static str,
    count: &[Bytes],
) -> Result<Option<(Reply, &'a Reply)>, Stop> {
    // One round finds the candidates, however many keys are empty.
    let length = if pop.starts_with('z') { "zcard" } else { "llen" };
    let lengths = if keys.len() > 1 { steps.attempt(steps.calls(length, keys))? } else { &[] };
    for (index, key) in keys.iter().enumerate() {
        let popped = match lengths.get(index) {
            Some(Reply::Integer(0)) => continue,
            Some(error @ Reply::Error(_)) => return Err(error.clone().into()),
            _ => steps.run(pop, key, count)?,
        };
        match popped {
            Reply::Null | Reply::NullArray => {}
            Reply::Array(items) if items.is_empty() => {}
            Reply::Pairs(pairs) if pairs.is_empty() => {}
            _ => return Ok(Some((Reply::Bulk(key.clone()), popped))),
        }
    }
    Ok(None)
}

fn pop_one(steps: &mut Steps, arguments: &[Bytes], pop: &'static str) -> Result<Reply, Stop> {
    let (keys, timeout) = arguments.split_at(arguments.len() - 1);
    milliseconds(&timeout[0])?;
    Ok(match pop_first(steps, keys, pop, &[])? {
        None => Reply::NullArray,
        Some((key, Reply::Array(scored))) => Reply::Array([&[key], &scored[..]].concat()),
        Some((key, element)) => Reply::Array(Vec::from([key, element.clone()])),
    })
}

fn pop_many(
    steps: &mut Steps,
    arguments: &[Bytes],
    ends: Ends,
    timeout: Option<&Bytes>,
) -> Result<Reply, Stop> {
    let count = at_least(1, &arguments[0], "numkeys should be greater than 0")?;
    let Some((keys, [end, options @ ..])) = arguments[1..].split_at_checked(count) else {
        return Err(syntax_error().into());
    };
    let (_, pop) = ends.into_iter().find(|(name, _)| is(end, name)).ok_or_else(syntax_error)?;
    let count = match options {
        [] => "1".into(),
        [name, count, rest @ ..] if is(name, "count") => {
            at_least(1, count, "count should be greater than 0")?;
            rest.is_empty().then(|| count.clone()).ok_or_else(syntax_error)?
        }
        _ => return Err(syntax_error().into()),
    };
    timeout.map(|text| milliseconds(text)).transpose()?;
    let Some((key, popped)) = pop_first(steps, keys, pop, &[count])? else {
        return Ok(Reply::NullArray);
    };
    let popped = match popped.clone() {
        Reply::Pairs(pairs) => {
            Reply::Array(pairs.into_iter().map(|(a, b)| Reply::Array([a, b].into())).collect())
        }
        elements => elements,
    };
    Ok(Reply::Array(Vec::from([key, popped])))
}

/// The commands for one end of a list.
struct EndCommands {
    push: &'static str,
    claim: &'static str,
}

/// Moves an element. The claim decides who gets it, and it leaves its list only after the push.
fn move_one(
    steps: &mut Steps,
    keys: &[Bytes],
    ends: Option<&[Bytes]>,
    timeout: Option<&Bytes>,
) -> Result<Reply, Stop> {
    let commands = |end: &[u8]| match keyword(end, &["left", "right"]) {
        "left" => Ok(EndCommands { push: "lpush", claim: "claim left" }),
        "right" => Ok(EndCommands { push: "rpush", claim: "claim right" }),
        _ => Err(syntax_error()),
    };
    let source = commands(ends.map_or(b"right", |it| &it[0]))?;
    let target = commands(ends.map_or(b"left", |it| &it[1]))?;
    timeout.map(|text| milliseconds(text)).transpose()?;
    let (from, to) = (&keys[0], &keys[1]);
    match steps.attempt(steps.calls("llen", &keys[..2]))? {
        [Reply::Integer(0), _] => return Ok(Reply::Null),
        [error @ Reply::Error(_), _] | [_, error @ Reply::Error(_)] => return Ok(error.clone()),
        _ => {}
    }
    let start = steps.attempt([steps.call(source.claim, from, &[]).and(LEASE_CLOCK, &[])])?;
    let Reply::Array(claimed) = &start[0] else { return Ok(start[0].clone()) };
    let [Reply::Bulk(value), Reply::Bulk(position), Reply::Bulk(token)] = &claimed[..] else {
        return Ok(Reply::Null);
    };
    let undo = steps.call("release claim", from, from_ref(position));
    push_or_undo(steps, steps.call(target.push, to, from_ref(value)), undo)?;
    remove_claimed(steps, from, [position, token], &start[1]).map_err(Stop::after_copy)?;
    Ok(Reply::Bulk(value.clone()))
}

/// Removes an element that its destination has, and fails if another client may have it too.
fn remove_claimed(
    steps: &mut Steps,
    key: &Bytes,
    [position, token]: [&Bytes; 2],
    start: &Reply,
) -> Result<(), Stop> {
    let removal = [position.clone(), token.clone()];
    let start = token_of(start)?;
    let question = steps.call(IS_TAKEN, key, &[position.clone(), start.clone()]);
    match steps.attempt([question.and("remove claimed", &removal)])? {
        [_, failure @ Reply::Error(_)] => Err(failure.clone().into()),
        [Reply::Integer(1), _] => {
            Err(error("The move has outlasted its claim. Another client may have the element.")
                .into())
        }
        _ => Ok(()),
    }
}

fn push_or_undo(steps: &mut Steps, push: Call, undo: Call) -> Result<(), Stop> {
    let reply = &steps.attempt([push])?[0];
    if reply.is_error() {
        steps.attempt([undo])?;
        return Err(reply.clone().into());
    }
    Ok(())
}
