//! A trace in the JSON of Jaeger's page. What that model has no field for becomes a tag, under the
//! name that OpenTelemetry gives it.

use dapper::otlp::{self, Origin, Span, Value};
use dapper::schema::STATUS_CODES;
use dapper::trace::{Node, Trace};
use dapper::wire::{last, repeated};
use dapper::{SpanId, TraceId};
use serde_json::{Value as Json, json};

use super::{TOO_LARGE, kind_name, separate, write};
use crate::api::MAX_RESPONSE_BYTES;
use crate::api::trace::{MAX_EVENTS, explain_flaws, parent_id, text, value};

/// The largest integer that JavaScript holds exactly. Jaeger writes larger ones as texts.
const MAX_EXACT: u64 = (1 << 53) - 1;

/// The types of references.
const CHILD_OF: &str = "CHILD_OF";
const FOLLOWS_FROM: &str = "FOLLOWS_FROM";

/// Appends the trace in an export, with the warnings of its read.
pub fn write_trace(export: &[u8], warnings: &[String], out: &mut Vec<u8>) {
    let trace = Trace::assemble(&[export], false, None);
    let mut warnings = [warnings, &explain_flaws(&trace)].concat();
    out.extend(b"{\"spans\":[");
    for (at, node) in trace.nodes.iter().enumerate() {
        if at > 0 && out.len() >= MAX_RESPONSE_BYTES {
            warnings.push(TOO_LARGE.into());
            break;
        }
        separate(out);
        // Grafana shows only the warnings of spans.
        write(&describe(&trace, node, if at == 0 { &warnings } else { &[] }), out);
    }
    out.extend(b"],\"processes\":{");
    for (at, origin) in trace.resources.iter().enumerate() {
        separate(out);
        out.extend(format!("\"{}\":", process_id(at)).as_bytes());
        write(&process(origin), out);
    }
    let id = trace.nodes.first().map(|node| trace_id(node.span.trace));
    let rest = json!({ "traceID": id, "warnings": list_or_null(&warnings) });
    out.extend(b"},".iter().chain(&rest.to_string().as_bytes()[1..]));
}

/// Returns an ID as Jaeger writes it: with 16 digits if they are enough.
pub fn trace_id(id: TraceId) -> String {
    u64::try_from(id.0).map_or_else(|_| id.to_string(), |short| format!("{short:016x}"))
}

fn describe(trace: &Trace, node: &Node, warnings: &[String]) -> Json {
    let message = node.message();
    let span = Span { bytes: &message, ..node.span };
    let references = references(&span, parent_id(trace, node));
    let logs = Vec::from_iter(repeated(span.bytes, 11).take(MAX_EVENTS).map(log));
    let mut warnings = warnings.to_vec();
    if [11, 13].iter().any(|number| repeated(span.bytes, *number).nth(MAX_EVENTS).is_some()) {
        warnings.push(format!("Only the first {MAX_EVENTS} events and links are shown."));
    }
    json!({
        "traceID": trace_id(span.trace), "spanID": span.id.to_string(),
        "operationName": text(span.name), "references": references,
        "startTime": span.start / 1_000, "duration": span.duration() / 1_000,
        "tags": tags(&span, node.scope), "logs": logs, "processID": process_id(node.resource),
        "warnings": list_or_null(&warnings),
    })
}

/// Returns the reference to the parent, and then those of the links. OpenTracing's shims also link
/// to the parent, and that link only gives the first reference its type.
fn references(span: &Span, parent: SpanId) -> Vec<Json> {
    let mut all = Vec::new();
    if parent.0 != 0 {
        all.push(reference(CHILD_OF, span.trace, parent));
    }
    for link in repeated(span.bytes, 13).take(MAX_EVENTS) {
        let trace = TraceId::of(last(link, 1).bytes());
        let id = SpanId::of(last(link, 2).bytes());
        let kind = reference_type(link);
        if parent.0 != 0 && (trace, id) == (span.trace, parent) {
            all[0] = reference(kind.unwrap_or(CHILD_OF), trace, id);
        } else {
            all.push(reference(kind.unwrap_or(FOLLOWS_FROM), trace, id));
        }
    }
    all
}

