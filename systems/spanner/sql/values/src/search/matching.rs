//! Tests whether a document matches a query.

use super::Steps;
use super::query::{Operator, Query, Term};
use super::vector::Lexeme;
use crate::Result;

/// The places at which a term occurs in a document, in any order, or `None` if it occurs at unknown
/// ones.
pub(super) type Places = Option<Vec<i32>>;

/// One occurrence of a term, for the functions that test parts of a document.
#[derive(Clone, Copy)]
pub(super) struct Hit<'a> {
    pub word: &'a str,
    pub place: u16,
    pub weight: u8,
}

/// The places at which a part of a phrase ends.
#[derive(Default)]
struct Ends {
    /// They ascend.
    places: Vec<i32>,
    /// Whether it ends at all other places instead.
    is_negated: bool,
    /// The distance from its first word to its last.
    width: i32,
}

/// The cost of a node of a query, and of a place in a phrase, in steps.
const NODE_STEPS: usize = 8;

pub(crate) fn matches(lexemes: &[Lexeme], query: &Query) -> Result<bool> {
    let steps = Steps::default();
    let places_of = |term: &Term| {
        let mut places = Vec::new();
        for lexeme in lexemes_of(lexemes, term) {
            if lexeme.positions().len() == 0 {
                return None;
            }
            steps.add(NODE_STEPS + lexeme.positions().len());
            let accepted = lexeme.positions().filter(|it| term.accepts_weight(it.weight));
            places.extend(accepted.map(|it| i32::from(it.place)));
        }
        Some(places)
    };
    holds(query, &places_of, &steps)
}

/// Returns whether a document with only these words would match.
pub(super) fn matches_hits(hits: &[Hit], query: &Query, steps: &Steps) -> Result<bool> {
    let places_of = |term: &Term| {
        steps.add(hits.len());
        let own = hits.iter().filter(|it| term.accepts_word(it.word));
        Some(own.filter(|it| term.accepts_weight(it.weight)).map(|it| it.place.into()).collect())
    };
    holds(query, &places_of, steps)
}

/// Returns the lexemes with the word of a term, or with its prefix.
pub(super) fn lexemes_of<'a, 'b>(all: &'a [Lexeme<'b>], term: &Term) -> &'a [Lexeme<'b>] {
    let rest = &all[all.partition_point(|it| *it.word < *term.word)..];
    &rest[..rest.partition_point(|it| term.accepts_word(it.word))]
}

fn holds(query: &Query, places_of: &dyn Fn(&Term) -> Places, steps: &Steps) -> Result<bool> {
    steps.take(NODE_STEPS)?;
    let test = |part| holds(part, places_of, steps);
    Ok(match query {
        Query::Term(term) => places_of(term).is_none_or(|it| !it.is_empty()),
        Query::Not(inner) => !test(inner)?,
        Query::Pair(Operator::And, pair) => test(&pair[0])? && test(&pair[1])?,
        Query::Pair(Operator::Or, pair) => test(&pair[0])? || test(&pair[1])?,
        Query::Pair(..) => ends(query, places_of, steps)?.is_some_and(|it| !it.is_empty()),
    })
}

/// Returns where a part of a phrase ends, unless that depends on unknown places.
fn ends(query: &Query, places_of: &dyn Fn(&Term) -> Places, steps: &Steps) -> Result<Option<Ends>> {
    let found = match query {
        Query::Term(term) => places_of(term).map(|mut places| {
            places.sort_unstable();
            Ends { places, ..Ends::default() }
        }),
        Query::Not(inner) => {
            ends(inner, places_of, steps)?.map(|it| Ends { is_negated: !it.is_negated, ..it })
        }
        Query::Pair(operator, pair) => {
            let left = ends(&pair[0], places_of, steps)?;
            let right = ends(&pair[1], places_of, steps)?;
            let is_empty = |it: &Option<Ends>| it.as_ref().is_some_and(Ends::is_empty);
            if *operator != Operator::Or && (is_empty(&left) || is_empty(&right)) {
                return Ok(Some(Ends::default()));
            }
            left.zip(right).map(|(left, right)| left.joined(*operator, right))
        }
    };
    steps.take(NODE_STEPS * (1 + found.as_ref().map_or(0, |it| it.places.len())))?;
    Ok(found)
}

impl Ends {
    fn is_empty(&self) -> bool {
        self.places.is_empty() && !self.is_negated
    }

    fn has(&self, place: i32) -> bool {
        self.places.binary_search(&place).is_ok() != self.is_negated
    }

    /// Applies an operator. The operands of AND and OR begin at the same place.
    fn joined(self, operator: Operator, right: Ends) -> Ends {
        let width_of = |it: &Ends| if it.is_empty() { 0 } else { it.width };
        let (width, right_shift) = match operator {
            Operator::Phrase(distance) => (self.width + i32::from(distance) + right.width, 0),
            _ => {
                let width = width_of(&self).max(width_of(&right));
                (width, width - right.width)
            }
        };
        let left_shift = width - self.width;
        let apply = |a: bool, b: bool| if operator == Operator::Or { a || b } else { a && b };
        let is_negated = apply(self.is_negated, right.is_negated);
        let mut places = Vec::from_iter(self.places.iter().map(|it| it + left_shift));
        places.extend(right.places.iter().map(|it| it + right_shift));
        places.retain(|it| {
            apply(self.has(it - left_shift), right.has(it - right_shift)) != is_negated
        });
        places.sort();
        places.dedup();
        Ends { places, is_negated, width }
    }
}
