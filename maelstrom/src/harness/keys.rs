//! The keys that transactions and logs use, chosen as Elle chooses them.

use model::Random;

use super::options::Options;

/// The keys in use. Each is twice as likely as the one before it, so that some are contended.
pub(super) struct KeyPool {
    /// Each key with the number of its writes.
    keys: Vec<(u64, u64)>,
    max_writes: u64,
    next_key: u64,
}

impl KeyPool {
    /// Returns the keys at the beginning of a test.
    pub(super) fn new(options: &Options) -> KeyPool {
        let count = options.keys.max(1) as u64;
        let keys = (0..count).map(|key| (key, 0)).collect();
        KeyPool { keys, max_writes: options.max_writes_per_key.max(1), next_key: count }
    }

    /// Returns a key to read.
    pub(super) fn read(&self, random: &mut Random) -> u64 {
        self.keys[self.choose(random)].0
    }

    /// Returns a key to write, and a value that it has not had: 1, 2, 3 and so on. A new key
    /// replaces one that has had all its writes.
    pub(super) fn write(&mut self, random: &mut Random) -> (u64, u64) {
        let index = self.choose(random);
        if self.keys[index].1 == self.max_writes {
            self.keys[index] = (self.next_key, 0);
            self.next_key += 1;
        }
        self.keys[index].1 += 1;
        self.keys[index]
    }

    fn choose(&self, random: &mut Random) -> usize {
        self.keys.len() - 1 - random.bits().trailing_zeros() as usize % self.keys.len()
    }
}
