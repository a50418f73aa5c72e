//! Transactions and observers on Bigtable.

mod bench;
mod checks;
mod servers;

use crate::system::System;

/// The chores of Percolator.
pub const SYSTEM: System = System {
    name: "percolator",
    package: "synod-percolator",
    tested_program: "synod-percolator",
    generators: &[],
    conformance: checks::CHECKS,
    suite: None,
    peer_name: "mapreduce",
    peer: || crate::workspace::release_program("synod-mapreduce"),
    benchmarks: &[bench::COST, bench::AGE],
    promises: &[],
    train: bench::train,
};
