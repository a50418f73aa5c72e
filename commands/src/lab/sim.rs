//! `synod sim`: simulates many random runs of a protocol under faults.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use exhibit::{RunSource, Settings, Watch};
use simulator::timed::Violation;
use simulator::{Bandwidth, Campaign, Options, Shard};

use crate::failure::{Failure, LIVENESS_VIOLATION, PANIC, UNKNOWN, VIOLATION, conclude};
use crate::lab::external::{self, ExternalProtocol};
use crate::lab::reports::{Reports, is_unknown};
use crate::lab::sharding;
use crate::lab::variant::{MAX_THREADS, Saved, Variant, with_bandwidth};
use crate::name::command;
use crate::print::{is_output_closed, print_json, print_line, print_report};
use crate::watch::{ProgressLine, interrupt};

/// How long a protocol is simulated, unless `--seconds` or `--runs` says otherwise: long enough for
/// meetings that happen once in ten thousand runs, and as long as `synod check` takes.
const USUAL_TIME: Duration = Duration::from_secs(60);

/// The maximum number of events that a replayed run prints.
const MAX_EVENTS: usize = 2_000;

/// What to simulate.
#[derive(Args)]
pub struct Sim {
    /// A protocol of `synod list`; with --all or --merge, none. Its companions are simulated too,
    /// if they have the --mutant and the parameters: each makes --runs, and all share --seconds
    #[arg(required_unless_present_any = ["all", "merge"])]
    pub(super) protocol: Option<String>,
    /// Simulate every protocol that `synod list` shows
    #[arg(
        long,
        conflicts_with_all = ["protocol", "nodes", "mutant", "parameters", "without", "replay"]
    )]
    all: bool,
    /// With --all, leave out the protocols of other installed systems
    #[arg(long, conflicts_with_all = ["protocol", "merge"])]
    built_in: bool,
    #[command(flatten)]
    variant: Variant,
    /// Drop one assumption of the protocol's system model: links, order, faults, disk, rewrite,
    /// count, timing, clocks or no-omissions
    #[arg(long, value_name = "ASSUMPTION")]
    without: Option<String>,
    /// Let each link transmit at this rate, such as 10Mbit/s, so that large messages take longer
    /// and wait for each other [default: no limit]
    #[arg(long, value_name = "RATE", conflicts_with_all = ["merge", "draw"])]
    bandwidth: Option<Bandwidth>,
    /// Make only the runs of one shard, so that several machines share a campaign: 0/4 to 3/4 are
    /// its quarters. With auto, a Slurm job array or an indexed job of Kubernetes says which;
    /// docs/lab/tour.md shows both
    #[arg(
        long,
        value_name = "I/N",
        env = "SYNOD_SHARD",
        value_parser = sharding::parse,
        conflicts_with_all = ["replay", "plan", "draw"]
    )]
    shard: Option<Shard>,
    /// Join the reports that all shards printed with --json; - is standard input
    #[arg(
        long,
        value_name = "FILES",
        num_args = 1..,
        conflicts_with_all = [
            "all", "protocol", "nodes", "mutant", "parameters", "without", "seconds", "runs",
            "replay", "plan", "draw"
        ]
    )]
    merge: Vec<PathBuf>,
    /// The seed of the first run; each further run adds 1
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The number of runs [default: as many as --seconds permits; with --all, 1000 of each
    /// protocol]
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    runs: Option<u64>,
    /// Begin no further run after this time, in seconds [default: 60; with --runs or --all, no
    /// limit]
    #[arg(long, value_parser = value_parser!(u64).range(1..))]
    seconds: Option<u64>,
    /// The number of threads; 0 for one per core
    #[arg(long, default_value_t = 0, value_parser = value_parser!(u16).range(..=MAX_THREADS))]
    threads: u16,
    /// Let half of the runs vary the plans of earlier runs that reached new situations
    #[arg(long, conflicts_with_all = ["shard", "merge", "replay", "plan", "draw"])]
    guided: bool,
    /// Continue after a failing run
    #[arg(long)]
    keep_going: bool,
    /// Report the first failing run as it is, without looking for a smaller one; with --json, also
    /// without a trace
    #[arg(long)]
    no_shrink: bool,
    /// Replay a saved failure and print its events
    #[arg(long, value_name = "FILE")]
    replay: Option<PathBuf>,
    /// Simulate the run of this plan (operations and faults as JSON) and print its events
    #[arg(long, value_name = "FILE", conflicts_with = "replay")]
    plan: Option<PathBuf>,
    /// Write the plan of the first seed to this file instead of simulating
    #[arg(long, value_name = "FILE", conflicts_with_all = ["replay", "plan"])]
    draw: Option<PathBuf>,
    /// Draw the first failure, after shrinking, or the replayed run to this file: .html, .svg,
    /// .shiviz or .json
    #[arg(long, value_name = "FILE")]
    diagram: Option<PathBuf>,
    /// The file for the first failure
    #[arg(long, value_name = "FILE", default_value = "synod-failure.json")]
    save: PathBuf,
    /// Print one line of JSON; with --all, one per protocol
    #[arg(long)]
    json: bool,
}

