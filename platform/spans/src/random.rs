//! Draws the IDs of traces and spans, and the lots for sampling.

use std::cell::Cell;
use std::hash::{BuildHasher, RandomState};

thread_local! {
    /// The state of SplitMix64, from a random seed.
    static STATE: Cell<u64> = Cell::new(RandomState::new().hash_one(std::process::id()));
}

/// Returns a random number other than 0.
pub(crate) fn new_id() -> u64 {
    random().max(1)
}

pub(crate) fn random() -> u64 {
    let state = STATE.get().wrapping_add(0x9e37_79b9_7f4a_7c15);
    STATE.set(state);
    let rounds = [(30, 0xbf58_476d_1ce4_e5b9), (27, 0x94d0_49bb_1331_11eb), (31, 1)];
    rounds.into_iter().fold(state, |bits, (shift, odd)| (bits ^ bits >> shift).wrapping_mul(odd))
}
