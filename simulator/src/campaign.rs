//! Campaigns: many simulated runs, and the report that sums them up.

use std::fmt::{self, Display};
use std::hash::Hasher;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use crate::AnySubject;
use crate::timed::{FaultCounts, SECONDS, Violation};
use model::Fingerprint;
use serde::{Deserialize, Serialize};

use crate::corpus::{Corpus, GENERATION};
use crate::plan::Plan;
use crate::run::{Options, Outcome, failures, sized};
use crate::shard::Shard;
use crate::shrink::{Events, Failure, Variant, shrink};
use crate::workers::{Job, perform_runs};

/// The configuration of a campaign.
#[derive(Clone, Debug)]
pub struct Campaign {
    /// The seed of the first run; later runs use the seeds that follow it.
    pub seed: u64,
    /// The number of runs, over all shards.
    pub runs: u64,
    /// The part of the campaign to perform.
    pub shard: Shard,
    /// The time after which no further run begins. A campaign that ends then is complete.
    pub time: Option<Duration>,
    /// The number of threads; 0 uses every core of the machine. Results do not depend on it.
    pub threads: usize,
    /// Whether the campaign continues after a failing run.
    pub keep_going: bool,
    /// Whether half of the runs vary the plans of earlier runs that reached new situations. A run
    /// then depends on the runs before it, so only its plan repeats it, not its seed.
    pub is_guided: bool,
    /// The options of each run.
    pub options: Options,
}

impl Default for Campaign {
    fn default() -> Self {
        Campaign {
            seed: 1,
            runs: 1_000,
            shard: Shard::WHOLE,
            time: None,
            threads: 0,
            keep_going: false,
            is_guided: false,
            options: Options::default(),
        }
    }
}

/// The progress of a running campaign.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// Completed runs.
    pub runs: u64,
    /// The total number of runs.
    pub of: u64,
    /// Failing runs among the completed ones.
    pub failures: u64,
    /// Events processed in the completed runs.
    pub events: u64,
}

/// A coverage mark: something that at least one run of a good campaign reaches.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MarkCount {
    /// The name of the mark, as a phrase.
    pub name: String,
    /// The number of runs that reached it.
    pub runs: u64,
}

/// The result of a campaign, or of one shard.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Report {
    /// The subject's name.
    pub subject: String,
    /// The usual number of nodes.
    pub nodes: usize,
    /// The other numbers of nodes that runs had.
    pub sizes: Vec<usize>,
    /// The variant of the subject. [`campaign`] leaves it empty; the caller, who built the subject,
    /// fills it in.
    pub variant: Variant,
    /// The seed of the campaign's first run.
    pub seed: u64,
    /// The part of the campaign that this report covers.
    pub shard: Shard,
    /// The number of runs that the whole campaign was to make; the largest number if only time
    /// limits it.
    pub planned: u64,
    /// The number of completed runs.
    pub runs: u64,
    /// Whether the campaign was stopped before its last run.
    pub interrupted: bool,
    /// The seeds of the failing runs, in order; at most a hundred are listed.
    pub failing_seeds: Vec<u64>,
    /// The number of failing runs.
    pub failures: u64,
    /// The number of runs whose client history was too hard to check. The history may violate a
    /// guarantee, but the run does not count as failing.
    pub undecided: u64,
    /// The seeds of the undecided runs, in order; at most a hundred are listed.
    pub undecided_seeds: Vec<u64>,
    /// The failing run with the lowest seed, after shrinking.
    pub first_failure: Option<Failure>,
    /// Events that processes handled.
    pub events: u64,
    /// Events per second of real time.
    pub events_per_s: f64,
    /// Simulated time, in seconds.
    pub simulated_s: f64,
    /// Simulated seconds per second of real time.
    pub simulated_s_per_s: f64,
    /// Real time in seconds, without shrinking.
    pub wall_s: f64,
    /// A hash of all runs. It is a sum, so that the hashes of shards can be added.
    pub hash: u64,
    /// The marks that at least one run reached: those of the subject, then the kinds of faults.
    pub hit: Vec<MarkCount>,
    /// The marks that no run reached.
    pub missed: Vec<MarkCount>,
}

/// The maximum number of seeds that a report lists, for failing runs and for undecided ones.
pub(crate) const SEEDS_LISTED: usize = 100;

