//! Observers and their notifications (Peng and Dabek 2010, §2.4).
//!
//! The list of observers is a row beside the oracle's, and every timestamp comes with it. A
//! transaction that writes an observed column thus always knows that. It writes a notification
//! before it commits, while it holds its locks.
//!
//! The paper keeps notifications in a locality group, so that a scan reads nothing else. Bigtable's
//! API has none, so they have a table of their own. The key of a notification is the observer's
//! name, a zero byte, two bytes of a hash of the row key, and the row key.
//!
//! A removed observer's name can be used again, so no late request may reach across a removal. A
//! removal leaves its timestamp beside the list, and beside the notifications. Writes to the list
//! and the deletion of the watermark's copies depend on that *tombstone*. A removal deletes only
//! the notifications up to its own timestamp.

use alloc::boxed::Box;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use bigtable_rows::{
    ByteRange, Cell, Filter, Mutation, Name, Page, Read, Request, Row, RowMutation, TimeRange,
};
use bytes::Bytes;

use crate::oracle::COUNTERS;
use crate::purge::Purge;
use crate::read::{Query, Reading};
use crate::tables::TableCheck;
use crate::task::finish;
use crate::{
    Address, Call, Context, Error, Operation, Purpose, Replies, Step, Task, Timestamp, layout,
    limits, oracle,
};

/// The table of notifications.
pub const TABLE: &str = "percolator-notifications";

/// The family of notifications. Their timestamps are those of the commits.
pub(crate) const NOTIFY: &str = "notify";
/// The family of workers' leases. Their timestamps are the times of day at which they end.
pub(crate) const LEASE: &str = "lease";
/// The only column of those two families.
pub(crate) const COLUMN: &[u8] = b"row";

/// The family, and the row, of the list of observers. Each column is an observer's name.
pub(crate) const OBSERVERS: &str = "observers";

/// The timestamps of an entry of that list, before and after the existing cells are notified. A
/// late copy of the first write thus cannot undo the second.
const ANNOUNCED: Timestamp = Timestamp(1);
const READY: Timestamp = Timestamp(2);

/// The column of the tombstone beside an observer's notifications, in the family of leases. The one
/// beside the list has the observer's name, in the family of counters.
const TOMBSTONE: &[u8] = b"removed";

/// The notifications of one request. With keys of 4 KiB, they take 4 MiB.
const NOTIFICATIONS_PER_REQUEST: usize = 1_000;

/// The name of some code that runs when a column changes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Observer {
    /// The name. Workers that use the same name share the work.
    pub name: Name,
    /// The observed table.
    pub table: Name,
    /// The observed column.
    pub column: Bytes,
}

/// An entry of the list of observers.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Listed {
    /// The observer.
    pub observer: Observer,
    /// Whether the cells that existed before it have been notified.
    pub is_ready: bool,
}

/// Registers an observer, and notifies it of the cells that exist. It may be repeated, and goes on
/// where a client has died.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Registration {
    observer: Observer,
    /// The tombstone of its name when it last read the list, or 0.
    last_removal: Timestamp,
    phase: Phase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Checking(TableCheck),
    Listing,
    Purging(Box<Purge>),
    Adding,
    /// Each page has a snapshot of its own, so that a long scan outlives collections.
    Stamping(Query),
    Reading(Timestamp, Reading),
    /// The announcement or some notifications are in flight, and these cells remain.
    Notifying(Option<Query>),
    Finishing,
}

/// Reads the list of observers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct ObserverListing {
    has_begun: bool,
}

/// Removes an observer and its notifications. Its acknowledgements stay until a [`Registration`]
/// uses its name for the same table again.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Removal {
    name: Name,
    phase: RemovalPhase,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum RemovalPhase {
    Idle,
    Stamping,
    Unlisting,
    Announcing,
    /// No commit after this timestamp notifies the observer.
    StampingAgain,
    Reading(Timestamp),
    /// Some deletions are in flight, and the notifications from this key on remain.
    Deleting(Timestamp, Option<Bytes>),
}

