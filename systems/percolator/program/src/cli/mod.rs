//! The commands that use a running Bigtable.

mod bench;
mod cells;
mod connection;
mod maintenance;
mod monitor;
mod up;
mod worker;

use clap::{Args, Subcommand};
use commands::failure::Failure;
use commands::program::runtime;
use commands::report::Format;

pub use bench::Bench;
pub use connection::{Connection, fail};
#[cfg(feature = "lab")]
pub use up::LocalBigtable;
pub use up::Up;

#[derive(Subcommand)]
pub enum ClientCommand {
    /// Create tables with transactions, or list them
    Create(Connected<maintenance::Create>),
    /// Delete a table, without harm to the commits that span other tables
    DeleteTable(Connected<maintenance::DeleteTable>),
    /// Print the value of a cell; the exit code is 1 if it has none
    Get(Connected<cells::Get>),
    /// Print the cells of one snapshot of a table
    Scan(Connected<cells::Scan>),
    /// Run statements in one transaction
    #[command(after_help = format!("{}\n\n{}", crate::statement::HELP, cells::EXAMPLES))]
    Transaction(Connected<cells::Statements>),
    /// Run an observer for each change of a column
    #[command(after_help = format!("{}\n\n{}", worker::HELP, crate::statement::HELP))]
    Worker(Connected<worker::Work>),
    /// List the observers, or remove one
    Observers(Connected<maintenance::Observers>),
    /// List the locks of commits that are running or have died
    Locks(Connected<maintenance::Locks>),
    /// Find out whether a transaction has committed, and roll it back if not (exit code 1)
    Resolve(Connected<maintenance::Resolve>),
    /// Resolve the locks of dead clients, and delete old versions
    Collect(Connected<maintenance::Collect>),
}

// A command's own arguments, and those of the connection.
#[derive(Args)]
pub struct Connected<T: Args> {
    #[command(flatten)]
    own: T,
    #[command(flatten)]
    format: Format,
    #[command(flatten)]
    connection: Connection,
}

impl<T: Args> Connected<T> {
    /// Reads the files that the flags name, and calls no server.
    pub fn check(&self) -> Result<String, Failure> {
        runtime()?.block_on(async { self.connection.servers().map(drop) })?;
        Ok(format!("The command works on {}.", self.connection.settings().instance))
    }
}

impl ClientCommand {
    pub fn run(self) -> Result<(), Failure> {
        runtime()?.block_on(async {
            match self {
                ClientCommand::Create(it) => {
                    it.own.run(it.connection.client()?, it.format).await.map_err(fail)
                }
                ClientCommand::DeleteTable(it) => {
                    it.own.run(it.connection.client()?, it.format).await.map_err(fail)
                }
                ClientCommand::Get(it) => it.own.run(it.connection.client()?, it.format).await,
                ClientCommand::Scan(it) => {
                    it.own.run(it.connection.client()?, it.format).await.map_err(fail)
                }
                ClientCommand::Transaction(it) => {
                    it.own.run(it.connection.client()?, it.format).await.map_err(fail)
                }
                ClientCommand::Worker(it) => it.own.run(&it.connection, it.format).await,
                ClientCommand::Observers(it) => {
                    it.own.run(it.connection.client()?, it.format).await.map_err(fail)
                }
                ClientCommand::Locks(it) => {
                    it.own.run(it.connection.client()?, it.format).await.map_err(fail)
                }
                ClientCommand::Resolve(it) => it.own.run(it.connection.client()?, it.format).await,
                ClientCommand::Collect(it) => it.own.run(it.connection.client()?, it.format).await,
            }
        })
    }
}
