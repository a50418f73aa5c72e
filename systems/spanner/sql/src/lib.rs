//! PostgreSQL's dialect of SQL, on a transactional map of keys to values.
//!
//! A statement passes through stages. Each uses only those above it in this table.
//!
//! | stage | modules | takes | returns |
//! |---|---|---|---|
//! | parser | `spanner-syntax`, `spanner-values` | a text | a syntax tree |
//! | catalog | `catalog` | a name | a definition |
//! | binder | `bind`, `logical` | a syntax tree, a catalog | a logical plan |
//! | planner | `plan`, `rewrite` | a logical plan, `statistics` | a physical plan |
//! | executor | `run`, `system` | a physical plan, a transaction of `store` | rows |
//! | session | `session`, `account` | the messages of a client | its responses |
//!
//! The crate does no I/O and has no runtime: a [`Session`] waits only for its [`Map`] and its
//! [`Client`].
//!
//! Invariants: this crate knows the core only through `spanner-keys`. Apart from the differences
//! in `docs/systems/spanner/`, a statement means what it means in PostgreSQL, or is refused.
//!
//! An `async fn` is compiled in each crate that awaits it. So the public ones reach the executor
//! only through functions that return a [`Task`] and are never inlined, such as `run_boxed`.
mod account;
mod activity;
mod bind;
mod catalog;
mod clock;
mod copy;
mod database;
mod encoding;
mod files;
mod import;
mod interface;
mod logical;
mod login;
mod notify;
mod plan;
mod prepared;
mod rewrite;
mod run;
mod session;
mod settings;
mod statistics;
mod store;
mod survivor;
mod sync;
mod system;
mod temporary;

pub use account::Accounts;
pub use activity::{SessionSummary, TableSummary};
pub use copy::fuzz_copy;
pub use database::{Database, Reservation, SLOW, SlowStatement};
pub use encoding::Encoding;
pub use files::{MemoryFiles, TemporaryFile, TemporaryFiles};
pub use import::{Import, ImportPlace, with_default_isolation};
pub use interface::{Client, Column, Limits, Map, Message, Status};
pub use session::{Canceller, Session};
pub use spanner_values::{Error, Report, Result, code};
pub use store::{MemoryMap, RowFilters, Sizes, count_chunks};
pub use survivor::{Review, review_recent_rows, review_streamed_rows, review_survivor};
pub use sync::Task;

/// The stack that a thread needs to run sessions. The deepest statement takes a few kilobytes for
/// each of its levels.
pub const STACK_BYTES: usize = 64 << 20;
/// The keys before this one hold the catalog.
pub const CATALOG_END: &[u8] = &[0, 0, 0, 1];
/// The bytes at the start of a key that name its table or sequence, and its index.
pub const INDEX_PREFIX_BYTES: usize = 5;
/// The key that exists from the start of a restore to its end. It is after those of all tables.
pub const RESTORE_KEY: &[u8] = b"\xff\xff\xff\xffrestore";
/// The error of a prepared statement whose columns have changed. Drivers then prepare it again.
pub const CHANGED_RESULT: &str = "cached plan must not change result type";
