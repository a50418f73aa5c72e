//! One page of a search: the matching traces with the highest ranks, each on exactly one page.
//!
//! Spans arrive when they end, and at any collector, so no collector knows a trace's [`Rank`]. A
//! round therefore asks twice. Each collector names the highest ranks that traces may have. Then
//! all look for the anchors of those traces. A candidate counts only if it is the true rank, so the
//! last step of a long job does not lift that job above newer traces. An anchor that arrives
//! between the two questions gives its trace a rank that nobody has named, which counts as well.
//!
//! If a candidate's trace has [parts](crate::filter) of spans, the round asks a third time, for the
//! whole trace, and joins them. A trace can only have a rank that a collector names, so the first
//! question also gathers the [amendments](crate::amendments). For the same reason, a finished span
//! that was reported without a parent ranks as a root, even if a part names one.
//!
//! A collector may have too many amendments to list. A later part then stands in for its span, and
//! gives the trace its own time as the rank. The page warns if that has moved one of its traces.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Mutant;
use crate::amendments::Amendments;
use crate::filter::Filter;
use crate::id::{SpanId, TraceId};
use crate::limits::MAX_RESULTS;
use crate::otlp::{self, Span};
use crate::question::{Answer, Question, Rank, anchor_key, is_surely_whole};
use crate::trace::{Node, Trace};

/// The rounds after which a page ends early. They examine at least 10,000 candidates.
const MAX_ROUNDS: usize = 16;

/// The factor by which the candidates grow from one round to the next.
const GROWTH: usize = 4;

/// The times that a page asks again for traces that were too large to arrive together. Each may
/// add two answers of 64 MiB from a collector.
const MAX_SPLITS: usize = 8;

const UNORDERED: &str = "Too many spans have arrived out of order, so newer traces may be \
    missing. Narrow the search by service or name.";
const MISPLACED: &str = "Some traces may be on the wrong page, because they are paged by the time \
    of a late part. A collector has too many parts to examine.";
const SKIPS_EARLY_PARTS: &str = "A collector has too many parts of Zipkin's spans to examine, so \
    the search misses what only a part has that is dated more than an hour before its range.";

/// The [`anchor_key`] of a span.
type Anchor = (bool, u64);

/// A page that is being filled.
///
/// Invariant: `traces` has every matching trace from the page's first rank down to `next`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Page {
    filter: Filter,
    limit: usize,
    /// The rank below which the page begins.
    below: Rank,
    traces: Vec<TraceId>,
    next: Option<Rank>,
    /// The number of candidates in the next round.
    batch: usize,
    rounds_left: usize,
    /// The candidates that wait for their anchors, the highest first.
    candidates: Vec<Rank>,
    /// The rank down to which they are complete, unless there are no others.
    horizon: Option<Rank>,
    /// The least [`anchor_key`] so far of each of their traces.
    anchors: BTreeMap<TraceId, Anchor>,
    /// Those traces that wait for all their spans, in groups. The last group is asked for next.
    unjoined: Vec<Vec<TraceId>>,
    splits_left: usize,
    ranking: Ranking,
    flaws: Flaws,
    mutant: Option<Mutant>,
}

/// How a trace ranks whose spans have parts.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Ranking {
    /// The collectors have yet to list their amendments.
    Undecided,
    /// It ranks as if its spans had been reported whole.
    Exact(Amendments),
    /// It ranks by the reports that collectors nominate without amendments.
    ByNominee,
}

/// The limits that a page has reached.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Flaws {
    /// Whether a collector has left out candidates.
    is_unordered: bool,
    /// Whether a collector has too many amendments to list them.
    has_too_many_parts: bool,
    /// The traces that rank by another time than their anchor's.
    misplaced: BTreeSet<TraceId>,
    /// The traces that were judged by only some of their spans.
    too_large: BTreeSet<TraceId>,
}

impl Page {
    /// Begins a page of at most `limit` traces below a rank.
    pub fn new(filter: Filter, below: Rank, limit: usize) -> Page {
        let ranking = if filter.depends_on_parts() {
            Ranking::Undecided
        } else {
            Ranking::Exact(Amendments::default())
        };
        Page {
            filter,
            limit,
            below,
            traces: Vec::new(),
            next: Some(below),
            batch: limit.saturating_mul(2).clamp(1, MAX_RESULTS),
            rounds_left: MAX_ROUNDS,
            candidates: Vec::new(),
            horizon: None,
            anchors: BTreeMap::new(),
            unjoined: Vec::new(),
            splits_left: MAX_SPLITS,
            ranking,
            flaws: Flaws::default(),
            mutant: None,
        }
    }

