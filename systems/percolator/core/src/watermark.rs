//! Notices that an observed table was replaced, as by a restore.
//!
//! The cells of such a table have notified nobody. No notification can make up for that either,
//! because the table has forgotten the rows that the observer has seen since the backup.
//!
//! So workers write two cells into the observed table, and then a copy of each beside their
//! notifications. The table was replaced if it is behind a copy.
//!
//! - The *marker* is a cell that Bigtable's `restore` leaves out. It reveals every restore of the
//!   table, unless the notifications are restored too, and every copy with new timestamps.
//! - The *watermark* is a timestamp. It reveals a table from an older backup than the
//!   notifications, or one that another program has copied. It advances while a run holds all its
//!   locks, and again before the notification is cleared. A table that is not behind thus has every
//!   change that a committed run has seen, and that run's cells or their locks. The primary of
//!   those locks is in another table, if the run writes one, so the copy cannot undo the commit.
//!
//! No read or search selects these cells, and the removal of the observer deletes the copies.
//!
//! Workers notice every `synod-bigtable restore` and `RestoreTable` of an observed table. They also
//! notice a whole table that another program has read in the order of its keys and copies back, if
//! it lacks a run or has new timestamps. The paper's workers check nothing.

use alloc::format;
use alloc::vec;

use bigtable_rows::{Filter, Mutation, Read, TRANSIENT_PREFIX, TimeRange};
use bytes::Bytes;

use crate::layout::{self, DATA, OWN_ROW};
use crate::observer::{self, LEASE, Observer};
use crate::{Call, Context, Error, Operation, Purpose, Replies, Step, Task, Timestamp};

/// The column of the copy. Its value is the watermark's column.
const COPY: &[u8] = b"watermark";

/// Fails if an observer's table was replaced. It writes the first marker and watermark.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct WatermarkCheck {
    observer: Observer,
    advances: bool,
    phase: Phase,
}

/// Runs a task of a worker, but returns the request that clears the notification instead of sending
/// it. To other clients, that is a request which arrives late.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct DeferredClear<T> {
    task: T,
    clear: Option<Call>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Watermark {
    column: Bytes,
    time: Timestamp,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Idle,
    ReadingMarkerCopy,
    ReadingMarker,
    Marking,
    CopyingMarker,
    ReadingCopy,
    Comparing,
    Stamping(Option<Watermark>),
    Creating(Watermark),
    Advancing(Watermark),
    Copying,
}

impl WatermarkCheck {
    /// Returns the task for an observer. It `advances` the watermark within and after runs.
    pub fn new(observer: Observer, advances: bool) -> WatermarkCheck {
        WatermarkCheck { observer, advances, phase: Phase::Idle }
    }

    /// Returns whether an advance must begin and succeed before this call of a
    /// [`Completion`](crate::worker::Completion). Its error is the reply, and aborts the run.
    pub fn must_precede(call: &Call) -> bool {
        *call == Call::CommitTime
    }

    fn enter(&mut self, phase: Phase, call: impl Into<Call>) -> Result<Step<()>, Error> {
        self.phase = phase;
        Ok(Step::call(call))
    }

    fn marker_column(&self) -> Bytes {
        [TRANSIENT_PREFIX, self.observer.name.as_bytes()].concat().into()
    }

    fn read_marker(&self, table: &str, row: &Bytes, family: &str) -> Operation {
        Purpose::Register.read(Read::row(table, row, Filter::column(family, &self.marker_column())))
    }

    fn write_marker(&self, table: &str, row: &Bytes, family: &str) -> Operation {
        let marker = Mutation::set(family, self.marker_column(), 0, Bytes::new());
        Purpose::Register.mutate(table, row, vec![marker])
    }

    fn expect_cell(&self, mut replies: Replies) -> Result<(), Error> {
        if replies.row()?.cells.is_empty() { Err(self.replaced()) } else { Ok(()) }
    }

    fn read_copy(&mut self) -> Result<Step<()>, Error> {
        let newest = vec![Filter::column(LEASE, COPY), Filter::CellsPerColumnLimit(1)];
        let row = observer::prefix(&self.observer.name);
        let read = Read::row(observer::TABLE, &row, Filter::Chain(newest));
        self.enter(Phase::ReadingCopy, Purpose::Register.read(read))
    }

    fn copy(&mut self, Watermark { column, time }: Watermark) -> Result<Step<()>, Error> {
        let row = observer::prefix(&self.observer.name);
        let copy = vec![Mutation::set(LEASE, COPY, time.micros(), column)];
        self.enter(Phase::Copying, Purpose::Register.mutate(observer::TABLE, &row, copy))
    }

