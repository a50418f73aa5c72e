//! The description of a command: its arguments, its keys, and the function that executes it.

use bytes::Bytes;

use super::arguments::{Outcome, error, integer, is, keyword};
use super::steps::{Steps, Stop};
use crate::edit::Edit;
use crate::reply::Reply;

/// A command of Redis that reads or writes keys.
#[derive(Debug)]
pub struct Command {
    /// Its name in lower case.
    pub name: &'static str,
    /// The number of its words, with the name. A negative number is a minimum.
    pub arity: i8,
    /// What it does to its keys.
    pub access: Access,
    /// Which arguments are keys.
    pub keys: Keys,
    /// Which argument is the time for which it blocks. A negative index counts from the end, and 0
    /// stands for the option `BLOCK`.
    pub timeout: Option<i8>,
    /// The reason why only a serial edit can execute it, if there is one.
    serial_because: Option<&'static str>,
    pub(super) run: Run,
}

/// What a command does to its keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Access {
    /// It changes nothing.
    Read,
    /// It removes something, or changes an expiry.
    Write,
    /// It may need more memory.
    Grow,
}

/// The indexes of the keys among the words of a command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Keys {
    /// The first, the last and the step. A negative index counts from the end.
    Range(u8, i8, u8),
    /// The word with this index is the number of the keys that follow it.
    Counted(u8),
    /// A destination, the number of sources, and the sources.
    Stored,
    /// The first half of the words after `STREAMS`.
    Streams,
}

/// A function that gets the arguments after the key.
pub(super) type KeyFunction = fn(&mut Edit, &[Bytes]) -> Outcome;

/// A function that gets the arguments after the name.
pub(super) type PlanFunction = fn(&mut Steps, &[Bytes]) -> Result<Reply, Stop>;

#[derive(Clone, Copy, Debug)]
pub(super) enum Run {
    /// The command has one key.
    Key(KeyFunction),
    /// The command has at most one key, and its function gets all arguments after the name.
    Whole(KeyFunction),
    /// The command counts the keys for which this function returns true.
    Each(fn(&mut Edit) -> bool),
    /// The command consists of commands on single keys.
    Plan(PlanFunction),
}

impl Command {
    const fn new(name: &'static str, arity: i8, access: Access, keys: Keys, run: Run) -> Command {
        Command { name, arity, access, keys, timeout: None, serial_because: None, run }
    }

    pub(super) const fn key(name: &'static str, arity: i8, access: Access, f: KeyFunction) -> Self {
        Command::new(name, arity, access, Keys::Range(1, 1, 1), Run::Key(f))
    }

    /// Returns a command on one key whose function gets that key too, for its errors.
    pub(super) const fn keyed(
        name: &'static str,
        arity: i8,
        access: Access,
        function: KeyFunction,
    ) -> Command {
        Command::new(name, arity, access, Keys::Range(1, 1, 1), Run::Whole(function))
    }

    /// Returns a command whose key follows a subcommand.
    pub(super) const fn family(name: &'static str, access: Access, f: KeyFunction) -> Command {
        Command::new(name, -2, access, Keys::Range(2, 2, 1), Run::Whole(f))
    }

    pub(super) const fn each(name: &'static str, access: Access, f: fn(&mut Edit) -> bool) -> Self {
        Command::new(name, -2, access, Keys::Range(1, -1, 1), Run::Each(f))
    }

    pub(super) const fn plan(
        name: &'static str,
        arity: i8,
        access: Access,
        keys: Keys,
        plan: PlanFunction,
    ) -> Command {
        Command::new(name, arity, access, keys, Run::Plan(plan))
    }

    pub(super) const fn blocking(self, timeout: i8) -> Command {
        Command { timeout: Some(timeout), ..self }
    }

    pub(super) const fn serial(self, why: &'static str) -> Command {
        Command { serial_because: Some(why), ..self }
    }

    /// Fails if it needs a leader. The error says why.
    pub fn check_leaderless(&self) -> Result<(), Reply> {
        self.serial_because.map_or(Ok(()), |why| Err(needs_leader(&self.name.to_uppercase(), why)))
    }

    /// Iterates over the keys among its words. There are none if their number is invalid.
    pub fn keys_of<'a>(&self, words: &'a [Bytes]) -> impl Iterator<Item = &'a Bytes> + use<'a> {
        let counted = |at: usize| {
            let count = usize::try_from(integer(words.get(at)?).ok()?).ok()?;
            words.get(at + 1..)?.get(..count)
        };
        let (destination, keys, step) = match self.keys {
            Keys::Range(first, last, step) => {
                (None, words.get(usize::from(first)..=index(last, words)), step)
            }
            Keys::Counted(at) => (None, counted(at.into()), 1),
            Keys::Stored => (counted(2).and(words.get(1)), counted(2), 1),
            Keys::Streams => (None, words.get(1..).and_then(stream_keys), 1),
        };
        destination.into_iter().chain(keys.unwrap_or_default().iter().step_by(step.into()))
    }

    /// Returns its key, if it uses no other one. One request then executes it atomically.
    pub fn only_key<'a>(&self, words: &'a [Bytes]) -> Option<&'a Bytes> {
        let names_more = |word: &Bytes| ["by", "get", "store"].iter().any(|it| is(word, it));
        let stores = |word: &Bytes| is(word, "store") || is(word, "storedist");
        match (self.run, self.name) {
            (Run::Key(_), _) => words.get(1),
            (_, "move" | "copy") => None,
            (_, "sort" | "sort_ro") if words.iter().skip(2).any(names_more) => None,
            (_, "georadius" | "georadiusbymember") if words.iter().skip(5).any(stores) => None,
            _ => {
                let mut keys = self.keys_of(words);
                keys.next().filter(|first| keys.all(|key| key == *first))
            }
        }
    }
}

/// Returns the index of a word. A negative one counts from the end.
pub(super) fn index(at: i8, words: &[Bytes]) -> usize {
    usize::try_from(at).unwrap_or_else(|_| words.len().saturating_add_signed(at.into()))
}

/// Returns the error for something that a cluster without a leader lacks.
pub(super) fn needs_leader(what: &str, why: &str) -> Reply {
    error(format_args!(
        "{what} is not supported: {why}. A cluster that was founded without --leaderless has it."
    ))
}

/// Returns the keys among the arguments of `XREAD` or `XREADGROUP`.
fn stream_keys(mut arguments: &[Bytes]) -> Option<&[Bytes]> {
    loop {
        let (first, rest) = arguments.split_first()?;
        arguments = match keyword(first, &["block", "count", "streams", "group", "noack"]) {
            "streams" if rest.len().is_multiple_of(2) => return Some(&rest[..rest.len() / 2]),
            "block" | "count" => rest.get(1..)?,
            "group" => rest.get(2..)?,
            "noack" => rest,
            _ => return None,
        };
    }
}
