//! `ts_rank` and `ts_rank_cd`. They round as PostgreSQL does, so ties fall alike.

use super::Steps;
use super::matching::{Hit, lexemes_of, matches_hits};
use super::query::{Operator, Query, Term};
use super::vector::{LAST_PLACE, Lexeme, Position};
use crate::{Error, Result, Value, fail};

const DEFAULT_WEIGHTS: [f32; 4] = [0.1, 0.2, 0.4, 1.0];

/// The bits of the argument `normalization`, each of which divides the rank.
const BY_LOG_OF_LENGTH: i64 = 1;
const BY_LENGTH: i64 = 2;
const BY_DISTANCE_OF_COVERS: i64 = 4;
const BY_LEXEMES: i64 = 8;
const BY_LOG_OF_LEXEMES: i64 = 16;
const BY_ITSELF: i64 = 32;

/// The sum of all inverse squares, with PostgreSQL's digits.
const SUM_OF_INVERSE_SQUARES: f64 = 1.644_934_066_85;

/// The rank of a document that has no two of the query's words.
const LEAST_RANK: f32 = 1e-20;

/// Words that are further apart have the least closeness.
const MAX_CLOSE_DISTANCE: u16 = 100;
const LEAST_CLOSENESS: f32 = 1e-30;

/// PostgreSQL keeps the order of equal words when it sorts this many terms, but not with more.
const MAX_STABLE_TERMS: usize = 6;

/// The cost of a pair of positions, in steps.
const PAIR_STEPS: usize = 4;

pub(crate) struct Ranking<'a> {
    pub lexemes: &'a [Lexeme<'a>],
    pub query: &'a Query,
    pub weights: [f32; 4],
    pub normalization: i64,
}

/// Returns the factor of each weight, given the argument `weights` or none.
pub(crate) fn weights(array: Option<&Value>) -> Result<[f32; 4]> {
    let mut weights = DEFAULT_WEIGHTS;
    let Some(given) = array.map(Value::elements) else { return Ok(weights) };
    if given.len() < weights.len() {
        fail!(ARRAY_SUBSCRIPT, "array of weight is too short");
    } else if given.contains(&Value::Null) {
        fail!(NULL_NOT_ALLOWED, "array of weight must not contain nulls");
    }
    for (weight, value) in weights.iter_mut().zip(given) {
        if value.float() > 1.0 {
            fail!(INVALID_PARAMETER, "weight out of range");
        } else if value.float() >= 0.0 {
            *weight = value.float() as f32;
        }
    }
    Ok(weights)
}

