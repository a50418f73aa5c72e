//! `synod check`: explores a protocol or an abstract specification exhaustively, within bounds.
//! Without explicit bounds, it explores larger and larger ones until a time limit.

use std::fmt::{self, Display};
use std::path::PathBuf;
use std::time::Duration;

use checker::{Network, Timing};
use clap::{Args, value_parser};
use exhibit::Watch;
use serde::Serialize;
use simulator::explain::Explanation;

use crate::failure::{Failure, UNKNOWN, VIOLATION, conclude};
use crate::file;
use crate::lab::variant::{MAX_THREADS, Variant};
use crate::name::in_text;
use crate::print::{is_output_closed, print_json, print_line, print_report};
use crate::watch::{ProgressLine, interrupt};

/// What to check, and within which bounds.
#[derive(Args)]
pub struct Check {
    /// A protocol or specification from `synod list`
    #[arg(required_unless_present = "all")]
    pub(super) protocol: Option<String>,
    /// Check every protocol and every specification
    #[arg(
        long,
        conflicts_with_all = [
            "protocol", "nodes", "mutant", "parameters", "story", "diagram", "checkpoint", "resume"
        ]
    )]
    all: bool,
    /// Use small bounds, so that a check takes seconds
    #[arg(long, conflicts_with = "nodes")]
    quick: bool,
    #[command(flatten)]
    variant: Variant,
    /// Maximum number of crashes in a run, over all nodes
    #[arg(long)]
    crashes: Option<u16>,
    /// Maximum number of timers that fire in a run, over all nodes
    #[arg(long)]
    timeouts: Option<u16>,
    /// Let nodes flush at any time, not only right after each event (more states)
    #[arg(long)]
    free_flush: bool,
    /// The network: lossy, duplicating, reliable or fifo
    #[arg(long, value_parser = network)]
    network: Option<Network>,
    /// When timers fire: free (at any time), ordered (as perfect clocks allow), synchronous (in
    /// rounds) or lockstep (in rounds that are one step each)
    #[arg(long, value_parser = timing)]
    timing: Option<Timing>,
    /// Crashed nodes never restart
    #[arg(long)]
    no_recovery: bool,
    /// A crash may damage the whole log, if the protocol can repair it from other nodes
    #[arg(long, conflicts_with = "no_recovery")]
    repairs: bool,
    /// Maximum number of forged messages that arrive in a run, if nodes are Byzantine
    #[arg(long)]
    forgeries: Option<u16>,
    /// Check liveness too: in every fair run, what is guaranteed happens eventually. Needs a
    /// reliable or fifo network
    #[arg(long)]
    liveness: bool,
    /// Turn off symmetry reduction: count states that differ only by renaming interchangeable nodes
    #[arg(long)]
    no_symmetry: bool,
    /// Partial-order reduction with sleep sets: explore commuting steps in one order only. Visits
    /// the same states in fewer steps, excludes symmetry reduction, and is rarely faster
    #[arg(long)]
    reduction: bool,
    /// Write the counterexample to this file, as a story that can be replayed
    #[arg(long, value_name = "FILE")]
    story: Option<PathBuf>,
    /// Draw the counterexample into this file: .html, .svg, .shiviz or .json
    #[arg(long, value_name = "FILE")]
    diagram: Option<PathBuf>,
    /// If the check ends early (Ctrl-C, --seconds, --memory), save it to this file
    #[arg(long, value_name = "FILE")]
    checkpoint: Option<PathBuf>,
    /// Resume a check from the file that --checkpoint wrote
    #[arg(long, value_name = "FILE")]
    resume: Option<PathBuf>,
    /// Explore only the default bounds, and print more figures, such as states by depth and where
    /// the time went
    #[arg(long)]
    stats: bool,
    /// Maximum memory in MiB; at the limit, the verdict is unknown
    #[arg(long, default_value_t = 4096)]
    memory: usize,
    /// Maximum time in seconds. Without explicit bounds, larger and larger ones are explored until
    /// then. With explicit bounds, the verdict at the limit is unknown [default: 60, or no limit
    /// with explicit bounds]
    #[arg(long)]
    seconds: Option<u64>,
    /// Number of threads; 0 for one per core
    #[arg(long, default_value_t = 1, value_parser = value_parser!(u16).range(..=MAX_THREADS))]
    threads: u16,
    /// Print the report as one line of JSON; with --all, one line for each report
    #[arg(long)]
    json: bool,
}

/// How long bounds are raised, unless `--seconds` says otherwise: long enough for millions of
/// states, and short enough to wait for.
const DEEPENING_TIME: Duration = Duration::from_secs(60);