/// Returns the type that a link names, if it comes from a reference of OpenTracing.
fn reference_type(link: &[u8]) -> Option<&'static str> {
    let (_, kind) = otlp::attributes(link, 4).find(|(key, _)| *key == b"opentracing.ref_type")?;
    Some(if kind == Value::Text(b"child_of") { CHILD_OF } else { FOLLOWS_FROM })
}

fn tags(span: &Span, scope: &[u8]) -> Vec<Json> {
    let code = last(span.status, 3).number() as usize;
    let code = STATUS_CODES.get(code).filter(|name| **name != "unset").map(|it| it.to_uppercase());
    let fields = [
        ("otel.scope.name", last(scope, 1).bytes()),
        ("otel.scope.version", last(scope, 2).bytes()),
        ("span.kind", kind_name(span.kind).unwrap_or_default().as_bytes()),
        ("otel.status_code", code.as_deref().unwrap_or_default().as_bytes()),
        ("otel.status_description", last(span.status, 2).bytes()),
        ("w3c.tracestate", last(span.bytes, 3).bytes()),
    ];
    let fields = fields.into_iter().filter(|(_, text)| !text.is_empty());
    let mut derived = Vec::from_iter(fields.map(|(key, text)| (key.as_bytes(), Value::Text(text))));
    if span.is_error() {
        derived.push((b"error", Value::Boolean(true)));
    }
    // Some libraries also send these fields as attributes, and viewers warn of a repeated tag.
    let attributes = otlp::attributes(span.bytes, 9).chain(otlp::attributes(scope, 3));
    let mut all = Vec::from_iter(attributes.filter(|it| !derived.contains(it)).map(tag));
    all.extend(derived.into_iter().map(tag));
    all
}

fn log(event: &[u8]) -> Json {
    let mut fields = Vec::from_iter(otlp::attributes(event, 3));
    let name = last(event, 2).bytes();
    if !name.is_empty() && fields.iter().all(|(key, _)| *key != b"event") {
        fields.insert(0, (b"event", Value::Text(name)));
    }
    let fields = Vec::from_iter(fields.into_iter().map(tag));
    json!({ "timestamp": last(event, 1).number() / 1_000, "fields": fields })
}

fn process(origin: &Origin) -> Json {
    let tags = otlp::attributes(origin.resource, 1).filter(|(key, _)| *key != b"service.name");
    json!({ "serviceName": text(origin.service), "tags": Vec::from_iter(tags.map(tag)) })
}

fn tag((key, found): (&[u8], Value)) -> Json {
    let (kind, json) = match (found, value(found, 0)) {
        (Value::Boolean(_), json) => ("bool", json),
        (Value::Integer(it), _) if it.unsigned_abs() > MAX_EXACT => {
            ("int64", it.to_string().into())
        }
        (Value::Integer(_), json) => ("int64", json),
        (Value::Double(_), json) if json.is_number() => ("float64", json),
        (Value::Bytes(_), json) => ("binary", json),
        (Value::Array(_) | Value::Map(_), json) => ("string", json.to_string().into()),
        (Value::Empty, _) => ("string", "".into()),
        (Value::Text(_) | Value::Double(_), json) => ("string", json),
    };
    json!({ "key": text(key), "type": kind, "value": json })
}

fn reference(kind: &str, trace: TraceId, span: SpanId) -> Json {
    json!({ "refType": kind, "traceID": trace_id(trace), "spanID": span.to_string() })
}

fn process_id(resource: usize) -> String {
    format!("p{}", resource + 1)
}

fn list_or_null(warnings: &[String]) -> Json {
    if warnings.is_empty() { Json::Null } else { warnings.into() }
}
