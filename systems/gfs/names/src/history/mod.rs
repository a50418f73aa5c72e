//! The history from which snapshots are read. Taking one writes a few rows, and copies nothing.
//!
//! The counter of numbers is the clock: a snapshot takes a number as its *time*, and has the inodes
//! with lower numbers that were below its directory then. Three parts of a file change separately:
//! its attributes, its bytes and each of its entries in a directory. The state of each is valid
//! for a range of times. Before a change ends a range in which a snapshot has the file, the old
//! state becomes a record. So **a snapshot reads the record whose range has its time, or else the
//! present state.**
//!
//! | module | job |
//! |---|---|
//! | this one | knows the snapshots, and which of them have a file |
//! | `records` | writes records before changes, and frees them with their last snapshot |
//! | `frozen` | reads the files of a snapshot |

mod frozen;
mod records;

use alloc::vec::Vec;
use core::ops::Range;

use serde::{Deserialize, Serialize};

use crate::contents::FileId;
use crate::inode::{NO_PARENT, ROOT};
use crate::store::{Namespace, Table, decode};

/// The numbers of the files in snapshots. Other files reach the first one after 900 years of 10,000
/// a second. The range has room for a billion snapshots of four billion numbers.
const FROZEN_NUMBERS: Range<FileId> = 1 << 48..1 << 62;

/// The key under which [`Table::Times`] lists the snapshots of all directories.
const ANY_DIRECTORY: FileId = FileId::MAX;

/// A number, as a point in the history.
type Time = u64;

/// A snapshot that is read from the history. Later ones are greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Moment {
    time: Time,
    directory: FileId,
    /// The difference between the number of each of its files and that of the original.
    base: FileId,
}

/// The place of a file in a directory during a range of times.
struct Edge {
    parent: FileId,
    times: Range<Time>,
}

impl Moment {
    /// Returns the number that a file or a link has in this snapshot.
    fn number(self, original: FileId) -> FileId {
        assert!(original < self.time, "A snapshot has only older files.");
        self.base + original
    }

    fn times(self) -> Range<Time> {
        self.time..self.time + 1
    }

    fn keys(self) -> [Vec<u8>; 3] {
        [
            Table::Times.pair(self.directory, !self.time),
            Table::Times.pair(ANY_DIRECTORY, !self.time),
            Table::FrozenNumbers.key(self.base + self.time, ""),
        ]
    }
}

impl Namespace {
    /// Lets all later snapshots use the history. Until then, each one copies its tree.
    pub fn begin_history(&mut self) {
        if self.next_base().is_none() {
            self.put(&Table::NextBase.key(0, ""), &FROZEN_NUMBERS.start);
        }
    }

    /// Leaves so many numbers of files in snapshots unused.
    pub(crate) fn skip_frozen_numbers(&mut self, count: u64) {
        if let Some(base) = self.next_base() {
            self.put(&Table::NextBase.key(0, ""), &base.saturating_add(count));
        }
    }

    /// Returns whether the history has begun, and has numbers for a further snapshot.
    pub(crate) fn can_add_moment(&self) -> bool {
        self.next_base().is_some_and(|base| base.saturating_add(self.clock()) < FROZEN_NUMBERS.end)
    }

    /// Takes a snapshot of a directory, and returns the number of its top.
    pub(crate) fn add_moment(&mut self, directory: FileId) -> FileId {
        let base = self.next_base().expect("The history has begun.");
        let moment = Moment { time: self.next_number(), directory, base };
        self.put(&Table::NextBase.key(0, ""), &(base + moment.time));
        for key in moment.keys() {
            self.put(&key, &moment);
        }
        moment.number(directory)
    }

    /// Deletes a snapshot. Sweeps free its records.
    pub(crate) fn remove_moment(&mut self, moment: Moment) {
        for key in moment.keys() {
            self.remove(&key);
        }
        self.put(&Table::Released.key(moment.time, ""), &());
    }

    /// Returns the snapshot to which a number belongs, and the number of the original.
    pub(crate) fn moment_of(&self, id: FileId) -> Option<(Moment, FileId)> {
        if !FROZEN_NUMBERS.contains(&id) {
            return None;
        }
        let table = Table::FrozenNumbers;
        let moment: Moment =
            decode(self.scan([table as u8].into(), &table.key(id + 1, "")).next()?.value);
        Some((moment, id.checked_sub(moment.base)?))
    }

    /// Notes that an entry enters or leaves a directory now. Without this row, it has been in its
    /// directory for all snapshots since its creation.
    pub(crate) fn note_move(&mut self, entry: FileId) {
        if self.latest_moment(ANY_DIRECTORY, entry..Time::MAX).is_some() {
            self.put(&Table::Moves.key(entry, ""), &self.clock());
        }
    }

    /// Returns a time after all snapshots so far, and not after any later one.
    fn clock(&self) -> Time {
        ROOT + self.totals.created
    }

    fn next_base(&self) -> Option<FileId> {
        self.get(&Table::NextBase.key(0, ""))
    }

    /// Returns the time since which an entry is in its directory.
    fn listed_since(&self, entry: FileId) -> Time {
        self.get(&Table::Moves.key(entry, "")).unwrap_or(entry)
    }

    /// Returns the last snapshot of a directory in a range of times.
    fn latest_moment(&self, directory: FileId, times: Range<Time>) -> Option<Moment> {
        let from = Table::Times.pair(directory, !times.end.checked_sub(1)?);
        let row = self.scan(Table::Times.key(directory, ""), &from).next()?;
        let moment: Moment = decode(row.value);
        (moment.time >= times.start).then_some(moment)
    }

    /// Returns the last snapshot in a range of times that has a file or a directory.
    ///
    /// It follows the edges upwards, as far as their ranges share the time of a snapshot. At such
    /// a time they form a tree, so the search ends.
    fn last_holder(&self, file: FileId, times: Range<Time>) -> Option<Moment> {
        let mut last = None;
        let mut rest = Vec::from([(file, times)]);
        while let Some((id, times)) = rest.pop() {
            if self.latest_moment(ANY_DIRECTORY, times.clone()) > last {
                last = last.max(self.latest_moment(id, times.clone()));
                rest.extend(self.edges(id, times).into_iter().map(|it| (it.parent, it.times)));
            }
        }
        last
    }

    /// Returns the places of a file within a range of times. It has all that lie in a snapshot.
    fn edges(&self, file: FileId, times: Range<Time>) -> Vec<Edge> {
        let mut edges = self.former_edges(file, times.start);
        for (entry, parent) in self.entries_of(file) {
            edges.push(Edge { parent, times: self.listed_since(entry)..Time::MAX });
        }
        for edge in &mut edges {
            edge.times = edge.times.start.max(times.start)..edge.times.end.min(times.end);
        }
        edges.retain(|edge| edge.parent != NO_PARENT && !edge.times.is_empty());
        edges
    }
}