impl Ranking<'_> {
    /// Returns `ts_rank`.
    pub fn by_frequency(&self) -> Result<f64> {
        let mut terms = self.query.terms();
        terms.sort_by_key(|it| &it.word);
        let is_ambiguous = |[a, b]: &[&Term; 2]| a.word == b.word && a.is_prefix != b.is_prefix;
        if terms.len() > MAX_STABLE_TERMS && terms.array_windows().any(is_ambiguous) {
            let feature = "ts_rank of a long query that has one word with and without :*";
            return Err(Error::unsupported(feature).with_hint("Use ts_rank_cd."));
        }
        terms.dedup_by_key(|it| &it.word);
        let needs_all = matches!(self.query, Query::Pair(Operator::And | Operator::Phrase(_), _));
        let mut rank = if needs_all && terms.len() > 1 {
            self.closeness(&terms)?
        } else {
            self.frequency(&terms)?
        };
        for divisor in self.divisors((self.length() + 1.0).log2(), 1.0) {
            rank = (f64::from(rank) / divisor) as f32;
        }
        Ok(if self.has(BY_ITSELF) { rank / (rank + 1.0) } else { rank }.into())
    }

    /// Returns `ts_rank_cd`, which sums over *covers*: the shortest runs of words that match.
    pub fn by_density(&self) -> Result<f64> {
        let steps = Steps::default();
        let hits = self.hits(&steps)?;
        let mut rank = 0.0;
        let mut middles = Vec::new();
        let mut start = 0;
        while let Some(cover) = self.next_cover(&hits, &mut start, &steps)? {
            let inverse = |it: &Hit| 1.0 / f64::from(self.weights[usize::from(it.weight)]);
            let gaps = cover.len() - 1;
            let (first, last) = (cover[0].place, cover[gaps].place);
            let noise = usize::from(last - first).checked_sub(gaps).unwrap_or(gaps / 2);
            rank +=
                cover.len() as f64 / cover.iter().map(inverse).sum::<f64>() / (1 + noise) as f64;
            middles.push(f64::from(first + last) / 2.0);
        }
        let distances = middles.windows(2).map(|it| it[1] - it[0]).filter(|it| *it > 0.0);
        let sum: f64 = distances.map(|it| 1.0 / it).sum();
        let distance = if sum > 0.0 { middles.len() as f64 / sum } else { 1.0 };
        for divisor in self.divisors((self.length() + 1.0).ln(), distance) {
            rank /= divisor;
        }
        Ok(if self.has(BY_ITSELF) { rank / (rank + 1.0) } else { rank })
    }

    /// Returns the mean score of the terms. The nth occurrence of a lexeme counts 1 / n².
    fn frequency(&self, terms: &[&Term]) -> Result<f32> {
        let steps = Steps::default();
        let mut rank = 0f32;
        for lexeme in terms.iter().flat_map(|it| lexemes_of(self.lexemes, it)) {
            let mut sum = 0f32;
            let mut best = -1f32;
            let mut share_of_best = 0f32;
            for (position, number) in positions(lexeme).into_iter().zip(1u32..) {
                steps.take(PAIR_STEPS)?;
                let weight = self.weights[usize::from(position.weight)];
                let share = weight / number.pow(2) as f32;
                sum += share;
                if weight > best {
                    best = weight;
                    share_of_best = share;
                }
            }
            let score = f64::from(best + sum - share_of_best) / SUM_OF_INVERSE_SQUARES;
            rank = (f64::from(rank) + score) as f32;
        }
        Ok(rank / terms.len() as f32)
    }

    /// Combines the closeness of all pairs of positions, as if those were independent chances.
    fn closeness(&self, terms: &[&Term]) -> Result<f32> {
        let steps = Steps::default();
        let mut rank: Option<f32> = None;
        // Of the lexemes with one prefix, later terms meet only the last.
        let mut earlier: Vec<&Lexeme> = Vec::new();
        for term in terms {
            let own = lexemes_of(self.lexemes, term);
            for (a, b) in own.iter().flat_map(|a| earlier.iter().map(move |b| (a, *b))) {
                let is_stripped = a.positions().len() == 0 || b.positions().len() == 0;
                let (a, b) = (positions(a), positions(b));
                steps.take(PAIR_STEPS * (4 + a.len() * b.len()))?;
                for (a, b) in a.iter().flat_map(|a| b.iter().map(move |b| (a, b))) {
                    let closeness = match a.place.abs_diff(b.place) {
                        0 if !is_stripped => continue,
                        distance @ 1..=MAX_CLOSE_DISTANCE => {
                            (1.0 / (1.005 + 0.05 * (f64::from(distance) / 1.5 - 2.0).exp())) as f32
                        }
                        _ => LEAST_CLOSENESS,
                    };
                    let [a, b] = [a, b].map(|it| self.weights[usize::from(it.weight)]);
                    let chance = (a * b * closeness).sqrt();
                    let with =
                        |it| (1.0 - (1.0 - f64::from(it)) * (1.0 - f64::from(chance))) as f32;
                    rank = Some(rank.map_or(chance, with));
                }
            }
            earlier.extend(own.last());
        }
        Ok(rank.unwrap_or(LEAST_RANK))
    }

    /// Returns the occurrences of the query's terms, in the order of the document.
    fn hits(&self, steps: &Steps) -> Result<Vec<Hit<'_>>> {
        let mut hits = std::collections::BTreeSet::new();
        for term in self.query.terms() {
            for lexeme in lexemes_of(self.lexemes, term) {
                steps.take(16 * PAIR_STEPS * (1 + lexeme.positions().len()))?;
                let accepted = lexeme.positions().filter(|it| term.accepts_weight(it.weight));
                hits.extend(accepted.map(|position| (position, lexeme.word)));
            }
        }
        let hit = |(Position { place, weight }, word)| Hit { word, place, weight };
        Ok(hits.into_iter().map(hit).collect())
    }

    /// Returns the first cover from some hit on, and moves that after the cover's start.
    fn next_cover<'h>(
        &self,
        hits: &'h [Hit<'h>],
        start: &mut usize,
        steps: &Steps,
    ) -> Result<Option<&'h [Hit<'h>]>> {
        for last in *start..hits.len() {
            if matches_hits(&hits[*start..=last], self.query, steps)? {
                let mut first = last;
                while !matches_hits(&hits[first..=last], self.query, steps)? {
                    first -= 1;
                }
                *start = first + 1;
                return Ok(Some(&hits[first..=last]));
            }
        }
        Ok(None)
    }

    /// Returns the divisors that the caller has asked for.
    fn divisors(&self, log_of_length: f64, distance: f64) -> impl Iterator<Item = f64> {
        let count = self.lexemes.len() as f64;
        let all = [
            (BY_LOG_OF_LENGTH, log_of_length),
            (BY_LENGTH, self.length()),
            (BY_DISTANCE_OF_COVERS, distance),
            (BY_LEXEMES, count),
            (BY_LOG_OF_LEXEMES, (count + 1.0).log2()),
        ];
        all.into_iter().filter(|(bit, _)| self.has(*bit)).map(|(_, divisor)| divisor)
    }

    fn has(&self, bit: i64) -> bool {
        self.normalization & bit != 0
    }

    /// Returns the number of words in the document.
    fn length(&self) -> f64 {
        self.lexemes.iter().map(|it| it.positions().len().max(1)).sum::<usize>() as f64
    }
}

/// Returns the positions of a lexeme. One without any counts as the last word.
fn positions(lexeme: &Lexeme) -> Vec<Position> {
    match lexeme.positions().len() {
        0 => vec![Position::at(LAST_PLACE.into())],
        _ => lexeme.positions().collect(),
    }
}
