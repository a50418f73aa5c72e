//! One trace as JSON: its spans in the order of a waterfall, with the critical path.

use std::borrow::Cow;
use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use dapper::fan_out::Presence;
use dapper::limits::MAX_DEPTH;
use dapper::otlp::{self, Value};
use dapper::question::Question;
use dapper::schema::{KINDS, STATUS_CODES};
use dapper::trace::{Flaw, Node, Trace};
use dapper::wire::{last, repeated};
use dapper::{SpanId, TraceId, critical_path};
use hyper::StatusCode;
use serde_json::{Value as Json, json};

use super::{Document, MAX_RESPONSE_BYTES, Parameters, Reader};
use crate::http::export::{JSON, PROTOBUF};
use crate::refusal::{Refusal, Result};
use crate::units::duration;

/// The events and the links of a span that its JSON has. An SDK keeps 128 of each, and an empty one
/// takes 300 times its size while it is drawn.
/// Further ones count in the span's `dropped`.
pub(super) const MAX_EVENTS: usize = 10_000;

impl Reader<'_> {
    pub(super) async fn trace(&self, id: &str, mut parameters: Parameters) -> Result<Document> {
        let id: TraceId =
            id.parse().map_err(|why| Refusal::invalid(format!("Wrong ID: {why}.")))?;
        let adjusts_clocks = parameters.flag("adjust_clocks")?.unwrap_or(true);
        let as_otlp = parameters.take("format", |text| match text {
            "json" | "otlp" => Ok(text == "otlp"),
            _ => Err("write json or otlp".into()),
        })?;
        parameters.finish()?;
        let all = self.cluster.ask(|_| Some(Question::Spans(id))).await?;
        let warnings = all.warnings("A collector returns only 200,000 spans or 64 MiB of a trace.");
        // A program that passes an export on would not look at a warning.
        match all.presence(as_otlp == Some(true), None) {
            Presence::Found => {}
            Presence::Unknown(why) => return Err(Refusal::unavailable(why)),
            Presence::Absent => {
                let why = format!("No collector has the trace {id}. {}", warnings.join(" "));
                return Err(Refusal::new(StatusCode::NOT_FOUND, why.trim_end()));
            }
        }
        let render = move || {
            let exports = Vec::from_iter(all.answers.iter().map(|answer| &answer.bytes[..]));
            if as_otlp == Some(true) {
                return Document { warnings, ..Document::new(PROTOBUF, exports.concat()) };
            }
            Document::new(JSON, draw(&Trace::assemble(&exports, adjusts_clocks, None), warnings))
        };
        self.workers.run(render).await
    }
}

/// Returns the JSON of any bytes that stand for the spans of a trace.
pub fn draw_exports(export: &[u8]) -> Vec<u8> {
    draw(&Trace::assemble(&[export], true, None), Vec::new())
}

/// Writes one span at a time, because a tree of all would take ten times the memory.
fn draw(trace: &Trace, mut warnings: Vec<String>) -> Vec<u8> {
    let ((start, end), path) = (trace.interval(), critical_path::of(trace));
    let mut out = b"{\"spans\":[".to_vec();
    for (at, (node, own)) in trace.nodes.iter().zip(path).enumerate() {
        if out.len() >= MAX_RESPONSE_BYTES {
            warnings.push(format!("Only the first {at} of {} spans fit.", trace.nodes.len()));
            break;
        }
        out.extend((at > 0).then_some(b','));
        let mut json = describe(node, parent_id(trace, node), start);
        json["service"] = text(trace.resources[node.resource].service).into();
        json["critical_ns"] = own.iter().map(|(from, to)| to - from).sum::<u64>().into();
        json["critical_path"] = own.iter().map(|it| json!([it.0 - start, it.1 - start])).collect();
        serde_json::to_writer(&mut out, &json).expect("A vector takes any JSON.");
    }
    warnings.extend(explain_flaws(trace));
    out.extend(b"],\"resources\":[");
    for (at, origin) in trace.resources.iter().enumerate() {
        out.extend((at > 0).then_some(b','));
        out.extend(attributes(origin.resource, 1, 0).to_string().as_bytes());
    }
    let rest = json!({
        "trace_id": trace.nodes.first().map(|node| node.span.trace.to_string()),
        "start_ns": start, "duration_ns": end - start,
        "warnings": warnings,
    });
    out.extend(b"],".iter().chain(&rest.to_string().as_bytes()[1..]));
    out
}

/// Returns the ID of a span's parent in the tree, or else the one that the span names.
pub(super) fn parent_id(trace: &Trace, node: &Node) -> SpanId {
    node.parent.map_or(SpanId::of(node.span.parent), |parent| trace.nodes[parent].span.id)
}

