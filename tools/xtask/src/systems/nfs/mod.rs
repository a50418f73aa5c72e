//! Gateways from NFS to GFS.

mod bench;
mod checks;
mod kernel;
mod servers;

use crate::system::System;

/// The chores of NFS.
pub const SYSTEM: System = System {
    name: "nfs",
    package: "synod-nfs",
    tested_program: "synod-nfs",
    generators: &[],
    conformance: checks::CHECKS,
    suite: Some(checks::suite),
    peer_name: "ganesha",
    peer: servers::ganesha,
    benchmarks: bench::ALL,
    promises: &[],
    train: bench::train,
};
