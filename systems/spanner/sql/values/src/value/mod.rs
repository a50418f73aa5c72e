//! Values and their order.

mod record;

use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

pub use self::record::Record;
pub(crate) use self::record::{check_comparable, check_records};
use crate::{Interval, Jsonb, Numeric};

/// The values of one row.
pub type Row = Vec<Value>;

/// A value. Its order is that of `ORDER BY`: NULL is last, and equals itself.
#[derive(Clone, Debug, Default)]
pub enum Value {
    /// NULL.
    #[default]
    Null,
    /// A boolean.
    Bool(bool),
    /// An integer, an OID, days since 2000, or microseconds since 2000 or since midnight.
    Int(i64),
    /// A `double precision`, or a `real` converted to one.
    Float(f64),
    /// A `numeric`.
    Numeric(Arc<Numeric>),
    /// A string.
    Text(Arc<str>),
    /// A `char(n)`, whose trailing spaces do not count in comparisons.
    Padded(Arc<str>),
    /// A `bytea`, a `uuid`, or bytes that have the order of an address, a `timetz` or an enum.
    Bytes(Arc<[u8]>),
    /// An interval.
    Interval(Interval),
    /// An array.
    Array(Arc<[Value]>),
    /// A `jsonb`.
    Jsonb(Jsonb),
    /// A record.
    Record(Arc<Record>),
    /// A `citext`, which compares in lower case.
    Caseless(Arc<str>),
}

const _: () = assert!(size_of::<Value>() <= 24, "Every column of every row has this size.");

/// The accessors return a default for a value of another kind, so a wrong filter cannot panic.
impl Value {
    /// Returns whether it is NULL.
    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null)
    }

    /// Returns whether it is true, and so neither false nor NULL.
    pub fn is_true(&self) -> bool {
        matches!(self, Value::Bool(true))
    }

    /// Returns the integer.
    pub fn int(&self) -> i64 {
        if let Value::Int(number) = self { *number } else { 0 }
    }

    /// Returns the floating-point number.
    pub fn float(&self) -> f64 {
        if let Value::Float(number) = self { *number } else { 0.0 }
    }

    /// Returns the `numeric`.
    pub fn numeric(&self) -> &Numeric {
        static NAN: Numeric = Numeric::NaN;
        if let Value::Numeric(number) = self { number } else { &NAN }
    }

    /// Returns the string, with any padding.
    pub fn text(&self) -> &str {
        match self {
            Value::Text(text) | Value::Padded(text) | Value::Caseless(text) => text,
            _ => "",
        }
    }

    /// Returns the bytes of a `bytea`, a `uuid` or a string.
    pub fn bytes(&self) -> &[u8] {
        if let Value::Bytes(bytes) = self { bytes } else { self.text().as_bytes() }
    }

    /// Returns the interval.
    pub fn interval(&self) -> Interval {
        if let Value::Interval(interval) = self { *interval } else { Interval::default() }
    }

    /// Returns the elements of an array.
    pub fn elements(&self) -> &[Value] {
        if let Value::Array(elements) = self { elements } else { &[] }
    }

    /// Returns the `jsonb`.
    pub fn jsonb(&self) -> &Jsonb {
        if let Value::Jsonb(document) = self { document } else { &Jsonb::Null }
    }

    /// Returns the fields of a record.
    pub fn fields(&self) -> &[Value] {
        if let Value::Record(record) = self { record.fields() } else { &[] }
    }

    /// Estimates the bytes of memory that it holds.
    pub fn size(&self) -> usize {
        size_of::<Value>()
            + match self {
                Value::Numeric(number) => 64 + number.size(),
                Value::Text(_) | Value::Padded(_) | Value::Bytes(_) => 16 + self.bytes().len(),
                Value::Caseless(text) => 16 + text.len(),
                Value::Array(elements) => 16 + elements.iter().map(Value::size).sum::<usize>(),
                Value::Jsonb(document) => document.size(),
                Value::Record(record) => record.size(),
                _ => 0,
            }
    }

    /// Returns whether no function can tell two values apart. Equal values can differ, as `1.0` and
    /// `1.00` do, or `1 month` and `30 days`.
    pub fn is_identical(&self, other: &Value) -> bool {
        if self != other {
            return false;
        }
        match (self, other) {
            (Value::Float(a), Value::Float(b)) => a.is_nan() || a.to_bits() == b.to_bits(),
            (Value::Numeric(a), Value::Numeric(b)) => match (&**a, &**b) {
                (Numeric::Finite(_, own), Numeric::Finite(_, others)) => own == others,
                _ => true,
            },
            (Value::Padded(a), Value::Padded(b)) | (Value::Caseless(a), Value::Caseless(b)) => {
                a == b
            }
            (Value::Interval(a), Value::Interval(b)) => a == b,
            (Value::Array(a), Value::Array(b)) => {
                a.iter().zip(b.iter()).all(|(a, b)| a.is_identical(b))
            }
            (Value::Jsonb(a), Value::Jsonb(b)) => a.to_string() == b.to_string(),
            (Value::Record(a), Value::Record(b)) => {
                a.columns().zip(b.columns()).all(|(a, b)| a.0 == b.0 && a.1.is_identical(b.1))
            }
            _ => true,
        }
    }

    /// Returns the bits of a float, such that their order as integers is SQL's.
    pub(crate) fn float_key(number: f64) -> u64 {
        let bits = if number.is_nan() { f64::NAN.abs() } else { number + 0.0 }.to_bits();
        if bits >> 63 == 0 { bits | 1 << 63 } else { !bits }
    }
}

