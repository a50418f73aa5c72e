//! Counts the bytes that requests or responses hold.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Notify;

use crate::error::Error;

/// The bytes of a request that always find room, so that large requests cannot starve small ones.
const SMALL_REQUEST_BYTES: usize = 64 << 10;

/// An amount of memory that several calls share.
#[derive(Debug)]
pub struct Budget {
    limit: usize,
    used: AtomicUsize,
    released: Notify,
}

/// A part of a budget, which returns to it when it is dropped.
#[derive(Debug)]
pub struct Claim {
    budget: Arc<Budget>,
    bytes: usize,
}

impl Budget {
    /// Returns a budget of `limit` bytes.
    pub fn new(limit: usize) -> Arc<Budget> {
        Arc::new(Budget { limit, used: AtomicUsize::new(0), released: Notify::new() })
    }

    /// Claims bytes, even if that exceeds the limit.
    pub fn claim(self: &Arc<Self>, bytes: usize) -> Claim {
        let mut claim = Claim { budget: self.clone(), bytes: 0 };
        claim.grow(bytes);
        claim
    }

    /// Returns whether the claims are above the limit.
    pub fn is_exceeded(&self) -> bool {
        self.used.load(Ordering::SeqCst) > self.limit
    }

    /// Waits until the claims are within the limit.
    pub async fn wait_for_room(&self) {
        while self.is_exceeded() {
            let released = self.released.notified();
            if self.is_exceeded() {
                released.await;
            }
        }
    }
}

impl Claim {
    /// Adds the bytes of a request that have arrived, or refuses the request.
    pub fn admit(&mut self, bytes: usize) -> Result<(), Error> {
        let has_room = self.grow(bytes) || self.bytes <= SMALL_REQUEST_BYTES;
        if has_room { Ok(()) } else { Err(Error::Overloaded) }
    }

    /// Claims more bytes. Returns whether the budget is still within its limit.
    fn grow(&mut self, bytes: usize) -> bool {
        self.bytes += bytes;
        self.budget.used.fetch_add(bytes, Ordering::SeqCst) + bytes <= self.budget.limit
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        if self.budget.used.fetch_sub(self.bytes, Ordering::SeqCst) > self.budget.limit {
            self.budget.released.notify_waiters();
        }
    }
}
