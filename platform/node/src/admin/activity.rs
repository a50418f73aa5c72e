//! What the console draws of a node's work: its last traces, and the messages of its timers.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use model::NodeId;
use serde_json::{Value, json};
use spans::{Kind, Record};

use crate::status::Status;
use crate::traces::{NODE, PEER};

/// The kinds of requests whose last trace is shown.
const MAX_KINDS: usize = 16;

/// Returns the last trace of each kind of request, and the counts of periodic messages. It has no
/// attribute and no text of an error, because those may hold what clients store.
pub fn activity(me: NodeId, status: &Status) -> Value {
    let recent = spans::recent();
    let mut children: BTreeMap<(u128, u64), Vec<&Record>> = BTreeMap::new();
    // A peer may report a span of this node again. That copy has the clock of its parent.
    let mut seen = BTreeSet::new();
    for record in recent.iter().rev().filter(|it| seen.insert(it.context.span)) {
        children.entry((record.context.trace, record.parent)).or_default().push(record);
    }
    let is_request = |it: &&Record| it.kind == Kind::Server && number(it, PEER).is_none();
    let mut roots: Vec<&Record> = Vec::new();
    for root in recent.iter().rev().filter(is_request) {
        if roots.len() < MAX_KINDS && roots.iter().all(|known| known.name != root.name) {
            roots.push(root);
        }
    }
    let traces = roots.into_iter().map(|root| {
        let (mut rows, mut stack) = (Vec::new(), vec![(root, 0)]);
        while let Some((span, depth)) = stack.pop() {
            rows.push(json!({
                "name": span.name, "depth": depth, "has_failed": span.error.is_some(),
                "node": number(span, NODE).unwrap_or(me.0.into()),
                "start": span.start.saturating_sub(root.start) / 1000,
                "duration": span.end.saturating_sub(span.start) / 1000,
            }));
            // Each list is taken once, so even the IDs of a peer that lies form no loop.
            let below = children.remove(&(span.context.trace, span.context.span));
            let mut below = below.unwrap_or_default();
            below.sort_by_key(|it| Reverse(it.start));
            stack.extend(below.into_iter().map(|it| (it, depth + 1)));
        }
        let id = root.context.is_sampled.then(|| format!("{:032x}", root.context.trace));
        json!({ "id": id, "at": root.start / 1_000_000, "spans": rows })
    });
    json!({ "traces": Vec::from_iter(traces), "periodic": status.periodic.all() })
}

fn number(record: &Record, key: &str) -> Option<i64> {
    record.attributes.iter().find_map(|(name, value)| match value {
        spans::Value::Integer(number) if *name == key => Some(*number),
        _ => None,
    })
}
