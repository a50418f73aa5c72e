//! A `jsonb`, which is a tree. A `json` is only a text that was checked.

pub(crate) mod reader;
pub(crate) mod stored;

use std::cmp::Ordering;
use std::fmt::{self, Display, Write};
use std::sync::Arc;

use crate::size::check_size;
use crate::{Error, Numeric, Result, error};

/// The most arrays and objects within each other. Every walk over a document recurses, with less
/// than a kilobyte of stack for each level.
pub const MAX_JSON_DEPTH: usize = 1000;

/// A key of an object, and its value.
pub type Member = (Arc<str>, Jsonb);

/// A `jsonb`. Two are equal if they differ at most in the zeros at the end of their numbers.
#[derive(Clone, Debug)]
pub enum Jsonb {
    /// JSON's `null`, which is not SQL's NULL.
    Null,
    /// A string.
    String(Arc<str>),
    /// A finite number.
    Number(Arc<Numeric>),
    /// A boolean.
    Bool(bool),
    /// An array.
    Array(Arc<[Jsonb]>),
    /// An object. Its keys differ, and ascend by their length and then by their bytes.
    Object(Arc<[Member]>),
}

impl Jsonb {
    /// Parses a document.
    pub fn parse(text: &str) -> Result<Jsonb> {
        reader::Reader::whole(text, reader::Reader::tree)
    }

    /// Makes an object. Of several members with one key, the last stays.
    pub fn object(mut members: Vec<Member>) -> Jsonb {
        members.reverse();
        members.sort_by(|a, b| compare_keys(&a.0, &b.0));
        members.dedup_by(|a, b| a.0 == b.0);
        Jsonb::Object(members.into())
    }

    /// Returns the elements of an array, and none for anything else.
    pub fn elements(&self) -> &[Jsonb] {
        if let Jsonb::Array(elements) = self { elements } else { &[] }
    }

    /// Returns the members of an object, and none for anything else.
    pub fn members(&self) -> &[Member] {
        if let Jsonb::Object(members) = self { members } else { &[] }
    }

    /// Returns the value of an object's member.
    pub fn member(&self, key: &str) -> Option<&Jsonb> {
        let members = self.members();
        let index = members.binary_search_by(|it| compare_keys(&it.0, key)).ok()?;
        Some(&members[index].1)
    }

    /// Returns whether it is neither an array nor an object.
    pub fn is_scalar(&self) -> bool {
        !matches!(self, Jsonb::Array(_) | Jsonb::Object(_))
    }

    /// Returns the result of `jsonb_typeof`.
    pub fn kind(&self) -> &'static str {
        match self {
            Jsonb::Null => "null",
            Jsonb::String(_) => "string",
            Jsonb::Number(_) => "number",
            Jsonb::Bool(_) => "boolean",
            Jsonb::Array(_) => "array",
            Jsonb::Object(_) => "object",
        }
    }

    /// Estimates the bytes of memory that it holds, or that its text needs if that is more.
    pub fn size(&self) -> usize {
        size_of::<Jsonb>()
            + match self {
                Jsonb::Null | Jsonb::Bool(_) => 0,
                Jsonb::String(text) => 16 + text.len(),
                Jsonb::Number(number) => 64 + number.size() + number.scale() as usize,
                Jsonb::Array(elements) => 16 + elements.iter().map(Jsonb::size).sum::<usize>(),
                Jsonb::Object(members) => {
                    16 + members.iter().map(|it| 32 + it.0.len() + it.1.size()).sum::<usize>()
                }
            }
    }

    /// Appends the text of `jsonb_pretty`, for a value within this many others.
    pub(crate) fn write_pretty(&self, level: usize, out: &mut String) -> Result<()> {
        const INDENT: &str = "    ";
        let (open, close) = match self {
            Jsonb::Array(_) => ('[', ']'),
            Jsonb::Object(_) => ('{', '}'),
            _ => {
                let _ = write!(out, "{self}");
                return Ok(());
            }
        };
        let elements = self.elements().iter().map(|it| (None, it));
        let members = self.members().iter().map(|it| (Some(&it.0), &it.1));
        out.push(open);
        for (index, (key, value)) in elements.chain(members).enumerate() {
            check_size(out.len())?;
            *out += if index == 0 { "\n" } else { ",\n" };
            *out += &INDENT.repeat(level + 1);
            if let Some(key) = key {
                let _ = write!(out, "{}: ", Quoted(key));
            }
            value.write_pretty(level + 1, out)?;
        }
        let _ = write!(out, "\n{}{close}", INDENT.repeat(level));
        Ok(())
    }

    /// Compares two documents. PostgreSQL sorts an empty array first, but only as a whole document.
    pub(crate) fn compare(&self, other: &Jsonb) -> Ordering {
        let by_emptiness = other.is_empty_array().cmp(&self.is_empty_array());
        by_emptiness.then_with(|| self.compare_parts(other))
    }

    pub(crate) fn compare_parts(&self, other: &Jsonb) -> Ordering {
        match (self, other) {
            (Jsonb::String(a), Jsonb::String(b)) => a.cmp(b),
            (Jsonb::Number(a), Jsonb::Number(b)) => a.compare(b),
            (Jsonb::Bool(a), Jsonb::Bool(b)) => a.cmp(b),
            (Jsonb::Array(a), Jsonb::Array(b)) => a.len().cmp(&b.len()).then_with(|| {
                first_difference(a.iter().zip(b.iter()).map(|(a, b)| a.compare_parts(b)))
            }),
            (Jsonb::Object(a), Jsonb::Object(b)) => a.len().cmp(&b.len()).then_with(|| {
                let pairs = a.iter().zip(b.iter());
                first_difference(
                    pairs.map(|(a, b)| a.0.cmp(&b.0).then_with(|| a.1.compare_parts(&b.1))),
                )
            }),
            _ => self.rank().cmp(&other.rank()),
        }
    }

    fn is_empty_array(&self) -> bool {
        matches!(self, Jsonb::Array(elements) if elements.is_empty())
    }

    /// Returns the place of its kind in the order. Stored keys and rows hold these numbers.
    fn rank(&self) -> u8 {
        match self {
            Jsonb::Null => stored::NULL,
            Jsonb::String(_) => stored::STRING,
            Jsonb::Number(_) => stored::NUMBER,
            Jsonb::Bool(_) => stored::BOOL,
            Jsonb::Array(_) => stored::ARRAY,
            Jsonb::Object(_) => stored::OBJECT,
        }
    }

    pub(crate) fn depth(&self) -> usize {
        let parts = self.elements().iter().chain(self.members().iter().map(|it| &it.1));
        usize::from(!self.is_scalar()) + parts.map(Jsonb::depth).max().unwrap_or(0)
    }
}

