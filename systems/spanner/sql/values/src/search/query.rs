//! The type `tsquery`.
//!
//! Its bytes are a stored format, and the same as in PostgreSQL's protocol: the number of nodes,
//! and then each operator before its right and its left operand.

use std::fmt::Write as _;

use super::vector::{WEIGHTS, check_word, take, take_word, write_word};
use crate::{Result, Value, error, fail};

/// The most nodes of a query, which bounds the depth of every recursion: 1,000 words, and the
/// operators between them.
pub(super) const MAX_NODES: usize = 2000;

/// PostgreSQL's limit on the distance in a phrase.
pub(crate) const MAX_DISTANCE: u16 = 16_384;

/// The first byte of a node.
const TERM: u8 = 1;
const OPERATOR: u8 = 2;

/// The second byte of an operator.
const NOT: u8 = 1;
const AND: u8 = 2;
const OR: u8 = 3;
const PHRASE: u8 = 4;

/// A query that is not empty.
#[derive(Clone)]
pub(crate) enum Query {
    Term(Term),
    Not(Box<Query>),
    Pair(Operator, Box<[Query; 2]>),
}

#[derive(Clone, Default)]
pub(crate) struct Term {
    pub word: String,
    /// A bit for each weight that it accepts. Without any, it accepts all.
    pub weights: u8,
    pub is_prefix: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Operator {
    Or,
    And,
    /// The right operand follows the left one at this distance.
    Phrase(u16),
}

impl Operator {
    pub(super) fn priority(self) -> u8 {
        match self {
            Operator::Or => 1,
            Operator::And => 2,
            Operator::Phrase(_) => 3,
        }
    }
}

impl Term {
    pub(super) fn accepts_word(&self, word: &str) -> bool {
        if self.is_prefix { word.starts_with(&self.word) } else { word == self.word }
    }

    pub(super) fn accepts_weight(&self, weight: u8) -> bool {
        self.weights == 0 || self.weights & 1 << weight != 0
    }
}

impl Query {
    /// Returns the query of a value, unless that is empty.
    pub fn of(value: &Value) -> Option<Query> {
        Query::read(&mut value.bytes().get(size_of::<u32>()..)?, &mut 0)
    }

    /// Returns its terms in their stored order, which is from right to left.
    pub fn terms(&self) -> Vec<&Term> {
        let terms = self.nodes().into_iter();
        terms.filter_map(|it| if let Query::Term(term) = it { Some(term) } else { None }).collect()
    }

    /// Returns its nodes in their stored order.
    pub fn nodes(&self) -> Vec<&Query> {
        let mut nodes = Vec::new();
        let mut pending = vec![self];
        while let Some(node) = pending.pop() {
            nodes.push(node);
            match node {
                Query::Term(_) => {}
                Query::Not(inner) => pending.push(inner),
                Query::Pair(_, pair) => pending.extend(&**pair),
            }
        }
        nodes
    }

    /// Replaces each term by its place among [`Self::terms`], as a plain word.
    pub(super) fn number_terms(&mut self, next: &mut usize) {
        match self {
            Query::Term(term) => {
                *term = Term { word: next.to_string(), ..Term::default() };
                *next += 1;
            }
            Query::Not(inner) => inner.number_terms(next),
            Query::Pair(_, pair) => pair.iter_mut().rev().for_each(|it| it.number_terms(next)),
        }
    }

    fn read(rest: &mut &[u8], count: &mut usize) -> Option<Query> {
        *count += 1;
        let operator = match take(rest)? {
            _ if *count > MAX_NODES => return None,
            [TERM, weights @ 0..16] => {
                let is_prefix = take(rest)? != [0];
                return Some(Query::Term(Term {
                    word: take_word(rest)?.into(),
                    weights,
                    is_prefix,
                }));
            }
            [OPERATOR, NOT] => return Some(Query::Not(Query::read(rest, count)?.into())),
            [OPERATOR, AND] => Operator::And,
            [OPERATOR, OR] => Operator::Or,
            [OPERATOR, PHRASE] => Operator::Phrase(u16::from_be_bytes(take(rest)?)),
            _ => return None,
        };
        let right = Query::read(rest, count)?;
        Some(Query::Pair(operator, [Query::read(rest, count)?, right].into()))
    }

    /// Appends its text, in parentheses if its operator has less than some priority.
    fn write(&self, priority: u8, text: &mut String) {
        match self {
            Query::Term(term) => {
                write_word(&term.word, text);
                text.extend((term.is_prefix || term.weights != 0).then_some(':'));
                text.extend(term.is_prefix.then_some('*'));
                let weights = (0..WEIGHTS.len()).rev().filter(|it| term.weights & 1 << it != 0);
                text.extend(weights.map(|it| WEIGHTS[it]));
            }
            Query::Not(inner) => {
                text.push('!');
                inner.write(u8::MAX, text);
            }
            Query::Pair(operator, _) if operator.priority() < priority => {
                text.push_str("( ");
                self.write(0, text);
                text.push_str(" )");
            }
            Query::Pair(operator, pair) => {
                pair[0].write(operator.priority(), text);
                match operator {
                    Operator::Or => text.push_str(" | "),
                    Operator::And => text.push_str(" & "),
                    Operator::Phrase(1) => text.push_str(" <-> "),
                    Operator::Phrase(distance) => _ = write!(text, " <{distance}> "),
                }
                let is_phrase = matches!(operator, Operator::Phrase(_));
                pair[1].write(operator.priority() + u8::from(is_phrase), text);
            }
        }
    }
}

/// Returns the value of a query, or the empty one.
pub(crate) fn value_of(query: Option<Query>) -> Result<Value> {
    let nodes = query.as_ref().map(Query::nodes).unwrap_or_default();
    check_nodes(nodes.len())?;
    let mut bytes = (nodes.len() as u32).to_be_bytes().to_vec();
    for node in nodes {
        match node {
            Query::Term(term) => {
                check_word(&term.word)?;
                bytes.extend([TERM, term.weights, term.is_prefix.into()]);
                bytes.extend(term.word.bytes().chain([0]));
            }
            Query::Not(_) => bytes.extend([OPERATOR, NOT]),
            Query::Pair(Operator::And, _) => bytes.extend([OPERATOR, AND]),
            Query::Pair(Operator::Or, _) => bytes.extend([OPERATOR, OR]),
            Query::Pair(Operator::Phrase(distance), _) => {
                bytes.extend([OPERATOR, PHRASE].into_iter().chain(distance.to_be_bytes()));
            }
        }
    }
    Ok(bytes.into())
}

pub(crate) fn output(value: &Value) -> String {
    let mut text = String::new();
    Query::of(value).inspect(|it| it.write(0, &mut text));
    text
}

pub(crate) fn parse_binary(bytes: &[u8]) -> Result<Value> {
    check_nodes(bytes.first_chunk().map_or(0, |it| u32::from_be_bytes(*it) as usize))?;
    let value = value_of(Query::of(&Value::Bytes(bytes.into())))?;
    if value.bytes() != bytes {
        return Err(error!(INVALID_BINARY, "incorrect binary data format"));
    }
    Ok(value)
}

pub(super) fn check_nodes(count: usize) -> Result<()> {
    if count > MAX_NODES {
        fail!(TOO_COMPLEX, "a tsquery may have at most {MAX_NODES} words and operators");
    }
    Ok(())
}
