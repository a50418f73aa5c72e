//! The served systems as targets. Each has a program of its own, and thousands of mutants.

/// The core of a system, or a part of it that has a simulation of its own.
pub struct Core {
    /// The name of the target and of the protocol that judges it.
    pub name: &'static str,
    /// The system whose program has that protocol.
    pub system: &'static str,
    /// The directories of its crates, from the root of the project.
    pub crates: &'static [&'static str],
}

const fn whole(name: &'static str, crates: &'static [&'static str]) -> Core {
    Core { name, system: name, crates }
}

/// All cores but that of the store, which `synod` itself simulates.
pub const CORES: &[Core] = &[
    whole("bayou", &["systems/bayou/core"]),
    whole("bigtable", &["systems/bigtable/core", "systems/bigtable/rows"]),
    whole("coda", &["systems/coda/core"]),
    whole("dynamo", &["systems/dynamo/core", "systems/dynamo/types"]),
    Core { name: "dynamo-consistent", system: "dynamo", crates: &["systems/dynamo/consistent"] },
    whole("gfs", &["systems/gfs/core", "systems/gfs/names"]),
    whole("kerberos", &["systems/kerberos/core"]),
    whole("mapreduce", &["systems/mapreduce/core"]),
    whole("mesh", &["systems/mesh/core"]),
    whole("nfs", &["systems/nfs/core"]),
    whole("percolator", &["systems/percolator/core"]),
    whole("rpc", &["systems/rpc/core", "platform/onc"]),
    Core { name: "sidecar", system: "mesh", crates: &["systems/mesh/policy"] },
    whole("spanner", &["systems/spanner/core", "platform/groups"]),
    Core {
        name: "spanner-sql",
        system: "spanner",
        crates: &["systems/spanner/sql", "systems/spanner/bridge"],
    },
    whole("tracing", &["systems/tracing/core", "platform/grpc/codec"]),
    Core { name: "truetime", system: "spanner", crates: &["systems/spanner/time"] },
    whole("zookeeper", &["systems/zookeeper/core"]),
];

/// Returns whether a file of a core is served. A change in a check would catch itself.
pub fn is_served(file: &str) -> bool {
    const FOR_TOOLS: &[&str] = &[
        "lab",
        "lab.rs",
        "checks",
        "checks.rs",
        "witness.rs",
        "invariants.rs",
        "mutant.rs",
        "tests",
        "tests.rs",
    ];
    !file.split('/').any(|part| FOR_TOOLS.contains(&part))
}
