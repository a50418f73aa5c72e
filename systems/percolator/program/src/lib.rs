//! The program `synod-percolator`: commands over the crate `percolator-client`.
//!
//! | module | content |
//! |---|---|
//! | `words`, `statement` | the language of transactions, for people and for programs |
//! | `duplicates`, `external` | observers: the paper's example, and any program |
//! | `cli` | the commands for tables, transactions, workers and benchmarks |
//! | `chaos` | real clients that are killed at every step |

mod chaos;
mod cli;
mod duplicates;
mod external;
pub mod fuzzing;
mod statement;
mod words;

use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use commands::completions::Completions;
use commands::failure::Failure;
use commands::lab::LabCommand;
use commands::lab::built_in::STORIES;
use commands::lab::verify::Verify;
use commands::manual::Manual;
use commands::program::{asks_for_json, finish, introduce, parse};

/// Transactions and observers on Bigtable
#[derive(Parser)]
#[command(name = "synod-percolator", version, arg_required_else_help = true,
    long_version = &*describe_version().leak())]
struct Program {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run a Bigtable on this machine, with some tables to try
    Up(cli::Up),
    #[command(flatten)]
    Client(cli::ClientCommand),
    /// Measure transactions beside plain requests, or the age of documents in an index
    Bench(cli::Bench),
    /// Kill and stall real clients at every step, and check what they saw
    Chaos(chaos::Chaos),
    /// Check a recorded history
    Verify(Verify),
    /// Print the completions for a shell
    Completions(Completions),
    /// Write the manual pages
    Manual(Manual),
    #[command(flatten)]
    Lab(LabCommand),
}

/// Runs the program with the arguments of this process.
pub fn main() -> ExitCode {
    introduce::<Program>();
    exhibit::register(percolator::lab::entries().to_vec());
    STORIES.register(&[
        ("percolator/dead-client", include_str!("../../stories/dead-client.story")),
        ("percolator/slow-client", include_str!("../../stories/slow-client.story")),
        ("percolator/late-prewrite", include_str!("../../stories/late-prewrite.story")),
        ("percolator/write-skew", include_str!("../../stories/write-skew.story")),
    ]);
    let program: Program = parse(std::env::args_os().collect());
    finish(program.command.run(), asks_for_json())
}

impl Command {
    fn run(self) -> Result<(), Failure> {
        match self {
            Command::Up(up) => up.run(),
            Command::Client(command) => command.run(),
            Command::Bench(bench) => bench.run(),
            Command::Chaos(chaos) => chaos.run(),
            Command::Verify(verify) => verify.run(),
            Command::Completions(script) => script.run(vec![Program::command()]),
            Command::Manual(manual) => manual.run(vec![Program::command()]),
            Command::Lab(command) => command.run(),
        }
    }
}

/// Returns the release, the commit and the format of cells. A client has no log and no peers.
fn describe_version() -> String {
    let of_node = commands::version::describe(&[]);
    let release = Vec::from_iter(of_node.lines().take(2)).join("\n");
    format!("{release}\ncell format: {}", percolator::layout::VERSION)
}