impl Observer {
    /// Returns the observer of a column.
    pub fn new(name: &str, table: &str, column: impl AsRef<[u8]>) -> Result<Observer, Error> {
        limits::check_name(name, "an observer")?;
        limits::check_table(table)?;
        layout::check_column(column.as_ref())?;
        let column = Bytes::copy_from_slice(column.as_ref());
        Ok(Observer { name: name.into(), table: table.into(), column })
    }

    /// Returns the cell of a row that says which version the observer has last handled.
    pub(crate) fn acknowledgement(&self, row: &Bytes) -> Address {
        Address::new(&self.table, row, [b"\0ack/", self.name.as_bytes()].concat())
    }

    /// Returns the query for the observed cells and the acknowledgements of some rows.
    pub(crate) fn query(&self, rows: ByteRange) -> Query {
        let acknowledgement = self.acknowledgement(&Bytes::new()).column;
        Query::rows(&self.table, rows).columns(&[&self.column, &acknowledgement])
    }

    /// Returns the key of a row's notification. The hash is FNV-1a, folded to 16 bits.
    pub(crate) fn notification_key(&self, row: &[u8]) -> Bytes {
        let mix = |hash: u32, byte: &u8| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193);
        let hash = row.iter().fold(0x811c_9dc5, mix);
        [&prefix(&self.name)[..], &((hash ^ hash >> 16) as u16).to_be_bytes(), row].concat().into()
    }

    fn notification(&self, row: &[u8], commit: Timestamp) -> RowMutation {
        let mutations = vec![Mutation::set(NOTIFY, COLUMN, commit.micros(), Bytes::new())];
        RowMutation { key: self.notification_key(row), mutations }
    }

    fn entry(&self, state: Timestamp) -> Vec<Mutation> {
        let value = layout::encode(&(&self.table, &self.column));
        vec![Mutation::set(OBSERVERS, entry_column(&self.name), state.micros(), value)]
    }
}

impl Registration {
    /// Returns the task for an observer.
    pub fn new(observer: Observer) -> Registration {
        let phase = Phase::Checking(TableCheck::new(&observer.table));
        Registration { observer, last_removal: Timestamp(0), phase }
    }

    fn enter(&mut self, phase: Phase, call: impl Into<Call>) -> Result<Step<()>, Error> {
        self.phase = phase;
        Ok(Step::call(call))
    }

    /// Returns the request that adds the observer's entry, or says that it is ready. It has no
    /// effect after a further removal.
    fn write_entry(&self, state: Timestamp) -> Operation {
        let place = (&oracle::TABLE.into(), &Bytes::from_static(OBSERVERS.as_bytes()));
        let column = entry_column(&self.observer.name);
        let exists = Filter::column(OBSERVERS, &column);
        let is_removed = layout::versions(COUNTERS, &column, self.last_removal.later());
        let entry = self.observer.entry(state);
        if state == READY {
            let is_own = Filter::condition(is_removed, Filter::BlockAll, exists);
            return Purpose::Register.mutate_if(place, is_own, entry);
        }
        Purpose::Register.mutate_unless(place, Filter::Interleave(vec![exists, is_removed]), entry)
    }

    fn compare(&mut self, list: &Row, context: Context) -> Result<Step<()>, Error> {
        let tombstone = list.column(COUNTERS, self.observer.name.as_bytes()).first();
        self.last_removal = tombstone.map_or(Timestamp(0), Timestamp::of);
        let listed = registrations(list)?;
        match listed.iter().find(|it| it.observer.name == self.observer.name) {
            None => {
                limits::check(listed.len() + 1, limits::OBSERVERS, "observers")?;
                self.phase = Phase::Purging(Box::new(Purge::new(self.observer.clone())));
                self.step(Replies::default(), context)
            }
            Some(Listed { observer, .. }) if *observer != self.observer => {
                Err(Error::Invalid(format!(
                    "The observer {} observes the column {} of {}. Use another name.",
                    observer.name,
                    observer.column.escape_ascii(),
                    observer.table
                )))
            }
            Some(Listed { is_ready: true, .. }) => Ok(Step::Done(())),
            // Every later commit notifies the observer, and later snapshots see all earlier ones.
            Some(_) => {
                let all = self.observer.query(ByteRange::default());
                self.enter(Phase::Notifying(Some(all)), oracle::announce_observers())
            }
        }
    }
}

impl Task for Registration {
    type Output = ();

