//! Checks the dependencies between crates.

use std::collections::BTreeSet;

use crate::project::{Crate, cargo, crates, files, read, report};

/// The root folders, from the bottom up. A crate uses only its own folder and earlier ones.
const LAYERS: &[&str] = &[
    "model",
    "signatures",
    "monitors",
    "histories",
    "simulator",
    "checker",
    "specifications",
    "draw",
    "table",
    "exhibit",
    "protocols",
    "platform",
    "chaos",
    "commands",
    "examples",
    "systems",
    "lab",
    "maelstrom",
    "cli",
    "tools",
];

/// Crates, and others that they must not reach without further features.
const APART: &[(&str, &[&str])] = &[
    ("node", &["replica", "protocols-order"]),
    ("replica", &["node", "exhibit"]),
    // The README's first command builds this program.
    ("synod-etcd", &["exhibit", "simulator", "checker", "histories", "draw", "protocols"]),
];

/// Crates that other systems may use, whose released directories are not `client` or `model`.
const CLIENTS_AND_MODELS: &[&str] = &[
    "systems/bigtable/api",  // has the client
    "systems/bigtable/rows", // the data model, and the client's types
    "systems/gfs/beside",    // the client's flags
    "systems/gfs/names",     // the model's namespace
    "systems/rpc/runtime",   // the library with which any program uses RPC
    "systems/rpc/xdr",       // the crate that generated stubs name
];

/// The one crate that uses the cores of other systems: it simulates them together.
const STACK: &str = "systems/percolator/stack";

#[test]
fn a_system_uses_only_the_clients_and_models_of_others() {
    fn system(of: &Crate) -> Option<&str> {
        of.folder.strip_prefix("systems/")?.split('/').next()
    }
    let (crates, mut violations) = (crates(), Vec::new());
    for user in crates.iter().filter(|user| system(user).is_some()) {
        for used in crates.iter().filter(|used| user.dependencies.contains(&used.name)) {
            let is_allowed = system(used).is_none_or(|other| Some(other) == system(user))
                || used.folder.ends_with("/client")
                || used.folder.ends_with("/model")
                || CLIENTS_AND_MODELS.contains(&used.folder.as_str())
                || (user.folder == STACK && used.folder.ends_with("/core"));
            if !is_allowed {
                violations.push(format!("{} uses {}", user.folder, used.folder));
            }
        }
    }
    report(&violations);
}

#[test]
fn dependencies_point_down() {
    let crates = crates();
    let layer = |of: &Crate| {
        let top = of.folder.split('/').next();
        let found = LAYERS.iter().position(|layer| Some(*layer) == top);
        found.unwrap_or_else(|| panic!("{} is in no layer", of.folder))
    };
    let mut violations = Vec::new();
    for user in &crates {
        let used = crates.iter().filter(|used| user.dependencies.contains(&used.name));
        for used in used.filter(|used| layer(used) > layer(user)) {
            violations.push(format!("{} uses {}, which is above it", user.folder, used.folder));
        }
    }
    report(&violations);
}

#[test]
fn some_crates_stay_apart() {
    let mut violations = Vec::new();
    for (package, others) in APART {
        let tree = cargo(&["tree", "--edges=normal", "--prefix=none", "--package", package]);
        let reached: BTreeSet<_> = tree.lines().filter_map(|line| line.split(' ').next()).collect();
        let wrong = others.iter().filter(|other| reached.contains(*other));
        violations.extend(wrong.map(|other| format!("{package} compiles {other}")));
    }
    report(&violations);
}

/// A reason is a comment at the end of the library's line, in any manifest.
#[test]
fn every_library_has_a_reason() {
    let (crates, manifests) = (crates(), files("Cargo.toml"));
    let is_own = |name: &str| crates.iter().any(|own| own.name == name);
    let users = crates.iter().filter(|user| user.name != "features");
    let used = users.flat_map(|user| &user.dependencies).map(String::as_str);
    let used: BTreeSet<&str> = used.filter(|name| !is_own(name)).collect();
    let lines = manifests.iter().flat_map(|(_, text)| text.lines());
    let commented = lines.filter(|line| line.contains(" # "));
    let explained: BTreeSet<&str> =
        commented.filter_map(|line| line.split([' ', '.']).next()).collect();
    let missing = used.difference(&explained);
    report(&Vec::from_iter(missing.map(|name| format!("no Cargo.toml has a reason for {name}"))));
}

/// A library without tests says `test = false`, so that it is not compiled twice.
#[test]
fn unit_tests_run() {
    let (sources, mut violations) = (files(".rs"), Vec::new());
    for Crate { folder, .. } in crates().iter().filter(|it| !it.runs_unit_tests) {
        let library = format!("{folder}/src/");
        let own = sources.iter().filter(|(file, _)| file.starts_with(&library));
        let is_library = own.clone().any(|(file, _)| file.ends_with("/lib.rs"));
        let has_tests = |text: &str| text.contains("#[test]") || text.contains("::test]");
        for (file, _) in own.filter(|(_, text)| is_library && has_tests(text)) {
            violations.push(format!("{file} has tests: remove `test = false` from its manifest"));
        }
    }
    report(&violations);
}

#[test]
fn debug_assertions_are_on_where_they_check_something() {
    let sources = files(".rs");
    let manifest = read("Cargo.toml");
    let mut violations = Vec::new();
    for Crate { name, folder, .. } in crates() {
        let setting = format!("{name}.debug-assertions = true");
        if manifest.lines().any(|line| line == setting) {
            continue;
        }
        let own = format!("{folder}/src/");
        for (file, text) in sources.iter().filter(|(file, _)| file.starts_with(&own)) {
            if text.contains("debug_assert") || text.contains("unsafe {") {
                violations.push(format!("{file}: add `{setting}` to [profile.dev.package]"));
            }
        }
    }
    report(&violations);
}
