//! Views of an export of OTLP, and an encoder that makes an export of chosen spans.
//!
//! The views accept any bytes, and show defaults in place of what is malformed.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::id::{SpanId, TraceId};
use crate::wire::{Content, fields, last, repeated};

/// The name that OpenTelemetry gives a service without one.
pub(crate) const UNKNOWN_SERVICE: &[u8] = b"unknown_service";

/// The numbers of the fields that a collector adds to the message `Span` for Zipkin's spans. They
/// belong to version 2 of the [block format](crate::block). Other readers of OTLP skip them.
const IS_PART: u32 = 50_001;
const IS_UNTIMED: u32 = 50_002;
const CLIENT_PARENT: u32 = 50_003;

/// The attributes with which a span names what it calls, the most specific one first.
const CALLEE_KEYS: [&str; 5] =
    ["peer.service", "service.peer.name", "db.system.name", "db.system", "messaging.system"];

/// The process and the library that have made a span.
#[derive(Clone, Copy, Debug)]
pub struct Origin<'a> {
    /// The position of the resource in its export, and that of the scope in the resource.
    pub position: (usize, usize),
    /// The message `Resource`.
    pub resource: &'a [u8],
    /// The message `InstrumentationScope`.
    pub scope: &'a [u8],
    /// The schemas of the resource and of the scope.
    pub schema_urls: [&'a [u8]; 2],
    /// The attribute `service.name` of the resource.
    pub service: &'a [u8],
}

/// The scalar fields of a span. Times are nanoseconds since 1970.
#[derive(Clone, Copy, Debug, Default)]
pub struct Span<'a> {
    /// The whole message.
    pub bytes: &'a [u8],
    /// The trace, or 0 if its ID is invalid.
    pub trace: TraceId,
    /// The span's own ID, or 0 if it is invalid.
    pub id: SpanId,
    /// The ID of the parent as it was sent. A root has none, or zeros.
    pub parent: &'a [u8],
    /// The operation.
    pub name: &'a [u8],
    /// An index into [`KINDS`](crate::schema::KINDS).
    pub kind: u64,
    /// The time at which it began.
    pub start: u64,
    /// The time at which it ended. It may be before the start.
    pub end: u64,
    /// The message `Status`.
    pub status: &'a [u8],
    /// Its marks, if it has come in one of Zipkin's formats.
    pub marks: Marks,
}

/// The facts about a span of Zipkin for which OTLP has no field.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
#[non_exhaustive]
pub struct Marks {
    /// Whether it has no duration, so that it may be one of several reports of a span.
    pub is_part: bool,
    /// Whether it has come without any time, so that its start is that of its arrival.
    pub is_untimed: bool,
    /// In the server's half of a shared span, the parent of the client's half. Otherwise 0.
    pub client_parent: SpanId,
}

/// The value of an attribute.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Value<'a> {
    /// No value.
    Empty,
    /// A text, which may be invalid UTF-8.
    Text(&'a [u8]),
    /// True or false.
    Boolean(bool),
    /// An integer.
    Integer(i64),
    /// The bits of a floating-point number.
    Double(u64),
    /// A message whose field 1 has values.
    Array(&'a [u8]),
    /// A message whose field 1 has attributes.
    Map(&'a [u8]),
    /// Any bytes.
    Bytes(&'a [u8]),
}

/// Returns the message of each span of an export, with its origin.
pub fn spans(export: &[u8]) -> impl Iterator<Item = (Origin<'_>, &[u8])> {
    repeated(export, 1).enumerate().flat_map(|(outer, of_resource)| {
        let [resource, url] = [1, 3].map(|number| last(of_resource, number).bytes());
        let service = text_attribute(resource, b"service.name").unwrap_or(UNKNOWN_SERVICE);
        repeated(of_resource, 2).enumerate().flat_map(move |(inner, of_scope)| {
            let [scope, own_url] = [1, 3].map(|number| last(of_scope, number).bytes());
            let (position, schema_urls) = ((outer, inner), [url, own_url]);
            let origin = Origin { position, resource, scope, schema_urls, service };
            repeated(of_scope, 2).map(move |span| (origin, span))
        })
    })
}

/// Returns an export for each of these traces. It is empty if no export has a span of the trace.
pub fn split<'a>(
    traces: &[TraceId],
    exports: impl IntoIterator<Item = &'a [u8]>,
) -> Vec<(TraceId, Vec<u8>)> {
    let mut encoders = BTreeMap::from_iter(traces.iter().map(|id| (*id, Encoder::default())));
    for export in exports {
        encoders.values_mut().for_each(Encoder::change_source);
        for (origin, span) in spans(export) {
            if let Some(encoder) = encoders.get_mut(&Span::of(span).trace) {
                encoder.push(&origin, span);
            }
        }
    }
    traces.iter().map(|id| (*id, encoders.remove(id).unwrap_or_default().finish())).collect()
}

/// Returns the keys and the values of the attributes in a field of a message.
pub fn attributes(message: &[u8], number: u32) -> impl Iterator<Item = (&[u8], Value<'_>)> {
    repeated(message, number).map(|pair| (last(pair, 1).bytes(), Value::of(last(pair, 2).bytes())))
}

/// Returns an attribute of a resource, if it is a text that is not empty.
pub fn text_attribute<'a>(resource: &'a [u8], wanted: &[u8]) -> Option<&'a [u8]> {
    attributes(resource, 1).find_map(|(key, value)| match value {
        Value::Text(text) if key == wanted && !text.is_empty() => Some(text),
        _ => None,
    })
}

