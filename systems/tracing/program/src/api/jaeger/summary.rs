//! The summaries of traces, which the API v3 has since Jaeger 2.19.

use std::collections::BTreeMap;

use dapper::trace::{Flaw, Trace};
use dapper::{SpanId, TraceId};
use serde_json::{Value, json};

use super::fetch::Traces;
use crate::api::Document;
use crate::api::trace::text;

/// The spans of one service in a trace.
#[derive(Default)]
struct Counts {
    spans: usize,
    errors: usize,
}

pub fn render(Traces { exports, warnings, .. }: Traces) -> Document {
    let summaries = Vec::from_iter(exports.iter().filter_map(|(id, export)| describe(*id, export)));
    Document { warnings, ..Document::json(&json!({ "summaries": summaries })) }
}

/// Returns the summary of a trace, unless it has no span. If its root is missing, the earliest span
/// whose parent is missing names it, as in our own search.
fn describe(id: TraceId, export: &[u8]) -> Option<Value> {
    let trace = Trace::assemble(&[export], false, None);
    let tops = trace.nodes.iter().filter(|node| node.parent.is_none());
    let root = tops.min_by_key(|node| (SpanId::of(node.span.parent) != SpanId(0), node.start()))?;
    let mut services = BTreeMap::<_, Counts>::new();
    for node in &trace.nodes {
        let counts = services.entry(text(trace.resources[node.resource].service)).or_default();
        counts.spans += 1;
        counts.errors += usize::from(node.span.is_error());
    }
    let errors: usize = services.values().map(|counts| counts.errors).sum();
    let orphans = trace.nodes.iter().filter(|node| node.flaw == Some(Flaw::MissingParent)).count();
    let services = Vec::from_iter(services.iter().map(|(name, counts)| {
        json!({ "name": name, "spanCount": counts.spans, "errorSpanCount": counts.errors })
    }));
    let (start, end) = trace.interval();
    // Protobuf's JSON has a number of 64 bits as a text.
    Some(json!({
        "traceId": id.to_string(),
        "rootServiceName": text(trace.resources[root.resource].service),
        "rootOperationName": text(root.span.name),
        "minStartTimeUnixNano": start.to_string(),
        "maxEndTimeUnixNano": end.to_string(),
        "spanCount": trace.nodes.len(),
        "errorSpanCount": errors,
        "orphanSpanCount": orphans,
        "services": services,
    }))
}