impl Check {
    /// Checks, prints the report, and exits with 0 if everything holds, 1 if a property is
    /// violated, 2 if the verdict is unknown.
    pub fn run(self) -> Result<(), Failure> {
        if self.all {
            return self.run_all();
        }
        let name = self.protocol.as_deref().expect("clap requires a protocol without --all");
        let entry = exhibit::find(name).map_err(Failure::new)?;
        self.check_arguments()?;
        if self.diagram.is_some() && entry.runs().is_err() {
            return Err(Failure::new(format!(
                "--diagram: {name} is an abstract specification, whose counterexample is a list of \
                 actions without messages; write it with --story"
            )));
        }
        if !self.has_bounds() {
            let deepened = self.deepen(entry)?;
            let report = deepened.report.clone();
            return self.conclude(entry, &report, deepened);
        }
        let report = self.explore(entry)?;
        self.check_resumed(&report)?;
        if self.stats && !self.json {
            print_line(&report.stats);
        }
        self.conclude(entry, &report, report.clone())
    }

    /// Returns whether the arguments choose one exploration.
    fn has_bounds(&self) -> bool {
        let Variant { nodes, parameters, .. } = &self.variant;
        let has_numbers = [self.crashes, self.timeouts, self.forgeries].iter().any(Option::is_some);
        let has_files = self.checkpoint.is_some() || self.resume.is_some();
        let has_modes = self.network.is_some() || self.timing.is_some() || self.repairs;
        let has_switches = self.quick || self.free_flush || self.no_recovery || self.liveness;
        let has_variant = nodes.is_some() || !parameters.is_empty();
        has_numbers || has_files || has_modes || has_switches || has_variant || self.stats
    }

    /// Prints what was found, writes the counterexample, and returns the exit code of the report.
    fn conclude(
        &self,
        entry: &exhibit::Entry,
        report: &checker::Report,
        result: impl Serialize + Display,
    ) -> Result<(), Failure> {
        let explanation = self.explain(entry, report);
        print_report(&Explained { explanation, result }, self.json)?;
        let written = match &report.violation {
            Some(_) => self.write_counterexample(entry, &report.story),
            None => Ok(()),
        };
        conclude(report.exit_code(), written)
    }

    /// Reports errors that would otherwise show only after the exploration.
    fn check_arguments(&self) -> Result<(), Failure> {
        if let (true, Some(Network::Lossy { .. } | Network::Duplicating)) =
            (self.liveness, self.network)
        {
            let why = "a network that may lose every message does not guarantee progress";
            return Err(Failure::new(format!(
                "--liveness needs --network reliable or fifo: {why}"
            )));
        }
        crate::lab::trace::can_draw(self.diagram.as_deref())?;
        file::Output::Story.check(self.story.as_deref())?;
        if let Some(checkpoint) = &self.checkpoint {
            file::Output::Checkpoint.check(Some(checkpoint))?;
            // The checker writes under this name first.
            file::Output::Checkpoint.check(Some(&checkpoint.with_extension("unfinished")))?;
        }
        self.resume.as_deref().map_or(Ok(()), file::can_read)
    }

    /// Reports a checkpoint that cannot be resumed as an error: the exploration then has no state.
    fn check_resumed(&self, report: &checker::Report) -> Result<(), Failure> {
        let has_begun = self.resume.is_none() || report.distinct > 0;
        match report.reason.as_ref().filter(|_| !has_begun) {
            Some(why) => Err(Failure::new(why)),
            None => Ok(()),
        }
    }

    /// Explains the counterexample of a protocol. Specifications have no explanations.
    fn explain(&self, entry: &exhibit::Entry, report: &checker::Report) -> Option<Explanation> {
        report.violation.as_ref()?;
        let runs = entry.runs().ok()?;
        runs.explain(&self.settings(), &report.story).ok().flatten()
    }

    /// Writes the counterexample to the files of --story and --diagram.
    fn write_counterexample(&self, entry: &exhibit::Entry, story: &str) -> Result<(), Failure> {
        if let Some(file) = &self.story {
            file::write(file, story)?;
        }
        if let Some(file) = &self.diagram {
            let runs = entry.runs().map_err(Failure::new)?;
            let source = exhibit::RunSource::Story(story.to_string());
            let trace = runs.trace(&self.settings(), &source).map_err(Failure::new)?;
            crate::lab::trace::write(&trace, file)?;
        }
        Ok(())
    }

    /// Checks all protocols and specifications, and exits with the worst exit code.
    fn run_all(&self) -> Result<(), Failure> {
        self.check_arguments()?;
        let mut worst = 0;
        for entry in exhibit::registry().iter().filter(|entry| entry.is_explored()) {
            if is_output_closed() {
                // The remaining protocols are not checked, so there is no success to report.
                return Err(Failure::verdict(if worst == VIOLATION { worst } else { UNKNOWN }));
            }
            let report = self.explore(entry)?;
            match self.json {
                true => print_json(&report)?,
                false => print_line(report.line()),
            }
            // A violation is worse than an unknown verdict.
            worst = match (worst, report.exit_code()) {
                (1, _) | (_, 1) => 1,
                (code, other) => code.max(other),
            };
        }
        if worst == 0 { Ok(()) } else { Err(Failure::verdict(worst)) }
    }

