//! The engine for jobs of Hadoop streaming.

mod bench;
mod checks;
mod cluster;
mod inputs;
mod libraries;
mod probes;

use crate::system::System;

/// The chores of MapReduce.
pub const SYSTEM: System = System {
    name: "mapreduce",
    package: "synod-mapreduce",
    tested_program: "synod-mapreduce",
    generators: &[],
    conformance: checks::CHECKS,
    suite: Some(checks::suite),
    peer_name: "hadoop",
    peer: || checks::HADOOP.libraries(),
    benchmarks: &[bench::JOBS, bench::BACKUPS, bench::GROWTH],
    promises: &[],
    train: bench::train,
};