impl Sim {
    /// Simulates and prints a report. Exits with 0 if no run failed, else with the code for the
    /// kind of failure, or with 2 if it was stopped before a failure.
    pub fn run(self) -> Result<(), Failure> {
        crate::lab::trace::can_draw(self.diagram.as_deref())?;
        crate::file::Output::Plan.check(self.draw.as_deref())?;
        if self.replay.is_none() && self.plan.is_none() && self.draw.is_none() {
            self.check_failure_files()?;
        }
        if self.all {
            return self.run_all();
        }
        if !self.merge.is_empty() {
            return self.merge_reports();
        }
        let name = self.protocol.as_deref().expect("clap requires a protocol without --all");
        let entry = exhibit::find(name).map_err(Failure::new)?;
        if let Some(file) = self.replay.as_ref().or(self.plan.as_ref()) {
            if self.seed != 1 || self.runs.is_some() {
                crate::print::print_notice(
                    "--seed and --runs have no effect: the file fixes one run",
                );
            }
            return self.replay(entry, file);
        }
        if let Some(file) = &self.draw {
            return self.write_plan(entry, file);
        }
        let entries = self.with_companions(entry)?;
        let mut reports: Vec<simulator::Report> = Vec::new();
        for entry in &entries {
            if reports.last().is_none_or(|report| !report.interrupted) {
                reports.push(self.simulate(entry, entries.len() as u32)?);
            }
        }
        self.report(&Reports::of(reports).expect("There is at least one entry."))
    }

    /// Returns those of an entry and its companions that have the size, the mutant and the
    /// parameters of the flags. The assumptions that `--without` drops are those of the entry.
    fn with_companions(
        &self,
        entry: &'static exhibit::Entry,
    ) -> Result<Vec<&exhibit::Entry>, Failure> {
        let names = if self.without.is_none() { entry.companions() } else { &[] };
        let (mut entries, mut reasons) = (Vec::new(), Vec::new());
        for entry in [Ok(entry)].into_iter().chain(names.iter().map(|name| exhibit::find(name))) {
            let entry = entry.map_err(Failure::new)?;
            match entry.runs().and_then(|runs| runs.subject(&self.settings())) {
                Ok(_) => entries.push(entry),
                Err(why) => reasons.push(why),
            }
        }
        if entries.is_empty() { Err(Failure::new(reasons.join(". "))) } else { Ok(entries) }
    }

    /// Prints reports, and saves the first failure.
    fn report(&self, reports: &Reports) -> Result<(), Failure> {
        print_report(reports, self.json)?;
        let report = reports.decisive();
        self.finish(exhibit::find(&report.subject).map_err(Failure::new)?, report)
    }

    /// Simulates every protocol. Exits with the code of the first failure.
    fn run_all(&self) -> Result<(), Failure> {
        let entries = exhibit::registry().iter().filter(|entry| entry.runs.is_some());
        let (total, mut done, mut first) = (entries.clone().count(), 0, Ok(()));
        for entry in entries {
            if is_output_closed() {
                // The remaining protocols are not simulated, so there is no success to report.
                return first.and(Err(Failure::verdict(UNKNOWN)));
            }
            let report = self.simulate(entry, 1)?;
            match (self.json, &report.first_failure) {
                (true, _) => print_json(&report)?,
                (false, None) => print_line(report.line()),
                (false, Some(_)) => print_line(&report),
            }
            if report.interrupted {
                let why = format!("stopped after {done} of {total} protocols");
                let stopped = Err(Failure::new(why));
                return first.and(self.finish(entry, &report)).and(stopped);
            }
            first = first.and(self.finish(entry, &report));
            done += 1;
        }
        if self.built_in { first } else { first.and(simulate_installed_systems()) }
    }

    /// Joins the reports of shards, one for each protocol. Exits with the code of the first
    /// failure.
    fn merge_reports(&self) -> Result<(), Failure> {
        let mut first = Ok(());
        let (own, others): (Vec<_>, Vec<_>) = sharding::read_all(&self.merge)?
            .into_iter()
            .partition(|reports| external::find(&reports.first.subject).is_none());
        for reports in sharding::merge(own)? {
            first = first.and(self.report(&reports));
        }
        for protocol in external::all() {
            let shards = others.iter().filter(|reports| reports.first.subject == protocol.name);
            let lines = shards.map(crate::print::json_line);
            let lines: Vec<String> = lines.collect::<Result<_, _>>()?;
            if !lines.is_empty() {
                first = first.and(self.merge_external(protocol, &lines.join("\n")));
            }
        }
        first
    }

