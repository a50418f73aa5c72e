//! What a node remembers of its last hour.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use crate::clients::service::EtcdService;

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
}

impl EtcdService {
    /// Records the requests to this node, forever.
    pub async fn record_history(&self) {
        let mut before = self.handled.calls.kv_totals();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let now = self.handled.calls.kv_totals();
            let (count, time) = (now.0 - before.0, now.1.saturating_sub(before.1));
            before = now;
            let record = [
                super::millis(SystemTime::now()),
                count / INTERVAL.as_secs(),
                time.as_micros() as u64 / count.max(1),
                self.status.size(),
            ];
            let mut records = self.history.0.lock().unwrap_or_else(PoisonError::into_inner);
            if records.len() == RECORDS {
                records.pop_front();
            }
            records.push_back(record);
        }
    }
}
