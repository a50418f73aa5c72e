//! The commands that are the same in every program.

use clap::{ArgMatches, Command, FromArgMatches, Subcommand};

use crate::completions::Completions;
use crate::failure::Failure;
use crate::manual::Manual;

#[derive(Subcommand)]
enum Tool {
    #[command(flatten)]
    Help(HelpCommand),
    #[cfg(feature = "lab")]
    #[command(flatten)]
    Lab(Box<crate::lab::LabCommand>),
}

#[derive(Subcommand)]
enum HelpCommand {
    /// Print the completions for a shell
    Completions(Completions),
    /// Write the manual pages
    Manual(Manual),
}

/// Adds these commands to a program. One without the lab may write its own completions and manual.
pub fn add(program: Command, has_lab: bool) -> Command {
    if has_lab && cfg!(feature = "lab") {
        Tool::augment_subcommands(program)
    } else if program.get_subcommands().any(|own| HelpCommand::has_subcommand(own.get_name())) {
        program
    } else {
        HelpCommand::augment_subcommands(program)
    }
}

/// Runs the one that the arguments of a program name.
pub fn run(matches: &ArgMatches, program: fn() -> Command) -> Result<(), Failure> {
    match Tool::from_arg_matches(matches).map_err(|error| Failure::new(error.to_string()))? {
        Tool::Help(HelpCommand::Completions(script)) => script.run(vec![program()]),
        Tool::Help(HelpCommand::Manual(manual)) => manual.run(vec![program()]),
        #[cfg(feature = "lab")]
        Tool::Lab(command) => command.run(),
    }
}
