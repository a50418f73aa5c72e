//! The tree of a trace (Dapper §2.1), from spans that may be repeated, missing or contradictory.
//!
//! No function here recurses, so a chain of any depth is safe.

use alloc::borrow::Cow;
use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use crate::Mutant;
use crate::clocks::{self, Reading};
use crate::id::SpanId;
use crate::otlp::{self, Origin, Span, text_attribute};
use crate::parts;

/// The spans of a trace in the order of a waterfall: each before its children, and siblings by
/// their starts.
#[derive(Clone, Debug, Default)]
pub struct Trace<'a> {
    /// The spans.
    pub nodes: Vec<Node<'a>>,
    /// One origin for each distinct resource.
    pub resources: Vec<Origin<'a>>,
}

/// A span in its tree.
#[derive(Clone, Debug)]
pub struct Node<'a> {
    /// The span as it was sent, with the scalar fields that only its parts have.
    pub span: Span<'a>,
    /// The messages of its further parts, if its tracer has reported it more than once.
    pub parts: Vec<&'a [u8]>,
    /// Its message `InstrumentationScope`.
    pub scope: &'a [u8],
    /// The URL of its scope's schema.
    pub schema_url: &'a [u8],
    /// The index of its resource.
    pub resource: usize,
    /// The index of its parent.
    pub parent: Option<usize>,
    /// The number of its ancestors.
    pub depth: usize,
    /// The nanoseconds that are added to its times, because the clock of its host differs.
    pub shift: i128,
    /// What is wrong with its place in the tree.
    pub flaw: Option<Flaw>,
}

/// A reason why the tree may differ from what has happened.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Flaw {
    /// No collector has its parent.
    MissingParent,
    /// It is its own ancestor, and is shown without a parent.
    Cycle,
    /// An earlier span has the same ID, and gets the children.
    SharedId,
}

impl<'a> Node<'a> {
    /// Returns its message `Span`, with the attributes, events and links of all its parts.
    pub fn message(&self) -> Cow<'a, [u8]> {
        if self.parts.is_empty() {
            return self.span.bytes.into();
        }
        parts::encode(&self.span, &self.parts).into()
    }

    /// Returns the ID of its parent as its reports have it, even if the tree shows it as the root.
    pub(crate) fn reported_parent(&self) -> &'a [u8] {
        let first = Span::of(self.span.bytes).parent;
        if SpanId::of(first) == SpanId(0) { self.span.parent } else { first }
    }

    /// Returns its start on the clock of its root.
    pub fn start(&self) -> u64 {
        (i128::from(self.span.start) + self.shift).clamp(0, u64::MAX.into()) as u64
    }

    /// Returns its end on the clock of its root. It is not before the start.
    pub fn end(&self) -> u64 {
        self.start().saturating_add(self.span.duration())
    }
}

impl<'a> Trace<'a> {
    /// Builds the tree from exports that have only spans of one trace.
    pub fn assemble(exports: &[&'a [u8]], adjusts_clocks: bool, mutant: Option<Mutant>) -> Self {
        let mut trace = Trace::read(exports);
        // An exporter that gets no acknowledgement sends its spans again, perhaps elsewhere.
        let identity = |it: &Node<'a>| {
            let resource = &trace.resources[it.resource];
            let time = parts::order(it.span.marks, it.span.start);
            let order = (it.span.id, time, it.span.end, it.span.name, resource.service);
            (order, it.span.bytes, it.scope, resource.resource)
        };
        trace.nodes.sort_by(|a, b| identity(a).cmp(&identity(b)));
        if mutant != Some(Mutant::ShowsRepeats) {
            trace.nodes.dedup_by(|a, b| identity(a) == identity(b));
        }
        parts::join_nodes(&mut trace.nodes, &trace.resources);
        trace.link_parents();
        trace.cut_cycles();
        trace.arrange();
        if adjusts_clocks && mutant != Some(Mutant::TrustsClocks) && trace.adjust_clocks() {
            trace.arrange();
        }
        trace
    }

    /// Returns the first start and the last end.
    pub fn interval(&self) -> (u64, u64) {
        let start = self.nodes.iter().map(Node::start).min().unwrap_or_default();
        (start, self.nodes.iter().map(Node::end).max().unwrap_or(start))
    }

    /// Returns the children of each span, and then the spans without a parent.
    pub fn children(&self) -> Vec<Vec<usize>> {
        let mut children = vec![Vec::new(); self.nodes.len() + 1];
        for (at, node) in self.nodes.iter().enumerate() {
            children[node.parent.unwrap_or(self.nodes.len())].push(at);
        }
        children
    }

