//! The critical path of a trace: at each moment, the span for which the whole request waits.
//!
//! Spans do not record what they wait for, so this is an estimate. It walks back from the end of a
//! span. The child that has ended last was awaited. Before that child's start, the same holds for
//! the child that had ended last by then. All time between such children is the span's own.

use alloc::vec;
use alloc::vec::Vec;

use crate::clocks::rounding;
use crate::otlp::Span;
use crate::trace::{Node, Trace};

/// Returns for each span the intervals in which it is on the critical path, in ascending order.
/// No two intervals of a trace overlap, and they cover its root, if it has only one.
pub fn of(trace: &Trace) -> Vec<Vec<(u64, u64)>> {
    let (children, count) = (trace.children(), trace.nodes.len());
    // The spans without a parent are the children of an imagined one that lasts as long as all.
    let (mut own, mut stack) = (vec![Vec::new(); count + 1], vec![(count, trace.interval())]);
    while let Some((at, (start, end))) = stack.pop() {
        let latest_end = end.saturating_add(trace.nodes.get(at).map_or(0, |it| rounding(&it.span)));
        let is_awaited = |it: &&usize| at == count || is_awaited(&trace.nodes[**it], latest_end);
        let mut awaited = Vec::from_iter(children[at].iter().filter(is_awaited).map(|&child| {
            let node = &trace.nodes[child];
            (child, (node.start().max(start), node.end().min(end)))
        }));
        awaited.sort_unstable_by_key(|&(child, (from, to))| (core::cmp::Reverse(to), from, child));
        let (mut cursor, mut tolerance) = (end, 0);
        for (child, (from, to)) in awaited {
            let (overlap, to) = (to.saturating_sub(cursor), to.min(cursor));
            if from < to && overlap <= tolerance {
                own[at].extend((to < cursor).then_some((to, cursor)));
                stack.push((child, (from, to)));
                (cursor, tolerance) = (from, rounding(&trace.nodes[child].span));
            }
        }
        own[at].extend((start < cursor).then_some((start, cursor)));
        own[at].reverse();
    }
    own.truncate(count);
    own
}

/// Returns whether a parent that ends at this time may have waited for a child. A server often ends
/// its span just after it has responded. Another child that outlasts its parent by more than a
/// tenth of its time was not awaited, as a replica outside the quorum is not.
/// A consumer span is never awaited.
fn is_awaited(child: &Node, end: u64) -> bool {
    let excess = child.end().saturating_sub(end);
    match child.span.kind {
        Span::CONSUMER => false,
        Span::SERVER => excess <= child.span.duration() / 2,
        _ => excess <= child.span.duration() / 10,
    }
}
