//! The table store for Google's clients of Bigtable.

mod bench;
mod checks;
pub mod servers;

use crate::system::System;

/// The chores of Bigtable.
pub const SYSTEM: System = System {
    name: "bigtable",
    package: "synod-bigtable",
    tested_program: "synod-bigtable",
    generators: &[],
    conformance: checks::CHECKS,
    suite: Some(checks::suite),
    peer_name: "emulator",
    peer: servers::go_program,
    benchmarks: bench::ALL,
    promises: &[],
    train: bench::train,
};
