//! The SQL database for PostgreSQL's clients.

mod bench;
mod checks;
pub mod clients;
pub mod cluster;
mod cores;
mod disk;
mod postgres;
mod queries;
mod suite;
mod tpch;

use super::backups::Kind;
use super::backups::bench::{continuous, increments};
use crate::measure::counts::{self, Load};
use crate::system::System;

/// The chores of Spanner.
pub const SYSTEM: System = System {
    name: "spanner",
    package: "synod-spanner",
    tested_program: "synod-spanner",
    generators: &[],
    conformance: checks::CHECKS,
    suite: Some(suite::run),
    peer_name: "postgres",
    peer: || postgres::program("postgres"),
    benchmarks: &[
        bench::RATES,
        bench::PRESET,
        queries::QUERIES,
        tpch::TPCH,
        bench::RANGES,
        disk::DISK,
        cores::CORES,
        continuous(|round, samples| Kind::Spanner.measure_continuous(round, samples)),
        increments(|round, samples| Kind::Spanner.measure_increments(round, samples)),
        counts::benchmark(|round, samples| {
            Load { operations: &["upsert", "select"], stands_on: &[] }.count(round, samples)
        }),
    ],
    promises: &[],
    train: bench::train,
};
