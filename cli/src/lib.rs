//! The program `synod`: the commands of the lab for all built-in protocols, and those of the store.
//!
//! [`main`] is the whole program. [`lab`] gives a crate outside this repository the same commands
//! for its own protocols: see `examples/two_phase_commit.rs`.

#[cfg(feature = "program")]
mod catalog;
#[cfg(feature = "program")]
mod compare;
#[cfg(feature = "program")]
mod impossible;
#[cfg(feature = "program")]
mod learn;
#[cfg(feature = "program")]
mod maelstrom;
#[cfg(feature = "program")]
mod measure;
#[cfg(feature = "program")]
mod presets;
#[cfg(feature = "program")]
mod program;
#[cfg(feature = "program")]
mod system_protocols;
#[cfg(feature = "program")]
mod systems;
#[cfg(feature = "program")]
mod texts;

use std::path::Path;
use std::process::ExitCode;

use clap::{CommandFactory, Parser};
use commands::failure::CODES;
use commands::lab::LabCommand;
use commands::program::{asks_for_json, finish, parse_as};
#[cfg(feature = "program")]
pub use program::main;

/// The commands for the protocols of another crate.
#[derive(Parser)]
#[command(arg_required_else_help = true, after_long_help = CODES)]
struct LabProgram {
    #[command(subcommand)]
    command: LabCommand,
}

/// Runs the commands that work on any protocol, for these protocols only.
///
/// ```no_run
/// # use lab::Entry;
/// # fn protocols() -> Vec<Entry> { Vec::new() }
/// // In the main function of your crate, with lab::exhibit::<YourProtocol>():
/// synod::lab(protocols());
/// ```
pub fn lab(protocols: impl IntoIterator<Item = lab::Entry>) -> ExitCode {
    lab::register(protocols);
    // Hints must name this program, because `synod` does not know its protocols.
    let arguments = Vec::from_iter(std::env::args_os());
    let own = arguments.first().and_then(|path| Path::new(path).file_name()?.to_str());
    let command = LabProgram::command().name(&*own.unwrap_or("synod").to_string().leak());
    commands::name::set(&command);
    let program: LabProgram = parse_as(command, arguments);
    finish(program.command.run(), asks_for_json())
}
