//! The commands of `synod-tracing`.

mod backup;
mod bench;
#[cfg(feature = "lab")]
mod chaos;
mod drill;
mod flags;
mod read;
mod serve;
mod shop;

use std::process::ExitCode;

use clap::{ArgMatches, Subcommand};
use commands::failure::Failure;
use commands::service::program::{self, Service};
use commands::service::servers::Servers;
use commands::version::describe_without_log;

#[derive(Subcommand)]
enum Command {
    /// Run three collectors on this machine
    Up(serve::Up),
    /// Run one collector
    Serve(serve::Serve),
    /// List the newest traces that have a matching span
    Search(read::Search),
    /// Draw a trace as a waterfall, with its critical path
    Show(read::Show),
    /// List the services, and the calls between them
    Map(read::Map),
    /// Show the state of all collectors
    Top(read::Top),
    /// Write the spans of all collectors to a file
    Backup(backup::Backup),
    /// Send the spans of a backup to a collector
    Restore(backup::Restore),
    /// Measure a collector with the traces of an imagined shop, which stay in its store
    Bench(bench::Bench),
    /// Rehearse what operators do on real processes, and check that no write is lost
    Drill(commands::drill::Drill),
    /// Inject faults into real collectors, and check that they keep what they acknowledge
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
    exhibit::register(dapper::lab::entries().to_vec());
    commands::lab::built_in::STORIES.register(&[
        ("tracing/one-request", include_str!("../../../stories/one-request.story")),
        ("tracing/lost-parent", include_str!("../../../stories/lost-parent.story")),
        ("tracing/trusted-clocks", include_str!("../../../stories/trusted-clocks.story")),
        ("tracing/sampled-at-each-hop", include_str!("../../../stories/sampled-at-each-hop.story")),
    ]);
}

impl Service for Command {
    const SERVERS: Servers = Servers::new("tracing", &["serve", "up"]);
    const ABOUT: &'static str = "Collects traces by OTLP, and draws them";
    const HAS_LAB: bool = cfg!(feature = "lab");

    fn version() -> String {
        describe_without_log(&[("block format", dapper::block::VERSION.into())])
    }

    fn run(self, _: &ArgMatches) -> Result<(), Failure> {
        match self {
            Command::Up(up) => up.run(),
            Command::Serve(serve) => serve.run(),
            Command::Search(search) => block_on(search.run()),
            Command::Show(show) => block_on(show.run()),
            Command::Map(map) => block_on(map.run()),
            Command::Top(top) => top.run(),
            Command::Backup(backup) => backup.run(),
            Command::Restore(restore) => restore.run(),
            Command::Bench(bench) => block_on(bench.run()),
            Command::Drill(drill) => drill.run(&mut drill::CollectorRunbook),
            #[cfg(feature = "lab")]
            Command::Chaos(chaos) => block_on(chaos.run()),
        }
    }

    fn check(self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        match self {
            Command::Up(up) => up.cluster.check(warnings),
            Command::Serve(serve) => serve.check(warnings),
            _ => unreachable!("Only servers have settings."),
        }
    }
}

fn block_on(command: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    let runtime = commands::program::runtime()?;
    let result = runtime.block_on(command);
    // A read may hang on a disk, and nobody needs its result.
    runtime.shutdown_background();
    result
}
