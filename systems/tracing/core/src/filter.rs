//! The conditions of a search. A trace matches if one of its spans meets all of them.
//!
//! Formats other than OTLP carry the status, the kind and the scope of a span as tags. People
//! search for those, so these fields also match under the names of their tags.
//!
//! A part of a span matches if it starts in time, and the joined span meets the other conditions.
//! No collector may have all parts, so each only names those for which joining matters.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::index::{Extent, Key};
use crate::otlp::{Origin, Span, UNKNOWN_SERVICE, Value, attributes, spans};
use crate::schema::{KINDS, STATUS_CODES};
use crate::trace::Trace;
use crate::wire::{last, repeated};

/// The conditions on a span.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Filter {
    /// The name of its service.
    pub service: Option<String>,
    /// Its own name.
    pub name: Option<String>,
    /// Attributes of the span, of one of its events, of its scope, or of its resource.
    pub attributes: Vec<Attribute>,
    /// Whether its status must be an error.
    pub only_errors: bool,
    /// The least and the most nanoseconds that it lasts.
    pub duration: (u64, u64),
    /// The first and the last time at which it may start.
    pub starts: (u64, u64),
}

/// An attribute as a person types it, who does not say which type it has.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Attribute {
    /// The key.
    pub key: String,
    /// The value as text. It also matches an element of an array, and an array in JSON.
    pub text: String,
    /// The bits of the value as a floating-point number, if it is one.
    pub double: Option<u64>,
}

impl Filter {
    /// The filter that every span passes.
    pub const ANY: Filter = Filter {
        service: None,
        name: None,
        attributes: Vec::new(),
        only_errors: false,
        duration: (0, u64::MAX),
        starts: (0, u64::MAX),
    };

    pub(crate) fn may_match(&self, extent: &Extent) -> bool {
        self.may_be_among(extent.starts, |key| extent.may_have(key))
    }

    /// Returns whether spans with this range of starts and these keys may have a match.
    pub(crate) fn may_be_among(&self, starts: (u64, u64), may_have: impl Fn(Key) -> bool) -> bool {
        let service = self.service.as_ref().map(|it| Key::service(it.as_bytes()));
        let name = self.name.as_ref().map(|it| Key::name(it.as_bytes()));
        let keys = [service, name, self.only_errors.then_some(Key::ERROR)];
        let may_have_part = || {
            may_have(Key::PART)
                && (service.is_none_or(&may_have) || may_have(Key::service(UNKNOWN_SERVICE)))
        };
        starts.0 <= self.starts.1
            && self.starts.0 <= starts.1
            && (keys.into_iter().flatten().all(&may_have) || may_have_part())
    }

    /// Returns whether a span is a part that bears on a condition, so that only its joined span
    /// shows whether it matches.
    pub(crate) fn depends_on_join(&self, span: &Span) -> bool {
        let bears_on_condition = || {
            self.duration != Filter::ANY.duration
                || self.service.as_ref().is_some_and(|name| name.as_bytes() == UNKNOWN_SERVICE)
                || self.name.as_ref().is_some_and(|name| name.as_bytes() == span.name)
                || self.only_errors && span.is_error()
                || self.attributes.iter().any(|attribute| attribute.is_of_span(span))
        };
        span.marks.is_part
            && (self.starts.0..=self.starts.1).contains(&span.start)
            && bears_on_condition()
    }