    pub(crate) fn with_mutant(self, mutant: Option<Mutant>) -> Page {
        Page { mutant, ..self }
    }

    /// Returns the next question for all collectors, unless the page is finished.
    pub fn question(&self) -> Option<Question> {
        if let Some(traces) = self.unjoined.last() {
            return Some(Question::Traces(traces.clone()));
        }
        if !self.candidates.is_empty() {
            let traces = self.candidates.iter().map(|rank| rank.trace);
            return Some(Question::Anchors(self.filter.clone(), traces.collect()));
        }
        if self.rounds_left == 0 {
            return None;
        }
        let filter = self.filter.clone();
        let below = self.next?;
        Some(match &self.ranking {
            Ranking::Undecided => Question::CandidatesAndAmendments(filter, below, self.batch),
            Ranking::Exact(amendments) if !amendments.is_empty() => {
                Question::AmendedCandidates(filter, below, self.batch, amendments.clone())
            }
            _ => Question::Candidates(filter, below, self.batch),
        })
    }

    /// Takes the answers to that question.
    pub fn receive(&mut self, answers: &[Answer]) {
        if self.ranking == Ranking::Undecided {
            self.merge_amendments(answers);
            if matches!(&self.ranking, Ranking::Exact(amendments) if !amendments.is_empty()) {
                // These candidates were chosen without the amendments.
                return;
            }
        }
        if self.candidates.is_empty() {
            self.merge_candidates(answers);
            return;
        }
        match self.unjoined.pop() {
            None => self.merge_anchors(answers),
            Some(traces) => self.join_parts(&traces, answers),
        }
        if self.unjoined.is_empty() {
            self.confirm_candidates();
        }
    }

    /// Returns the traces, and the rank below which the search continues if it has not ended.
    pub fn finish(self) -> (Vec<TraceId>, Option<Rank>) {
        (self.traces, self.next)
    }

