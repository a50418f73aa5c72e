//! Searches all tables for locks and commits, which takes a scan of each.

use alloc::vec;
use alloc::vec::Vec;

use bigtable_rows::{ByteRange, Code, Filter, Name, Read};
use bytes::Bytes;

use crate::layout::{self, LOCK, LockedCell, WRITE, Write};
use crate::limits::PAGE_ROWS;
use crate::listing::TableListing;
use crate::task::finish;
use crate::{Context, Error, Purpose, Replies, Step, Task, Timestamp};

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Survey {
    filter: Filter,
    /// Only the locks whose primaries are in these tables count.
    primaries: Vec<Name>,
    listing: Option<TableListing>,
    /// The tables that remain. The last is being read.
    tables: Vec<Name>,
    found: Traces,
}

/// The result of a [`Survey`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Traces {
    pub locks: Vec<LockedCell>,
    /// The time at which some cell of the transaction has committed.
    pub commit: Option<Timestamp>,
}

impl Survey {
    /// Returns the search for the locks whose primaries are in some tables.
    pub fn of_locks(primaries: Vec<Name>) -> Survey {
        Survey {
            filter: Filter::family(LOCK),
            primaries,
            listing: Some(TableListing::default()),
            tables: Vec::new(),
            found: Traces::default(),
        }
    }

    /// Returns the search for the locks and commits of one transaction.
    pub fn of_transaction(start: Timestamp, primary: Name) -> Survey {
        let locks = Filter::Chain(vec![Filter::family(LOCK), Filter::TimeRange(start.only())]);
        let filter = Filter::Interleave(vec![locks, Write::filter(Filter::family(WRITE), start)]);
        Survey { filter, ..Survey::of_locks(vec![primary]) }
    }

    /// Takes a page, and returns the row at which its table goes on.
    fn receive(&mut self, mut replies: Replies) -> Result<Option<Bytes>, Error> {
        let page = match replies.page(PAGE_ROWS) {
            Err(Error::Bigtable(error)) if error.code == Code::NotFound => return Ok(None),
            page => page?,
        };
        let table = self.tables.last().expect("A page belongs to the last table.");
        let locks = LockedCell::all(table, &page.rows)?.into_iter();
        self.found.locks.extend(locks.filter(|it| self.primaries.contains(&it.lock.primary.table)));
        if let Some(record) = page.rows.iter().find_map(|row| layout::family(row, WRITE).first()) {
            self.found.commit = Some(Timestamp::of(record));
        }
        Ok(page.resume)
    }
}

impl Task for Survey {
    type Output = Traces;

    fn step(&mut self, replies: Replies, context: Context) -> Result<Step<Traces>, Error> {
        let mut rows = ByteRange::default();
        if let Some(listing) = &mut self.listing {
            self.tables = finish!(listing, replies, context)?.transactional;
            self.listing = None;
        } else if let Some(resume) = self.receive(replies)? {
            rows.start = resume;
        } else {
            self.tables.pop();
        }
        let Some(table) = self.tables.last().cloned() else {
            return Ok(Step::Done(core::mem::take(&mut self.found)));
        };
        let read = Read { filter: self.filter.clone(), limit: PAGE_ROWS, ..Read::new(table, rows) };
        Ok(Step::call(Purpose::ListLocks.read(read)))
    }
}
