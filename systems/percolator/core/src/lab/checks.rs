//! What the stored cells satisfy at every moment, across rows and tables.

use bigtable_rows::{Cell, Name};

use super::bigtable::{Bigtable, COPIES, LISTS};
use crate::Timestamp;
use crate::layout::{self, DATA, LockedCell, WRITE, Write};

pub fn is_atomic(bigtable: &Bigtable) -> Result<(), String> {
    bigtable.torn_transaction().map_or(Ok(()), |start| {
        Err(format!("The transaction that began at {start} is both committed and rolled back."))
    })
}

/// Every cell commits when its primary has, and a lock that remains can still find that out.
pub fn follows_primaries(bigtable: &Bigtable) -> Result<(), String> {
    for table in [LISTS, COPIES].map(Name::from) {
        let rows = bigtable.rows(&table);
        for row in &rows {
            for versions in layout::family(row, WRITE).chunk_by(Cell::has_column_of) {
                let values = row.column(DATA, &versions[0].qualifier);
                versions.iter().try_for_each(|record| check_record(bigtable, record, values))?;
            }
        }
        for cell in LockedCell::all(&table, &rows).map_err(|error| error.to_string())? {
            check_lock(bigtable, &cell)?;
        }
    }
    Ok(())
}

fn check_record(bigtable: &Bigtable, record: &Cell, values: &[Cell]) -> Result<(), String> {
    let Write { start, is_deletion } = Write::decode(&record.value).map_err(|it| it.to_string())?;
    let commit = Timestamp::of(record);
    if !bigtable.has_commit(start, commit) {
        return Err(format!("A cell of {start} commits at {commit}, but its primary does not."));
    }
    if !is_deletion && !values.iter().any(|value| Timestamp::of(value) == start) {
        return Err(format!("A commit at {commit} has no value."));
    }
    Ok(())
}

fn check_lock(bigtable: &Bigtable, cell: &LockedCell) -> Result<(), String> {
    let Some(commit) = bigtable.commits().get(&cell.start) else { return Ok(()) };
    if Some(*commit) <= bigtable.horizon {
        return Err(format!("A collection deletes versions while {} is locked.", cell.address));
    }
    let primary = &cell.lock.primary;
    let rows = bigtable.rows(&primary.table);
    let row = rows.iter().find(|row| row.key == primary.row);
    let records = row.map_or(&[][..], |row| row.column(WRITE, &primary.column));
    if records.iter().any(|record| Timestamp::of(record) == *commit) {
        return Ok(());
    }
    Err(format!("{} is still locked, but the record of its commit is gone.", cell.address))
}
