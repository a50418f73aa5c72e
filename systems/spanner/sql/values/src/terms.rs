//! The terms of inverted indexes.
//!
//! A value has a set of *terms*, such as the lexemes of a `tsvector`. An operator and its other
//! operand give a [`Need`]: a condition on terms that holds for every value that passes the
//! operator. It may hold for others too, so the reader of an index tests each row again.
//!
//! Terms are a stored format. None is a prefix of another.

use md5::{Digest as _, Md5};

use crate::search::query::{Operator, Query};
use crate::search::{Similarity, trigrams, vector};
use crate::stored::encode_key;
use crate::varint::put_escaped;
use crate::{Environment, Function, Jsonb, Type, Value, jsonb};

/// A longer term keeps this many bytes, and ends with a hash of all.
const KEPT_BYTES: usize = 96;

/// The first byte of a term of a `jsonb`: a scalar with the keys above it, or an operand of `?`.
const PATH: u8 = 0;
const NAME: u8 = 1;

/// The bytes of a path before each of its keys, and before its scalar.
const MEMBER: u8 = 0;
const SCALAR: u8 = 1;

/// A similarity is rounded to a `real`, so it may pass a threshold that is higher by this factor.
const ROUNDING: f64 = 1.0 + 1e-6;

/// The way in which an operator class finds the terms of a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TermClass {
    /// Each lexeme of a `tsvector`.
    Lexemes,
    /// Each element of an array that is not NULL. An empty array has the empty term.
    Elements,
    /// Each scalar of a `jsonb`, with the keys above it.
    Paths,
    /// The same, and each key or string at its top level.
    PathsAndNames,
    /// Each trigram of a text.
    Trigrams,
    /// The value itself.
    Whole,
}

/// The condition that an operator places on the indexed value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TermTest(Test);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Test {
    Matches,
    Contains,
    Overlaps,
    IsContained,
    HasName,
    HasAnyName,
    HasAllNames,
    IsLike,
    IsSimilar(Similarity),
    Equals,
}

/// A condition on the terms of a value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Need {
    /// It has a term that begins with these bytes.
    Term(Vec<u8>),
    /// At least this many of the conditions hold. Every value passes if that is none.
    AtLeast(usize, Vec<Need>),
}

impl Need {
    /// Returns the conjunction of conditions.
    pub fn all(parts: impl IntoIterator<Item = Need>) -> Need {
        let parts = Vec::from_iter(parts.into_iter().filter(|it| !it.is_trivial()));
        Need::AtLeast(parts.len(), parts)
    }

    /// Returns whether a value without any term passes, so that no index can find all that do.
    pub fn is_trivial(&self) -> bool {
        matches!(self, Need::AtLeast(0, _))
    }

    fn any(parts: impl IntoIterator<Item = Need>) -> Need {
        let parts = Vec::from_iter(parts);
        if parts.iter().any(Need::is_trivial) { Need::all([]) } else { Need::AtLeast(1, parts) }
    }

    fn of_query(query: &Query) -> Need {
        match query {
            Query::Term(it) if it.is_prefix => {
                Need::Term(it.word.bytes().take(KEPT_BYTES).collect())
            }
            Query::Term(it) => Need::Term(term(it.word.as_bytes())),
            Query::Not(_) => Need::all([]),
            Query::Pair(Operator::Or, pair) => Need::any(pair.iter().map(Need::of_query)),
            Query::Pair(_, pair) => Need::all(pair.iter().map(Need::of_query)),
        }
    }
}

impl TermClass {
    /// Returns the different terms of a value in their order.
    pub fn terms(self, value: &Value) -> Vec<Vec<u8>> {
        let mut terms = Vec::new();
        match self {
            _ if value.is_null() => {}
            TermClass::Lexemes => {
                terms.extend(vector::lexemes(value).iter().map(|it| term(it.word.as_bytes())));
            }
            TermClass::Elements if value.elements().is_empty() => terms.push(term(&[])),
            TermClass::Elements => terms.extend(element_terms(value)),
            TermClass::Paths => add_paths(value.jsonb(), &[PATH], &mut terms),
            TermClass::PathsAndNames => {
                terms = TermClass::Paths.terms(value);
                if let Jsonb::Object(members) = value.jsonb() {
                    terms.extend(members.iter().map(|(key, _)| name_term(key)));
                }
                for element in value.jsonb().as_elements() {
                    if let Jsonb::String(text) = element {
                        terms.push(name_term(text));
                    }
                }
            }
            TermClass::Trigrams => {
                terms.extend(trigrams::of_text(value.text()).iter().map(Vec::from))
            }
            TermClass::Whole => terms.push(value_term(value)),
        }
        terms.sort_unstable();
        terms.dedup();
        terms
    }

