//! Finds a command by its name.

use bytes::Bytes;

use super::arguments::is;
use super::command::{Access, Command};
use super::{
    algebra, bits, claims, expiring_fields, fence, geo, hashes, hyperloglog, keys, lists, queues,
    restore, scripts, sets, sort, sorted_sets, sources, streams, strings, subsequence, transfers,
    usage,
};
use crate::entry::Kind;

/// A group of commands in Redis' manual.
#[derive(Clone, Copy)]
enum Group {
    String,
    Generic,
    Hash,
    List,
    Set,
    SortedSet,
    Stream,
    HyperLogLog,
    Geo,
    Bitmap,
    Server,
}

/// The commands with their groups. The search is linear, so the most frequent ones come first.
const GROUPS: &[(Group, &[Command])] = &[
    (Group::String, strings::COMMANDS),
    (Group::Generic, keys::COMMANDS),
    (Group::Hash, hashes::COMMANDS),
    (Group::List, lists::COMMANDS),
    (Group::Set, sets::COMMANDS),
    (Group::SortedSet, sorted_sets::COMMANDS),
    (Group::String, transfers::STRINGS),
    (Group::List, queues::LISTS),
    (Group::SortedSet, queues::SORTED_SETS),
    (Group::Set, algebra::SETS),
    (Group::SortedSet, algebra::SORTED_SETS),
    (Group::Stream, streams::COMMANDS),
    (Group::HyperLogLog, hyperloglog::COMMANDS),
    (Group::Geo, geo::COMMANDS),
    (Group::Bitmap, bits::COMMANDS),
    (Group::Hash, expiring_fields::COMMANDS),
    (Group::Generic, transfers::KEYS),
    (Group::Generic, restore::COMMANDS),
    (Group::Generic, sort::COMMANDS),
    (Group::String, subsequence::COMMANDS),
    (Group::Server, usage::COMMANDS),
];

/// The commands that only plans use.
const INTERNAL: &[&[Command]] = &[
    sorted_sets::INTERNAL,
    fence::INTERNAL,
    sources::INTERNAL,
    claims::INTERNAL,
    scripts::INTERNAL,
    streams::INTERNAL,
    geo::INTERNAL,
    hyperloglog::INTERNAL,
    restore::INTERNAL,
];

/// Iterates over the commands that clients can send, each with the name of its group.
pub fn all() -> impl Iterator<Item = (&'static str, &'static Command)> {
    GROUPS.iter().flat_map(|(group, commands)| commands.iter().map(|it| (group.name(), it)))
}

/// Returns the command that clients send with this name, in any case.
pub fn find(name: &[u8]) -> Option<&'static Command> {
    GROUPS.iter().find_map(|(_, commands)| commands.iter().find(|it| is(name, it.name)))
}

/// Returns whether a command may change its key.
pub fn writes(arguments: &[Bytes]) -> bool {
    command_of(arguments).is_some_and(|command| command.access != Access::Read)
}

/// Returns whether a command may need more memory.
pub fn grows(arguments: &[Bytes]) -> bool {
    command_of(arguments).is_some_and(|command| match (command.name, arguments.get(1)) {
        ("xgroup", Some(subcommand)) => {
            is(subcommand, "create") || is(subcommand, "createconsumer")
        }
        _ => command.access == Access::Grow,
    })
}

/// Returns the type that a client's command creates. `None` means that it may be any type.
pub fn created_kind(name: &[u8]) -> Option<Kind> {
    let (group, _) = GROUPS.iter().find(|(_, all)| all.iter().any(|it| is(name, it.name)))?;
    match group {
        Group::String | Group::Bitmap => Some(Kind::String),
        Group::Hash => Some(Kind::Hash),
        Group::List => Some(Kind::List),
        Group::Set => Some(Kind::Set),
        Group::SortedSet => Some(Kind::SortedSet),
        Group::Generic | Group::Stream | Group::HyperLogLog | Group::Geo | Group::Server => None,
    }
}

/// Returns the command that these words name, which may be one that only plans use.
pub(super) fn command_of(words: &[Bytes]) -> Option<&'static Command> {
    let name = words.first()?;
    find(name).or_else(|| INTERNAL.iter().copied().flatten().find(|it| is(name, it.name)))
}

impl Group {
    fn name(self) -> &'static str {
        match self {
            Group::String => "string",
            Group::Generic => "generic",
            Group::Hash => "hash",
            Group::List => "list",
            Group::Set => "set",
            Group::SortedSet => "sorted-set",
            Group::Stream => "stream",
            Group::HyperLogLog => "hyperloglog",
            Group::Geo => "geo",
            Group::Bitmap => "bitmap",
            Group::Server => "server",
        }
    }
}
