//! The agents of the mesh, and its proxy.

mod discovery;
mod proxy;

use crate::system::System;

/// The chores of the mesh.
pub const SYSTEM: System = System {
    name: "mesh",
    package: "synod-mesh",
    tested_program: "synod-mesh",
    generators: &[],
    conformance: &[
        discovery::clients::CLIENTS,
        discovery::consul::CONSUL,
        discovery::serf::SERF,
        discovery::template::TEMPLATE,
        discovery::patroni::PATRONI,
        discovery::clients::CHAOS,
        proxy::checks::CURL,
    ],
    suite: Some(proxy::differential::compare),
    peer_name: "haproxy",
    peer: || crate::install::debian("haproxy", "haproxy"),
    benchmarks: &[proxy::bench::PROXY, proxy::bench::NEIGHBOUR, discovery::bench::DISCOVERY],
    promises: &[],
    train: |_, _| Ok(()),
};
