//! Copies of the state for requests that read all of it, such as backups.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use store::etcd::Etcd;
use tokio::sync::oneshot;

/// The requests for a copy of the state. Copying it takes constant time.
#[derive(Debug, Default)]
pub struct States {
    waiting: Mutex<Vec<oneshot::Sender<Etcd>>>,
    has_waiting: AtomicBool,
}

impl States {
    /// Returns the state as of now. The caller must then wake the event loop. The channel is closed
    /// if the node stops.
    pub fn request(&self) -> oneshot::Receiver<Etcd> {
        let (sender, state) = oneshot::channel();
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner).push(sender);
        self.has_waiting.store(true, Ordering::Release);
        state
    }

    /// Responds to all requests with this state. The event loop calls this after every step.
    pub fn provide(&self, state: &Etcd) {
        if self.has_waiting.load(Ordering::Acquire) {
            self.has_waiting.store(false, Ordering::Release);
            let waiting = &mut *self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
            for sender in waiting.drain(..) {
                _ = sender.send(state.clone()); // The client may be gone.
            }
        }
    }
}
