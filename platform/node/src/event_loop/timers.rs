//! The timers of a node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

/// The timers that are set, by name and by time.
#[derive(Debug)]
pub struct Timers<T> {
    by_name: BTreeMap<T, Instant>,
    by_time: BTreeSet<(Instant, T)>,
}

impl<T: Clone + Ord> Timers<T> {
    /// Creates an empty set of timers.
    pub fn new() -> Timers<T> {
        Timers { by_name: BTreeMap::new(), by_time: BTreeSet::new() }
    }

    /// Sets a timer, or resets it if it is set already.
    pub fn set(&mut self, timer: T, at: Instant) {
        if let Some(previous) = self.by_name.insert(timer.clone(), at) {
            self.by_time.remove(&(previous, timer.clone()));
        }
        self.by_time.insert((at, timer));
    }

    /// Cancels a timer if it is set.
    pub fn cancel(&mut self, timer: &T) {
        if let Some(at) = self.by_name.remove(timer) {
            self.by_time.remove(&(at, timer.clone()));
        }
    }

    /// Returns the time at which the next timer fires.
    pub fn next_expiry(&self) -> Option<Instant> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Removes and returns the earliest timer that has expired at `now`.
    pub fn take_expired(&mut self, now: Instant) -> Option<T> {
        if self.next_expiry()? > now {
            return None;
        }
        let (_, timer) = self.by_time.pop_first()?;
        self.by_name.remove(&timer);
        Some(timer)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_timer_that_is_reset_fires_once_at_its_new_time() {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        let mut timers = Timers::new();
        timers.set("a", at(10));
        timers.set("b", at(20));
        timers.set("a", at(30));
        timers.set("c", at(5));
        timers.cancel(&"c");
        assert_eq!(timers.next_expiry(), Some(at(20)));
        assert_eq!(timers.take_expired(at(19)), None);
        assert_eq!(timers.take_expired(at(40)), Some("b"));
        assert_eq!(timers.take_expired(at(40)), Some("a"));
        assert_eq!(timers.take_expired(at(40)), None);
        assert_eq!(timers.next_expiry(), None);
    }
}
