//! Reads the texts of vectors and queries.

use super::query::{MAX_DISTANCE, Operator, Query, Term, check_nodes};
use super::vector::{Position, Vector, weight_of};
use super::{Configuration, is_letter_or_digit, is_space};
use crate::{Error, Result, Type, error, fail};

/// The characters that end a word of a query, besides spaces and colons.
const OPERATORS: &str = "!&|()<";

/// The deepest nesting of parentheses and negations.
const MAX_DEPTH: usize = 200;

/// A part of a query, without its stop words. Those still count in the distances of phrases.
#[derive(Default)]
struct Part {
    query: Option<Query>,
    /// The positions that were removed before and after it. They are equal without a query.
    before: u16,
    after: u16,
    nodes: usize,
}

struct Reader<'a> {
    whole: &'a str,
    rest: &'a str,
    ty: Type,
    /// Without one, each word of a query is a lexeme as it stands.
    configuration: Option<Configuration>,
}

/// Parses a `tsvector`.
pub(crate) fn vector(text: &str) -> Result<Vector> {
    let mut reader = Reader { whole: text, rest: text, ty: Type::TsVector, configuration: None };
    let mut vector = Vector::default();
    while !reader.is_done() {
        let positions = vector.0.entry(reader.word("")?).or_default();
        let mut separator = ':';
        while reader.eat(separator) {
            separator = ',';
            positions.push(reader.position()?);
        }
    }
    Ok(vector)
}

/// Parses a `tsquery`, or with a configuration the argument of `to_tsquery`.
pub(crate) fn query(configuration: Option<Configuration>, text: &str) -> Result<Option<Query>> {
    let mut reader = Reader { whole: text, rest: text, ty: Type::TsQuery, configuration };
    let part = if reader.is_done() { Part::default() } else { reader.expression(0, 0)? };
    if reader.is_done() { Ok(part.query) } else { Err(reader.invalid()) }
}

/// Returns the query that has an operator between the words of a text.
pub(crate) fn plain_query(
    configuration: Configuration,
    text: &str,
    operator: Operator,
) -> Result<Option<Query>> {
    Ok(Part::of_words(configuration, text, operator, &Term::default())?.query)
}

/// Reads the syntax of a search engine, with quotes, `or` and `-`. No text is invalid.
pub(crate) fn web_query(configuration: Configuration, text: &str) -> Result<Option<Query>> {
    let is_ignored = |it: char| is_space(it) || OPERATORS.contains(it);
    let mut rest = text;
    let mut alternatives = Part::default();
    let mut all = Part::default();
    loop {
        let operand = rest.trim_start_matches(|it| is_ignored(it) || it == '-');
        let negations = rest[..rest.len() - operand.len()].matches('-').count();
        let words;
        (words, rest) = match operand.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"').unwrap_or((quoted, "")),
            None => {
                let mut later = operand.char_indices().skip(1);
                let end = later.find(|(_, it)| is_ignored(*it) || ":\"".contains(*it));
                operand.split_at(end.map_or(operand.len(), |(end, _)| end))
            }
        };
        let mut part = Part::of_words(configuration, words, Operator::Phrase(1), &Term::default())?;
        for _ in 0..negations {
            part = part.negated()?;
        }
        all = all.joined(Operator::And, part)?;
        rest = rest.trim_start_matches(is_ignored);
        if rest.is_empty() {
            return Ok(alternatives.joined(Operator::Or, all)?.query);
        } else if let Some(after) = after_or(rest) {
            rest = after;
            alternatives = alternatives.joined(Operator::Or, std::mem::take(&mut all))?;
        }
    }
}

/// Returns what follows the operator `or`, if a text begins with that.
fn after_or(text: &str) -> Option<&str> {
    let (word, rest) = text.split_at_checked("or".len())?;
    let mut after = rest.chars();
    let ends_word = after.next().is_some_and(|it| !is_letter_or_digit(it) && !"-_".contains(it));
    (word.eq_ignore_ascii_case("or") && ends_word && !after.all(is_space)).then_some(rest)
}

impl Part {
    fn of_term(term: Term) -> Part {
        Part { query: Some(Query::Term(term)), nodes: 1, ..Part::default() }
    }

    /// Joins the lexemes of a text, as terms like a model. Stop words at its ends do not count.
    fn of_words(
        configuration: Configuration,
        text: &str,
        operator: Operator,
        model: &Term,
    ) -> Result<Part> {
        let mut all = Part::default();
        for lexeme in configuration.lexemes(text) {
            let term = lexeme?.map(|word| Term { word, ..*model });
            all = all.joined(operator, term.map(Part::of_term).unwrap_or_default())?;
        }
        Ok(Part { before: 0, after: 0, ..all })
    }

    fn negated(self) -> Result<Part> {
        let nodes = self.nodes + usize::from(self.query.is_some());
        check_nodes(nodes)?;
        Ok(Part { query: self.query.map(|it| Query::Not(it.into())), nodes, ..self })
    }

