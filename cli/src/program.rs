//! The command line of the program `synod`.

use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::LazyLock;

use clap::{CommandFactory, Parser, Subcommand};
use commands::failure::{CODES, Failure};
use commands::lab::built_in::{SAMPLES, STORIES};
use commands::lab::{LabCommand, external, verify};
use commands::program::{asks_for_json, finish, parse_as};
use synod_etcd::{Chaos, SERVERS, StoreCommand};

use crate::catalog::{Catalog, SAMPLES_HELP, STORIES_HELP};
use crate::{compare, impossible, learn, maelstrom, measure, system_protocols, systems, texts};

/// The commands to try first, for the help text.
const START: &str = "\
Start here:
  synod learn                           read lessons in the browser, from logical clocks to CAP
  synod up                              start a three-node cluster for any etcd v3 client
  synod postgres up                     the same for PostgreSQL's clients; also: synod redis up
  synod check raft                      check every short run of the Raft that they run
  synod sim raft --nodes 5 --runs 1000  simulate it under faults; every failure can be replayed
  synod trace raft --diagram run.html   draw one run
  synod run raft                        run it as real processes over TCP
  synod chaos                           inject faults into a real cluster and check its clients
";

/// The commands of the store that [`StoreCommand`] lacks. `synod-etcd` parses and runs them.
const MORE_STORE_COMMANDS: [&str; 4] = ["backup", "drill", "engines", "repository"];

/// The command of the store that has further flags in `synod-etcd`.
const RESTORE: &str = "restore";

/// Distributed systems as deterministic state machines: checked, simulated, explained and served.
#[derive(Parser)]
#[command(name = "synod", arg_required_else_help = true)]
#[command(version, long_version = synod_etcd::long_version())]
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
    /// List the built-in stories, or print one
    #[command(after_help = STORIES_HELP)]
    Stories(Catalog),
    /// Compare the protocols of a family under the same clients and faults
    Compare(compare::Compare),
    /// Work out availability, batching or the offset of a clock, with your own numbers
    Measure(measure::Measure),
    /// Show what no protocol can do: two generals, FLP, CAP
    Impossible(impossible::Impossible),
    /// Inject faults into a real synod-etcd cluster and check what its clients saw
    Chaos(Chaos),
    /// Run a Maelstrom node, or test any node as Maelstrom does
    Maelstrom(maelstrom::Maelstrom),
    /// Check a recorded history: linearizability, sessions, transactions
    Verify(verify::Verify),
    /// List the built-in histories for verify, or print one
    #[command(after_help = SAMPLES_HELP)]
    Samples(Catalog),
    /// Print the script with which a shell completes commands and flags
    Completions(commands::completions::Completions),
    /// Write the manual pages to a directory
    Manual(commands::manual::Manual),
    /// Run a command of the program synod-etcd, which is built in
    #[command(disable_help_flag = true)]
    Etcd {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, hide = true)]
        arguments: Vec<OsString>,
    },
}

/// Runs the program `synod` with the arguments of this process.
pub fn main() -> ExitCode {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    STORIES.register(texts::STORIES);
    SAMPLES.register(texts::SAMPLES);
    external::register(system_protocols::PROTOCOLS);
    let mut program = command_line();
    let first = arguments.get(1).and_then(|command| command.to_str()).unwrap_or_default();
    match first {
        "serve" => return synod_etcd::serve(&arguments[2..]),
        name if name == "up" || name == RESTORE || MORE_STORE_COMMANDS.contains(&name) => {
            return synod_etcd::run("synod", &arguments[1..]);
        }
        "etcd" => return synod_etcd::run("synod etcd", &arguments[2..]),
        "" | "help" | "-h" | "--help" => program = with_start(program, &systems::help()),
        name if program.find_subcommand(name).is_none() => {
            if let Err(failure) = systems::forward(name, &arguments[2..]) {
                return finish(Err(failure), asks_for_json());
            }
        }
        _ => {}
    }
    LazyLock::force(&lab::REGISTRY); // That registers the built-in protocols.
    let result = match parse_as::<Program>(program, arguments.clone()).command {
        Command::Etcd { arguments } => return synod_etcd::run("synod etcd", &arguments),
        Command::Store(command) => return command.run(),
        Command::Lessons(lessons) => lessons.run(),
        Command::Learn(learn) => learn.run(),
        Command::Lab(command) => run_lab(command, &arguments[1..]),
        Command::Compare(compare) => compare.run(),
        Command::Measure(measure) => measure.run(),
        Command::Impossible(experiment) => experiment.run(),
        Command::Chaos(chaos) => chaos.run(),
        Command::Maelstrom(maelstrom) => maelstrom.run(),
        Command::Verify(verify) => verify.run(),
        Command::Stories(catalog) => catalog.run(&STORIES),
        Command::Samples(catalog) => catalog.run(&SAMPLES),
        Command::Completions(completions) => completions.run(command_lines()),
        Command::Manual(manual) => manual.run(command_lines()),
    };
    finish(result, asks_for_json())
}

/// Returns the commands and flags of `synod`.
fn command_line() -> clap::Command {
    let store = synod_etcd::command_line();
    let more = store.get_subcommands().filter(|it| MORE_STORE_COMMANDS.contains(&it.get_name()));
    let restore = store.find_subcommand(RESTORE).expect("The store has backups.").clone();
    let program = SERVERS.add_flags(Program::command());
    program.mut_subcommand(RESTORE, |_| restore).subcommands(more.cloned())
}

/// Adds the commands to try first, the installed systems and the exit codes to the help.
fn with_start(program: clap::Command, systems: &str) -> clap::Command {
    let start = format!("{START}{systems}");
    program.after_long_help(format!("{start}\n{CODES}")).after_help(start)
}

/// Returns the command lines of `synod` and of the programs that it contains.
fn command_lines() -> Vec<clap::Command> {
    vec![with_start(command_line(), ""), synod_etcd::command_line()]
}

/// Runs a command of the lab, in the program of another system if it names one.
fn run_lab(command: LabCommand, arguments: &[OsString]) -> Result<(), Failure> {
    // The name of a system comes before another name of a protocol.
    let is_protocol = |name: &str| {
        external::find(name).is_some() || lab::REGISTRY.iter().any(|entry| entry.card.name == name)
    };
    if let Some(name) = command.protocol().filter(|name| !is_protocol(name)) {
        systems::forward(name, arguments)?;
        // A system's further exhibits have names such as counter-members.
        name.split_once('-').map_or(Ok(()), |(system, _)| systems::forward(system, arguments))?;
    }
    let is_overview = command.is_overview();
    command.run()?;
    if is_overview {
        systems::print_list();
    }
    Ok(())
}
