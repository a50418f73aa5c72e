//! The elements of a plan: operations and faults with their times, and the scale that bounds them.

use model::Random;
use serde::{Deserialize, Serialize};

use crate::timed::{Fault, SECONDS};

/// A planned client operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Operation {
    /// The time of the operation in nanoseconds; a busy client performs it as soon as it is free.
    pub at: u64,
    /// The number of the client.
    pub client: u16,
    /// The unique number of the operation, from which unique values can be derived.
    pub count: u64,
}

/// A fault and the time at which it occurs.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ScheduledFault {
    /// The time, in nanoseconds.
    pub at: u64,
    /// The fault.
    pub fault: Fault,
    /// Whether the fault affects the node that leads at that time, in exchange for the one that it
    /// names. Without a leader, it affects the node that it names.
    #[serde(default)]
    pub at_leader: bool,
}

/// The length of a run's phases, and the number of operations and faults.
#[derive(Clone, Debug)]
pub struct Scale {
    /// The length of the phase with faults, in nanoseconds.
    pub faults: u64,
    /// The time after healing within which liveness guarantees must hold, in nanoseconds.
    pub settle: u64,
    /// The maximum number of operations that clients attempt in the phase with faults.
    pub operations: u64,
    /// The maximum number of faults.
    pub max_faults: u64,
}

impl Default for Scale {
    /// Returns ten seconds of faults: enough for dozens of elections with textbook timeouts.
    fn default() -> Self {
        Scale { faults: 10 * SECONDS, settle: 10 * SECONDS, operations: 200, max_faults: 100 }
    }
}

/// Draws a number from `least` to `most`; every order of magnitude is equally likely.
pub(crate) fn log_uniform(random: &mut Random, least: u64, most: u64) -> u64 {
    let (low, high) = (least.max(1).ilog2(), most.max(1).ilog2());
    let scale = low + random.below(u64::from(high.saturating_sub(low)) + 1) as u32;
    let base = 1u64 << scale;
    (base + random.below(base)).clamp(least, most.max(least))
}
