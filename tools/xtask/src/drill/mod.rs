//! `cargo xtask drill`: runs `drill` of every system that stores data.

mod matrix;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::thread;

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde_json::Value;

use crate::compat::release;
use crate::process::{Run, command};
use crate::steps::choose;
use crate::workspace::{dev_program, find_program, in_root, read, root, write};

/// The page whose last section is the matrix.
const PAGE: &str = "docs/operations/drill.md";

/// The systems, each with its procedures in the short form: those that run code of its own. RPC's
/// binder, the lightest system, stands for the platform.
const SYSTEMS: &[(&str, &str)] = &[
    ("bayou", "resize lost-majority"),
    ("bigtable", "backup"),
    ("coda", "lost-majority"),
    ("dynamo", "replace-volumes full-disks --leaderless"),
    ("etcd", "lost-majority backup undo"),
    ("gfs", "replace-volumes lost-majority"),
    ("kerberos", "wrong-clock backup"),
    ("mapreduce", "restart"),
    ("nfs", "restart"),
    ("rpc", "resize wrong-members new-addresses wrong-directory full-disks"),
    ("spanner", "replace-volumes lost-majority undo"),
    ("tracing", "resize full-disks"),
    ("zookeeper", "lost-majority backup"),
];

/// The systems that are drilled at the same time. A drill waits for more than half of its time.
const JOBS: u8 = 3;

const EXAMPLES: &str = "\
The upgrades begin at the last release. Its programs are built once from the history, into
~/.cache/synod-ci. `cargo xtask ci drill` is the short form.

  cargo xtask drill gfs spanner         all procedures, for two systems
  cargo xtask drill --record            all systems, and the matrix in docs/operations/drill.md";

/// The arguments of `cargo xtask drill`.
#[derive(Args)]
#[command(after_help = EXAMPLES)]
pub struct Drill {
    /// The systems to drill [default: all]
    systems: Vec<String>,
    /// Write the results into the manual, also those that have failed
    #[arg(long, conflicts_with = "systems")]
    record: bool,
    /// Drill the programs beside this one, and build none
    #[arg(long, value_parser = find_program)]
    program: Option<PathBuf>,
    /// Upgrade from the programs beside this one, and not from the last release
    #[arg(long, value_parser = find_program)]
    old: Option<PathBuf>,
    /// The writes that each node must acknowledge after a step
    #[arg(long, default_value_t = 40)]
    writes: u64,
    /// How many systems are drilled at the same time
    #[arg(long, default_value_t = JOBS, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
}

impl Drill {
    /// Runs all procedures, and prints the matrix.
    pub fn run(self) -> Result<()> {
        let systems = choose(SYSTEMS, |system| system.0, &self.systems)?;
        let new = dev_program(self.program.as_deref(), "synod")?;
        let old = self.old.clone().map_or_else(release::program, Ok)?;
        let words = format!("drill --json --writes {}", self.writes);
        let drills = systems.iter().map(|(name, _)| {
            let mut drill = command(program_of(name, &new), &words);
            if *name == "dynamo" {
                // The other systems cover the code below the consistent mode.
                drill.arg("--leaderless");
            }
            drill.arg("--upgrade-from").arg(program_of(name, &old));
            drill
        });
        let reports = run_all(drills.collect(), self.jobs)?;
        let table = matrix::render(&reports);
        println!("\n{table}");
        if self.record {
            self.write_page(&table)?;
        }
        judge(&reports)
    }

    fn write_page(&self, table: &str) -> Result<()> {
        const HEADING: &str = "\n## Results\n";
        let page = read(root().join(PAGE))?;
        let (text, _) = page.split_once(HEADING).unwrap_or((&page, ""));
        let commit = in_root("git", "rev-parse --short=8 HEAD").read()?;
        let old = if self.old.is_some() { "an earlier build" } else { release::COMMIT };
        let source = format!(
            "`cargo xtask drill --record --writes {}` wrote this at commit {}. \
             The upgrade is from {old}.",
            self.writes,
            commit.trim()
        );
        write(root().join(PAGE), &format!("{text}{HEADING}\n{source}\n\n{table}"))
    }
}

/// Returns the names of the systems that have a drill.
pub fn systems() -> impl Iterator<Item = &'static str> {
    SYSTEMS.iter().map(|&(name, _)| name)
}

/// Runs the short form with the programs beside `synod`.
pub fn run_short(synod: &Path) -> Result<()> {
    let drills = SYSTEMS.iter().map(|(name, procedures)| {
        command(program_of(name, synod), &format!("drill --json --writes 5 {procedures}"))
    });
    judge(&run_all(drills.collect(), JOBS)?)
}

fn program_of(system: &str, beside: &Path) -> PathBuf {
    beside.with_file_name(format!("synod-{system}"))
}

/// Returns the reports of some drills, by the names of their systems.
fn run_all(drills: Vec<Command>, jobs: u8) -> Result<Vec<Value>> {
    let queue = Mutex::new(drills);
    let next = || queue.lock().expect("Taking a drill does not panic.").pop();
    let work = || Vec::from_iter(std::iter::from_fn(next).map(run_one));
    let mut reports = thread::scope(|scope| {
        let threads = Vec::from_iter((0..jobs).map(|_| scope.spawn(work)));
        let reports =
            threads.into_iter().flat_map(|it| it.join().expect("A drill does not panic."));
        reports.collect::<Result<Vec<_>>>()
    })?;
    reports.sort_by_key(|report| report["system"].to_string());
    Ok(reports)
}

fn run_one(mut drill: Command) -> Result<Value> {
    let output = drill.capture()?;
    let report: Value = serde_json::from_str(&output.out).unwrap_or_default();
    let missing = || format!("{drill:?} has no report:\n{}{}", output.out, output.err);
    let system = report["system"].as_str().with_context(missing)?;
    for outcome in matrix::outcomes(&report) {
        let [name, result, reason, directory] =
            ["name", "result", "reason", "directory"].map(|it| matrix::text(outcome, it));
        let seconds = outcome["seconds"].as_f64().unwrap_or_default();
        println!("{system:10} {name:16} {result:15} {seconds:5.1} s  {reason} {directory}");
    }
    Ok(report)
}

fn judge(reports: &[Value]) -> Result<()> {
    let results = reports.iter().flat_map(matrix::outcomes).map(|it| matrix::text(it, "result"));
    let count = results.filter(|it| !matches!(*it, "passed" | "not-applicable")).count();
    ensure!(count == 0, "procedures that have failed or were not run: {count}");
    Ok(())
}
