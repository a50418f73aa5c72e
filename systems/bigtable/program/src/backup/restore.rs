//! `restore`.

use std::time::UNIX_EPOCH;
use std::{io, mem};

use bigtable::RESTORE_QUALIFIER;
use bigtable_api::Client;
use bigtable_rows::{
    Administration, Aggregator, Cell, Code, Error, Mutation, Name, Request, Response, Row,
    RowMutation, Schema, TRANSIENT_PREFIX, TimeRange,
};
use commands::backup::{Input, RestoreFlags, Summary};
use commands::failure::Failure;
use commands::print::print_notice;
use commands::program::runtime;
use futures_util::stream::{FuturesUnordered, StreamExt};
use gfs_beside::address;

use super::file::{self, Entry, FORMAT};
use super::plan::{self, Target};
use super::retry::{Retries, execute};
use super::{PATIENCE, USUAL_ADDRESS};
use crate::login::Login;

/// The bytes after which a request ends. A mutation counts at least 16 and may get a mark, so a
/// request has fewer than the 100,000 that are allowed.
const BATCH_BYTES: usize = 768 << 10;

/// The requests in flight.
const WINDOW: usize = 8;

/// The versions that the mark of a write to a full row deletes: a millisecond 285,000 years away.
const MARK_TIME: TimeRange =
    TimeRange { start: 9_000_000_000_000_000_000, end: Some(9_000_000_000_000_001_000) };

/// The arguments of `restore`.
#[derive(clap::Args)]
#[command(after_help = "\
The whole file is checked first. Clients must not use a new table before this command has ended.
Retry an interrupted restore with --replace.

  synod-bigtable restore monday.backup --rename pages=pages-of-monday")]
pub struct Restore {
    #[command(flatten)]
    flags: RestoreFlags,
    /// Replace the tables that have the names of those in the file, once all rows are loaded beside
    /// them [default: fail if such a table exists]
    #[arg(long)]
    replace: bool,
    /// Give a table of the file another name. Each side is an ID or a whole name. Repeatable
    #[arg(long, value_name = "OLD=NEW", value_parser = plan::parse_rename)]
    rename: Vec<(String, String)>,
    /// Remove the limits of age from the rules of garbage collection, so that cells which have
    /// expired since the backup stay
    #[arg(long)]
    keep_expired: bool,
    /// The client addresses of some servers. If one fails, the next takes over
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',',
        default_value = USUAL_ADDRESS, value_parser = address)]
    endpoints: Vec<String>,
    #[command(flatten)]
    login: Login,
}

/// What a file holds.
#[derive(Default)]
struct Contents {
    tables: Vec<(Name, Schema)>,
    rows: usize,
    /// The cells that their tables would hide by now.
    expired: usize,
}

impl Restore {
    pub fn run(self) -> Result<(), Failure> {
        self.flags.restore(&FORMAT, check, describe, |input, contents| {
            let mut targets = plan::targets(&contents.tables, &self.rename)?;
            if contents.expired > 0 && !self.keep_expired {
                print_notice(format_args!(
                    "cells that have expired since the backup: {}. To read them, restore with \
                     --keep-expired",
                    contents.expired
                ));
            }
            runtime()?.block_on(async {
                let client = self.login.connect(&self.endpoints, PATIENCE).await?;
                plan::stage(&client, &mut targets, self.replace).await.map_err(io::Error::other)?;
                restore(&client, input, &targets, self.keep_expired).await.map_err(io::Error::other)
            })?;
            let mut summary = describe(&contents);
            let Contents { tables, rows, .. } = contents;
            summary.text =
                format!("The backup is restored. Tables: {}. Rows: {rows}.", tables.len());
            Ok(summary)
        })
    }
}

async fn restore(
    client: &Client,
    input: &mut Input,
    targets: &[Target],
    keeps_expired: bool,
) -> Result<(), Error> {
    let replaced = match load(client, input, targets, keeps_expired).await {
        Ok(()) => replace(client, targets).await,
        failure => failure,
    };
    for table in targets.iter().filter_map(|it| it.staging.clone()) {
        // It is gone if it was renamed. If this fails, the next restore deletes it.
        let deleted = client.execute(Request::DeleteTable { table }).await;
        if deleted.is_err_and(|error| error.code != Code::NotFound) {
            break;
        }
    }
    replaced?;
    for Target { name, .. } in targets.iter().filter(|it| it.is_protected) {
        execute(client, Request::ProtectTable { table: name.clone(), is_protected: true }).await?;
    }
    Ok(())
}

/// Puts the staging tables in the places of their targets, all at once.
async fn replace(client: &Client, targets: &[Target]) -> Result<(), Error> {
    let staged = targets.iter().filter_map(|it| Some((it.staging.clone()?, it.name.clone())));
    let renames = Vec::from_iter(staged);
    if !renames.is_empty() {
        execute(client, Administration::RenameTables { renames, may_replace: true }.on("")).await?;
    }
    Ok(())
}

