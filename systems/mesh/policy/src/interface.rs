//! What an upstream and its proxy tell each other.

use core::fmt::{self, Display};
use core::time::Duration;

use model::{Moment, named};
use serde::{Deserialize, Serialize};

use crate::breaker::BreakerState;

/// An order to send a request to an instance.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Attempt<A> {
    /// The instance.
    pub to: A,
    /// The time to wait before sending.
    pub delay: Duration,
    /// The moment at which the attempt has timed out.
    pub deadline: Moment,
    /// The longest time for which the connection that carries it may have been idle.
    pub max_idle: Duration,
    /// Whether the request may be repeated if this attempt fails after it was sent.
    pub can_retry: bool,
}

named! {
    /// How an attempt has ended.
    pub enum Outcome {
        /// The instance has responded, perhaps with an error of the client.
        Success,
        /// The instance has responded with an error that another one would probably repeat.
        Error,
        /// The instance has responded that it cannot serve now.
        Unavailable,
        /// The request has certainly not reached the service.
        Unsent,
        /// A connection from the pool has ended without a response. A healthy instance causes that
        /// if it closes an idle connection just as the request leaves.
        Stale,
        /// The connection has broken, or the response is invalid.
        Broken,
        /// The deadline has passed.
        TimedOut,
    }
}

impl Outcome {
    /// Returns the outcome of a response with this status of HTTP.
    pub fn of_status(status: u16) -> Outcome {
        match status {
            500 => Outcome::Error,
            502..=504 => Outcome::Unavailable,
            _ => Outcome::Success,
        }
    }
}

/// The reason why a request is sent to no instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Refusal {
    /// The bulkhead is full.
    Full,
    /// The service has no healthy instance.
    NoInstance,
    /// Every breaker is open. The first one admits a probe after this time.
    Open(Duration),
}

impl Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Refusal::Full => "the bulkhead is full",
            Refusal::NoInstance => "no instance is healthy",
            Refusal::Open(_) => "every breaker is open",
        })
    }
}

/// What a proxy knows about an instance.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InstanceStatus<A> {
    /// The instance.
    pub address: A,
    /// The state of its breaker.
    pub breaker: BreakerState,
    /// The requests that it is serving.
    pub in_flight: u32,
}

/// The totals of an upstream since its start.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Counters {
    /// The requests that the bulkhead has admitted.
    pub admitted: u64,
    /// The attempts that have repeated a request which may have reached an instance.
    pub retries: u64,
    /// The retries that the budget has prevented.
    pub retries_denied: u64,
    /// The attempts that have followed one which was never sent.
    pub failovers: u64,
    /// How often a closed breaker has opened.
    pub trips: u64,
}

named! {
    /// Deliberately broken variants, which the tools must catch.
    pub enum Mutant {
        /// There are no breakers and no bulkheads, so a slow service stops its neighbour.
        Unprotected,
        /// A request that is not idempotent is repeated like any other.
        RetriesEverything,
        /// A connection that ends without a response counts as proof that nothing was executed.
        TrustsStale,
        /// Retries have no budget, so they multiply an outage.
        NoBudget,
        /// A half-open breaker admits everybody.
        ManyProbes,
        /// A half-open breaker waits for its probe forever.
        EndlessProbe,
        /// A cancelled probe is not returned to its breaker.
        KeepsProbe,
        /// A cancelled request keeps its place in the bulkhead.
        LeaksPlace,
        /// A success from before a breaker opened closes it.
        LateSuccess,
        /// Open breakers refuse requests without `fail_fast`, so one bad path closes a service.
        ClosesService,
        /// A request takes a pooled connection however long that has been idle.
        IgnoresIdleTime,
        /// A request whose pooled connection ends is sent again, as if it had not left.
        RedialsStale,
    }
}