/// Performs the runs of a campaign on several threads. Calls `progress` after every run. Once
/// `stop` is set, no further run begins.
pub fn campaign(
    subject: &AnySubject,
    campaign: &Campaign,
    stop: &AtomicBool,
    progress: &mut dyn FnMut(Progress),
) -> Report {
    let begin = Instant::now();
    let mut totals = Totals::new(subject);
    let runs = campaign.shard.share(campaign.runs);
    let generation = if campaign.is_guided { GENERATION } else { runs };
    let may_begin = || {
        !stop.load(Ordering::Relaxed) && campaign.time.is_none_or(|limit| begin.elapsed() < limit)
    };
    let mut corpus = Corpus::default();
    let mut is_first_failure_endless = false;
    while totals.runs < runs && !totals.is_finished && may_begin() {
        let job = Job {
            subject: subject.clone(),
            corpus: corpus.clone(),
            options: campaign.options.clone(),
            seed: campaign.seed,
            shard: campaign.shard,
            indices: totals.runs..runs.min(totals.runs.saturating_add(generation)),
            is_guided: campaign.is_guided,
            keep_going: campaign.keep_going,
        };
        perform_runs(job, threads(campaign), &may_begin, &mut |run| {
            if !totals.is_finished {
                corpus.add(&run.plan, &run.outcome.coverage);
                totals.add(&run.plan, &run.outcome, campaign.keep_going && !run.is_endless);
                is_first_failure_endless = run.is_endless && totals.failures == 1;
                progress(totals.progress(runs));
            }
        });
    }
    let wall = begin.elapsed();
    let failure = totals.first_failure.take().map(|(plan, violation)| {
        let options = &campaign.options;
        let subject = &sized(subject, plan.seed, options);
        if is_first_failure_endless || (options.shrink_millis == 0 && options.trace == 0) {
            Failure::as_drawn(subject, plan, violation, options)
        } else {
            shrink(subject, &plan, &violation, options)
        }
    });
    totals.report(subject, campaign, wall, failure)
}

fn threads(campaign: &Campaign) -> usize {
    match campaign.threads {
        0 => thread::available_parallelism().map_or(1, usize::from),
        count => count,
    }
}

/// The totals of the runs completed so far.
struct Totals {
    runs: u64,
    is_finished: bool,
    failures: u64,
    failing_seeds: Vec<u64>,
    first_failure: Option<(Plan, Violation)>,
    undecided: u64,
    undecided_seeds: Vec<u64>,
    events: u64,
    simulated: u128,
    hash: u64,
    /// The subject's coverage marks, then the kinds of faults.
    marks: Vec<MarkCount>,
}

impl Totals {
    fn new(subject: &AnySubject) -> Totals {
        let subject_marks = subject.marks().iter().copied();
        let names = subject_marks.chain(FaultCounts::default().each().map(|(name, _)| name));
        Totals {
            runs: 0,
            is_finished: false,
            failures: 0,
            failing_seeds: Vec::new(),
            first_failure: None,
            undecided: 0,
            undecided_seeds: Vec::new(),
            events: 0,
            simulated: 0,
            hash: 0,
            marks: names.map(|name| MarkCount { name: name.to_string(), runs: 0 }).collect(),
        }
    }

    fn add(&mut self, plan: &Plan, outcome: &Outcome, keep_going: bool) {
        self.runs += 1;
        self.events += outcome.events;
        self.simulated += u128::from(outcome.ended);
        let mut hash = Fingerprint::default();
        hash.write_u64(outcome.seed);
        hash.write_u64(outcome.hash);
        self.hash = self.hash.wrapping_add(hash.finish());
        let faults = outcome.fault_counts.each().map(|(_, count)| count > 0);
        for (mark, seen) in self.marks.iter_mut().zip(outcome.marks.iter().copied().chain(faults)) {
            mark.runs += u64::from(seen);
        }
        if outcome.undecided.is_some() {
            self.undecided += 1;
            if self.undecided_seeds.len() < SEEDS_LISTED {
                self.undecided_seeds.push(outcome.seed);
            }
        }
        if let Some(violation) = &outcome.violation {
            self.failures += 1;
            self.first_failure.get_or_insert_with(|| (plan.clone(), violation.clone()));
            if self.failing_seeds.len() < SEEDS_LISTED {
                self.failing_seeds.push(outcome.seed);
            }
            self.is_finished = !keep_going;
        }
    }

    fn progress(&self, of: u64) -> Progress {
        Progress { runs: self.runs, of, failures: self.failures, events: self.events }
    }

