//! The messages of an export of OTLP, as tables. They validate protobuf, and translate JSON.

use alloc::format;
use alloc::string::String;

use crate::limits::MAX_DEPTH;
use crate::wire::{Content, fields};
use Type::{Boolean, Bytes, Count, Double, Enum, Flags, Id, Integer, Many, One, Text, Time};

/// The number of a field, its name in JSON, and its type.
pub type Field = (u32, &'static str, Type);

/// The type of a field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Type {
    /// `string`.
    Text,
    /// `bytes`, which JSON has in Base64.
    Bytes,
    /// `bytes`, which JSON has in hexadecimal.
    Id,
    /// `bool`.
    Boolean,
    /// `int64`.
    Integer,
    /// `uint32`.
    Count,
    /// `fixed32`.
    Flags,
    /// `fixed64`.
    Time,
    /// `double`.
    Double,
    /// An enum with a prefix and the names of its values.
    Enum(&'static str, &'static [&'static str]),
    /// A message.
    One(Message),
    /// A repeated message.
    Many(Message),
}

/// A message, with the name that OTLP gives it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[expect(missing_docs, reason = "OTLP defines them")]
pub enum Message {
    ExportTraceServiceRequest,
    ResourceSpans,
    Resource,
    ScopeSpans,
    InstrumentationScope,
    Span,
    Event,
    Link,
    Status,
    KeyValue,
    AnyValue,
    ArrayValue,
    KeyValueList,
}

/// The kinds of spans, by their numbers.
pub const KINDS: &[&str] = &["unspecified", "internal", "server", "client", "producer", "consumer"];

/// The codes of a span's status, by their numbers.
pub const STATUS_CODES: &[&str] = &["unset", "ok", "error"];

const ATTRIBUTES: Type = Many(Message::KeyValue);

const SPAN: &[Field] = &[
    (1, "traceId", Id),
    (2, "spanId", Id),
    (3, "traceState", Text),
    (4, "parentSpanId", Id),
    (5, "name", Text),
    (6, "kind", Enum("SPAN_KIND_", KINDS)),
    (7, "startTimeUnixNano", Time),
    (8, "endTimeUnixNano", Time),
    (9, "attributes", ATTRIBUTES),
    (10, "droppedAttributesCount", Count),
    (11, "events", Many(Message::Event)),
    (12, "droppedEventsCount", Count),
    (13, "links", Many(Message::Link)),
    (14, "droppedLinksCount", Count),
    (15, "status", One(Message::Status)),
    (16, "flags", Flags),
];

impl Message {
    /// Returns the fields. OTLP asks a receiver to accept others.
    pub fn fields(self) -> &'static [Field] {
        match self {
            Message::ExportTraceServiceRequest => {
                &[(1, "resourceSpans", Many(Message::ResourceSpans))]
            }
            Message::ResourceSpans => &[
                (1, "resource", One(Message::Resource)),
                (2, "scopeSpans", Many(Message::ScopeSpans)),
                (3, "schemaUrl", Text),
            ],
            Message::Resource => {
                &[(1, "attributes", ATTRIBUTES), (2, "droppedAttributesCount", Count)]
            }
            Message::ScopeSpans => &[
                (1, "scope", One(Message::InstrumentationScope)),
                (2, "spans", Many(Message::Span)),
                (3, "schemaUrl", Text),
            ],
            Message::InstrumentationScope => &[
                (1, "name", Text),
                (2, "version", Text),
                (3, "attributes", ATTRIBUTES),
                (4, "droppedAttributesCount", Count),
            ],
            Message::Span => SPAN,
            Message::Event => &[
                (1, "timeUnixNano", Time),
                (2, "name", Text),
                (3, "attributes", ATTRIBUTES),
                (4, "droppedAttributesCount", Count),
            ],
            Message::Link => &[
                (1, "traceId", Id),
                (2, "spanId", Id),
                (3, "traceState", Text),
                (4, "attributes", ATTRIBUTES),
                (5, "droppedAttributesCount", Count),
                (6, "flags", Flags),
            ],
            Message::Status => {
                &[(2, "message", Text), (3, "code", Enum("STATUS_CODE_", STATUS_CODES))]
            }
            Message::KeyValue => &[(1, "key", Text), (2, "value", One(Message::AnyValue))],
            Message::AnyValue => &[
                (1, "stringValue", Text),
                (2, "boolValue", Boolean),
                (3, "intValue", Integer),
                (4, "doubleValue", Double),
                (5, "arrayValue", One(Message::ArrayValue)),
                (6, "kvlistValue", One(Message::KeyValueList)),
                (7, "bytesValue", Bytes),
            ],
            Message::ArrayValue => &[(1, "values", Many(Message::AnyValue))],
            Message::KeyValueList => &[(1, "values", ATTRIBUTES)],
        }
    }

    /// Checks that bytes are this message. A text need not be UTF-8, because some SDKs cut long
    /// ones inside a character.
    ///
    /// # Errors
    /// Returns a sentence that names the malformed message.
    pub fn validate(self, bytes: &[u8]) -> Result<(), String> {
        self.validate_at(bytes, 0)
    }

    fn validate_at(self, bytes: &[u8], depth: usize) -> Result<(), String> {
        if depth > MAX_DEPTH {
            return Err(format!("Messages are nested more than {MAX_DEPTH} deep."));
        }
        let (known, mut found) = (self.fields(), fields(bytes));
        for (number, content) in found.by_ref() {
            // The numbers of a message have no gaps.
            let at = number.wrapping_sub(known[0].0) as usize;
            let Some((_, name, kind)) = known.get(at) else { continue };
            match (kind, content) {
                (One(inner) | Many(inner), Content::Bytes(bytes)) => {
                    inner.validate_at(bytes, depth + 1)?;
                }
                (Text | Bytes | Id, Content::Bytes(_))
                | (Boolean | Integer | Count | Enum(..), Content::Varint(_))
                | (Time | Double, Content::Fixed64(_))
                | (Flags, Content::Fixed32(_)) => {}
                _ => return Err(format!("The field {name} of a {self:?} has another type.")),
            }
        }
        match found.rest {
            [] => Ok(()),
            _ => Err(format!("The bytes of a message {self:?} are not valid protobuf.")),
        }
    }
}
