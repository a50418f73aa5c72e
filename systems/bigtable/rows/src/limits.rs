//! The limits of requests and tables. They are Google's, unless a comment gives another reason.

use alloc::format;

use crate::Error;

/// The bytes of a row key.
pub const KEY_BYTES: usize = 4 << 10;
/// The bytes of a column qualifier.
pub const QUALIFIER_BYTES: usize = 16 << 10;
/// The bytes of a value.
pub const VALUE_BYTES: usize = 100 << 20;
/// The bytes of a row that a read returns.
pub const ROW_BYTES: usize = 256 << 20;
/// The mutations or rules of one request.
pub const MUTATIONS: usize = 100_000;
/// The families of a table.
pub const FAMILIES: usize = 100;
/// The changes to families in one request: ten for each family.
pub const MODIFICATIONS: usize = 1_000;
/// The characters of a family's name.
pub const FAMILY_NAME_BYTES: usize = 64;
/// The characters of a table's ID, which is the last part of its name.
pub const TABLE_ID_BYTES: usize = 50;
/// The characters of a table's whole name. Google's longest has 9 + 30 + 11 + 33 + 8 + 50.
pub const TABLE_NAME_BYTES: usize = 256;
/// The tables of a store.
pub const TABLES: usize = 1_000;
/// The instances that clients have created. Google has no such limit.
pub const INSTANCES: usize = 1_000;
/// The bytes of an instance's settings and clusters: twice those of Google's 64 largest labels.
pub const INSTANCE_BYTES: usize = 32 << 10;
/// The backups of a store. Google takes 150 for each table and cluster.
pub const BACKUPS: usize = 1_000;
/// The initial splits of a table. Google takes 100.
pub const SPLITS: usize = 1_000;
/// The bytes of a filter.
pub const FILTER_BYTES: usize = 20_480;
/// The depth to which filters, and rules of garbage collection, are nested.
pub const DEPTH: usize = 20;
/// The parts of a rule of garbage collection. Google takes 500 bytes, and a part has at least 2.
pub const GC_PARTS: usize = 250;
/// The characters of a label.
pub const LABEL_BYTES: usize = 15;
/// The memory of all compiled regular expressions of a filter. RE2 gives each one as much.
pub const PATTERN_MEMORY_BYTES: usize = 8 << 20;
/// The copies of a row's cells that a filter may make. Each interleave in a chain multiplies them,
/// so 20 KiB of filter could ask for 2 to the power of 1,000. A million cells take 100 MB.
pub const COPIED_CELLS: usize = 1 << 20;
/// The steps that a filter may take for one row. A step is the test of one cell by one filter, and
/// takes about 10 ns. A server that filters for a second is close to losing its lock. Each copy of
/// a cell in an interleave or a condition counts 8. A regular expression counts an eighth of its
/// bytes of input times its literals and classes.
pub const FILTER_STEPS: usize = 1 << 26;
/// The steps of a filter after which a page ends.
pub const PAGE_STEPS: usize = 1 << 20;
/// The bytes of rows after which a page ends. Clients of gRPC take messages of 4 MiB by default.
pub const PAGE_BYTES: usize = 1 << 20;
/// The bytes of rows that a page looks at, so that a selective filter does not hold up a server.
pub const PAGE_SEEN_BYTES: usize = 8 << 20;

/// Refuses an amount above its limit. `what` is a plural, such as "bytes in a row key".
pub fn check(amount: usize, limit: usize, what: &str) -> Result<(), Error> {
    if amount <= limit {
        return Ok(());
    }
    Err(Error::invalid(format!("There are {amount} {what}, and the limit is {limit}.")))
}
