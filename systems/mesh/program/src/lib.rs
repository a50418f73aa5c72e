//! Finds services, checks their health, and proxies their calls.

pub mod proxy;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use commands::lab::LabCommand;
use commands::program::{asks_for_json, finish, introduce, parse};

/// Finds services, checks their health, and proxies their calls
#[derive(Parser)]
#[command(name = "synod-mesh", version)]
struct Program {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    #[command(flatten)]
    Proxy(proxy::Command),
    #[command(flatten)]
    Lab(LabCommand),
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    introduce::<Program>();
    exhibit::register(proxy::entries());
    commands::lab::built_in::STORIES.register(proxy::STORIES);
    let program: Program = parse(std::env::args_os().collect());
    let result = match program.command {
        Command::Proxy(command) => command.run(),
        Command::Lab(command) => command.run(),
    };
    finish(result, asks_for_json())
}
