//! The time of day that SQL sees.
//!
//! Applications delete what has expired by `now()`, and so do the leases of temporary tables. One
//! wrong clock must not decide that. So a node advances the majority's time of day with its
//! monotonic clock, and uses that while its own is far off. A jump then never takes effect.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use node::{Handle, housekeeping};
use spanner::{Call, Reply, StoredNode};

use crate::machine_time::time_of_day;

/// The distance from the majority up to which a node trusts its own clock. `/health` has the same.
const TOLERANCE: Duration = Duration::from_secs(10);

/// The time between two readings. Until the first has succeeded, it is shorter than a login.
const INTERVAL: Duration = Duration::from_secs(1);
const FIRST_INTERVAL: Duration = Duration::from_millis(10);

/// The time of day of a majority of the nodes.
pub struct AgreedTime {
    started: Instant,
    /// Their time at `started` in microseconds since 1970, or 0 before the first reading.
    origin: AtomicU64,
}

impl AgreedTime {
    /// Starts to read the time, until the node stops.
    pub fn start(node: Handle<StoredNode>) -> Arc<AgreedTime> {
        let time = Arc::new(AgreedTime { started: Instant::now(), origin: AtomicU64::new(0) });
        tokio::spawn(housekeeping(time.clone().follow(node)));
        time
    }

    /// Returns the time of day in microseconds since 1970.
    pub fn now(&self) -> u64 {
        self.correct(time_of_day())
    }

    fn correct(&self, own: u64) -> u64 {
        let origin = self.origin.load(Relaxed);
        let agreed = origin + self.uptime();
        let is_far = Duration::from_micros(own.abs_diff(agreed)) > TOLERANCE;
        if origin > 0 && is_far { agreed } else { own }
    }

    async fn follow(self: Arc<Self>, node: Handle<StoredNode>) {
        let mut pause = FIRST_INTERVAL;
        while !node.queue().is_stopping() {
            if let Ok(Reply::Moment(time)) = node.call(Call::TimeOfDay, 0).await {
                let micros = Duration::from_nanos(time.0).as_micros() as u64;
                self.origin.store(micros.saturating_sub(self.uptime()), Relaxed);
                pause = INTERVAL;
            }
            tokio::time::sleep(pause).await;
        }
    }

    fn uptime(&self) -> u64 {
        self.started.elapsed().as_micros() as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_clock_that_is_far_from_the_majority_is_replaced() {
        const HOUR: u64 = 3_600_000_000;
        let time = AgreedTime { started: Instant::now(), origin: AtomicU64::new(0) };
        assert_eq!(time.correct(108 * HOUR), 108 * HOUR);
        time.origin.store(100 * HOUR, Relaxed);
        for wrong in [92, 108] {
            assert_eq!(time.correct(wrong * HOUR) / HOUR, 100);
        }
        let near = 100 * HOUR + time.uptime() + TOLERANCE.as_micros() as u64;
        assert_eq!(time.correct(near), near);
    }
}
