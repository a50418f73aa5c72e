//! The commands that a leaderless node refuses, because their results would be wrong.
//!
//! Other clients can act between the steps of a command on several keys, even if nothing fails. And
//! while nodes disagree on who is reachable, a key has two coordinators, which each decide alone.

use alloc::format;

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::{Command, is};

/// These treat each key by itself, so their steps are what a client would send one by one.
const KEY_BY_KEY: [&str; 5] = ["mget", "exists", "touch", "del", "unlink"];

/// The reason for a refusal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Hazard {
    /// A command that changes or combines several keys, such as `RENAME`.
    SeveralKeys,
    /// A transaction whose commands do not all name one key.
    Transaction,
    /// A write that depends on the old value, or returns it, such as `SET NX`.
    Condition,
    /// A command that takes an element or a value, such as `LPOP`.
    Pop,
    /// An increment that merges as a new value, such as `ZINCRBY`.
    Increment,
    /// A write of a script, which can depend on what the script has read.
    Script,
}

impl Hazard {
    /// Returns the hazard of a command, if it has one.
    pub fn of(command: &Command, words: &[Bytes]) -> Option<Hazard> {
        let has_any = |first: usize, options: &[&str]| {
            words.iter().skip(first).any(|word| is_any(word, options))
        };
        match command.name {
            "set" if has_any(3, &["nx", "xx", "get"]) => Some(Hazard::Condition),
            "setnx" | "msetnx" | "hsetnx" | "renamenx" | "getset" | "lpushx" | "rpushx" => {
                Some(Hazard::Condition)
            }
            "expire" | "pexpire" | "expireat" | "pexpireat"
                if has_any(3, &["nx", "xx", "gt", "lt"]) =>
            {
                Some(Hazard::Condition)
            }
            "restore" if !has_any(4, &["replace"]) => Some(Hazard::Condition),
            "zadd" | "geoadd" => Hazard::of_scores(words),
            "lpop" | "rpop" | "blpop" | "brpop" | "lmpop" | "blmpop" | "lmove" | "blmove"
            | "rpoplpush" | "brpoplpush" | "spop" | "zpopmin" | "zpopmax" | "bzpopmin"
            | "bzpopmax" | "zmpop" | "bzmpop" | "getdel" => Some(Hazard::Pop),
            "incrbyfloat" | "hincrbyfloat" | "zincrby" => Some(Hazard::Increment),
            "bitfield" if has_any(2, &["incrby"]) => Some(Hazard::Increment),
            _ if has_several_keys(command, words) => Some(Hazard::SeveralKeys),
            _ => None,
        }
    }

    /// Returns the error for a client. `CROSSSLOT` is the code of Redis Cluster for several keys.
    pub fn error(self) -> Reply {
        let refusal = match self {
            Hazard::SeveralKeys => {
                "CROSSSLOT A leaderless cluster cannot change or combine several keys atomically. \
                 Use one key at a time"
            }
            Hazard::Transaction => {
                "CROSSSLOT A leaderless cluster runs a transaction only if all its commands name \
                 the same key, and none is DYNAMO.GET, DYNAMO.PUT or a SORT with BY or GET. Send \
                 a pipeline without MULTI"
            }
            Hazard::Condition => {
                "ERR A leaderless cluster has no conditional writes, because two clients could \
                 both succeed. Write without a condition"
            }
            Hazard::Pop => {
                "ERR A leaderless cluster has no pops, because two clients could get the same \
                 element. Read and remove it with two commands"
            }
            Hazard::Increment => {
                "ERR A leaderless cluster could lose this increment. Use INCRBY or HINCRBY"
            }
            Hazard::Script => {
                "ERR A leaderless cluster lets no script write, because two scripts could act on \
                 the same value. Send the write as a command"
            }
        };
        Reply::Error(format!(
            "{refusal}, or use a cluster that was founded without --leaderless. Nothing has \
             changed."
        ))
    }

    /// Returns the hazard of `ZADD` or `GEOADD`, whose options precede their first number.
    fn of_scores(words: &[Bytes]) -> Option<Hazard> {
        match words.iter().skip(2).find(|word| !is(word, "ch"))? {
            word if is(word, "incr") => Some(Hazard::Increment),
            word if is_any(word, &["nx", "xx", "gt", "lt"]) => Some(Hazard::Condition),
            _ => None,
        }
    }
}

/// Returns whether a command needs several keys at once. One without a key has an error of its own.
fn has_several_keys(command: &Command, words: &[Bytes]) -> bool {
    if command.only_key(words).is_some() || KEY_BY_KEY.contains(&command.name) {
        return false;
    }
    if matches!(command.name, "sort" | "sort_ro") {
        // `BY` and `GET` read other keys only through a pattern.
        return words.iter().skip(2).any(|word| is(word, "store") || word.contains(&b'*'));
    }
    command.keys_of(words).next().is_some()
}

fn is_any(word: &[u8], options: &[&str]) -> bool {
    options.iter().any(|option| is(word, option))
}
