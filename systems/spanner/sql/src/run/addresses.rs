//! Reads rows by their addresses.

use bytes::Bytes;
use spanner_values::{Result, Value, error};

use super::Context;
use super::rows::is_row_key;
use crate::catalog::index_prefix;
use crate::logical::compared_address;
use crate::plan::{Path, Scan};
use crate::store::{Cursor, prefix_span};

impl Context {
    /// Fails if a scan compares `ctid` with bytes that are the address of no row in any table, such
    /// as PostgreSQL's `(0,1)`. Empty bytes pass, as a bound below all rows.
    pub(super) fn check_addresses(&self, scan: &Scan) -> Result<()> {
        let is_foreign = |value: &Value| match value {
            Value::Bytes(key) if key.len() > size_of::<u32>() => !is_row_key(key),
            Value::Bytes(key) => !key.is_empty(),
            _ => false,
        };
        for operand in scan.predicates.iter().filter_map(compared_address) {
            let Some(value) = self.fixed_value(operand) else { continue };
            if is_foreign(&value) || value.elements().iter().any(is_foreign) {
                let error = error!(INVALID_TEXT, "invalid value of ctid");
                return Err(error.with_hint("Use a value that a query of ctid has returned."));
            }
        }
        Ok(())
    }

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