    /// Returns the test of an operator, if the class serves it with the indexed value on that side.
    pub fn test(self, operator: &Function, is_left: bool) -> Option<TermTest> {
        use TermClass::*;
        let is_query = operator.arguments.contains(&Type::TsQuery);
        Some(TermTest(match (self, operator.name, is_left) {
            (Lexemes, "@@" | "@@@", _) if is_query => Test::Matches,
            (Elements | Paths | PathsAndNames, "@>", true) => Test::Contains,
            (Elements | Paths | PathsAndNames, "<@", false) => Test::Contains,
            (Elements, "<@" | "@>", _) => Test::IsContained,
            (Elements, "&&", _) => Test::Overlaps,
            (PathsAndNames, "?", true) => Test::HasName,
            (PathsAndNames, "?|", true) => Test::HasAnyName,
            (PathsAndNames, "?&", true) => Test::HasAllNames,
            (Trigrams, "~~" | "~~*" | "~~*/ascii", true) => Test::IsLike,
            (Trigrams, "%", _) => Test::IsSimilar(Similarity::Whole),
            (Trigrams, "%>", true) | (Trigrams, "<%", false) => Test::IsSimilar(Similarity::Word),
            (Trigrams, "%>>", true) | (Trigrams, "<<%", false) => {
                Test::IsSimilar(Similarity::StrictWord)
            }
            _ => return None,
        }))
    }

    /// Returns the test of `=`, or of `= ANY` if it `has_array`.
    pub fn equality(self, has_array: bool) -> Option<TermTest> {
        match (self, has_array) {
            (TermClass::Whole, true) => Some(TermTest(Test::Overlaps)),
            (TermClass::Whole | TermClass::Elements | TermClass::Trigrams, false) => {
                Some(TermTest(Test::Equals))
            }
            _ => None,
        }
    }

    /// Returns what the values that pass a test with an operand have in common.
    pub fn need(
        self,
        TermTest(test): TermTest,
        operand: &Value,
        environment: &Environment,
    ) -> Need {
        let own = || self.terms(operand).into_iter().map(Need::Term);
        let elements = || element_terms(operand).map(Need::Term);
        let names = operand.elements().iter().filter(|it| !it.is_null());
        let names = names.map(|it| Need::Term(name_term(it.text())));
        match test {
            _ if operand.is_null() => Need::any([]),
            Test::Matches => Query::of(operand).map_or(Need::any([]), |it| Need::of_query(&it)),
            Test::Contains if self == TermClass::Elements => Need::all(elements()),
            Test::Contains => {
                Need::all(TermClass::Paths.terms(operand).into_iter().map(Need::Term))
            }
            Test::Overlaps => Need::any(elements()),
            Test::IsContained => Need::any(elements().chain([Need::Term(term(&[]))])),
            Test::HasName => Need::Term(name_term(operand.text())),
            Test::HasAnyName => Need::any(names),
            Test::HasAllNames => Need::all(names),
            Test::IsLike => Need::all(
                trigrams::of_pattern(operand.text()).iter().map(|it| Need::Term(it.into())),
            ),
            Test::IsSimilar(measure) => {
                // No similarity exceeds the share of the operand's trigrams that the value has.
                let parts = Vec::from_iter(own());
                let share = environment.styles.search.threshold(measure) / ROUNDING;
                Need::AtLeast((share * parts.len().max(1) as f64).ceil() as usize, parts)
            }
            Test::Equals => Need::all(own()),
        }
    }
}

/// Adds a term for each scalar of a document. Arrays do not count in a path, since a scalar is
/// contained in an array that has it.
fn add_paths(document: &Jsonb, path: &[u8], terms: &mut Vec<Vec<u8>>) {
    match document {
        Jsonb::Array(elements) => elements.iter().for_each(|it| add_paths(it, path, terms)),
        Jsonb::Object(members) => {
            for (key, value) in members.iter() {
                let mut longer = [path, &[MEMBER]].concat();
                put_escaped(key.as_bytes(), &mut longer);
                add_paths(value, &shortened(&longer), terms);
            }
        }
        _ => {
            let mut bytes = [path, &[SCALAR]].concat();
            jsonb::stored::encode_key(document, &mut bytes);
            terms.push(term(&bytes));
        }
    }
}

fn element_terms(array: &Value) -> impl Iterator<Item = Vec<u8>> {
    array.elements().iter().filter(|it| !it.is_null()).map(value_term)
}

fn value_term(value: &Value) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_key(value, &mut bytes);
    term(&bytes)
}

fn name_term(name: &str) -> Vec<u8> {
    term(&[&[NAME], name.as_bytes()].concat())
}

fn term(bytes: &[u8]) -> Vec<u8> {
    let mut term = Vec::new();
    put_escaped(&shortened(bytes), &mut term);
    term
}

fn shortened(bytes: &[u8]) -> Vec<u8> {
    match bytes.split_at_checked(KEPT_BYTES) {
        Some((kept, [_, ..])) => [kept, &Md5::digest(bytes)].concat(),
        _ => bytes.into(),
    }
}
