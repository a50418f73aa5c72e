//! The command line of the program `synod-etcd`.

use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::OnceLock;

use clap::{ArgMatches, FromArgMatches, Subcommand};
use commands::backup::{Feed, Replay};
use commands::failure::Failure;
use commands::installed;
#[cfg(feature = "lab")]
use commands::lab::{LabCommand, verify::Verify};
use commands::program::{asks_for_json, finish, parse_as};
use commands::service::program::{self, Service};
use commands::service::servers::Servers;

use crate::drill::StoreRunbook;
use crate::serve::Serve;
use crate::settings::Settings;
use crate::{bench, config, keys, migrate, restore, top, up};

/// The commands of `synod` that this program has only with further features.
const LAB_COMMANDS: [&str; 13] = [
    "chaos", "quorum", "engines", "check", "sim", "trace", "story", "cut", "explore", "run",
    "theory", "list", "verify",
];

/// The commands that only `synod` has.
const OTHER_COMMANDS: [&str; 9] = [
    "lessons",
    "learn",
    "stories",
    "samples",
    "compare",
    "impossible",
    "maelstrom",
    "completions",
    "manual",
];

/// The commands to try first, for the help text.
const START: &str = "\
Start here:
  synod up     start a three-node store
  synod top    show what it does
  synod bench  measure it

Other commands of the program `synod`, such as chaos, sim and learn, work here too if that is
installed.
";

#[derive(Subcommand)]
enum Command {
    /// Save a running cluster, or the directory of one node, to a file
    Backup(crate::backup::Backup),
    #[command(flatten)]
    Store(StoreCommand),
    /// Inject faults into a real synod-etcd cluster and check what its clients saw
    #[cfg(feature = "lab")]
    Chaos(crate::chaos::Chaos),
    /// Rehearse what operators do on real processes, and check that no write is lost
    Drill(commands::drill::Drill),
    /// Compare the consensus engines under the same load, and kill their leaders
    #[cfg(feature = "lab")]
    Engines(crate::engines::Engines),
    #[cfg(feature = "lab")]
    #[command(flatten)]
    Lab(LabCommand),
    /// Check a recorded history: linearizability, sessions, transactions
    #[cfg(feature = "lab")]
    Verify(Verify),
}

/// The commands that run and operate the store.
#[derive(Subcommand)]
pub enum StoreCommand {
    /// Start a cluster on this machine and keep it running until Ctrl-C
    Up(up::Up),
    /// Run one node of a cluster
    Serve(Box<Serve>),
    /// Check the settings of a node, or list etcd's flags
    Config(config::Config),
    /// Create the keys of a cluster that tolerates Byzantine nodes
    Keys(keys::Keys),
    /// Begin a new cluster with the content of a backup, also one of etcd
    Restore(restore::Restore),
    /// Begin a new cluster with the content of a running etcd
    Migrate(migrate::Migrate),
    /// Show what a running cluster does: members, their state and the load
    Top(top::Top),
    /// Measure clusters with etcd's API under load, one or several side by side
    Bench(bench::Bench),
    /// Read and write with f+1 matching replies, so that no single node is trusted
    #[cfg(feature = "quorum")]
    Quorum(crate::quorum::Quorum),
}

/// Runs the program `synod-etcd` with the arguments of this process.
pub fn main() -> ExitCode {
    commands::name::set(&command_line());
    run("synod-etcd", &Vec::from_iter(std::env::args_os().skip(1)))
}

/// Runs a command of `synod-etcd`. `name` is what the user has typed before the arguments.
pub fn run(name: &'static str, arguments: &[OsString]) -> ExitCode {
    let program = command_line().bin_name(name);
    let all = [&[name.into()], arguments].concat();
    match arguments.first().and_then(|command| command.to_str()) {
        Some("serve") => return serve(&arguments[1..]),
        Some(command)
            if program.find_subcommand(command).is_none()
                && (LAB_COMMANDS.contains(&command) || OTHER_COMMANDS.contains(&command)) =>
        {
            return finish(Err(pass_to_synod(command, arguments)), asks_for_json());
        }
        Some("bench")
            if !cfg!(feature = "lab") && draws_chart(&parse_as(program.clone(), all.clone())) =>
        {
            return finish(Err(pass_to_synod("bench --chart", arguments)), asks_for_json());
        }
        _ => {}
    }
    #[cfg(feature = "lab")]
    exhibit::register(store::lab::entries().iter().copied());
    program::run_as::<Command>(program, all)
}

