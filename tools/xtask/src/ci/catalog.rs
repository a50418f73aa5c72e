//! The steps of CI and of the full gate.
//!
//! The step `package` starts every system with the arguments of its systemd unit and of its
//! Kubernetes manifest, and sends it a request. It needs root or user namespaces.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::step::{Context, Stage, Step};
use super::{campaign, features, linters, outside, package};
use crate::process::Run;
use crate::profile::Profile;
use crate::system::{SuiteOptions, System};
use crate::systems::SYSTEMS;
use crate::workspace::{cargo, clippy, dev_program, in_root, target};
use crate::{compat, drill, fuzz, install, test};

/// What each kind of step checks, for the help text.
pub const KINDS: &str = "\
Steps that always run:
  format        rustfmt
  scripts       ruff, mypy, gofmt, go vet, checkstyle, eslint and tsc
  build quick   the tests and the programs compile, mostly without optimisation
  tests quick   cargo xtask test --quick, which also opens the kept data of the releases
  clippy        clippy, with warnings as errors
  package       the archive and the Debian package, with their units and manifests

Further steps:
  build         the tests and the programs compile, with optimised protocols and cores
  tests         all tests of each system, and of protocols, platform, cli and lab
  conformance   each check of `cargo xtask conformance`
  drill         the short form of `cargo xtask drill`
  walkthrough   the commands of docs/operations/deployment.md, under systemd
  campaign      runs of check, sim, run, chaos and maelstrom
  browser       the served pages in Chromium
  diagrams      the diagrams in Chromium
  fuzz          the fuzz targets compile
  features      builds without std and without the lab; tests share features
  generated     the generated code is current
  mutate        the mutation tool, and its lists of equivalent mutants
  outside       docs/lab/your-own-protocol.md works in another directory

Steps that run only in the gate, or if they are named:
  features      each program compiles alone, with and without the lab
  suite         the comparisons with PostgreSQL, MIT's KDC and HAProxy of `conformance --suite`
  procedures    `cargo xtask drill` of each system, with the upgrade from the last release
  power-cut     `cargo xtask power-cut`: guests under QEMU lose no acknowledged write
  compat        the promises of `cargo xtask compat`

A name chooses all steps of a kind or of a system. Quote one that has a space: 'tests quick'.

";

/// The ports of three nodes of `up`.
const CLUSTER_PORTS: u16 = 30;

/// The limit of a step that runs campaigns, compiles most of the workspace, or installs Debian.
const LARGE_LIMIT: Duration = Duration::from_mins(25);

/// The limit of the optimised build, from an empty directory.
const BUILD_LIMIT: Duration = Duration::from_mins(60);

/// The directories whose tests are a step, besides those of the systems.
const SHARED_PARTS: [&str; 3] = ["protocols", "platform", "cli"];

/// The part with the tests of all other directories.
const OTHER_PART: &str = "lab";

/// The systems whose comparison with the original is in their suite, each with the parts that
/// compare. No part means the whole suite.
const COMPARING_SUITES: &[(&str, &[&str])] = &[
    ("kerberos", &[]),
    ("mesh", &[]),
    ("spanner", &["logic", "differential", "parameters", "catalog", "isolation", "regress"]),
];

/// Returns all steps.
pub fn all() -> Vec<Step> {
    let build = |_: &Context| test::build_all(Profile::Optimised);
    let build = Step::new(Stage::Preparation, "build optimised", build).within(BUILD_LIMIT);
    [required(), vec![build], of_systems(), shared(), with_releases()]
        .into_iter()
        .flatten()
        .collect()
}

fn required() -> Vec<Step> {
    let step = |name, work: fn(&Context) -> Result<()>| Step::new(Stage::Required, name, work);
    vec![
        step("format", |_| cargo("fmt --all --check").run()),
        step("scripts", |_| linters::run()),
        step("build quick", |_| test::build_all(Profile::Quick)),
        step("tests quick", |_| quick_tests()),
        step("clippy", |_| clippy()),
        step("package", |context| package::run(&context.synod()?)),
    ]
}

fn of_systems() -> Vec<Step> {
    let mut steps = Vec::new();
    for system in SYSTEMS {
        // This also matches tools/xtask/src/systems/NAME.
        let directory = format!("systems/{}", system.name);
        steps.push(tests(system.name).watching(&directory));
        let alone = |_: &Context| features::check_alone(system.package);
        steps.push(Step::new(Stage::Gate, &format!("features {}", system.name), alone));
        for check in system.conformance {
            let name = format!("conformance {} {}", system.name, check.name);
            let work = |context: &Context| (check.run)(&context.program(system.tested_program)?);
            steps.push(Step::new(Stage::Further, &name, work).watching(&directory));
        }
        if let Some((_, parts)) = COMPARING_SUITES.iter().find(|(name, _)| *name == system.name) {
            steps.push(suite(system, parts));
        }
    }
    steps
}