/// Returns a text in lower case. As in the C library, each character becomes exactly one.
pub(crate) fn lower_case(text: &str) -> impl Iterator<Item = char> {
    text.chars().map(|it| it.to_lowercase().next().unwrap_or(it))
}

/// Returns a `char(n)` without its trailing spaces.
fn unpadded(text: &str) -> &[u8] {
    let mut bytes = text.as_bytes();
    while let [rest @ .., b' '] = bytes {
        bytes = rest;
    }
    bytes
}

impl Ord for Value {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Value::Int(a), Value::Int(b)) => a.cmp(b),
            _ => self.compare(other),
        }
    }
}

impl Value {
    /// Compares values of any kind. It is too large to be inlined.
    fn compare(&self, other: &Self) -> Ordering {
        use Value::*;
        match (self, other) {
            (Int(a), Int(b)) => a.cmp(b),
            (Text(a), Text(b)) => a.cmp(b),
            (Bool(a), Bool(b)) => a.cmp(b),
            (Float(a), Float(b)) => Value::float_key(*a).cmp(&Value::float_key(*b)),
            (Numeric(a), Numeric(b)) => a.compare(b),
            (Padded(a), Padded(b)) => unpadded(a).cmp(unpadded(b)),
            (Caseless(a), Caseless(b)) => lower_case(a).cmp(lower_case(b)),
            (Bytes(a), Bytes(b)) => a.cmp(b),
            (Interval(a), Interval(b)) => a.span().cmp(&b.span()),
            (Array(a), Array(b)) => a.cmp(b),
            (Jsonb(a), Jsonb(b)) => a.compare(b),
            (Record(a), Record(b)) => a.compare(b),
            _ => self.is_null().cmp(&other.is_null()),
        }
    }
}

impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Value {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        if let (Value::Int(a), Value::Int(b)) = (self, other) {
            return a == b;
        }
        std::mem::discriminant(self) == std::mem::discriminant(other) && self.cmp(other).is_eq()
    }
}

impl Eq for Value {}

impl Hash for Value {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Value::Null => state.write_u8(0),
            Value::Bool(truth) => truth.hash(state),
            Value::Int(number) => number.hash(state),
            Value::Float(number) => Value::float_key(*number).hash(state),
            Value::Numeric(number) => number.key().hash(state),
            Value::Text(text) => text.hash(state),
            Value::Padded(text) => unpadded(text).hash(state),
            Value::Caseless(text) => lower_case(text).collect::<String>().hash(state),
            Value::Bytes(bytes) => bytes.hash(state),
            Value::Interval(interval) => interval.span().hash(state),
            Value::Array(elements) => elements.hash(state),
            Value::Jsonb(document) => {
                let mut key = Vec::new();
                crate::jsonb::stored::encode_key(document, &mut key);
                key.hash(state);
            }
            Value::Record(record) => record.fields().hash(state),
        }
    }
}

macro_rules! conversions {
    ($($name:ident: $from:ty => $value:expr;)*) => {$(
        impl From<$from> for Value {
            fn from($name: $from) -> Value {
                $value
            }
        }
    )*};
}

conversions! {
    truth: bool => Value::Bool(truth);
    number: i64 => Value::Int(number);
    number: i32 => Value::Int(number.into());
    number: u32 => Value::Int(number.into());
    number: usize => Value::Int(number as i64);
    number: f64 => Value::Float(number);
    number: Numeric => Value::Numeric(Arc::new(number));
    text: &str => Value::Text(text.into());
    text: &String => Value::Text(text.as_str().into());
    text: String => Value::Text(text.into());
    bytes: Vec<u8> => Value::Bytes(bytes.into());
    interval: Interval => Value::Interval(interval);
    elements: Vec<Value> => Value::Array(elements.into());
    document: Jsonb => Value::Jsonb(document);
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(option: Option<T>) -> Value {
        option.map_or(Value::Null, Into::into)
    }
}