    fn settings(&self) -> exhibit::Settings {
        self.variant.settings(self.protocol.as_deref().unwrap_or_default())
    }

    fn threads(&self) -> usize {
        match self.threads {
            0 => std::thread::available_parallelism().map_or(1, usize::from),
            count => usize::from(count),
        }
    }

    fn options(&self) -> exhibit::CheckOptions {
        exhibit::CheckOptions {
            settings: self.settings(),
            quick: self.quick,
            crashes: self.crashes,
            timeouts: self.timeouts,
            free_flush: self.free_flush,
            network: self.network,
            timing: self.timing,
            no_recovery: self.no_recovery,
            repairs: self.repairs,
            forgeries: self.forgeries,
            checkpoint: self.checkpoint.clone(),
            resume: self.resume.clone(),
            liveness: self.liveness,
            symmetry: !self.no_symmetry,
            reduction: self.reduction,
            memory: self.memory << 20,
            time: self.seconds.map(Duration::from_secs),
            threads: self.threads(),
        }
    }

    /// Explores larger and larger bounds.
    fn deepen(&self, entry: &exhibit::Entry) -> Result<exhibit::Deepened, Failure> {
        let name = entry.card.name;
        let time = self.options().time.unwrap_or(DEEPENING_TIME);
        let options = exhibit::CheckOptions { time: Some(time), ..self.options() };
        let mut line = ProgressLine::new();
        let mut progress = |p: exhibit::DeepeningProgress| {
            line.show(format_args!(
                "{name}: {} bounds hold; {}: {} distinct states, depth {}; {:.0} of {} s",
                p.finished,
                p.bounds,
                p.current.distinct,
                p.current.depth,
                p.elapsed.as_secs_f64(),
                time.as_secs()
            ));
        };
        let deepened = entry
            .deepen(&options, Watch { stop: interrupt(), progress: &mut progress })
            .map_err(|why| refusal(entry, why))?;
        line.clear();
        Ok(deepened)
    }

    /// Explores the bounds that the arguments choose.
    fn explore(&self, entry: &exhibit::Entry) -> Result<checker::Report, Failure> {
        let name = entry.card.name;
        let mut line = ProgressLine::new();
        let mut progress = |p: checker::Progress| {
            line.show(format_args!(
                "{name}: {} distinct states, {} in the queue, depth {}, {} MiB, {:.0} s",
                p.distinct,
                p.queued,
                p.depth,
                p.bytes >> 20,
                p.elapsed.as_secs_f64()
            ));
        };
        let report = entry
            .check(&self.options(), Watch { stop: interrupt(), progress: &mut progress })
            .map_err(|why| refusal(entry, why))?;
        line.clear();
        Ok(report)
    }
}

/// A result with the explanation of its counterexample.
#[derive(Serialize)]
struct Explained<R> {
    #[serde(flatten)]
    result: R,
    #[serde(skip_serializing_if = "Option::is_none")]
    explanation: Option<Explanation>,
}

impl<R: Display> Display for Explained<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.result)?;
        self.explanation.iter().try_for_each(|explanation| write!(f, "\n{explanation}"))
    }
}

/// The maximum number of equal messages in flight, on networks that need a bound.
const MAX_COPIES: u8 = 1;

fn network(name: &str) -> Result<Network, String> {
    Ok(match name {
        "lossy" => Network::Lossy { copies: MAX_COPIES },
        "duplicating" => Network::Duplicating,
        "reliable" => Network::Reliable { copies: MAX_COPIES },
        "fifo" => Network::Fifo { copies: MAX_COPIES },
        _ => return Err("must be lossy, duplicating, reliable or fifo".into()),
    })
}

fn timing(name: &str) -> Result<Timing, String> {
    Ok(match name {
        "free" => Timing::Free,
        "ordered" => Timing::Ordered,
        "synchronous" => Timing::Synchronous,
        "lockstep" => Timing::Lockstep,
        _ => return Err("must be free, ordered, synchronous or lockstep".into()),
    })
}

/// Returns the error of a check. An entry that is never explored refuses with a hint, which names
/// a command and holds nothing of the user's.
fn refusal(entry: &exhibit::Entry, why: String) -> Failure {
    let is_hint = why.starts_with(&format!("{} cannot be explored", entry.card.name));
    Failure::new(if is_hint { in_text(why) } else { why })
}
