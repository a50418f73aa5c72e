//! Reads rows by their addresses.

use bytes::Bytes;
use spanner_values::{Result, Value, key_in_tid};

use super::Context;
use crate::catalog::index_prefix;
use crate::plan::Path;
use crate::store::{Cursor, prefix_span};

impl Context {
    /// Returns the reads of a path through the addresses of a table's rows. They find any version
    /// of a row, and the predicates reject the others.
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
        let addresses = self.key_values(&path.equal[0], row).await?;
        let mut keys = Vec::from_iter(addresses.iter().map(key_in_tid));
        // An address may be that of a row in another table.
        keys.retain(|key| key.len() > prefix.len() && key.starts_with(&prefix));
        keys.dedup();
        if path.is_reversed {
            keys.reverse();
        }
        Ok(keys.into_iter().map(|key| Cursor::Key(Bytes::copy_from_slice(key))).collect())
    }
}