    /// Has the program of a protocol join these reports.
    fn merge_external(&self, protocol: &ExternalProtocol, reports: &str) -> Result<(), Failure> {
        let mut arguments = Vec::from(["sim", "--merge", "-", "--save"].map(OsString::from));
        arguments.push(self.save.clone().into());
        if let Some(diagram) = &self.diagram {
            arguments.extend(["--diagram".into(), diagram.into()]);
        }
        if self.json {
            arguments.push("--json".into());
        }
        protocol.run(&arguments, Some(reports))
    }

    fn settings(&self) -> Settings {
        let variant = self.variant.settings(self.protocol.as_deref().unwrap_or_default());
        Settings { without: self.without.clone(), ..with_bandwidth(variant, self.bandwidth) }
    }

    /// Runs the campaign of an entry, which is one of `campaigns` that share the time.
    fn simulate(
        &self,
        entry: &exhibit::Entry,
        campaigns: u32,
    ) -> Result<simulator::Report, Failure> {
        let usual = Campaign::default();
        let trace = if self.json { 0 } else { usual.options.trace };
        let options = match self.no_shrink {
            true => Options { shrink_runs: 0, shrink_millis: 0, trace, ..usual.options },
            false => usual.options,
        };
        let usual_time = (self.runs.is_none() && !self.all).then_some(USUAL_TIME);
        let time = self.seconds.map(Duration::from_secs).or(usual_time);
        let time = time.map(|time| time / campaigns);
        let campaign = Campaign {
            seed: self.seed,
            runs: self.runs.unwrap_or(if time.is_some() { u64::MAX } else { usual.runs }),
            shard: self.shard.unwrap_or(Shard::WHOLE),
            time,
            threads: usize::from(self.threads),
            keep_going: self.keep_going,
            is_guided: self.guided,
            options,
        };
        let simulation = exhibit::SimOptions { settings: self.settings(), campaign };
        let mut line = ProgressLine::new();
        let (name, begin) = (entry.card.name, Instant::now());
        let mut progress = |p: simulator::Progress| {
            let of = if p.of == u64::MAX { String::new() } else { format!(" of {}", p.of) };
            let left = time.map(|time| time.saturating_sub(begin.elapsed()).as_secs());
            let left = left.map_or(String::new(), |seconds| format!(", {seconds} s left"));
            line.show(format_args!(
                "{name}: {}{of} runs, {} events, {} failures{left}",
                p.runs, p.events, p.failures
            ));
        };
        let runs = entry.runs().map_err(Failure::new)?;
        let watch = Watch { stop: interrupt(), progress: &mut progress };
        let report = runs.sim(&simulation, watch).map_err(Failure::new)?;
        line.clear();
        Ok(report)
    }

    /// Saves the first failure, if there is one. The result of a campaign that was stopped without
    /// a failure is unknown, and so is that of one in which no run could be decided.
    fn finish(&self, entry: &exhibit::Entry, report: &simulator::Report) -> Result<(), Failure> {
        match &report.first_failure {
            Some(failure) => {
                conclude(exit_code(&failure.violation), self.save_failure(entry, failure))
            }
            None if is_unknown(report) => Err(Failure::verdict(UNKNOWN)),
            None => Ok(()),
        }
    }

    /// Checks that a failure and its story replace only earlier ones.
    fn check_failure_files(&self) -> Result<(), Failure> {
        let story_file = self.save.with_extension("story");
        let failure = crate::file::Output::Plan.check(Some(&self.save));
        let story = crate::file::check_marked(&story_file, &["# Found by seed "]);
        if story_file == self.save { failure.or(story) } else { failure.and(story) }
    }

    /// Writes a failure to its files, and prints how to replay it.
    fn save_failure(
        &self,
        entry: &exhibit::Entry,
        failure: &simulator::Failure,
    ) -> Result<(), Failure> {
        crate::file::write(&self.save, failure.to_json())?;
        let story_file = self.save.with_extension("story");
        if let Some(story) = &failure.story {
            crate::file::write(&story_file, story)?;
        }
        if !self.json {
            let (name, file) = (entry.card.name, self.save.display());
            print_line(format_args!("replay: {} {name} --replay {file}", command("sim")));
            if failure.story.is_some() {
                let file = story_file.display();
                print_line(format_args!("story:  {} {file}", command("story")));
            }
        }
        let Some(file) = &self.diagram else {
            return Ok(());
        };
        let source = match failure.counterexample() {
            Some(story) => RunSource::Story(story.clone()),
            None => {
                RunSource::Plan(Box::new(failure.plan.clone()), failure.check_every, MAX_EVENTS)
            }
        };
        let runs = entry.runs().map_err(Failure::new)?;
        let trace = runs.trace(&exhibit::Settings::of(failure), &source).map_err(Failure::new)?;
        crate::lab::trace::write(&trace, file)
    }

