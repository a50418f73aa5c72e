//! The numbers of `txid_current` and `pg_current_xact_id`.
//!
//! One counter serves the cluster, so numbers are unique and grow in the order of the calls. Like a
//! sequence, it advances in a transaction of its own. Only a transaction that asks takes a number.

use std::time::Duration;

use spanner_keys::Lock;
use spanner_values::{Result, code};

use super::SessionState;
use crate::catalog::{self, transaction_counter_key};
use crate::store::refusal_error;

/// PostgreSQL reserves the numbers up to this one.
const LAST_RESERVED_ID: i64 = 2;

impl SessionState {
    /// Returns the number of the transaction, which its first call assigns.
    pub(super) async fn transaction_id(&mut self) -> Result<i64> {
        loop {
            if let Some(id) = self.transaction.assigned_id {
                return Ok(id);
            }
            match self.advance_counter().await {
                Ok(id) => self.transaction.assigned_id = Some(id),
                // A commit with an unknown outcome leaves at most a gap.
                Err(error)
                    if [code::SERIALIZATION, code::COMPLETION_UNKNOWN].contains(&error.code) =>
                {
                    self.transaction.pause(Duration::from_millis(1)).await?
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn advance_counter(&mut self) -> Result<i64> {
        let mut own = self.transaction.helper();
        let stored = own.get_all(&[transaction_counter_key()], Lock::Exclusive).await?.remove(0);
        let id = stored.map_or(Ok(LAST_RESERVED_ID), |it| catalog::decode::<i64>(&it))? + 1;
        own.buffer.write(transaction_counter_key(), Some(catalog::encode(&id)), false)?;
        own.commit().await?.map(|_| id).map_err(refusal_error)
    }
}
