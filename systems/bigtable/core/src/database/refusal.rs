//! The reasons why a node must not run, with what its operator can do.

use alloc::format;
use alloc::string::String;

/// The reason why a node stops.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Refusal {
    /// The message for the operator.
    pub text: String,
    /// What that message advises, if the flags are right.
    pub remedy: Option<Remedy>,
}

/// What an operator does after a refusal.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Remedy {
    /// Stop all servers, and start them with `--recover` and this number.
    Recover(u64),
    /// Start this server with an empty directory.
    EmptyDirectory,
}

impl Refusal {
    pub(super) fn new(text: impl Into<String>) -> Refusal {
        Refusal { text: text.into(), remedy: None }
    }

    /// Refuses a lock service that is wrong, wiped or restored.
    pub(super) fn needs_recovery(why: &str, database: u64) -> Refusal {
        let text = format!(
            "{why}. Check --locks and --root. If its data is gone, stop all servers, and start \
             them with --recover {database:016x}, which rebuilds the keys from GFS"
        );
        Refusal { text, remedy: Some(Remedy::Recover(database)) }
    }

    /// Refuses a lock service that is at a lower revision than it has been.
    pub(super) fn rollback(database: u64, revision: u64, seen: u64) -> Refusal {
        let why = format!(
            "the lock service is at revision {revision}, but has been at {seen}: it runs from an \
             older copy of its data"
        );
        Refusal::needs_recovery(&why, database)
    }

    pub(super) fn missing_folder(folder: &str) -> Refusal {
        Refusal::new(format!(
            "GFS has no directory {folder}, where the lock service expects the tables. Check --gfs \
             and --root. If GFS has lost its data, restore a backup into a new database"
        ))
    }

    pub(super) fn occupied(is_recovering: bool) -> Refusal {
        Refusal::new(if is_recovering {
            "servers of this database hold locks. Stop them all before --recover"
        } else {
            "the servers of another cluster serve this database. To add this node to them, start \
             it with --join and the peer address of one. For a second database, use --root"
        })
    }
}
