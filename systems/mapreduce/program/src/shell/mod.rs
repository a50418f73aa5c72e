//! `hadoop fs`: Hadoop's commands for files, on GFS and on local directories.

mod changing;
mod copying;
mod files;
mod listing;
mod reading;
mod session;

use std::cell::Cell;
use std::io;

use commands::failure::{Failure, VIOLATION};

use crate::storage::{DefaultFs, Storage};
use session::Session;

/// Hadoop's exit code for wrong arguments. Scripts take 1 from `-test` for an answer.
pub const USAGE_ERROR: u8 = 255;

type Action = fn(&Session) -> io::Result<()>;

/// The commands, each with its usage. That defines the options, and the least number of operands.
const COMMANDS: &[(&str, Action)] = &[
    ("-appendToFile LOCAL... FILE", copying::append_to_file),
    ("-cat [-ignoreCrc] FILE...", reading::cat),
    ("-chgrp [-R] GROUP PATH...", changing::chgrp),
    ("-chmod [-R] MODE PATH...", changing::chmod),
    ("-chown [-R] OWNER:GROUP PATH...", changing::chown),
    ("-count [-h] PATH...", listing::count),
    ("-cp [-f] [-d] PATH... PATH", copying::cp),
    ("-du [-s] [-h] [PATH...]", listing::du),
    ("-get [-f] [-ignoreCrc] PATH... [LOCAL]", copying::get),
    ("-getmerge [-nl] [-skip-empty-file] PATH... LOCAL", copying::getmerge),
    ("-head FILE", reading::head),
    ("-ls [-C] [-d] [-h] [-R] [-t] [-S] [-r] [PATH...]", listing::ls),
    ("-mkdir [-p] PATH...", changing::mkdir),
    ("-moveFromLocal [-f] [-d] LOCAL... PATH", copying::move_from_local),
    ("-mv PATH... PATH", copying::mv),
    ("-put [-f] [-d] LOCAL... [PATH]", copying::put),
    ("-rm [-f] [-r] [-R] [-skipTrash] PATH...", changing::rm),
    ("-rmdir [--ignore-fail-on-non-empty] PATH...", changing::rmdir),
    ("-stat [FORMAT] PATH...", listing::stat),
    ("-tail FILE", reading::tail),
    ("-test [-d] [-e] [-f] [-s] [-z] PATH", listing::test),
    ("-text [-ignoreCrc] FILE...", reading::text),
    ("-touchz PATH...", changing::touchz),
];

/// Other names of commands, each with the option that it implies.
const ALIASES: &[(&str, &str, Option<&str>)] = &[
    ("-copyFromLocal", "-put", None),
    ("-copyToLocal", "-get", None),
    ("-dus", "-du", Some("s")),
    ("-lsr", "-ls", Some("R")),
    ("-rmr", "-rm", Some("r")),
];

/// A command with valid arguments.
pub struct Call {
    action: Action,
    name: String,
    options: Vec<String>,
    pub operands: Vec<String>,
    pub replication: Option<u8>,
}

impl Call {
    /// Parses a command and what follows it.
    pub fn parse(words: &[String]) -> Result<Call, String> {
        let (given, mut rest) = words.split_first().ok_or_else(usage)?;
        let alias = ALIASES.iter().find(|(alias, ..)| alias == given);
        let (name, implied) = alias.map_or((&**given, None), |it| (it.1, it.2));
        let known = COMMANDS.iter().find(|(usage, _)| usage.split(' ').next() == Some(name));
        let (usage, action) = known.ok_or_else(|| format!("{given} is unknown. {}", usage()))?;
        let mut options = Vec::from_iter(implied.map(String::from));
        while let [option, others @ ..] = rest
            && option.starts_with('-')
            && option != "-"
        {
            rest = others;
            if option == "--" {
                break;
            }
            if !usage.contains(&format!("[{option}]")) {
                return Err(format!("{option} is not supported. Usage: hadoop fs {usage}"));
            }
            options.push(option[1..].into());
        }
        let least = usage.split(' ').skip(1).filter(|word| !word.starts_with('[')).count();
        if rest.len() < least || (rest.len() > least && !usage.contains("...")) {
            return Err(format!("the number of paths is wrong. Usage: hadoop fs {usage}"));
        }
        Ok(Call {
            action: *action,
            name: given[1..].into(),
            options,
            operands: rest.into(),
            replication: None,
        })
    }

    pub fn run(self, storage: Storage, default_fs: DefaultFs) -> Result<(), Failure> {
        let Call { action, name, options, operands, replication } = self;
        let session = Session {
            storage,
            default_fs,
            replication,
            name,
            options,
            operands,
            has_failed: Cell::new(false),
        };
        session.report(action(&session));
        if session.has_failed.get() { Err(Failure::verdict(VIOLATION)) } else { Ok(()) }
    }
}

/// Returns the list of commands.
pub fn usage() -> String {
    let lines = COMMANDS.iter().map(|(usage, _)| format!("\n  {usage}"));
    format!("hadoop fs has these commands:{}", String::from_iter(lines))
}
