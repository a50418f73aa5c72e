//! The parts of a `json`, each with the text that its author wrote.

use std::fmt::Write;

use super::reader::Reader;
use super::{Quoted, element_at, parse_subscript};
use crate::functions::check_size;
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
        let Some((step, rest)) = path.split_first() else { return Ok(Some(self)) };
        let members = self.members()?.into_iter().filter(|it| it.0 == step.text());
        let mut choices: Vec<Raw> = members.map(|it| it.1).collect();
        if let Some(subscript) = parse_subscript(step.text()) {
            choices.extend(element_at(&self.elements()?, subscript));
        }
        for choice in choices.into_iter().rev() {
            if let Some(found) = choice.follow(rest)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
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
        match self.kind() {
            "array" => {
                out.push('[');
                for (index, element) in self.elements()?.into_iter().enumerate() {
                    *out += if index == 0 { "" } else { "," };
                    element.write_without_nulls(out)?;
                }
                out.push(']');
            }
            "object" => {
                out.push('{');
                let kept = self.members()?.into_iter().filter(|it| it.1.kind() != "null");
                for (index, (key, value)) in kept.enumerate() {
                    let _ = write!(out, "{}{}:", if index == 0 { "" } else { "," }, Quoted(&key));
                    value.write_without_nulls(out)?;
                }
                out.push('}');
            }
            "string" => _ = write!(out, "{}", Quoted(self.to_text()?.text())),
            _ => *out += self.0,
        }
        Ok(())
    }
}
