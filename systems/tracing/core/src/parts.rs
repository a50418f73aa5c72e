//! Joins the parts of a span that was reported more than once.
//!
//! Zipkin's tracers report a span early if it outlasts a timeout, and report tags that arrive after
//! its end. Such a part has the span's ID and no duration, and the collector
//! [marks](Marks) it. It may reach any collector at any time, so readers join the
//! parts. OTLP has no parts: two of its spans with one ID stay apart.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use crate::id::SpanId;
use crate::otlp::{Marks, Span, UNKNOWN_SERVICE};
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

/// The fields that decide whether two reports with one ID describe one span.
struct Report<'a> {
    service: &'a [u8],
    name: &'a [u8],
    parent: SpanId,
    is_part: bool,
}

/// Returns the key that sorts the reports of a span: a finished one, then the parts by their times.
pub fn order(marks: Marks, start: u64) -> (bool, bool, u64) {
    (marks.is_part, marks.is_untimed, start)
}

/// Joins the parts among the nodes of a trace, which are sorted by ID and then by [`order`].
pub fn join_nodes<'a>(nodes: &mut Vec<Node<'a>>, service_of: impl Fn(&Node<'a>) -> &'a [u8]) {
    let report = |node: &Node<'a>| Report {
        service: service_of(node),
        name: node.span.name,
        parent: SpanId::of(node.span.parent),
        is_part: node.span.marks.is_part,
    };
    nodes.dedup_by(|part, whole| {
        if part.span.id != whole.span.id || !report(part).is_part_of(&report(whole)) {
            return false;
        }
        if whole.span.marks.is_part && !part.span.marks.is_untimed {
            whole.span.end = whole.span.end.max(part.span.start);
        }
        fill_gaps(&mut whole.span, &part.span);
        whole.parts.push(part.span.bytes);
        true
    });
}

/// Sorts outlines by trace and ID, drops the repeats, and joins the parts.
pub fn join_outlines(outlines: &mut Vec<Outline>) {
    // The outline of a callee has no ID, and belongs to its parent.
    let identity = |it: &Outline| (it.trace, it.id, (it.id == SpanId(0)).then_some(it.parent));
    let key = |it: &Outline| (identity(it), it.marks.is_part.then(|| order(it.marks, it.start)));
    outlines.sort_unstable_by(|a, b| key(a).cmp(&key(b)).then_with(|| a.cmp(b)));
    outlines.dedup();
    outlines.dedup_by(|part, whole| {
        if identity(part) != identity(whole) || !Report::of(part).is_part_of(&Report::of(whole)) {
            return false;
        }
        if whole.marks.is_part && !part.marks.is_untimed {
            whole.duration = whole.duration.max(part.start.saturating_sub(whole.start));
        }
        if !part.name.is_empty() {
            whole.name = part.name.clone();
        }
        if whole.parent == SpanId(0) {
            whole.parent = part.parent;
        }
        whole.is_error |= part.is_error;
        true
    });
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
    fn of(outline: &'a Outline) -> Report<'a> {
        Report {
            service: outline.service.as_bytes(),
            name: outline.name.as_bytes(),
            parent: outline.parent,
            is_part: outline.marks.is_part,
        }
    }

    /// Returns whether it is a part, and contradicts an earlier report in nothing.
    fn is_part_of(&self, whole: &Report) -> bool {
        let is_same_work = if self.service == whole.service {
            self.name == whole.name || self.name.is_empty() || whole.name.is_empty()
        } else {
            // The last part from zipkin-js lacks the service, and has the route as its name.
            self.service == UNKNOWN_SERVICE
        };
        let has_same_parent =
            self.parent == whole.parent || [self.parent, whole.parent].contains(&SpanId(0));
        self.is_part && is_same_work && has_same_parent
    }
}
