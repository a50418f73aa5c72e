//! `create`, `delete-table`, `observers`, `locks`, `resolve` and `collect`.

use std::time::{Duration, Instant, UNIX_EPOCH};

use bytes::Bytes;
use clap::{Args, value_parser};
use commands::failure::Failure;
use commands::print::print_notice;
use commands::report::Format;
use commands::service::lifetime::Lifetime;
use percolator_client::{
    Address, Client, Collected, Error, Fate, Listed, LockedCell, Timestamp, TransactionId,
};
use serde_json::json;

use super::cells::print_commit;
use super::fail;
use super::monitor::AdminFlag;
use crate::words;

/// The time between two lines about the progress of a collection.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Args)]
pub struct Create {
    /// The tables; those that exist stay as they are. Without any, all are listed
    tables: Vec<String>,
}

#[derive(Args)]
pub struct DeleteTable {
    /// The table. Stop its writers first
    table: String,
}

#[derive(Args)]
pub struct Observers {
    /// Remove this observer and its notifications. Stop its workers first
    #[arg(long, value_name = "NAME")]
    remove: Option<String>,
}

#[derive(Args)]
pub struct Locks {
    /// The tables [default: all]
    tables: Vec<String>,
}

#[derive(Args)]
pub struct Resolve {
    /// The timestamp at which the transaction began
    #[arg(value_parser = value_parser!(u64).range(1..=Timestamp::MAX.0))]
    start: u64,
    /// The table of its primary cell
    table: String,
    /// The row key of that cell
    #[arg(value_parser = words::parser())]
    row: Bytes,
    /// The column of that cell
    #[arg(value_parser = words::parser())]
    column: Bytes,
}

#[derive(Args)]
pub struct Collect {
    /// The seconds that running transactions have to finish. The command takes a timestamp, waits
    /// for this time, and then deletes what only older transactions could read
    #[arg(long, value_name = "SECONDS", default_value_t = 60,
        value_parser = value_parser!(u64).range(..=365 * 86_400))]
    grace: u64,
    /// Begin again after each collection, also after one that fails
    #[arg(long)]
    repeat: bool,
    #[command(flatten)]
    admin: AdminFlag,
}

impl Create {
    pub async fn run(self, client: Client, format: Format) -> Result<(), Error> {
        if self.tables.is_empty() {
            for table in client.tables().await? {
                format.print(json!({ "table": *table }), &table);
            }
            return Ok(());
        }
        let names = Vec::from_iter(self.tables.iter().map(String::as_str));
        let created = client.create_tables(&names).await?;
        for name in names {
            let is_new = created.iter().any(|new| **new == *name);
            let text = format!("{name} {}", if is_new { "created" } else { "exists" });
            format.print(json!({ "table": name, "created": is_new }), text);
        }
        Ok(())
    }
}

impl DeleteTable {
    pub async fn run(self, client: Client, format: Format) -> Result<(), Error> {
        client.delete_table(&self.table).await?;
        format.print(json!({ "deleted": self.table }), format!("{} deleted", self.table));
        Ok(())
    }
}

impl Observers {
    pub async fn run(self, client: Client, format: Format) -> Result<(), Error> {
        let all = client.observers().await?;
        if let Some(name) = self.remove {
            // A removal that was interrupted has no entry any more, and must still finish.
            client.remove_observer(&name).await?;
            if !all.iter().any(|listed| *listed.observer.name == name) {
                return Err(Error::Invalid(format!("There is no observer {name}.")));
            }
            return Ok(());
        }
        for Listed { observer, is_ready } in all {
            let state = if is_ready { "" } else { " (its first worker has not finished starting)" };
            let column = words::name(&observer.column);
            let json = json!({
                "name": *observer.name, "table": *observer.table,
                "column": words::json(&observer.column), "ready": is_ready,
            });
            format.print(
                json,
                format!("{} observes {} {column}{state}", observer.name, observer.table),
            );
        }
        Ok(())
    }
}

impl Locks {
    pub async fn run(mut self, client: Client, format: Format) -> Result<(), Error> {
        if self.tables.is_empty() {
            self.tables.extend(client.tables().await?.iter().map(ToString::to_string));
        }
        for table in &self.tables {
            let mut next = Some(Bytes::new());
            while let Some(first) = next {
                let locks;
                (locks, next) = client.locks(table, first).await?;
                let now = UNIX_EPOCH.elapsed().unwrap_or_default();
                for LockedCell { address, start, lock } in locks {
                    let age = now.saturating_sub(Duration::from_millis(lock.written)).as_secs_f64();
                    let [cell, primary] = [&address, &lock.primary].map(words::address);
                    let json = json!({
                        "cell": words::address_json(&address), "seconds": age, "start": start.0,
                        "primary": words::address_json(&lock.primary),
                    });
                    format.print(
                        json,
                        format!("{cell} is locked for {age:.1}s by {start} {primary}"),
                    );
                }
            }
        }
        Ok(())
    }
}

impl Resolve {
    pub async fn run(self, client: Client, format: Format) -> Result<(), Failure> {
        let primary = Address::new(&self.table, self.row, self.column);
        let transaction = TransactionId { start: Timestamp(self.start), primary };
        match client.resolve(transaction).await.map_err(fail)? {
            Fate::Committed(commit) => {
                print_commit(commit, format);
                Ok(())
            }
            Fate::RolledBack => {
                format.print(json!({ "committed": null }), "rolled back");
                Err(Failure::verdict(1))
            }
            Fate::Forgotten | Fate::Running => Err(Failure::new(
                "The cell has no trace of that transaction. It is not its primary, or the \
                 transaction has aborted, or a collection has deleted the record.",
            )),
        }
    }
}

impl Collect {
    pub async fn run(self, client: Client, format: Format) -> Result<(), Failure> {
        let monitor = self.admin.start(&client)?;
        if !self.repeat {
            return self.collect(&client, format).await.map(drop).map_err(fail);
        }
        let mut lifetime = Lifetime::begin(false)?;
        lifetime.report_ready();
        let repeat = async {
            loop {
                let result = self.collect(&client, format).await;
                monitor.note_collection(&result);
                result.map_or_else(print_notice, drop);
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        };
        tokio::select! {
            never = repeat => never,
            () = lifetime.until_stop() => Ok(()),
        }
    }

    async fn collect(&self, client: &Client, format: Format) -> Result<Collected, Error> {
        let before = client.timestamp().await?;
        if self.grace > 0 {
            print_notice(format!("waiting {} s for transactions older than {before}", self.grace));
            tokio::time::sleep(Duration::from_secs(self.grace)).await;
        }
        let describe = |Collected { locks, rows }| {
            format!("collected before {before}: {locks} locks resolved, {rows} rows cleaned")
        };
        let mut shown = Instant::now();
        let show = |so_far| {
            if shown.elapsed() > PROGRESS_INTERVAL {
                shown = Instant::now();
                print_notice(describe(so_far) + " so far");
            }
        };
        let all = client.collect(before, show).await?;
        let json = json!({ "before": before.0, "locks": all.locks, "rows": all.rows });
        format.print(json, describe(all));
        Ok(all)
    }
}
