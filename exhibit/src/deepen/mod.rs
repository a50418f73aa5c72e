//! `synod check` without explicit bounds: explores larger and larger bounds until a time limit.

mod bounds;
mod lattice;

use std::fmt::{self, Display};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use checker::{Report, Verdict};
use serde::Serialize;
use table::{Column, Table};

use self::bounds::Raisable;
use self::lattice::{Branch, Lattice, Point};
use crate::entry::Entry;
use crate::instance::Instance;
use crate::settings::{CheckOptions, Settings, Watch};

/// The part of the time limit that every exploration may take before it is given up for others.
const SLICE: u32 = 16;

/// How many times longer than expected an exploration may take, if that is more.
const PATIENCE: f64 = 4.0;

/// If the protocol's own bounds, which come first, need more than their slice, cheaper ones follow.
/// After a quarter of the time, the own bounds get a third of it.
const SECOND_START: u32 = 4;
const SECOND_SLICE: u32 = 3;

/// How many times as many states an exploration has with one more node, and with the liveness
/// check, as long as nothing is known.
const GROWTH_BY_NODE: f64 = 8.0;
const GROWTH_BY_LIVENESS: f64 = 4.0;

/// The progress of a check that deepens its bounds.
#[derive(Clone, Debug)]
pub struct DeepeningProgress {
    /// The number of finished explorations.
    pub finished: usize,
    /// The flags of the current exploration.
    pub bounds: String,
    /// The progress of the current exploration.
    pub current: checker::Progress,
    /// The time since the first exploration began.
    pub elapsed: Duration,
}

/// One exploration of a check that deepens its bounds.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Explored {
    /// The flags with which `synod check` explores exactly these bounds.
    pub bounds: String,
    /// Its own verdict.
    pub verdict: Verdict,
    /// Whether it ended by itself. Liveness can remain unknown even then, because of the bounds.
    pub is_finished: bool,
    /// Distinct states that were visited.
    pub distinct: u64,
    /// The number of complete levels: all runs with fewer steps were checked.
    pub depth: u64,
    /// The wall-clock time.
    pub seconds: f64,
}

/// The result of a check that deepens its bounds.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Deepened {
    /// The exploration that found a violation. If there is none, that of the protocol's own bounds,
    /// with the headline, the reason and the marks of all explorations.
    #[serde(flatten)]
    pub report: Report,
    /// All explorations, in their order.
    pub explored: Vec<Explored>,
}

/// Bounds from which others are raised.
struct Start {
    options: CheckOptions,
    flags: String,
    raisable: Vec<Raisable>,
    /// Whether these are bounds that the protocol itself declares for its usual size.
    is_declared: bool,
}

impl Entry {
    /// Explores the protocol's own bounds, then larger ones, until a violation is found, the time
    /// limit is reached, or no bound can be raised further. Ignores the bounds in `check`.
    ///
    /// # Errors
    /// It cannot be explored, or there is no such variant.
    pub fn deepen(
        &self,
        check: &CheckOptions,
        watch: Watch<'_, DeepeningProgress>,
    ) -> Result<Deepened, String> {
        Deepening::new(self, check)?.run(watch)
    }
}

struct Deepening<'a> {
    entry: &'a Entry,
    limit: Option<Duration>,
    began: Instant,
    starts: Vec<Start>,
    lattice: Lattice,
    explored: Vec<Explored>,
    /// The exploration of the declared bounds: a finished one, if there is any.
    declared: Option<Report>,
    /// Whether the protocol's own bounds may be explored again, for longer.
    has_second_try: bool,
}

