//! The order in which a client tries its endpoints.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The index of the endpoint that a client uses until it fails. Threads may share it.
#[derive(Debug)]
pub struct Failover {
    endpoints: usize,
    current: AtomicUsize,
}

impl Failover {
    /// Begins with the first of this number of endpoints.
    pub const fn new(endpoints: usize) -> Failover {
        Failover { endpoints, current: AtomicUsize::new(0) }
    }

    /// Returns the endpoint that gets the next request.
    pub fn current(&self) -> usize {
        self.current.load(Relaxed)
    }

    /// Returns every endpoint once, from the current one on.
    pub fn round(&self) -> impl Iterator<Item = usize> + use<> {
        let first = self.current();
        (first..self.endpoints).chain(0..first)
    }

    /// Moves on from an endpoint that has failed, unless another thread has done so.
    pub fn note_failure(&self, endpoint: usize) {
        let next = if endpoint + 1 < self.endpoints { endpoint + 1 } else { 0 };
        _ = self.current.compare_exchange(endpoint, next, Relaxed, Relaxed);
    }
}
