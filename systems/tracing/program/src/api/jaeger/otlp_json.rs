//! A trace in OTLP's JSON, which Jaeger's API v3 returns.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use dapper::SpanId;
use dapper::limits::MAX_DEPTH;
use dapper::otlp::{Encoder, Origin};
use dapper::schema::{Message, Type};
use dapper::trace::{Node, Trace};
use dapper::wire::{Content, fields, last, repeated};

use super::{separate, write};
use crate::api::MAX_RESPONSE_BYTES;
use crate::api::trace::{parent_id, text};

/// The number of the field `parent_span_id` in a message `Span`.
const PARENT: u32 = 4;

/// Appends the elements of `resourceSpans` for a trace, each span once. Returns whether all fit.
pub fn write_trace(export: &[u8], out: &mut Vec<u8>) -> bool {
    let trace = Trace::assemble(&[export], false, None);
    let mut nodes = Vec::from_iter(&trace.nodes);
    nodes.sort_by_key(|node| group(node));
    for nodes in nodes.chunk_by(|a, b| group(a) == group(b)) {
        if out.len() >= MAX_RESPONSE_BYTES {
            return false;
        }
        let first = trace.resources[nodes[0].resource];
        let schema_urls = [first.schema_urls[0], nodes[0].schema_url];
        let origin = Origin { scope: nodes[0].scope, schema_urls, ..first };
        let mut encoder = Encoder::default();
        for node in nodes {
            let mut message = node.message();
            // The child of a shared span names the client's half, but belongs to the server's.
            let parent = parent_id(&trace, node);
            if parent != SpanId::of(last(&message, PARENT).bytes()) {
                let bytes = parent.0.to_be_bytes();
                let id: &[u8] = if parent == SpanId(0) { &[] } else { &bytes };
                Content::Bytes(id).put(PARENT, message.to_mut());
            }
            encoder.push(&origin, &message);
        }
        for message in repeated(encoder.bytes(), 1) {
            separate(out);
            write_message(Message::ResourceSpans, message, 0, out);
        }
    }
    true
}

/// Returns what the spans of one `ScopeSpans` have in common.
fn group<'a>(node: &Node<'a>) -> (usize, &'a [u8], &'a [u8]) {
    (node.resource, node.scope, node.schema_url)
}

fn write_message(message: Message, bytes: &[u8], depth: usize, out: &mut Vec<u8>) {
    out.push(b'{');
    // Only a broken peer sends deeper messages.
    let known = if depth > MAX_DEPTH { &[] } else { message.fields() };
    for &(number, name, kind) in known {
        let mut contents = fields(bytes).filter(|it| it.0 == number).map(|it| it.1).peekable();
        if contents.peek().is_none() {
            continue;
        }
        separate(out);
        write(&name, out);
        out.push(b':');
        if let Type::Many(inner) = kind {
            out.push(b'[');
            for content in contents {
                separate(out);
                write_message(inner, content.bytes(), depth + 1, out);
            }
            out.push(b']');
        } else if let Some(content) = contents.last() {
            write_value(kind, content, depth, out);
        }
    }
    out.push(b'}');
}

/// Appends a value as protobuf's JSON has it, where integers of 64 bits are texts.
fn write_value(kind: Type, content: Content, depth: usize, out: &mut Vec<u8>) {
    let (bytes, number) = (content.bytes(), content.number());
    match kind {
        Type::Text => write(&text(bytes), out),
        Type::Bytes => write(&BASE64_STANDARD.encode(bytes), out),
        Type::Id => write(&String::from_iter(bytes.iter().map(|it| format!("{it:02x}"))), out),
        Type::Boolean => write(&(number != 0), out),
        Type::Integer => write(&(number as i64).to_string(), out),
        Type::Time => write(&number.to_string(), out),
        Type::Count | Type::Flags | Type::Enum(..) => write(&(number as u32), out),
        Type::Double => match f64::from_bits(number) {
            f64::INFINITY => write(&"Infinity", out),
            f64::NEG_INFINITY => write(&"-Infinity", out),
            double if double.is_nan() => write(&"NaN", out),
            double => write(&double, out),
        },
        Type::One(inner) | Type::Many(inner) => write_message(inner, bytes, depth + 1, out),
    }
}
