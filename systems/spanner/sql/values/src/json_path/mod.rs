//! The language of paths in JSON. A `jsonpath` is stored as the text that this module prints.

mod evaluation;
mod lexer;
mod parser;

use std::fmt::{self, Display};

pub(crate) use self::evaluation::{Outcome, Search};
use crate::jsonb::Quoted;
use crate::regex::Flags;
use crate::{Comparison, Jsonb};

/// The most operators, steps and parentheses of a path. This bounds every recursion over it.
const MAX_PARTS: usize = 1000;

/// The level `last` in `.**{...}`.
const LAST_LEVEL: u32 = u32::MAX;

pub(crate) struct JsonPath {
    is_strict: bool,
    root: Term,
}

/// An expression, which yields a sequence of items.
struct Term {
    head: Head,
    steps: Vec<Step>,
}

enum Head {
    Root,
    Current,
    Last,
    Literal(Jsonb),
    Variable(String),
    /// `+` or `-`.
    Sign(char, Box<Term>),
    Arithmetic(char, Box<[Term; 2]>),
    Test(Box<Predicate>),
}

enum Predicate {
    And(Box<[Predicate; 2]>),
    Or(Box<[Predicate; 2]>),
    Not(Box<Predicate>),
    IsUnknown(Box<Predicate>),
    Exists(Term),
    Compare(Comparison, [Term; 2]),
    StartsWith([Term; 2]),
    /// The pattern, and the letters of its flags.
    LikeRegex(Term, String, String),
}

enum Step {
    Member(String),
    AllMembers,
    AllElements,
    /// Subscripts, each with the end of its range.
    Elements(Vec<(Term, Option<Term>)>),
    /// The first and the last level of `.**`.
    Descendants(u32, u32),
    Filter(Predicate),
    Method(Method),
}

#[derive(Clone, Copy, PartialEq)]
enum Method {
    Type,
    Size,
    Abs,
    Floor,
    Ceiling,
    Double,
}

const METHODS: [(&str, Method); 6] = [
    ("type", Method::Type),
    ("size", Method::Size),
    ("abs", Method::Abs),
    ("floor", Method::Floor),
    ("ceiling", Method::Ceiling),
    ("double", Method::Double),
];

/// How tightly an operator binds.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Precedence {
    Or,
    And,
    Comparison,
    Sum,
    Product,
    Sign,
    Atom,
}

impl Precedence {
    fn of_arithmetic(symbol: char) -> Precedence {
        if matches!(symbol, '+' | '-') { Precedence::Sum } else { Precedence::Product }
    }
}

impl Head {
    fn precedence(&self) -> Precedence {
        match self {
            Head::Sign(..) => Precedence::Sign,
            Head::Arithmetic(symbol, _) => Precedence::of_arithmetic(*symbol),
            Head::Test(predicate) => predicate.precedence(),
            _ => Precedence::Atom,
        }
    }
}

impl Term {
    /// Returns its text as the operand of an operator.
    fn within(&self, outer: Precedence) -> String {
        let own = self.head.precedence();
        if self.steps.is_empty() && own <= outer { format!("({self})") } else { self.to_string() }
    }
}

impl Predicate {
    fn precedence(&self) -> Precedence {
        match self {
            Predicate::Or(_) => Precedence::Or,
            Predicate::And(_) => Precedence::And,
            Predicate::Compare(..) | Predicate::StartsWith(_) => Precedence::Comparison,
            _ => Precedence::Atom,
        }
    }
}

/// Returns the flags for the letters after `flag`.
fn regex_flags(letters: &str) -> Flags {
    Flags {
        is_ascii: false,
        ignores_case: letters.contains('i'),
        stops_at_lines: !letters.contains('s'),
        anchors_at_lines: letters.contains('m'),
        is_literal: letters.contains('q'),
    }
}

impl Display for JsonPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_strict {
            f.write_str("strict ")?;
        }
        match &self.root.head {
            Head::Test(test)
                if self.root.steps.is_empty() && matches!(**test, Predicate::LikeRegex(..)) =>
            {
                write!(f, "({test})")
            }
            _ => f.write_str(&self.root.within(Precedence::Sign)),
        }
    }
}

impl Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_compound = matches!(
            self.head,
            Head::Sign(..) | Head::Arithmetic(..) | Head::Test(_) | Head::Literal(Jsonb::Number(_))
        );
        if is_compound && !self.steps.is_empty() {
            write!(f, "({})", self.head)?;
        } else {
            self.head.fmt(f)?;
        }
        self.steps.iter().try_for_each(|step| step.fmt(f))
    }
}

impl Display for Head {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let own = self.precedence();
        match self {
            Head::Root => f.write_str("$"),
            Head::Current => f.write_str("@"),
            Head::Last => f.write_str("last"),
            Head::Literal(value) => value.fmt(f),
            Head::Variable(name) => write!(f, "${}", Quoted(name)),
            Head::Sign(symbol, operand) => write!(f, "{symbol}{}", operand.within(own)),
            Head::Arithmetic(symbol, pair) => {
                write!(f, "{} {symbol} {}", pair[0].within(own), pair[1].within(own))
            }
            Head::Test(predicate) => predicate.fmt(f),
        }
    }
}

impl Display for Predicate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let own = self.precedence();
        let part = |it: &Predicate| {
            if it.precedence() <= own { format!("({it})") } else { it.to_string() }
        };
        match self {
            Predicate::And(pair) => write!(f, "{} && {}", part(&pair[0]), part(&pair[1])),
            Predicate::Or(pair) => write!(f, "{} || {}", part(&pair[0]), part(&pair[1])),
            Predicate::Not(inner) => write!(f, "!({inner})"),
            Predicate::IsUnknown(inner) => write!(f, "({inner}) is unknown"),
            Predicate::Exists(term) => write!(f, "exists ({term})"),
            Predicate::Compare(Comparison::Equal, [left, right]) => write!(f, "{left} == {right}"),
            Predicate::Compare(Comparison::NotEqual, [a, b]) => write!(f, "{a} != {b}"),
            Predicate::Compare(how, [left, right]) => write!(f, "{left} {} {right}", how.symbol()),
            Predicate::StartsWith([text, start]) => write!(f, "{text} starts with {start}"),
            Predicate::LikeRegex(text, pattern, letters) => {
                write!(f, "{} like_regex {}", text.within(Precedence::Sign), Quoted(pattern))?;
                if letters.is_empty() { Ok(()) } else { write!(f, " flag \"{letters}\"") }
            }
        }
    }
}

impl Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let level = |it: &u32| if *it == LAST_LEVEL { "last".into() } else { it.to_string() };
        match self {
            Step::Member(key) => write!(f, ".{}", Quoted(key)),
            Step::AllMembers => f.write_str(".*"),
            Step::AllElements => f.write_str("[*]"),
            Step::Elements(subscripts) => {
                let texts = subscripts.iter().map(|(first, last)| match last {
                    Some(last) => format!("{first} to {last}"),
                    None => first.to_string(),
                });
                write!(f, "[{}]", texts.collect::<Vec<_>>().join(","))
            }
            Step::Descendants(0, LAST_LEVEL) => f.write_str(".**"),
            Step::Descendants(first, last) if first == last => write!(f, ".**{{{}}}", level(first)),
            Step::Descendants(first, last) => {
                write!(f, ".**{{{} to {}}}", level(first), level(last))
            }
            Step::Filter(predicate) => write!(f, "?({predicate})"),
            Step::Method(method) => {
                let name = METHODS.iter().find(|it| it.1 == *method).map_or("", |it| it.0);
                write!(f, ".{name}()")
            }
        }
    }
}
