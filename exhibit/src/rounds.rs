//! What protocols with synchronous rounds share in the lab.

use std::time::Duration;

use checker::{Bounds, Flushing, Network};
use simulator::timed::{MILLIS, SECONDS};
use simulator::{DELTA, Scale};

/// The duration of a round: twice what any message takes, including the differences between the
/// nodes' starts.
pub const ROUND: Duration = Duration::from_nanos(2 * DELTA);

/// Returns the bounds of explorations in which all nodes go from round to round together.
pub fn lockstep() -> Bounds {
    Bounds {
        network: Network::Reliable { copies: 1 },
        timing: checker::Timing::Lockstep,
        flushing: Flushing::Eager,
        ..Bounds::default()
    }
}

/// Returns the scale of a run that has a few rounds of some milliseconds.
pub fn short_run() -> Scale {
    Scale { faults: 100 * MILLIS, settle: SECONDS, operations: 1, max_faults: 20 }
}
