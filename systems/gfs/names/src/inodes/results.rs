//! The record of the results of recent requests.

use alloc::vec::Vec;

use super::{Error, Outcome, RequestId, Result};
use crate::limits::{MAX_RESULTS, RESULT_RETENTION};
use crate::store::{Namespace, Table};

/// The number of old results that a new one may push out, so that the record can shrink.
const MAX_DROPPED: usize = 4;

impl Namespace {
    /// Returns the result of a request. Every new request of a revoked client has failed.
    pub(super) fn recorded(&self, id: &RequestId) -> Option<Result<Outcome>> {
        let result = self.get(&key(Table::Results, 0, id));
        if result.is_none() && self.is_fenced(id) { Some(Err(Error::Revoked)) } else { result }
    }

    /// Returns the results of the requests whose ids differ only in the digest.
    pub(super) fn recorded_alike(&self, id: &RequestId) -> impl Iterator<Item = Result<Outcome>> {
        let prefix = postcard::to_extend(&(id.client, id.number), Table::Results.key(0, ""));
        let rows = self.scan(prefix.expect("an id can be encoded"), &[]);
        rows.map(|row| crate::store::decode(row.value))
    }

    /// Records a result. Errors count too: a late copy must not succeed after its client has heard
    /// of a failure.
    pub(super) fn record(&mut self, id: RequestId, result: &Result<Outcome>, time: u64) {
        let count_key = Table::ResultCount.key(0, "");
        let mut count: u32 = self.get(&count_key).unwrap_or(0);
        for _ in 0..MAX_DROPPED {
            let oldest = self.scan([Table::ResultTimes as u8].into(), &[]).next();
            let Some((since, old)) = oldest.map(|row| crate::store::decode::<(u64, _)>(row.value))
            else {
                break;
            };
            if count < MAX_RESULTS && time < since.saturating_add(RESULT_RETENTION) {
                break;
            }
            self.remove(&key(Table::Results, 0, &old));
            self.remove(&key(Table::ResultTimes, since, &old));
            count -= 1;
        }
        self.put(&key(Table::Results, 0, &id), result);
        self.put(&key(Table::ResultTimes, time, &id), &(time, id));
        self.put(&count_key, &(count + 1));
    }
}

fn key(table: Table, number: u64, id: &RequestId) -> Vec<u8> {
    postcard::to_extend(id, table.key(number, "")).expect("an id can be encoded")
}
