//! The times for which a joiner waits.

use core::time::Duration;

/// The pause before a node asks the same nodes again.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The time for which a claim waits for a cluster that does not answer: several elections.
pub(super) const CLAIM_TIMEOUT: Duration = Duration::from_secs(10);

/// The time for which it asks again after a refusal, because the change may still be in flight.
pub(super) const REFUSAL_TIMEOUT: Duration = Duration::from_secs(2);
