//! The clock that the process reads.
//!
//! A leader's lease is safe only if this clock keeps up with real time. `Instant` stands still
//! while the machine is suspended, and the wall clock jumps when somebody sets it. The time since
//! boot does neither.

use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use model::Moment;
use rustix::time::{ClockId, clock_gettime};

use crate::gate::Gate;

/// The clock of the time since boot, including the time in which the machine was suspended.
#[cfg(target_os = "linux")]
const SINCE_BOOT: ClockId = ClockId::Boottime;

/// On macOS, `CLOCK_MONOTONIC` includes that time, unlike the `CLOCK_UPTIME_RAW` of `Instant`.
#[cfg(target_os = "macos")]
const SINCE_BOOT: ClockId = ClockId::Monotonic;

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
compile_error!("Name the clock of this system that goes on while the machine is suspended.");

/// The time since the start of a node.
#[derive(Debug)]
pub struct Clock {
    /// The start, as a time since boot.
    origin: Duration,
    gate: Option<Arc<Gate>>,
}

impl Clock {
    /// Creates a clock that counts from `start`. A test can move it through the gate.
    pub fn new(start: Instant, gate: Option<Arc<Gate>>) -> Clock {
        let elapsed = start.elapsed();
        Clock { origin: since_boot().saturating_sub(elapsed), gate }
    }

    /// Returns the current time.
    pub fn now(&self) -> Moment {
        let elapsed = since_boot().saturating_sub(self.origin).as_nanos() as u64;
        self.moved(elapsed)
    }

    /// Returns the time since 1970.
    pub fn time_of_day(&self) -> Moment {
        self.moved(UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos() as u64)
    }

    fn moved(&self, nanos: u64) -> Moment {
        Moment(nanos.saturating_add_signed(self.gate.as_deref().map_or(0, Gate::clock_offset)))
    }
}

/// Returns the time since boot, by which leases are measured.
pub fn since_boot() -> Duration {
    clock_gettime(SINCE_BOOT).try_into().expect("The time since boot is not negative.")
}