impl<'a> Span<'a> {
    /// The kind of a span that handles a call.
    pub const SERVER: u64 = 2;
    /// The kind of a span that makes a call and waits for its response.
    pub const CLIENT: u64 = 3;
    /// The kind of a span that sends a message.
    pub const PRODUCER: u64 = 4;
    /// The kind of a span that handles a message, for which the sender does not wait.
    pub const CONSUMER: u64 = 5;

    /// Reads a message.
    pub fn of(bytes: &'a [u8]) -> Span<'a> {
        let mut span = Span { bytes, ..Span::default() };
        for (number, content) in fields(bytes) {
            match number {
                1 => span.trace = TraceId::of(content.bytes()),
                2 => span.id = SpanId::of(content.bytes()),
                4 => span.parent = content.bytes(),
                5 => span.name = content.bytes(),
                6 => span.kind = content.number(),
                7 => span.start = content.number(),
                8 => span.end = content.number(),
                15 => span.status = content.bytes(),
                IS_PART => span.marks.is_part = content.number() != 0,
                IS_UNTIMED => span.marks.is_untimed = content.number() != 0,
                CLIENT_PARENT => span.marks.client_parent = SpanId(content.number()),
                _ => {}
            }
        }
        span
    }

    /// Returns the nanoseconds from its start to its end, or 0 if it ends before it starts.
    pub fn duration(&self) -> u64 {
        self.end.saturating_sub(self.start)
    }

    /// Returns whether its status is an error.
    pub fn is_error(&self) -> bool {
        last(self.status, 3).number() == 2
    }

    /// Returns the name of the service, the database or the broker that it calls, if it has one.
    pub fn callee(&self) -> Option<&'a [u8]> {
        if !matches!(self.kind, Span::CLIENT | Span::PRODUCER) {
            return None;
        }
        let names = attributes(self.bytes, 9).filter_map(|(key, value)| match value {
            Value::Text(name) if !name.is_empty() => {
                Some((CALLEE_KEYS.iter().position(|it| it.as_bytes() == key)?, name))
            }
            _ => None,
        });
        names.min().map(|(_, name)| name)
    }
}

impl Marks {
    /// Appends the marks to a message `Span`.
    pub fn put(self, out: &mut Vec<u8>) {
        if self.is_part {
            Content::Varint(1).put(IS_PART, out);
        }
        if self.is_untimed {
            Content::Varint(1).put(IS_UNTIMED, out);
        }
        if self.client_parent != SpanId(0) {
            Content::Fixed64(self.client_parent.0).put(CLIENT_PARENT, out);
        }
    }
}

impl<'a> Value<'a> {
    /// Reads a message `AnyValue`.
    pub fn of(message: &'a [u8]) -> Value<'a> {
        fields(message).fold(Value::Empty, |earlier, (number, content)| match number {
            1 => Value::Text(content.bytes()),
            2 => Value::Boolean(content.number() != 0),
            3 => Value::Integer(content.number() as i64),
            4 => Value::Double(content.number()),
            5 => Value::Array(content.bytes()),
            6 => Value::Map(content.bytes()),
            7 => Value::Bytes(content.bytes()),
            _ => earlier,
        })
    }
}

/// Makes an export of spans from other exports. Neighbours with one origin share it.
#[derive(Default)]
pub struct Encoder {
    bytes: Vec<u8>,
    /// The position of the last span's origin.
    position: Option<(usize, usize)>,
    /// Where the open `ResourceSpans` and `ScopeSpans` begin.
    starts: [usize; 2],
}

impl Encoder {
    /// The bytes of the length of an open message. Protobuf allows a number to be padded, so the
    /// length is filled in without moving the message. 28 bits are enough for 256 MiB.
    const LENGTH_BYTES: usize = 4;

    /// Appends a span.
    pub fn push(&mut self, origin: &Origin, span: &[u8]) {
        if self.position.is_none_or(|(resource, _)| resource != origin.position.0) {
            self.open(0, origin.resource, origin.schema_urls[0]);
        }
        if self.position.replace(origin.position) != Some(origin.position) {
            self.open(1, origin.scope, origin.schema_urls[1]);
        }
        Content::Bytes(span).put(2, &mut self.bytes);
        for start in self.starts {
            let length = self.bytes.len() - start;
            let groups = [length | 128, length >> 7 | 128, length >> 14 | 128, length >> 21];
            self.bytes[start - Self::LENGTH_BYTES..start]
                .copy_from_slice(&groups.map(|it| it as u8));
        }
    }

    /// Notes that the next spans come from another export, whose positions mean other origins.
    pub fn change_source(&mut self) {
        self.position = None;
    }

    /// Returns the export so far.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the export.
    pub fn finish(self) -> Vec<u8> {
        self.bytes
    }

    /// Begins a `ResourceSpans` at level 0, or a `ScopeSpans` at level 1.
    fn open(&mut self, level: u8, head: &[u8], schema_url: &[u8]) {
        self.bytes.push((level + 1) << 3 | 2);
        self.bytes.extend_from_slice(&[0; Self::LENGTH_BYTES]);
        self.starts[usize::from(level)] = self.bytes.len();
        for (number, bytes) in [(1, head), (3, schema_url)] {
            if !bytes.is_empty() {
                Content::Bytes(bytes).put(number, &mut self.bytes);
            }
        }
    }
}
