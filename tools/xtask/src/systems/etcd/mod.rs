//! The store with etcd's API.

mod clients;
pub(super) mod cluster;
mod engines;
pub(super) mod load;
mod operations;
mod rates;
mod suite;
mod upgrade;

use super::backups::Kind;
use super::backups::bench::{continuous, increments};
use crate::measure::counts::{self, Load};
use crate::system::System;

/// The chores of the store.
pub const SYSTEM: System = System {
    name: "etcd",
    package: "synod-etcd",
    tested_program: "synod",
    generators: &["systems/etcd/api/generate/Cargo.toml"],
    conformance: clients::CHECKS,
    suite: Some(suite::run),
    peer_name: "etcd",
    peer: || Ok(clients::newest_etcd()?.join("etcd")),
    benchmarks: &[
        rates::RATES,
        rates::GROWTH,
        engines::ENGINES,
        operations::MILLION,
        operations::CHECKPOINT,
        operations::OVERWRITES,
        operations::FAILOVER,
        operations::ROLLING,
        operations::STALL,
        operations::ELECTIONS,
        operations::CHECK_PERF,
        continuous(|round, samples| Kind::Etcd.measure_continuous(round, samples)),
        increments(|round, samples| Kind::Etcd.measure_increments(round, samples)),
        counts::benchmark(|round, samples| {
            Load { operations: &["put", "get"], stands_on: &[] }.count(round, samples)
        }),
    ],
    promises: upgrade::PROMISES,
    train: load::train,
};
