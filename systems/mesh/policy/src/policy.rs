//! The settings of the calls to one service.

use core::time::Duration;

/// A timeout that never ends.
pub const UNLIMITED: Duration = Duration::MAX;

/// The most attempts of one request, including those that found no connection.
pub const MAX_ATTEMPTS: usize = 16;

/// The time after which an idle connection to an instance is closed.
pub const MAX_IDLE: Duration = Duration::from_secs(30);

/// The longest time for which a probe keeps others away from its instance. It applies if the probe
/// has no shorter timeout, or is an upload that goes on and on.
pub(crate) const MAX_PROBE: Duration = Duration::from_secs(30);

/// The settings of the calls to one service.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Policy {
    /// The time from the last byte of a request until its response begins, over all attempts.
    pub timeout: Duration,
    /// The same time for one attempt. It applies only if a further attempt can follow.
    pub attempt_timeout: Duration,
    /// How often an idempotent request is repeated after it may have reached an instance.
    pub retries: u32,
    /// The retries that a hundred requests add to the budget.
    pub retry_percent: u32,
    /// The retries that a full budget holds.
    pub retry_reserve: u32,
    /// The failures in a row that open the breaker of an instance, or 0 for no breakers.
    pub breaker_failures: u32,
    /// The time until an open breaker admits a probe.
    pub breaker_pause: Duration,
    /// Whether a request is refused while no breaker admits it. Otherwise it is sent anyway,
    /// because the requests that have opened the breakers may be the only ones that fail.
    pub fail_fast: bool,
    /// The size of the bulkhead: the most requests in flight.
    pub max_requests: u32,
}

impl Default for Policy {
    /// Returns a reserve as large as the bulkhead. It covers all requests that are in flight when
    /// an instance dies.
    fn default() -> Policy {
        Policy {
            // A long poll looks like a frozen instance, so only the operator can set a limit.
            timeout: UNLIMITED,
            attempt_timeout: UNLIMITED,
            retries: 2,
            retry_percent: 20,
            retry_reserve: 1024,
            breaker_failures: 5,
            breaker_pause: Duration::from_secs(2),
            fail_fast: false,
            max_requests: 1024,
        }
    }
}

impl Policy {
    /// Returns the time after which a half-open breaker gives up on its probe.
    pub(crate) fn probe_lease(&self) -> Duration {
        self.timeout.min(MAX_PROBE)
    }
}

/// Returns whether a request with this method may run twice.
///
/// RFC 9110 also calls PUT and DELETE idempotent, but that holds only while nothing else writes.
/// The first copy of a DELETE may run late, and remove what its client has created since.
pub fn is_idempotent(method: &str) -> bool {
    matches!(method, "GET" | "HEAD" | "OPTIONS" | "TRACE")
}
