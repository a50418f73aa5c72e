//! The program `synod-percolator`: commands over the crate `percolator-client`.
//!
//! | module | content |
//! |---|---|
//! | `words`, `statement` | the language of transactions, for people and for programs |
//! | `duplicates`, `external` | observers: the paper's example, and any program |
//! | `cli` | the commands for tables, transactions, workers and benchmarks |
//! | `chaos` | real clients that are killed at every step |

#[cfg(feature = "lab")]
mod chaos;
mod cli;
mod duplicates;
mod external;
pub mod fuzzing;
mod statement;
mod words;

use std::process::ExitCode;

use clap::{ArgMatches, Subcommand};
use commands::failure::Failure;
use commands::service::program::{self, Service};
use commands::service::servers::Servers;
use commands::version::describe_without_log;

/// The base port of `up` beside another Bigtable, or beside MapReduce.
const SPARE_PORT: u16 = 8386;

#[derive(Subcommand)]
enum Command {
    /// Run a Bigtable on this machine, with some tables to try
    Up(cli::Up),
    #[command(flatten)]
    Client(cli::ClientCommand),
    /// Measure transactions beside plain requests, or the age of documents in an index
    Bench(cli::Bench),
    /// Kill and stall real clients at every step, and check what they saw
    #[cfg(feature = "lab")]
    Chaos(chaos::Chaos),
    /// Check a recorded history
    #[cfg(feature = "lab")]
    Verify(commands::lab::verify::Verify),
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    #[cfg(feature = "lab")]
    register_lab();
    program::main::<Command>()
}

#[cfg(feature = "lab")]
fn register_lab() {
    exhibit::register([percolator::lab::entries(), percolator_stack::entries()].concat());
    commands::lab::built_in::STORIES.register(&[
        ("percolator/dead-client", include_str!("../../stories/dead-client.story")),
        ("percolator/slow-client", include_str!("../../stories/slow-client.story")),
        ("percolator/late-prewrite", include_str!("../../stories/late-prewrite.story")),
        ("percolator/write-skew", include_str!("../../stories/write-skew.story")),
    ]);
}

impl Service for Command {
    const SERVERS: Servers =
        Servers::new("percolator", &["worker", "collect", "up"]).with_spare_port(Some(SPARE_PORT));
    const ABOUT: &'static str = "Transactions and observers on Bigtable";
    const HAS_LAB: bool = cfg!(feature = "lab");

    fn version() -> String {
        describe_without_log(&[("cell format", percolator::layout::VERSION.into())])
    }

    fn run(self, _: &ArgMatches) -> Result<(), Failure> {
        match self {
            Command::Up(up) => up.run(),
            Command::Client(command) => command.run(),
            Command::Bench(bench) => bench.run(),
            #[cfg(feature = "lab")]
            Command::Chaos(chaos) => chaos.run(),
            #[cfg(feature = "lab")]
            Command::Verify(verify) => verify.run(),
        }
    }

    fn check(self, warnings: &mut Vec<String>) -> Result<String, Failure> {
        match self {
            Command::Up(up) => up.cluster.check(warnings),
            Command::Client(cli::ClientCommand::Worker(worker)) => worker.check(),
            Command::Client(cli::ClientCommand::Collect(collect)) => collect.check(),
            _ => unreachable!("Only servers have settings."),
        }
    }
}
