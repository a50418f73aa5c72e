//! The budget for retries: a token bucket that requests fill.
//!
//! Without it, a service that fails under load receives each request three times, and each layer
//! above it multiplies that again.

use crate::policy::Policy;

/// The price of a retry. A request deposits [`Policy::retry_percent`].
const RETRY: u64 = 100;

/// In any period, the retries are at most the reserve plus a percentage of the requests.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Budget {
    balance: u64,
}

impl Budget {
    /// Returns a full budget.
    pub fn new(policy: &Policy) -> Budget {
        Budget { balance: u64::from(policy.retry_reserve) * RETRY }
    }

    /// Adds the share of one request.
    pub fn deposit(&mut self, policy: &Policy) {
        let full = Budget::new(policy).balance;
        self.balance = full.min(self.balance + u64::from(policy.retry_percent));
    }

    pub fn has_retry(&self) -> bool {
        self.balance >= RETRY
    }

    /// Pays for one retry.
    pub fn withdraw(&mut self) {
        self.balance = self.balance.saturating_sub(RETRY);
    }
}
