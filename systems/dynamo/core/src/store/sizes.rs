//! The sizes of one replica or of all, which a node compares with its limits.

/// Sizes in bytes of memory.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Sizes {
    /// The size that all keys would have in memory.
    pub bytes: usize,
    /// The dirty keys that a seal takes, and the sealed memtables.
    pub flushable: usize,
    /// The dirty keys that are too large for a row.
    pub unsealable: usize,
    pub clean: usize,
    /// The number of replicas with files.
    pub trees: usize,
}

impl Sizes {
    /// Replaces the share of one replica.
    pub(super) fn replace(&mut self, old: Sizes, new: Sizes) {
        self.bytes = self.bytes + new.bytes - old.bytes;
        self.flushable = self.flushable + new.flushable - old.flushable;
        self.unsealable = self.unsealable + new.unsealable - old.unsealable;
        self.clean = self.clean + new.clean - old.clean;
        self.trees = self.trees + new.trees - old.trees;
    }
}