    fn report(
        self,
        subject: &AnySubject,
        campaign: &Campaign,
        wall: Duration,
        first_failure: Option<Failure>,
    ) -> Report {
        let wall_s = wall.as_secs_f64().max(1e-9);
        let runs = campaign.shard.share(campaign.runs);
        let is_out_of_time = campaign.time.is_some_and(|limit| wall >= limit);
        let simulated_s = self.simulated as f64 / SECONDS as f64;
        let (hit, missed): (Vec<MarkCount>, Vec<MarkCount>) =
            self.marks.into_iter().partition(|mark| mark.runs > 0);
        // A fault that the system model rules out does not count as missed.
        let failures = failures(subject, &campaign.options);
        let is_ruled_out = |mark: &MarkCount| FaultCounts::is_ruled_out(&mark.name, &failures);
        let missed = missed.into_iter().filter(|mark| !is_ruled_out(mark)).collect();
        Report {
            subject: subject.name().to_string(),
            nodes: subject.nodes(),
            sizes: campaign.options.sizes.clone(),
            variant: Variant::default(),
            seed: campaign.seed,
            shard: campaign.shard,
            planned: campaign.runs,
            runs: self.runs,
            interrupted: !self.is_finished && self.runs < runs && !is_out_of_time,
            failing_seeds: self.failing_seeds,
            failures: self.failures,
            undecided: self.undecided,
            undecided_seeds: self.undecided_seeds,
            first_failure,
            events: self.events,
            events_per_s: self.events as f64 / wall_s,
            simulated_s,
            simulated_s_per_s: simulated_s / wall_s,
            wall_s,
            hash: self.hash,
            hit,
            missed,
        }
    }
}

impl Report {
    /// Returns the numbers of nodes, such as `2 to 5 nodes`.
    fn nodes_text(&self) -> String {
        let sizes = || self.sizes.iter().copied().chain([self.nodes]);
        match (sizes().min().unwrap_or(0), sizes().max().unwrap_or(0)) {
            (least, most) if least == most => format!("{least} nodes"),
            (least, most) => format!("{least} to {most} nodes"),
        }
    }

    /// Returns the report as one line.
    pub fn line(&self) -> String {
        let Report { subject, runs, failures, events, wall_s, .. } = self;
        let nodes = self.nodes_text();
        let verdict = match (*failures, self.interrupted) {
            (0, false) => "no violation",
            (0, true) => "stopped before the last run: unknown",
            _ => "VIOLATED",
        };
        let mut line = format!(
            "{subject:<24} {nodes}, {runs} runs, {events} events, {wall_s:.1} s: {verdict}"
        );
        if self.undecided > 0 {
            line.push_str(&format!(", histories too hard to check: {}", self.undecided));
        }
        line
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { subject, runs, failures, .. } = self;
        let nodes = self.nodes_text();
        let last = self.shard.position(self.runs.saturating_sub(1));
        let seeds = [self.shard.index, last].map(|position| self.seed.wrapping_add(position));
        let shard = match self.shard {
            Shard::WHOLE => String::new(),
            shard => format!(" of shard {shard}"),
        };
        writeln!(f, "{subject}, {nodes}: {runs} runs{shard}, seeds {} to {}", seeds[0], seeds[1])?;
        writeln!(
            f,
            "{} events ({:.0} a second), {:.0} simulated seconds ({:.0} a second), hash {:016x}",
            self.events, self.events_per_s, self.simulated_s, self.simulated_s_per_s, self.hash
        )?;
        for MarkCount { name, runs } in &self.hit {
            writeln!(f, "  {runs:>8} runs: {name}")?;
        }
        for MarkCount { name, .. } in &self.missed {
            writeln!(f, "     never: {name}")?;
        }
        if self.interrupted {
            writeln!(f, "stopped before the last run")?;
        }
        if let [first, ..] = self.undecided_seeds[..] {
            let undecided = self.undecided;
            writeln!(f, "histories too hard to check: {undecided}, first at seed {first}")?;
        }
        match &self.first_failure {
            None if self.interrupted => write!(f, "unknown: no violation so far"),
            None => write!(f, "no violation"),
            Some(failure) => {
                let shrunk = if failure.shrink_runs > 0 { ", shrunk" } else { "" };
                write!(f, "failing runs: {failures}; the first{shrunk}:\n{failure}")
            }
        }
    }
}

impl Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Failure { seed, plan, violation, drawn, .. } = self;
        writeln!(
            f,
            "seed {seed}, {} nodes, {} of {} operations, {} of {} faults, after {} smaller runs",
            plan.nodes,
            plan.operations.len(),
            drawn.0,
            plan.faults.len(),
            drawn.1,
            self.shrink_runs
        )?;
        for (name, value) in &plan.parameters {
            writeln!(f, "  drawn: {name}={value}")?;
        }
        for scheduled in &plan.faults {
            writeln!(f, "  {} {}", model::Moment(scheduled.at), scheduled.fault)?;
        }
        match self.counterexample() {
            None => self.trace.iter().try_for_each(|line| writeln!(f, "  {line}"))?,
            Some(story) => {
                let Events { drawn, plan, story: in_story } = self.events;
                let in_story = in_story.unwrap_or_default();
                writeln!(
                    f,
                    "{drawn} events in the original run, {plan} in the smaller run, {in_story} in \
                     the story, not counting flushes and syncs:"
                )?;
                story.lines().try_for_each(|line| writeln!(f, "  {line}"))?;
            }
        }
        match &self.explanation {
            None => write!(f, "{violation}"),
            Some(explanation) => write!(f, "{explanation}"),
        }
    }
}
