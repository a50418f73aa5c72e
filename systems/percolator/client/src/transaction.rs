//! A transaction.

use bytes::Bytes;
use percolator::commit::Commit;

use crate::{Address, Client, Entries, Entry, Error, Query, Timestamp};

/// A snapshot of all tables, with writes that only this transaction sees until it commits. Dropping
/// it aborts it.
pub struct Transaction {
    pub(crate) client: Client,
    pub(crate) buffer: percolator::transaction::Transaction,
}

impl Transaction {
    /// Returns the time of the snapshot.
    pub fn start(&self) -> Timestamp {
        self.buffer.start()
    }

    /// Returns the value of a cell.
    pub async fn get(&self, cell: &Address) -> Result<Option<Bytes>, Error> {
        if let Some(written) = self.buffer.written(cell) {
            return Ok(written.clone());
        }
        Ok(self.scan(Query::cell(cell)?).await?.pop().map(|entry| entry.value))
    }

    /// Returns all cells of a query, sorted by row and column.
    pub async fn scan(&self, query: Query) -> Result<Vec<Entry>, Error> {
        let (mut cells, mut next) = (Vec::new(), Some(query));
        while let Some(query) = next {
            let page = self.page(&query).await?;
            cells.extend(page.cells);
            next = page.rest;
        }
        Ok(cells)
    }

    /// Returns the first cells of a query, and the query for the rest. A loop over it holds one
    /// page in memory.
    pub async fn page(&self, query: &Query) -> Result<Entries, Error> {
        Ok(self.buffer.overlay(query, self.client.run(self.buffer.read(query)).await?))
    }

    /// Gives a cell a value.
    pub fn set(&mut self, cell: Address, value: impl Into<Bytes>) -> Result<(), Error> {
        self.buffer.write(cell, Some(value.into()))
    }

    /// Deletes a cell.
    pub fn delete(&mut self, cell: Address) -> Result<(), Error> {
        self.buffer.write(cell, None)
    }

    /// Applies all writes at one timestamp, and returns it. After any error but [`Error::Unknown`],
    /// none of them is applied.
    pub async fn commit(self) -> Result<Timestamp, Error> {
        self.client.run(Commit::new(self.buffer)).await
    }
}
