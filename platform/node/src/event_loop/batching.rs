//! Lets a busy leader gather commands while its last batch is in flight.
//!
//! Each batch costs every node a sync and several packets. Without this delay, each message of
//! forwarded commands would become a batch of its own. Only the flush of the process is delayed,
//! which the protocols tolerate for any time.

use std::time::Instant;

use crate::request_queue::{MAX_BATCH_DELAY, MIN_BUSY};

/// The state of the leader's log at the last flush.
#[derive(Debug, Default)]
pub struct Batching {
    committed: u64,
    /// The number of entries that were not committed; 0 unless the node led.
    in_flight: u64,
    /// The end of the delay, once a flush was skipped.
    due: Option<Instant>,
}

impl Batching {
    /// Returns whether a flush should wait: until the next commit, or for a short time.
    pub fn must_wait(&mut self, committed: u64, now: Instant) -> bool {
        self.in_flight >= MIN_BUSY as u64
            && committed == self.committed
            && now < *self.due.get_or_insert(now + MAX_BATCH_DELAY)
    }

    /// Notes a flush.
    pub fn note_flush(&mut self, committed: u64, in_flight: u64) {
        *self = Batching { committed, in_flight, due: None };
    }

    /// Returns the time at which a skipped flush is due.
    pub fn next_due(&self) -> Option<Instant> {
        self.due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flush_waits_only_for_a_large_batch_and_only_briefly() {
        let (mut batching, now) = (Batching::default(), Instant::now());
        batching.note_flush(7, MIN_BUSY as u64 - 1);
        assert!(!batching.must_wait(7, now));
        batching.note_flush(7, MIN_BUSY as u64);
        assert!(batching.must_wait(7, now));
        assert!(batching.must_wait(7, now + MAX_BATCH_DELAY / 2));
        assert_eq!(batching.next_due(), Some(now + MAX_BATCH_DELAY));
        assert!(!batching.must_wait(7, now + MAX_BATCH_DELAY));
        assert!(!batching.must_wait(8, now));
    }
}
