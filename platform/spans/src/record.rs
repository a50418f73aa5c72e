//! A finished span.

use std::time::{SystemTime, UNIX_EPOCH};

use crate::context::Context;

/// The bytes of a name, a text or an error that a span keeps.
pub const MAX_TEXT: usize = 256;

/// The role of a span. The numbers are those of OTLP.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// Work within a process.
    Internal = 1,
    /// The handling of a request.
    Server = 2,
    /// The wait for the response of another process.
    Client = 3,
    /// A message that gets no response.
    Producer = 4,
}

/// The value of an attribute.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Value {
    /// A text.
    Text(String),
    /// An integer.
    Integer(i64),
}

/// A span with all that a collector learns of it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Record {
    /// Its trace and its ID.
    pub context: Context,
    /// The ID of its parent, or 0.
    pub parent: u64,
    /// The kind of work. The console shows it to anybody, so it holds nothing that clients store.
    pub name: String,
    /// Its role.
    pub kind: Kind,
    /// Its start, as [`now`] counts.
    pub start: u64,
    /// Its end.
    pub end: u64,
    /// Its attributes.
    pub attributes: Vec<(&'static str, Value)>,
    /// Why the work has failed.
    pub error: Option<String>,
}

impl Record {
    /// Returns a new span below `parent` that lasts from `start` to `end`.
    pub fn below(parent: Context, name: &str, start: u64, end: u64) -> Record {
        Record {
            context: parent.next(),
            parent: parent.span,
            name: clip(name),
            kind: Kind::Internal,
            start,
            end: end.max(start),
            attributes: Vec::new(),
            error: None,
        }
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Value {
        Value::Text(clip(text))
    }
}

impl From<i64> for Value {
    fn from(number: i64) -> Value {
        Value::Integer(number)
    }
}

/// Returns the time in nanoseconds since 1970.
pub fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_nanos() as u64)
}

pub(crate) fn clip(text: &str) -> String {
    text[..text.floor_char_boundary(MAX_TEXT)].into()
}
