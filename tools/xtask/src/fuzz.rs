//! `cargo xtask fuzz`: runs the targets in `tools/fuzz`.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::Args;

use crate::process::{Run, command};
use crate::steps::{Steps, choose};
use crate::workspace::{cargo, files, root, target};

const FOLDER: &str = "tools/fuzz";

const EXAMPLES: &str = "\
A target passes random bytes to a decoder, and learns which of them reach new code. It ends at the
first panic, and saves the input in tools/fuzz/artifacts/TARGET. The inputs that it has learned stay
in tools/fuzz/corpus. Each file in tools/fuzz/fuzz_targets is a target.

  cargo xtask fuzz                          every target for a minute
  cargo xtask fuzz log peers --seconds 600
  cargo xtask fuzz log --replay tools/fuzz/artifacts/log/crash-0a1b

A stable compiler is enough. `cargo fuzz run TARGET` works too, and adds a memory checker if the
compiler is a nightly one.";

/// These let a target see which code an input has reached, and with what it was compared.
const COVERAGE: [&str; 4] = ["inline-8bit-counters", "level=4", "pc-table", "trace-compares"];

/// The arguments of `cargo xtask fuzz`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Fuzz {
    /// The targets to run [default: all]
    targets: Vec<String>,
    /// How long each target runs
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..))]
    seconds: u32,
    /// Pass only this saved input to the targets
    #[arg(long, value_name = "FILE", requires = "targets", conflicts_with = "seconds")]
    replay: Option<PathBuf>,
}

impl Fuzz {
    /// Builds and runs the targets. Fails if one finds something.
    pub fn run(self) -> Result<()> {
        let (files, prefix) = (files()?, format!("{FOLDER}/fuzz_targets/"));
        let names = files.iter().filter_map(|file| file.strip_prefix(&prefix)?.strip_suffix(".rs"));
        let names: Vec<&str> = names.collect();
        let targets = choose(&names, |name| name, &self.targets)?;
        let programs = build(&targets)?;
        let mut steps = Steps::default();
        for target in targets {
            let program = programs.join(target);
            steps.run(target, || match &self.replay {
                Some(input) => command(program, "").arg(input).run(),
                None => fuzz(&program, target, self.seconds),
            });
        }
        steps.finish()
    }
}

/// Checks that all targets compile.
pub fn check() -> Result<()> {
    let mut check = cargo(&format!("check --quiet --locked --manifest-path {FOLDER}/Cargo.toml"));
    // Libraries with the same features are checked once for both workspaces.
    check.arg("--target-dir").arg(target()?).run()
}

/// Returns the directory of the programs.
fn build(targets: &[&&str]) -> Result<PathBuf> {
    let coverage = COVERAGE.map(|option| format!("-Cllvm-args=-sanitizer-coverage-{option}"));
    let flags = format!("-Cpasses=sancov-module\x1f{}", coverage.join("\x1f"));
    // With an explicit target, build scripts are compiled without these flags.
    let host = command("rustc", "--print host-tuple").read()?;
    command("cargo", &format!("build --release --target-dir target --target {host}"))
        .args(targets.iter().flat_map(|target| ["--bin", target]))
        .env("CARGO_ENCODED_RUSTFLAGS", flags)
        .current_dir(root().join(FOLDER))
        .run()?;
    Ok(root().join(FOLDER).join("target").join(host.trim()).join("release"))
}

fn fuzz(program: &Path, target: &str, seconds: u32) -> Result<()> {
    let [corpus, artifacts, seeds] =
        ["corpus", "artifacts", "seeds"].map(|name| root().join(FOLDER).join(name).join(target));
    fs::create_dir_all(&corpus)?;
    fs::create_dir_all(&artifacts)?;
    let result = command(program, "-timeout=10 -rss_limit_mb=2048 -max_len=8192")
        .args(["-print_final_stats=1", &format!("-max_total_time={seconds}")])
        .arg(format!("-artifact_prefix={}/", artifacts.display()))
        .arg(corpus)
        .args(seeds.is_dir().then_some(seeds))
        .capture()?;
    let lines: Vec<&str> = result.err.lines().collect();
    if !result.status.success() {
        bail!("{target} has a finding:\n{}", lines[lines.len().saturating_sub(40)..].join("\n"));
    }
    let count = lines.iter().find_map(|line| line.strip_prefix("stat::number_of_executed_units:"));
    println!("{} inputs, no finding", count.context("the target reports no inputs")?.trim());
    Ok(())
}
