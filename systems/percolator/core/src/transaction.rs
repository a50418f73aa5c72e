//! A transaction before its commit: a snapshot, and the writes that its client buffers.

use alloc::collections::BTreeMap;

use bytes::Bytes;

use crate::read::{Entries, Entry, Query, Reading};
use crate::{Address, Error, Timestamp, limits};

/// A transaction that has left no trace in Bigtable yet. Dropping it aborts it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Transaction {
    start: Timestamp,
    /// The new value of each cell, or none for a deletion.
    pub(crate) writes: BTreeMap<Address, Option<Bytes>>,
    bytes: usize,
}

impl Transaction {
    /// Begins a transaction at a new timestamp from the oracle.
    pub fn new(start: Timestamp) -> Transaction {
        Transaction { start, writes: BTreeMap::new(), bytes: 0 }
    }

    /// Returns the time of the snapshot.
    pub fn start(&self) -> Timestamp {
        self.start
    }

    /// Buffers a value, or a deletion. A write that is refused changes nothing.
    pub fn write(&mut self, address: Address, value: Option<Bytes>) -> Result<(), Error> {
        address.check()?;
        let length = |value: &Option<Bytes>| value.as_ref().map_or(0, Bytes::len);
        limits::check(length(&value), limits::VALUE_BYTES, "bytes in a value")?;
        let (bytes, cells) = match self.writes.get(&address) {
            Some(old) => (self.bytes - length(old), self.writes.len()),
            None => (self.bytes + address.row.len() + address.column.len(), self.writes.len() + 1),
        };
        let bytes = bytes + length(&value);
        limits::check(cells, limits::WRITTEN_CELLS, "cells that the transaction writes")?;
        limits::check(bytes, limits::WRITTEN_BYTES, "bytes that the transaction writes")?;
        self.bytes = bytes;
        self.writes.insert(address, value);
        Ok(())
    }

    /// Returns the buffered value or deletion of a cell, if there is one.
    pub fn written(&self, address: &Address) -> Option<&Option<Bytes>> {
        self.writes.get(address)
    }

    /// Returns the task that reads the snapshot. Pass its result to [`Transaction::overlay`].
    pub fn read(&self, query: &Query) -> Reading {
        Reading::new(query.clone(), self.start)
    }

    /// Applies the buffered writes to a page of a query.
    pub fn overlay(&self, query: &Query, mut page: Entries) -> Entries {
        let end = page.rest.as_ref().map(|rest| &rest.rows.start).or(query.rows.end.as_ref());
        let (table, row) = (query.table.clone(), query.rows.start.clone());
        let later = self.writes.range(Address { table, row, column: Bytes::new() }..);
        let mut own = later
            .take_while(|(at, _)| at.table == query.table && end.is_none_or(|end| at.row < end))
            .filter(|(at, _)| query.has_column(&at.column))
            .peekable();
        if own.peek().is_none() {
            return page;
        }
        let stored = page.cells.drain(..).map(|it| ((it.row.clone(), it.column.clone()), it));
        let mut cells = BTreeMap::from_iter(stored);
        for (Address { row, column, .. }, value) in own {
            let (key, row, column) = ((row.clone(), column.clone()), row.clone(), column.clone());
            match value.clone() {
                Some(value) => cells.insert(key, Entry { row, column, value, commit: None }),
                None => cells.remove(&key),
            };
        }
        page.cells.extend(cells.into_values());
        page
    }
}
