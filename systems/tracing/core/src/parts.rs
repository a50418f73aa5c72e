//! Joins the parts of a span that was reported more than once.
//!
//! Zipkin's tracers report a span early if it outlasts a timeout, and report tags that arrive after
//! its end. Such a part has the span's ID and no duration, and the collector
//! [marks](Marks) it. It may reach any collector at any time, so readers join the
//! parts. OTLP has no parts: two of its spans with one ID stay apart.
//!
//! Several spans may have the ID of a part: both halves of a shared span, or the halves of all
//! servers that a retried call has reached. The part joins the one that it resembles most.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::id::SpanId;
use crate::otlp::{Marks, Origin, Span, UNKNOWN_SERVICE};
use crate::question::Outline;
use crate::trace::Node;
use crate::wire::{Content, fields, last};

/// The numbers of fields in OTLP's message `Span`.
const PARENT: u32 = 4;
const NAME: u32 = 5;
const KIND: u32 = 6;
const START: u32 = 7;
const END: u32 = 8;
const ATTRIBUTES: u32 = 9;
const EVENTS: u32 = 11;
const LINKS: u32 = 13;
const STATUS: u32 = 15;

/// The spans with one ID among which a part chooses. A call has few, and the limit keeps the time
/// linear if a broken tracer gives all spans one ID.
const MAX_SPANS_PER_ID: usize = 32;

/// The fields that decide whether two reports in one trace describe one span.
#[derive(Clone, Copy)]
struct Report<'a> {
    id: SpanId,
    parent: SpanId,
    service: &'a [u8],
    name: &'a [u8],
    start: u64,
    marks: Marks,
    /// Its kind, or 0 if that is unknown, as in an outline.
    kind: u64,
    /// The index of its resource, which has the address of its host. An outline has none.
    resource: Option<usize>,
}

/// The indexes of a part, and of the first report of its span.
struct Join {
    part: usize,
    whole: usize,
}

/// Returns the key that sorts the reports of a span: a finished one, then the parts by their times.
pub fn order(marks: Marks, start: u64) -> (bool, bool, u64) {
    (marks.is_part, marks.is_untimed, start)
}

/// Joins the parts among the nodes of a trace, which are sorted by ID and then by [`order`].
pub fn join_nodes<'a>(nodes: &mut Vec<Node<'a>>, resources: &[Origin<'a>]) {
    if !nodes.iter().any(|node| node.span.marks.is_part) {
        return;
    }
    let reports = nodes.iter().map(|node| Report::of_node(node, resources));
    let mut joined = BTreeSet::new();
    for join in find_joins(reports.collect()) {
        joined.insert(join.part);
        let part = nodes[join.part].span;
        let whole = &mut nodes[join.whole];
        if whole.span.marks.is_part && !part.marks.is_untimed {
            whole.span.end = whole.span.end.max(part.start);
        }
        fill_gaps(&mut whole.span, &part);
        whole.parts.push(part.bytes);
    }
    remove_all(nodes, &joined);
}

/// Sorts outlines by trace and ID, drops the repeats, and joins the parts.
pub fn join_outlines(outlines: &mut Vec<Outline>) {
    let key = |it: &Outline| {
        let place = it.marks.is_part.then(|| order(it.marks, it.start));
        (it.trace, identity(it.id, it.parent), place)
    };
    outlines.sort_unstable_by(|a, b| key(a).cmp(&key(b)).then_with(|| a.cmp(b)));
    outlines.dedup();
    let mut joined = BTreeSet::new();
    let mut offset = 0;
    for trace in outlines.chunk_by_mut(|a, b| a.trace == b.trace) {
        if trace.iter().any(|outline| outline.marks.is_part) {
            for join in find_joins(trace.iter().map(Report::of_outline).collect()) {
                joined.insert(offset + join.part);
                let part = trace[join.part].clone();
                extend_outline(&mut trace[join.whole], part);
            }
        }
        offset += trace.len();
    }
    remove_all(outlines, &joined);
}

/// Returns one message for a joined span. Of two attributes with one key, the later one counts.
pub fn encode(span: &Span, parts: &[&[u8]]) -> Vec<u8> {
    let mut out = Vec::new();
    for (number, content) in fields(span.bytes) {
        match number {
            PARENT | NAME | KIND | START | END | ATTRIBUTES | EVENTS | LINKS | STATUS => {}
            _ => content.put(number, &mut out),
        }
    }
    Content::Bytes(span.parent).put(PARENT, &mut out);
    Content::Bytes(span.name).put(NAME, &mut out);
    Content::Varint(span.kind).put(KIND, &mut out);
    Content::Fixed64(span.start).put(START, &mut out);
    Content::Fixed64(span.end).put(END, &mut out);
    Content::Bytes(span.status).put(STATUS, &mut out);
    let mut attributes = BTreeMap::new();
    let mut written = BTreeSet::new();
    for (number, content) in [span.bytes].iter().chain(parts).flat_map(|part| fields(part)) {
        if number == ATTRIBUTES {
            attributes.insert(last(content.bytes(), 1).bytes(), content);
        } else if matches!(number, EVENTS | LINKS) && written.insert((number, content.bytes())) {
            content.put(number, &mut out);
        }
    }
    attributes.values().for_each(|attribute| attribute.put(ATTRIBUTES, &mut out));
    out
}

