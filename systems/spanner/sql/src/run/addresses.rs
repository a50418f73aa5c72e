//! Reads rows by their addresses.

use bytes::Bytes;
use spanner_values::{Result, Value};

use super::Context;
use crate::catalog::index_prefix;
use crate::plan::Path;
use crate::store::{Cursor, prefix_span};

impl Context {
    /// Returns the reads of a path through the addresses of a table's rows.
    pub(super) async fn address_cursors(
        &mut self,
        table: u32,
        path: &Path,
        row: &[Value],
    ) -> Result<Vec<Cursor>> {
        let prefix = index_prefix(table, 0);
        if !path.is_point() {
            return Ok(vec![Cursor::scan(prefix_span(&prefix), path.is_reversed, None)]);
        }
        let mut addresses = self.key_values(&path.equal[0], row).await?;
        // A client can send any bytes, such as the key of a row in another table.
        addresses.retain(|it| it.bytes().len() > prefix.len() && it.bytes().starts_with(&prefix));
        if path.is_reversed {
            addresses.reverse();
        }
        Ok(addresses.iter().map(|it| Cursor::Key(Bytes::copy_from_slice(it.bytes()))).collect())
    }
}
