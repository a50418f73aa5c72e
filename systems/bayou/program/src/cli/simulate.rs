//! `sim-sql`: runs seeds of the simulation of the SQL layer.

use std::collections::BTreeMap;

use clap::Args;
use commands::failure::{Failure, VIOLATION};
use commands::print::print_line;
use commands::watch::ProgressLine;
use model::Named;
use serde_json::json;

use crate::simulation::{self, Mark, Workload};

#[derive(Args)]
pub struct Simulate {
    /// The seed of the first run. It decides the tables, the writes, the meetings and the faults
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The number of runs. Their files are in TMPDIR, so a directory in memory makes them faster
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
    runs: u64,
    /// The workloads of each run
    #[arg(long, value_enum, value_delimiter = ',', default_value = "keys,takeovers")]
    workload: Vec<Workload>,
    /// Print every step
    #[arg(long, conflicts_with = "json")]
    trace: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

impl Simulate {
    pub fn run(self) -> Result<(), Failure> {
        let mut marks = BTreeMap::from_iter(Mark::ALL.iter().map(|it| (it.to_string(), 0_u64)));
        let mut violations = Vec::new();
        let mut line = ProgressLine::new();
        for number in 0..self.runs {
            let seed = self.seed.wrapping_add(number);
            line.show(format_args!("run {} of {}", number + 1, self.runs));
            let report = simulation::run(seed, &self.workload)?;
            line.clear();
            for mark in report.marks {
                *marks.entry(mark.to_string()).or_default() += 1;
            }
            if self.trace {
                report.trace.iter().for_each(print_line);
            }
            if let Some(why) = report.violation {
                if !self.json {
                    print_line(format!("seed {seed}: {why}"));
                }
                violations.push(json!({ "seed": seed, "violation": why }));
            }
        }
        if self.json {
            print_line(json!({ "runs": self.runs, "marks": marks, "violations": violations }));
        } else {
            let marks = Vec::from_iter(marks.iter().map(|(mark, count)| format!("{mark} {count}")));
            print_line(format!("{} runs: {}", self.runs, marks.join(", ")));
        }
        if violations.is_empty() {
            return Ok(());
        }
        let count = violations.len();
        let why = format!("failed runs: {count}. `--seed SEED --runs 1 --trace` shows one");
        let mut failure = Failure::new(why);
        failure.code = VIOLATION;
        Err(failure)
    }
}
