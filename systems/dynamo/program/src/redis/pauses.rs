//! Notices that the process has stood still, as in a suspended virtual machine.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The shortest pause that counts: a short timeout of a client. A pause is recent for as long.
const PAUSE: Duration = Duration::from_secs(1);

/// The time between two looks at the clock.
const PERIOD: Duration = Duration::from_millis(100);

/// A detector of pauses.
pub struct Pauses(Arc<Mutex<Times>>);

struct Times {
    last_look: Instant,
    resumed: Option<Instant>,
}

impl Pauses {
    /// Starts a task that looks at the clock until the detector is dropped.
    pub fn watch() -> Pauses {
        let times = Arc::new(Mutex::new(Times { last_look: Instant::now(), resumed: None }));
        let watched = Arc::downgrade(&times);
        tokio::spawn(async move {
            while let Some(times) = watched.upgrade() {
                Pauses(times).is_recent();
                tokio::time::sleep(PERIOD).await;
            }
        });
        Pauses(times)
    }

    /// Looks at the clock, and returns whether a pause has just ended.
    pub fn is_recent(&self) -> bool {
        let mut times = self.0.lock().expect("No holder of the lock panics.");
        let now = Instant::now();
        if now - times.last_look > PAUSE {
            times.resumed = Some(now);
        }
        times.last_look = now;
        times.resumed.is_some_and(|resumed| now - resumed < PAUSE)
    }
}
