//! `bench`: measures replicas in a temporary folder.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use bayou::ReplicaId;
use clap::{Args, Subcommand};
use commands::print::print_line;
use rusqlite::{Connection, named_params};
use serde_json::json;

use crate::api;
use crate::error::Result;
use crate::folder::{Folder, MAX_STEPS, new_identity};
use crate::http::client::Peer;
use crate::http::server::{self, Access};
use crate::sql::operation::Document;
use crate::transfer::BATCH_ITEMS;

const SCHEMA: &str = "CREATE TABLE meetings (hour INTEGER PRIMARY KEY, title TEXT NOT NULL)";
const CHECK: &str = "SELECT title FROM meetings WHERE hour = :hour";
const UPDATE: &str = "INSERT INTO meetings VALUES (:hour, :title)";
/// A write on which every reservation depends.
const RETITLE: &str = "UPDATE meetings SET title = upper(title)";
const TITLE: &str = "a meeting whose title has about fifty characters";

/// The number of synchronisations of which the median is taken.
const SAMPLES: i64 = 21;

#[derive(Args)]
pub struct Bench {
    #[command(subcommand)]
    benchmark: Benchmark,
    /// The directory in which the temporary replicas are made; its disk matters
    #[arg(long, global = true)]
    #[arg(default_value = ".", value_name = "DIR")]
    folder: PathBuf,
    /// Print JSON
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum Benchmark {
    /// Synchronise 10 writes over HTTP: 5 of the primary, and 5 that they overtake
    Sync {
        /// The number of rows in the database
        #[arg(long, default_value_t = 1_000)]
        rows: u32,
    },
    /// Put an unrelated commit before tentative writes, and then one that redoes them all. Run the
    /// same SQL in plain SQLite
    Redo {
        /// The number of tentative writes
        #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..))]
        writes: u32,
    },
}

/// A primary that is served, and another replica.
struct Pair {
    primary: Arc<Folder>,
    peer: Peer,
    other: Folder,
}

impl Bench {
    pub fn run(self) -> Result<()> {
        let folder = tempfile::TempDir::with_prefix_in("synod-bayou-bench-", &self.folder)?;
        let figures = match self.benchmark {
            Benchmark::Sync { rows } => synchronise(folder.path(), rows.into())?,
            Benchmark::Redo { writes } => redo(folder.path(), writes.into())?,
        };
        match self.json {
            true => print_line(serde_json::Value::from_iter(figures)),
            false => {
                figures.iter().for_each(|(name, value)| print_line(format!("{value:12.1}  {name}")))
            }
        }
        Ok(())
    }
}

fn synchronise(folder: &Path, rows: i64) -> Result<Vec<(&'static str, f64)>> {
    let pair = Pair::new(folder, rows)?;
    let mut times = Vec::new();
    for sample in 0..SAMPLES {
        for hour in (rows + 10 * sample..).step_by(2).take(5) {
            reserve(&pair.primary, hour)?;
            reserve(&pair.other, hour + 1)?;
        }
        times.push(seconds(|| pair.synchronise())?);
    }
    times.sort_by(f64::total_cmp);
    Ok(vec![("ms for a synchronisation", 1e3 * times[times.len() / 2])])
}

fn redo(folder: &Path, writes: i64) -> Result<Vec<(&'static str, f64)>> {
    let pair = Pair::new(folder, 0)?;
    let accepting = seconds(|| (0..writes).try_for_each(|hour| reserve(&pair.other, hour)))?;
    reserve(&pair.primary, writes)?;
    let sparing = pair.overtake()?;
    api::write(&pair.primary, Document::from_sql(RETITLE), &mut None)?;
    let redoing = pair.overtake()?;
    let rate = |seconds| writes as f64 / seconds;
    Ok(vec![
        ("writes/s accepted", rate(accepting)),
        ("writes/s overtaken by an unrelated commit", rate(sparing)),
        ("writes/s undone and redone", rate(redoing)),
        ("writes/s in plain SQLite", rate(plain(&folder.join("plain.db"), writes, 0)?)),
        (
            "writes/s in plain SQLite, prepared once",
            rate(plain(&folder.join("once.db"), writes, 2)?),
        ),
    ])
}

/// Returns the seconds for the same checks and updates in one transaction, with this many
/// statements in the cache.
fn plain(file: &Path, writes: i64, cached: usize) -> Result<f64> {
    let connection = Connection::open(file)?;
    connection.set_prepared_statement_cache_capacity(cached);
    connection.execute_batch("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL")?;
    connection.execute_batch(SCHEMA)?;
    seconds(|| {
        connection.execute_batch("BEGIN")?;
        for hour in 0..writes {
            if !connection.prepare_cached(CHECK)?.exists([hour])? {
                let values = named_params! { ":hour": hour, ":title": TITLE };
                connection.prepare_cached(UPDATE)?.execute(values)?;
            }
        }
        Ok(connection.execute_batch("COMMIT")?)
    })
}

impl Pair {
    fn new(folder: &Path, rows: i64) -> Result<Pair> {
        let identity = new_identity(MAX_STEPS)?;
        let primary = Arc::new(Folder::create(&folder.join("n0"), &identity, ReplicaId::PRIMARY)?);
        api::write(&primary, Document::from_sql(SCHEMA), &mut None)?;
        for first in (0..rows).step_by(100_000) {
            let fill = format!(
                "WITH hours(hour) AS (SELECT {first} UNION ALL SELECT hour + 1 FROM hours LIMIT {})
                 INSERT INTO meetings SELECT hour, '{TITLE}' FROM hours",
                (rows - first).min(100_000)
            );
            api::write(&primary, Document::from_sql(fill), &mut None)?;
        }
        let address = ([127, 0, 0, 1], 0).into();
        let served =
            server::start(primary.clone(), address, Access::default(), server::USUAL_CLIENTS)?;
        let peer = Peer::plain(served)?;
        let pair = Pair { other: peer.create_replica(&folder.join("n1"))?, primary, peer };
        pair.synchronise().map(|()| pair)
    }

    /// Puts the primary's new commit before the other's writes, and returns the seconds that this
    /// takes. The commit travels alone, so that those stay tentative.
    fn overtake(&self) -> Result<f64> {
        let Pair { primary, other, .. } = self;
        let mut receiver = other.with(|replica| Ok(replica.state().known.clone()))?;
        let batch = primary.with(|replica| Ok(replica.next_batch(&mut receiver, |_| false)?))?;
        other.with(|replica| Ok(batch.into_iter().try_for_each(|it| replica.receive(it))?))?;
        seconds(|| other.catch_up())
    }

    fn synchronise(&self) -> Result<()> {
        self.peer.synchronise(&self.other, BATCH_ITEMS, |_| {}).map(drop)
    }
}

fn reserve(folder: &Folder, hour: i64) -> Result<()> {
    let write = json!({
        "check": { "query": CHECK, "expect": [] },
        "update": UPDATE,
        "params": { "hour": hour, "title": TITLE },
    });
    api::write(folder, Document::parse(write.to_string().as_bytes())?, &mut None).map(drop)
}

fn seconds(work: impl FnOnce() -> Result<()>) -> Result<f64> {
    let start = Instant::now();
    work().map(|()| start.elapsed().as_secs_f64())
}
