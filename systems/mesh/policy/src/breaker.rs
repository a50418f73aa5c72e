//! The circuit breaker of one instance.
//!
//! A closed breaker counts failures in a row, and opens at a limit. An open one lets nothing pass.
//! After a pause it is half-open, and admits one request as a probe. The probe's success closes the
//! breaker, and its failure opens it again.
//!
//! Outcomes arrive late and in any order. Each belongs to the *generation* in which its request was
//! admitted, and counts only there.

use model::Moment;

use crate::interface::Mutant;
use crate::policy::Policy;

/// The state of a circuit breaker.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum BreakerState {
    /// Requests pass.
    Closed {
        /// The failures since the last success.
        failures: u32,
    },
    /// No request passes.
    Open {
        /// The moment from which a probe may pass.
        until: Moment,
    },
    /// A probe is in flight.
    HalfOpen {
        /// The moment from which another probe may pass, because this one takes too long.
        until: Moment,
    },
}

impl BreakerState {
    /// Returns `closed`, `open` or `half-open`.
    pub fn name(self) -> &'static str {
        match self {
            BreakerState::Closed { .. } => "closed",
            BreakerState::Open { .. } => "open",
            BreakerState::HalfOpen { .. } => "half-open",
        }
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Breaker {
    pub state: BreakerState,
    pub generation: u64,
    mutant: Option<Mutant>,
}

/// The proof that a breaker has admitted a request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Permit {
    pub generation: u64,
    /// The end of the lease, if the request is a probe.
    pub lease: Option<Moment>,
}

impl Permit {
    /// The permit of a request that bypasses a breaker. It belongs to no generation.
    pub const BYPASS: Permit = Permit { generation: u64::MAX, lease: None };
}

impl Breaker {
    pub fn new(mutant: Option<Mutant>) -> Breaker {
        Breaker { state: BreakerState::Closed { failures: 0 }, generation: 0, mutant }
    }

    /// Returns the moment from which a request may pass.
    pub fn admits_from(&self) -> Moment {
        match (self.state, self.mutant) {
            (BreakerState::Closed { .. }, _) => Moment::ZERO,
            (BreakerState::HalfOpen { .. }, Some(Mutant::ManyProbes)) => Moment::ZERO,
            (BreakerState::HalfOpen { .. }, Some(Mutant::EndlessProbe)) => Moment(u64::MAX),
            (BreakerState::Open { until } | BreakerState::HalfOpen { until }, _) => until,
        }
    }

    pub fn is_closed(&self) -> bool {
        matches!(self.state, BreakerState::Closed { .. })
    }

    /// Lets a request pass. Its outcome does not count before [`Breaker::admits_from`].
    pub fn admit(&mut self, policy: &Policy, now: Moment) -> Permit {
        if now < self.admits_from() {
            return Permit::BYPASS;
        }
        let lease = (!self.is_closed()).then(|| now + policy.probe_lease());
        if let Some(until) = lease {
            self.state = BreakerState::HalfOpen { until };
        }
        Permit { generation: self.generation, lease }
    }

    /// Records a success. That of a probe counts even after its lease: otherwise an instance whose
    /// responses take longer than a lease would never return.
    pub fn succeed(&mut self, permit: Permit) {
        if permit.generation != self.generation && self.mutant != Some(Mutant::LateSuccess) {
            return;
        }
        self.generation += u64::from(!self.is_closed());
        self.state = BreakerState::Closed { failures: 0 };
    }

    /// Closes it without a probe. The outcomes of earlier requests no longer count.
    pub fn reset(&mut self) {
        self.generation += 1;
        self.state = BreakerState::Closed { failures: 0 };
    }

    /// Records a failure, and returns whether it has opened a closed breaker.
    pub fn fail(&mut self, permit: Permit, policy: &Policy, now: Moment) -> bool {
        let is_absent = policy.breaker_failures == 0 || self.mutant == Some(Mutant::Unprotected);
        if permit.generation != self.generation || is_absent {
            return false;
        }
        let was_closed = self.is_closed();
        match &mut self.state {
            BreakerState::Closed { failures } if *failures + 1 < policy.breaker_failures => {
                *failures += 1;
                return false;
            }
            state => *state = BreakerState::Open { until: now + policy.breaker_pause },
        }
        self.generation += 1;
        was_closed
    }

    /// Records that a request has ended without saying anything about the instance. If it was the
    /// probe, the next request takes its place.
    pub fn abandon(&mut self, permit: Permit) {
        let Some(until) = permit.lease.filter(|_| permit.generation == self.generation) else {
            return;
        };
        let is_current = self.state == BreakerState::HalfOpen { until };
        if is_current && self.mutant != Some(Mutant::KeepsProbe) {
            self.state = BreakerState::Open { until: Moment::ZERO };
        }
    }
}
