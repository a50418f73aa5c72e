//! `chaos`: kills and stalls real clients at every step of their transactions, while old versions
//! are collected, and checks the history for snapshot isolation.

mod child;
mod driver;

use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use children::free_ports;
use clap::{Args, value_parser};
use commands::cluster::up::UpFlags;
use commands::failure::{Failure, conclude};
use commands::file;
use commands::print::print_line;
use commands::program::runtime;
use histories::Limits;
use histories::transactions::{IsolationModel, Level, Strength, Workload, verify_against};
use percolator_client::{Client, Error};

use crate::cli::{Connection, LocalBigtable, fail};
use driver::{Campaign, Record};

/// The time between two collections. It is also the age at which a transaction is too old.
const COLLECTION_INTERVAL: Duration = Duration::from_millis(300);

#[derive(Args)]
#[command(
    mut_arg("instance", |it| it.default_value("percolator-chaos")),
    mut_arg("lock_ttl", |it| it.default_value("50")),
    mut_arg("bigtable", |it| it.help("The servers; without any, the command starts a Bigtable")),
)]
pub struct Chaos {
    /// The transactions of all clients together
    #[arg(long, default_value_t = 2_000, value_parser = value_parser!(u64).range(1..=10_000_000))]
    transactions: u64,
    /// The processes that run at a time
    #[arg(long, default_value_t = 4, value_parser = value_parser!(u64).range(1..=64))]
    clients: u64,
    /// Chooses the transactions and the faults
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Write the history to this file, for `verify --model list-append`
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    /// Be one of the clients
    #[arg(long, hide = true)]
    as_client: bool,
    #[command(flatten)]
    connection: Connection,
}

impl Chaos {
    pub fn run(mut self) -> Result<(), Failure> {
        if self.as_client {
            return child::run(&self.connection);
        }
        file::can_write_all([self.history.as_deref()])?;
        let own = std::env::args_os().skip(1).map(|it| it.to_string_lossy().into_owned());
        let mut arguments = Vec::from_iter(own.chain(["--as-client".into()]));
        let folder = tempfile::tempdir().map_err(|error| Failure::new(error.to_string()))?;
        let mut bigtable = None;
        if self.connection.bigtable.is_empty() {
            let (data, base_port) = (folder.path().into(), free_ports(3));
            let flags = UpFlags { nodes: 3, data, base_port, json: true, with_parent: true };
            self.connection.bigtable =
                bigtable.insert(LocalBigtable::start(&flags)?).servers.clone();
            arguments.push(format!("--bigtable={}", self.connection.bigtable.join(",")));
        }
        let record = runtime()?.block_on(self.record(arguments))?;
        let written = self.history.as_ref().map_or(Ok(()), |path| file::write(path, &record.lines));
        let expected = IsolationModel { level: Level::Snapshot, strength: Strength::Strong };
        let report =
            verify_against(&record.lines, Workload::ListAppend, expected, &Limits::default());
        let report = report.map_err(|error| Failure::new(error.to_string()))?;
        print_line(format!("{record}\n{report}"));
        conclude(report.exit_code(), written)
    }

    async fn record(&self, arguments: Vec<String>) -> Result<Record, Failure> {
        let client = self.connection.client()?;
        client.create_tables(&child::TABLES).await.map_err(fail)?;
        let campaign = Campaign {
            arguments,
            prefix: format!("{}/", client.timestamp().await.map_err(fail)?),
            transactions: self.transactions,
            seed: self.seed,
            stall: 3 * self.connection.settings().lock_ttl,
            record: Mutex::default(),
        };
        let clients = self.clients;
        let run = tokio::task::spawn_blocking(move || campaign.run(clients));
        tokio::select! {
            record = run => record.expect("A driver does not panic.").map_err(Failure::new),
            Err(error) = collect(&client) => Err(fail(error)),
        }
    }
}

async fn collect(client: &Client) -> Result<(), Error> {
    loop {
        let before = client.timestamp().await?;
        tokio::time::sleep(COLLECTION_INTERVAL).await;
        match client.collect(before, |_| {}).await {
            // Bigtable may have faults of its own.
            Ok(_) | Err(Error::Bigtable(_)) => {}
            Err(error) => return Err(error),
        }
    }
}
