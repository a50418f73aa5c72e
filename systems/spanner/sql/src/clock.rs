//! Relates the timestamps of commits to the time of day.
//!
//! Timestamps follow the time of day, but never go back. After a clock has been an hour ahead, they
//! stay about an hour ahead. That difference is their *lead*.

use std::sync::atomic::Ordering::Relaxed;

use spanner_keys::{Refusal, Request, Response, Timestamp};

use crate::Database;

/// The readings of one measurement. A busy node delays some of them.
const READINGS: usize = 3;

impl Database {
    /// Returns the microseconds by which timestamps are certainly ahead of this node's time of day.
    /// The result is negative if they are behind, and 0 if they may agree.
    ///
    /// # Errors
    /// Fails if the node lacks the true time.
    pub async fn measure_clock_lead(&self) -> Result<i64, Refusal> {
        let mut lead = 0_i64;
        for _ in 0..READINGS {
            let before = self.map.now();
            let Response::Now(earliest, latest) = self.map.call(Request::Now).await? else {
                return Err(Refusal::Unavailable("the node has not told the time".into()));
            };
            let least = earliest.0 as i64 - self.map.now().0 as i64;
            let most = latest.0 as i64 - before.0 as i64;
            // Each reading moves the result into its bounds.
            lead = lead.max(least).min(most);
        }
        self.clock_lead.store(lead, Relaxed);
        Ok(lead)
    }

    /// Returns about the timestamp that a commit would get now.
    pub(crate) fn present_timestamp(&self) -> Timestamp {
        Timestamp(self.map.now().0.saturating_add_signed(self.clock_lead.load(Relaxed)))
    }
}
