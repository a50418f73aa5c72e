//! An event exactly as it was recorded, before a model interprets its values.

use std::sync::Arc;

use super::event::{Event, Kind, Line, Term};
use super::value::Value;
use crate::clients::Client;

/// An event of a client. Unlike an [`Event`], it knows the kind of each value, and whether a value
/// is nil or missing.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct RawEvent {
    pub(crate) process: Client,
    pub(crate) kind: Kind,
    pub(crate) f: Option<Arc<str>>,
    pub(crate) key: Option<Value>,
    pub(crate) value: Option<Value>,
    pub(crate) error: Value,
}

impl RawEvent {
    /// Returns the value of an event of the function `f`. Errors if it is missing.
    pub(crate) fn needed_value(&self, f: &str) -> Result<&Value, String> {
        self.value.as_ref().ok_or_else(|| match self.kind {
            Kind::Invoke => format!("the {f} has no value: record its argument as \"value\""),
            _ => format!(
                "the response to the {f} has no value: record its result as \"value\", also if \
                 that is nil or null"
            ),
        })
    }

    /// Returns the event as notations see it.
    pub(super) fn into_event(self) -> Event {
        Event {
            process: self.process,
            kind: self.kind,
            f: self.f,
            key: self.key.map(Value::into_term),
            value: self.value.map_or(Term::Nil, Value::into_term),
            error: self.error.into_term(),
        }
    }
}

/// The content of a line.
pub(super) enum RawLine {
    /// An event of a client, with its time if it has one.
    Event(RawEvent, Option<Value>),
    Nemesis,
    /// A line of a log that is not part of the history.
    Other,
}

impl RawLine {
    pub(super) fn into_line(self) -> Line {
        match self {
            RawLine::Event(event, _) => Line::Event(event.into_event()),
            RawLine::Nemesis => Line::Nemesis,
            RawLine::Other => Line::Other,
        }
    }
}
