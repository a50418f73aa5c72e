//! One page of a search: the matching traces with the highest ranks, each on exactly one page.
//!
//! Spans arrive when they end, and at any collector, so no collector knows a trace's [`Rank`]. A
//! round therefore asks twice. Each collector names the highest ranks that traces may have. Then
//! all look for the anchors of those traces. A candidate counts only if it is the true rank, so the
//! last step of a long job does not lift that job above newer traces. An anchor that arrives
//! between the two questions gives its trace a rank that nobody has named, which counts as well.
//!
//! If a candidate's trace has [parts](crate::filter) of spans, the round asks a third time, for the
//! whole trace, and joins them. A trace can only have a rank that a collector names. So a span that
//! matches only because of a late part ranks by the time of that part.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::Mutant;
use crate::filter::Filter;
use crate::id::{SpanId, TraceId};
use crate::limits::MAX_RESULTS;
use crate::otlp;
use crate::question::{Answer, Question, Rank, anchor_key};
use crate::trace::Trace;

/// The rounds after which a page ends early. They examine at least 10,000 candidates.
const MAX_ROUNDS: usize = 16;

/// The factor by which the candidates grow from one round to the next.
const GROWTH: usize = 4;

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
    anchors: BTreeMap<TraceId, (bool, u64)>,
    /// Those traces that wait for all their spans, so that their parts can be joined.
    unjoined: Vec<TraceId>,
    mutant: Option<Mutant>,
}

impl Page {
    /// Begins a page of at most `limit` traces below a rank.
    pub fn new(filter: Filter, below: Rank, limit: usize) -> Page {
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
            mutant: None,
        }
    }

    pub(crate) fn with_mutant(self, mutant: Option<Mutant>) -> Page {
        Page { mutant, ..self }
    }

    /// Returns the next question for all collectors, unless the page is finished.
    pub fn question(&self) -> Option<Question> {
        if !self.unjoined.is_empty() {
            return Some(Question::Traces(self.unjoined.clone()));
        }
        if !self.candidates.is_empty() {
            let traces = self.candidates.iter().map(|rank| rank.trace);
            return Some(Question::Anchors(self.filter.clone(), traces.collect()));
        }
        if self.rounds_left == 0 {
            return None;
        }
        Some(Question::Candidates(self.filter.clone(), self.next?, self.batch))
    }

    /// Takes the answers to that question.
    pub fn receive(&mut self, answers: &[Answer]) {
        if self.candidates.is_empty() {
            self.merge_candidates(answers);
            return;
        }
        if self.unjoined.is_empty() {
            self.merge_anchors(answers);
        } else {
            self.join_parts(answers);
        }
        if self.unjoined.is_empty() {
            self.confirm_candidates();
        }
    }

    /// Returns the traces, and the rank below which the search continues if it has not ended.
    pub fn finish(self) -> (Vec<TraceId>, Option<Rank>) {
        (self.traces, self.next)
    }

    fn merge_candidates(&mut self, answers: &[Answer]) {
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
        self.unjoined = unjoined.into_iter().collect();
    }

    fn join_parts(&mut self, answers: &[Answer]) {
        let traces = core::mem::take(&mut self.unjoined);
        let is_whole = answers.iter().all(|answer| !answer.is_cut);
        for (trace, export) in otlp::split(&traces, answers.iter().map(|it| &it.bytes[..])) {
            // Of the finished spans, only this one is sure to be a candidate. It stands for all
            // that match, also if a part has changed it so that it does not match itself.
            let finished = self.anchors.get(&trace).copied();
            // An answer that is cut may lack that span, and so cannot rule it out.
            if is_whole {
                self.anchors.remove(&trace);
            }
            for nominee in self.filter.confirm(&Trace::assemble(&[&export], false, None)) {
                let key = match finished {
                    Some(key) if !nominee.marks.is_part => key,
                    _ => anchor_key(SpanId::of(nominee.parent), nominee.start),
                };
                self.add_anchor(trace, key);
            }
        }
    }

    fn add_anchor(&mut self, trace: TraceId, key: (bool, u64)) {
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
