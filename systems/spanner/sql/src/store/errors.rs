//! The errors that a client gets for the refusals of the map, and for conflicts.

use spanner_keys::Refusal;
use spanner_values::{Error, error};

const RETRY: &str = "The transaction might succeed if retried.";

pub fn refusal_error(refusal: Refusal) -> Error {
    let conflict = |reason: &str| {
        let error = error!(SERIALIZATION, "could not serialize access: {reason}");
        error.with_hint(RETRY)
    };
    match refusal {
        Refusal::Aborted(reason) => conflict(&reason),
        Refusal::Fenced(_) => conflict("the definition of a table has changed"),
        Refusal::Exists(_) => error!(UNIQUE, "duplicate key value violates a unique constraint"),
        Refusal::TooOld(_) => {
            error!(SNAPSHOT_TOO_OLD, "snapshot too old: its versions were collected")
        }
        Refusal::TooLarge(limit) => error!(LIMIT_EXCEEDED, "{limit}"),
        Refusal::Unavailable(reason) => {
            error!(CANNOT_CONNECT, "{reason}").with_hint("Try again, or try another node.")
        }
        Refusal::Busy => error!(LOCK_NOT_AVAILABLE, "canceling statement due to lock timeout"),
        Refusal::Deadlock => error!(DEADLOCK, "deadlock detected")
            .with_hint("Retry the transaction. Take locks in the same order everywhere."),
        Refusal::Changed => concurrent_update(),
        Refusal::Unknown(reason) => {
            error!(COMPLETION_UNKNOWN, "the outcome of the commit is unknown: {reason}")
                .with_hint("Check whether the transaction has committed before you retry it.")
        }
    }
}

pub fn listing_conflict() -> Error {
    let reason = "this table has changed, and so have the system tables that it has read";
    refusal_error(Refusal::Aborted(reason.into()))
}

pub fn concurrent_update() -> Error {
    error!(SERIALIZATION, "could not serialize access due to concurrent update").with_hint(RETRY)
}

/// Returns the error of NOWAIT.
pub fn row_is_locked(table: &str) -> Error {
    error!(LOCK_NOT_AVAILABLE, "could not obtain lock on row in relation \"{table}\"")
}
