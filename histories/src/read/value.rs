//! A recorded value of any kind, compared as Clojure compares it, and so as Knossos and Elle do.

use std::collections::HashSet;
use std::fmt::{self, Display, Write};
use std::sync::Arc;

use super::event::Term;

/// A value as it was recorded. Values of different kinds differ: `2`, `2.0`, `"2"` and `:2`. A list
/// equals a vector with the same elements. Sets and maps are equal in any order, once they are
/// [`sorted`](Value::sorted).
///
/// Two values have the same `Display` exactly if they are equal. It is EDN on one line, without
/// invisible characters.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Value {
    Nil,
    Bool(bool),
    Int(i64),
    /// Any other number, in the one spelling that [`super::number`] gives it.
    Number(Arc<str>),
    Text(Arc<str>),
    /// A keyword without its colon.
    Keyword(Arc<str>),
    /// A symbol or a character.
    Symbol(Arc<str>),
    List(Vec<Value>),
    Set(Vec<Value>),
    Map(Vec<(Value, Value)>),
    /// A tag without its `#`, and the value after it.
    Tagged(Arc<str>, Box<Value>),
}

impl Value {
    /// Returns a map. Errors if it has a key twice.
    pub(super) fn map(entries: Vec<(Value, Value)>) -> Result<Value, String> {
        /// Up to this many entries, comparing all pairs is faster than hashing.
        const FEW: usize = 16;
        let mut seen = HashSet::new();
        let repeated = entries.iter().enumerate().find(|(index, (key, _))| match entries.len() {
            0..=FEW => entries[..*index].iter().any(|(earlier, _)| earlier == key),
            _ => !seen.insert(key),
        });
        match repeated {
            Some((_, (key, _))) => Err(format!("a map has the key {key} twice")),
            None => Ok(Value::Map(entries)),
        }
    }

    /// Returns the value without its tag.
    pub(crate) fn untagged(&self) -> &Value {
        match self {
            Value::Tagged(_, value) => value.untagged(),
            value => value,
        }
    }

    /// Returns the elements of a list or set.
    pub(crate) fn list(&self) -> Option<&[Value]> {
        match self.untagged() {
            Value::List(list) | Value::Set(list) => Some(list),
            _ => None,
        }
    }

    /// Returns the characters of a string, keyword or symbol.
    pub(crate) fn name(&self) -> Option<&Arc<str>> {
        match self {
            Value::Text(name) | Value::Keyword(name) | Value::Symbol(name) => Some(name),
            _ => None,
        }
    }

    /// Returns the value with all its sets and maps in order.
    pub(super) fn sorted(&self) -> Value {
        match self {
            Value::List(list) => Value::List(list.iter().map(Value::sorted).collect()),
            Value::Set(set) => Value::Set(in_order(set.iter().map(Value::sorted))),
            Value::Map(map) => {
                Value::Map(in_order(map.iter().map(|(key, value)| (key.sorted(), value.sorted()))))
            }
            Value::Tagged(tag, value) => Value::Tagged(tag.clone(), Box::new(value.sorted())),
            scalar => scalar.clone(),
        }
    }

    /// Describes the kind of value, for errors.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Value::Nil => "nil",
            Value::Bool(_) => "a boolean",
            Value::Int(_) => "an integer",
            Value::Number(_) => "a number",
            Value::Text(_) => "a string",
            Value::Keyword(_) => "a keyword",
            Value::Symbol(_) => "a symbol",
            Value::List(_) => "a list",
            Value::Set(_) => "a set",
            Value::Map(_) => "a map",
            Value::Tagged(..) => "a tagged value",
        }
    }

    /// Returns the value as notations see it, which distinguish fewer kinds.
    pub(super) fn into_term(self) -> Term {
        match self {
            Value::Nil => Term::Nil,
            Value::Bool(value) => Term::Word(if value { "true" } else { "false" }.into()),
            Value::Int(number) => Term::Int(number),
            Value::Text(text) => Term::Text(text),
            Value::Number(word) | Value::Keyword(word) | Value::Symbol(word) => Term::Word(word),
            Value::List(list) | Value::Set(list) => {
                Term::List(list.into_iter().map(Value::into_term).collect())
            }
            Value::Map(map) => {
                let values = map.into_iter().flat_map(|(key, value)| [key, value]);
                Term::Map(values.map(Value::into_term).collect())
            }
            Value::Tagged(_, value) => value.into_term(),
        }
    }

    /// Writes a value whose sets and maps are in order.
    fn write(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Nil => f.write_str("nil"),
            Value::Bool(value) => write!(f, "{value}"),
            Value::Int(number) => write!(f, "{number}"),
            Value::Text(text) => write!(f, "{text:?}"),
            Value::Keyword(name) => write!(f, ":{}", Visible(name)),
            Value::Number(word) | Value::Symbol(word) => Visible(word).fmt(f),
            Value::List(list) => write_all(f, ("[", "]"), list.iter()),
            Value::Set(set) => write_all(f, ("#{", "}"), set.iter()),
            Value::Map(map) => {
                write_all(f, ("{", "}"), map.iter().flat_map(|(key, value)| [key, value]))
            }
            Value::Tagged(tag, value) => {
                write!(f, "#{} ", Visible(tag))?;
                value.write(f)
            }
        }
    }
}

impl Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.sorted().write(f)
    }
}

/// A name whose control characters and other invisible ones are written as escapes.
pub(super) struct Visible<'a>(pub(super) &'a str);

impl Display for Visible<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|character| match character {
            ' '..='~' => f.write_char(character),
            _ => character.escape_debug().fmt(f),
        })
    }
}

fn in_order<T: Ord>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut items: Vec<T> = items.collect();
    items.sort_unstable();
    items.dedup();
    items
}

fn write_all<'v>(
    f: &mut fmt::Formatter<'_>,
    (open, close): (&str, &str),
    values: impl Iterator<Item = &'v Value>,
) -> fmt::Result {
    f.write_str(open)?;
    for (index, value) in values.enumerate() {
        f.write_str(if index == 0 { "" } else { " " })?;
        value.write(f)?;
    }
    f.write_str(close)
}
