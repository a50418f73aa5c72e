//! Copies of the state for requests that read all of it, such as backups.

use std::any::Any;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use store::etcd::Etcd;
use tokio::sync::oneshot;

/// The requests for a copy of the state. Copying it takes constant time.
#[derive(Debug, Default)]
pub struct States(Requests<Etcd>);

/// The requests for a [capture](replica::journal::Capture), whose type depends on the machine.
pub type Captures = Requests<Box<dyn Any + Send>>;

/// The requests for a value that only the event loop can make.
#[derive(Debug)]
pub struct Requests<T> {
    waiting: Mutex<Vec<oneshot::Sender<T>>>,
    has_waiting: AtomicBool,
}

impl States {
    /// Returns the state as of now. The caller must then wake the event loop. The channel is closed
    /// if the node stops.
    pub fn request(&self) -> oneshot::Receiver<Etcd> {
        self.0.request()
    }

    /// Responds to all requests with this state. The event loop calls this after every step.
    pub fn provide(&self, state: &Etcd) {
        self.0.provide(|| state.clone());
    }
}

impl<T> Requests<T> {
    /// Returns the value as of now. The caller must then wake the event loop.
    pub fn request(&self) -> oneshot::Receiver<T> {
        let (sender, value) = oneshot::channel();
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner).push(sender);
        self.has_waiting.store(true, Ordering::Release);
        value
    }

    /// Makes a value for each request.
    pub fn provide(&self, make: impl Fn() -> T) {
        if self.has_waiting.load(Ordering::Acquire) {
            self.has_waiting.store(false, Ordering::Release);
            let waiting = &mut *self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
            for sender in waiting.drain(..) {
                _ = sender.send(make()); // The client may be gone.
            }
        }
    }
}

impl<T> Default for Requests<T> {
    fn default() -> Requests<T> {
        Requests { waiting: Mutex::default(), has_waiting: AtomicBool::default() }
    }
}
