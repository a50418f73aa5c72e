//! The program `synod-mapreduce`: it carries out what the crate `mapreduce` decides.
//!
//! | module | content |
//! |---|---|
//! | `storage`, `pattern` | the file systems, and the paths in them |
//! | `formats` | codecs, records and archives |
//! | `plan`, `extras` | what a job's tasks do |
//! | `task` | one attempt: programs, sorting, merging and output |
//! | `driver` | the thread of a worker |
//! | `net` | the token, and the protocol of clients and of the shuffle |
//! | `job` | from options to a submission |
//! | `node` | the master and a worker as a system of the platform |
//! | `shell` | `hadoop fs` |
//! | `cli` | `run`, `jobs`, `follow`, `kill` and `hadoop` |
//!
//! Invariants: no attempt creates an output directory, and a worker runs only a plan that is signed
//! with its token.

mod cli;
mod driver;
mod extras;
mod formats;
pub mod fuzzing;
mod job;
mod net;
mod node;
mod pattern;
mod plan;
mod shell;
mod storage;
mod task;

use std::process::ExitCode;

#[cfg(feature = "lab")]
pub use node::simulation;

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    #[cfg(feature = "lab")]
    commands::lab::built_in::STORIES.register(&[
        ("mapreduce/backup", include_str!("../../stories/backup.story")),
        ("mapreduce/both-commit", include_str!("../../stories/both-commit.story")),
    ]);
    cli::run_with_any_spelling()
        .unwrap_or_else(commands::system::main_with::<node::MapReduce, cli::Command>)
}
