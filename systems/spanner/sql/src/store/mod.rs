//! A session's access to the map: its transaction, its buffered writes, and its reads.

mod buffer;
mod cursor;
mod filter;
mod listed;
mod listing;
mod memory;
mod transaction;

pub use buffer::{Budget, Mark};
pub use cursor::{Cursor, Entry, PAGE_ROWS, after_prefix, prefix_span};
pub use filter::{RowFilters, encode_filter};
pub use memory::MemoryMap;
pub use transaction::{
    Mode, Restart, Signal, Snapshot, Transaction, listing_conflict, refusal_error,
};
