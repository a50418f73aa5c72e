//! The command line of the program `synod`.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use commands::failure::CODES;
use commands::lab::{LabCommand, compare, verify};
use commands::program::{asks_for_json, finish, parse};
use synod_etcd::{Chaos, StoreCommand};

use crate::{impossible, learn, maelstrom};

/// The commands to try first, for the help text.
const START: &str = "\
Start here:
  synod learn                           read lessons in the browser, from logical clocks to CAP
  synod up                              start a three-node store for any etcd v3 client
  synod check raft                      check every short run of the same Raft
  synod sim raft --nodes 5 --runs 1000  simulate it under faults; every failure can be replayed
  synod trace raft --diagram run.html   draw one run
  synod run raft                        run it as real processes over TCP
  synod chaos                           inject faults into the real store and check its clients
";

/// Distributed systems, written once: checked, simulated, explained and served.
#[derive(Parser)]
#[command(
    name = "synod",
    version,
    arg_required_else_help = true,
    after_help = START,
    after_long_help = format!("{START}\n{CODES}")
)]
struct Program {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    #[command(flatten)]
    Store(StoreCommand),
    /// List the lessons
    Lessons(learn::Lessons),
    /// Learn distributed systems in the browser, lesson by lesson
    Learn(learn::Learn),
    #[command(flatten)]
    Lab(LabCommand),
    /// Compare the protocols of a family under the same clients and faults
    Compare(compare::Compare),
    /// Show what no protocol can do: two generals, FLP, CAP
    Impossible(impossible::Impossible),
    /// Inject faults into a real cluster of the store and check what its clients saw
    Chaos(Chaos),
    /// Run a Maelstrom node, or test any node as Maelstrom does
    Maelstrom(maelstrom::Maelstrom),
    /// Check a recorded history: linearizability, sessions, transactions
    Verify(verify::Verify),
}

/// Runs the program `synod` with the arguments of this process.
pub fn main() -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    if arguments.get(1).is_some_and(|command| command == "serve") {
        return synod_etcd::serve(&arguments[2..]);
    }
    let result = match parse::<Program>(arguments).command {
        Command::Store(command) => return command.run(),
        Command::Lessons(lessons) => lessons.run(),
        Command::Learn(learn) => learn.run(),
        Command::Lab(command) => command.run(),
        Command::Compare(compare) => compare.run(),
        Command::Impossible(experiment) => experiment.run(),
        Command::Chaos(chaos) => chaos.run(),
        Command::Maelstrom(maelstrom) => maelstrom.run(),
        Command::Verify(verify) => verify.run(),
    };
    finish(result, asks_for_json())
}
