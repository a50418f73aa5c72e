//! The agents of the mesh, and its proxy.

use crate::system::System;

/// The chores of the mesh.
pub const SYSTEM: System = System {
    name: "mesh",
    package: "synod-mesh",
    tested_program: "synod-mesh",
    generators: &[],
    conformance: &[],
    suite: None,
    peer_name: "haproxy",
    peer: || crate::install::debian("haproxy", "haproxy"),
    benchmarks: &[],
    promises: &[],
    train: |_, _| Ok(()),
};