fn suite(system: &'static System, parts: &[&str]) -> Step {
    let run = system.suite.expect("A listed system has a suite.");
    let packages = parts.iter().map(ToString::to_string).collect();
    let options = SuiteOptions { packages, run: ".".into(), build_only: false };
    let work = move |context: &Context| run(&context.program(system.tested_program)?, &options);
    Step::new(Stage::Gate, &format!("suite {}", system.name), work)
}

fn shared() -> Vec<Step> {
    let step = |name, work: fn(&Context) -> Result<()>| Step::new(Stage::Further, name, work);
    let mut steps = Vec::from(SHARED_PARTS.map(|part| tests(part).watching(&format!("{part}/"))));
    steps.extend([
        tests(OTHER_PART).watching("model/ simulator/ checker/ histories/ exhibit/ commands/"),
        step("drill", |it| drill::run_short(&it.synod()?)).watching("platform/ drill"),
        step("walkthrough", |it| package::walk_through(&it.synod()?))
            .watching("walkthrough deploy/ docs/operations/deployment")
            .within(LARGE_LIMIT),
        step("campaign", |it| campaign::run(&it.synod()?, budget::is_long())).watching("cli/"),
        step("browser", |it| browser(&it.synod()?)).watching("console cli/"),
        step("diagrams", |_| diagrams()).watching("draw/"),
        step("fuzz", |_| fuzz::check()).watching("fuzz Cargo.lock").within(LARGE_LIMIT),
        step("features", |_| features::check()).watching("Cargo.toml").within(LARGE_LIMIT),
        step("generated", |_| generated()).watching("generate .proto"),
        step("mutate", |_| mutate()).watching("tools/mutate/ protocols/"),
        step("outside", |_| own_protocol()).watching("examples/ your-own-protocol"),
        Step::new(Stage::Gate, "power-cut", |it| package::cut_power(&it.synod()?)),
    ]);
    steps
}

fn with_releases() -> Vec<Step> {
    let chore = |name: String, words: String| {
        Step::new(Stage::Gate, &name, move |_| cargo(&format!("xtask {words}")).run())
    };
    let drills =
        drill::systems().map(|it| chore(format!("procedures {it}"), format!("drill {it}")));
    let promises = SYSTEMS.iter().flat_map(|system| system.promises);
    let promises = promises.map(|promise| promise.name).chain([
        compat::DEPLOYED,
        compat::DOCUMENTED,
        compat::PROGRAMS,
    ]);
    let promises = promises.map(|name| format!("compat {name}"));
    drills.chain(promises.map(|words| chore(words.clone(), words))).collect()
}

fn quick_tests() -> Result<()> {
    cargo("xtask test --quick --times").env(budget::VARIABLE, "0").run()
}

fn tests(part: &'static str) -> Step {
    let work = move |_: &Context| test::run_part(|folder| part_of(folder) == part);
    Step::new(Stage::Further, &format!("tests {part}"), work).within(LARGE_LIMIT)
}

/// Returns the part whose step runs the tests of a directory. Every directory has exactly one.
fn part_of(folder: &Path) -> &'static str {
    let mut systems = SYSTEMS.iter().map(|system| system.name);
    let system = systems.find(|name| folder.starts_with(format!("systems/{name}")));
    let shared = SHARED_PARTS.into_iter().find(|part| folder.starts_with(part));
    system.or(shared).unwrap_or(OTHER_PART)
}

fn generated() -> Result<()> {
    let mut manifests = SYSTEMS.iter().flat_map(|system| system.generators);
    manifests.try_for_each(|path| {
        cargo("run --quiet --manifest-path").args([path, "--", "--check"]).run()
    })
}

fn mutate() -> Result<()> {
    cargo("test --quiet --manifest-path tools/mutate/Cargo.toml").run()
}

/// Builds the page's example outside the repository, and runs the page's first two commands.
fn own_protocol() -> Result<()> {
    outside::check_example()?;
    dev_program(None, "synod")?;
    let example = target()?.join("debug/examples/two_phase_commit");
    // The simulator saves its failure in the current directory.
    let folder = tempfile::tempdir()?;
    for words in ["check two-phase-commit --liveness --crashes 1", "sim two-phase-commit"] {
        let found = in_root(&example, words).current_dir(folder.path()).capture()?;
        let is_found = found.out.contains("waits for a decision forever");
        ensure!(is_found, "`{words}` finds no blocked participant:\n{}{}", found.out, found.err);
        ensure!(!found.out.contains("replay: synod "), "`{words}` names the wrong program");
    }
    Ok(())
}

fn diagrams() -> Result<()> {
    install::debian("chromium", "chromium")?;
    in_root("python3", "cli/tests/browser/diagrams.py").run()
}

fn browser(synod: &Path) -> Result<()> {
    install::debian("chromium", "chromium")?;
    ["explore", "pictures", "learn", "console", "consoles", "outages"].iter().try_for_each(|page| {
        let mut script = in_root("python3", &format!("cli/tests/browser/{page}.py --synod"));
        script.arg(synod).env("BASE_PORT", ports::reserve(CLUSTER_PORTS).to_string()).run()
    })
}
