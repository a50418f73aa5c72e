//! Hashes, sets and sorted sets.

use std::collections::{BTreeMap, BTreeSet};

use super::state::{Arguments, Database, Form, Value, pop_first, show, show_all, show_flag};

type Numbers = BTreeMap<String, i64>;
type Members = BTreeSet<String>;

pub const HASHES: &[Form] = &[
    ("hgetall K", |db, it| show_pairs(db.hash(it.key)?.clone())),
    ("hset K M N", |db, it| put(db.hash(it.key)?, it)),
    ("hmset K M N", |db, it| put(db.hash(it.key)?, it).and(show("OK"))),
    ("hsetnx K M N", |db, it| put_new(db.hash(it.key)?, it)),
    ("hincrby K M N", |db, it| add(db.hash(it.key)?, it)),
    ("hincrbyfloat K M N", |db, it| add(db.hash(it.key)?, it)),
    ("hdel K M", |db, it| show_flag(db.hash(it.key)?.remove(it.member).is_some())),
    ("hlen K", |db, it| show(db.hash(it.key)?.len())),
];

pub const SETS: &[Form] = &[
    ("smembers K", |db, it| show_all(db.set(it.key)?.iter())),
    ("sadd K M", |db, it| show_flag(db.set(it.key)?.insert(it.member.into()))),
    ("srem K M", |db, it| show_flag(db.set(it.key)?.remove(it.member))),
    ("spop K", |db, it| {
        let set = db.set(it.key)?;
        show_all(set.take(it.reply).or(set.first().cloned()))
    }),
    ("smove K L M", |db, it| {
        if !db.has(it.key) {
            return show(0);
        }
        let member = db.set(it.key)?.take(it.member);
        db.set(it.other)?.extend(member.clone());
        show_flag(member.is_some())
    }),
    ("sunionstore L K L", |db, it| combine_sets(db, it, |one, other| one | other)),
    ("sinterstore L K L", |db, it| combine_sets(db, it, |one, other| one & other)),
    ("sdiffstore L K L", |db, it| combine_sets(db, it, |one, other| one - other)),
];

pub const SORTED_SETS: &[Form] = &[
    ("zrange K 0 -1 withscores", |db, it| show_pairs(ranked(db.sorted_set(it.key)?))),
    ("zadd K N M", |db, it| put(db.sorted_set(it.key)?, it)),
    ("zadd K nx N M", |db, it| put_new(db.sorted_set(it.key)?, it)),
    ("zadd K gt N M", |db, it| {
        let scores = db.sorted_set(it.key)?;
        if scores.get(it.member) < Some(&it.number) { put(scores, it) } else { show(0) }
    }),
    ("zincrby K N M|zadd K incr N M", |db, it| add(db.sorted_set(it.key)?, it)),
    ("zrem K M", |db, it| show_flag(db.sorted_set(it.key)?.remove(it.member).is_some())),
    ("zremrangebyscore K 2 N", |db, it| {
        remove(db, it, |_, score| (2..=it.number).contains(&score))
    }),
    ("zremrangebyrank K N -1", |db, it| remove(db, it, |rank, _| rank >= it.number)),
    ("zremrangebylex K - +", |db, it| remove(db, it, |_, _| true)),
    ("zpopmin K", |db, it| pop(db, it.key, <[_]>::first)),
    ("zpopmax K", |db, it| pop(db, it.key, <[_]>::last)),
    ("bzpopmin K L 1|zmpop 2 K L min", |db, it| pop_first(it, |key| pop(db, key, <[_]>::first))),
    ("bzpopmax K L 1|bzmpop 1 2 K L max", |db, it| pop_first(it, |key| pop(db, key, <[_]>::last))),
    ("zunionstore L 2 K L aggregate max", |db, it| combine_scores(db, it, Option::max)),
    ("zinterstore L 2 K L", |db, it| combine_scores(db, it, |one, other| Some(one? + other?))),
    ("zdiffstore L 2 K L", |db, it| combine_scores(db, it, |one, other| one.xor(other).and(one))),
    ("zrangestore L K 0 1", |db, it| {
        let lowest = ranked(db.sorted_set(it.key)?).into_iter().take(2);
        db.store(it.other, Value::SortedSet(lowest.collect()))
    }),
];

type Pair = (String, i64);

fn show_pairs(pairs: impl IntoIterator<Item = Pair>) -> Option<String> {
    show_all(pairs.into_iter().map(|(name, number)| format!("{name} {number}")))
}

fn put(numbers: &mut Numbers, it: &Arguments<'_>) -> Option<String> {
    show_flag(numbers.insert(it.member.into(), it.number).is_none())
}

fn put_new(numbers: &mut Numbers, it: &Arguments<'_>) -> Option<String> {
    if numbers.contains_key(it.member) { show(0) } else { put(numbers, it) }
}

fn add(numbers: &mut Numbers, it: &Arguments<'_>) -> Option<String> {
    let number = numbers.entry(it.member.into()).or_default();
    *number += it.number;
    show(number)
}

fn ranked(scores: &Numbers) -> Vec<Pair> {
    let mut pairs = Vec::from_iter(scores.clone());
    pairs.sort_by_key(|(_, score)| *score);
    pairs
}

/// Removes the members that a function chooses by their ranks and scores.
fn remove(
    db: &mut Database,
    it: &Arguments<'_>,
    is_chosen: impl Fn(i64, i64) -> bool,
) -> Option<String> {
    let scores = db.sorted_set(it.key)?;
    let length = scores.len();
    for (rank, (member, score)) in (0..).zip(ranked(scores)) {
        if is_chosen(rank, score) {
            scores.remove(&member);
        }
    }
    show(length - scores.len())
}

fn pop(db: &mut Database, key: &str, choose: fn(&[Pair]) -> Option<&Pair>) -> Option<String> {
    let scores = db.sorted_set(key)?;
    let pairs = ranked(scores);
    let Some((member, _)) = choose(&pairs) else { return show("") };
    show_pairs(scores.remove_entry(member))
}

fn combine_sets(
    db: &mut Database,
    it: &Arguments<'_>,
    combine: fn(&Members, &Members) -> Members,
) -> Option<String> {
    let members = combine(&db.set(it.key)?.clone(), db.set(it.other)?);
    db.store(it.other, Value::Set(members))
}

fn combine_scores(
    db: &mut Database,
    it: &Arguments<'_>,
    combine: fn(Option<i64>, Option<i64>) -> Option<i64>,
) -> Option<String> {
    let mut scores_of = |key| match db.values.get(key) {
        Some(Value::Set(members)) => Some(members.iter().map(|it| (it.clone(), 1)).collect()),
        _ => db.sorted_set(key).cloned(),
    };
    let one = scores_of(it.key)?;
    let other = scores_of(it.other)?;
    let scores = one.keys().chain(other.keys()).filter_map(|member| {
        Some((member.clone(), combine(one.get(member).copied(), other.get(member).copied())?))
    });
    db.store(it.other, Value::SortedSet(scores.collect()))
}
