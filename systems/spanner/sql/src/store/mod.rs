//! A session's access to the map: its transaction, its buffered writes, and its reads.

mod buffer;
mod commit;
mod cursor;
mod errors;
mod filter;
mod isolation;
mod key_map;
mod listed;
mod listing;
mod locks;
mod memory;
mod read_ahead;
mod read_log;
mod reads;
mod savepoints;
mod signal;
mod summary;
mod transaction;

pub use buffer::{Budget, Command, Mark, row_bytes};
pub use cursor::{Cursor, Entry, PAGE_ROWS, after_prefix, prefix_span};
pub use errors::{concurrent_update, listing_conflict, refusal_error, row_is_locked};
pub use filter::{RowFilters, encode_filter, encode_summary, is_true_of};
pub use isolation::Isolation;
pub use key_map::{KeyMap, KeyValues};
pub use locks::{LockSpace, Locked, key_lock, removal_lock};
pub use memory::MemoryMap;
pub use read_ahead::ReadAhead;
pub use reads::Access;
pub use savepoints::{LockEra, LockMark};
pub use signal::{Signal, first_of, within};
pub use summary::{Measure, decode_summary, is_summary};
pub use transaction::{Mode, Restart, Snapshot, Transaction};
