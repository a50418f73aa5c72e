//! The locks that the programs of one client have on one file, by the rules of `fcntl`.

use alloc::vec::Vec;

use crate::claim::LockMode;

/// A lock on some bytes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Lock {
    /// The number by which the kernel names its process, or its open file.
    pub owner: u64,
    /// The handle through which it was taken.
    pub handle: u64,
    /// The process, for others that ask.
    pub process: u32,
    /// The first byte.
    pub first: u64,
    /// The last byte.
    pub last: u64,
    /// Its strength.
    pub mode: LockMode,
}

/// The locks of one owner do not overlap.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Ranges(pub Vec<Lock>);

impl Ranges {
    /// Returns the locks of other owners that exclude one.
    pub fn blockers(&self, lock: Lock) -> impl Iterator<Item = Lock> {
        self.0.iter().copied().filter(move |it| {
            it.owner != lock.owner
                && it.mode.excludes(lock.mode)
                && it.first <= lock.last
                && lock.first <= it.last
        })
    }

    pub fn strongest(&self) -> Option<LockMode> {
        self.0.iter().map(|it| it.mode).max()
    }

    /// Adds a lock in place of its owner's others in that range, and joins it with its neighbours.
    pub fn add(&mut self, mut lock: Lock) {
        self.remove(lock.owner, lock.first, lock.last);
        self.0.retain(|it| {
            let touches =
                it.last.saturating_add(1) == lock.first || lock.last.saturating_add(1) == it.first;
            let joins =
                touches && (it.owner, it.handle, it.mode) == (lock.owner, lock.handle, lock.mode);
            if joins {
                lock.first = lock.first.min(it.first);
                lock.last = lock.last.max(it.last);
            }
            !joins
        });
        self.0.push(lock);
    }

    /// Removes an owner's locks from a range.
    pub fn remove(&mut self, owner: u64, first: u64, last: u64) {
        let overlaps = |it: &mut Lock| it.owner == owner && it.first <= last && first <= it.last;
        for lock in Vec::from_iter(self.0.extract_if(.., overlaps)) {
            if lock.first < first {
                self.0.push(Lock { last: first - 1, ..lock });
            }
            if lock.last > last {
                self.0.push(Lock { first: last + 1, ..lock });
            }
        }
    }
}
