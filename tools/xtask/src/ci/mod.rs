//! `cargo xtask ci`: what every change must pass.

mod campaign;
mod linters;
mod outside;

use std::cell::OnceCell;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::Args;

use crate::install;
use crate::process::Run;
use crate::steps::{Steps, choose, help_list};
use crate::systems::SYSTEMS;
use crate::workspace::{cargo, dev_program, find_program, in_root, is_ci, target};

const EXAMPLES: &str = "\
Nothing is built for release: the steps that need a program use the one that the tests have built.
Linters and foreign clients are installed into ~/.cache/synod-ci. Debian's packages are installed
only if the variable CI is set. .ci/run runs this command in a kept copy of the checkout.

  cargo xtask ci                        all steps, until one fails
  cargo xtask ci format clippy          two steps
  cargo xtask ci campaign --program target/release/synod";

/// The crates that must build without the standard library.
const PURE_CRATES: &[&str] = &["protocols", "replica", "store"];

/// The steps, in their order: quick ones first.
const STEPS: &[(&str, &str, Action)] = &[
    ("format", "rustfmt", Action::Sources(|| cargo("fmt --all --check").run())),
    ("scripts", "ruff, mypy, gofmt, go vet and eslint", Action::Sources(linters::run)),
    ("clippy", "clippy, with warnings as errors", Action::Sources(clippy)),
    ("features", "pure crates build without std; each system alone", Action::Sources(features)),
    ("generated", "the generated code is current", Action::Sources(generated)),
    ("build", "the tests and the dev programs compile", Action::Sources(build)),
    ("tests", "cargo test --workspace", Action::Sources(tests)),
    ("mutate", "the mutation tool, and its lists of equivalent mutants", Action::Sources(mutate)),
    ("outside", "docs/your-own-protocol.md works in another folder", Action::Sources(own_protocol)),
    (
        "campaign",
        "short runs of check, sim, run, chaos and maelstrom",
        Action::Synod(campaign::run),
    ),
    ("browser", "the pages in Chromium", Action::Synod(browser)),
    ("conformance", "the checks of `cargo xtask conformance`", Action::Conformance),
];

enum Action {
    /// A step that builds what it needs.
    Sources(fn() -> Result<()>),
    /// A step that uses the program `synod`.
    Synod(fn(&Path) -> Result<()>),
    /// One step for each check of each system.
    Conformance,
}

/// The arguments of `cargo xtask ci`.
#[derive(Args)]
#[command(after_help = help_list("Steps", STEPS.iter().map(|step| (step.0, step.1))) + EXAMPLES)]
pub struct Ci {
    /// The steps to run; all by default
    steps: Vec<String>,
    /// Run the remaining steps after one has failed
    #[arg(long)]
    keep_going: bool,
    /// Use this `synod`, and the programs beside it, for campaign, browser and conformance
    #[arg(long, value_parser = find_program)]
    program: Option<PathBuf>,
}

impl Ci {
    /// Runs the steps, and prints a table of their times.
    pub fn run(self) -> Result<()> {
        let built = OnceCell::new();
        let program = |name: &str| -> Result<PathBuf> {
            let synod = match built.get() {
                Some(synod) => synod,
                None => {
                    let synod = dev_program(self.program.as_deref(), "synod")?;
                    built.get_or_init(|| synod)
                }
            };
            Ok(if name == "synod" { synod.clone() } else { synod.with_file_name(name) })
        };
        let mut steps = Steps::default();
        let mut run = |name: &str, step: &dyn Fn() -> Result<()>| {
            if self.keep_going || !steps.has_failed() {
                steps.run(name, step);
            }
        };
        for (name, _, action) in choose(STEPS, |step| step.0, &self.steps)? {
            match action {
                Action::Sources(step) => run(name, step),
                Action::Synod(step) => run(name, &|| step(&program("synod")?)),
                Action::Conformance => {
                    for system in SYSTEMS {
                        for check in system.conformance {
                            let step = || (check.run)(&program(system.tested_program)?);
                            run(&format!("{} {}", system.name, check.name), &step);
                        }
                    }
                }
            }
        }
        steps.finish()
    }
}

fn clippy() -> Result<()> {
    cargo("clippy --workspace --all-targets --all-features --quiet -- -D warnings").run()
}

/// Builds of the whole workspace turn on every feature that any crate wants, and so hide a crate
/// that does not build with its own.
fn features() -> Result<()> {
    cargo("check --quiet").args(PURE_CRATES.iter().flat_map(|name| ["-p", name])).run()?;
    SYSTEMS.iter().try_for_each(|system| cargo("check --quiet -p").arg(system.package).run())
}

fn generated() -> Result<()> {
    let mut manifests = SYSTEMS.iter().flat_map(|system| system.generators);
    manifests.try_for_each(|path| {
        cargo("run --quiet --manifest-path").args([path, "--", "--check"]).run()
    })
}

fn build() -> Result<()> {
    cargo("test --workspace --no-run --quiet").run()
}

fn tests() -> Result<()> {
    install::debian("openssl", "openssl")?;
    // A test that hangs must fail, and not hold up the machine.
    let mut tests = if is_ci() { in_root("timeout", "30m cargo") } else { cargo("") };
    tests.args(["test", "--workspace"]).run()
}

fn mutate() -> Result<()> {
    cargo("test --quiet --manifest-path tools/mutate/Cargo.toml").run()
}

/// Builds the page's example outside the repository, and runs the page's first command.
fn own_protocol() -> Result<()> {
    outside::check_example()?;
    dev_program(None, "synod")?;
    let example = target()?.join("debug/examples/two_phase_commit");
    let found = in_root(example, "check two-phase-commit --liveness --crashes 1").capture()?;
    let is_found = found.out.contains("waits for a decision forever");
    ensure!(is_found, "the example finds no blocked participant:\n{}{}", found.out, found.err);
    Ok(())
}

fn browser(synod: &Path) -> Result<()> {
    install::debian("chromium", "chromium")?;
    in_root("python3", "cli/tests/browser/diagrams.py").run()?;
    ["explore", "learn", "console"].iter().try_for_each(|page| {
        in_root("python3", &format!("cli/tests/browser/{page}.py --synod")).arg(synod).run()
    })
}
