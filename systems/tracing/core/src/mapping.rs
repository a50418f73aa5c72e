//! The questions for a map of services, which counts the joined spans that start in its range.
//!
//! The first question finds the spans in it. A part may have any time, so the reader then
//! asks for the parts outside the range that belong to the traces inside it. Last, it fetches and
//! joins all reports with the ID of a part. If a limit cuts that short, the outlines of the other
//! reports still count.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::fan_out::Answers;
use crate::id::{SpanId, TraceId};
use crate::limits::MAX_OUTLINES;
use crate::otlp::{self, Span};
use crate::overview::ServiceMap;
use crate::question::{Answer, Outline, Outliner, Question};
use crate::trace::Trace;

const CUT: &str = "The map has only the newest 200,000 spans of each collector.";
const UNJOINED: &str = "Too many of Zipkin's spans have parts to join them all, so a span may \
    lack a late error or count twice. Narrow the time range.";

/// A map that is being filled.
#[derive(Debug)]
pub struct Mapping {
    starts: (u64, u64),
    phase: Phase,
    outlines: Vec<Outline>,
    /// The answers to the last question, with the failures and the damage of all earlier ones.
    latest: Option<Answers>,
    /// Whether a collector has left out spans in the range.
    is_cut: bool,
    /// Whether a limit has left parts unjoined.
    has_unjoined: bool,
}

#[derive(Debug)]
enum Phase {
    Calls,
    PartsOutside(BTreeSet<TraceId>),
    Reports(BTreeSet<(TraceId, SpanId)>),
    Finished,
}

impl Mapping {
    /// Begins the map of a range of starts.
    pub fn new(starts: (u64, u64)) -> Mapping {
        Mapping {
            starts,
            phase: Phase::Calls,
            outlines: Vec::new(),
            latest: None,
            is_cut: false,
            has_unjoined: false,
        }
    }

    /// Returns the next question, unless the map is finished.
    pub fn question(&self) -> Option<Question> {
        match &self.phase {
            Phase::Calls => Some(Question::Calls(self.starts)),
            Phase::PartsOutside(all) => Some(Question::PartsOutside(self.starts, all.clone())),
            Phase::Reports(ids) => Some(Question::Reports(self.starts, ids.clone())),
            Phase::Finished => None,
        }
    }

    /// Returns whether a collector gets that question. A silent one would delay each further one.
    pub fn asks(&self, name: &str) -> bool {
        self.latest.as_ref().is_none_or(|latest| latest.names.iter().any(|it| it == name))
    }

    /// Takes the answers to that question.
    ///
    /// # Panics
    /// There is no question, or a collector has answered that was not asked.
    pub fn receive(&mut self, mut all: Answers) {
        if let Some(earlier) = &self.latest {
            all.keep_warnings_of(earlier);
        }
        let mut is_cut = false;
        let mut outlines = Vec::new();
        for answer in &mut all.answers {
            is_cut |= core::mem::take(&mut answer.is_cut);
            outlines.append(&mut answer.outlines);
        }
        self.phase = match core::mem::replace(&mut self.phase, Phase::Finished) {
            Phase::Calls => {
                self.is_cut = is_cut;
                self.outlines = outlines;
                if all.answers.iter().any(|it| it.next.is_some()) && !self.outlines.is_empty() {
                    let traces = self.outlines.iter().map(|outline| outline.trace).collect();
                    Phase::PartsOutside(self.truncate(traces))
                } else {
                    self.begin_join(&[])
                }
            }
            Phase::PartsOutside(_) => {
                self.has_unjoined |= is_cut;
                self.begin_join(&outlines)
            }
            Phase::Reports(ids) => {
                self.has_unjoined |= is_cut;
                self.join(&ids, &all.answers);
                Phase::Finished
            }
            Phase::Finished => panic!("Answers follow a question."),
        };
        self.latest = Some(all);
    }

    /// Returns why the first silent collector has not answered, if there is one.
    pub fn failure(&self) -> Option<&str> {
        self.latest.as_ref()?.failures.first().map(String::as_str)
    }

    /// Returns why the map lacks spans of its range, if a limit has left some out.
    pub fn shortfall(&self) -> Option<&'static str> {
        self.is_cut.then_some(CUT)
    }

    /// Returns the map, and the reasons why it may be incomplete.
    pub fn finish(self) -> (ServiceMap, Vec<String>) {
        let starts = self.starts;
        let (outlines, warnings) = self.into_outlines();
        (ServiceMap::within(outlines, starts), warnings)
    }

    /// Returns the outlines so far. Those of joined spans may start outside the range.
    pub(crate) fn outlines(&self) -> &[Outline] {
        &self.outlines
    }

    /// Returns all outlines, and the reasons why they may be incomplete.
    pub(crate) fn into_outlines(self) -> (Vec<Outline>, Vec<String>) {
        let mut warnings = self.latest.unwrap_or_default().warnings(CUT);
        warnings.extend(self.is_cut.then(|| CUT.into()));
        warnings.extend(self.has_unjoined.then(|| UNJOINED.into()));
        (self.outlines, warnings)
    }

    /// Returns the phase that fetches the spans of the parts in the range, and of these others.
    fn begin_join(&mut self, outside: &[Outline]) -> Phase {
        let parts = self.outlines.iter().chain(outside).filter(|it| it.marks.is_part);
        let ids = BTreeSet::from_iter(parts.map(|part| (part.trace, span_of(part))));
        if ids.is_empty() { Phase::Finished } else { Phase::Reports(self.truncate(ids)) }
    }

    /// Returns as many items as a question may have.
    fn truncate<T: Ord>(&mut self, items: BTreeSet<T>) -> BTreeSet<T> {
        self.has_unjoined |= items.len() > MAX_OUTLINES;
        items.into_iter().take(MAX_OUTLINES).collect()
    }

    /// Replaces the outlines of the reports in these answers by those of their joined spans.
    fn join(&mut self, ids: &BTreeSet<(TraceId, SpanId)>, answers: &[Answer]) {
        let exports = answers.iter().map(|answer| &answer.bytes[..]);
        let reports = exports.clone().flat_map(otlp::spans).map(|(_, bytes)| Span::of(bytes));
        let fetched =
            BTreeSet::from_iter(reports.map(|it| (it.trace, it.id, it.start, it.duration())));
        self.outlines
            .retain(|it| !fetched.contains(&(it.trace, span_of(it), it.start, it.duration)));
        let mut traces = Vec::from_iter(ids.iter().map(|(trace, _)| *trace));
        traces.dedup();
        let mut outliner = Outliner::default();
        for (_, export) in otlp::split(&traces, exports) {
            let Trace { nodes, resources } = Trace::assemble(&[&export], false, None);
            for node in nodes {
                let message = node.message();
                let span = Span { parent: node.reported_parent(), ..Span::of(&message) };
                self.outlines.push(outliner.outline(resources[node.resource].service, &span));
                self.outlines.extend(outliner.outline_callee(&span));
            }
        }
    }
}

/// Returns the ID of the span from which an outline comes. That of a callee has it as its parent.
fn span_of(outline: &Outline) -> SpanId {
    if outline.id == SpanId(0) { outline.parent } else { outline.id }
}
