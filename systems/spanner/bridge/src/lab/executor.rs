//! Tasks and timers in simulated time, which counts nanoseconds.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::{Context, Wake, Waker};

/// A future that is polled only after it was woken, as by a real runtime.
pub struct Task {
    future: Pin<Box<dyn Future<Output = ()>>>,
    is_woken: Arc<Flag>,
}

struct Flag(AtomicBool);

/// The time of a timer, and a number that orders timers of the same time.
pub type TimerKey = (u64, u64);

/// The time, and the timers that have not fired.
#[derive(Default)]
pub struct Clock {
    pub now: u64,
    timers: BTreeMap<TimerKey, Waker>,
    last_number: u64,
}

impl Task {
    pub fn new(future: impl Future<Output = ()> + 'static) -> Task {
        Task { future: Box::pin(future), is_woken: Arc::new(Flag(true.into())) }
    }

    pub fn is_woken(&self) -> bool {
        self.is_woken.0.load(SeqCst)
    }

    /// Runs the task until it waits. Returns whether it has ended.
    pub fn poll(&mut self) -> bool {
        self.is_woken.0.store(false, SeqCst);
        let waker = Waker::from(self.is_woken.clone());
        self.future.as_mut().poll(&mut Context::from_waker(&waker)).is_ready()
    }
}

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, SeqCst);
    }
}

impl Clock {
    /// Returns an unused key for a timer that fires after a delay.
    pub fn key_after(&mut self, delay: u64) -> TimerKey {
        self.last_number += 1;
        (self.now + delay, self.last_number)
    }

    pub fn set(&mut self, key: TimerKey, waker: Waker) {
        self.timers.insert(key, waker);
    }

    pub fn cancel(&mut self, key: TimerKey) {
        self.timers.remove(&key);
    }

    /// Returns the time of the first timer.
    pub fn next(&self) -> Option<u64> {
        self.timers.first_key_value().map(|((time, _), _)| *time)
    }

    /// Sets the time, and fires the timers that are due.
    pub fn advance(&mut self, now: u64) {
        self.now = now;
        while let Some(timer) = self.timers.first_entry().filter(|it| it.key().0 <= now) {
            timer.remove().wake();
        }
    }
}
