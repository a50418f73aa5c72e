//! The stored rows of a whole table, as a definition reads them: page by page, and with locks.

use spanner_keys::Lock;
use spanner_values::Result;

use super::SessionState;
use crate::catalog::index_prefix;
use crate::store::{
    Access, Command, Cursor, Entry, Mode, PAGE_ROWS, RowOrigin, Transaction, prefix_span,
};

/// The rows that are left.
pub struct TablePages {
    cursor: [Cursor; 1],
    /// It hides the rows that a function of a user writes meanwhile.
    view: Option<Command>,
    /// The table, until it is locked.
    unlocked: Option<u32>,
    /// The helper that reads a snapshot instead.
    reader: Option<Box<Transaction>>,
}

impl TablePages {
    pub fn new(table: u32) -> TablePages {
        let rows = prefix_span(&index_prefix(table, 0));
        let cursor = [Cursor::scan(rows, false, None)];
        TablePages { cursor, view: None, unlocked: Some(table), reader: None }
    }

    /// Returns the state in which its rows were read.
    pub fn origin(&self) -> RowOrigin {
        self.reader.as_ref().map_or(RowOrigin::default(), |reader| origin_of(reader))
    }

    /// Returns the next keys and encoded rows, or `None` at the end. A page may be empty.
    pub async fn next(
        &mut self,
        transaction: &mut Transaction,
        access: Access,
    ) -> Result<Option<Vec<Entry>>> {
        if self.cursor[0].is_done() {
            self.view.take().inspect(|view| transaction.buffer.end_command(*view));
            return Ok(None);
        }
        transaction.buffer.set_view(self.view);
        let pages = transaction.fetch(&mut self.cursor, PAGE_ROWS, access).await;
        transaction.buffer.set_view(None);
        Ok(pages?.pop())
    }
}

impl SessionState {
    /// Returns the rows that a table has now, whatever is written while they are read.
    pub fn current_pages(&mut self, table: u32) -> Result<TablePages> {
        let view = Some(self.transaction.buffer.begin_command()?);
        Ok(TablePages { view, ..TablePages::new(table) })
    }

    /// Returns the rows of a snapshot, which needs no lock, unless the session has rows of its own.
    pub fn snapshot_pages(&mut self, table: u32) -> Result<TablePages> {
        let Some(reader) = self.snapshot_reader(table) else { return self.current_pages(table) };
        Ok(TablePages { reader: Some(reader.into()), ..TablePages::new(table) })
    }

    /// Returns a helper that reads without locks, unless it would miss rows of the session.
    pub(super) fn snapshot_reader(&self, table: u32) -> Option<Transaction> {
        let prefix = table.to_be_bytes();
        let buffer = &self.transaction.buffer;
        if self.transaction.database.rows.has(&prefix)
            || buffer.may_have_writes_in(&prefix_span(&prefix))
            || buffer.is_cleared(&index_prefix(table, 0))
        {
            return None;
        }
        let mut reader = self.transaction.helper();
        reader.mode = Mode::Strong;
        Some(reader)
    }

    /// Returns the next rows of a table. It first locks the table, unless they are of a snapshot.
    pub async fn lock_page(&mut self, pages: &mut TablePages) -> Result<Option<Vec<Entry>>> {
        let page = if let Some(mut reader) = pages.reader.take() {
            let page = Box::pin(pages.next(&mut reader, Access::Query)).await?;
            pages.reader = Some(reader);
            page
        } else {
            if let Some(table) = pages.unlocked.take() {
                self.transaction.lock_with_partitions(table).await?;
            }
            pages.next(&mut self.transaction, Lock::Exclusive.into()).await?
        };
        self.tick(page.as_ref().map_or(0, Vec::len)).await?;
        Ok(page)
    }
}

/// Returns the origin of the rows of a helper that has read.
pub(super) fn origin_of(reader: &Transaction) -> RowOrigin {
    let time = if let Mode::At(time) = reader.mode { Some(time) } else { None };
    RowOrigin { view: None, time }
}
