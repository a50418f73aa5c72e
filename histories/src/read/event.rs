//! Events of a recorded history, in the terms that all formats share.

use std::fmt;
use std::sync::Arc;

use crate::clients::Client;

/// An event of a client.
#[derive(Clone, PartialEq, Debug)]
pub struct Event {
    /// The client.
    pub process: Client,
    /// What happened.
    pub kind: Kind,
    /// The name of the function. Events that end an operation may leave it out.
    pub f: Option<Arc<str>>,
    /// The key, if the format has one.
    pub key: Option<Term>,
    /// An argument or a response.
    pub value: Term,
    /// The error recorded beside the value, or nil.
    pub error: Term,
}

impl Event {
    /// Returns whether the value or the error reports that the object was empty: `empty` or
    /// `exhausted`, alone or first in a list.
    pub(super) fn reports_empty(&self) -> bool {
        let is_empty_word = |term: &Term| match term {
            Term::Word(word) | Term::Text(word) => matches!(&**word, "empty" | "exhausted"),
            Term::Nil | Term::Int(_) | Term::List(_) | Term::Map(_) => false,
        };
        [&self.value, &self.error].into_iter().any(|term| match term {
            Term::List(list) => list.first().is_some_and(is_empty_word),
            term => is_empty_word(term),
        })
    }
}

/// The content of a line.
#[derive(Clone, PartialEq, Debug)]
pub enum Line {
    /// An event of a client.
    Event(Event),
    /// An event of a nemesis.
    Nemesis,
    /// A line of a log that is not part of the history.
    Other,
}

/// What happened to an operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// It was called.
    Invoke,
    /// It returned.
    Ok,
    /// It did not happen.
    Fail,
    /// Its outcome is unknown.
    Info,
}

impl Kind {
    pub(super) fn from_name(name: &str) -> Option<Kind> {
        Some(match name {
            "invoke" => Kind::Invoke,
            "ok" => Kind::Ok,
            "fail" => Kind::Fail,
            "info" => Kind::Info,
            _ => return None,
        })
    }
}

/// A value in a recorded history.
#[derive(Clone, PartialEq, Debug)]
pub enum Term {
    /// `nil`, `null`, or no value at all.
    Nil,
    /// An integer.
    Int(i64),
    /// A string.
    Text(Arc<str>),
    /// A keyword without its colon, or anything else that no model uses as a value.
    Word(Arc<str>),
    /// A list or a set.
    List(Vec<Term>),
    /// A map: its keys and values in turn.
    Map(Vec<Term>),
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Term::Nil => f.write_str("nil"),
            Term::Int(number) => write!(f, "{number}"),
            Term::Text(text) | Term::Word(text) => f.write_str(text),
            Term::List(terms) | Term::Map(terms) => {
                let terms: Vec<String> = terms.iter().map(Term::to_string).collect();
                write!(f, "[{}]", terms.join(" "))
            }
        }
    }
}

impl Term {
    /// Describes the kind of value, for errors.
    pub(crate) fn kind(&self) -> &'static str {
        match self {
            Term::Nil => "nil",
            Term::Int(_) => "an integer",
            Term::Text(_) => "a string",
            Term::Word(word) => {
                let digits = word.trim_start_matches(['-', '+']);
                match digits.starts_with(|c: char| c.is_ascii_digit()) {
                    true => "a number that is not a 64-bit integer",
                    false => "a keyword or other word",
                }
            }
            Term::List(_) => "a list of another shape",
            Term::Map(_) => "a map",
        }
    }
}
