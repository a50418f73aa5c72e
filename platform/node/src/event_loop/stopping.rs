//! The stages of an orderly stop.
//!
//! The queue refuses new requests from the start. The process goes on as usual until clients have
//! the responses to the others, because an update that it abandons has an unknown outcome. Only
//! then is it asked to hand its duties over and exit.

use std::time::{Duration, Instant};

/// The longest wait for those responses: several elections. With the 5 s that the process may take
/// afterwards, a stop fits into the 10 s after which Docker kills a node.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// The time between two looks at the queue. Responses leave it on another thread.
const DRAIN_CHECK_INTERVAL: Duration = Duration::from_millis(1);

/// How far a stop has come.
#[derive(Clone, Copy)]
pub(super) enum Stage {
    Running,
    /// Clients wait for responses.
    Draining {
        until: Instant,
    },
    /// The process was asked to stop.
    Exiting {
        until: Instant,
    },
}

impl Stage {
    /// Advances a node whose queue is stopping. Returns whether its process must be asked to stop
    /// now, for which it gets `stop_timeout`.
    pub fn advance(&mut self, now: Instant, is_awaited: bool, stop_timeout: Duration) -> bool {
        let until = match *self {
            Stage::Running => now + DRAIN_TIMEOUT,
            Stage::Draining { until } => until,
            Stage::Exiting { .. } => return false,
        };
        if is_awaited && now < until {
            *self = Stage::Draining { until };
            return false;
        }
        *self = Stage::Exiting { until: now + stop_timeout };
        true
    }

    /// Returns when the event loop must look at it again.
    pub fn next_due(self, now: Instant) -> Option<Instant> {
        match self {
            Stage::Running => None,
            Stage::Draining { .. } => Some(now + DRAIN_CHECK_INTERVAL),
            Stage::Exiting { until } => Some(until),
        }
    }

    /// Returns whether the node must end even though its process has not exited.
    pub fn is_over(self, now: Instant) -> bool {
        matches!(self, Stage::Exiting { until } if until <= now)
    }
}
