//! The frame of a system's program: [`main`] gives any [`Service`] the commands that all have.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{ArgMatches, Args, CommandFactory, FromArgMatches, Parser, Subcommand};

use super::config::Config;
use super::repository::{self, Host};
use super::servers::Servers;
use super::without_lab;
use crate::backup::{Feed, Replay};
use crate::failure::{CODES, Failure};
use crate::name;
use crate::program::{asks_for_json, finish, parse_matches};

/// The commands of a system. It needs neither a replicated log nor peers.
pub trait Service: Subcommand {
    /// The system's name, and its commands that run until they are stopped.
    const SERVERS: Servers;
    /// What it is, in one line of help.
    const ABOUT: &'static str;
    /// The commands to try first, for the end of the help.
    const START: Option<&'static str> = None;
    /// Whether the program gets `completions`, `manual` and the commands of the lab.
    const HAS_TOOLS: bool = true;
    /// Whether those tools include the lab. Without it, its commands say how to get it.
    const HAS_LAB: bool = true;
    /// The replay of its continuous backups, if it has them.
    const REPLAY: Option<Replay> = None;
    /// The long name of the switch that founds a cluster in a second mode, if it has one.
    const SECOND_MODE: Option<&'static str> = None;

    /// Returns what `--version` prints after the name of the program.
    fn version() -> String;

    /// Runs the command. `given` has its arguments, also those from a file or from variables.
    ///
    /// # Errors
    /// Returns what the program prints, and its exit code.
    fn run(self, given: &ArgMatches) -> Result<(), Failure>;

    /// Checks the flags of one of the servers and the files that they name, and writes nothing.
    /// Returns a sentence that says what the server would do.
    ///
    /// # Errors
    /// Returns why the server would not start.
    fn check(self, warnings: &mut Vec<String>) -> Result<String, Failure>;

    /// Returns the feed of the cluster that this `backup` command names. Only a system with a
    /// replay is asked.
    ///
    /// # Errors
    /// Fails if its flags do not suit a continuous backup.
    fn into_feed(self) -> Result<Box<dyn Feed>, Failure> {
        unreachable!("A system with a replay has a feed.")
    }
}

#[derive(Parser)]
#[command(name = &*format!("synod-{}", S::SERVERS.system()).leak(), version,
    long_version = &*S::version().leak(), arg_required_else_help = true, after_long_help = CODES)]
struct Program<S: Service> {
    #[command(subcommand)]
    command: S,
}

/// Runs the program of a service with the arguments of this process.
pub fn main<S: Service>() -> ExitCode {
    let program = command_line::<S>();
    name::set(&program);
    run_as::<S>(program, std::env::args_os().collect())
}

/// Runs a program that comes from [`command_line`]. The arguments begin with its name.
pub fn run_as<S: Service>(program: clap::Command, arguments: Vec<OsString>) -> ExitCode {
    if S::SERVERS.are_named_by(&arguments) {
        return S::SERVERS.run(program, &arguments, run::<S>);
    }
    if !S::HAS_LAB
        && let Some(command) = without_lab::missing_command(&program, &arguments)
    {
        return finish(Err(without_lab::refuse(command)), asks_for_json());
    }
    finish(run::<S>(&parse_matches(program, arguments)), asks_for_json())
}

/// Returns the commands and flags of a service.
pub fn command_line<S: Service>() -> clap::Command {
    let mut program = repository::add_flags(Program::<S>::command(), S::REPLAY.is_some());
    #[cfg(feature = "completions")]
    if S::HAS_TOOLS {
        program = super::tools::add(program, S::HAS_LAB);
    }
    if let Some(start) = S::START {
        program = program.after_help(start).after_long_help(format!("{start}\n{CODES}"));
    }
    let program = S::SERVERS.add_flags(program.about(S::ABOUT));
    if S::has_subcommand("config") {
        return program;
    }
    let config = Config::augment_args(clap::Command::new("config"));
    // The help lists it after `up` and `serve`.
    program.subcommand(config.about("Check the settings of a server").display_order(2))
}

fn run<S: Service>(matches: &ArgMatches) -> Result<(), Failure> {
    let (name, given) = matches.subcommand().expect("The parser demands a command.");
    if name == "config" && !S::has_subcommand(name) {
        return read::<Config>(given)?.run(&S::SERVERS, command_line::<S>(), |server, warnings| {
            read::<S>(server)?.check(warnings)
        });
    }
    let host = Host {
        system: S::SERVERS.system(),
        program: &command_line::<S>(),
        replay: S::REPLAY,
        second_mode: S::SECOND_MODE,
        feed: &|| read::<Program<S>>(matches)?.command.into_feed(),
    };
    if let Some(result) = host.run(name, given) {
        return result;
    }
    #[cfg(feature = "completions")]
    if !S::has_subcommand(name) {
        return super::tools::run(matches, command_line::<S>);
    }
    read::<Program<S>>(matches)?.command.run(given)
}

fn read<A: FromArgMatches>(matches: &ArgMatches) -> Result<A, Failure> {
    A::from_arg_matches(matches).map_err(|error| Failure::new(error.to_string()))
}