    fn read(exports: &[&'a [u8]]) -> Trace<'a> {
        let (mut trace, mut known) = (Trace::default(), BTreeMap::new());
        for export in exports {
            let (mut position, mut resource) = (None, 0);
            for (origin, bytes) in otlp::spans(export) {
                if position.replace(origin.position.0) != Some(origin.position.0) {
                    resource = *known.entry(origin.resource).or_insert_with(|| {
                        trace.resources.push(origin);
                        trace.resources.len() - 1
                    });
                }
                trace.nodes.push(Node {
                    span: Span::of(bytes),
                    parts: Vec::new(),
                    scope: origin.scope,
                    schema_url: origin.schema_urls[1],
                    resource,
                    parent: None,
                    depth: 0,
                    shift: 0,
                    flaw: None,
                });
            }
        }
        trace
    }

    /// Finds the parents. The spans are sorted by their IDs. If the client's half of a shared span
    /// is missing, the server's takes its place.
    fn link_parents(&mut self) {
        let ids = Vec::from_iter(self.nodes.iter().map(|node| node.span.id));
        let parents = Vec::from_iter(self.nodes.iter().map(|node| SpanId::of(node.span.parent)));
        let find = |wanted: SpanId| {
            let first = ids.partition_point(|id| *id < wanted);
            (ids.get(first) == Some(&wanted)).then_some((first, *parents.get(first)?))
        };
        for (at, node) in self.nodes.iter_mut().enumerate() {
            let wanted = parents[at];
            node.parent = find_parent(ids[at], wanted, find);
            let client_parent = node.span.marks.client_parent;
            node.parent = node.parent.or_else(|| find_parent(ids[at], client_parent, find));
            if node.parent.is_none() && is_shared_root(&node.span) {
                node.span.parent = &[];
            }
            if at > 0 && ids[at - 1] == ids[at] {
                node.flaw = Some(Flaw::SharedId);
            } else if SpanId::of(node.span.parent).0 != 0 && node.parent.is_none() {
                node.flaw = Some(Flaw::MissingParent);
            }
        }
    }

    /// Walks up from each span. A walk that meets itself has found a cycle, whose earliest span
    /// loses its parent.
    fn cut_cycles(&mut self) {
        let mut walks = vec![None; self.nodes.len()];
        for walk in 0..self.nodes.len() {
            let mut next = Some(walk);
            while let Some(at) = next.filter(|at| walks[*at].is_none()) {
                (walks[at], next) = (Some(walk), self.nodes[at].parent);
            }
            let Some(met) = next.filter(|at| walks[*at] == Some(walk)) else { continue };
            let up = |at: &usize| self.nodes[*at].parent.filter(|parent| *parent != met);
            let cycle = core::iter::successors(Some(met), up);
            let earliest = cycle.min_by_key(|at| self.nodes[*at].span.start).unwrap_or(met);
            (self.nodes[earliest].parent, self.nodes[earliest].flaw) = (None, Some(Flaw::Cycle));
        }
    }

    /// Puts the spans into the order of a waterfall.
    fn arrange(&mut self) {
        let mut children = self.children();
        let latest_first = |at: &usize| core::cmp::Reverse((self.nodes[*at].start(), *at));
        children.iter_mut().for_each(|siblings| siblings.sort_unstable_by_key(latest_first));
        let mut arranged: Vec<Node> = Vec::with_capacity(self.nodes.len());
        let mut stack = Vec::from_iter(children[self.nodes.len()].iter().map(|at| (*at, None)));
        while let Some((at, parent)) = stack.pop() {
            stack.extend(children[at].iter().map(|child| (*child, Some(arranged.len()))));
            let depth = parent.map_or(0, |parent: usize| arranged[parent].depth + 1);
            arranged.push(Node { parent, depth, ..self.nodes[at].clone() });
        }
        self.nodes = arranged;
    }

    /// Moves the spans of hosts whose clocks differ. Returns whether any has moved.
    /// Resources with the same `host.id`, or else `host.name`, share a clock.
    fn adjust_clocks(&mut self) -> bool {
        let mut hosts = BTreeMap::new();
        let clocks = Vec::from_iter(self.resources.iter().enumerate().map(|(at, origin)| {
            let names: [&[u8]; 2] = [b"host.id", b"host.name"];
            let host = names.into_iter().find_map(|name| text_attribute(origin.resource, name));
            host.map_or(at, |host| *hosts.entry(host).or_insert(at))
        }));
        let readings = Vec::from_iter(self.nodes.iter().map(|node| Reading {
            span: &node.span,
            clock: clocks[node.resource],
            parent: node.parent,
        }));
        let shifts = clocks::shifts(&readings);
        for (node, shift) in self.nodes.iter_mut().zip(shifts) {
            node.shift = shift;
        }
        self.nodes.iter().any(|node| node.shift != 0)
    }
}

/// Returns whether a span is the server's half of Zipkin's root, whose ID ends that of the trace.
/// Envoy calls it shared even if no client has begun it.
fn is_shared_root(span: &Span) -> bool {
    let root = SpanId(span.trace.0 as u64);
    span.id == root.server_half() && SpanId::of(span.parent) == root
}

/// Returns the place of a span's parent. `find` gives the place and the parent of the span with an
/// ID. The [server's half](SpanId::server_half) of a shared span gets the children of both.
pub(crate) fn find_parent(
    id: SpanId,
    parent: SpanId,
    find: impl Fn(SpanId) -> Option<(usize, SpanId)>,
) -> Option<usize> {
    if parent == SpanId(0) {
        return None;
    }
    match find(parent.server_half()) {
        Some((half, above)) if above == parent && id != parent.server_half() => Some(half),
        _ => find(parent).map(|(at, _)| at),
    }
}
