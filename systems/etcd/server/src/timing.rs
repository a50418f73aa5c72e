//! The timers of the store's order: [`node::Timing`] with the errors of this crate.

use std::ops::Range;
use std::time::Duration;

use crate::error::Error;

/// The timers that an operator has chosen, for example for a cluster across regions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Timing(pub(crate) node::Timing);

impl Timing {
    /// The time that every follower waits for its leader, at least.
    pub const MIN_ELECTION_TIMEOUT: Duration = node::Timing::MIN_ELECTION_TIMEOUT;

    /// The longest election timeout, as in etcd.
    pub const MAX_ELECTION_TIMEOUT: Duration = node::Timing::MAX_ELECTION_TIMEOUT;

    /// Returns the timers with this interval between heartbeats and this election timeout.
    ///
    /// # Errors
    /// Fails where etcd does: unless five heartbeats fit into the timeout, which is at most 50 s.
    pub fn new(heartbeat_interval: Duration, election_timeout: Duration) -> Result<Timing, Error> {
        Ok(Timing(node::Timing::new(heartbeat_interval, election_timeout)?))
    }

    /// Returns the time between two heartbeats of a leader.
    pub fn heartbeat_interval(&self) -> Duration {
        self.0.heartbeat_interval()
    }

    /// Returns the range from which election timeouts are drawn.
    pub fn election_timeout(&self) -> Range<Duration> {
        self.0.election_timeout()
    }
}