    /// Returns such parts in an export, each with its index there, unless their service is another.
    pub(crate) fn select_parts<'a>(&self, export: &'a [u8]) -> Vec<(u64, Span<'a>)> {
        let mut selected = Vec::new();
        for (index, (origin, span)) in (0..).zip(spans(export)) {
            let is_other =
                |name: &String| ![name.as_bytes(), UNKNOWN_SERVICE].contains(&origin.service);
            let span = Span::of(span);
            if !self.service.as_ref().is_some_and(is_other) && self.depends_on_join(&span) {
                selected.push((index, span));
            }
        }
        selected
    }

    /// Returns those of such parts in a whole trace whose joined spans match.
    pub(crate) fn confirm_parts<'a>(&self, trace: &Trace<'a>) -> Vec<Span<'a>> {
        let at_any_time = Filter { starts: Filter::ANY.starts, ..self.clone() };
        let mut confirmed = Vec::new();
        for node in &trace.nodes {
            let reports = [&node.span.bytes].into_iter().chain(&node.parts).map(|it| Span::of(it));
            let parts = Vec::from_iter(reports.filter(|span| self.depends_on_join(span)));
            let origin = Origin { scope: node.scope, ..trace.resources[node.resource] };
            if !parts.is_empty()
                && let Some(left) = self.left_to_spans(&origin)
                && at_any_time.matches(&Span::of(&node.message()), &left)
            {
                confirmed.extend(parts);
            }
        }
        confirmed
    }

    /// Returns the matching spans of an export, each with its index there and its origin.
    pub(crate) fn select<'a>(&self, export: &'a [u8]) -> Vec<(u64, Origin<'a>, Span<'a>)> {
        let mut selected = Vec::new();
        let mut position = None;
        let mut left = None;
        for (index, (origin, span)) in (0..).zip(spans(export)) {
            if position.replace(origin.position) != Some(origin.position) {
                left = self.left_to_spans(&origin);
            }
            let Some(left) = &left else { continue };
            let span = Span::of(span);
            if self.matches(&span, left) {
                selected.push((index, origin, span));
            }
        }
        selected
    }

    /// Returns the attributes that a span of this origin must have itself, or `None` if the
    /// resource has another service.
    fn left_to_spans(&self, origin: &Origin) -> Option<Vec<&Attribute>> {
        let is_other = |name: &String| *name != String::from_utf8_lossy(origin.service);
        let left = self.attributes.iter().filter(|it| !it.is_of_origin(origin));
        (!self.service.as_ref().is_some_and(is_other)).then(|| left.collect())
    }

    pub(crate) fn matches(&self, span: &Span, left: &[&Attribute]) -> bool {
        (self.starts.0..=self.starts.1).contains(&span.start)
            && (self.duration.0..=self.duration.1).contains(&span.duration())
            && self.name.as_ref().is_none_or(|name| name.as_bytes() == span.name)
            && (!self.only_errors || span.is_error())
            && left.iter().all(|attribute| attribute.is_of_span(span))
    }
}

impl Attribute {
    fn is_of_origin(&self, origin: &Origin) -> bool {
        let is_field = match self.key.as_str() {
            "service.name" => self.text.as_bytes() == origin.service,
            "otel.scope.name" | "otel.library.name" => self.is_field(origin.scope, 1),
            "otel.scope.version" | "otel.library.version" => self.is_field(origin.scope, 2),
            _ => false,
        };
        is_field || self.is_in(origin.resource, 1) || self.is_in(origin.scope, 3)
    }

    fn is_of_span(&self, span: &Span) -> bool {
        let events = || repeated(span.bytes, 11);
        let is_named = |names: &[&str], number: u64| {
            names.get(number as usize).is_some_and(|name| name.eq_ignore_ascii_case(&self.text))
        };
        let is_field = match self.key.as_str() {
            "error" if span.is_error() => self.text == "true",
            "error" => {
                self.text == "false" && attributes(span.bytes, 9).all(|(key, _)| key != b"error")
            }
            "otel.status_code" => is_named(STATUS_CODES, last(span.status, 3).number()),
            "otel.status_description" => self.is_field(span.status, 2),
            "span.kind" => is_named(KINDS, span.kind),
            "w3c.tracestate" => self.is_field(span.bytes, 3),
            "event" => events().any(|event| self.is_field(event, 2)),
            _ => false,
        };
        is_field || self.is_in(span.bytes, 9) || events().any(|event| self.is_in(event, 3))
    }

    fn is_field(&self, message: &[u8], number: u32) -> bool {
        last(message, number).bytes() == self.text.as_bytes()
    }

    fn is_in(&self, message: &[u8], number: u32) -> bool {
        let mut own = attributes(message, number).filter(|(key, _)| *key == self.key.as_bytes());
        own.any(|(_, value)| match value {
            Value::Array(array) => {
                repeated(array, 1).any(|it| self.equals(Value::of(it))) || self.spells(array)
            }
            value => self.equals(value),
        })
    }

    /// Returns whether the text is a whole array of texts, integers or booleans, as Jaeger's API
    /// shows it. People copy it from there into a search.
    fn spells(&self, array: &[u8]) -> bool {
        let Some(inner) = self.text.strip_prefix('[').and_then(|it| it.strip_suffix(']')) else {
            return false;
        };
        let elements = repeated(array, 1).map(|element| match Value::of(element) {
            Value::Text(text) => {
                let text = String::from_utf8_lossy(text).replace('\\', "\\\\").replace('"', "\\\"");
                Some(format!("\"{text}\""))
            }
            Value::Integer(number) => Some(number.to_string()),
            Value::Boolean(value) => Some(value.to_string()),
            _ => None,
        });
        elements.collect::<Option<Vec<_>>>().is_some_and(|all| all.join(",") == inner)
    }

    fn equals(&self, value: Value) -> bool {
        match value {
            Value::Text(text) => text == self.text.as_bytes(),
            Value::Boolean(value) => self.text.parse() == Ok(value),
            Value::Integer(value) => self.text.parse() == Ok(value),
            Value::Double(bits) => self.double == Some(bits),
            Value::Empty | Value::Array(_) | Value::Map(_) | Value::Bytes(_) => false,
        }
    }
}
