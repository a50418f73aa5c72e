//! Consul's expressions that select the rows of an answer.
//!
//! ```text
//! either = both { "or" both }
//! both   = single { "and" single }
//! single = "not" single | "(" either ")"
//!        | FIELD ("==" | "!=" | ["not"] "contains" | ["not"] "matches") VALUE
//!        | FIELD "is" ["not"] "empty" | VALUE ["not"] "in" FIELD
//! ```
//!
//! A field is a path such as `Service.Meta.version` or `Meta["a-b"]`. A test of a path through a
//! list, such as `Checks.Status`, holds if it does for any element.

use regex_lite::{Regex, RegexBuilder};
use serde_json::Value;

/// The maximum length of an expression in bytes, and its maximum depth.
const MAX_LENGTH: usize = 16 << 10;
const MAX_DEPTH: usize = 32;

/// The maximum size of a compiled pattern in bytes.
const MAX_PATTERN: usize = 64 << 10;

/// The maximum number of patterns in an expression. A blocking query keeps them while it waits.
const MAX_PATTERNS: usize = 16;

/// An expression. Its fields exist in the rows for which it was parsed.
pub enum Filter {
    Any(Vec<Filter>),
    All(Vec<Filter>),
    Not(Box<Filter>),
    Test { path: Vec<String>, test: Test, is_negated: bool },
}

pub enum Test {
    Equals(String),
    Contains(String),
    Matches(Regex),
    IsEmpty,
}

struct Parser<'a> {
    rest: &'a str,
    /// A row with every field. A map there has the key `*`, and a list one element.
    sample: &'a Value,
    patterns: usize,
}

impl Filter {
    /// Parses an expression for rows like this one.
    pub fn parse(text: &str, sample: &Value) -> Result<Filter, String> {
        if text.len() > MAX_LENGTH {
            return Err(format!("a filter has at most {MAX_LENGTH} bytes"));
        }
        let mut parser = Parser { rest: text, sample, patterns: 0 };
        let parsed = parser.either(0).and_then(|filter| match parser.rest.trim() {
            "" => Ok(filter),
            _ => Err(parser.expected("`and` or `or`")),
        });
        parsed.map_err(|why| format!("the filter is invalid: {why}"))
    }

    pub fn admits(&self, row: &Value) -> bool {
        match self {
            Filter::Any(parts) => parts.iter().any(|part| part.admits(row)),
            Filter::All(parts) => parts.iter().all(|part| part.admits(row)),
            Filter::Not(inner) => !inner.admits(row),
            Filter::Test { path, test, is_negated } => holds(row, path, test, *is_negated),
        }
    }
}

fn holds(value: &Value, path: &[String], test: &Test, is_negated: bool) -> bool {
    match (value, path) {
        (Value::Array(items), [_, ..]) => items.iter().any(|it| holds(it, path, test, is_negated)),
        (_, [name, rest @ ..]) => holds(&value[name], rest, test, is_negated),
        (_, []) => test.passes(value) != is_negated,
    }
}

impl Test {
    fn passes(&self, value: &Value) -> bool {
        match (self, value) {
            (Test::IsEmpty, Value::Null) => true,
            (Test::IsEmpty, Value::String(text)) => text.is_empty(),
            (Test::IsEmpty, Value::Array(items)) => items.is_empty(),
            (Test::IsEmpty, Value::Object(fields)) => fields.is_empty(),
            (Test::Equals(wanted), Value::String(text)) => text == wanted,
            (Test::Equals(wanted), Value::Number(number)) => wanted.parse().ok() == number.as_i64(),
            (Test::Equals(wanted), Value::Bool(truth)) => parse_truth(wanted) == Some(*truth),
            (Test::Contains(part), Value::String(text)) => text.contains(part),
            (Test::Contains(item), Value::Array(items)) => items.iter().any(|it| it == item),
            (Test::Contains(key), Value::Object(fields)) => fields.contains_key(key),
            (Test::Matches(pattern), Value::String(text)) => pattern.is_match(text),
            _ => false,
        }
    }

    fn suits(&self, sample: &Value) -> bool {
        match (self, sample) {
            (_, Value::String(_)) => true,
            (Test::Equals(wanted), Value::Number(_)) => wanted.parse::<i64>().is_ok(),
            (Test::Equals(wanted), Value::Bool(_)) => parse_truth(wanted).is_some(),
            (Test::Contains(_) | Test::IsEmpty, Value::Object(fields)) => fields.contains_key("*"),
            (Test::Contains(_), Value::Array(items)) => items.iter().all(Value::is_string),
            (Test::IsEmpty, Value::Array(_)) => true,
            _ => false,
        }
    }
}

