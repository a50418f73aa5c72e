//! `cargo xtask ci`: what every change must pass.
//!
//! The step `package` starts every system with the arguments of its systemd unit and of its
//! Kubernetes manifest, and sends it a request. It needs root or user namespaces.

mod background;
mod campaign;
mod features;
mod linters;
mod outside;
mod package;

use std::cell::OnceCell;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::Args;

use self::background::BackgroundSteps;
use crate::process::Run;
use crate::steps::{Steps, choose, help_list};
use crate::systems::SYSTEMS;
use crate::workspace::{cargo, clippy, dev_program, find_program, in_root, is_ci, target};
use crate::{compat, drill, fuzz, install};

const EXAMPLES: &str = "\
Nothing is built for release: the steps that need a program use the one that the tests have built.
Linters and foreign clients are installed into ~/.cache/synod-ci. Debian's packages are installed
only if the variable CI is set. .ci/run runs this command in a kept copy of the checkout.
The steps from clippy to diagrams run in the background while the next six mostly wait.

  cargo xtask ci                        all steps, until one fails
  cargo xtask ci format clippy          two steps
  cargo xtask ci --long                 before a release, and after a change to a protocol
  cargo xtask ci campaign --program target/release/synod";

/// The ports of three nodes of `up`.
const CLUSTER_PORTS: u16 = 30;

/// The steps, in their order.
const STEPS: &[(&str, &str, Action)] = &[
    ("format", "rustfmt", Action::Alone(|_| cargo("fmt --all --check").run())),
    (
        "scripts",
        "ruff, mypy, gofmt, go vet, checkstyle and eslint",
        Action::Alone(|_| linters::run()),
    ),
    ("build", "the tests and the dev programs compile", Action::Alone(|_| build())),
    ("tests", "cargo xtask test --all", Action::Alone(|context| tests(context.is_long))),
    ("clippy", "clippy, with warnings as errors", Action::Background(|| clippy().map(drop))),
    ("api", "code for the released crates compiles", Action::Background(compat::api::check)),
    ("fuzz", "the fuzz targets compile", Action::Background(fuzz::check)),
    (
        "features",
        "pure crates build without std; each system alone; tests share features",
        Action::Background(features::check),
    ),
    ("generated", "the generated code is current", Action::Background(generated)),
    (
        "mutate",
        "the mutation tool, and its lists of equivalent mutants",
        Action::Background(mutate),
    ),
    (
        "outside",
        "docs/lab/your-own-protocol.md works in another directory",
        Action::Background(own_protocol),
    ),
    ("diagrams", "the diagrams in Chromium", Action::Background(diagrams)),
    (
        "campaign",
        "runs of check, sim, run, chaos and maelstrom",
        Action::Wait(|context| campaign::run(context.synod()?, context.is_long)),
    ),
    (
        "drill",
        "the short form of `cargo xtask drill`",
        Action::Wait(|context| drill::run_short(context.synod()?)),
    ),
    ("browser", "the served pages in Chromium", Action::Wait(|context| browser(context.synod()?))),
    (
        "flags",
        "the released flags and defaults",
        Action::Wait(|context| compat::check_flags(context.synod()?)),
    ),
    (
        "json",
        "the released JSON fields",
        Action::Wait(|context| compat::check_json(context.synod()?)),
    ),
    (
        "package",
        "the archive and the Debian package, with their units and manifests",
        Action::Wait(|context| package::run(context.synod()?)),
    ),
    ("conformance", "the checks of `cargo xtask conformance`", Action::Conformance),
];

/// The work of a step, and how it shares the machine.
enum Action {
    /// A step beside which nothing runs.
    Alone(fn(&Context) -> Result<()>),
    /// A step without deadlines. It runs in the background if a step that waits is chosen too.
    Background(fn() -> Result<()>),
    /// A step that often waits for the program `synod`, and compiles nothing.
    Wait(fn(&Context) -> Result<()>),
    /// One step for each check of each system. Some need the machine for themselves.
    Conformance,
}

/// The arguments of `cargo xtask ci`.
#[derive(Args)]
#[command(after_help = help_list("Steps", STEPS.iter().map(|step| (step.0, step.1))) + EXAMPLES)]
pub struct Ci {
    /// The steps to run [default: all]
    steps: Vec<String>,
    /// Run the remaining steps after one has failed
    #[arg(long)]
    keep_going: bool,
    /// Run the long form of tests and campaigns: every pinned number, and many more seeds
    #[arg(long)]
    long: bool,
    /// Use this `synod`, and the programs beside it, for the steps from campaign on
    #[arg(long, value_parser = find_program)]
    program: Option<PathBuf>,
}

impl Ci {
    /// Runs the steps, and prints a table of their times.
    pub fn run(self) -> Result<()> {
        let is_long = self.long || budget::is_long();
        let context = Context { is_long, given: self.program, synod: OnceCell::new() };
        let chosen = choose(STEPS, |step| step.0, &self.steps)?;
        let has_waiting = chosen.iter().any(|step| matches!(step.2, Action::Wait(_)));
        let (mut steps, mut deferred) = (Steps::default(), Vec::new());
        let may_run = |steps: &Steps| self.keep_going || !steps.has_failed();
        for &&(name, _, ref action) in &chosen {
            match action {
                Action::Alone(step) if may_run(&steps) => steps.run(name, || step(&context)),
                Action::Background(_) if has_waiting => deferred.push(name),
                Action::Background(step) if may_run(&steps) => steps.run(name, step),
                _ => {}
            }
        }
        // The program is built first, because Cargo locks its directory while it compiles.
        let background = (may_run(&steps) && !deferred.is_empty())
            .then(|| context.synod().and_then(|_| BackgroundSteps::start(&deferred)));
        for (name, _, action) in &chosen {
            if let Action::Wait(step) = action
                && may_run(&steps)
            {
                steps.run(name, || step(&context));
            }
        }
        if let Some(background) = background {
            steps.run("rest of the background", || background?.finish());
        }
        let has_conformance = chosen.iter().any(|step| matches!(step.2, Action::Conformance));
        for system in SYSTEMS.iter().filter(|_| has_conformance) {
            for check in system.conformance {
                if may_run(&steps) {
                    let step = || (check.run)(&context.program(system.tested_program)?);
                    steps.run(&format!("{} {}", system.name, check.name), step);
                }
            }
        }
        steps.finish()
    }
}

/// The choices that all steps share.
struct Context {
    is_long: bool,
    /// The `synod` that the user has named.
    given: Option<PathBuf>,
    synod: OnceCell<PathBuf>,
}

impl Context {
    /// Returns the program `synod`. The first call builds it, unless the user has named one.
    fn synod(&self) -> Result<&Path> {
        if let Some(synod) = self.synod.get() {
            return Ok(synod);
        }
        let synod = dev_program(self.given.as_deref(), "synod")?;
        Ok(self.synod.get_or_init(|| synod))
    }

    /// Returns `synod` or a program beside it.
    fn program(&self, name: &str) -> Result<PathBuf> {
        let synod = self.synod()?;
        Ok(if name == "synod" { synod.into() } else { synod.with_file_name(name) })
    }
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

fn tests(is_long: bool) -> Result<()> {
    // A test that hangs must fail, and not hold up the machine. The limits leave room for a machine
    // that is several times slower than usual.
    let (limit, form) = if is_long { ("120m", "1") } else { ("45m", "0") };
    let mut tests = if is_ci() { in_root("timeout", &format!("{limit} cargo")) } else { cargo("") };
    tests.args(["xtask", "test", "--all", "--times"]).env(budget::VARIABLE, form).run()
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
