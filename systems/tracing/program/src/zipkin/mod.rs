//! Translates the spans of Zipkin's API v2, in JSON or protobuf, to an export of OTLP.
//!
//! The tag `error` becomes the status, annotations become events, and the remote service becomes
//! `peer.service`.

mod json;
mod protobuf;
mod unicode;

use dapper::draft::put_attribute;
use dapper::limits::MAX_SPAN_BYTES;
use dapper::otlp::{Encoder, Marks, Origin};
use dapper::wire::{Content, put_message};
use dapper::{SpanId, TraceId};
pub use json::from_json;
pub use protobuf::from_protobuf;

use crate::units::now;

/// The bytes of a translated export. Spans without content grow to about twice their size.
const MAX_TRANSLATED_BYTES: usize = 128 << 20;

/// The codes of a status in OTLP.
const OK: u64 = 1;
const ERROR: u64 = 2;

/// A span of Zipkin. Its times are microseconds, and 0 stands for what is missing.
#[derive(Default)]
struct Span {
    trace: TraceId,
    id: SpanId,
    parent: SpanId,
    name: String,
    /// The kind in OTLP.
    kind: u64,
    timestamp: u64,
    /// It is negative if the tracer's clock has stepped back.
    duration: i64,
    /// Whether it is the server's half of a span that its client has begun.
    is_shared: bool,
    local: Endpoint,
    remote: Endpoint,
    tags: Tags,
    annotations: Vec<(u64, String)>,
}

#[derive(Default)]
struct Endpoint {
    service: String,
    address: String,
    port: u64,
}

/// The tags of a span, as attributes and a status.
#[derive(Default)]
struct Tags {
    /// Occurrences of the field `attributes` of a span.
    attributes: Vec<u8>,
    code: u64,
    message: String,
    has_peer: bool,
}

/// An export that is being written.
#[derive(Default)]
struct Export {
    encoder: Encoder,
    /// The resource of the last span, and how often that has changed.
    resource: Vec<u8>,
    changes: usize,
}

impl Export {
    fn push(&mut self, span: &Span) -> Result<(), String> {
        let bytes = span.encode();
        if bytes.len() > MAX_SPAN_BYTES {
            return Err("a span may have at most 1 MiB".into());
        }
        if self.encoder.bytes().len() > MAX_TRANSLATED_BYTES {
            return Err("it has too many spans".into());
        }
        let mut resource = Vec::new();
        put_text(1, "service.name", &span.local.service, &mut resource);
        put_text(1, "host.ip", &span.local.address, &mut resource);
        if resource != self.resource {
            self.resource = resource;
            self.changes += 1;
        }
        let origin = Origin {
            position: (self.changes, 0),
            resource: &self.resource,
            scope: &[],
            schema_urls: [&[]; 2],
            service: &[],
        };
        self.encoder.push(&origin, &bytes);
        Ok(())
    }
}

impl Span {
    /// Returns a message `Span` of OTLP.
    fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        // A late part of the server's half has no kind.
        let is_server = matches!(self.kind, 0 | dapper::otlp::Span::SERVER);
        let is_half = self.is_shared && is_server && self.id.0 != 0;
        let id = if is_half { self.id.server_half() } else { self.id };
        let parent = if is_half { self.id } else { self.parent };
        Content::Bytes(&self.trace.0.to_be_bytes()).put(1, &mut out);
        Content::Bytes(&id.0.to_be_bytes()).put(2, &mut out);
        // Some tracers give a root its own ID as its parent.
        if parent.0 != 0 && parent != id {
            Content::Bytes(&parent.0.to_be_bytes()).put(4, &mut out);
        }
        Content::Bytes(self.name.as_bytes()).put(5, &mut out);
        Content::Varint(self.kind).put(6, &mut out);
        // A late tag gets the time of its arrival, which is usually near that of its span.
        let start = self.start().unwrap_or_else(|| now() / 1_000);
        nanos(start).put(7, &mut out);
        nanos(start.saturating_add_signed(self.duration)).put(8, &mut out);
        out.extend(&self.tags.attributes);
        if !self.tags.has_peer {
            put_text(9, "peer.service", &self.remote.service, &mut out);
        }
        put_text(9, "network.peer.address", &self.remote.address, &mut out);
        put_port("network.peer.port", self.remote.port, &mut out);
        put_port("network.local.port", self.local.port, &mut out);
        for (time, text) in &self.annotations {
            put_message(11, &mut out, |out| {
                nanos(*time).put(1, out);
                Content::Bytes(text.as_bytes()).put(2, out);
            });
        }
        if self.tags.code != 0 {
            put_message(15, &mut out, |out| {
                Content::Bytes(self.tags.message.as_bytes()).put(2, out);
                Content::Varint(self.tags.code).put(3, out);
            });
        }
        let mut marks = Marks::default();
        marks.is_part = self.duration == 0;
        marks.is_untimed = self.start().is_none();
        if is_half && self.parent != self.id {
            marks.client_parent = self.parent;
        }
        marks.put(&mut out);
        out
    }

    /// Returns its timestamp, or else the time of its first annotation.
    fn start(&self) -> Option<u64> {
        if self.timestamp != 0 {
            return Some(self.timestamp);
        }
        self.annotations.iter().map(|(time, _)| *time).filter(|time| *time != 0).min()
    }
}

impl Tags {
    /// Adds a tag. In Zipkin, a span has failed if it has the tag `error`, which holds the reason.
    /// Python's tracers write a boolean there as `True` or `False`.
    fn add(&mut self, key: &str, value: &str) {
        match (key, value) {
            ("otel.status_code", "OK") => self.code = self.code.max(OK),
            ("otel.status_code", "ERROR") => self.code = ERROR,
            ("error", flag) if flag.eq_ignore_ascii_case("true") => self.code = ERROR,
            ("error", reason) if !reason.eq_ignore_ascii_case("false") => {
                self.code = ERROR;
                self.message = reason.into();
            }
            // A span above the limit is refused, so the rest need not be kept.
            _ if self.attributes.len() > MAX_SPAN_BYTES => {}
            ("error", _) => put_attribute(9, (key, "false"), &mut self.attributes),
            _ => {
                self.has_peer |= key == "peer.service";
                put_attribute(9, (key, value), &mut self.attributes);
            }
        }
    }
}

fn nanos(micros: u64) -> Content<'static> {
    Content::Fixed64(micros.saturating_mul(1_000))
}

/// Appends an attribute as the field with a number, unless its text is empty.
fn put_text(number: u32, key: &str, text: &str, out: &mut Vec<u8>) {
    if !text.is_empty() {
        put_attribute(number, (key, text), out);
    }
}

fn put_port(key: &str, port: u64, out: &mut Vec<u8>) {
    if port != 0 {
        put_message(9, out, |out| {
            Content::Bytes(key.as_bytes()).put(1, out);
            put_message(2, out, |out| Content::Varint(port).put(3, out));
        });
    }
}
