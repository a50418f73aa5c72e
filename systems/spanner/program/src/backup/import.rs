//! `restore --as`: one database or table of a backup, into a running cluster.

use std::io;
use std::time::{Duration, Instant};

use commands::backup::{Input, Summary, check_interrupt};
use spanner_sql::{Import, ImportPlace};

use super::Contents;
use super::calls::{Call, Reply};
use super::format::{Rows, for_each_block};
use super::members::Members;
use super::steps::unexpected;
use crate::scram::random;

/// The time after which it renews the lease of five minutes, while it passes other tables.
const RENEWAL_PERIOD: Duration = Duration::from_secs(20);

/// The flags that choose a part of a backup.
#[derive(clap::Args)]
pub struct ImportFlags {
    /// Restore only this database, or one of its tables, into a cluster that may be in use
    #[arg(long, value_name = "NAME", requires = "name", conflicts_with = "check")]
    database: Option<String>,
    /// Restore only this table of that database. The schema is public, unless it names one
    #[arg(long, value_name = "[SCHEMA.]NAME", requires = "database")]
    table: Option<String>,
    /// The name of the new database or table. A table keeps its schema, unless this names one
    #[arg(long = "as", value_name = "NAME", requires = "database")]
    name: Option<String>,
    /// Put the table into this database instead of the one that it came from
    #[arg(long, value_name = "NAME", requires = "table")]
    into_database: Option<String>,
}

impl ImportFlags {
    /// Returns the import from a backup with a catalog, if the flags ask for one.
    pub fn import(&self, catalog: Rows) -> Option<Import> {
        let mut import = Import::default();
        import.database = self.database.clone()?;
        import.name = self.name.clone()?;
        import.table.clone_from(&self.table);
        import.into_database.clone_from(&self.into_database);
        import.catalog = catalog;
        import.number = u64::from_ne_bytes(random());
        Some(import)
    }
}

/// Runs an import. After a failure, it removes the rows that it has loaded if it can.
pub fn run(
    members: &Members,
    import: &Import,
    input: &mut Input,
    contents: &Contents,
) -> io::Result<Summary> {
    let Reply::Place(place) = members.insist(Call::BeginImport(import.clone()))? else {
        return Err(unexpected().into());
    };
    let loaded = load(members, &place, input).and_then(|keys| {
        members.insist(Call::EndImport(import.clone(), place.clone())).map(|_| keys)
    });
    // If this fails too, the end of the lease removes them.
    let keys =
        loaded.inspect_err(|_| _ = members.call(&Call::AbandonImport(import.number).into()))?;
    let noun = if import.table.is_some() { "table" } else { "database" };
    let restored = Contents { time: contents.time, keys }.describe().warn(place.warnings);
    Ok(restored.worded(|contents| format!("The new {noun} {} has {contents}.", import.name)))
}

/// Returns the number of keys.
fn load(members: &Members, place: &ImportPlace, input: &mut Input) -> io::Result<usize> {
    let mut keys = 0;
    let mut renewed = Instant::now();
    for_each_block(input, |block| {
        check_interrupt()?;
        let rows = Rows::from_iter(block.into_iter().filter_map(|row| place.renumber(row)));
        keys += rows.len();
        if !rows.is_empty() || renewed.elapsed() > RENEWAL_PERIOD {
            members.insist(Call::LoadImport(place.schema, rows))?;
            renewed = Instant::now();
        }
        Ok(())
    })?;
    Ok(keys)
}
