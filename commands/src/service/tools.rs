//! The commands that are the same in every program that is built with the lab.

use clap::{Command, Subcommand};

use crate::completions::Completions;
use crate::failure::Failure;
use crate::lab::LabCommand;
use crate::manual::Manual;

#[derive(Subcommand)]
pub enum Tool {
    /// Print the completions for a shell
    Completions(Completions),
    /// Write the manual pages
    Manual(Manual),
    #[command(flatten)]
    Lab(Box<LabCommand>),
}

impl Tool {
    /// Runs the command of a program.
    pub fn run(self, program: fn() -> Command) -> Result<(), Failure> {
        match self {
            Tool::Completions(script) => script.run(vec![program()]),
            Tool::Manual(manual) => manual.run(vec![program()]),
            Tool::Lab(command) => command.run(),
        }
    }
}
