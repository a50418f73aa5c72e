//! Builds and runs the programs that hold the tests.

use std::collections::BTreeSet;
use std::io::{Read, Seek};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use super::affected::Package;
use crate::process::command;
use crate::workspace::{AS_JSON, artifacts, cargo, root};

/// Runs its arguments. The last line of `times` is the CPU time of the shell's descendants.
const TIMED: &str = r#""$@"; code=$?; echo; times; exit $code"#;

/// A command that runs tests.
pub struct TestProgram {
    name: String,
    folder: PathBuf,
    /// The executable of a test target, or `None` for the examples in all documentation.
    executable: Option<PathBuf>,
}

/// The result of a test program.
pub struct Outcome {
    pub name: String,
    pub is_ok: bool,
    pub output: String,
    pub time: Duration,
    /// It lacks the processes for which no parent has waited.
    pub cpu_seconds: f64,
}

impl TestProgram {
    /// Returns the test programs of some crates, in the order in which they should start.
    ///
    /// It builds the whole workspace. For fewer crates, Cargo would choose other features and
    /// compile shared code again, and would not update the programs that a test starts.
    pub fn build(packages: &[Package], chosen: &BTreeSet<&str>) -> Result<Vec<TestProgram>> {
        let built = artifacts(cargo("test --workspace --no-run").arg(AS_JSON))?;
        let chosen = packages.iter().filter(|package| chosen.contains(package.name.as_str()));
        let mut programs = Vec::new();
        for package in chosen.clone() {
            let folder = root().join(&package.folder);
            let manifest = folder.join("Cargo.toml");
            for artifact in &built {
                if artifact["manifest_path"].as_str() == manifest.to_str()
                    && artifact["profile"]["test"] == true
                    && let Some(executable) = artifact["executable"].as_str()
                {
                    let target = artifact["target"]["name"].as_str().unwrap_or_default();
                    programs.push(TestProgram {
                        name: format!("{}/{target}", package.name),
                        folder: folder.clone(),
                        executable: Some(executable.into()),
                    });
                }
            }
        }
        if chosen.clone().any(|package| package.has_doctests) {
            programs.push(TestProgram {
                name: "doctests".into(),
                folder: root(),
                executable: None,
            });
        }
        // The tests of real processes take longest, so none of them may be left for the end.
        programs.sort_by_key(|program| !program.name.starts_with("synod"));
        Ok(programs)
    }

    /// Runs the tests in their crate's directory, as Cargo does.
    pub fn run(self, reports_times: bool) -> Result<Outcome> {
        let mut shell = command("sh", "-c");
        shell.args([TIMED, "sh"]).current_dir(&self.folder);
        if let Some(executable) = &self.executable {
            shell.arg(executable).env("CARGO_MANIFEST_DIR", &self.folder);
            if reports_times {
                shell.args(["-Zunstable-options", "--report-time"]).env("RUSTC_BOOTSTRAP", "1");
            }
        } else {
            shell.args(["cargo", "test", "--workspace", "--doc", "--no-fail-fast"]);
        }
        // A pipe would stay open while a child of a failed test lives.
        let mut file = tempfile::tempfile()?;
        let began = Instant::now();
        let status = shell.stdout(file.try_clone()?).stderr(file.try_clone()?).status();
        let status = status.with_context(|| format!("cannot start {}", self.name))?;
        let time = began.elapsed();
        let mut bytes = Vec::new();
        file.rewind()?;
        file.read_to_end(&mut bytes)?;
        let output = String::from_utf8_lossy(&bytes).into_owned();
        let cpu_seconds = output.lines().rev().find_map(parse_times).unwrap_or_default();
        Ok(Outcome { name: self.name, is_ok: status.success(), output, time, cpu_seconds })
    }
}

/// Adds the times in user and kernel mode of a line such as `1m2.5s 0m0.5s`.
fn parse_times(line: &str) -> Option<f64> {
    let seconds = |time: &str| {
        let (minutes, seconds) = time.strip_suffix('s')?.split_once('m')?;
        Some(minutes.parse::<f64>().ok()? * 60.0 + seconds.parse::<f64>().ok()?)
    };
    line.split(' ').map(seconds).sum()
}

#[cfg(test)]
mod tests {
    use super::super::report::Report;
    use super::*;

    #[test]
    fn a_program_that_fails_without_a_summary_fails_the_run() {
        let mut report = Report::new(2);
        for name in ["false", "true"] {
            let executable = Some(name.into());
            let program = TestProgram { name: name.into(), folder: root(), executable };
            report.add(program.run(false).unwrap());
        }
        assert_eq!(report.finish().unwrap_err().to_string(), "these test programs failed: false");
    }
}