/// Finds the span of each part among the reports of a trace, in the order in which they join. A
/// part that fits no span begins one.
fn find_joins(mut reports: Vec<Report>) -> Vec<Join> {
    let mut sorted = Vec::from_iter(0..reports.len());
    sorted.sort_by_key(|at| order(reports[*at].marks, reports[*at].start));
    let mut spans = BTreeMap::<_, Vec<usize>>::new();
    let mut joins = Vec::new();
    for at in sorted {
        let report = reports[at];
        let own = identity(report.id, report.parent);
        let server_half = identity(report.id.server_half(), report.id);
        let rivals = [own, server_half].into_iter().filter_map(|key| spans.get(&key));
        let rivals = rivals.flat_map(|all| all.iter().rev().take(MAX_SPANS_PER_ID)).copied();
        let fitting = rivals.filter(|rival| report.is_part_of(&reports[*rival]));
        match fitting.max_by_key(|rival| report.likeness(&reports[*rival])) {
            Some(whole) => {
                reports[whole].extend(&report);
                joins.push(Join { part: at, whole });
            }
            None => spans.entry(own).or_default().push(at),
        }
    }
    joins
}

/// Returns the key that all reports of a span share. The outline of a callee has no ID, and belongs
/// to its parent.
fn identity(id: SpanId, parent: SpanId) -> (SpanId, Option<SpanId>) {
    (id, (id == SpanId(0)).then_some(parent))
}

fn remove_all<T>(items: &mut Vec<T>, indexes: &BTreeSet<usize>) {
    let mut next = 0;
    items.retain(|_| {
        let is_kept = !indexes.contains(&next);
        next += 1;
        is_kept
    });
}

fn extend_outline(whole: &mut Outline, part: Outline) {
    if whole.marks.is_part && !part.marks.is_untimed {
        whole.duration = whole.duration.max(part.start.saturating_sub(whole.start));
    }
    if !part.name.is_empty() {
        whole.name = part.name;
    }
    if whole.parent == SpanId(0) {
        whole.parent = part.parent;
    }
    whole.is_error |= part.is_error;
}

/// Gives a span the name of its part, and the fields that it lacks. An error in either counts.
fn fill_gaps<'a>(whole: &mut Span<'a>, part: &Span<'a>) {
    if !part.name.is_empty() {
        whole.name = part.name;
    }
    if SpanId::of(whole.parent) == SpanId(0) {
        whole.parent = part.parent;
    }
    if whole.kind == 0 {
        whole.kind = part.kind;
    }
    if whole.status.is_empty() || part.is_error() && !whole.is_error() {
        whole.status = part.status;
    }
}

impl<'a> Report<'a> {
    fn of_node(node: &Node<'a>, resources: &[Origin<'a>]) -> Report<'a> {
        let Span { id, name, start, marks, kind, .. } = node.span;
        let parent = SpanId::of(node.span.parent);
        let service = resources[node.resource].service;
        Report { id, parent, service, name, start, marks, kind, resource: Some(node.resource) }
    }

    fn of_outline(outline: &'a Outline) -> Report<'a> {
        let Outline { id, parent, start, marks, .. } = *outline;
        let service = outline.service.as_bytes();
        let name = outline.name.as_bytes();
        Report { id, parent, service, name, start, marks, kind: 0, resource: None }
    }

    /// Returns whether it is a part that contradicts a span in nothing. That span has its ID, or is
    /// the server's half of that ID.
    fn is_part_of(&self, whole: &Report) -> bool {
        if !self.marks.is_part {
            return false;
        }
        let has_name = self.name == whole.name || self.name.is_empty() || whole.name.is_empty();
        let has_parent =
            |parent: SpanId| self.parent == parent || [self.parent, parent].contains(&SpanId(0));
        if self.id != whole.id {
            // The tracer has omitted `shared`. An earlier report is that of a client that calls its
            // own service.
            let is_later = self.marks.is_untimed || self.start > whole.start;
            return self.service == whole.service
                && whole.parent == self.id
                && is_later
                && has_name
                && has_parent(whole.marks.client_parent);
        }
        // The last part from zipkin-js lacks the service, and has the route as its name.
        let is_same_work =
            if self.service == whole.service { has_name } else { self.service == UNKNOWN_SERVICE };
        is_same_work && has_parent(whole.parent)
    }

    /// Returns a key that is greatest for the span that it resembles most, and then for the latest.
    fn likeness(&self, whole: &Report) -> ([bool; 5], u64) {
        let similarities = [
            self.service == whole.service,
            self.kind != 0 && self.kind == whole.kind,
            self.resource == whole.resource,
            !self.name.is_empty() && self.name == whole.name,
            self.id == whole.id,
        ];
        (similarities, whole.start)
    }

    /// Takes the fields that a part gives its span, so that later parts are compared with them.
    fn extend(&mut self, part: &Report<'a>) {
        if !part.name.is_empty() {
            self.name = part.name;
        }
        if self.parent == SpanId(0) {
            self.parent = part.parent;
        }
        if self.kind == 0 {
            self.kind = part.kind;
        }
    }
}
