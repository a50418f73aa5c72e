//! The cells that one request locks or commits, and those requests.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;

use bigtable_rows::{ByteRange, Filter, Mutation, Name, Read, Request, Row};
use bytes::Bytes;

use crate::layout::{
    self, COLLECTED, DATA, LOCK, Lock, LockedCell, ROLLBACK, TransactionId, WRITE, Write,
};
use crate::{Address, Context, Error, Mutant, Operation, Purpose, Timestamp, limits};

/// The bytes of a group's column names, with [`COLUMN_OVERHEAD`] for each. Its filter holds each
/// name four times. That of an abort holds each name and the primary's address twice:
/// 2 × 3 + 2 × 6 KiB are below Bigtable's 20 KiB. A group thus has about 45 short columns, and its
/// request costs Bigtable time in proportion to the cells of the row.
const NAME_BYTES: usize = 3 << 10;
const COLUMN_OVERHEAD: usize = 64;
/// The bytes of the two names in [`Group::span`], which holds each twice more.
const SPAN_BYTES: usize = 512;

/// Written cells of one row.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Group {
    pub table: Name,
    pub row: Bytes,
    /// At least one column, with its value or none for a deletion.
    pub cells: Vec<(Bytes, Option<Bytes>)>,
}

/// What a client finds in a row that has refused its prewrite.
pub enum Obstacle {
    /// An earlier copy of the prewrite has succeeded.
    OwnLock,
    /// The locks of other transactions. There are none if they have gone meanwhile.
    Locks(Vec<LockedCell>),
}

impl Group {
    /// Divides sorted writes into groups.
    pub fn all(writes: impl IntoIterator<Item = (Address, Option<Bytes>)>) -> Vec<Group> {
        let (mut groups, mut names, mut values) = (Vec::<Group>::new(), 0, 0);
        for (Address { table, row, column }, value) in writes {
            let size = (column.len() + COLUMN_OVERHEAD, value.as_ref().map_or(0, Bytes::len));
            (names, values) = (names + size.0, values + size.1);
            let fits = names <= NAME_BYTES && values <= limits::VALUE_BYTES;
            match groups.last_mut().filter(|last| fits && last.row == row && last.table == table) {
                Some(last) => last.cells.push((column, value)),
                None => {
                    (names, values) = size;
                    groups.push(Group { table, row, cells: vec![(column, value)] });
                }
            }
        }
        groups
    }

    /// Returns the first cell. That of the first group is the primary.
    pub fn first(&self) -> Address {
        let column = self.cells[0].0.clone();
        Address { table: self.table.clone(), row: self.row.clone(), column }
    }

    /// Figure 6, `Prewrite`. Nothing is written if the filter matches.
    pub fn prewrite(&self, id: &TransactionId, context: Context) -> Operation {
        let mut mutations = Vec::new();
        for (column, value) in &self.cells {
            mutations.push(lock(id, column, value, context));
            let set = |value| Mutation::set(DATA, column.clone(), id.start.micros(), value);
            mutations.extend(value.clone().map(set));
        }
        let purpose = if self.has_primary(id) {
            Purpose::PrewritePrimary
        } else {
            Purpose::PrewriteSecondary
        };
        purpose.mutate_unless(self.place(), self.obstacles(id, context), mutations).at(id.start)
    }

    /// Returns the read of the cells that stop a prewrite.
    pub fn inspect(&self, id: &TransactionId, context: Context) -> Operation {
        let newest = vec![self.obstacles(id, context), Filter::CellsPerColumnLimit(1)];
        let read = Read::row(self.table.clone(), &self.row, Filter::Chain(newest));
        Purpose::Inspect.read(read).at(id.start)
    }

    /// Interprets the result of [`Group::inspect`]. The prewrites had these times of day. They tell
    /// the own locks from restored ones with the same start and the same primary.
    pub fn obstacle(
        &self,
        id: &TransactionId,
        times: &BTreeSet<u64>,
        row: Row,
    ) -> Result<Obstacle, Error> {
        let first = |family| layout::family(&row, family).first();
        let locks = LockedCell::all(&self.table, core::slice::from_ref(&row))?;
        let is_restored = |it: &LockedCell| it.owner() == *id && !times.contains(&it.lock.written);
        match (first(ROLLBACK), first(WRITE), first(COLLECTED)) {
            _ if locks.iter().any(is_restored) => Err(Error::TooOld),
            // One request wrote all locks of the group. If some are gone, so is the primary's.
            _ if locks.iter().any(|lock| lock.owner() == *id) => Ok(Obstacle::OwnLock),
            (Some(_), ..) => Err(Error::RolledBack),
            (_, Some(cell), _) => {
                Err(Error::Conflict(Box::new(Address::of(&self.table, &row, cell))))
            }
            (.., Some(_)) => Err(Error::TooOld),
            _ => Ok(Obstacle::Locks(locks)),
        }
    }

