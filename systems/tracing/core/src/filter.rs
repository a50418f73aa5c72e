//! The conditions of a search. A trace matches if one of its spans meets all of them.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::index::{Extent, Key};
use crate::otlp::{Origin, Span, Value, attributes};
use crate::wire::repeated;

/// The conditions on a span.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Filter {
    /// The name of its service.
    pub service: Option<String>,
    /// Its own name.
    pub name: Option<String>,
    /// Attributes of the span, of one of its events, or of its resource.
    pub attributes: Vec<Attribute>,
    /// Whether its status must be an error.
    pub only_errors: bool,
    /// The least and the most nanoseconds that it lasts.
    pub duration: (u64, u64),
    /// The first and the last time at which it may start.
    pub starts: (u64, u64),
}

/// An attribute as a person types it, who does not say which type it has.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Attribute {
    /// The key.
    pub key: String,
    /// The value as text. It also matches an element of an array.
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
        let service = self.service.as_ref().map(|it| Key::service(it.as_bytes()));
        let name = self.name.as_ref().map(|it| Key::name(it.as_bytes()));
        let keys = [service, name, self.only_errors.then_some(Key::ERROR)];
        extent.starts.0 <= self.starts.1
            && self.starts.0 <= extent.starts.1
            && keys.into_iter().flatten().all(|key| extent.may_have(key))
    }

    /// Returns the attributes that a span of this resource must have itself, or `None` if the
    /// resource has another service.
    pub(crate) fn left_to_spans(&self, origin: &Origin) -> Option<Vec<&Attribute>> {
        let is_other = |name: &String| *name != String::from_utf8_lossy(origin.service);
        let left = self.attributes.iter().filter(|it| !it.is_in(origin.resource, 1));
        (!self.service.as_ref().is_some_and(is_other)).then(|| left.collect())
    }

    pub(crate) fn matches(&self, span: &Span, left: &[&Attribute]) -> bool {
        let has = |it: &&Attribute| {
            it.is_in(span.bytes, 9) || repeated(span.bytes, 11).any(|event| it.is_in(event, 3))
        };
        (self.starts.0..=self.starts.1).contains(&span.start)
            && (self.duration.0..=self.duration.1).contains(&span.duration())
            && self.name.as_ref().is_none_or(|name| name.as_bytes() == span.name)
            && (!self.only_errors || span.is_error())
            && left.iter().all(has)
    }
}

impl Attribute {
    fn is_in(&self, message: &[u8], number: u32) -> bool {
        let mut own = attributes(message, number).filter(|(key, _)| *key == self.key.as_bytes());
        own.any(|(_, value)| match value {
            Value::Array(array) => repeated(array, 1).any(|it| self.equals(Value::of(it))),
            value => self.equals(value),
        })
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