    fn step(&mut self, mut replies: Replies, context: Context) -> Result<Step<()>, Error> {
        match &mut self.phase {
            Phase::Checking(check) => {
                finish!(check, replies, context)?;
                self.enter(Phase::Listing, list())
            }
            Phase::Listing => self.compare(&replies.row()?, context),
            Phase::Purging(purge) => match finish!(purge, replies, context)? {
                true => self.enter(Phase::Adding, self.write_entry(ANNOUNCED)),
                false => self.enter(Phase::Listing, list()),
            },
            Phase::Adding => replies.check().and_then(|()| self.enter(Phase::Listing, list())),
            Phase::Stamping(query) => {
                let snapshot = replies.grant()?.timestamp;
                self.phase = Phase::Reading(snapshot, Reading::new(query.clone(), snapshot));
                self.step(Replies::default(), context)
            }
            Phase::Reading(snapshot, reading) => {
                let (snapshot, page) = (*snapshot, finish!(reading, replies, context)?);
                let rows = page.cells.chunk_by(|a, b| a.row == b.row);
                let entries = rows.map(|row| self.observer.notification(&row[0].row, snapshot));
                let operations = in_requests(entries.collect(), snapshot, context);
                self.phase = Phase::Notifying(page.rest);
                if operations.is_empty() {
                    return self.step(Replies::default(), context);
                }
                Ok(Step::calls(operations))
            }
            Phase::Notifying(rest) => match replies.check().map(|()| rest.take())? {
                Some(query) => self.enter(Phase::Stamping(query), Call::Timestamp),
                None => self.enter(Phase::Finishing, self.write_entry(READY)),
            },
            Phase::Finishing => replies.check().map(Step::Done),
        }
    }
}

impl Task for ObserverListing {
    type Output = Vec<Listed>;

    fn step(&mut self, mut replies: Replies, _: Context) -> Result<Step<Vec<Listed>>, Error> {
        if core::mem::replace(&mut self.has_begun, true) {
            return registrations(&replies.row()?).map(Step::Done);
        }
        Ok(Step::call(list()))
    }
}

impl Removal {
    /// Returns the task for the observer with a name.
    pub fn new(name: &str) -> Result<Removal, Error> {
        limits::check_name(name, "an observer")?;
        Ok(Removal { name: name.into(), phase: RemovalPhase::Idle })
    }

    fn enter(&mut self, phase: RemovalPhase, call: impl Into<Call>) -> Result<Step<()>, Error> {
        self.phase = phase;
        Ok(Step::call(call))
    }

    fn unlist(&self, time: Timestamp) -> Operation {
        let column = entry_column(&self.name);
        let deletion = Mutation::delete(OBSERVERS, column.clone(), TimeRange::default());
        let row = Bytes::from_static(OBSERVERS.as_bytes());
        delete_once((oracle::TABLE, &row), deletion, (COUNTERS, &column), time)
    }

    fn read(&mut self, time: Timestamp, start: Bytes, limit: u64) -> Result<Step<()>, Error> {
        let rows = ByteRange { start, ..ByteRange::prefix(&prefix(&self.name)) };
        let read = Read { limit, ..Read::new(TABLE, rows) };
        self.enter(RemovalPhase::Reading(time), Purpose::Register.read(read))
    }

    fn delete(&mut self, time: Timestamp, page: Page, limit: u64) -> Result<Step<()>, Error> {
        let mutations = vec![
            Mutation::delete(NOTIFY, COLUMN, time.next().earlier()),
            Mutation::delete(LEASE, COLUMN, TimeRange::default()),
        ];
        let entry = |row: Row| RowMutation { key: row.key, mutations: mutations.clone() };
        let entries = Vec::from_iter(page.rows.into_iter().map(entry));
        let resume = page.resume.filter(|key| key.starts_with(&prefix(&self.name)));
        if entries.is_empty() {
            return resume.map_or(Ok(Step::Done(())), |start| self.read(time, start, limit));
        }
        let request = Request::MutateRows { table: TABLE.into(), entries };
        self.enter(RemovalPhase::Deleting(time, resume), Purpose::Register.send(request))
    }
}

impl Task for Removal {
    type Output = ();

