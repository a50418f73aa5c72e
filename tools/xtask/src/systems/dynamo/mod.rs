//! The store for Redis' clients.

mod bench;
mod cassandra;
mod checks;
mod cores;
mod cql;
mod disk;

use super::backups::Kind;
use super::backups::bench::{continuous, increments};
use crate::measure::counts::{self, Load};
use crate::system::System;

/// The chores of Dynamo.
pub const SYSTEM: System = System {
    name: "dynamo",
    package: "synod-dynamo",
    tested_program: "synod-dynamo",
    generators: &[],
    conformance: checks::CHECKS,
    suite: Some(checks::suite),
    peer_name: "redis",
    peer: checks::server,
    benchmarks: &[
        bench::MODES,
        bench::RATES,
        bench::MEMORY,
        bench::TYPES,
        bench::GROWTH,
        bench::CASSANDRA,
        cores::CORES,
        disk::DISK,
        continuous(|round, samples| Kind::Dynamo.measure_continuous(round, samples)),
        increments(|round, samples| Kind::Dynamo.measure_increments(round, samples)),
        counts::benchmark(|round, samples| {
            Load { operations: &["set", "read"], stands_on: &[] }.count(round, samples)
        }),
    ],
    promises: &[],
    train: bench::train,
};
