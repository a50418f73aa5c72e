//! The program `synod-rpc`: the binder's nodes, the generator of stubs, and an example.

mod binder;
pub mod example;
pub mod fuzzing;
mod generate;
mod registrations;

use std::process::ExitCode;

use clap::Subcommand;
use commands::failure::Failure;
use commands::system::{OwnCommand, main_with};

#[derive(Subcommand)]
enum Command {
    /// Turn an interface file into Rust
    Generate(generate::Generate),
    #[command(flatten)]
    Registrations(registrations::Command),
    /// Serve, call or measure a counter that is written with generated stubs
    #[command(subcommand)]
    Example(example::Command),
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    #[cfg(feature = "lab")]
    commands::lab::built_in::STORIES.register(&[
        ("rpc/maybe", include_str!("../../stories/maybe.story")),
        ("rpc/at-least-once", include_str!("../../stories/at-least-once.story")),
        ("rpc/at-most-once", include_str!("../../stories/at-most-once.story")),
        ("rpc/no-incarnation", include_str!("../../stories/no-incarnation.story")),
        ("rpc/orphan", include_str!("../../stories/orphan.story")),
    ]);
    main_with::<binder::Flags, Command>()
}

impl OwnCommand for Command {
    fn run(self) -> Result<(), Failure> {
        match self {
            Command::Generate(generate) => generate.run(),
            Command::Registrations(command) => command.run(),
            Command::Example(command) => command.run(),
        }
    }
}

fn fail(why: impl std::fmt::Display) -> Failure {
    Failure::new(why.to_string())
}
