//! The latest deletions. With them, `WATCH` notices a key that was created and deleted again.

use dynamo_types::Tree;

/// The number of the last write of each deleted key, by its database and its hash.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Tombstones {
    pub recent: Tree<(u8, u64), u64>,
    pub older: Tree<(u8, u64), u64>,
    /// No forgotten tombstone has a higher number.
    pub horizon: u64,
}

impl Tombstones {
    /// Adds a tombstone, and keeps at least the last `kept` ones.
    pub fn add(&mut self, database: u8, hash: u64, write: u64, kept: usize) {
        if self.recent.len() >= kept {
            self.horizon = self.older.iter().map(|(_, it)| *it).fold(self.horizon, u64::max);
            self.older = core::mem::take(&mut self.recent);
        }
        let known = self.recent.get(&(database, hash)).copied().unwrap_or(0);
        self.recent.insert((database, hash), known.max(write));
    }

    /// Returns a bound for the number of the last write of a key that does not exist.
    pub fn last_write(&self, database: u8, hash: u64) -> u64 {
        let trees = [&self.recent, &self.older].into_iter();
        trees.filter_map(|it| it.get(&(database, hash)).copied()).fold(self.horizon, u64::max)
    }
}
