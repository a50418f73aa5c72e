//! The stored rows of a whole table, as a definition reads them: page by page, and with locks.

use spanner_keys::Lock;
use spanner_values::Result;

use super::SessionState;
use crate::catalog::index_prefix;
use crate::store::{Access, Command, Cursor, Entry, PAGE_ROWS, Transaction, prefix_span};

/// The rows that are left.
pub struct TablePages {
    cursor: [Cursor; 1],
    /// It hides the rows that a function of a user writes meanwhile.
    view: Option<Command>,
}

impl TablePages {
    pub fn new(table: u32) -> TablePages {
        let rows = prefix_span(&index_prefix(table, 0));
        TablePages { cursor: [Cursor::scan(rows, false, None)], view: None }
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

    /// Locks the next rows of a table, and returns them.
    pub async fn lock_page(&mut self, pages: &mut TablePages) -> Result<Option<Vec<Entry>>> {
        let page = pages.next(&mut self.transaction, Lock::Exclusive.into()).await?;
        self.tick(page.as_ref().map_or(0, Vec::len)).await?;
        Ok(page)
    }
}