impl Display for Jsonb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = |index: usize| if index == 0 { "" } else { ", " };
        match self {
            Jsonb::Null => f.write_str("null"),
            Jsonb::String(text) => Quoted(text).fmt(f),
            Jsonb::Number(number) => number.fmt(f),
            Jsonb::Bool(truth) => truth.fmt(f),
            Jsonb::Array(elements) => {
                f.write_char('[')?;
                for (index, element) in elements.iter().enumerate() {
                    f.write_str(separator(index))?;
                    element.fmt(f)?;
                }
                f.write_char(']')
            }
            Jsonb::Object(members) => {
                f.write_char('{')?;
                for (index, (key, value)) in members.iter().enumerate() {
                    write!(f, "{}{}: ", separator(index), Quoted(key))?;
                    value.fmt(f)?;
                }
                f.write_char('}')
            }
        }
    }
}

/// Displays a text as a string of JSON.
pub(crate) struct Quoted<'a>(pub &'a str);

impl Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        let mut rest = self.0;
        while let Some(at) = rest.bytes().position(|it| it < b' ' || it == b'"' || it == b'\\') {
            f.write_str(&rest[..at])?;
            match rest.as_bytes()[at] {
                b'"' => f.write_str("\\\"")?,
                b'\\' => f.write_str("\\\\")?,
                b'\n' => f.write_str("\\n")?,
                b'\r' => f.write_str("\\r")?,
                b'\t' => f.write_str("\\t")?,
                0x08 => f.write_str("\\b")?,
                0x0c => f.write_str("\\f")?,
                control => write!(f, "\\u{control:04x}")?,
            }
            rest = &rest[at + 1..];
        }
        f.write_str(rest)?;
        f.write_char('"')
    }
}

/// Reads a step of a path as the subscript of an array.
pub(crate) fn parse_subscript(step: &str) -> Option<i64> {
    step.trim_ascii_start().parse::<i32>().ok().map(i64::from)
}

/// Returns the element at a subscript, which counts from the end if it is negative.
pub(crate) fn element_at<T>(elements: &[T], subscript: i64) -> Option<&T> {
    let index = if subscript < 0 { subscript + elements.len() as i64 } else { subscript };
    elements.get(usize::try_from(index).ok()?)
}

fn compare_keys(a: &str, b: &str) -> Ordering {
    a.len().cmp(&b.len()).then_with(|| a.cmp(b))
}

fn first_difference(mut orders: impl Iterator<Item = Ordering>) -> Ordering {
    orders.find(|it| it.is_ne()).unwrap_or(Ordering::Equal)
}

pub(crate) fn too_deep() -> Error {
    error!(TOO_COMPLEX, "a JSON document may be nested at most {MAX_JSON_DEPTH} levels deep")
}
