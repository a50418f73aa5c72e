//! Cuts the pieces of SQL out of a body, and parses each by itself.

use std::ops::Range;

use spanner_values::{Error, Result, code};

use super::Body;
use crate::ast::program::*;
use crate::lexer::Token;
use crate::parser::Parser;

/// Tokens with their bytes and their positions.
pub(super) type Tokens<'a> = Vec<(Token<'a>, Range<usize>, u32)>;

/// The array of a trigger's arguments. Its first subscript is 0, while that of its value is 1.
const TRIGGER_ARGUMENTS: &str = "tg_argv";

/// The functions whose result does not depend on the first subscript of their array.
const IGNORING_BOUNDS: [&str; 6] =
    ["any", "all", "array_length", "array_to_string", "cardinality", "unnest"];

impl<'a> Body<'_, 'a> {
    /// Takes the tokens before a semicolon, or before the first of some words that is outside all
    /// brackets.
    pub(super) fn tokens_until(&mut self, ends: &[&str]) -> Tokens<'a> {
        let start = self.sql.next;
        let mut depth = 0_usize;
        while *self.sql.peek() != Token::End {
            if depth == 0 && (self.sql.is(";") || ends.iter().any(|it| self.sql.is(it))) {
                break;
            } else if self.sql.is("(") || self.sql.is("[") {
                depth += 1;
            } else if self.sql.is(")") || self.sql.is("]") {
                depth = depth.saturating_sub(1);
            }
            self.sql.next += 1;
        }
        self.sql.tokens[start..self.sql.next].to_vec()
    }

    /// Parses an expression that ends before one of some words.
    pub(super) fn expression(&mut self, ends: &[&str]) -> Result<FragmentId> {
        let tokens = self.tokens_until(ends);
        self.selection(tokens)
    }

    /// Parses expressions between commas. The last ends before one of some words.
    pub(super) fn expressions(&mut self, ends: &[&str]) -> Result<Vec<FragmentId>> {
        let ends = [ends, &[","]].concat();
        let mut all = vec![self.expression(&ends)?];
        while self.sql.eat(",") {
            all.push(self.expression(&ends)?);
        }
        Ok(all)
    }

    /// Adds the query that has some tokens after SELECT.
    pub(super) fn selection(&mut self, tokens: Tokens<'a>) -> Result<FragmentId> {
        if tokens.is_empty() {
            return Err(self.sql.syntax_error());
        }
        self.fragment(enclose([Token::Word("select")], tokens, []))
    }

    /// Parses the array of FOREACH, whose subscripts do not matter.
    pub(super) fn iterated_array(&mut self) -> Result<FragmentId> {
        if !self.sql.is(TRIGGER_ARGUMENTS) || !self.sql.is_at(1, "loop") {
            return self.expression(&["loop"]);
        }
        let tokens = enclose([Token::Word("select")], self.tokens_until(&["loop"]), []);
        self.parse_fragment(Ok(tokens), TRIGGER_ARGUMENTS.into())
    }

    /// Parses a statement of SQL, in which INTO may stand anywhere.
    pub(super) fn statement_with_into(&mut self) -> Result<Action> {
        let mut tokens = Tokens::new();
        let mut destination = None;
        loop {
            tokens.extend(self.tokens_until(&["into"]));
            let is_after = |word| tokens.last().is_some_and(|it| is_word(&it.0, word));
            if !self.sql.is("into") {
                break;
            } else if is_after("insert") || is_after("merge") {
                tokens.push(self.sql.tokens[self.sql.next].clone());
                self.sql.next += 1;
            } else if destination.is_some() {
                return Err(self.sql.syntax_error());
            } else {
                destination = self.destination()?;
            }
        }
        Ok(Action::Run(Source::Written(self.fragment(tokens)?), destination))
    }

    /// Parses INTO, if that comes next.
    pub(super) fn destination(&mut self) -> Result<Option<Destination>> {
        if !self.sql.eat("into") {
            return Ok(None);
        }
        Ok(Some(Destination { is_strict: self.sql.eat("strict"), targets: self.targets()? }))
    }

    /// Parses a query or EXECUTE, which ends before a word.
    pub(super) fn source(&mut self, end: &str) -> Result<Source> {
        if !self.sql.eat("execute") {
            let tokens = self.tokens_until(&[end]);
            return self.fragment(tokens).map(Source::Written);
        }
        let text = self.expression(&["using", end])?;
        let values = if self.sql.eat("using") { self.expressions(&[end])? } else { Vec::new() };
        Ok(Source::Computed(text, values))
    }

    /// Adds a statement of SQL.
    pub(super) fn fragment(&mut self, tokens: Tokens<'a>) -> Result<FragmentId> {
        let Some((first, last)) = tokens.first().zip(tokens.last()) else {
            return Err(self.sql.syntax_error());
        };
        let text = self.sql.text[first.1.start..last.1.end].into();
        let is_trigger = self.heading.variables.iter().any(|it| it == TRIGGER_ARGUMENTS);
        self.parse_fragment(if is_trigger { shift_subscripts(tokens) } else { Ok(tokens) }, text)
    }

    fn parse_fragment(&mut self, tokens: Result<Tokens<'a>>, text: String) -> Result<FragmentId> {
        let parsed = tokens.and_then(|mut tokens| {
            let (_, bytes, position) = self.sql.tokens[self.sql.next].clone();
            tokens.push((Token::End, bytes.start..bytes.start, position));
            let mut parser = Parser::new(self.sql.text, tokens);
            parser.hidden_types.clone_from(&self.heading.hidden_types);
            parser.is_strict = self.sql.is_strict;
            parser.finish(Parser::statement_with_types)
        });
        let (statement, bare_types) = match parsed {
            Err(error) if error.code == code::SYNTAX => return Err(error),
            Err(error) => (Err(error), Vec::new()),
            // The names in such a body keep the meaning that they had at its creation.
            Ok((statement, _)) if self.heading.is_standard => (Ok(statement), Vec::new()),
            Ok((statement, types)) => (Ok(statement), types),
        };
        self.program.fragments.push(Fragment { statement, bare_types, text, scope: self.scope });
        Ok(self.program.fragments.len() - 1)
    }
}

