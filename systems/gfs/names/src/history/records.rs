//! The states that files have had, for as long as a snapshot has them.
//!
//! A record takes a new number, which is also the end of its range. Its extended attributes and its
//! bytes are stored under that number. Its *keeper* is the last snapshot that has it. When a keeper
//! is deleted, each of its records passes to an earlier snapshot or is freed. So snapshots that are
//! deleted in the order of their age look at each record once.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{ANY_DIRECTORY, Edge, Moment, Time};
use crate::contents::{Contents, FileId};
use crate::cookies;
use crate::inode::{Inode, Unix};
use crate::limits::BATCH;
use crate::store::{Namespace, Table, decode};

/// The state that a part of a file has had from a time on.
#[derive(Serialize, Deserialize)]
pub(super) struct Record {
    pub file: FileId,
    pub since: Time,
    pub state: State,
}

#[derive(Serialize, Deserialize)]
pub(super) enum State {
    Attributes(Box<Inode>, Unix),
    Bytes,
    Entry { parent: FileId, name: String, entry: FileId },
}

impl Record {
    /// Returns the keys by which it is found. The value of each is its number.
    fn keys(&self, number: Time) -> Vec<Vec<u8>> {
        match &self.state {
            State::Attributes(..) => [Table::OldAttributes.pair(self.file, !self.since)].into(),
            State::Bytes => [Table::OldBytes.pair(self.file, !self.since)].into(),
            State::Entry { parent, name, entry } => {
                let order = [cookies::hash(name), !entry, number].map(u64::to_be_bytes);
                Vec::from([
                    Table::OldEntries.pair(self.file, number),
                    Table::OldNames.key(*parent, &format!("{name}\0{number:016x}")),
                    [&Table::OldCookies.key(*parent, ""), order.as_flattened()].concat(),
                ])
            }
        }
    }

    /// Returns the inode that a snapshot must have in order to need this record.
    fn anchor(&self) -> FileId {
        if let State::Entry { parent, .. } = self.state { parent } else { self.file }
    }
}

impl Namespace {
    /// Gives the snapshots that read the present bytes of a file a copy of them, which shares its
    /// chunks. This must precede every change of the bytes.
    pub fn preserve_bytes(&mut self, file: FileId, contents: &mut impl Contents) {
        if let Some((since, keeper)) = self.reader_of_present(Table::OldBytes, file)
            && self.is_readable(file)
        {
            let number = self.add_record(&Record { file, since, state: State::Bytes }, keeper);
            contents.preserve(file, number);
        }
    }

    /// Returns whether a snapshot reads the present bytes of a file.
    pub fn shares_bytes(&self, file: FileId) -> bool {
        self.reader_of_present(Table::OldBytes, file).is_some()
    }

    /// Returns whether earlier bytes of a file are stored under this number.
    pub fn has_old_bytes(&self, number: FileId) -> bool {
        let record = self.get::<Record>(&Table::Records.key(number, ""));
        record.is_some_and(|record| matches!(record.state, State::Bytes))
    }

    /// Records an inode and its extended attributes before a change, if a snapshot reads them.
    pub(crate) fn preserve_attributes(&mut self, file: FileId) {
        let Some((since, keeper)) = self.reader_of_present(Table::OldAttributes, file) else {
            return;
        };
        let inode = self.load(file).expect("An inode is recorded before it is freed.");
        let unix = inode.unix;
        let state = State::Attributes(Box::new(inode), unix);
        let number = self.add_record(&Record { file, since, state }, keeper);
        for (name, value) in self.stored_xattrs(file) {
            self.put(&Table::Xattrs.key(number, &name), &value);
        }
    }

    /// Records an entry before it leaves its directory, if a snapshot lists it.
    pub(crate) fn preserve_entry(&mut self, parent: FileId, name: &str, entry: FileId) {
        if self.latest_moment(ANY_DIRECTORY, entry..Time::MAX).is_none() {
            return;
        }
        let since = self.listed_since(entry);
        if let Some(keeper) = self.last_holder(parent, since..Time::MAX) {
            let state = State::Entry { parent, name: name.into(), entry };
            self.add_record(&Record { file: self.inode(entry).id, since, state }, keeper);
        }
        self.note_move(entry);
    }