    fn step(&mut self, mut replies: Replies, context: Context) -> Result<Step<()>, Error> {
        let limit = context.batch(NOTIFICATIONS_PER_REQUEST) as u64;
        match self.phase.clone() {
            RemovalPhase::Idle => self.enter(RemovalPhase::Stamping, Call::Timestamp),
            RemovalPhase::Stamping => {
                let unlisting = self.unlist(replies.grant()?.timestamp);
                self.enter(RemovalPhase::Unlisting, unlisting)
            }
            RemovalPhase::Unlisting => {
                replies.check()?;
                self.enter(RemovalPhase::Announcing, oracle::announce_observers())
            }
            RemovalPhase::Announcing => {
                replies.check()?;
                self.enter(RemovalPhase::StampingAgain, Call::Timestamp)
            }
            RemovalPhase::StampingAgain => {
                let (time, row) = (replies.grant()?.timestamp, prefix(&self.name));
                let copies =
                    delete_once((TABLE, &row), Mutation::DeleteFromRow, (LEASE, TOMBSTONE), time);
                let first = bigtable_rows::successor(&row);
                self.enter(RemovalPhase::Deleting(time, Some(first)), copies)
            }
            RemovalPhase::Reading(time) => self.delete(time, replies.page(limit)?, limit),
            RemovalPhase::Deleting(time, resume) => {
                replies.check()?;
                resume.map_or(Ok(Step::Done(())), |start| self.read(time, start, limit))
            }
        }
    }
}

/// Returns the bytes with which the keys of an observer's notifications begin.
pub(crate) fn prefix(name: &str) -> Bytes {
    bigtable_rows::successor(name.as_bytes())
}

/// Returns the requests that notify the observers of some cells, which commit at a time.
pub(crate) fn notify_all<'a>(
    observers: &[Observer],
    cells: impl Iterator<Item = (&'a Name, &'a Bytes, &'a Bytes)>,
    commit: Timestamp,
    context: Context,
) -> Vec<Operation> {
    let entries = cells.flat_map(|(table, row, column)| {
        let concerned =
            observers.iter().filter(move |it| it.column == column && it.table == *table);
        concerned.map(move |observer| observer.notification(row, commit))
    });
    in_requests(entries.collect(), commit, context)
}

/// Returns the read of the list of observers.
pub(crate) fn list() -> Operation {
    let newest = Filter::CellsPerColumnLimit(1);
    Purpose::Register.read(Read::row(oracle::TABLE, OBSERVERS.as_bytes(), newest))
}

/// Interprets the result of [`list`].
pub(crate) fn registrations(row: &Row) -> Result<Vec<Listed>, Error> {
    let parse = |cell: &Cell| {
        let name = str::from_utf8(&cell.qualifier).map_err(|_| layout::foreign_cell())?.into();
        let (table, column) = layout::decode(&cell.value)?;
        let is_ready = Timestamp::of(cell) == READY;
        Ok(Listed { observer: Observer { name, table, column }, is_ready })
    };
    layout::family(row, OBSERVERS).iter().map(parse).collect()
}

/// Returns the request that deletes cells and leaves a tombstone in a column, unless that has one
/// from this time or later.
fn delete_once(
    (table, row): (&str, &Bytes),
    deletion: Mutation,
    (family, column): (&str, &[u8]),
    time: Timestamp,
) -> Operation {
    let column = Bytes::copy_from_slice(column);
    let is_done = layout::versions(family, &column, TimeRange { start: time.micros(), end: None });
    let tombstone = Mutation::set(family, column, time.micros(), Bytes::new());
    Purpose::Register.mutate_unless((&table.into(), row), is_done, vec![deletion, tombstone])
}

fn entry_column(name: &str) -> Bytes {
    Bytes::copy_from_slice(name.as_bytes())
}

fn in_requests(entries: Vec<RowMutation>, commit: Timestamp, context: Context) -> Vec<Operation> {
    let request = |part: &[RowMutation]| {
        let request = Request::MutateRows { table: TABLE.into(), entries: part.to_vec() };
        Purpose::Notify.send(request).at(commit)
    };
    entries.chunks(context.batch(NOTIFICATIONS_PER_REQUEST)).map(request).collect()
}
