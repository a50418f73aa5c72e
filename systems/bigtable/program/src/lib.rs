//! A tablet server with its connections to clients, GFS and the lock service, and the commands of
//! `synod-bigtable`. Every decision about rows and tablets is in the crate `bigtable`.

mod backup;
mod budget;
mod client;
mod console;
mod departures;
mod flags;
mod front;
pub mod fuzzing;
mod jobs;
mod login;
mod operator;
mod surroundings;
mod system;

use std::process::ExitCode;

use commands::failure::Failure;
use commands::system::OwnCommand;

use operator::commands::{Compact, Move, Split, Tablets};

/// The commands that only this system has.
#[derive(clap::Subcommand)]
enum Command {
    /// List the tablets, with their servers and sizes
    Tablets(Tablets),
    /// Split a tablet at a row
    Split(Split),
    /// Move a tablet to another server
    Move(Move),
    /// Give all tablets of a table a major compaction, which frees the space of deleted cells
    Compact(Compact),
    /// Save the tables of a running cluster to a file
    Backup(backup::Backup),
    /// Create the tables of a backup in a running cluster
    Restore(backup::Restore),
}

impl OwnCommand for Command {
    fn run(self) -> Result<(), Failure> {
        match self {
            Command::Tablets(command) => command.run(),
            Command::Split(command) => command.run(),
            Command::Move(command) => command.run(),
            Command::Compact(command) => command.run(),
            Command::Backup(command) => command.run(),
            Command::Restore(command) => command.run(),
        }
    }
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    #[cfg(feature = "lab")]
    commands::lab::built_in::STORIES.register(&[
        ("bigtable-fence/recovery", include_str!("../../stories/recovery.story")),
        ("bigtable-fence/fence", include_str!("../../stories/fence.story")),
        ("bigtable-fence/no-fence", include_str!("../../stories/no-fence.story")),
    ]);
    let code = commands::system::main_with::<flags::Bigtable, Command>();
    // The platform takes a node that its jobs have stopped for one that an operator has stopped.
    match jobs::reason_for_stop() {
        Some(reason) => commands::program::finish(Err(Failure::damaged(reason)), false),
        None => code,
    }
}
