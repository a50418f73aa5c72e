//! The numbers of a database's keys, for `INFO`.

use serde::{Deserialize, Serialize};

/// Sums over some keys.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Population {
    pub keys: u64,
    /// The number of those that expire, and the sum of their last milliseconds.
    pub expiring: u64,
    expiries: u128,
}

impl Population {
    /// Returns the sums of one slot, which has one key or none.
    pub fn of(keys: usize, expiry: Option<u64>) -> Population {
        let expiries = expiry.unwrap_or(0).into();
        Population { keys: keys as u64, expiring: expiry.is_some().into(), expiries }
    }

    pub fn add(&mut self, other: Population) {
        self.keys += other.keys;
        self.expiring += other.expiring;
        self.expiries += other.expiries;
    }

    pub fn subtract(&mut self, other: Population) {
        self.keys -= other.keys;
        self.expiring -= other.expiring;
        self.expiries -= other.expiries;
    }

    /// Returns the mean time of expiry, or 0 if no key expires.
    pub fn mean_expiry(self) -> u64 {
        self.expiries.checked_div(self.expiring.into()).unwrap_or(0) as u64
    }
}