impl Parser<'_> {
    fn either(&mut self, depth: usize) -> Result<Filter, String> {
        let mut parts = vec![self.both(depth)?];
        while self.word("or") {
            parts.push(self.both(depth)?);
        }
        Ok(Filter::Any(parts))
    }

    fn both(&mut self, depth: usize) -> Result<Filter, String> {
        let mut parts = vec![self.single(depth)?];
        while self.word("and") {
            parts.push(self.single(depth)?);
        }
        Ok(Filter::All(parts))
    }

    fn single(&mut self, depth: usize) -> Result<Filter, String> {
        if depth > MAX_DEPTH {
            return Err(format!("it has more than {MAX_DEPTH} levels"));
        }
        if self.word("not") {
            return Ok(Filter::Not(Box::new(self.single(depth + 1)?)));
        }
        if self.sign("(") {
            let inner = self.either(depth + 1)?;
            return if self.sign(")") { Ok(inner) } else { Err(self.expected("`)`")) };
        }
        let (path, test, is_negated) = self.comparison()?;
        let mut sample = self.sample;
        for name in &path {
            let object = sample.get(0).unwrap_or(sample);
            let field = object.get(name).or(object.get("*"));
            sample = field.ok_or_else(|| format!("Selector {:?} is not valid", path.join(".")))?;
        }
        if !test.suits(sample) {
            return Err(format!("the operator or the value does not suit {}", path.join(".")));
        }
        Ok(Filter::Test { path, test, is_negated })
    }

    fn comparison(&mut self) -> Result<(Vec<String>, Test, bool), String> {
        let first = self.operand()?;
        for (sign, is_negated) in [("==", false), ("!=", true)] {
            if self.sign(sign) {
                return Ok((first, Test::Equals(self.value()?), is_negated));
            }
        }
        if self.word("is") {
            let is_negated = self.word("not");
            if !self.word("empty") {
                return Err(self.expected("`empty`"));
            }
            return Ok((first, Test::IsEmpty, is_negated));
        }
        let is_negated = self.word("not");
        if self.word("in") {
            Ok((self.operand()?, Test::Contains(first.join(".")), is_negated))
        } else if self.word("contains") {
            Ok((first, Test::Contains(self.value()?), is_negated))
        } else if self.word("matches") {
            self.patterns += 1;
            if self.patterns > MAX_PATTERNS {
                return Err(format!("it has more than {MAX_PATTERNS} patterns"));
            }
            let pattern = RegexBuilder::new(&self.value()?).size_limit(MAX_PATTERN).build();
            Ok((first, Test::Matches(pattern.map_err(|error| error.to_string())?), is_negated))
        } else {
            Err(self.expected("an operator"))
        }
    }

    fn value(&mut self) -> Result<String, String> {
        Ok(self.operand()?.join("."))
    }

    /// Reads a quoted text, or the parts of a path. A value may be written as a path too.
    fn operand(&mut self) -> Result<Vec<String>, String> {
        if let Some(text) = self.quoted()? {
            return Ok(vec![text]);
        }
        let mut parts = vec![self.name()?];
        loop {
            if let Some(rest) = self.rest.strip_prefix('.') {
                self.rest = rest;
                parts.push(self.name()?);
            } else if self.sign("[") {
                parts.push(self.quoted()?.ok_or_else(|| self.expected("a text in quotes"))?);
                if !self.sign("]") {
                    return Err(self.expected("`]`"));
                }
            } else {
                return Ok(parts);
            }
        }
    }

    fn name(&mut self) -> Result<String, String> {
        let end = self.rest.find(|it| !is_letter(it)).unwrap_or(self.rest.len());
        if end == 0 {
            return Err(self.expected("a field or a value"));
        }
        let (name, rest) = self.rest.split_at(end);
        self.rest = rest;
        Ok(name.into())
    }

    /// Reads a text in backticks, or in double quotes with escapes, if one comes next.
    fn quoted(&mut self) -> Result<Option<String>, String> {
        if self.sign("`") {
            let (text, rest) = self.rest.split_once('`').ok_or("a backtick is not closed")?;
            self.rest = rest;
            return Ok(Some(text.into()));
        }
        if !self.rest.starts_with('"') {
            return Ok(None);
        }
        let mut texts = serde_json::Deserializer::from_str(self.rest).into_iter::<String>();
        let text = texts.next().and_then(Result::ok);
        let text = text.ok_or_else(|| self.expected("a closed text with valid escapes"))?;
        self.rest = &self.rest[texts.byte_offset()..];
        Ok(Some(text))
    }

    /// Skips blanks, and then takes a sign if it comes next.
    fn sign(&mut self, sign: &str) -> bool {
        self.rest = self.rest.trim_start();
        let Some(rest) = self.rest.strip_prefix(sign) else { return false };
        self.rest = rest;
        true
    }

    fn word(&mut self, word: &str) -> bool {
        let after = self.rest.trim_start().strip_prefix(word);
        after.is_some_and(|after| !after.starts_with(is_letter)) && self.sign(word)
    }

    fn expected(&self, what: &str) -> String {
        format!("expected {what} at {:?}", String::from_iter(self.rest.trim().chars().take(20)))
    }
}

fn is_letter(character: char) -> bool {
    character.is_ascii_alphanumeric() || "_-/".contains(character)
}

/// Parses a truth value as Go does.
fn parse_truth(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "True" | "TRUE" => Some(true),
        "0" | "f" | "F" | "false" | "False" | "FALSE" => Some(false),
        _ => None,
    }
}
