//! Stored rows, as their table's definition reads them.
//!
//! A row ends before the columns that were added after it was written. Such a column has its
//! *missing value* there: the default with which it was added. So a new column rewrites no row, and
//! its later defaults change none.

use spanner_values::stored::decode_row_or;
use spanner_values::{Result, Value};

use super::{Datum, Table};

impl Table {
    /// Decodes the needed columns of a stored row into their places, and leaves the others.
    #[inline]
    pub fn decode(
        &self,
        bytes: &[u8],
        is_needed: impl Fn(usize) -> bool,
        row: &mut [Value],
    ) -> Result<()> {
        let missing = |place| self.missing_value(place).cloned().unwrap_or_default();
        decode_row_or(bytes, is_needed, missing, row)
    }

    pub fn missing_value(&self, place: usize) -> Option<&Value> {
        self.columns.get(place)?.missing.as_ref().map(|Datum(value)| value)
    }

    pub fn has_missing_values(&self) -> bool {
        self.columns.iter().any(|it| it.missing.is_some())
    }
}
