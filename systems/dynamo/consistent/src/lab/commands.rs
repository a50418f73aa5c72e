//! The commands that clients draw, as lines of words.

use bytes::Bytes;
use model::Random;
use simulator::timed::MILLIS;

use super::engine::is_script;
use crate::Action;

/// The keys with strings, and those with lists. They are few, so that clients contend.
const STRINGS: [&str; 3] = ["a", "b", "lock"];
const LISTS: [&str; 2] = ["p", "q"];

/// The milliseconds of a lease that outlasts every run and every jump of a clock.
pub const LONG_LEASE: &str = "3600000";

/// The milliseconds of the leases that end within a run.
const SHORT_LEASES: [&str; 3] = ["5", "40", "300"];

/// The length of a value that neither shares an allocation nor is packed with its key.
const WIDE_BYTES: usize = 300;

// In these forms, S is a key with a string, L a key with a list, K either, V a value that no other
// command has, and T a lease.
pub const READS: &[&str] = &[
    "get S",
    "get lock",
    "mget a b lock",
    "mget a b lock",
    "lrange L 0 -1",
    "exists K",
    "dbsize",
    "keys *",
    "scan 0 count 1000",
    "randomkey",
    "pttl K",
    "hget h x",
];
pub const WRITES: &[&str] = &[
    "set S V",
    "set S V nx px T",
    "append S V",
    "mset a V b V",
    "del K K",
    "rename S S",
    "rename L L",
    "renamenx L L",
    "copy S S replace",
    "copy L L",
    "move K 1",
    "pexpire K T",
    "persist K",
    "rpush L V",
    "rpush L V",
    "lpop L",
    "lmove L L left right",
    "toss S L V",
    "toss S L V",
];

/// The writes of a hash with one field, which ends with that.
pub const FIELD_WRITES: &[&str] =
    &["hsetex h fields 1 x V px T", "hsetex h fields 1 x V px T", "hpersist h fields 1 x", "del h"];

/// A pipeline on a hash with several fields that expire. All replicas must agree on it.
pub const FIELDS: &[&str] = &[
    "hsetex fields fields 2 S V L V px T",
    "hpexpire fields T gt fields 2 K K",
    "hset fields K V",
    "copy fields other replace",
    "hgetdel fields fields 1 K",
];

/// A pipeline whose effects depend on chance and on the time. The model lacks its commands, but all
/// replicas must agree on them. The last one gives each entry to at most one consumer.
pub const MIXTURE: &[&str] = &[
    "sadd set V S L",
    "spop set",
    "zincrby ranks 0.1 K",
    "hset hash K V",
    "xgroup create stream group 0 mkstream",
    "xadd stream * field V",
    "xautoclaim stream group L 20 0 count 1",
    "xreadgroup group group L count 1 streams stream >",
];

/// A pipeline that takes an eighth of a cache.
pub const FILLER: &[&str] = &["setrange V 32000 x", "pexpire V T"];

/// A batch for a node whose disk is nearly full. Its last command finds that no key was created.
pub const REFUSED: &[&[&str]] =
    &[&["set refused V", "exists refused"], &["toss refused denied V", "exists refused denied"]];

/// Returns the nanoseconds of the short lease with which a command ends, if it has one.
pub fn short_lease(line: &str) -> Option<u64> {
    let (_, lease) = line.rsplit_once(' ')?;
    if SHORT_LEASES.contains(&lease) { Some(lease.parse::<u64>().ok()? * MILLIS) } else { None }
}

/// Draws the words of commands.
pub struct Vocabulary<'a> {
    pub random: &'a mut Random,
    /// The value of this operation.
    pub value: u64,
    pub has_short_leases: bool,
}

impl Vocabulary<'_> {
    /// Returns one of these forms, with its letters replaced.
    pub fn draw(&mut self, forms: &[&str]) -> String {
        let form = self.pick(forms);
        Vec::from_iter(form.split(' ').map(|word| self.replace(word))).join(" ")
    }

    fn replace(&mut self, word: &str) -> String {
        match word {
            "S" => self.pick(&STRINGS).into(),
            "L" => self.pick(&LISTS).into(),
            "K" => self.draw(&["S", "L"]),
            "V" => format!("v{}", self.value),
            "W" => format!("w{:0WIDE_BYTES$}", self.value),
            "T" if self.has_short_leases && self.random.chance(2, 3) => {
                self.pick(&SHORT_LEASES).into()
            }
            "T" => LONG_LEASE.into(),
            _ => word.into(),
        }
    }

    fn pick<'w>(&mut self, words: &[&'w str]) -> &'w str {
        words[self.random.below(words.len() as u64) as usize]
    }
}

/// Returns the name of a command.
pub fn name(line: &str) -> &str {
    line.split_once(' ').map_or(line, |(name, _)| name)
}

/// Returns whether a command may change a key.
pub fn is_write(line: &str) -> bool {
    name(line) != "watch" && !READS.iter().any(|form| name(form) == name(line))
}

/// Returns the action that a connection makes of a command.
pub fn action(line: &str) -> Action {
    let mut words = Vec::from_iter(line.split(' ').map(|word| Bytes::from(word.to_owned())));
    match name(line) {
        "watch" => Action::Version(words.swap_remove(1)),
        name if is_script(name) => Action::Script(words, Bytes::new()),
        _ => Action::Command(words),
    }
}