/// Creates and fills the tables of the file.
async fn load(
    client: &Client,
    input: &mut Input,
    targets: &[Target],
    keeps_expired: bool,
) -> Result<(), Error> {
    let mut names = targets.iter().map(|it| it.staging.as_ref().unwrap_or(&it.name));
    let mut current: Option<(Name, Schema)> = None;
    let mut in_flight = FuturesUnordered::new();
    while let Some(entry) = Entry::read(input).map_err(unreadable)? {
        match entry {
            Entry::Table { mut schema, splits, .. } => {
                // An interrupted restore leaves no table that `--replace` may not delete.
                schema.is_protected = false;
                if keeps_expired {
                    schema.keep_expired_cells();
                }
                current = names.next().map(|name| (name.clone(), schema));
                if let Some((table, schema)) = current.clone() {
                    execute(client, Request::CreateTable { table, schema, splits }).await?;
                }
            }
            Entry::Rows(rows) => {
                let Some((table, schema)) = &current else { continue };
                for entries in batches(schema, rows)? {
                    if in_flight.len() == WINDOW {
                        in_flight.next().await.transpose()?;
                    }
                    in_flight.push(write(client, table.clone(), entries));
                }
            }
        }
    }
    while in_flight.next().await.transpose()?.is_some() {}
    Ok(())
}

fn unreadable(why: io::Error) -> Error {
    Error::invalid(why.to_string())
}

fn check(input: &mut Input) -> io::Result<Contents> {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as i64;
    let mut contents = Contents::default();
    while let Some(entry) = Entry::read(input)? {
        match entry {
            Entry::Table { name, schema, .. } => contents.tables.push((name, schema)),
            Entry::Rows(rows) => {
                let (_, schema) = contents.tables.last().ok_or_else(archive::damaged)?;
                contents.rows += rows.len();
                contents.expired +=
                    rows.iter().map(|it| count_garbage(schema, it, now)).sum::<usize>();
            }
        }
    }
    Ok(contents)
}

/// Returns the number of cells in a row that a read at `now` leaves out.
fn count_garbage(schema: &Schema, row: &Row, now: i64) -> usize {
    let columns = row.cells.chunk_by(|a, b| a.family == b.family && a.qualifier == b.qualifier);
    let versions = columns.flat_map(|column| column.iter().enumerate());
    let is_garbage = |(newer, cell): &(usize, &Cell)| {
        schema.family(&cell.family).is_ok_and(|it| it.gc.collects(*newer, cell.timestamp, now))
    };
    versions.filter(is_garbage).count()
}

fn describe(contents: &Contents) -> Summary {
    file::describe(contents.tables.len(), contents.rows)
}

/// Cuts rows into requests. A large row takes several.
fn batches(schema: &Schema, rows: Vec<Row>) -> Result<Vec<Vec<RowMutation>>, Error> {
    let (mut all, mut last, mut size) = (Vec::new(), Vec::<RowMutation>::new(), 0);
    for Row { key, cells } in rows {
        for cell in cells {
            if cell.qualifier.starts_with(TRANSIENT_PREFIX) {
                continue;
            }
            let mutations = recreate(schema, cell)?;
            let added = mutations.iter().map(Mutation::size).sum::<usize>();
            if size > 0 && size + added > BATCH_BYTES {
                all.push(mem::take(&mut last));
                size = 0;
            }
            size += added;
            match last.last_mut().filter(|entry| entry.key == key) {
                Some(entry) => entry.mutations.extend(mutations),
                None => {
                    size += key.len();
                    last.push(RowMutation { key: key.clone(), mutations });
                }
            }
        }
    }
    all.extend((!last.is_empty()).then_some(last));
    Ok(all)
}

/// Returns the mutations that write a cell, and that write the same cell if they are repeated.
fn recreate(schema: &Schema, cell: Cell) -> Result<Vec<Mutation>, Error> {
    let Cell { family, qualifier, timestamp, value, .. } = cell;
    let Some(aggregator) = schema.family(&family)?.aggregator else {
        return Ok(vec![Mutation::set(&family, qualifier, timestamp, value)]);
    };
    let time =
        TimeRange { start: timestamp, end: timestamp.checked_add(schema.granularity.step()) };
    let deletion = Mutation::delete(&family, qualifier.clone(), time);
    if aggregator == Aggregator::UniqueCount {
        let merge = Mutation::MergeSketch { family, qualifier, timestamp, state: value };
        return Ok(vec![deletion, merge]);
    }
    let state = (*value).try_into().map(i64::from_be_bytes);
    let input = state.map_err(|_| Error::invalid("an aggregate in the file is not a number"))?;
    Ok(vec![deletion, Mutation::AddToCell { family, qualifier, timestamp, input }])
}

/// Writes entries, also if a row has reached its limit. A repeat writes the same cells.
async fn write(client: &Client, table: Name, mut entries: Vec<RowMutation>) -> Result<(), Error> {
    let mut retries = Retries::new();
    let mut is_marked = false;
    while let Err(error) = send(client, table.clone(), entries.clone()).await {
        if !is_marked && matches!(error.code, Code::FailedPrecondition | Code::Unavailable) {
            mark(&mut entries);
            is_marked = true;
        } else {
            retries.pause(error).await?;
        }
    }
    Ok(())
}

/// Adds the mark with which a full row takes further cells.
fn mark(entries: &mut [RowMutation]) {
    for RowMutation { mutations, .. } in entries {
        let (Mutation::SetCell { family, .. } | Mutation::DeleteFromColumn { family, .. }) =
            &mutations[0]
        else {
            unreachable!("The mutations of a cell begin with one of these.")
        };
        let mark = Mutation::delete(family, RESTORE_QUALIFIER, MARK_TIME);
        mutations.insert(0, mark);
    }
}

async fn send(client: &Client, table: Name, entries: Vec<RowMutation>) -> Result<(), Error> {
    match client.execute(Request::MutateRows { table, entries }).await? {
        Response::Mutated(results) => results.into_iter().collect(),
        other => Err(Error::invalid(format!("the response to a write is {other}"))),
    }
}
