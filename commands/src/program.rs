//! The beginning and the end of a program: its arguments and its exit code.

use std::ffi::OsString;
use std::fmt::Display;
use std::process::ExitCode;

use clap::{ArgMatches, Command, CommandFactory, FromArgMatches, Parser};
use tokio::runtime::{Builder, Runtime};

use crate::failure::Failure;
use crate::name;
use crate::print::{self, print_line};

/// Makes errors, hints and help texts name the program with this command line instead of `synod`.
pub fn introduce<P: CommandFactory>() {
    name::set(&P::command());
}

/// Returns whether `--json` is among the arguments of this process.
pub fn asks_for_json() -> bool {
    std::env::args_os().take_while(|argument| argument != "--").any(|argument| argument == "--json")
}

/// Parses the arguments of this process. If they ask for help or are invalid, prints a text and
/// ends the process.
pub fn parse<P: Parser>(arguments: Vec<OsString>) -> P {
    parse_as(P::command(), arguments)
}

/// Does the same as [`parse`] with a command line that the caller has adapted.
pub fn parse_as<P: FromArgMatches>(command: Command, arguments: Vec<OsString>) -> P {
    let mut command = name::in_help(command);
    let parsed = command.try_get_matches_from_mut(arguments).and_then(|mut matches| {
        P::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut command))
    });
    parsed.unwrap_or_else(|error| exit_with(&error))
}

/// Returns the matches of a command line. If it asks for help or is invalid, prints a text and ends
/// the process.
pub fn parse_matches(command: Command, arguments: Vec<OsString>) -> ArgMatches {
    name::in_help(command).try_get_matches_from(arguments).unwrap_or_else(|error| exit_with(&error))
}

/// Returns those of some flags that the command line has, as arguments of another command.
#[cfg(feature = "serve")]
pub(crate) fn given_flags<'a>(
    flags: impl Iterator<Item = &'a clap::Arg>,
    matches: &ArgMatches,
) -> Result<Vec<String>, Failure> {
    let mut arguments = Vec::new();
    for flag in flags {
        let id = flag.get_id().as_str();
        if matches.value_source(id) != Some(clap::parser::ValueSource::CommandLine) {
            continue;
        }
        let name = flag.get_long().expect("Every flag of a system has a long name.");
        if !flag.get_action().takes_values() {
            arguments.push(format!("--{name}"));
            continue;
        }
        for value in matches.get_raw(id).into_iter().flatten() {
            let invalid = || Failure::new(format!("the value of --{name} must be UTF-8"));
            arguments.push(format!("--{name}={}", value.to_str().ok_or_else(invalid)?));
        }
    }
    Ok(arguments)
}

/// Prints the error of a command, if there is one, and returns the exit code.
pub fn finish(result: Result<(), Failure>, as_json: bool) -> ExitCode {
    if let Some(failure) = result.as_ref().err().filter(|failure| !failure.is_silent()) {
        print_error(failure, as_json);
    }
    let written = print::check_output().inspect_err(|failure| print::print_notice(failure));
    result.and(written).map_or_else(|failure| ExitCode::from(failure.code), |()| ExitCode::SUCCESS)
}

/// Returns a runtime for the current thread.
pub fn runtime() -> Result<Runtime, Failure> {
    Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::new(error.to_string()))
}

fn exit_with(error: &clap::Error) -> ! {
    // An error repeats a value, which may come from a file and control the terminal.
    let text = error.to_string();
    if !error.use_stderr() || !asks_for_json() && print::visible(&text) == text {
        error.exit();
    }
    // The first paragraph says what is wrong; the others repeat the usage.
    let why = text.split("\n\n").next().unwrap_or_default();
    print_error(why.trim_start_matches("error: "), asks_for_json());
    std::process::exit(error.exit_code());
}

/// Prints an error: to people on standard error, to programs as JSON on standard output.
fn print_error(why: impl Display, as_json: bool) {
    match as_json {
        true => print_line(serde_json::json!({ "error": why.to_string() })),
        false => print::print_notice(why),
    }
}
