//! Cells that are ahead of the oracle, because their table comes from a backup.
//!
//! To a snapshot, such a cell looks like a concurrent commit, which it must ignore. A client that
//! meets a later cell reads the counter: no commit of this oracle is more than 1 above that. If the
//! cell is, the client advances the counter, and its transaction begins again.
//!
//! Transactions that began before can then no longer tell the two kinds apart. The oracle therefore
//! keeps the end of its last jump, and they fail too when they meet a later cell.

use alloc::vec;

use bigtable_rows::{ByteRange, Filter, Mutation, Row, TimeRange};
use bytes::Bytes;

use crate::layout::{self, WRITE, Write};
use crate::oracle::{self, COUNTERS, ROW, TABLE, TIMESTAMP};
use crate::{Context, Error, Operation, Purpose, Replies, Step, Task, Timestamp};

/// The column of the oracle's row that has the end of its last jump.
const JUMP: &[u8] = b"jump";

/// How far the counter jumps beyond a cell, so that one jump usually covers the whole table. Half
/// of all timestamps are enough for 4 million jumps.
const MARGIN: u64 = 1_000_000_000;

/// Fails with [`Error::TooOld`] unless the cells after a snapshot are of concurrent transactions.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct OracleCheck {
    snapshot: Timestamp,
    /// The counter is at least this if the cells are from this oracle.
    least_counter: u64,
    phase: Phase,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Idle,
    Reading,
    Jumping,
}

impl OracleCheck {
    /// Returns the task, if some rows have cells after the snapshot.
    pub fn of(rows: &[Row], snapshot: Timestamp) -> Option<OracleCheck> {
        let cells = rows.iter().flat_map(|row| &row.cells);
        let counters = cells.filter(|cell| Timestamp::of(cell) > snapshot).map(|cell| {
            // No concurrent transaction has begun at this one's timestamp.
            let is_commit = *cell.family == *WRITE
                && Write::decode(&cell.value).is_ok_and(|write| write.start != snapshot);
            Timestamp::of(cell).0 - u64::from(is_commit)
        });
        Some(OracleCheck { snapshot, least_counter: counters.max()?, phase: Phase::Idle })
    }

    /// Returns the request that advances the counter. Its condition makes a late copy harmless.
    fn jump(&self) -> Operation {
        let end = Bytes::copy_from_slice(&(self.least_counter + MARGIN).to_be_bytes());
        let is_behind = Filter::Chain(vec![
            Filter::column(COUNTERS, TIMESTAMP),
            Filter::CellsPerColumnLimit(1),
            Filter::ValueRange(ByteRange::new(Bytes::new(), end.clone())),
        ]);
        let mutations = vec![
            Mutation::delete(COUNTERS, TIMESTAMP, TimeRange::default()),
            Mutation::set(COUNTERS, TIMESTAMP, 0, end.clone()),
            Mutation::set(COUNTERS, JUMP, 0, end),
        ];
        Purpose::Administer.mutate_if((&TABLE.into(), &ROW.into()), is_behind, mutations)
    }
}

impl Task for OracleCheck {
    type Output = ();

    fn step(&mut self, mut replies: Replies, _: Context) -> Result<Step<()>, Error> {
        match self.phase {
            Phase::Idle => {
                self.phase = Phase::Reading;
                Ok(Step::call(Purpose::Inspect.read(oracle::read_counters())))
            }
            Phase::Reading => {
                let row = replies.row()?;
                if oracle::counter(&row, TIMESTAMP)? >= self.least_counter {
                    let has_jumped =
                        oracle::counter(&row, JUMP).is_ok_and(|it| it >= self.snapshot.0);
                    return if has_jumped { Err(Error::TooOld) } else { Ok(Step::Done(())) };
                }
                // One stray cell must not use up the timestamps of all tables.
                if self.least_counter > Timestamp::MAX.0 / 2 {
                    return Err(layout::foreign_cell());
                }
                self.phase = Phase::Jumping;
                Ok(Step::call(self.jump()))
            }
            Phase::Jumping => replies.check().and(Err(Error::TooOld)),
        }
    }
}
