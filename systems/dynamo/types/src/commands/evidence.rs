//! What a command must know of its key. A node that lacks a key may only have missed it, and a
//! key that has expired there may have been renewed elsewhere.

use bytes::Bytes;

use super::arguments::is;
use super::command::Access;
use super::fence;
use super::fields::field;
use super::float::Score;
use super::geo;
use super::hyperloglog;
use super::keys::Clock;
use super::scripts::{is_script, is_writing_script};
use super::sources;
use super::table::command_of;
use crate::entry::Kind;
use crate::object::Object;

/// The primaries of a key that must have answered before a command runs, from few to many.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Evidence {
    /// None. The command merges with anything that they have.
    Nothing,
    /// One. The command acts on data that is there.
    OneHome,
    /// A read quorum. The command acts on the absence of data.
    ReadQuorum,
    /// One of every majority, whatever R is. The command deletes data that has expired.
    EveryMajority,
}

/// Returns what a command needs, given the versions so far and the milliseconds since 1970.
pub fn evidence(words: &[Bytes], object: &Object, now: u64) -> Evidence {
    let Some(command) = command_of(words) else { return Evidence::Nothing };
    let arguments = words.get(2..).unwrap_or_default();
    let writes = command.access != Access::Read;
    if command.name == fence::NAME || overwrites(words) {
        return Evidence::Nothing;
    }
    if writes && object.has_expired(now) {
        return Evidence::EveryMajority;
    }
    if is_script(words) {
        return Evidence::ReadQuorum;
    }
    if only_adds(command.name, arguments) {
        return Evidence::Nothing;
    }
    let Some(kind) = object.kind(now) else { return Evidence::ReadQuorum };
    if kind == Kind::String && !writes && !["pfcount", hyperloglog::READ].contains(&command.name) {
        // Every version of a string is a whole value, unless its siblings count too.
        return Evidence::Nothing;
    }
    let is_missing = |member: &Bytes| object.value(&field(kind, member)).is_none();
    let lacks_member = match command.name {
        "hget" | "hexists" | "hstrlen" | "hsetnx" | "hincrby" | "hincrbyfloat" | "sismember"
        | "zscore" | "zrank" | "zrevrank" => arguments.first().is_some_and(is_missing),
        "hmget" | "hdel" | "smismember" | "srem" | "zmscore" | "zrem" | "geopos" | "geohash" => {
            arguments.iter().any(is_missing)
        }
        "geodist" => arguments.iter().take(2).any(is_missing),
        "zadd" | "zincrby" => {
            let pairs = arguments.iter().skip_while(|word| !is_score(word));
            pairs.skip(1).step_by(2).any(is_missing)
        }
        _ => false,
    };
    if lacks_member || object.is_fragment(kind) { Evidence::ReadQuorum } else { Evidence::OneHome }
}

/// Returns whether a command replaces the value and the expiry of its key, whatever they are.
pub fn overwrites(words: &[Bytes]) -> bool {
    match (command_of(words).map(|it| it.name), words) {
        (Some("setex" | "psetex" | "mset"), _) | (Some("set"), [_, _, _]) => true,
        (Some("set"), [_, _, _, option, _]) => Clock::OPTIONS.iter().any(|it| is(option, it.0)),
        _ => false,
    }
}

/// Returns whether a command may prolong the life of data that it does not write again.
pub fn renews(words: &[Bytes]) -> bool {
    let names = ["expire", "pexpire", "expireat", "pexpireat", "persist", "getex"];
    words.first().is_some_and(|first| names.iter().any(|name| is(first, name)))
        || is_writing_script(words)
}

/// Returns whether a command that finds no value writes one that it would not write otherwise.
pub(super) fn is_conditional(name: &str, words: &[Bytes]) -> bool {
    let has_option = |first, option| words.iter().skip(first).any(|word| is(word, option));
    match name {
        "setnx"
        | "append"
        | "setrange"
        | "setbit"
        | "bitfield"
        | "incrbyfloat"
        | "hsetnx"
        | "hincrbyfloat"
        | "zincrby"
        | "pfadd"
        | hyperloglog::MERGE => true,
        "set" => has_option(3, "nx"),
        "geoadd" => words.iter().skip(2).take(3).any(|word| is(word, "nx")),
        "restore" => !has_option(4, "replace"),
        "zadd" => words.iter().skip(2).take_while(|it| !is_score(it)).any(|it| !is(it, "ch")),
        _ => false,
    }
}

/// Returns whether a read returns elements that it does not name.
pub(super) fn lists_elements(name: &str) -> bool {
    matches!(name, "dump" | "lrange" | "smembers" | "hgetall" | "hkeys" | "hvals")
        || name == "dynamo.piece"
        || matches!(name, sources::DUMP_SMALL | sources::DUMP_MEMBERS)
        || name == geo::SEARCH
        || name.starts_with("zrange")
        || name.starts_with("zrevrange")
}

/// Returns whether a command adds the same elements whatever its key holds.
fn only_adds(name: &str, arguments: &[Bytes]) -> bool {
    match name {
        "sadd" | "hset" | "hmset" | "lpush" | "rpush" => true,
        "pfadd" | hyperloglog::MERGE => true,
        "zadd" => arguments.first().is_some_and(is_score),
        _ => false,
    }
}

fn is_score(word: &Bytes) -> bool {
    Score::parse(word).is_ok()
}
