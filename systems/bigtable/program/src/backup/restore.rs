//! `restore`.

use std::{io, mem};

use bigtable::RESTORE_QUALIFIER;
use bigtable_api::Client;
use bigtable_rows::{
    Aggregator, Cell, Code, Error, Mutation, Name, Request, Response, Row, RowMutation, Schema,
    TRANSIENT_PREFIX, TimeRange,
};
use commands::backup::{Input, RestoreFlags, Summary};
use commands::failure::Failure;
use commands::program::runtime;
use futures_util::stream::{FuturesUnordered, StreamExt};
use gfs_beside::address;

use super::file::{self, Entry, FORMAT};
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
The whole file is checked first. Clients must not use its tables before this command has ended.
Retry an interrupted restore with --replace.")]
pub struct Restore {
    #[command(flatten)]
    flags: RestoreFlags,
    /// Delete the tables that have the names of those in the file. Without this, they are an error
    #[arg(long)]
    replace: bool,
    /// The client addresses of some servers. If one fails, the next takes over
    #[arg(long, visible_alias = "into", value_name = "ADDRESSES", value_delimiter = ',',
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
}

impl Restore {
    pub fn run(self) -> Result<(), Failure> {
        self.flags.restore(&FORMAT, check, describe, |input, contents| {
            runtime()?.block_on(async {
                let client = self.login.connect(&self.endpoints, PATIENCE).await?;
                self.make_room(&client, &contents).await.map_err(io::Error::other)?;
                self.load(&client, input, &contents).await.map_err(io::Error::other)
            })?;
            let mut summary = describe(&contents);
            let Contents { tables, rows } = contents;
            summary.text =
                format!("The backup is restored. Tables: {}. Rows: {rows}.", tables.len());
            Ok(summary)
        })
    }

    /// Makes sure that no table of the file exists. It deletes none unless it may delete all.
    async fn make_room(&self, client: &Client, contents: &Contents) -> Result<(), Error> {
        let mut existing = Vec::new();
        for (table, _) in &contents.tables {
            match execute(client, Request::GetTable { table: table.clone() }).await {
                Err(error) if error.code == Code::NotFound => continue,
                Ok(Some(Response::Table(schema))) if self.replace => schema.check_unprotected()?,
                Ok(_) => {
                    return Err(Error::invalid(format!("{table} exists. --replace deletes it")));
                }
                Err(error) => return Err(error),
            }
            existing.push(table.clone());
        }
        for table in existing {
            execute(client, Request::DeleteTable { table }).await?;
        }
        Ok(())
    }

    async fn load(
        &self,
        client: &Client,
        input: &mut Input,
        contents: &Contents,
    ) -> Result<(), Error> {
        let unreadable = |why: io::Error| Error::invalid(why.to_string());
        let (mut table, mut schema) = (Name::from(""), Schema::default());
        let mut in_flight = FuturesUnordered::new();
        while let Some(entry) = Entry::read(input).map_err(unreadable)? {
            match entry {
                Entry::Table { name, schema: saved, splits } => {
                    (table, schema) = (name, saved);
                    // An interrupted restore leaves no table that `--replace` may not delete.
                    schema.is_protected = false;
                    let (table, schema) = (table.clone(), schema.clone());
                    execute(client, Request::CreateTable { table, schema, splits }).await?;
                }
                Entry::Rows(rows) => {
                    for entries in batches(&schema, rows)? {
                        if in_flight.len() == WINDOW {
                            in_flight.next().await.transpose()?;
                        }
                        in_flight.push(write(client, table.clone(), entries));
                    }
                }
            }
        }
        while in_flight.next().await.transpose()?.is_some() {}
        for (table, _) in contents.tables.iter().filter(|(_, schema)| schema.is_protected) {
            execute(client, Request::ProtectTable { table: table.clone(), is_protected: true })
                .await?;
        }
        Ok(())
    }
}

fn check(input: &mut Input) -> io::Result<Contents> {
    let mut contents = Contents::default();
    while let Some(entry) = Entry::read(input)? {
        match entry {
            Entry::Table { name, schema, .. } => contents.tables.push((name, schema)),
            Entry::Rows(_) if contents.tables.is_empty() => return Err(archive::damaged()),
            Entry::Rows(rows) => contents.rows += rows.len(),
        }
    }
    Ok(contents)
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
