//! What a node remembers of its last hour.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Mutex;
use std::time::{Duration, SystemTime};

use super::snapshot::millis;
use crate::mutex::lock;

/// The time that one record covers.
const INTERVAL: Duration = Duration::from_secs(5);

/// The number of records of an hour.
const RECORDS: usize = 3600 / INTERVAL.as_secs() as usize;

/// The records of the last hour: the time in milliseconds since 1970, requests a second, a mean
/// duration in microseconds, and the size of the state.
#[derive(Debug, Default)]
pub struct History(Mutex<VecDeque<[u64; 4]>>);

/// The counts of a node since its start.
#[derive(Clone, Copy, Debug)]
pub struct Totals {
    /// The number of requests.
    pub requests: u64,
    /// The number and the sum of the durations whose mean is recorded.
    pub durations: (u64, Duration),
    /// The size of the state now, in bytes.
    pub size: u64,
}

impl History {
    /// Returns the records, oldest first.
    pub fn records(&self) -> Vec<[u64; 4]> {
        lock(&self.0).iter().copied().collect()
    }

    /// Records how the totals change, forever.
    pub async fn record(&self, totals: impl Fn() -> Totals) -> Infallible {
        let mut before = totals();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let now = totals();
            let time = now.durations.1.saturating_sub(before.durations.1);
            let record = [
                millis(SystemTime::now()),
                (now.requests - before.requests) / INTERVAL.as_secs(),
                time.as_micros() as u64 / (now.durations.0 - before.durations.0).max(1),
                now.size,
            ];
            before = now;
            let mut records = lock(&self.0);
            if records.len() == RECORDS {
                records.pop_front();
            }
            records.push_back(record);
        }
    }
}
