//! Combines the answers of collectors into the results of a search, and into the map of services.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::id::{SpanId, TraceId};
use crate::otlp::UNKNOWN_SERVICE;
use crate::parts;
use crate::question::{Answer, Outline, Position};
use crate::trace::find_parent;

/// One result of a search. Its times are those that the hosts have reported.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Found {
    /// The earliest span without a parent, which names the trace.
    pub root: Outline,
    /// The nanoseconds from the start of the root to the last end of a span without a parent.
    pub duration: u64,
    /// The number of spans.
    pub spans: usize,
    /// The number of spans whose status is an error.
    pub errors: usize,
    /// The number of spans of each service.
    pub services: BTreeMap<Arc<str>, usize>,
}

/// The services, and the calls between them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ServiceMap {
    /// The spans of each service.
    pub services: BTreeMap<Arc<str>, Traffic>,
    /// The spans of the second service whose parents belong to the first.
    pub calls: BTreeMap<(Arc<str>, Arc<str>), Traffic>,
    /// The calls to each service that has no spans, such as a database, as its callers see them.
    pub inferred: BTreeMap<Arc<str>, Traffic>,
}

/// Some spans.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Traffic {
    /// Their nanoseconds, in ascending order.
    pub durations: Vec<u64>,
    /// The number of those whose status is an error.
    pub errors: usize,
}

/// Merges `limit` traces from matches in the order of arrival. A [`Page`](crate::search::Page) has
/// the newest traces instead.
///
/// It moves the position of each collector past the matches that it has used, or to `None` if
/// the collector has no more.
pub fn choose(
    answers: &[Answer],
    positions: &mut [Option<Position>],
    limit: usize,
) -> Vec<TraceId> {
    let (mut chosen, mut used) = (BTreeSet::new(), alloc::vec![0; answers.len()]);
    loop {
        let heads = answers.iter().zip(&used).map(|(answer, used)| answer.matches.get(*used));
        let heads = heads.enumerate().filter_map(|(at, head)| Some((at, head?)));
        let Some((at, head)) = heads.max_by_key(|(_, head)| head.start) else { break };
        if chosen.len() == limit && !chosen.contains(&head.trace) {
            break;
        }
        chosen.insert(head.trace);
        (used[at], positions[at]) = (used[at] + 1, Some(head.position));
    }
    for ((answer, used), position) in answers.iter().zip(used).zip(positions) {
        if used == answer.matches.len() {
            *position = answer.next;
        }
    }
    chosen.into_iter().collect()
}

/// Returns a result for each trace, the latest start first.
pub fn summarize(outlines: Vec<Outline>) -> Vec<Found> {
    let outlines = distinct(outlines);
    let mut results = Vec::from_iter(outlines.chunk_by(|a, b| a.trace == b.trace).map(|spans| {
        let is_orphan = |span: &Outline| parent_of(span, spans).is_none();
        let rank = |span: &&Outline| (span.parent != SpanId(0), !is_orphan(span), span.start);
        let root = spans.iter().min_by_key(rank).expect("A chunk is not empty.");
        let tops = spans.iter().filter(|span| is_orphan(span)).chain([root]);
        let end = tops.map(|span| span.start.saturating_add(span.duration)).max();
        let mut services = BTreeMap::new();
        spans.iter().for_each(|span| *services.entry(span.service.clone()).or_default() += 1);
        Found {
            root: root.clone(),
            duration: end.unwrap_or(root.start) - root.start,
            spans: spans.len(),
            errors: spans.iter().filter(|span| span.is_error).count(),
            services,
        }
    }));
    results.sort_by_key(|found| core::cmp::Reverse(found.root.start));
    results
}

impl ServiceMap {
    /// Returns the map of the answers to [`Question::Calls`](crate::question::Question::Calls).
    /// A [`Mapping`](crate::mapping::Mapping) also joins the parts that those answers lack.
    pub fn of(outlines: Vec<Outline>) -> ServiceMap {
        ServiceMap::within(outlines, (0, u64::MAX))
    }

    /// Returns the map of the joined spans that start in a range.
    pub(crate) fn within(outlines: Vec<Outline>, starts: (u64, u64)) -> ServiceMap {
        let mut map = ServiceMap::default();
        let mut outlines = distinct(outlines);
        outlines.retain(|it| (starts.0..=starts.1).contains(&it.start) && !is_stray_part(it));
        outlines.chunk_by(|a, b| a.trace == b.trace).for_each(|it| map.add_trace(it));
        map.inferred.retain(|name, _| !map.services.contains_key(name));
        let all = map.services.values_mut().chain(map.calls.values_mut());
        all.chain(map.inferred.values_mut()).for_each(|traffic| traffic.durations.sort_unstable());
        map
    }

    /// Adds the sorted outlines of a trace. A callee that a span only names counts unless a span
    /// of another service stands below that one.
    fn add_trace(&mut self, outlines: &[Outline]) {
        let (named, spans) = outlines.split_at(outlines.partition_point(|it| it.id == SpanId(0)));
        let parents = Vec::from_iter(spans.iter().map(|span| parent_of(span, spans)));
        let mut is_answered = alloc::vec![false; spans.len()];
        for (span, parent) in spans.iter().zip(&parents) {
            self.services.entry(span.service.clone()).or_default().add(span);
            let Some(parent) = parent.filter(|at| spans[*at].service != span.service) else {
                continue;
            };
            self.add_call(&spans[parent], span);
            // The walk ends at a marked span, so all of them together take linear time.
            let mut next = Some(parent);
            while let Some(at) = next.filter(|at| !is_answered[*at]) {
                is_answered[at] = true;
                next = parents[at];
            }
        }
        for callee in named {
            if let Some((at, _)) = find(callee.parent, spans)
                && !is_answered[at]
                && spans[at].service != callee.service
            {
                self.add_call(&spans[at], callee);
                self.inferred.entry(callee.service.clone()).or_default().add(callee);
            }
        }
    }

    fn add_call(&mut self, from: &Outline, to: &Outline) {
        self.calls.entry((from.service.clone(), to.service.clone())).or_default().add(to);
    }
}

impl Traffic {
    /// Returns the least duration that this many percent of the spans do not exceed.
    pub fn percentile(&self, percent: usize) -> u64 {
        let rank = (self.durations.len() * percent).div_ceil(100);
        self.durations.get(rank.saturating_sub(1)).copied().unwrap_or_default()
    }

    fn add(&mut self, span: &Outline) {
        self.durations.push(span.duration);
        self.errors += usize::from(span.is_error);
    }
}

fn distinct(mut outlines: Vec<Outline>) -> Vec<Outline> {
    parts::join_outlines(&mut outlines);
    outlines
}

/// Returns whether an outline only adds to a span that is missing.
fn is_stray_part(outline: &Outline) -> bool {
    let is_late_tag = outline.marks.is_untimed && outline.name.is_empty();
    outline.marks.is_part && (is_late_tag || outline.service.as_bytes() == UNKNOWN_SERVICE)
}

/// Returns the index of a span's parent among the sorted spans of its trace.
fn parent_of(span: &Outline, spans: &[Outline]) -> Option<usize> {
    let parents = [span.parent, span.marks.client_parent];
    parents.into_iter().find_map(|parent| find_parent(span.id, parent, |id| find(id, spans)))
}

/// Returns the index and the parent of the first span with an ID.
fn find(id: SpanId, spans: &[Outline]) -> Option<(usize, SpanId)> {
    let at = spans.partition_point(|it| it.id < id);
    spans.get(at).filter(|it| it.id == id).map(|it| (at, it.parent))
}
