//! `pg_export_snapshot`. The name of a snapshot is its time, which SET TRANSACTION SNAPSHOT takes.

use spanner_values::{Error, Result, Type, UNIX_EPOCH, Value};

use super::SessionState;
use crate::bind::neutral_environment;
use crate::store::Mode;

impl SessionState {
    /// Returns the name of the transaction's snapshot, which the transaction keeps until its end.
    pub(super) fn export_snapshot(&self) -> Result<Value> {
        let (Mode::At(time), false) = (self.transaction.mode, self.is_single) else {
            return Err(Error::unsupported("pg_export_snapshot in this transaction")
                .with_hint("Use BEGIN ISOLATION LEVEL REPEATABLE READ."));
        };
        // The importer may have other styles of dates.
        let environment = neutral_environment(self.namespace());
        Ok(Type::TimestampTz.output(&(time.0 as i64 + UNIX_EPOCH).into(), &environment).into())
    }
}