    /// Returns a warning for each limit that it has reached.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let Flaws { is_unordered, has_too_many_parts, misplaced, too_large } = &self.flaws;
        let mut warnings = Vec::new();
        if *is_unordered {
            warnings.push(UNORDERED.into());
        }
        if self.traces.iter().any(|trace| misplaced.contains(trace)) {
            warnings.push(MISPLACED.into());
        }
        if *has_too_many_parts && self.filter.earliest_part() > 0 {
            warnings.push(SKIPS_EARLY_PARTS.into());
        }
        if let Some(trace) = too_large.first() {
            let others = match too_large.len() - 1 {
                0 => String::new(),
                count => format!(" The same holds for {count} more."),
            };
            warnings.push(format!(
                "The trace {trace} has too many spans to join their parts in this search, so it \
                may be missing or wrongly listed.{others}"
            ));
        }
        warnings
    }

    fn merge_amendments(&mut self, answers: &[Answer]) {
        let mut all = Amendments::default();
        let mut is_complete = true;
        for answer in answers {
            match postcard::from_bytes(&answer.bytes) {
                Ok(Some(own)) => all.append(own),
                Ok(None) | Err(_) => {
                    self.flaws.has_too_many_parts = true;
                    is_complete = false;
                }
            }
        }
        self.ranking = if is_complete { Ranking::Exact(all) } else { Ranking::ByNominee };
    }

    fn merge_candidates(&mut self, answers: &[Answer]) {
        self.flaws.is_unordered |= answers.iter().any(|answer| answer.is_cut);
        self.horizon = answers.iter().filter_map(|answer| answer.next).map(Rank::unpack).max();
        let matches = answers.iter().flat_map(|answer| &answer.matches);
        let ranks = BTreeSet::from_iter(matches.map(|it| Rank::new(it.start, it.trace)));
        self.candidates = ranks.into_iter().rev().filter(|it| Some(*it) >= self.horizon).collect();
        if self.candidates.len() > self.batch {
            self.candidates.truncate(self.batch);
            self.horizon = self.candidates.last().copied();
        }
        if self.candidates.is_empty() {
            self.next = self.horizon;
        }
        let has_spent_scan =
            |it: &Answer| it.is_cut || it.next.is_some() && it.matches.len() < self.batch;
        self.rounds_left = self.rounds_left.saturating_sub(1);
        if answers.iter().any(has_spent_scan) {
            self.rounds_left = 0;
        }
        self.batch = (self.batch * GROWTH).min(MAX_RESULTS);
    }

    fn merge_anchors(&mut self, answers: &[Answer]) {
        let parts = answers.iter().flat_map(|answer| &answer.matches);
        let mut unjoined = BTreeSet::from_iter(parts.map(|part| part.trace));
        for span in answers.iter().flat_map(|answer| &answer.outlines) {
            if span.marks.is_part {
                unjoined.insert(span.trace);
            } else {
                self.add_anchor(span.trace, anchor_key(span.parent, span.start));
            }
        }
        if !unjoined.is_empty() {
            self.unjoined.push(unjoined.into_iter().collect());
        }
    }

    /// Finds the anchors of traces in their spans. Those that a limit may have cut are asked for
    /// again in smaller groups, so that a rank does not depend on the other candidates.
    fn join_parts(&mut self, traces: &[TraceId], answers: &[Answer]) {
        let is_cut = answers.iter().any(|answer| answer.is_cut);
        let may_split = traces.len() > 1 && self.splits_left > 0;
        let mut large = Vec::new();
        for (trace, export) in otlp::split(traces, answers.iter().map(|it| &it.bytes[..])) {
            let is_whole = !is_cut || is_surely_whole(&export, traces.len());
            if !is_whole && may_split {
                large.push(trace);
                continue;
            }
            let anchor = self.find_anchor(trace, &Trace::assemble(&[&export], false, None));
            if is_whole {
                self.anchors.remove(&trace);
            } else {
                // A cut answer cannot rule out the anchor that a collector has named.
                self.flaws.too_large.insert(trace);
            }
            if let Some(anchor) = anchor {
                self.add_anchor(trace, anchor);
            }
        }
        if !large.is_empty() {
            self.splits_left -= 1;
            self.unjoined.extend(large.chunks(large.len().div_ceil(2)).map(Vec::from));
        }
    }

    /// Returns the anchor of a joined trace, if it matches.
    fn find_anchor(&mut self, id: TraceId, trace: &Trace) -> Option<Anchor> {
        let nodes = self.filter.confirm(trace);
        let exact = nodes.iter().map(|node| key_of(node)).min()?;
        if self.ranking != Ranking::ByNominee {
            return Some(exact);
        }
        // Of the finished spans, only this one is sure to be a candidate. It stands for all that
        // match, also if a part has changed it so that it does not match itself.
        let finished = self.anchors.get(&id).copied();
        let keys = nodes.iter().filter_map(|node| {
            let nominee = self.filter.find_nominee(trace, node)?;
            Some(match finished {
                Some(key) if !nominee.marks.is_part => key,
                _ => anchor_key(SpanId::of(node.span.parent), nominee.start),
            })
        });
        let nominated = keys.min()?;
        if nominated.1 != exact.1 {
            self.flaws.misplaced.insert(id);
        }
        Some(nominated)
    }

    fn add_anchor(&mut self, trace: TraceId, key: Anchor) {
        let least = self.anchors.entry(trace).or_insert(key);
        *least = key.min(*least);
    }

    fn confirm_candidates(&mut self) {
        let anchors = core::mem::take(&mut self.anchors).into_iter();
        let ranks = BTreeSet::from_iter(anchors.map(|(trace, (_, start))| Rank::new(start, trace)));
        let mut candidates = BTreeSet::from_iter(core::mem::take(&mut self.candidates));
        if self.mutant != Some(Mutant::DropsMovedTrace) {
            let is_covered = |rank: &&Rank| **rank < self.below && Some(**rank) >= self.horizon;
            candidates.extend(ranks.iter().filter(is_covered));
        }
        let listed = BTreeSet::from_iter(self.traces.iter().copied());
        for candidate in candidates.into_iter().rev() {
            if ranks.contains(&candidate) && !listed.contains(&candidate.trace) {
                if self.traces.len() == self.limit {
                    self.rounds_left = 0;
                    return;
                }
                self.traces.push(candidate.trace);
            }
            self.next = self.next.min(Some(candidate));
        }
        self.next = self.horizon;
    }
}

/// Returns the [`anchor_key`] of a joined span.
fn key_of(node: &Node) -> Anchor {
    let first = Span::of(node.span.bytes);
    let parent = if first.marks.is_part { node.reported_parent() } else { first.parent };
    anchor_key(SpanId::of(parent), first.start)
}
