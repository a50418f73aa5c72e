//! Counts the calls between services in a range with more spans than a reader can hold.
//!
//! A collector cannot count calls by itself as spans arrive: a parent may be at any collector, and
//! so may a repeat. So the reader sweeps the range from its end, and makes a [`Mapping`] of one
//! *window* of starts at a time. It splits a window that has too many spans.
//!
//! A trace is counted whole, once a window has passed without it. If it appears again, it is
//! *scattered*. The reader then repeats the sweep, and holds the scattered traces to the end.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;

use crate::fan_out::Answers;
use crate::id::TraceId;
use crate::limits::{MAX_COUNTED_TRACES, MAX_OUTLINES, MAX_WINDOWS};
use crate::mapping::Mapping;
use crate::overview::ServiceMap;
use crate::question::{Outline, Question};

/// The number of calls from the first service to the second.
pub type Calls = BTreeMap<(Arc<str>, Arc<str>), usize>;

/// The reason why calls are not counted. A count is never partial.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Uncounted {
    /// A collector has not answered, for this reason.
    Silence(String),
    /// The range has too many spans, or too many of them start at one time or in long traces.
    TooManySpans,
}

/// A count of calls that is under way.
#[derive(Debug)]
pub struct Dependencies {
    /// The outlines of all collectors above which a window is split, although none has cut them.
    max_outlines: usize,
    window: (u64, u64),
    mapping: Mapping,
    /// The windows that follow, the next one last.
    pending: Vec<(u64, u64)>,
    /// The windows that it has begun, in all sweeps.
    attempts: usize,
    sweep: Sweep,
    scattered: BTreeSet<TraceId>,
    warnings: BTreeSet<String>,
    outcome: Option<Result<(), Uncounted>>,
}

#[derive(Debug, Default)]
struct Sweep {
    /// The windows that it has read, the newest first.
    windows: Vec<(u64, u64)>,
    /// The spans of the traces that it has not counted yet.
    held: Vec<Outline>,
    /// The digests of those that it has counted. A collision only causes another sweep.
    counted: BTreeSet<u64>,
    calls: Calls,
    /// Whether it has counted a trace too early.
    is_void: bool,
}

impl Dependencies {
    /// Begins the count for a range of starts.
    pub fn new(starts: (u64, u64)) -> Dependencies {
        Dependencies::with_windows_of(starts, usize::MAX)
    }

    /// Begins a count whose windows have at most this many outlines. Tests choose a small number.
    pub fn with_windows_of(starts: (u64, u64), max_outlines: usize) -> Dependencies {
        Dependencies {
            max_outlines,
            window: starts,
            mapping: Mapping::new(starts),
            pending: Vec::new(),
            attempts: 1,
            sweep: Sweep::default(),
            scattered: BTreeSet::new(),
            warnings: BTreeSet::new(),
            outcome: None,
        }
    }

    /// Returns the next question for all collectors, unless the count has ended.
    pub fn question(&self) -> Option<Question> {
        if self.outcome.is_some() { None } else { self.mapping.question() }
    }

    /// Takes the answers to that question.
    ///
    /// # Panics
    /// There is no question.
    pub fn receive(&mut self, mut all: Answers) {
        assert!(self.outcome.is_none(), "Answers follow a question.");
        if let Some(why) = all.failures.pop() {
            self.outcome = Some(Err(Uncounted::Silence(why)));
            return;
        }
        let found: usize = all.answers.iter().map(|answer| answer.outlines.len()).sum();
        let is_too_large = self.mapping.outlines().is_empty() && found > self.max_outlines;
        self.mapping.receive(all);
        let result = if self.mapping.shortfall().is_some() || is_too_large {
            self.split_window()
        } else if self.mapping.question().is_none() {
            self.end_window()
        } else {
            return;
        };
        if let Err(why) = result.and_then(|()| self.begin_window()) {
            self.outcome = Some(Err(why));
        }
    }

    /// Returns whether a collector gets that question. One that has just joined waits for the next
    /// window.
    pub fn asks(&self, name: &str) -> bool {
        self.mapping.asks(name)
    }

    /// Returns the calls, and the warnings about damage and parts.
    ///
    /// # Errors
    /// Fails if the calls would be incomplete.
    ///
    /// # Panics
    /// It has a further question.
    pub fn finish(self) -> Result<(Calls, Vec<String>), Uncounted> {
        self.outcome.expect("A count ends after its last question.")?;
        Ok((self.sweep.calls, Vec::from_iter(self.warnings)))
    }

    /// Splits the window below three quarters of the spans that have been found. Those are the last
    /// that have arrived, so the newer half usually fits.
    fn split_window(&mut self) -> Result<(), Uncounted> {
        let (first, last) = self.window;
        let mut starts = Vec::from_iter(self.mapping.outlines().iter().map(|it| it.start));
        if first >= last || starts.is_empty() {
            return Err(Uncounted::TooManySpans);
        }
        let quarter = starts.len() / 4;
        let middle = (*starts.select_nth_unstable(quarter).1).clamp(first + 1, last);
        self.pending.extend([(first, middle - 1), (middle, last)]);
        Ok(())
    }

    fn end_window(&mut self) -> Result<(), Uncounted> {
        let mapping = mem::replace(&mut self.mapping, Mapping::new(self.window));
        let (mut outlines, warnings) = mapping.into_outlines();
        self.warnings.extend(warnings);
        self.sweep.windows.push(self.window);
        // A span that was joined from parts belongs to the window of its start.
        outlines.retain(|it| (self.window.0..=self.window.1).contains(&it.start));
        let present = BTreeSet::from_iter(outlines.iter().map(|it| it.trace));
        for trace in &present {
            if self.sweep.counted.contains(&digest(*trace)) {
                self.sweep.is_void |= self.scattered.insert(*trace);
            }
        }
        let may_go_on =
            |it: &Outline| present.contains(&it.trace) || self.scattered.contains(&it.trace);
        let (held, ended): (Vec<_>, _) = self.sweep.held.drain(..).partition(may_go_on);
        self.sweep.counted.extend(ended.iter().map(|it| digest(it.trace)));
        self.sweep.count(ended);
        if held.len() > MAX_OUTLINES || self.sweep.counted.len() > MAX_COUNTED_TRACES {
            return Err(Uncounted::TooManySpans);
        }
        self.sweep.held = outlines;
        self.sweep.held.extend(held);
        Ok(())
    }

    /// Begins the next window or the next sweep, or else ends the count.
    fn begin_window(&mut self) -> Result<(), Uncounted> {
        if self.pending.is_empty() && self.sweep.is_void {
            self.pending = mem::take(&mut self.sweep).windows;
            self.pending.reverse();
        }
        let Some(window) = self.pending.pop() else {
            let rest = mem::take(&mut self.sweep.held);
            self.sweep.count(rest);
            self.outcome = Some(Ok(()));
            return Ok(());
        };
        if self.attempts == MAX_WINDOWS {
            return Err(Uncounted::TooManySpans);
        }
        self.attempts += 1;
        self.window = window;
        self.mapping = Mapping::new(window);
        Ok(())
    }
}

impl Sweep {
    fn count(&mut self, outlines: Vec<Outline>) {
        for (services, traffic) in ServiceMap::of(outlines).calls {
            *self.calls.entry(services).or_default() += traffic.durations.len();
        }
    }
}

/// Returns 64 bits of an ID. The odd factor keeps IDs with equal halves apart.
fn digest(TraceId(id): TraceId) -> u64 {
    ((id >> 64) as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15).wrapping_add(id as u64)
}
