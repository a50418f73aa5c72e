//! Measures the stages of some requests, so that people can see where time goes.

use std::time::{Duration, Instant};

/// The shortest time between two measured requests.
const INTERVAL: Duration = Duration::from_millis(100);

/// The time after which a measured request without a response is forgotten.
const PATIENCE: Duration = Duration::from_secs(10);

/// The stages of a request, each as the time since its client's message arrived.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Trace {
    /// Whether the request changes the state.
    pub is_update: bool,
    /// The event loop began to process it.
    pub taken: Duration,
    /// This node's disk had it, if it was written to the log here.
    pub synced: Option<Duration>,
    /// Its result was known.
    pub replied: Duration,
}

/// Measures one request at a time.
#[derive(Debug)]
pub(crate) struct Tracer {
    current: Option<Current>,
    next: Instant,
}

#[derive(Debug)]
struct Current {
    id: u64,
    is_update: bool,
    submitted: Instant,
    taken: Instant,
    synced: Option<Instant>,
}

impl Tracer {
    pub fn new(now: Instant) -> Tracer {
        Tracer { current: None, next: now }
    }

    /// Measures this request, if it is time to measure one.
    pub fn begin(&mut self, id: u64, is_update: bool, submitted: Instant, now: Instant) {
        if now >= self.next {
            self.next = now + PATIENCE;
            self.current = Some(Current { id, is_update, submitted, taken: now, synced: None });
        }
    }

    /// Notes that everything is durable which the log has so far.
    pub fn sync(&mut self) {
        if let Some(current) = self.current.as_mut().filter(|current| current.synced.is_none()) {
            current.synced = Some(Instant::now());
        }
    }

    /// Returns the stages of a request that has its result, if it was measured.
    pub fn finish(&mut self, id: u64) -> Option<Trace> {
        let current = self.current.take_if(|current| current.id == id)?;
        let now = Instant::now();
        self.next = now + INTERVAL;
        let since = |at: Instant| at.saturating_duration_since(current.submitted);
        Some(Trace {
            is_update: current.is_update,
            taken: since(current.taken),
            synced: current.synced.filter(|_| current.is_update).map(since),
            replied: since(now),
        })
    }
}
