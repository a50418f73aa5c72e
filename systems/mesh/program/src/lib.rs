//! Finds services, checks their health, and proxies their calls.
//!
//! An agent does not run on the crate `node`, because it has no log and gossips over UDP.

mod agent;
mod api;
mod bench;
#[cfg(feature = "lab")]
mod chaos;
mod client;
mod example;
pub mod fuzzing;
pub mod memberlist;
mod operator;
pub mod proxy;
mod redirect;
mod up;

use std::process::ExitCode;

use clap::{ArgMatches, Subcommand};
use commands::failure::Failure;
use commands::service::program::{self, Service};
use commands::service::servers::Servers;
use commands::version::describe_without_log;

pub use agent::shared::decode_shared;
pub use agent::store::decode_instance;

#[derive(Subcommand)]
enum Command {
    /// Run agents on this machine, with their store and an example of services
    Up(up::Up),
    /// Run one agent
    Serve(Box<agent::Serve>),
    #[command(flatten)]
    Proxy(proxy::Command),
    /// List the members of the group, or remove the instances of a failed agent
    Members(operator::Members),
    /// Show the members and the services that an agent sees
    Top(operator::Top),
    /// Measure registrations, queries, and the time until another agent knows of a change
    Bench(bench::Bench),
    /// Kill and pause real agents and their store, and check what clients see
    #[cfg(feature = "lab")]
    Chaos(chaos::Chaos),
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    #[cfg(feature = "lab")]
    register_lab();
    program::main::<Command>()
}

#[cfg(feature = "lab")]
fn register_lab() {
    exhibit::register([vec![mesh::lab::MESH, mesh::lab::LOCKS], proxy::entries()].concat());
    let own = [
        ("mesh/late-write", include_str!("../../stories/late-write.story")),
        ("mesh/resurrection", include_str!("../../stories/resurrection.story")),
    ];
    commands::lab::built_in::STORIES.register([&own, proxy::STORIES].concat().leak());
}

impl Service for Command {
    const SERVERS: Servers = Servers::new("mesh", &["serve", "up", "proxy"]);
    const ABOUT: &'static str = "Finds services, checks their health, and proxies their calls";
    const HAS_LAB: bool = cfg!(feature = "lab");

    fn version() -> String {
        describe_without_log(&[
            ("catalogue format", agent::store::FORMAT),
            ("format of keys and sessions", agent::shared::FORMAT),
        ])
    }

    fn run(self, _: &ArgMatches) -> Result<(), Failure> {
        match self {
            Command::Up(up) => up.run(),
            Command::Serve(serve) => serve.run(),
            Command::Proxy(command) => command.run(),
            Command::Members(members) => members.run(),
            Command::Top(top) => top.run(),
            Command::Bench(bench) => bench.run(),
            #[cfg(feature = "lab")]
            Command::Chaos(chaos) => chaos.run(),
        }
    }

    fn check(self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        match self {
            Command::Up(up) => up.check(warnings),
            Command::Serve(serve) => serve.check(warnings),
            Command::Proxy(proxy::Command::Proxy(proxy)) => proxy.check(warnings),
            _ => unreachable!("Only servers have settings."),
        }
    }
}