impl<'a> Deepening<'a> {
    fn new(entry: &'a Entry, check: &CheckOptions) -> Result<Deepening<'a>, String> {
        let mut deepening = Deepening {
            entry,
            limit: check.time,
            began: Instant::now(),
            starts: Vec::new(),
            lattice: Lattice::default(),
            explored: Vec::new(),
            declared: None,
            has_second_try: false,
        };
        let (usual, (least, most)) = (entry.card.nodes, entry.card.sizes);
        let others = (least..=most).filter(|&nodes| nodes != usual);
        for nodes in [usual].into_iter().chain(others) {
            deepening.add_size(check, nodes, false)?;
            if nodes > 1 && entry.runs.is_some() {
                deepening.add_size(check, nodes, true)?;
            }
        }
        Ok(deepening)
    }

    /// Adds the explorations with this number of nodes.
    fn add_size(
        &mut self,
        check: &CheckOptions,
        nodes: usize,
        liveness: bool,
    ) -> Result<(), String> {
        let settings = Settings { nodes: Some(nodes), ..check.settings.clone() };
        let mut raisable = match &self.entry.runs {
            Some(runs) => Raisable::all(&runs.instance(&settings)?, liveness),
            None => Vec::new(),
        };
        if nodes == 1 {
            // Larger bounds of a single node show little.
            raisable.iter_mut().for_each(|bound| *bound = bound.fixed());
        }
        let unit = if self.entry.runs.is_some() { "nodes" } else { "size" };
        let flags = format!("--{unit} {nodes}{}", if liveness { " --liveness" } else { "" });
        let usual = self.entry.card.nodes;
        let growth = GROWTH_BY_NODE.powi(nodes as i32 - usual as i32);
        let size = growth * if liveness { GROWTH_BY_LIVENESS } else { 1.0 };
        let options = CheckOptions { settings, liveness, ..check.clone() };
        let is_declared = nodes == usual && !liveness;
        self.add(Start { options, flags, raisable, is_declared }, size);
        Ok(())
    }

    fn add(&mut self, start: Start, size: f64) {
        self.lattice.add(Branch { most: start.raisable.iter().map(|b| b.most).collect(), size });
        self.starts.push(start);
    }

    fn run(mut self, watch: Watch<'_, DeepeningProgress>) -> Result<Deepened, String> {
        let Watch { stop, progress } = watch;
        while (self.explored.is_empty() || !self.is_over(stop.load(Ordering::Relaxed)))
            && let Some((point, slice)) = self.next()
        {
            let (mut options, flags) = self.options(&point);
            options.time = Some(slice);
            let (finished, began) = (self.finished(), self.began);
            let mut report = |current| {
                let (bounds, elapsed) = (flags.clone(), began.elapsed());
                progress(DeepeningProgress { finished, bounds, current, elapsed });
            };
            let report = match self.entry.check(&options, Watch { stop, progress: &mut report }) {
                Ok(report) => report,
                Err(why) if self.explored.is_empty() => return Err(why),
                Err(_) => {
                    // The protocol does not accept a parameter of this value.
                    self.lattice.exclude(point);
                    continue;
                }
            };
            let Report { verdict, distinct, depth, seconds, .. } = report;
            let is_unknown = verdict == Verdict::Unknown;
            let is_undecided = is_unknown && options.liveness && seconds < slice.as_secs_f64();
            let is_finished = !is_unknown || is_undecided;
            self.explored.retain(|earlier| earlier.bounds != flags);
            let bounds = flags;
            let explored = Explored { bounds, verdict, is_finished, distinct, depth, seconds };
            self.explored.push(explored);
            if verdict == Verdict::Violated {
                return Ok(self.violated(report));
            }
            match is_undecided {
                true => self.lattice.exclude(point.clone()),
                false => self.lattice.record(point.clone(), distinct, is_finished),
            }
            self.keep(point.branch, report);
        }
        Ok(self.conclude(stop.load(Ordering::Relaxed)))
    }

    fn is_over(&self, is_interrupted: bool) -> bool {
        is_interrupted || self.limit.is_some_and(|limit| self.began.elapsed() >= limit)
    }

    fn finished(&self) -> usize {
        self.explored.iter().filter(|explored| explored.verdict == Verdict::Holds).count()
    }

    /// Returns the options and the flags of an exploration.
    fn options(&self, point: &Point) -> (CheckOptions, String) {
        let start = &self.starts[point.branch];
        let (mut options, mut flags) = (start.options.clone(), start.flags.clone());
        for (bound, &times) in start.raisable.iter().zip(&point.raised) {
            if times > 0 {
                flags.push(' ');
                flags.push_str(&bound.raise(times, &mut options));
            }
        }
        (options, flags)
    }

    /// Returns the next bounds to explore, and how long that may take before others are tried.
    fn next(&mut self) -> Option<(Point, Duration)> {
        let (elapsed, limit) = (self.began.elapsed(), self.limit.unwrap_or(Duration::MAX));
        let left = limit.saturating_sub(elapsed);
        if self.has_second_try && elapsed >= limit / SECOND_START {
            self.has_second_try = false;
            return Some((self.lattice.start(), (limit / SECOND_SLICE).min(left)));
        }
        let (point, expected) = self.lattice.next()?;
        let seconds = self.explored.iter().map(|explored| explored.seconds).sum::<f64>();
        let states = self.explored.iter().map(|explored| explored.distinct).sum::<u64>();
        let patience = PATIENCE * expected * seconds / states.max(1) as f64;
        let patience = Duration::try_from_secs_f64(patience).unwrap_or(Duration::MAX);
        Some((point, patience.max(limit / SLICE).min(left)))
    }

    /// Keeps the report of the declared bounds, and the marks of all explorations.
    fn keep(&mut self, branch: usize, mut report: Report) {
        let Some(declared) = &mut self.declared else {
            if report.verdict != Verdict::Holds {
                self.has_second_try = true;
                self.add_quick();
            }
            return self.declared = Some(report);
        };
        for (mark, other) in declared.marks.iter_mut().zip(&mut report.marks) {
            mark.reached |= other.reached;
            other.reached = mark.reached;
        }
        if declared.verdict != Verdict::Holds && self.starts[branch].is_declared {
            *declared = report;
        }
    }

    /// Adds the protocol's quick bounds, if they differ, because its usual ones take long.
    fn add_quick(&mut self) {
        let options = &self.starts[0].options;
        let settings = Settings { nodes: None, ..options.settings.clone() };
        let Some(runs) = &self.entry.runs else { return };
        let quick = runs.quick_instance(&settings);
        let (Ok(instance), Ok(usual)) = (quick, runs.instance(&options.settings)) else { return };
        let extent = |of: &Instance| (of.subject.nodes(), of.bounds.clone(), of.parameters.clone());
        if extent(&instance) == extent(&usual) {
            return;
        }
        let options = CheckOptions { quick: true, settings, ..options.clone() };
        let raisable = Raisable::all(&instance, false);
        let flags = "--quick".to_string();
        self.add(Start { options, flags, raisable, is_declared: true }, 1.0 / GROWTH_BY_NODE);
    }

    fn violated(self, mut report: Report) -> Deepened {
        if let [_, .., last] = &self.explored[..] {
            report.headline.push_str(&format!(", found with {}", last.bounds));
        }
        Deepened { report, explored: self.explored }
    }

    fn conclude(self, is_interrupted: bool) -> Deepened {
        let name = self.entry.card.name;
        let finished = self.finished();
        let mut report = self.declared.expect("At least one exploration has begun.");
        let rest = match self.explored.last().filter(|last| !last.is_finished) {
            Some(last) => format!("; the next was not finished: {}", last.bounds),
            None if finished == self.explored.len() && self.lattice.next().is_none() => {
                "; there are no larger ones".to_string()
            }
            None => String::new(),
        };
        let extent = match finished {
            1 => "its own bounds".to_string(),
            _ => format!("the {finished} finished bounds below"),
        };
        report.headline = match report.verdict {
            Verdict::Holds => format!("holds within {extent}{rest}"),
            _ => {
                let why = if is_interrupted { "the interruption" } else { "the time limit" };
                let why = format!("{name}'s own bounds were not finished before {why}");
                let headline = format!("unknown: {why}");
                report.reason = Some(why);
                headline
            }
        };
        report.subject = name.to_string();
        Deepened { report, explored: self.explored }
    }
}

impl Display for Deepened {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Deepened { report, explored } = self;
        if report.verdict == Verdict::Violated {
            return write!(f, "{report}");
        }
        writeln!(f, "{}: {}", report.subject, report.headline)?;
        let mut table = Table::indented([
            Column::right("states", 11),
            Column::right("depth", 6),
            Column::right("seconds", 8),
            Column::left("bounds", 0),
        ]);
        for Explored { bounds, verdict, is_finished, distinct, depth, seconds } in explored {
            let rest = match (is_finished, verdict) {
                (false, _) => " (not finished)",
                (true, Verdict::Unknown) => " (undecided within these bounds)",
                (true, _) => "",
            };
            table.push([distinct, depth, &format!("{seconds:.1}"), &format!("{bounds}{rest}")]);
        }
        write!(f, "{table}")?;
        report.write_marks(f)
    }
}
