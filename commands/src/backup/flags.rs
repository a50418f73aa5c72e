//! The arguments that `backup` and `restore` have in every system.

use std::io;
use std::path::PathBuf;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, value_parser};

use super::stop::check_interrupt;
use super::summary::Summary;
use crate::failure::Failure;
use crate::file;

/// The arguments of every `backup`.
#[derive(Args)]
pub struct BackupFlags {
    /// The backup to write. It is private, and gets this name only when it is whole
    pub file: PathBuf,
    /// Replace an earlier backup with this name, which is then lost
    #[arg(long)]
    pub replace: bool,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
}

/// The arguments of every `restore`.
#[derive(Args)]
pub struct RestoreFlags {
    /// The file that `backup` has written, or - for standard input
    pub file: PathBuf,
    /// Only verify the backup, and say what it has. This needs no cluster
    #[arg(long)]
    pub check: bool,
    /// Print the result as JSON
    #[arg(long)]
    pub json: bool,
}

/// The flag of a `backup` that can read the directory of one node. Its field must come before that
/// of `--endpoints`, because each field takes its values out of the matches.
pub struct DataFlag {
    /// The directory to read instead of a cluster.
    pub data: Option<PathBuf>,
}

impl Args for DataFlag {
    fn augment_args(command: Command) -> Command {
        let help = "Read the data directory of a node that is stopped or has lost its majority, \
                    instead of a cluster. It does not change, but a temporary copy needs room \
                    beside the backup";
        let flag = Arg::new("data").long("data").value_name("DIR").help(help);
        command.arg(flag.value_parser(value_parser!(PathBuf)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        DataFlag::augment_args(command)
    }
}

impl FromArgMatches for DataFlag {
    fn from_arg_matches(matches: &ArgMatches) -> Result<DataFlag, clap::Error> {
        let data = matches.get_one::<PathBuf>("data").cloned();
        // `conflicts_with` would also refuse a variable, which a shell sets for all commands.
        let names_endpoints = matches.ids().any(|id| id.as_str() == "endpoints")
            && matches.value_source("endpoints") == Some(ValueSource::CommandLine);
        if data.is_some() && names_endpoints {
            let why = "--data cannot be used with --endpoints. Save a directory or a cluster";
            return Err(clap::Error::raw(ErrorKind::ArgumentConflict, why));
        }
        Ok(DataFlag { data })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = DataFlag::from_arg_matches(matches)?;
        Ok(())
    }
}

impl DataFlag {
    /// Adds the advice to use this flag to the error of a backup from a cluster.
    pub fn suggest(why: io::Error) -> io::Error {
        if check_interrupt().is_err() {
            return why;
        }
        io::Error::other(format!("{why}. Without a majority, --data saves a node's directory"))
    }
}

impl BackupFlags {
    /// Runs a function that writes the backup of a system atomically, and prints the result.
    ///
    /// # Errors
    /// Fails if the file is standard output, or if the function fails.
    pub fn run(
        &self,
        system: &str,
        write: impl FnOnce() -> io::Result<Summary>,
    ) -> Result<(), Failure> {
        if file::is_standard_input(&self.file) {
            return Err(Failure::new("a backup cannot go to standard output. Name a file"));
        }
        match check_interrupt().and_then(|()| write()) {
            Ok(summary) => summary.print(system, &self.file, self.json),
            Err(why) => Err(Failure::new(format!("cannot save {}: {why}", self.file.display()))),
        }
    }
}
