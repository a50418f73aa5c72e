//! Notices an operation on a data file that does not end.
//!
//! A disk that hangs completes no sync, so no median shows it, and the log may be on another disk.
//! A long job proves nothing either: a merge may take minutes. So each thread counts the beginning
//! and the end of every read, write and sync, and an odd count that stays the same is a stall. The
//! watch counts its own looks instead of the time, so a paused process finds none.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, Weak};

use crate::mutex::lock;

/// The looks after which an operation has stalled: 8 s at the pace of the disk guard. The sync of
/// a large file on a busy disk takes a few seconds.
const MAX_LOOKS: u32 = 80;

/// The counts of all threads that have used a data file.
static COUNTS: Mutex<Vec<Weak<AtomicU64>>> = Mutex::new(Vec::new());

thread_local! {
    static COUNT: Arc<AtomicU64> = {
        let count = Arc::default();
        let mut counts = lock(&COUNTS);
        counts.retain(|count| count.strong_count() > 0);
        counts.push(Arc::downgrade(&count));
        count
    };
}

/// Watches the operations of this process.
#[derive(Debug, Default)]
pub struct StallWatch {
    running: Vec<Operation>,
}

/// An operation that was running at the last look.
#[derive(Debug)]
struct Operation {
    thread: Weak<AtomicU64>,
    count: u64,
    looks: u32,
}

/// Runs one operation on a file.
pub fn watched<T>(operation: impl FnOnce() -> T) -> T {
    let is_nested = COUNT.with(|count| count.load(Relaxed) % 2 == 1);
    if is_nested {
        return operation();
    }
    COUNT.with(|count| count.fetch_add(1, Relaxed));
    let result = operation();
    COUNT.with(|count| count.fetch_add(1, Relaxed));
    result
}

impl StallWatch {
    /// Returns whether an operation has outlasted many looks.
    pub fn look(&mut self) -> bool {
        let earlier = std::mem::take(&mut self.running);
        for thread in lock(&COUNTS).iter() {
            let count = thread.upgrade().map_or(0, |count| count.load(Relaxed));
            if count % 2 == 1 {
                let same = earlier.iter().find(|it| it.thread.ptr_eq(thread) && it.count == count);
                let looks = same.map_or(1, |it| it.looks.saturating_add(1));
                self.running.push(Operation { thread: thread.clone(), count, looks });
            }
        }
        self.running.iter().any(Operation::has_stalled)
    }
}

impl Operation {
    fn has_stalled(&self) -> bool {
        self.looks >= MAX_LOOKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_operation_that_outlasts_many_looks_is_a_stall() {
        let mut watch = StallWatch::default();
        // The threads of other tests may have stalled by now.
        let mut has_stalled = || {
            watch.look();
            let own = COUNT.with(Arc::downgrade);
            watch.running.iter().any(|it| it.thread.ptr_eq(&own) && it.has_stalled())
        };
        for _ in 0..3 {
            assert!(!watched(|| (1..MAX_LOOKS).any(|_| has_stalled())));
        }
        assert!(watched(|| (0..MAX_LOOKS).any(|_| has_stalled())));
        assert!(!(0..2 * MAX_LOOKS).any(|_| has_stalled()));
    }
}
