//! Commands on several sets or sorted sets. They compute at the node of the client.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use bytes::Bytes;

use super::arguments::{at_least, error, integer, is, keyword, syntax_error};
use super::claims::{token_of, with_barrier};
use super::command::Access::{Grow, Read};
use super::command::{Command, Keys};
use super::dump::Value;
use super::float::Score;
use super::sorted_sets::show;
use super::sources::{Members, Operation, Source, read};
use super::steps::{Steps, Stop};
use crate::entry::Kind;
use crate::reply::Reply;

use Operation::{Difference, Intersection, Union};

const ALL: Keys = Keys::Range(1, -1, 1);

pub(super) const SETS: &[Command] = &[
    Command::plan("sunion", -2, Read, ALL, |steps, it| show_set(steps, it, Union)),
    Command::plan("sinter", -2, Read, ALL, |steps, it| show_set(steps, it, Intersection)),
    Command::plan("sdiff", -2, Read, ALL, |steps, it| show_set(steps, it, Difference)),
    Command::plan("sunionstore", -3, Grow, ALL, |steps, it| store_set(steps, it, Union)),
    Command::plan("sinterstore", -3, Grow, ALL, |steps, it| store_set(steps, it, Intersection)),
    Command::plan("sdiffstore", -3, Grow, ALL, |steps, it| store_set(steps, it, Difference)),
    Command::plan("sintercard", -3, Read, Keys::Counted(1), count_set),
    Command::plan("smove", 4, Grow, Keys::Range(1, 2, 1), move_member),
];

pub(super) const SORTED_SETS: &[Command] = &[
    Command::plan("zunion", -3, Read, Keys::Counted(1), |steps, it| sorted(steps, it, "zunion")),
    Command::plan("zinter", -3, Read, Keys::Counted(1), |steps, it| sorted(steps, it, "zinter")),
    Command::plan("zdiff", -3, Read, Keys::Counted(1), |steps, it| sorted(steps, it, "zdiff")),
    Command::plan("zunionstore", -4, Grow, Keys::Stored, |s, it| sorted(s, it, "zunionstore")),
    Command::plan("zinterstore", -4, Grow, Keys::Stored, |s, it| sorted(s, it, "zinterstore")),
    Command::plan("zdiffstore", -4, Grow, Keys::Stored, |s, it| sorted(s, it, "zdiffstore")),
    Command::plan("zintercard", -3, Read, Keys::Counted(1), |s, it| sorted(s, it, "zintercard")),
    Command::plan("zrangestore", -5, Grow, Keys::Range(1, 2, 1), |steps, it| {
        let items = match steps.run("scored range", &it[1], &it[2..])? {
            Reply::Bulk(payload) => Value::decode(payload)?.items,
            _ => Vec::new(),
        };
        Err(Value::new(Kind::SortedSet, items).store(steps, &it[0]))
    }),
];

/// A way to combine the scores of one member.
type Aggregate = fn(Score, Score) -> Score;

const SUM: Aggregate = |a, b| a.plus(b).unwrap_or(Score::ZERO);

fn combine(mut sources: Vec<Source>, operation: Operation, aggregate: Aggregate) -> Members {
    if operation != Difference {
        // Redis adds in this order, which decides how a sum is rounded.
        sources.sort_by_key(|source| source.length);
    }
    let (count, mut found) = (sources.len(), BTreeMap::new());
    for (index, source) in sources.into_iter().enumerate() {
        for (member, score) in source.members {
            match found.get_mut(&member) {
                Some((sum, times)) => (*sum, *times) = (aggregate(*sum, score), *times + 1),
                None if index == 0 || operation == Union => _ = found.insert(member, (score, 1)),
                None => {}
            }
        }
    }
    found.retain(|_, (_, times)| match operation {
        Union => true,
        Intersection => *times == count,
        Difference => *times == 1,
    });
    found.into_iter().map(|(member, (score, _))| (member, score)).collect()
}

fn show_set(steps: &mut Steps, keys: &[Bytes], operation: Operation) -> Result<Reply, Stop> {
    let members = combine(read(steps, keys, Kind::Set, operation)?, operation, SUM);
    Ok(Reply::Set(members.into_iter().map(|(member, _)| Reply::Bulk(member)).collect()))
}

fn store_set(steps: &mut Steps, keys: &[Bytes], operation: Operation) -> Result<Reply, Stop> {
    let members = combine(read(steps, &keys[1..], Kind::Set, operation)?, operation, SUM);
    let items = members.into_iter().map(|(member, _)| (member, Bytes::new())).collect();
    Err(Value::new(Kind::Set, items).store(steps, &keys[0]))
}

