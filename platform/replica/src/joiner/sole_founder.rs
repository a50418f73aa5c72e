//! The number of a cluster that one node founds alone.
//!
//! Founders derive the number from their names and URLs, and notice if one of them loses its data.
//! A sole founder has no such witness. With an empty folder it would found the same cluster again,
//! and mix its new log with the logs of the members that have joined. So half of its number is
//! random. The other half shows it that these members belong to its earlier cluster.

/// The bits of the number that are random.
const RANDOM: u64 = u32::MAX as u64;

/// Returns the number of a sole founder's cluster: `known`, which its log has, or a new one.
/// `derived` depends on the name and the URL.
pub fn cluster_of_sole_founder(known: Option<u64>, derived: u64, random: u64) -> u64 {
    let new = (derived & !RANDOM) | (random & RANDOM);
    known.filter(|known| has_same_founder(*known, derived)).unwrap_or(new)
}

/// Returns whether the sole founders of two clusters have the same name, URL and token.
pub fn has_same_founder(cluster: u64, other: u64) -> bool {
    cluster & !RANDOM == other & !RANDOM
}
