//! Checks that crates build with fewer features, and that all tests share one set of them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::process::Run;
use crate::systems::SYSTEMS;
use crate::workspace::{cargo, metadata, root};

/// The crates that must build without the standard library.
const PURE_CRATES: &[&str] = &[
    "protocols",
    "replica",
    "store",
    "zookeeper",
    "dynamo",
    "dynamo-consistent",
    "bayou",
    "gfs",
    "mapreduce",
    "bigtable",
    "percolator",
    "spanner",
    "rpc",
    "nfs",
    "coda",
    "kerberos",
    "dapper",
    "mesh",
    "mesh-policy",
];

/// The dependencies to compare. A library that derives or build scripts use as well has two sets of
/// features, and one of them can hide a difference in the other.
const EDGES: [&str; 2] = ["--edges=normal,dev,build", "--edges=normal,dev,no-proc-macro"];

/// The crates that only the lab needs.
const LAB_CRATES: &[&str] = &[
    "chaos",
    "checker",
    "draw",
    "exhibit",
    "faults",
    "gfs-model",
    "lab",
    "monitors",
    "percolator-stack",
    "simulator",
    "specifications",
];

/// Selects the programs of all systems without the lab.
const SERVERS: [&str; 2] = ["--package=servers", "--features=all"];

/// Lists each dependency with its features.
const TREE: &str = "tree --locked --prefix=none --format={p}|{f}";

/// For each library, the sets of features with which it is compiled.
type Features = BTreeMap<String, BTreeSet<String>>;

/// Builds of the whole workspace turn on every feature that any crate wants, and so hide a crate
/// that does not build with its own.
pub fn check() -> Result<()> {
    cargo("check --quiet").args(PURE_CRATES.iter().flat_map(|name| ["-p", name])).run()?;
    check_servers_lack_lab()?;
    check_servers_compile()?;
    EDGES.into_iter().try_for_each(compare)
}

/// Checks a program as `cargo install` builds it alone. Each has other features of its libraries,
/// and so checks most of them again.
pub fn check_alone(package: &str) -> Result<()> {
    cargo("check --quiet -p").arg(package).run()?;
    cargo("check --quiet --no-default-features -p").arg(package).run()
}

/// Fails if the build that only serves lacks a system, or compiles any part of the lab.
fn check_servers_lack_lab() -> Result<()> {
    let tree = cargo(TREE).arg("--edges=normal,build").args(SERVERS).read()?.replace(" (*)", "");
    let mut names = BTreeSet::new();
    for (package, features) in tree.lines().filter_map(|line| line.split_once('|')) {
        let name = package.split(' ').next().unwrap_or(package);
        ensure!(
            !LAB_CRATES.contains(&name) && features.split(',').all(|feature| feature != "lab"),
            "the servers compile the lab in {name}: see `cargo tree {} -e features -i {name}`",
            SERVERS.join(" ")
        );
        names.insert(name);
    }
    for package in SYSTEMS.iter().map(|system| system.package) {
        ensure!(names.contains(package), "add {package} to cli/servers/Cargo.toml");
    }
    Ok(())
}

/// Fails on a warning too. A flag that denies warnings would compile all libraries again.
fn check_servers_compile() -> Result<()> {
    let result = cargo("check --quiet --color=never").args(SERVERS).capture()?;
    let has_warning = result.err.lines().any(|line| line.starts_with("warning"));
    ensure!(result.status.success() && !has_warning, "without the lab:\n{}", result.err);
    Ok(())
}

/// Fails if `cargo test -p` would compile its own copy of our crates; see `tools/features`.
fn compare(edges: &str) -> Result<()> {
    let all = features(&[edges, "--workspace"])?;
    let metadata = metadata()?;
    for package in metadata["packages"].as_array().context("Cargo lists no crates")? {
        let name = package["name"].as_str().context("a crate has no name")?;
        let manifest = package["manifest_path"].as_str().context("a crate has no manifest")?;
        if Path::new(manifest).starts_with(root().join("tools")) {
            continue;
        }
        for (library, own) in features(&[edges, "--package", name])? {
            let shared = &all[&library];
            ensure!(
                !own.is_disjoint(shared),
                "the tests of {name} use {library} with {own:?}, those of the workspace with \
                 {shared:?}: add the difference to tools/features/Cargo.toml"
            );
        }
    }
    Ok(())
}

fn features(arguments: &[&str]) -> Result<Features> {
    let tree = cargo(TREE).args(arguments).read()?;
    let mut found = Features::new();
    for line in tree.replace(" (*)", "").lines() {
        let is_ours = line.contains(" (/");
        if !is_ours && let Some((library, set)) = line.split_once('|') {
            found.entry(library.into()).or_default().insert(set.into());
        }
    }
    Ok(found)
}