fn count_set(steps: &mut Steps, arguments: &[Bytes]) -> Result<Reply, Stop> {
    let count = at_least(1, &arguments[0], "numkeys should be greater than 0")?;
    let parts = arguments[1..].split_at_checked(count);
    let (keys, options) =
        parts.ok_or_else(|| error("Number of keys can't be greater than number of args"))?;
    let mut limit = usize::MAX;
    for option in options.chunks(2) {
        match option {
            [name, text] if is(name, "limit") => limit = parse_limit(text)?,
            _ => return Err(syntax_error().into()),
        }
    }
    let sources = read(steps, keys, Kind::Set, Intersection)?;
    Ok(combine(sources, Intersection, SUM).len().min(limit).into())
}

fn parse_limit(text: &[u8]) -> Result<usize, Reply> {
    at_least(0, text, "LIMIT can't be negative").map(|it| if it == 0 { usize::MAX } else { it })
}

/// Adds the member before it removes it, so a failure in between leaves it in both sets.
fn move_member(steps: &mut Steps, arguments: &[Bytes]) -> Result<Reply, Stop> {
    let (from, to, member) = (&arguments[0], &arguments[1], &arguments[2..]);
    let source =
        steps.call("exists", from, &[]).and("sismember", member).and("member token", member);
    let replies = steps.attempt([with_barrier(source), steps.call("scard", to, &[])])?;
    if replies[0] == false.into() {
        return Ok(false.into());
    } else if let Some(error) = replies.iter().find(|it| it.is_error()) {
        return Ok(error.clone());
    } else if replies[1] == false.into() || from == to {
        return Ok(replies[1].clone());
    }
    let token = token_of(&replies[2])?;
    steps.run("sadd", to, member)?;
    let removed = steps.run("remove copied", from, &[member[0].clone(), token.clone()]);
    removed.cloned().map_err(Stop::after_copy)
}

/// Executes a command on sorted sets. Its name gives the operation and the form of the result.
fn sorted(steps: &mut Steps, arguments: &[Bytes], name: &str) -> Result<Reply, Stop> {
    let operation = match &name[..2] {
        "zu" => Union,
        "zi" => Intersection,
        _ => Difference,
    };
    let (stores, counts) = (name.ends_with("store"), name.ends_with("card"));
    let (destination, arguments) = arguments.split_at(stores.into());
    let count = usize::try_from(integer(&arguments[0])?).ok().filter(|count| *count > 0);
    let count = count.ok_or_else(|| {
        error(format_args!("at least 1 input key is needed for '{name}' command"))
    })?;
    let (keys, mut options) = arguments[1..].split_at_checked(count).ok_or_else(syntax_error)?;
    let mut sources = read(steps, keys, Kind::SortedSet, operation)?;
    let (mut weights, mut aggregate, mut limit, mut has_scores) =
        (Vec::new(), SUM, usize::MAX, false);
    let has_weights = operation != Difference && !counts;
    while let [option, rest @ ..] = options {
        let used = match keyword(option, &["weights", "aggregate", "withscores", "limit"]) {
            "weights" if has_weights && rest.len() >= count => {
                let parsed = rest[..count].iter().map(|it| Score::parse(it));
                let parsed = parsed.collect::<Result<_, _>>();
                weights = parsed.map_err(|_| error("weight value is not a float"))?;
                count
            }
            "aggregate" if has_weights && !rest.is_empty() => {
                aggregate = match keyword(&rest[0], &["sum", "min", "max"]) {
                    "sum" => SUM,
                    "min" => Score::min,
                    "max" => Score::max,
                    _ => return Err(syntax_error().into()),
                };
                1
            }
            "withscores" if !stores && !counts => {
                has_scores = true;
                0
            }
            "limit" if counts && !rest.is_empty() => {
                limit = parse_limit(&rest[0])?;
                1
            }
            _ => return Err(syntax_error().into()),
        };
        options = &rest[used..];
    }
    for (source, weight) in sources.iter_mut().zip(weights) {
        source.members.iter_mut().for_each(|(_, score)| *score = score.times(weight));
    }
    let members = combine(sources, operation, aggregate).into_iter();
    if let [destination] = destination {
        let items = members.map(|(member, score)| (member, score.to_bytes())).collect();
        return Err(Value::new(Kind::SortedSet, items).store(steps, destination));
    } else if counts {
        return Ok(members.len().min(limit).into());
    }
    let mut members = Vec::from_iter(members.map(|(member, score)| (score, member)));
    members.sort_unstable();
    Ok(show(members, has_scores))
}
