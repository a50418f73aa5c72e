//! Dynamo's version vectors, CRDTs and quorums, checked by the monitors of their counterparts in
//! `protocols/`.

mod crdts;
mod quorums;
mod vectors;

/// The most runs that the search for a violation takes.
const SEARCHED_RUNS: u64 = 50;

/// Asserts that the monitor accepts the run of each seed.
#[track_caller]
fn assert_holds(run: impl Fn(u64) -> Result<(), String>) {
    for seed in 1..=budget::quick_or_long(5, 60) {
        assert_eq!(run(seed), Ok(()), "seed {seed}");
    }
}

/// Asserts that the monitor rejects the run of some seed, with these words.
#[track_caller]
fn assert_caught(words: &str, run: impl Fn(u64) -> Result<(), String>) {
    let is_caught = |seed| run(seed).is_err_and(|why| why.contains(words));
    assert!((1..=SEARCHED_RUNS).any(is_caught), "No run has a violation with `{words}`.");
}