    fn joined(self, operator: Operator, right: Part) -> Result<Part> {
        let gap = |distance: u16| self.after.saturating_add(distance).saturating_add(right.before);
        let mut nodes = self.nodes + right.nodes;
        let (query, before, after) = match (self.query, operator, right.query) {
            (None, Operator::Phrase(distance), None) => (None, gap(distance), gap(distance)),
            (None, Operator::Phrase(distance), query) => (query, gap(distance), right.after),
            (query, Operator::Phrase(distance), None) => (query, self.before, gap(distance)),
            (None, _, None) if self.before != right.before => (None, 0, 0),
            (None, _, query) => (query, right.before, right.after),
            (query, _, None) => (query, self.before, self.after),
            (Some(first), _, Some(second)) => {
                nodes += 1;
                let pair = |operator| Some(Query::Pair(operator, [first, second].into()));
                match operator {
                    Operator::Phrase(distance) => {
                        let distance = gap(distance).min(MAX_DISTANCE);
                        (pair(Operator::Phrase(distance)), self.before, right.after)
                    }
                    _ => (pair(operator), 0, 0),
                }
            }
        };
        check_nodes(nodes)?;
        Ok(Part { query, before, after, nodes })
    }
}

impl Reader<'_> {
    /// Reads operands with the operators between them that have more than some priority.
    fn expression(&mut self, priority: u8, depth: usize) -> Result<Part> {
        let mut left = self.operand(depth)?;
        loop {
            let start = self.rest;
            match self.operator()? {
                Some(operator) if operator.priority() > priority => {
                    left = left.joined(operator, self.expression(operator.priority(), depth)?)?;
                }
                _ => {
                    self.rest = start;
                    return Ok(left);
                }
            }
        }
    }

    fn operand(&mut self, depth: usize) -> Result<Part> {
        if depth > MAX_DEPTH {
            fail!(TOO_COMPLEX, "a tsquery may nest at most {MAX_DEPTH} deep");
        } else if self.is_done() || self.rest.starts_with(':') {
            return Err(self.invalid());
        } else if self.eat('!') {
            return self.operand(depth + 1)?.negated();
        } else if self.eat('(') {
            let inner = self.expression(0, depth + 1)?;
            return if !self.is_done() && self.eat(')') { Ok(inner) } else { Err(self.invalid()) };
        }
        let mut term = Term { word: self.word(OPERATORS)?, ..Term::default() };
        if self.eat(':') {
            for letter in self.take_while(|it| it == '*' || weight_of(it).is_some()).chars() {
                term.weights |= weight_of(letter).map_or(0, |it| 1 << it);
                term.is_prefix |= letter == '*';
            }
        }
        match self.configuration {
            Some(it) => Part::of_words(it, &term.word, Operator::Phrase(1), &term),
            None => Ok(Part::of_term(term)),
        }
    }

    fn operator(&mut self) -> Result<Option<Operator>> {
        if self.is_done() {
            return Ok(None);
        } else if self.eat('&') {
            return Ok(Some(Operator::And));
        } else if self.eat('|') {
            return Ok(Some(Operator::Or));
        } else if !self.eat('<') {
            return Ok(None);
        }
        let distance = if self.eat('-') { 1 } else { self.number()? };
        if distance > MAX_DISTANCE.into() {
            fail!(INVALID_PARAMETER, "the distance in a phrase may be at most {MAX_DISTANCE}");
        }
        if self.eat('>') {
            Ok(Some(Operator::Phrase(distance as u16)))
        } else {
            Err(self.invalid())
        }
    }

    /// Reads a word in quotes, or up to a space, a colon or one of some other characters.
    fn word(&mut self, ends: &str) -> Result<String> {
        let is_quoted = self.eat('\'');
        let mut word = String::new();
        loop {
            let is_end = |it| is_space(it) || ends.contains(it) || it == ':' && !word.is_empty();
            if !is_quoted && (self.rest.is_empty() || self.rest.starts_with(is_end)) {
                break;
            }
            match self.character()? {
                '\\' => word.push(self.character()?),
                '\'' if is_quoted && !self.eat('\'') => break,
                other => word.push(other),
            }
        }
        if word.is_empty() { Err(self.invalid()) } else { Ok(word) }
    }

    fn position(&mut self) -> Result<Position> {
        let mut position = Position::at(self.number()?);
        for letter in self.take_while(|it| it != ',' && !is_space(it)).chars() {
            match weight_of(if letter == '*' { 'A' } else { letter }) {
                Some(weight) if position.weight == 0 => position.weight = weight,
                _ if letter.is_ascii_digit() => {}
                _ => return Err(self.invalid()),
            }
        }
        if position.place == 0 { Err(self.invalid()) } else { Ok(position) }
    }

    fn number(&mut self) -> Result<usize> {
        match self.take_while(|it| it.is_ascii_digit()).as_str() {
            "" => Err(self.invalid()),
            digits => Ok(digits.parse().unwrap_or(usize::MAX)),
        }
    }

    fn take_while(&mut self, test: impl Fn(char) -> bool) -> String {
        let taken;
        (taken, self.rest) =
            self.rest.split_at(self.rest.find(|it| !test(it)).unwrap_or(self.rest.len()));
        taken.into()
    }

    fn character(&mut self) -> Result<char> {
        let next = self.rest.chars().next().ok_or_else(|| self.invalid())?;
        self.eat(next);
        Ok(next)
    }

    fn eat(&mut self, wanted: char) -> bool {
        self.rest.strip_prefix(wanted).inspect(|rest| self.rest = rest).is_some()
    }

    /// Passes over spaces, and returns whether that is the end.
    fn is_done(&mut self) -> bool {
        self.rest = self.rest.trim_start_matches(is_space);
        self.rest.is_empty()
    }

    fn invalid(&self) -> Error {
        error!(SYNTAX, "syntax error in {}: \"{}\"", self.ty, self.whole)
    }
}