    /// Writes the plan of the first seed to a file.
    fn write_plan(&self, entry: &exhibit::Entry, file: &Path) -> Result<(), Failure> {
        let runs = entry.runs().map_err(Failure::new)?;
        let plan = runs.plan(&self.settings(), self.seed).map_err(Failure::new)?;
        let text = serde_json::to_string_pretty(&plan).expect("A plan can be written as JSON.");
        crate::file::write(file, text)?;
        if !self.json {
            let (name, file) = (entry.card.name, file.display());
            print_line(format_args!(
                "{} operations, {} faults",
                plan.operations.len(),
                plan.faults.len()
            ));
            let [sim, run, chaos] = ["sim", "run", "chaos"].map(command);
            print_line(format_args!("simulate it:               {sim} {name} --plan {file}"));
            print_line(format_args!("run it as processes:       {run} {name} --plan {file}"));
            if name == "store" {
                print_line(format_args!("run it on the real store:  {chaos} --plan {file}"));
            }
        }
        Ok(())
    }

    /// Simulates the run of a plan or of a saved failure and prints its events. A saved failure
    /// must violate the same property again.
    fn replay(&self, entry: &exhibit::Entry, file: &Path) -> Result<(), Failure> {
        let saved = Saved::read(file, entry, &self.settings())?;
        if self.replay.is_some() && saved.violation.is_none() {
            return Err(crate::file::fail(file, "this is a plan, not a saved failure: use --plan"));
        }
        let runs = entry.runs().map_err(Failure::new)?;
        let Saved { plan, settings, check_every, violation: expected } = saved;
        let outcome =
            runs.replay(&settings, &plan, check_every, MAX_EVENTS).map_err(Failure::new)?;
        let code = outcome.violation.as_ref().map_or(0, exit_code);
        match self.json {
            true if code == 0 && expected.is_some() => {}
            true => print_json(&outcome)?,
            false => {
                let lines = outcome.trace.iter().flat_map(simulator::trace::Trace::lines);
                lines.for_each(print_line);
                if let Some(covered) = &outcome.undecided {
                    print_line(format_args!(
                        "the history is too hard to check completely: {covered}"
                    ));
                }
                match &outcome.violation {
                    Some(violation) => print_line(violation),
                    None => print_line("no violation"),
                }
            }
        }
        if let Some(diagram) = &self.diagram {
            let source = RunSource::Plan(Box::new(plan), check_every, MAX_EVENTS);
            let trace = runs.trace(&settings, &source).map_err(Failure::new)?;
            if let Err(failure) = crate::lab::trace::write(&trace, diagram) {
                return conclude(code, Err(failure));
            }
        }
        let Some(expected) = expected else {
            let is_unknown = code == 0 && outcome.undecided.is_some();
            return conclude(if is_unknown { UNKNOWN } else { code }, Ok(()));
        };
        let why = match &outcome.violation {
            Some(found) if found.is_like(&expected) => return conclude(code, Ok(())),
            Some(_) => "this run now violates another property",
            None => "this run no longer violates anything",
        };
        let why = format!("{why}. When it was saved: {expected}. Has the protocol changed since?");
        conclude(code, Err(crate::file::fail(file, why)))
    }
}

/// Runs this command in the program of each installed system. Returns the first failure.
fn simulate_installed_systems() -> Result<(), Failure> {
    let systems = external::all().chunk_by(|a, b| a.system == b.system);
    let mut first = Ok(());
    for protocol in systems.map(|protocols| &protocols[0]).filter(|it| it.is_installed()) {
        if interrupt().load(Ordering::Relaxed) {
            return first.and(Err(Failure::new(format!("stopped before {}", protocol.program()))));
        }
        first = first.and(protocol.run(&external::own_arguments(), None));
    }
    first
}

/// Returns the exit code for a violation: 1 for safety, 4 for liveness, 5 for a panic.
fn exit_code(violation: &Violation) -> u8 {
    match violation {
        Violation::Safety(_) | Violation::Invariant(..) => VIOLATION,
        Violation::Liveness(_) => LIVENESS_VIOLATION,
        Violation::Panic(_) => PANIC,
    }
}
