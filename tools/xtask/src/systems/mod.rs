//! The served systems.

mod backups;
mod bayou;
pub mod bigtable;
mod coda;
mod dynamo;
mod etcd;
mod gfs;
mod kerberos;
mod mapreduce;
mod mesh;
mod nfs;
mod percolator;
mod rpc;
pub mod spanner;
mod tracing;
mod zookeeper;

use crate::system::System;

/// All systems. A new one adds its module and its row here.
pub const SYSTEMS: &[System] = &[
    etcd::SYSTEM,
    zookeeper::SYSTEM,
    dynamo::SYSTEM,
    bayou::SYSTEM,
    gfs::SYSTEM,
    mapreduce::SYSTEM,
    nfs::SYSTEM,
    bigtable::SYSTEM,
    percolator::SYSTEM,
    spanner::SYSTEM,
    rpc::SYSTEM,
    coda::SYSTEM,
    kerberos::SYSTEM,
    tracing::SYSTEM,
    mesh::SYSTEM,
];

/// Returns the programs that users install, each with the name of its package.
pub fn programs() -> impl Iterator<Item = &'static str> {
    ["synod"].into_iter().chain(SYSTEMS.iter().map(|system| system.package))
}
