//! The syntax and the replies of `RENAME`, `RENAMENX`, `MOVE` and `COPY`. A mode only transfers the
//! value: in steps without a leader, and in constant time with one.

use bytes::Bytes;

use super::arguments::{error, integer, keyword, syntax_error};
use crate::reply::Reply;

/// The number of databases, as in Redis' default configuration.
pub const DATABASES: u8 = 16;

/// A valid command that gives the value and the expiry of one key to another.
#[derive(Clone, Copy, Debug)]
pub struct Relocation<'a> {
    /// Its command.
    pub verb: Verb,
    /// The key that it reads, in the database of its connection.
    pub source: &'a Bytes,
    /// The database of the key that it writes.
    pub database: u8,
    /// The key that it writes.
    pub target: &'a Bytes,
    /// Whether it writes a target that exists.
    pub replaces: bool,
    /// Whether both keys are the same, so that it writes nothing.
    pub is_to_itself: bool,
}

/// The command of a [`Relocation`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verb {
    /// `RENAME`.
    Rename,
    /// `RENAMENX`.
    RenameNx,
    /// `MOVE`.
    Move,
    /// `COPY`, which alone keeps its source.
    Copy,
}

/// Parses the number of a database.
pub fn database(text: &[u8]) -> Result<u8, Reply> {
    let number = u8::try_from(integer(text)?).ok().filter(|number| *number < DATABASES);
    number.ok_or_else(|| error("DB index is out of range"))
}

impl Verb {
    /// Returns the command with a name in lower case, if it is one of these.
    pub fn named(name: &str) -> Option<Verb> {
        match name {
            "rename" => Some(Verb::Rename),
            "renamenx" => Some(Verb::RenameNx),
            "move" => Some(Verb::Move),
            "copy" => Some(Verb::Copy),
            _ => None,
        }
    }
}

impl<'a> Relocation<'a> {
    /// Parses the arguments of a command that runs in the database `from`.
    pub fn parse(verb: Verb, from: u8, arguments: &'a [Bytes]) -> Result<Relocation<'a>, Reply> {
        let [source, second, options @ ..] = arguments else { return Err(syntax_error()) };
        let target = if verb == Verb::Move { source } else { second };
        let mut to = if verb == Verb::Move { database(second)? } else { from };
        let mut replaces = verb == Verb::Rename;
        let mut options = options.iter();
        while let Some(option) = options.next() {
            match keyword(option, &["replace", "db"]) {
                "replace" => replaces = true,
                "db" => to = database(options.next().ok_or_else(syntax_error)?)?,
                _ => return Err(syntax_error()),
            }
        }
        let is_to_itself = from == to && source == target;
        if is_to_itself && matches!(verb, Verb::Move | Verb::Copy) {
            return Err(error("source and destination objects are the same"));
        }
        Ok(Relocation { verb, source, database: to, target, replaces, is_to_itself })
    }

    /// Returns its reply if the source is missing.
    pub fn reply_without_source(&self) -> Reply {
        match self.verb {
            Verb::Rename | Verb::RenameNx => error("no such key"),
            Verb::Move | Verb::Copy => false.into(),
        }
    }

    /// Returns its reply if the source exists, given whether the target was written.
    pub fn reply(&self, is_written: bool) -> Reply {
        if self.verb == Verb::Rename { Reply::ok() } else { is_written.into() }
    }
}
