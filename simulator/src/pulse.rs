//! The sign by which another thread sees that a simulation still advances.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The value of a pulse while its thread is in no step.
const IDLE: u64 = 0;

thread_local! {
    static OWN: Pulse = Pulse::default();
}

/// The number of the step in which a thread is. Only that thread writes it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pulse(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    steps: AtomicU64,
    current: AtomicU64,
}

impl Pulse {
    /// Returns the pulse of the calling thread.
    pub(crate) fn own() -> Pulse {
        OWN.with(Pulse::clone)
    }

    pub(crate) fn begin_step(&self) {
        let step = self.0.steps.load(Relaxed) + 1;
        self.0.steps.store(step, Relaxed);
        self.0.current.store(step, Relaxed);
    }

    pub(crate) fn end_steps(&self) {
        self.0.current.store(IDLE, Relaxed);
    }

    /// Returns the number of the step in which the thread is, if it is in one.
    pub(crate) fn step(&self) -> Option<u64> {
        let step = self.0.current.load(Relaxed);
        (step != IDLE).then_some(step)
    }
}