/// Returns the commands and flags of `synod-etcd`.
pub fn command_line() -> clap::Command {
    program::command_line::<Command>()
}

/// Returns what `--version` prints after the name of a program that contains the store.
pub fn long_version() -> &'static str {
    static TEXT: OnceLock<String> = OnceLock::new();
    TEXT.get_or_init(|| commands::version::describe(&[("backup format", server::BACKUP_VERSION)]))
}

/// Returns the feed of a `backup` command with these arguments, for tests.
///
/// # Errors
/// Fails if they do not suit a continuous backup.
#[doc(hidden)]
pub fn open_feed(arguments: &[&str]) -> Result<Box<dyn Feed>, Failure> {
    let program = Command::augment_subcommands(clap::Command::default().no_binary_name(true));
    let command = Command::from_arg_matches(&program.get_matches_from(arguments));
    command.map_err(|why| Failure::new(why.to_string()))?.into_feed()
}

/// Executes `synod` with the arguments, or says how to get it.
fn pass_to_synod(command: &str, arguments: &[OsString]) -> Failure {
    match installed::synod() {
        Some(synod) => installed::execute(&synod, arguments),
        None => Failure::new(format!(
            "`{command}` needs another program: {}",
            installed::describe_missing("synod")
        )),
    }
}

fn draws_chart(command: &Command) -> bool {
    matches!(command, Command::Store(StoreCommand::Bench(bench)) if bench.has_chart())
}

/// Runs `serve`, which reads its arguments as etcd does.
pub fn serve(arguments: &[OsString]) -> ExitCode {
    let settings = Settings::read::<Serve>(arguments);
    match settings.and_then(|settings| Ok((settings.parse::<Serve>()?, settings.warnings))) {
        Ok((serve, warnings)) => finish(serve.run(warnings), false),
        Err(why) => finish(Err(Failure::new(why)), asks_for_json()),
    }
}

impl Service for Command {
    const SERVERS: Servers = up::SERVERS;
    const ABOUT: &'static str = "A replicated key-value store for any etcd v3 client";
    const START: Option<&'static str> = Some(START);
    /// The store builds without the lab, and `synod` writes its completions and its manual.
    const HAS_TOOLS: bool = false;
    const REPLAY: Option<Replay> = Some(crate::feed::replay);

    fn version() -> String {
        long_version().into()
    }

    fn run(self, _: &ArgMatches) -> Result<(), Failure> {
        match self {
            Command::Backup(backup) => backup.run(),
            Command::Store(command) => command.execute(),
            #[cfg(feature = "lab")]
            Command::Chaos(chaos) => chaos.run(),
            Command::Drill(drill) => drill.run(&mut StoreRunbook),
            #[cfg(feature = "lab")]
            Command::Engines(engines) => engines.run(),
            #[cfg(feature = "lab")]
            Command::Lab(command) => command.run(),
            #[cfg(feature = "lab")]
            Command::Verify(verify) => verify.run(),
        }
    }

    fn check(self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        match self {
            Command::Store(StoreCommand::Up(up)) => up.check(warnings),
            _ => unreachable!("Only servers are checked."),
        }
    }

    fn into_feed(self) -> Result<Box<dyn Feed>, Failure> {
        let Command::Backup(backup) = self else { unreachable!("Only `backup` has a feed.") };
        backup.into_feed()
    }
}

impl StoreCommand {
    /// Runs the command, prints its error, and returns the exit code.
    pub fn run(self) -> ExitCode {
        // A server has no result to print as JSON, so its errors go to standard error.
        let is_server = matches!(self, StoreCommand::Up(_));
        finish(self.execute(), asks_for_json() && !is_server)
    }

    fn execute(self) -> Result<(), Failure> {
        match self {
            StoreCommand::Up(up) => up.run(),
            StoreCommand::Serve(serve) => serve.run(Vec::new()),
            StoreCommand::Config(config) => config.run(),
            StoreCommand::Keys(keys) => keys.run(),
            StoreCommand::Restore(restore) => restore.run(),
            StoreCommand::Migrate(migrate) => migrate.run(),
            StoreCommand::Top(command) => command.run(),
            StoreCommand::Bench(command) => command.run(),
            #[cfg(feature = "quorum")]
            StoreCommand::Quorum(command) => command.run(),
        }
    }
}
