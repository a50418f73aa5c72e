//! Bounds for the time of a command, so that a node can keep long ones off its event loop.
//!
//! The unit is a byte of [`Object::memory`]. A megabyte of those takes about a millisecond.

use bytes::Bytes;

use super::arguments::{integer, is};
use super::command::Command;
use crate::compact::Compact;
use crate::object::{Object, VERSION_BYTES};

/// The usual memory of an element.
const ELEMENT: usize = 256;

/// What a command costs in each of its keys, besides the size of its words.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cost {
    /// At most this much, and a search in the key.
    Bounded(usize),
    /// It may free the key.
    Release,
    /// It may go through all but so many elements of the key.
    AllBut(usize),
    /// It may pad a string to this length.
    Padding(usize),
}

const SEARCH: Cost = Cost::Bounded(0);
const WHOLE: Cost = Cost::AllBut(0);

impl Command {
    /// Returns what it costs with these words. A command that is not listed may cost its whole key.
    pub fn cost(&self, words: &[Bytes]) -> Cost {
        let number = |index: usize| integer(words.get(index)?).ok();
        let option = |name| number(words.iter().rposition(|word| is(word, name))? + 1);
        let first = |index| if words.len() > index { elements(number(index)) } else { SEARCH };
        match self.name {
            "get" | "mget" | "strlen" | "getrange" | "substr" | "getbit" | "bitfield_ro"
            | "incr" | "decr" | "incrby" | "decrby" | "incrbyfloat" | "setnx" | "msetnx"
            | "getset" | "getdel" | "getex" | "append" | "exists" | "touch" | "type" | "ttl"
            | "pttl" | "expiretime" | "pexpiretime" | "persist" | "hset" | "hmset" | "hsetnx"
            | "hget" | "hmget" | "hdel" | "hlen" | "hexists" | "hstrlen" | "hincrby"
            | "hincrbyfloat" | "lpush" | "rpush" | "lpushx" | "rpushx" | "llen" | "lindex"
            | "lset" | "blpop" | "brpop" | "lmove" | "blmove" | "rpoplpush" | "brpoplpush"
            | "sadd" | "srem" | "scard" | "sismember" | "smismember" | "smove" | "zadd"
            | "zincrby" | "zrem" | "zcard" | "zscore" | "zmscore" | "zrank" | "zrevrank"
            | "zcount" | "zlexcount" | "bzpopmin" | "bzpopmax" | "geoadd" | "geopos"
            | "geodist" | "geohash" | "pfadd" | "pfcount" | "pfmerge" | "xsetid" | "xclaim"
            | "xlen" | "xack" | "xdel" => SEARCH,
            "hexpire" | "hpexpire" | "hexpireat" | "hpexpireat" | "httl" | "hpttl"
            | "hexpiretime" | "hpexpiretime" | "hpersist" | "hgetdel" | "hgetex" | "hsetex" => {
                SEARCH
            }
            "expire" | "pexpire" if number(2).is_some_and(|time| time > 0) => SEARCH,
            "set" | "setex" | "psetex" | "mset" | "del" | "unlink" | "expire" | "pexpire"
            | "expireat" | "pexpireat" => Cost::Release,
            "lpop" | "rpop" | "spop" | "zpopmin" | "zpopmax" | "srandmember" | "hrandfield"
            | "zrandmember" => first(2),
            "lmpop" | "blmpop" | "zmpop" | "bzmpop" | "hscan" | "sscan" | "zscan" => {
                elements(option("count").or(Some(0)))
            }
            // A blocked reader begins with this.
            "xinfo" if words.len() == 3 && is(&words[1], "stream") => SEARCH,
            "xrange" | "xrevrange" | "xread" | "xreadgroup" => match option("count") {
                Some(count @ 1..) => elements(Some(count)),
                _ => WHOLE,
            },
            "xadd" if !words.iter().any(|it| is(it, "maxlen") || is(it, "minid")) => SEARCH,
            "xadd" | "xtrim" => kept(max_length(words)),
            "ltrim" if number(2) == Some(0) || number(3) == Some(-1) => {
                kept(span(number(2), number(3)))
            }
            "lrange" | "zrevrange" => elements(span(number(2), number(3))),
            "zrange" if !words.iter().any(|it| is(it, "byscore") || is(it, "bylex")) => {
                elements(span(number(2), number(3)))
            }
            "zrange" | "zrangebyscore" | "zrevrangebyscore" | "zrangebylex" | "zrevrangebylex" => {
                limit(words)
            }
            "setrange" => padding(number(2)),
            "setbit" => padding(number(2).map(|bit| bit / 8)),
            "bitfield" => padding(last_byte(words)),
            _ => WHOLE,
        }
    }
}

impl Cost {
    /// Returns its bound, given the key if that exists.
    pub fn in_key(self, object: Option<&Object>) -> usize {
        self.given(object.map_or(0, Object::memory), object.map_or(0, Object::field_count))
    }

    /// Returns its bound, given a compact key. An element takes as long as one of an object.
    pub fn in_compact(self, value: &Compact) -> usize {
        let fields = value.field_count();
        self.given(value.bytes() + fields * (ELEMENT - VERSION_BYTES), fields)
    }

    fn given(self, memory: usize, fields: usize) -> usize {
        match self {
            Cost::Bounded(bound) => bound,
            Cost::Release | WHOLE => memory,
            Cost::AllBut(kept) => fields.saturating_sub(kept).saturating_mul(ELEMENT),
            Cost::Padding(length) => length.saturating_sub(memory),
        }
    }
}

/// Returns the cost of a number of elements, or of the whole key if the number is not known.
fn elements(count: Option<i64>) -> Cost {
    let Some(count) = count else { return WHOLE };
    let count = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
    Cost::Bounded(count.saturating_mul(ELEMENT))
}

fn kept(count: Option<i64>) -> Cost {
    Cost::AllBut(count.and_then(|it| it.try_into().ok()).unwrap_or(0))
}

fn padding(length: Option<i64>) -> Cost {
    Cost::Padding(length.and_then(|it| it.try_into().ok()).unwrap_or(0))
}

/// Returns the number of indexes in a range, if both count from the same end.
fn span(start: Option<i64>, stop: Option<i64>) -> Option<i64> {
    let (start, stop) = (start?, stop?);
    ((start < 0) == (stop < 0)).then(|| (stop - start).saturating_add(1).max(0))
}

/// Returns the cost of a range that may have `LIMIT offset count`.
fn limit(words: &[Bytes]) -> Cost {
    let option = words.windows(3).skip(4).rfind(|it| is(&it[0], "limit"));
    elements(option.and_then(|it| integer(&it[2]).ok()).filter(|count| *count >= 0))
}

/// Returns the number after `MAXLEN`, unless a word may be `MINID`.
fn max_length(words: &[Bytes]) -> Option<i64> {
    if words.iter().any(|word| is(word, "minid")) {
        return None;
    }
    let rest = words.iter().skip(2).skip_while(|word| !is(word, "maxlen"));
    rest.take(3).find_map(|word| integer(word).ok())
}

/// Returns a bound for the last byte that the offsets of a `BITFIELD` reach.
fn last_byte(words: &[Bytes]) -> Option<i64> {
    let writes = words.windows(3).filter(|it| is(&it[0], "set") || is(&it[0], "incrby"));
    let byte = |operation: &[Bytes]| match operation[2].strip_prefix(b"#") {
        Some(index) => integer(index).ok()?.checked_mul(integer(operation[1].get(1..)?).ok()?),
        None => integer(&operation[2]).ok(),
    };
    writes.filter_map(byte).max().map(|bit| bit / 8)
}
