//! Random numbers for secrets, salts and the ids of leases.

use std::hash::{BuildHasher, RandomState};

/// Returns random numbers that nobody can predict.
pub fn random() -> [u64; 4] {
    // The operating system's random numbers seed each new hasher, which is a keyed hash.
    std::array::from_fn(|index| RandomState::new().hash_one(index))
}