    /// Returns the request that extends the life of the primary lock.
    pub fn renew(&self, id: &TransactionId, context: Context) -> Operation {
        let (column, value) = &self.cells[0];
        self.if_locked(Purpose::Renew, id, vec![lock(id, column, value, context)])
    }

    /// Figure 6, `Commit`. The request for the first group is the commit point.
    pub fn commit(&self, id: &TransactionId, commit: Timestamp, context: Context) -> Operation {
        let records = self.cells.iter().flat_map(|(column, value)| {
            Write { start: id.start, is_deletion: value.is_none() }.commit(column, commit)
        });
        let purpose =
            if self.has_primary(id) { Purpose::CommitPrimary } else { Purpose::CommitSecondary };
        if context.has(Mutant::CommitsWithoutLock) {
            return purpose
                .mutate_if(self.place(), Filter::PassAll, records.collect())
                .at(id.start);
        }
        self.if_locked(purpose, id, records.collect())
    }

    /// Returns the request that undoes the prewrite of a transaction that will never commit. The
    /// primary keeps a record, which spares the reader of a remaining lock a search of all tables.
    ///
    /// Only a lock shows that a value is its own. A restored one can have the same start. Unless
    /// the client has held the primary, only that lock counts: others may be a restored commit's.
    pub fn abort(&self, id: &TransactionId, has_held_primary: bool, context: Context) -> Operation {
        let mut otherwise = Vec::new();
        if self.has_primary(id) && !context.has(Mutant::ForgetsRollback) {
            otherwise.push(layout::rollback_record(id));
        }
        let columns = || self.cells.iter().map(|(column, _)| column);
        let unlocks = columns().flat_map(|column| layout::unlock(column, id.start));
        let if_matched = unlocks.chain(otherwise.clone()).collect();
        let count = if has_held_primary { self.cells.len() } else { 1 };
        let locks = columns().take(count).map(|column| layout::lock_of(column, id.start));
        let locks = match <[Filter; 1]>::try_from(Vec::from_iter(locks)) {
            Ok([lock]) => lock,
            Err(locks) => Filter::Interleave(locks),
        };
        let predicate = layout::owned_by(locks, id);
        let table = self.table.clone();
        let key = self.row.clone();
        let request = Request::CheckAndMutateRow { table, key, predicate, if_matched, otherwise };
        Purpose::Abort.send(request).at(id.start)
    }

    fn if_locked(&self, purpose: Purpose, id: &TransactionId, then: Vec<Mutation>) -> Operation {
        let lock = layout::lock_of(&self.cells[0].0, id.start);
        purpose.mutate_if(self.place(), lock, then).at(id.start)
    }

    fn obstacles(&self, id: &TransactionId, context: Context) -> Filter {
        let mut filters = Vec::new();
        for (column, _) in &self.cells {
            filters.push(Filter::column(LOCK, column));
            if !context.has(Mutant::IgnoresNewerWrites) {
                filters.push(layout::versions(WRITE, column, id.start.later()));
            }
        }
        if let Some(span) = self.span() {
            filters = vec![Filter::Chain(vec![span, Filter::Interleave(filters)])];
        }
        filters.push(layout::collected_since(id.start));
        // Outside the primary, the record is that of a restored transaction with the same start. A
        // commit of its cell would pass for that transaction's.
        let only_start = Filter::TimeRange(id.start.only());
        filters.push(Filter::Chain(vec![Filter::family(ROLLBACK), only_start]));
        Filter::Interleave(filters)
    }

    /// Returns the filter for the locks and commits from the first column to the last, if there are
    /// many. Without it, each of their filters looks at every cell of a wide row.
    fn span(&self) -> Option<Filter> {
        let [(first, _), _, .., (last, _)] = &self.cells[..] else { return None };
        let columns = ByteRange::new(first.clone(), bigtable_rows::successor(last));
        let ranges = [LOCK, WRITE].map(|it| Filter::ColumnRange(it.into(), columns.clone()));
        (first.len() + last.len() <= SPAN_BYTES).then(|| Filter::Interleave(ranges.into()))
    }

    fn has_primary(&self, id: &TransactionId) -> bool {
        self.place() == id.primary.place() && self.cells[0].0 == id.primary.column
    }

    fn place(&self) -> (&Name, &Bytes) {
        (&self.table, &self.row)
    }
}

fn lock(id: &TransactionId, column: &Bytes, value: &Option<Bytes>, context: Context) -> Mutation {
    let (primary, is_deletion) = (id.primary.clone(), value.is_none());
    let lock = Lock { primary, is_deletion, written: context.now, ttl: context.lock_ttl };
    Mutation::set(LOCK, column.clone(), id.start.micros(), layout::encode(&lock))
}
