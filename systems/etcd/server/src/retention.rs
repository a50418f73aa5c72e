//! The limit of automatic compaction.

use std::time::Duration;

/// How much of the history remains readable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Retention {
    /// All of it, until a client compacts it.
    Everything,
    /// What was current within this time.
    Time(Duration),
    /// This number of revisions.
    Revisions(i64),
}