    fn replaced(&self) -> Error {
        let Observer { name, table, .. } = &self.observer;
        Error::Corrupt(format!(
            "The table {table} was replaced, so the results of the observer {name} may be out of \
             date. Remove the observer, delete what it has written, and start its workers again."
        ))
    }
}

impl Watermark {
    /// Returns the filter that passes this watermark and later ones.
    fn filter(&self) -> Filter {
        layout::versions(DATA, &self.column, TimeRange { start: self.time.micros(), end: None })
    }

    /// Returns the mutations that write it. A late copy of them leaves a later one in place.
    fn mutations(&self) -> [Mutation; 2] {
        [
            Mutation::delete(DATA, self.column.clone(), self.time.earlier()),
            Mutation::set(DATA, self.column.clone(), self.time.micros(), Bytes::new()),
        ]
    }
}

impl Task for WatermarkCheck {
    type Output = ();

    fn step(&mut self, mut replies: Replies, context: Context) -> Result<Step<()>, Error> {
        let Observer { name, table, .. } = self.observer.clone();
        match self.phase.clone() {
            Phase::Idle => {
                let read = self.read_marker(observer::TABLE, &observer::prefix(&name), LEASE);
                self.enter(Phase::ReadingMarkerCopy, read)
            }
            Phase::ReadingMarkerCopy => {
                if replies.row()?.cells.is_empty() {
                    self.enter(Phase::Marking, self.write_marker(&table, &OWN_ROW, DATA))
                } else {
                    self.enter(Phase::ReadingMarker, self.read_marker(&table, &OWN_ROW, DATA))
                }
            }
            Phase::ReadingMarker => match &replies.row()?.cells[..] {
                [marker] if marker.timestamp == 0 => self.read_copy(),
                _ => Err(self.replaced()),
            },
            Phase::Marking => {
                replies.check()?;
                let write = self.write_marker(observer::TABLE, &observer::prefix(&name), LEASE);
                self.enter(Phase::CopyingMarker, write)
            }
            Phase::CopyingMarker => replies.check().and_then(|()| self.read_copy()),
            Phase::ReadingCopy => {
                let copy = replies.row()?.cells.pop();
                match copy.map(|it| Watermark { time: Timestamp::of(&it), column: it.value }) {
                    Some(last) if !self.advances => {
                        let read = Read::row(table, &OWN_ROW, last.filter());
                        self.enter(Phase::Comparing, Purpose::Register.read(read))
                    }
                    last => self.enter(Phase::Stamping(last), Call::Timestamp),
                }
            }
            Phase::Comparing => self.expect_cell(replies).map(Step::Done),
            Phase::Stamping(None) => {
                let time = replies.grant()?.timestamp;
                // The time of day tells it from the watermarks in a table of another database.
                let column = format!("\0watermark/{name}/{time}/{}", context.now).into();
                let first = Watermark { column, time };
                let write = Purpose::Register.mutate(&table, &OWN_ROW, first.mutations().into());
                self.enter(Phase::Creating(first), write)
            }
            Phase::Stamping(Some(last)) => {
                let next = Watermark { time: replies.grant()?.timestamp, ..last.clone() };
                let mutations = next.mutations().into();
                let write =
                    Purpose::Register.mutate_if((&table, &OWN_ROW), last.filter(), mutations);
                self.enter(Phase::Advancing(next), write)
            }
            Phase::Creating(first) => replies.check().and_then(|()| self.copy(first)),
            Phase::Advancing(next) => {
                if replies.has_matched()? {
                    self.copy(next)
                } else {
                    Err(self.replaced())
                }
            }
            Phase::Copying => replies.check().map(Step::Done),
        }
    }
}

impl<T> DeferredClear<T> {
    /// Wraps an [`Observation`](crate::worker::Observation) or a
    /// [`Completion`](crate::worker::Completion).
    pub fn new(task: T) -> DeferredClear<T> {
        DeferredClear { task, clear: None }
    }
}

impl<T: Task> Task for DeferredClear<T> {
    type Output = (Result<T::Output, Error>, Option<Call>);

    fn step(&mut self, replies: Replies, context: Context) -> Result<Step<Self::Output>, Error> {
        let result = match self.task.step(replies, context) {
            Ok(Step::Calls(mut calls)) => {
                // It is the last call of its step, and no task reads its reply.
                if matches!(calls.last(), Some(Call::Bigtable(it)) if it.purpose == Purpose::Clear)
                {
                    self.clear = calls.pop();
                }
                if calls.is_empty() {
                    return self.step(Replies::default(), context);
                }
                return Ok(Step::Calls(calls));
            }
            Ok(Step::Done(output)) => Ok(output),
            Err(error) => Err(error),
        };
        Ok(Step::Done((result, self.clear.take())))
    }
}
