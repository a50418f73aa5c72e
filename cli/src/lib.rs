//! The commands of `synod`, each in a file of its own.
//!
//! [`main`] is the whole program. [`lab`] gives a crate outside this repository the same commands
//! for its own protocols: see `examples/two_phase_commit.rs`.
#![cfg_attr(not(feature = "program"), allow(dead_code, unused_imports))]

#[cfg(feature = "program")]
mod access;
#[cfg(feature = "program")]
mod auth_flags;
#[cfg(feature = "program")]
mod bench;
#[cfg(feature = "program")]
mod bootstrap;
#[cfg(feature = "program")]
mod chaos;
mod check;
#[cfg(feature = "program")]
mod compare;
#[cfg(feature = "program")]
mod config;
#[cfg(feature = "program")]
mod data_folder;
#[cfg(feature = "program")]
mod discovery;
mod explore;
mod failure;
mod file;
#[cfg(feature = "program")]
mod flag_file;
#[cfg(feature = "program")]
mod founders;
mod http;
#[cfg(feature = "program")]
mod impossible;
mod json;
#[cfg(feature = "program")]
mod learn;
mod legacy;
#[cfg(feature = "program")]
mod limits;
mod list;
#[cfg(feature = "program")]
mod log;
#[cfg(feature = "program")]
mod maelstrom;
#[cfg(feature = "program")]
mod memory;
#[cfg(feature = "program")]
mod migrate;
#[cfg(feature = "program")]
mod named;
mod plan;
#[cfg(feature = "program")]
mod preflight;
mod print;
#[cfg(feature = "program")]
mod program;
#[cfg(feature = "program")]
mod rejoin;
#[cfg(feature = "program")]
mod restore;
mod run;
#[cfg(feature = "program")]
mod serve;
#[cfg(feature = "program")]
mod settings;
mod sharding;
mod sim;
mod story;
mod strict;
#[cfg(feature = "program")]
mod systemd;
mod theory;
#[cfg(feature = "program")]
mod tls;
#[cfg(feature = "program")]
mod top;
mod trace;
#[cfg(feature = "program")]
mod transport;
#[cfg(feature = "program")]
mod tuning;
#[cfg(feature = "program")]
mod up;
mod variant;
#[cfg(feature = "program")]
mod verify;
mod watch;

use std::ffi::OsString;
use std::fmt::Display;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use failure::{CODES, Failure};
use print::{print_json, print_line, print_report};
#[cfg(feature = "program")]
pub use program::main;

/// The commands that work on any protocol.
#[derive(Subcommand)]
enum LabCommand {
    /// Check every run of a protocol within small bounds
    Check(check::Check),
    /// Simulate many long random runs of a protocol under faults
    Sim(sim::Sim),
    /// Show one run, event by event or as a diagram
    Trace(trace::Show),
    /// Replay a story: a run written step by step, with its expected effects
    Story(story::Story),
    /// Choose each next event of a run by hand, in the browser
    Explore(explore::Explore),
    /// Run a protocol as real processes over TCP, optionally under real faults
    Run(run::Run),
    /// Measure costs and compare them with the textbook's formulas
    Theory(theory::Theory),
    /// List the protocols
    List(list::List),
}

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
    let program: LabProgram = parse(std::env::args_os().collect());
    finish(run_lab(program.command), asks_for_json())
}

fn asks_for_json() -> bool {
    std::env::args().take_while(|argument| argument != "--").any(|argument| argument == "--json")
}

/// Parses the arguments of this process. If they ask for help or are invalid, prints a text and
/// ends the process.
fn parse<P: Parser>(arguments: Vec<OsString>) -> P {
    P::try_parse_from(arguments).unwrap_or_else(|error| {
        // An error repeats a value, which may come from a file and control the terminal.
        let text = error.to_string();
        if !error.use_stderr() || !asks_for_json() && print::visible(&text) == text {
            error.exit();
        }
        // The first paragraph says what is wrong; the others repeat the usage.
        let why = text.split("\n\n").next().unwrap_or_default();
        print_error(why.trim_start_matches("error: "), asks_for_json());
        std::process::exit(error.exit_code());
    })
}

fn finish(result: Result<(), Failure>, as_json: bool) -> ExitCode {
    if let Some(failure) = result.as_ref().err().filter(|failure| !failure.is_silent()) {
        print_error(failure, as_json);
    }
    let written = print::check_output().inspect_err(|failure| print::print_notice(failure));
    result.and(written).map_or_else(|failure| ExitCode::from(failure.code), |()| ExitCode::SUCCESS)
}

/// Prints an error: to people on standard error, to programs as JSON on standard output.
fn print_error(why: impl Display, as_json: bool) {
    match as_json {
        true => print_line(serde_json::json!({ "error": why.to_string() })),
        false => print::print_notice(why),
    }
}

fn run_lab(command: LabCommand) -> Result<(), Failure> {
    match command {
        LabCommand::Check(check) => check.run(),
        LabCommand::Sim(sim) => sim.run(),
        LabCommand::Trace(show) => show.run(),
        LabCommand::Story(story) => story.run(),
        LabCommand::Explore(explore) => explore.run(),
        LabCommand::Run(run) => run.run(),
        LabCommand::Theory(theory) => theory.run(),
        LabCommand::List(list) => list.run(),
    }
}
