//! `worker`: runs an observer.

use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::{Args, value_parser};
use commands::failure::Failure;
use commands::print::{print_notice, print_or_continue};
use commands::report::Format;
use commands::service::lifetime::Lifetime;
use percolator_client::{Change, Client, Error, Observer, Outcome, Settings, Transaction};
use serde_json::json;

use super::monitor::AdminFlag;
use super::{Connection, fail};
use crate::{duplicates, external, words};

/// The programs that run at a time, unless a flag says otherwise. Each is a process.
const PROGRAMS: u16 = 16;

pub const HELP: &str = "\
The first worker of an observer registers it, and notifies it of all cells of its column. Further
workers with the same name share the changes. Each commit prints the row and the timestamp.

  synod-percolator worker index documents contents --duplicates duplicates
  synod-percolator worker edits documents contents --run ./count-words.sh

A program runs once for each change, with TABLE, ROW and COLUMN in its environment. It prints
statements, and reads their results from standard input. They commit if it exits with the code 0.";

#[derive(Args)]
pub struct Work {
    /// The name of the observer
    name: String,
    /// The observed table
    table: String,
    /// The observed column
    #[arg(value_parser = words::parser())]
    column: Bytes,
    /// The observer: a command of the shell
    #[arg(long, value_name = "COMMAND", required_unless_present = "duplicates")]
    run: Option<String>,
    /// The observer: keep an index of the rows with equal values in this table
    #[arg(long, value_name = "TABLE", conflicts_with = "run")]
    duplicates: Option<String>,
    /// The most changes that this worker handles at a time [default: 128; with --run, 16]
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u16).range(1..=256))]
    concurrency: Option<u16>,
    /// The seconds after which an observer is stopped. Its change is then tried again, as is one
    /// whose observer has failed or whose worker has died
    #[arg(long, value_name = "SECONDS", default_value_t = 10,
        value_parser = value_parser!(u64).range(1..=86_400))]
    lease: u64,
    /// End when no change is left, or at the first failure
    #[arg(long)]
    until_idle: bool,
    #[command(flatten)]
    admin: AdminFlag,
}

impl Work {
    pub async fn run(self, connection: &Connection, format: Format) -> Result<(), Failure> {
        let lease = Duration::from_secs(self.lease);
        let client =
            Client::new(connection.servers()?, Settings { lease, ..connection.settings() });
        let observer = Observer::new(&self.name, &self.table, &self.column);
        let observer = observer.map_err(fail)?;
        let monitor = self.admin.start(&client)?;
        if let Some(index) = &self.duplicates {
            client.check_table(index).await.map_err(fail)?;
        }
        let mut worker = client.observe(observer.clone()).await.map_err(fail)?;
        let concurrency = self.concurrency.or(self.run.as_ref().map(|_| PROGRAMS));
        worker.concurrency = concurrency.map_or(worker.concurrency, usize::from);
        worker.stops_when_idle = self.until_idle;
        let observe = async |transaction: &mut Transaction, change: &Change| {
            let run = self.observe(&observer, transaction, change);
            let why = || format!("The observer has run for {lease:?}. Raise --lease.");
            let began = Instant::now();
            let result = tokio::time::timeout(lease, run).await;
            monitor.observer_durations.add(began.elapsed());
            result.unwrap_or_else(|_| Err(Error::Invalid(why())))
        };
        let mut result = Ok(());
        let report = |row: &Bytes, outcome| {
            monitor.note_outcome(&outcome, lease);
            match outcome {
                Outcome::Committed(at) if format.is_json() => {
                    let row = words::json(row);
                    print_or_continue(json!({ "event": "committed", "row": row, "at": at.0 }));
                }
                Outcome::Committed(at) => print_or_continue(format!("{} {at}", words::name(row))),
                Outcome::Failed(error) if !error.is_retryable() => {
                    let place = if row.is_empty() { "search".into() } else { words::name(row) };
                    if self.until_idle || (row.is_empty() && matches!(error, Error::Corrupt(_))) {
                        result = Err(Failure::new(format!("{place}: {error}")));
                        return ControlFlow::Break(());
                    }
                    print_notice(format!("{place}: {error}"));
                }
                _ => {}
            }
            ControlFlow::Continue(())
        };
        // Programs have process groups of their own, which only the end of their runs kills.
        let mut lifetime = Lifetime::begin(false)?;
        lifetime.report_ready();
        let is_stopped = tokio::select! {
            () = worker.run(observe, report) => false,
            () = lifetime.until_stop() => true,
        };
        if is_stopped && self.until_idle {
            return Err(Failure::new("The worker was stopped before it was idle."));
        }
        result
    }

    async fn observe(
        &self,
        observer: &Observer,
        transaction: &mut Transaction,
        change: &Change,
    ) -> Result<(), Error> {
        match (&self.duplicates, &self.run) {
            (Some(index), _) => duplicates::update(transaction, observer, index, change).await,
            (None, Some(command)) => external::run(command, observer, transaction, change).await,
            (None, None) => unreachable!("The parser demands an observer."),
        }
    }
}
