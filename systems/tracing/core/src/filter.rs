//! The conditions of a search. A trace matches if one of its spans meets all of them.
//!
//! Formats other than OTLP carry the status, the kind and the scope of a span as tags. People
//! search for those, so these fields also match under the names of their tags.
//! They are `error`, `otel.status_code`, `otel.status_description`, `span.kind`, `w3c.tracestate`,
//! `event` for the name of an event, and `otel.scope.name` and `otel.scope.version`, also with
//! `library` for `scope`.
//!
//! All conditions apply to the joined span, of which no collector may have all parts. So a
//! collector *nominates* each report that matches alone, and each that may match once it is joined.
//! The reader joins the parts, and decides.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::array_text::is_spelled;
use crate::index::{Extent, Key};
use crate::limits::MAX_PART_LEAD;
use crate::otlp::{Origin, Span, UNKNOWN_SERVICE, Value, attributes, spans};
use crate::schema::{KINDS, STATUS_CODES};
use crate::trace::{Node, Trace};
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

    /// Returns whether spans with this range of starts and these keys may have a nominee.
    pub(crate) fn may_be_among(&self, starts: (u64, u64), may_have: impl Fn(Key) -> bool) -> bool {
        let service = self.service.as_ref().map(|it| Key::service(it.as_bytes()));
        let name = self.name.as_ref().map(|it| Key::name(it.as_bytes()));
        let error = self.only_errors.then_some(Key::ERROR);
        let is_in_range = starts.0 <= self.starts.1 && self.starts.0 <= starts.1;
        if is_in_range && [service, name, error].into_iter().flatten().all(&may_have) {
            return true;
        }
        let may_have_part = self.may_have_own_part(&may_have);
        let may_supply =
            !self.attributes.is_empty() || [name, error].into_iter().flatten().any(&may_have);
        may_have_part && (is_in_range || may_supply && self.earliest_part() <= starts.1)
    }

    /// Returns whether spans with these keys may have a part of a span of its service.
    fn may_have_own_part(&self, may_have: impl Fn(Key) -> bool) -> bool {
        let has_service = |name: &String| may_have(Key::service(name.as_bytes()));
        may_have(Key::PART)
            && (self.service.as_ref().is_none_or(has_service)
                || may_have(Key::service(UNKNOWN_SERVICE)))
    }

    /// Returns whether it has a condition that a later part can decide.
    pub(crate) fn depends_on_parts(&self) -> bool {
        self.name.is_some() || self.only_errors || !self.attributes.is_empty()
    }

    /// Returns the filter with only the conditions that no part changes.
    pub(crate) fn relaxed(&self) -> Filter {
        Filter { service: self.service.clone(), starts: self.starts, ..Filter::ANY }
    }

    /// Returns whether spans with these keys may have [amendments](crate::amendments).
    pub(crate) fn may_be_amended(&self, may_have: impl Fn(Key) -> bool) -> bool {
        let may_rename = |name: &String| {
            may_have(Key::name(name.as_bytes())) || may_have(Key::service(UNKNOWN_SERVICE))
        };
        self.may_have_own_part(&may_have)
            && (!self.attributes.is_empty()
                || self.name.as_ref().is_some_and(may_rename)
                || self.only_errors && may_have(Key::ERROR))
    }

    /// Returns whether a part with this origin may belong to a span of its service.
    pub(crate) fn admits_part_from(&self, origin: &Origin) -> bool {
        origin.service == UNKNOWN_SERVICE
            || self.service.as_ref().is_none_or(|name| name.as_bytes() == origin.service)
    }

    /// Returns whether a part has the name, the error or a tag that it asks for.
    pub(crate) fn is_supplied_by(&self, part: &Span) -> bool {
        self.name.as_ref().is_some_and(|name| name.as_bytes() == part.name)
            || self.only_errors && part.is_error()
            || self.attributes.iter().any(|attribute| attribute.is_of_span(part))
    }

    /// Returns whether a part may replace what makes its span match. Only a part without a service
    /// renames a span.
    pub(crate) fn may_be_contradicted_by(&self, origin: &Origin, part: &Span) -> bool {
        let is_other = |name: &String| !part.name.is_empty() && name.as_bytes() != part.name;
        origin.service == UNKNOWN_SERVICE && self.name.as_ref().is_some_and(is_other)
            || self.attributes.iter().any(|attribute| attribute.may_be_replaced_by(part))
    }

    /// Returns the parts in an export that may make their spans match, each with its index there.
    pub(crate) fn select_parts<'a>(&self, export: &'a [u8]) -> Vec<(u64, Span<'a>)> {
        let mut selected = Vec::new();
        for (index, (origin, span)) in (0..).zip(spans(export)) {
            let span = Span::of(span);
            if self.admits_part_from(&origin) && self.may_complete_match(&span) {
                selected.push((index, span));
            }
        }
        selected
    }

    /// Returns the joined spans of a trace that match.
    pub(crate) fn confirm<'a, 'b>(&self, trace: &'b Trace<'a>) -> Vec<&'b Node<'a>> {
        let is_match = |node: &&Node| {
            let origin = Origin { scope: node.scope, ..trace.resources[node.resource] };
            self.accepts(&origin, &Span::of(&node.message()))
        };
        trace.nodes.iter().filter(is_match).collect()
    }

    /// Returns the first report of a matching span that a collector nominates without amendments.
    pub(crate) fn find_nominee<'a>(&self, trace: &Trace, node: &Node<'a>) -> Option<Span<'a>> {
        let origin = Origin { scope: node.scope, ..trace.resources[node.resource] };
        let first = Span::of(node.span.bytes);
        if self.accepts(&origin, &first) || self.may_complete_match(&first) {
            return Some(first);
        }
        node.parts.iter().map(|it| Span::of(it)).find(|it| self.may_complete_match(it))
    }

    /// Returns whether a span of this origin meets all conditions.
    pub(crate) fn accepts(&self, origin: &Origin, span: &Span) -> bool {
        self.left_to_spans(origin).is_some_and(|left| self.matches(span, &left))
    }

    /// Returns whether a span is a part that may make its joined span match. An unfinished span
    /// gets its duration by the join, and any later part can supply a name, an error or a tag.
    fn may_complete_match(&self, span: &Span) -> bool {
        if !span.marks.is_part || span.start < self.earliest_part() {
            return false;
        }
        let is_in_range = (self.starts.0..=self.starts.1).contains(&span.start);
        is_in_range && self.duration.0 > 0 || self.is_supplied_by(span)
    }

    /// Returns the earliest time of a part that a collector nominates. There is no latest.
    pub(crate) fn earliest_part(&self) -> u64 {
        self.starts.0.saturating_sub(MAX_PART_LEAD)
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

    /// Returns whether a part sets it to another value.
    fn may_be_replaced_by(&self, part: &Span) -> bool {
        let has_field = match self.key.as_str() {
            "error" | "otel.status_code" | "otel.status_description" => !part.status.is_empty(),
            "span.kind" => part.kind != 0,
            _ => false,
        };
        let has_key = attributes(part.bytes, 9).any(|(key, _)| key == self.key.as_bytes());
        (has_field || has_key) && !self.is_of_span(part)
    }

    fn is_field(&self, message: &[u8], number: u32) -> bool {
        last(message, number).bytes() == self.text.as_bytes()
    }

    fn is_in(&self, message: &[u8], number: u32) -> bool {
        let mut own = attributes(message, number).filter(|(key, _)| *key == self.key.as_bytes());
        own.any(|(_, value)| match value {
            Value::Array(array) => {
                repeated(array, 1).any(|it| self.equals(Value::of(it)))
                    || is_spelled(array, &self.text)
            }
            value => self.equals(value),
        })
    }

    fn equals(&self, value: Value) -> bool {
        match value {
            Value::Text(text) => text == self.text.as_bytes(),
            Value::Boolean(value) => self.text.parse() == Ok(value),
            Value::Integer(value) => self.text.parse() == Ok(value),
            Value::Double(bits) => self.double == Some(bits),
            Value::Empty => self.text.is_empty(),
            Value::Array(_) | Value::Map(_) | Value::Bytes(_) => false,
        }
    }
}
