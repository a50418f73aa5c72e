//! Cells that are ahead of the oracle, because their table comes from a backup.
//!
//! To a snapshot, such a cell looks like a concurrent commit, which it must ignore. A client that
//! meets a later cell reads the counter: no commit of this oracle is more than 1 above that. If the
//! cell is, the client advances the counter, and its transaction begins again.
//!
//! Transactions that began before can then no longer tell the two kinds apart. The oracle therefore
//! keeps the end of its last jump, and they fail too when they meet a later cell.
//!
//! The counter may also have passed a restored cell by itself, since the snapshot began. The
//! table's [stamp](crate::adoption) rules that out.

use alloc::boxed::Box;

use bigtable_rows::{Name, Row};

use crate::adoption::{Adoption, Standing};
use crate::layout::{WRITE, Write};
use crate::oracle::{self, JUMP, TIMESTAMP};
use crate::task::finish;
use crate::{Context, Error, Purpose, Replies, Step, Task, Timestamp};

/// Fails with [`Error::TooOld`] unless the cells after a snapshot are of concurrent transactions.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct OracleCheck {
    snapshot: Timestamp,
    /// The counter is at least this if the cells are from this oracle.
    least_counter: u64,
    /// The table whose stamp counts, if the transaction wants to ignore the cells.
    table: Option<Name>,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Idle,
    Reading,
    Jumping,
    Adopting(Box<Adoption>),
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
        let least_counter = counters.max()?;
        Some(OracleCheck { snapshot, least_counter, table: None, phase: Phase::Idle })
    }

    /// Also checks the stamp of the rows' table.
    pub fn with_stamp_of(self, table: &Name) -> OracleCheck {
        OracleCheck { table: Some(table.clone()), ..self }
    }

    fn compare(&mut self, mut replies: Replies, context: Context) -> Result<Step<()>, Error> {
        let counters = replies.row()?;
        let standing = match self.table {
            Some(_) => Standing::of(&counters, &replies.row()?)?,
            None => Standing::Unstamped,
        };
        if let (Standing::Foreign, Some(table)) = (standing, &self.table) {
            self.phase = Phase::Adopting(Box::new(Adoption::new(table.clone())));
            return self.step(Replies::default(), context);
        }
        if oracle::counter(&counters, TIMESTAMP)? < self.least_counter {
            self.phase = Phase::Jumping;
            return Ok(Step::call(oracle::jump_past(self.least_counter)?));
        }
        let has_jumped = oracle::counter(&counters, JUMP).is_ok_and(|end| end >= self.snapshot.0);
        let is_before_stamp = matches!(standing, Standing::Since(first) if self.snapshot < first);
        if has_jumped || is_before_stamp { Err(Error::TooOld) } else { Ok(Step::Done(())) }
    }
}

impl Task for OracleCheck {
    type Output = ();

    fn step(&mut self, replies: Replies, context: Context) -> Result<Step<()>, Error> {
        match &mut self.phase {
            Phase::Idle => {
                self.phase = Phase::Reading;
                let counters = Purpose::Inspect.read(oracle::read_counters());
                let stamp = self.table.as_ref().map(Standing::read);
                Ok(Step::calls([counters].into_iter().chain(stamp)))
            }
            Phase::Reading => self.compare(replies, context),
            Phase::Jumping => replies.check().and(Err(Error::TooOld)),
            Phase::Adopting(adoption) => {
                finish!(adoption, replies, context).and(Err(Error::TooOld))
            }
        }
    }
}
