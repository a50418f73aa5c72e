//! The limits of names, values and transactions.

use alloc::format;

use crate::{Error, observer, oracle};

/// The bytes of a row key. Bigtable takes 4,096, and a notification adds up to 67 to its row's.
pub const ROW_BYTES: usize = 4_000;
/// The bytes of a column's name. The filter of a prewrite holds it six times, in 20 KiB.
pub const COLUMN_BYTES: usize = 2_048;
/// The bytes of a value. Google recommends this limit for a cell.
pub const VALUE_BYTES: usize = 10 << 20;
/// The cells that a transaction writes.
pub const WRITTEN_CELLS: usize = 1_000_000;
/// The bytes of the names and values that a transaction writes. Its client buffers them.
pub const WRITTEN_BYTES: usize = 256 << 20;
/// The characters in the name of a table or an observer. Bigtable takes as many for a table.
pub const NAME_BYTES: usize = 50;
/// The observers of an instance. Each commit looks at all of them.
pub const OBSERVERS: usize = 256;
/// The requests that a task has in flight. A stream of HTTP/2 carries each, and servers commonly
/// allow 100.
pub const PARALLEL_REQUESTS: usize = 64;
/// The rows of one page of a scan.
pub const PAGE_ROWS: u64 = 1_000;

/// Refuses an amount above its limit. `what` is a plural, such as "bytes in a row key".
pub(crate) fn check(amount: usize, limit: usize, what: &str) -> Result<(), Error> {
    bigtable_rows::limits::check(amount, limit, what).map_err(|it| Error::Invalid(it.message))
}

pub(crate) fn is_own_table(name: &str) -> bool {
    [oracle::TABLE, observer::TABLE].contains(&name)
}

/// Refuses a name that a table with transactions cannot have.
pub(crate) fn check_table(name: &str) -> Result<(), Error> {
    if is_own_table(name) {
        return Err(Error::Invalid(format!("{name} is Percolator's own table. Use another one.")));
    }
    check_name(name, "a table")
}

/// Refuses a name that Bigtable would not take for a table. `kind` says what it names.
pub(crate) fn check_name(name: &str, kind: &str) -> Result<(), Error> {
    let is_allowed = |it: char| it.is_ascii_alphanumeric() || "_-.".contains(it);
    let has_length = (1..=NAME_BYTES).contains(&name.len());
    if has_length && name.chars().all(is_allowed) && !name.starts_with(['-', '.']) {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "{name:.60?} is not a name for {kind}. Use 1 to {NAME_BYTES} letters, digits, `_`, `-` \
         and `.`, and begin with neither `-` nor `.`."
    )))
}
