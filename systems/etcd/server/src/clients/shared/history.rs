//! What a node remembers of its last hour.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::call_metrics::CallMetrics;
use crate::status::Status;

/// The time that one record covers.
const INTERVAL: Duration = Duration::from_secs(5);

/// The number of records of an hour.
const RECORDS: usize = 3600 / INTERVAL.as_secs() as usize;

/// The records of the last hour: the time in milliseconds since 1970, requests a second, their mean
/// latency in microseconds, and the size of the store.
#[derive(Debug, Default)]
pub struct History(Mutex<VecDeque<[u64; 4]>>);

impl History {
    /// Returns the records, oldest first.
    pub fn records(&self) -> Vec<[u64; 4]> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).iter().copied().collect()
    }

    /// Records the requests to this node, forever.
    pub async fn record(&self, calls: &CallMetrics, status: &Status) {
        let mut before = calls.kv_totals();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let now = calls.kv_totals();
            let (count, time) = (now.0 - before.0, now.1.saturating_sub(before.1));
            before = now;
            let record = [
                millis(SystemTime::now()),
                count / INTERVAL.as_secs(),
                time.as_micros() as u64 / count.max(1),
                status.size(),
            ];
            let mut records = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            if records.len() == RECORDS {
                records.pop_front();
            }
            records.push_back(record);
        }
    }
}

/// Returns a time in milliseconds since 1970.
pub fn millis(at: SystemTime) -> u64 {
    at.duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64)
}