fn describe(node: &Node, parent: SpanId, zero: u64) -> Json {
    let message = node.message();
    let span = otlp::Span { bytes: &message, ..node.span };
    let events = repeated(span.bytes, 11).take(MAX_EVENTS).map(|event| {
        let offset = i128::from(last(event, 1).number()) + node.shift - i128::from(zero);
        let (name, attributes) = (text(last(event, 2).bytes()), attributes(event, 3, 0));
        json!({ "name": name, "offset_ns": clamp(offset), "attributes": attributes })
    });
    let links = repeated(span.bytes, 13).take(MAX_EVENTS).map(|link| {
        json!({
            "trace_id": TraceId::of(last(link, 1).bytes()).to_string(),
            "span_id": SpanId::of(last(link, 2).bytes()).to_string(),
            "attributes": attributes(link, 4, 0),
        })
    });
    let named = |names: &[&'static str], number| *names.get(number as usize).unwrap_or(&names[0]);
    // The number of dropped items is the field after the items.
    let [events_lost, links_lost] = [11, 13].map(|number| {
        let hidden = repeated(span.bytes, number).skip(MAX_EVENTS).count();
        last(span.bytes, number + 1).number().saturating_add(hidden as u64)
    });
    json!({
        "span_id": span.id.to_string(), "parent_id": (parent.0 != 0).then(|| parent.to_string()),
        "name": text(span.name), "kind": named(KINDS, span.kind), "depth": node.depth,
        "start_ns": node.start(), "offset_ns": node.start() - zero,
        "duration_ns": node.end() - node.start(), "shift_ns": clamp(node.shift),
        "status": named(STATUS_CODES, last(span.status, 3).number()),
        "status_message": text(last(span.status, 2).bytes()),
        "attributes": attributes(span.bytes, 9, 0), "resource": node.resource,
        "scope": { "name": text(last(node.scope, 1).bytes()),
            "version": text(last(node.scope, 2).bytes()) },
        "events": Vec::from_iter(events), "links": Vec::from_iter(links),
        "dropped": { "attributes": last(span.bytes, 10).number(), "events": events_lost,
            "links": links_lost },
        "flaw": node.flaw.map(|flaw| explain(flaw).0),
    })
}

/// Returns the name of a flaw, and the beginning of its warning.
fn explain(flaw: Flaw) -> (&'static str, &'static str) {
    match flaw {
        Flaw::MissingParent => ("missing_parent", "Spans whose parent is missing"),
        Flaw::Cycle => ("cycle", "Spans that are their own ancestors, and are shown as roots"),
        Flaw::SharedId => ("shared_id", "Spans with the ID of another one"),
    }
}

pub(super) fn explain_flaws(trace: &Trace) -> Vec<String> {
    let mut counts = BTreeMap::<_, usize>::new();
    for node in &trace.nodes {
        let backwards =
            (node.span.end < node.span.start).then_some("Spans that end before they start");
        let kinds = node.flaw.map(|flaw| explain(flaw).1).into_iter().chain(backwards);
        kinds.for_each(|kind| *counts.entry(kind).or_default() += 1);
    }
    let shift = trace.nodes.iter().map(|node| node.shift.unsigned_abs()).max().filter(|it| *it > 0);
    let shift = shift.map(|nanos| {
        let most = duration(nanos.try_into().unwrap_or(u64::MAX));
        format!("The clocks of the hosts differ, so spans were moved by up to {most}.")
    });
    counts.iter().map(|(kind, count)| format!("{kind}: {count}.")).chain(shift).collect()
}

fn attributes(message: &[u8], number: u32, depth: usize) -> Json {
    otlp::attributes(message, number).map(|(key, it)| (text(key), value(it, depth))).collect()
}

pub(super) fn value(found: Value, depth: usize) -> Json {
    match found {
        Value::Text(bytes) => text(bytes).into(),
        Value::Boolean(it) => it.into(),
        Value::Integer(it) => it.into(),
        Value::Double(bits) => match f64::from_bits(bits) {
            number if number.is_finite() => number.into(),
            number => number.to_string().into(),
        },
        Value::Bytes(bytes) => BASE64_STANDARD.encode(bytes).into(),
        Value::Array(array) if depth < MAX_DEPTH => {
            repeated(array, 1).map(|it| value(Value::of(it), depth + 1)).collect()
        }
        Value::Map(map) if depth < MAX_DEPTH => attributes(map, 1, depth + 1),
        Value::Empty | Value::Array(_) | Value::Map(_) => Json::Null,
    }
}

pub(super) fn text(bytes: &[u8]) -> Cow<'_, str> {
    String::from_utf8_lossy(bytes)
}

fn clamp(nanos: i128) -> i64 {
    nanos.clamp(i64::MIN.into(), i64::MAX.into()) as i64
}