/// Puts tokens that are not in the text around some that are.
pub(super) fn enclose<'a>(
    before: impl IntoIterator<Item = Token<'a>>,
    tokens: Tokens<'a>,
    after: impl IntoIterator<Item = Token<'a>>,
) -> Tokens<'a> {
    let (start, position) = tokens.first().map_or((0, 0), |it| (it.1.start, it.2));
    let end = tokens.last().map_or(0, |it| it.1.end);
    let before = before.into_iter().map(|it| (it, start..start, position));
    before.chain(tokens).chain(after.into_iter().map(|it| (it, end..end, position))).collect()
}

fn is_word(token: &Token, wanted: &str) -> bool {
    matches!(token, Token::Word(it) | Token::Punctuation(it) if it.eq_ignore_ascii_case(wanted))
}

/// Adds 1 to each subscript of TG_ARGV, and refuses every other use that could show the difference.
fn shift_subscripts(tokens: Tokens<'_>) -> Result<Tokens<'_>> {
    let refusal = || Error::unsupported("TG_ARGV without a subscript in this place");
    let is_at = |index: Option<usize>, word: &str| {
        index.and_then(|it| tokens.get(it)).is_some_and(|it| is_word(&it.0, word))
    };
    let mut shifted = Tokens::new();
    // For each open bracket, whether it is a subscript of TG_ARGV.
    let mut open = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        let own = vec![token.clone()];
        if is_word(&token.0, "[") && is_at(index.checked_sub(1), TRIGGER_ARGUMENTS) {
            open.push(true);
            let one_plus = [Token::Number("1"), Token::Operator("+"), Token::Punctuation("(")];
            shifted.extend(enclose([], own, one_plus));
            continue;
        } else if is_word(&token.0, "[") {
            open.push(false);
        } else if is_word(&token.0, "]") && open.pop() == Some(true) {
            shifted.extend(enclose([Token::Punctuation(")")], own, []));
            continue;
        } else if is_word(&token.0, ":") && open.last() == Some(&true)
            || is_word(&token.0, TRIGGER_ARGUMENTS)
                && !is_at(Some(index + 1), "[")
                && !IGNORING_BOUNDS.iter().any(|it| is_at(index.checked_sub(2), it))
        {
            return Err(refusal());
        }
        shifted.extend(own);
    }
    Ok(shifted)
}
