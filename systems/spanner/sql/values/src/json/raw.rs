//! The parts of a `json`, each with the text that its author wrote.

use std::fmt::Write;

use crate::jsonb::reader::Reader;
use crate::jsonb::{MAX_JSON_DEPTH, Quoted, element_at, parse_subscript};
use crate::size::check_size;
use crate::{Result, Value};

/// The text of one valid value, without white space around it.
#[derive(Clone, Copy)]
pub(crate) struct Raw<'a>(pub &'a str);

impl<'a> Raw<'a> {
    /// Checks the syntax of a text.
    pub fn check(text: &'a str) -> Result<Raw<'a>> {
        Reader::whole(text, |it| it.skip(false)).map(Raw)
    }

    /// Checks the syntax of a text, and that each of its strings can be a `text`.
    pub fn read(text: &'a str) -> Result<Raw<'a>> {
        Reader::whole(text, |it| it.skip(true)).map(Raw)
    }

    /// Returns the result of `json_typeof`.
    pub fn kind(self) -> &'static str {
        match self.0.as_bytes().first() {
            Some(b'{') => "object",
            Some(b'[') => "array",
            Some(b'"') => "string",
            Some(b't' | b'f') => "boolean",
            Some(b'n') => "null",
            _ => "number",
        }
    }

    /// Returns the elements of an array, and none for anything else.
    pub fn elements(self) -> Result<Vec<Raw<'a>>> {
        let mut elements = Vec::new();
        if self.kind() == "array" {
            let read = |reader: &mut Reader<'a>| {
                elements.push(Raw(reader.skip(false)?));
                check_size(size_of_val(&elements[..]))
            };
            Reader::whole(self.0, |it| it.items(b']', read))?;
        }
        Ok(elements)
    }

    /// Returns the members of an object in their order, and none for anything else.
    pub fn members(self) -> Result<Vec<(String, Raw<'a>)>> {
        let mut members = Vec::new();
        if self.kind() == "object" {
            let read = |reader: &mut Reader<'a>| {
                members.push((reader.key()?, Raw(reader.skip(false)?)));
                check_size(size_of_val(&members[..]))
            };
            Reader::whole(self.0, |it| it.items(b'}', read))?;
        }
        Ok(members)
    }

    /// Returns the value of the last member with a key.
    pub fn member(self, key: &str) -> Result<Option<Raw<'a>>> {
        Ok(self.members()?.into_iter().rfind(|it| it.0 == key).map(|it| it.1))
    }

    /// Returns the last value at a path. There can be several, because keys can repeat.
    pub fn follow(self, path: &[Value]) -> Result<Option<Raw<'a>>> {
        Reader::whole(self.0, |it| find(it, path))
    }

    /// Returns the result of `->>`: a string without its quotes, and NULL for `null`.
    pub fn to_text(self) -> Result<Value> {
        Ok(match self.kind() {
            "null" => Value::Null,
            "string" => Reader::whole(self.0, Reader::string)?.into(),
            _ => self.0.into(),
        })
    }

    /// Appends the value without white space, and without the members that are `null`.
    pub fn write_without_nulls(self, out: &mut String) -> Result<()> {
        Reader::whole(self.0, |it| copy_without_nulls(it, out))
    }
}

/// Returns a text that a function has built as a `json`, unless it is too deep to be read again.
pub(crate) fn checked_json(text: String) -> Result<Value> {
    // Each level takes two brackets.
    if text.len() > 2 * MAX_JSON_DEPTH {
        Raw::check(&text)?;
    }
    Ok(text.into())
}

/// Reads a value, and returns its last part at a path. It reads each byte once, at any depth.
fn find<'a>(reader: &mut Reader<'a>, path: &[Value]) -> Result<Option<Raw<'a>>> {
    let Some((step, rest)) = path.split_first() else { return Ok(Some(Raw(reader.skip(false)?))) };
    let mut found = None;
    match (reader.peek(), parse_subscript(step.text())) {
        (Some(b'{'), _) => reader.items(b'}', |it| {
            if it.key()? == step.text() {
                found = find(it, rest)?.or(found);
            } else {
                it.skip(false)?;
            }
            Ok(())
        })?,
        (Some(b'['), Some(subscript)) => {
            // A negative subscript names its element only when the array has ended.
            let mut parts = Vec::new();
            reader.items(b']', |it| {
                parts.push(find(it, rest)?);
                check_size(size_of_val(&parts[..]))
            })?;
            found = element_at(&parts, subscript).copied().flatten();
        }
        _ => _ = reader.skip(false)?,
    }
    Ok(found)
}

fn copy_without_nulls(reader: &mut Reader, out: &mut String) -> Result<()> {
    let mut separator = "";
    match reader.peek() {
        Some(b'[') => {
            out.push('[');
            reader.items(b']', |it| {
                *out += separator;
                separator = ",";
                copy_without_nulls(it, out)
            })?;
            out.push(']');
        }
        Some(b'{') => {
            out.push('{');
            reader.items(b'}', |it| {
                let key = it.key()?;
                if it.peek() == Some(b'n') {
                    return it.skip(false).map(drop);
                }
                let _ = write!(out, "{separator}{}:", Quoted(&key));
                separator = ",";
                copy_without_nulls(it, out)
            })?;
            out.push('}');
        }
        Some(b'"') => _ = write!(out, "{}", Quoted(&reader.string()?)),
        _ => *out += reader.skip(false)?,
    }
    Ok(())
}