    /// Returns whether a deleted snapshot may still keep records.
    pub(crate) fn has_released_records(&self) -> bool {
        self.rows::<()>(Table::Released).next().is_some()
    }

    /// Frees a batch of the records of deleted snapshots, or finds other keepers for them.
    pub(crate) fn release_records(&mut self, contents: &mut impl Contents) {
        for _ in 0..BATCH {
            let Some((time, ())) = self.rows(Table::Released).next() else { return };
            let kept = self.scan(Table::Keepers.key(time, ""), &[]).next();
            let Some(number) = kept.map(|row| decode::<Time>(row.value)) else {
                self.remove(&Table::Released.key(time, ""));
                continue;
            };
            self.remove(&Table::Keepers.pair(time, number));
            let record = self.old_record(number);
            match self.last_holder(record.anchor(), record.since..number) {
                Some(keeper) => self.put(&Table::Keepers.pair(keeper.time, number), &number),
                None => self.free_record(number, &record, contents),
            }
        }
    }

    /// Counts the subdirectories in the records of directories. Format 1 has not stored them.
    pub(crate) fn count_old_subdirectories(&mut self) {
        let before = self.clone();
        for (number, mut record) in before.rows::<Record>(Table::Records) {
            if let State::Attributes(inode, unix) = &mut record.state
                && inode.is_directory()
                && let Some(moment) = before.last_holder(record.file, record.since..number)
            {
                let children = before.children(moment.number(record.file), "");
                unix.subdirectories = children.filter(|(_, it)| it.is_directory()).count() as u32;
                self.put(&Table::Records.key(number, ""), &record);
            }
        }
    }

    pub(super) fn old_record(&self, number: Time) -> Record {
        self.get(&Table::Records.key(number, "")).expect("A record outlives its keys.")
    }

    /// Returns the number of the record of a file's attributes or bytes whose range has a time.
    pub(super) fn record_at(&self, table: Table, file: FileId, time: Time) -> Option<Time> {
        let row = self.scan(table.key(file, ""), &table.pair(file, !time)).next()?;
        let number: Time = decode(row.value);
        (number > time).then_some(number)
    }

    /// Returns the recorded places of a file that it has left after a time.
    pub(super) fn former_edges(&self, file: FileId, after: Time) -> Vec<Edge> {
        let table = Table::OldEntries;
        let edge = |number: Time| {
            let record = self.old_record(number);
            Edge { parent: record.anchor(), times: record.since..number }
        };
        let rows = self.scan(table.key(file, ""), &table.pair(file, after));
        rows.map(|row| edge(decode(row.value))).collect()
    }

    /// Returns the time since which the present attributes or bytes of a file have no record, and
    /// the last snapshot that reads them.
    fn reader_of_present(&self, table: Table, file: FileId) -> Option<(Time, Moment)> {
        self.latest_moment(ANY_DIRECTORY, file..Time::MAX)?;
        let last = self.scan(table.key(file, ""), &[]).next();
        let since = last.map_or(file, |row| decode(row.value));
        Some((since, self.last_holder(file, since..Time::MAX)?))
    }

    fn add_record(&mut self, record: &Record, keeper: Moment) -> Time {
        let number = self.next_number();
        assert!((record.since..number).contains(&keeper.time), "A keeper reads its record.");
        self.put(&Table::Records.key(number, ""), record);
        self.put(&Table::Keepers.pair(keeper.time, number), &number);
        for key in record.keys(number) {
            self.put(&key, &number);
        }
        number
    }

    fn free_record(&mut self, number: Time, record: &Record, contents: &mut impl Contents) {
        self.remove(&Table::Records.key(number, ""));
        for key in record.keys(number) {
            self.remove(&key);
        }
        match record.state {
            State::Attributes(..) => self.remove_xattrs(number),
            State::Bytes => contents.remove(number),
            State::Entry { .. } => {}
        }
    }
}
