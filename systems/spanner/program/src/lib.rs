//! The port for PostgreSQL's clients, and the commands of `synod-spanner`. This crate turns bytes
//! into the calls of a session, and joins the SQL of `spanner-sql` to the ranges of `spanner`.

mod access;
mod backup;
mod client;
mod connection;
mod console;
mod disk;
mod drill;
mod flags;
mod front;
pub mod fuzzing;
mod machine_time;
mod map;
mod peer_port;
mod private_file;
pub mod protocol;
mod questions;
mod quorums;
pub mod scram;
mod sessions;
mod system;
mod temporary_files;
mod users;

use std::process::ExitCode;

#[doc(hidden)]
pub use backup::feed_of;
pub use backup::replay::replay;
pub use backup::steps::{Failed, Outcome, Step};
use commands::backup::{Feed, Replay};
use commands::failure::Failure;
use commands::system::{OwnCommand, main_with};

/// The commands that only this system has.
#[derive(clap::Subcommand)]
enum Command {
    /// Save the whole database, as of one timestamp
    Backup(backup::Backup),
    /// Load a backup into a new cluster, or a part of it under another name
    Restore(backup::Restore),
    /// Set the password of a user, or remove one
    User(users::User),
}

impl OwnCommand for Command {
    const REPLAY: Option<Replay> = Some(backup::replay::replay);

    fn run(self) -> Result<(), Failure> {
        match self {
            Command::Backup(command) => command.run(),
            Command::Restore(command) => command.run(),
            Command::User(command) => command.run(),
        }
    }

    fn into_feed(self) -> Result<Box<dyn Feed>, Failure> {
        let Command::Backup(command) = self else { unreachable!("Only a backup has a feed.") };
        command.into_feed()
    }
}

/// Runs the program with the arguments of this process. The thread needs a stack of
/// [`spanner_sql::STACK_BYTES`].
pub fn main() -> ExitCode {
    #[cfg(feature = "lab")]
    commands::lab::built_in::STORIES.register(&[
        ("spanner-commit/commit-wait", include_str!("../../stories/commit-wait.story")),
        ("spanner-commit/no-commit-wait", include_str!("../../stories/no-commit-wait.story")),
        ("spanner-commit/wrong-clock", include_str!("../../stories/wrong-clock.story")),
        ("spanner-commit/two-phases", include_str!("../../stories/two-phases.story")),
        ("spanner-commit/wound-wait", include_str!("../../stories/wound-wait.story")),
        ("truetime/median", include_str!("../../stories/median.story")),
        ("truetime/no-ceiling", include_str!("../../stories/no-ceiling.story")),
        ("truetime/out-of-bound", include_str!("../../stories/out-of-bound.story")),
    ]);
    main_with::<flags::Spanner, Command>()
}
