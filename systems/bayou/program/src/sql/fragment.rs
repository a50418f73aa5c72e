//! Parts of a statement, such as an operand or a list. This knows parentheses, and no grammar.

use std::ops::Range;

use super::lexer::{self, Kind, Token};

/// The tokens of the longest expression that counts as a term. Indexes have shorter ones.
const MAX_TERM_TOKENS: usize = 100;

/// A statement whose parentheses are matched. `CASE` and `END` count as a pair too.
pub struct Source<'a> {
    sql: &'a str,
    tokens: Vec<Token<'a>>,
    /// The position of each token's partner, or its own.
    partners: Vec<usize>,
}

/// Consecutive tokens of a statement.
#[derive(Clone, Copy)]
pub struct Fragment<'a> {
    source: &'a Source<'a>,
    pub start: usize,
    pub end: usize,
}

/// A column or an expression of columns, in one spelling.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Term {
    /// The table or the alias before a column.
    pub qualifier: Option<String>,
    pub text: String,
}

impl<'a> Source<'a> {
    pub fn new(sql: &'a str) -> Source<'a> {
        let tokens = lexer::tokens(sql);
        let mut partners = Vec::from_iter(0..tokens.len());
        let mut open = Vec::new();
        for (at, token) in tokens.iter().enumerate() {
            if token.is_any(&["(", "CASE"]) {
                open.push(at);
            } else if let Some(&start) = open.last()
                && token.is(if tokens[start].is("(") { ")" } else { "END" })
            {
                open.pop();
                partners.swap(start, at);
            }
        }
        Source { sql, tokens, partners }
    }

    pub fn all(&self) -> Fragment<'_> {
        Fragment { source: self, start: 0, end: self.tokens.len() }
    }
}

impl<'a> Fragment<'a> {
    pub fn tokens(self) -> &'a [Token<'a>] {
        &self.source.tokens[self.start..self.end]
    }

    pub fn text(self) -> &'a str {
        let sql = self.source.sql;
        match (self.tokens().first(), self.tokens().last()) {
            (Some(first), Some(last)) => &sql[first.span(sql).start..last.span(sql).end],
            _ => "",
        }
    }

    /// Returns the part within these positions of the statement.
    pub fn part(self, range: Range<usize>) -> Fragment<'a> {
        let start = range.start.clamp(self.start, self.end);
        Fragment { source: self.source, start, end: range.end.clamp(start, self.end) }
    }

    pub fn before(self, at: usize) -> Fragment<'a> {
        self.part(self.start..at)
    }

    pub fn after(self, at: usize) -> Fragment<'a> {
        self.part(at + 1..self.end)
    }

    /// Returns whether the token at a position of the statement is in here, and is one of these.
    pub fn has_at(self, at: usize, texts: &[&str]) -> bool {
        (self.start..self.end).contains(&at) && self.source.tokens[at].is_any(texts)
    }

    pub fn begins_with(self, texts: &[&str]) -> bool {
        self.has_at(self.start, texts)
    }

    /// Returns the position of the first of these tokens outside parentheses, or else the end.
    pub fn find(self, texts: &[&str]) -> usize {
        let mut at = self.start;
        while at < self.end && !self.has_at(at, texts) {
            at = self.source.partners[at].max(at) + 1;
        }
        at.min(self.end)
    }

    /// Returns the part before the first of these tokens outside parentheses.
    pub fn until(self, texts: &[&str]) -> Fragment<'a> {
        self.before(self.find(texts))
    }

    /// Returns the part after the last of these tokens outside parentheses.
    pub fn since(self, texts: &[&str]) -> Fragment<'a> {
        let mut start = self.end;
        while start > self.start && !self.has_at(start - 1, texts) {
            start = self.source.partners[start - 1].min(start - 1);
        }
        self.part(start..self.end)
    }

    /// Returns what the first pair of parentheses contains.
    pub fn first_group(self) -> Fragment<'a> {
        let open = self.find(&["("]);
        self.part(open + 1..self.source.partners.get(open).copied().unwrap_or(open))
    }

    /// Removes the parentheses around the whole.
    pub fn unwrap(mut self) -> Fragment<'a> {
        while self.begins_with(&["("]) && self.source.partners[self.start] + 1 == self.end {
            self = self.part(self.start + 1..self.end - 1);
        }
        self
    }

    /// Returns whether another fragment is a part of this one.
    pub fn contains(self, other: Fragment<'_>) -> bool {
        std::ptr::eq(self.source, other.source)
            && self.start <= other.start
            && other.end <= self.end
    }

    pub fn split(self, separator: &str) -> Vec<Fragment<'a>> {
        self.split_at_any(&[separator])
    }

    pub fn split_at_any(mut self, separators: &[&str]) -> Vec<Fragment<'a>> {
        let mut items = Vec::new();
        while self.start < self.end {
            let at = self.find(separators);
            items.push(self.before(at));
            self = self.after(at);
        }
        items
    }

    pub fn is_query(self) -> bool {
        self.begins_with(&["SELECT", "WITH", "VALUES"])
    }

    /// Returns the items of a row value, or the expression itself.
    pub fn items(self) -> Vec<Fragment<'a>> {
        if self.unwrap().is_query() { vec![self] } else { self.unwrap().split(",") }
    }

    /// Returns whether it has only literals, parameters, operators and functions.
    pub fn is_constant(self) -> bool {
        let tokens = self.tokens();
        tokens.iter().enumerate().all(|(at, token)| {
            let next = tokens.get(at + 1);
            !token.is_name()
                || token.is_any(&["NULL", "TRUE", "FALSE"])
                || next.is_some_and(|it| it.is("(") || (token.is("x") && it.kind == Kind::String))
        })
    }

    /// Returns the column that it consists of, if it does.
    pub fn column(self) -> Option<Term> {
        let (qualifier, column) = match self.tokens() {
            [column] => (None, column),
            [table, dot, column] | [_, _, table, dot, column] if dot.is(".") => {
                (Some(table.name()), column)
            }
            _ => return None,
        };
        let is_qualified = self.tokens().len() != 5 || self.tokens()[1].is(".");
        let is_column = is_qualified && column.is_name() && !self.is_constant();
        is_column.then(|| Term { qualifier, text: column.name() })
    }

    /// Returns the term without what changes only how it is compared, unless it is a constant.
    pub fn term(self) -> Option<Term> {
        if self.end - self.start > MAX_TERM_TOKENS {
            return None;
        }
        let bare = self.unwrap().until(&["COLLATE"]).unwrap();
        if bare.begins_with(&["+"]) {
            return bare.after(bare.start).term();
        }
        if bare.begins_with(&["CAST"]) && bare.first_group().end + 1 == bare.end {
            return bare.first_group().until(&["AS"]).term();
        }
        if bare.is_constant() || bare.is_query() {
            return None;
        }
        if let Some(column) = bare.column() {
            return Some(column);
        }
        let mut words = Vec::new();
        for token in bare.tokens() {
            if token.is(".") {
                words.pop();
            } else {
                words.push(token.name());
            }
        }
        Some(Term { qualifier: None, text: words.join(" ") })
    }
}
