//! Another database, from which a run can restore a table that is ahead of its own oracle.

use super::bigtable::{Bigtable, COPIES};
use super::script::{Area, COLUMNS, Place, ROWS};
use super::snapshots::RESTORED;
use crate::commit::Commit;
use crate::layout;
use crate::tables::Creation;
use crate::transaction::Transaction;

/// Returns the cells that have values in the backup.
pub fn places() -> Vec<Place> {
    Area { table: 1, rows: 0..ROWS, columns: 0..COLUMNS }.places().step_by(3).collect()
}

/// Returns the database. Its commits are spread over this many timestamps, or a few more.
pub fn source(timestamps: u64) -> Bigtable {
    let mut source = Bigtable::default();
    let creation = Creation::new(&[COPIES]).and_then(|task| source.run(task));
    creation.expect("An empty Bigtable takes the table.");
    let places = places();
    for place in &places {
        for _ in 0..timestamps / places.len() as u64 {
            source.timestamp();
        }
        let mut transaction = Transaction::new(source.timestamp());
        let written = transaction.write(place.address(), Some(layout::encode(&RESTORED)));
        written.and_then(|()| source.run(Commit::new(transaction))).expect("Nothing conflicts.");
    }
    source
}
