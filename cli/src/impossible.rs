//! `synod impossible`: three impossibility results as experiments.

use std::path::PathBuf;

use clap::{Args, Subcommand, value_parser};
use commands::failure::{Failure, VIOLATION, conclude};
use commands::file;
use commands::print::print_report;

/// The experiment.
#[derive(Args)]
pub struct Impossible {
    #[command(subcommand)]
    experiment: Experiment,
}

#[derive(Subcommand)]
enum Experiment {
    /// Two generals coordinate an attack by messengers who may be captured. For any number of
    /// messengers there is a run in which one general attacks alone
    TwoGenerals {
        /// The number of messengers
        #[arg(long, default_value_t = 4)]
        messengers: u32,
        /// Print one line of JSON
        #[arg(long)]
        json: bool,
    },
    /// A scheduler keeps a deterministic consensus protocol undecided for any number of steps,
    /// although every message arrives (Fischer, Lynch, Paterson 1985)
    Flp {
        /// The number of events
        #[arg(long, default_value_t = 200)]
        events: usize,
        /// Write the run to this file, as a story
        #[arg(long, value_name = "FILE")]
        story: Option<PathBuf>,
        /// Print one line of JSON
        #[arg(long)]
        json: bool,
    },
    /// Every replication protocol goes through the same partition, and through a run without one.
    /// Compares availability, consistency and latency (Gilbert, Lynch 2002; Abadi 2012)
    Cap {
        /// The number of nodes
        #[arg(long, default_value_t = 5)]
        nodes: usize,
        /// The number of runs, each with its own seed
        #[arg(long, default_value_t = 10, value_parser = value_parser!(u64).range(1..))]
        runs: u64,
        /// Print one line of JSON
        #[arg(long)]
        json: bool,
    },
}

/// The maximum number of messengers. Each doubles the number of states.
const MAX_MESSENGERS: u32 = 12;

impl Impossible {
    /// Runs the experiment and prints its result.
    pub fn run(self) -> Result<(), Failure> {
        match self.experiment {
            Experiment::TwoGenerals { messengers, json } => {
                if messengers > MAX_MESSENGERS {
                    let why = format!("--messengers is at most {MAX_MESSENGERS}");
                    return Err(Failure::new(why));
                }
                // The violation is the expected result, not a failure.
                print_report(&lab::disagreement(&[("k", messengers)]), json)
            }
            Experiment::Flp { events, story, json } => {
                file::Output::Story.check(story.as_deref())?;
                let report = lab::flp::bivalent_run(events);
                print_report(&report, json)?;
                let written = story.map_or(Ok(()), |file| file::write(&file, report.story()));
                conclude(if report.stuck.is_some() { VIOLATION } else { 0 }, written)
            }
            Experiment::Cap { nodes, runs, json } => {
                if !(2..=9).contains(&nodes) {
                    return Err(Failure::new("--nodes must be 2 to 9"));
                }
                print_report(&lab::cap::measure(nodes, runs), json)
            }
        }
    }
}
