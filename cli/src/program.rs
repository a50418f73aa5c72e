//! The command line of the program `synod`.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{Parser, Subcommand};

use crate::failure::{CODES, Failure};
use crate::settings::Settings;
use crate::{LabCommand, asks_for_json, finish, parse, run_lab};
use crate::{
    bench, chaos, compare, config, impossible, learn, maelstrom, migrate, restore, serve, top, up,
    verify,
};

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
    /// Start a cluster on this machine and keep it running until Ctrl-C
    Up(up::Up),
    /// Run one node of a cluster
    Serve(Box<serve::Serve>),
    /// Check the settings of a node, or list etcd's flags
    Config(config::Config),
    /// Begin a new cluster with the content of a backup, also one of etcd
    Restore(restore::Restore),
    /// Begin a new cluster with the content of a running etcd
    Migrate(migrate::Migrate),
    /// Show what a running cluster does: members, their state and the load
    Top(top::Top),
    /// Measure clusters with etcd's API under load, one or several side by side
    Bench(bench::Bench),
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
    Chaos(chaos::Chaos),
    /// Run a Maelstrom node, or test any node as Maelstrom does
    Maelstrom(maelstrom::Maelstrom),
    /// Check a recorded history: linearizability, sessions, transactions
    Verify(verify::Verify),
}

/// Runs the program `synod` with the arguments of this process.
pub fn main() -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    if arguments.get(1).is_some_and(|command| command == "serve") {
        return serve(&arguments[2..]);
    }
    let program: Program = parse(arguments);
    // A server has no result to print as JSON, so its errors go to standard error.
    let is_server = matches!(program.command, Command::Up(_));
    finish(run(program.command), asks_for_json() && !is_server)
}

/// Runs `synod serve`, which reads its arguments as etcd does.
fn serve(arguments: &[OsString]) -> ExitCode {
    let settings = Settings::read::<serve::Serve>(arguments);
    match settings.and_then(|settings| Ok((settings.parse::<serve::Serve>()?, settings.warnings))) {
        Ok((serve, warnings)) => finish(serve.run(warnings), false),
        Err(why) => finish(Err(Failure::new(why)), asks_for_json()),
    }
}

fn run(command: Command) -> Result<(), Failure> {
    match command {
        Command::Up(up) => up.run(),
        Command::Serve(serve) => serve.run(Vec::new()),
        Command::Config(config) => config.run(),
        Command::Restore(restore) => restore.run(),
        Command::Migrate(migrate) => migrate.run(),
        Command::Top(command) => command.run(),
        Command::Bench(command) => command.run(),
        Command::Lessons(lessons) => lessons.run(),
        Command::Learn(learn) => learn.run(),
        Command::Lab(command) => run_lab(command),
        Command::Compare(compare) => compare.run(),
        Command::Impossible(experiment) => experiment.run(),
        Command::Chaos(chaos) => chaos.run(),
        Command::Maelstrom(maelstrom) => maelstrom.run(),
        Command::Verify(verify) => verify.run(),
    }
}
