//! The flags of `chaos`, its plan, its folder and its output.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use exhibit::{Entry, Settings};
use faults::served::Report;
use simulator::{Plan, Scale};

use crate::failure::{Failure, conclude};
use crate::file;
use crate::lab::variant::Saved;
use crate::name;
use crate::print::{print_line, print_report};
use crate::watch::ProgressLine;

/// The report of a run and its histories, each as JSON lines with the name of its model, or why
/// the run was not possible.
pub type Outcome = Result<(Report, Vec<(&'static str, String)>), String>;

/// The flags of `chaos` that every system has.
#[derive(Args)]
pub struct ChaosFlags {
    /// Inject the faults of this plan
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed", "nodes"])]
    plan: Option<PathBuf>,
    /// Draw a plan from this seed, if there is no --plan
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Draw a plan for this many nodes
    #[arg(long)]
    nodes: Option<usize>,
    /// How many clients use the cluster
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u64).range(1..=1000))]
    pub clients: u64,
    /// Milliseconds between a response and the client's next request
    #[arg(long, default_value_t = 5)]
    think_time: u64,
    /// Milliseconds that a client waits for a response
    #[arg(long, default_value_t = 2000)]
    timeout: u64,
    /// Write the history to this file, with its faults, as JSON lines for `synod verify`
    #[arg(long, value_name = "FILE", default_value = "synod-history.jsonl")]
    history: PathBuf,
    /// Keep the nodes' logs in this directory, which must be new or empty
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Print every fault when it begins and ends
    #[arg(long)]
    trace: bool,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
}

impl ChaosFlags {
    /// Reads the plan, or draws one for a simulation, which has `usual_nodes` without `--nodes`.
    pub fn plan(&self, simulation: &Entry, usual_nodes: usize) -> Result<Plan, Failure> {
        if let Some(file) = &self.plan {
            return Saved::read(file, simulation, &Settings::default()).map(|saved| saved.plan);
        }
        let runs = simulation.runs().map_err(Failure::new)?;
        let nodes = Some(self.nodes.unwrap_or(usual_nodes));
        let settings = Settings { nodes, ..Settings::default() };
        let plan = runs.plan(&settings, self.seed).map_err(Failure::new)?;
        // Some simulations destroy so much that they check only safety. Real logs are never damaged
        // that way, so the nodes must always recover, and are then searched for lost writes.
        Ok(Plan { settle: Scale::default().settle, ..plan })
    }

    /// Returns the time between a response and the client's next request.
    pub fn think_time(&self) -> Duration {
        Duration::from_millis(self.think_time)
    }

    /// Returns the time for which a client waits for a response.
    pub fn timeout(&self) -> Duration {
        Duration::from_millis(self.timeout)
    }

    /// Calls `perform` with an empty folder and a function for its progress. Prints the report,
    /// writes the histories, and fails with the code of the verdict.
    pub fn run(
        &self,
        perform: impl FnOnce(&Path, &mut dyn FnMut(Duration, &str)) -> Outcome,
    ) -> Result<(), Failure> {
        file::Output::History.check(Some(&self.history))?;
        let folder = self.folder()?;
        let (mut line, prints_faults) = (ProgressLine::new(), self.trace && !self.json);
        let mut progress = |at: Duration, fault: &str| match prints_faults {
            true => print_line(format_args!("{:8.3} s  {fault}", at.as_secs_f64())),
            false => line.show(format_args!("{:.1} s: {fault}", at.as_secs_f64())),
        };
        let outcome = perform(&folder, &mut progress);
        line.clear();
        if self.data.is_none() {
            std::fs::remove_dir_all(&folder).map_err(|error| file::fail(&folder, error))?;
        }
        let (mut report, histories) = outcome.map_err(Failure::new)?;
        let (mut commands, mut written) = (Vec::new(), Ok(()));
        for (model, history) in histories {
            let beside = self.history.with_extension(format!("{model}.jsonl"));
            let path = if commands.is_empty() { &self.history } else { &beside };
            written = written.and(file::write(path, history));
            let (verify, path) = (name::command("verify"), path.display());
            commands.push(format!("history: {verify} {path} --model {model}"));
        }
        report.file = Some(self.history.clone());
        print_report(&report, self.json)?;
        if !self.json && written.is_ok() {
            commands.into_iter().for_each(print_line);
        }
        conclude(report.exit_code(), written)
    }

    /// Returns the empty folder for the nodes' logs.
    fn folder(&self) -> Result<PathBuf, Failure> {
        let temporary = || std::env::temp_dir().join(format!("synod-chaos-{}", std::process::id()));
        let folder = self.data.clone().unwrap_or_else(temporary);
        let fail = |error| file::fail(&folder, error);
        std::fs::create_dir_all(&folder).map_err(fail)?;
        match std::fs::read_dir(&folder).map_err(fail)?.next() {
            None => Ok(folder),
            Some(_) => Err(file::fail(
                &folder,
                "the directory is not empty, and the history of a store with earlier data cannot \
                 be checked",
            )),
        }
    }
}

/// Returns the file of this program, which is also that of the nodes.
pub fn this_program() -> Result<PathBuf, Failure> {
    std::env::current_exe()
        .map_err(|error| Failure::new(format!("cannot find this program: {error}")))
}
