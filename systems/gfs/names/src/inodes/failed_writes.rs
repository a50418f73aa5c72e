//! The record of a write that has failed.
//!
//! The bytes of a write do not pass through the log, so its failure leaves no result there. A late
//! copy of it could then replace what its client has written since. So the node first logs a change
//! that always fails, under the id of the write. Every format of the log has that change.

use super::{Change, Error, Outcome, Reply, Settings};

/// The result of that change, which no write has otherwise.
pub(super) const FAILED: Error = Error::Changed;

impl Reply {
    /// Returns the change to log before this reply to a write is given, if it is a failure. The
    /// client of a busy file tries again, and a stale file or a revoked client never writes.
    pub fn record_of_failure(&self) -> Option<Change> {
        match self.result {
            Ok(_) | Err(Error::Busy | Error::Stale | Error::Revoked) => None,
            Err(_) => Some(Change::Set(Settings::default(), Some(u64::MAX))),
        }
    }

    /// Returns the last reply to a write that has failed, given the reply to that change. Another
    /// copy of the write may have succeeded first.
    pub fn after_record(self, record: Reply) -> Reply {
        match (&self.result, &record.result) {
            (_, Ok(Outcome::Done)) => record,
            // The record has no reason. This is the usual one for a write that is allowed.
            (Err(FAILED), _) => Reply { result: Err(Error::NoSpace), ..self },
            _ => self,
        }
    }
}
