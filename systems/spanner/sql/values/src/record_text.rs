//! The text format of records.

use crate::{Columns, Environment, Record, Result, Type, Value, error, fit};

impl Columns {
    /// Parses the text of a record.
    pub(crate) fn parse(&self, text: &str, environment: &Environment) -> Result<Value> {
        let malformed = || error!(INVALID_TEXT, "malformed record literal: \"{text}\"");
        let mut rest = text.trim_ascii_start().strip_prefix('(').ok_or_else(malformed)?;
        let mut fields = Vec::new();
        for (place, (_, ty)) in self.0.iter().enumerate() {
            if place > 0 {
                rest = rest.strip_prefix(',').ok_or_else(malformed)?;
            }
            let mut value = Value::Null;
            if !rest.starts_with([',', ')']) {
                value = ty.parse(&unquote(&mut rest).ok_or_else(malformed)?, environment)?;
            }
            fields.push(value);
        }
        if rest.trim_ascii_end() == ")" { self.fitted(fields) } else { Err(malformed()) }
    }

    /// Makes a record from values of the columns' types, and applies the modifiers.
    pub(crate) fn fitted(&self, values: Vec<Value>) -> Result<Value> {
        let field = |(place, value): (usize, Value)| {
            fit(value, self.0[place].1, self.modifier(place), false)
        };
        let fields = values.into_iter().enumerate().map(field).collect::<Result<_>>()?;
        Record::value(&self.shape(), fields)
    }
}

impl Record {
    /// Returns the text format.
    pub(crate) fn output(&self, environment: &Environment) -> String {
        let field = |(_, value, ty): (_, &Value, Type)| {
            if value.is_null() { String::new() } else { quote(ty.output(value, environment)) }
        };
        format!("({})", self.columns().map(field).collect::<Vec<_>>().join(","))
    }
}

fn quote(text: String) -> String {
    let is_special = |it: char| "(),\"\\\x0b".contains(it) || it.is_ascii_whitespace();
    if text.is_empty() || text.contains(is_special) {
        return format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\"\""));
    }
    text
}

/// Takes the text of one field, up to the comma or the parenthesis after it.
fn unquote(rest: &mut &str) -> Option<String> {
    let mut text = String::new();
    let mut is_quoted = false;
    while is_quoted || !rest.starts_with([',', ')']) {
        let mut chars = rest.chars();
        match chars.next()? {
            '\\' => text.push(chars.next()?),
            '"' if is_quoted && chars.as_str().starts_with('"') => text.extend(chars.next()),
            '"' => is_quoted = !is_quoted,
            other => text.push(other),
        }
        *rest = chars.as_str();
    }
    Some(text)
}
