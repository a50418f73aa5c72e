//! The times of the proofs that the replay cache has evicted lately, one for each clock.
//!
//! One floor cannot serve clocks that are far apart. A slow clock lowers it, and it ignores the
//! proofs of a fast clock, which are evicted out of order.

use alloc::vec::Vec;

use gss::ticket::MAX_SKEW;
use serde::{Deserialize, Serialize};

/// The milliseconds of the log for which a cutoff holds. By then the clock that has accepted a
/// proof refuses it as too old. Otherwise a clock that was a year fast would stop logins in a year.
const LIFETIME: u64 = 2 * 1000 * MAX_SKEW as u64;

/// The number of cutoffs, so that a look-up is short. The least recent one makes room.
const MAX_CUTOFFS: usize = 16;

/// The cutoffs, the most recent one last.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) struct Cutoffs(Vec<Cutoff>);

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Cutoff {
    /// The time in an evicted proof, in seconds since 1970.
    time: u32,
    /// The time of the log at which it ends.
    expiry: u64,
}

impl Cutoffs {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Notes the time in an evicted proof. It replaces the cutoffs shortly before it.
    pub fn add(&mut self, time: u32, log_time: u64) {
        let replaced = time.saturating_sub(MAX_SKEW as u32)..=time;
        self.0.retain(|it| it.expiry > log_time && !replaced.contains(&it.time));
        if self.0.len() == MAX_CUTOFFS {
            self.0.remove(0);
        }
        self.0.push(Cutoff { time, expiry: log_time + LIFETIME });
    }

    /// Returns whether a proof with this time may have been evicted. A node whose clock shows `now`
    /// ignores a cutoff far in the future, which would refuse everybody.
    pub fn covers(&self, time: u32, now: u32, log_time: u64) -> bool {
        let binding = time..=now.saturating_add(MAX_SKEW as u32);
        self.0.iter().any(|it| it.expiry > log_time && binding.contains(&it.time))
    }
}
