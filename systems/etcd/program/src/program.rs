//! The command line of the program `synod-etcd`.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use commands::failure::{CODES, Failure};
use commands::program::{asks_for_json, finish, parse};

use crate::serve::Serve;
use crate::settings::Settings;
use crate::{bench, config, migrate, restore, top, up};

/// A replicated key-value store for any etcd v3 client.
#[derive(Parser)]
#[command(name = "synod-etcd", version, arg_required_else_help = true, after_long_help = CODES)]
struct Program {
    #[command(subcommand)]
    command: StoreCommand,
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
    /// Begin a new cluster with the content of a backup, also one of etcd
    Restore(restore::Restore),
    /// Begin a new cluster with the content of a running etcd
    Migrate(migrate::Migrate),
    /// Show what a running cluster does: members, their state and the load
    Top(top::Top),
    /// Measure clusters with etcd's API under load, one or several side by side
    Bench(bench::Bench),
}

/// Runs the program `synod-etcd`. The first argument is its name.
pub fn main(arguments: Vec<OsString>) -> ExitCode {
    if arguments.get(1).is_some_and(|command| command == "serve") {
        return serve(&arguments[2..]);
    }
    parse::<Program>(arguments).command.run()
}

/// Runs `serve`, which reads its arguments as etcd does.
pub fn serve(arguments: &[OsString]) -> ExitCode {
    let settings = Settings::read::<Serve>(arguments);
    match settings.and_then(|settings| Ok((settings.parse::<Serve>()?, settings.warnings))) {
        Ok((serve, warnings)) => finish(serve.run(warnings), false),
        Err(why) => finish(Err(Failure::new(why)), asks_for_json()),
    }
}

impl StoreCommand {
    /// Runs the command, prints its error, and returns the exit code.
    pub fn run(self) -> ExitCode {
        // A server has no result to print as JSON, so its errors go to standard error.
        let is_server = matches!(self, StoreCommand::Up(_));
        let result = match self {
            StoreCommand::Up(up) => up.run(),
            StoreCommand::Serve(serve) => serve.run(Vec::new()),
            StoreCommand::Config(config) => config.run(),
            StoreCommand::Restore(restore) => restore.run(),
            StoreCommand::Migrate(migrate) => migrate.run(),
            StoreCommand::Top(command) => command.run(),
            StoreCommand::Bench(command) => command.run(),
        };
        finish(result, asks_for_json() && !is_server)
    }
}
