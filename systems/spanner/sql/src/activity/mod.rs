//! The sessions and locks of the whole cluster, as an operator sees and ends them.
//!
//! Each node knows only its own sessions, and the locks in the ranges that it leads. A statement
//! asks all nodes at once, and joins their answers. Nothing is stored, and no quorum is needed.
//!
//! `pg_backend_pid()` has its node's number in the bits from 20 on, so it is unique among the first
//! 2,048 members that a cluster ever has. The rights are PostgreSQL's, with the roles
//! `pg_read_all_stats` and `pg_signal_backend`.
//!
//! In `pg_locks`, the locks on a table's rows show as `RowShareLock` or `RowExclusiveLock`, and the
//! lock of a schema change as one on `pg_class`.
//!
//! `DROP DATABASE` and `ALTER DATABASE .. RENAME` wait 5 s for the other sessions of that database,
//! and then fail with `55006`. `DROP DATABASE .. WITH (FORCE)` ends those sessions. Both go on with
//! a warning if a node is silent.
//!
//! # Differences from PostgreSQL
//!
//! - `pg_stat_activity` is read anew for each statement. Its `backend_xid`, `backend_xmin` and
//!   `query_id` are NULL, and its only waits are those for locks and for the client.
//! - A query without locks has no row for its tables in `pg_locks`. `pg_blocking_pids` lists
//!   holders, and not the waiters ahead in a queue.

mod locks;
mod progress;
mod questions;
mod registry;
mod slow;
mod summary;
mod survey;

pub use locks::{Lockable, SessionLock};
pub use progress::{BuildPhase, IndexBuild, Progress};
pub use questions::Interruption;
pub use registry::{Activity, Registration, Registry, State, shorten_query};
pub use slow::{SLOW, SlowStatement, SlowStatements};
pub use summary::{SessionSummary, TableSummary};
pub use survey::{Found, Survey};
