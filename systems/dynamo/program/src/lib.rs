//! The port for Redis' clients, and the commands of `synod-dynamo`. This crate turns bytes into
//! calls and back. Every decision is in the crates `dynamo`, `dynamo-consistent` and
//! `dynamo-types`.

mod backup;
mod client;
mod consistent;
mod databases;
mod disk;
mod drill;
mod flags;
mod follow;
mod members;
mod modes;
mod redis;
mod ring;
mod system;
mod transactions;

use std::process::ExitCode;

use clap::{FromArgMatches, Subcommand};
use commands::backup::{Feed, Replay};
use commands::failure::Failure;
use commands::system::OwnCommand;

#[doc(hidden)]
pub use backup::replay;
pub use redis::fuzzing;

/// The commands that only this system has.
#[derive(Subcommand)]
enum Command {
    /// Save all keys of a running cluster to a file
    Backup(backup::Backup),
    /// Write the keys of a backup into a running cluster
    Restore(backup::Restore),
    /// Copy a running Redis into a consistent cluster, and keep up with its writes
    Follow(follow::Follow),
    /// Stop the writes at the Redis that a cluster follows, and let the cluster take them
    TakeOver(follow::TakeOver),
}

impl OwnCommand for Command {
    const REPLAY: Option<Replay> = Some(backup::replay);

    fn run(self) -> Result<(), Failure> {
        match self {
            Command::Backup(backup) => backup.run(),
            Command::Restore(restore) => restore.run(),
            Command::Follow(follow) => follow.run(),
            Command::TakeOver(take_over) => take_over.run(),
        }
    }

    fn into_feed(self) -> Result<Box<dyn Feed>, Failure> {
        let Command::Backup(backup) = self else { unreachable!("Only `backup` has a feed.") };
        backup.into_feed()
    }
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    commands::system::main_with_modes::<flags::Dynamo, consistent::Consistent, Command>()
}

/// Returns the feed of a `backup` command with these arguments, for tests.
///
/// # Errors
/// Fails if they do not suit a continuous backup.
#[doc(hidden)]
pub fn open_feed(arguments: &[&str]) -> Result<Box<dyn Feed>, Failure> {
    let program = Command::augment_subcommands(clap::Command::default().no_binary_name(true));
    let command = Command::from_arg_matches(&program.get_matches_from(arguments));
    command.map_err(|why| Failure::new(why.to_string()))?.into_feed()
}
