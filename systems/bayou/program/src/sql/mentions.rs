//! Finds the names and constants in a statement, and the columns that it compares with constants.
//!
//! This reads tokens, and resolves no names. It may find too much, which only adds premises.

use std::collections::{BTreeMap, BTreeSet};

use super::lexer::{self, Kind, Token};
use super::value::{Parameters, Value};

/// The tokens that can stand between a column and the constants that it equals.
const EQUALITY: [&str; 12] =
    ["=", "!", "IS", "IN", "NOT", "WHEN", "CAST", "AS", "INT", "INTEGER", ".", "NULL"];

/// Further words that can stand there, as in `IS NOT DISTINCT FROM 7` and `= coalesce(:id, 0)`.
const FILLERS: [&str; 9] =
    ["DISTINCT", "FROM", "LIKE", "GLOB", "UNION", "ALL", "coalesce", "ifnull", "abs"];

/// The tokens with which a comparison also finds other values than its constants.
const RANGE: [&str; 6] = ["<", ">", "BETWEEN", "+", "-", "*"];

/// Literals and the values of parameters, as text, because SQLite takes `'7'` for the key 7.
pub type Constants = BTreeSet<String>;

/// What a statement mentions. Names are in lower case.
#[derive(Default)]
pub struct Mentions {
    /// All names and keywords.
    pub names: BTreeSet<String>,
    pub constants: Constants,
    /// The columns that are compared with constants, or set to them.
    pub comparisons: BTreeMap<String, Comparison>,
    /// Whether constants can reach a column by a way that `comparisons` misses.
    pub is_indirect: bool,
    /// The table of an insertion that names no columns.
    pub filled_by_position: Option<String>,
}

#[derive(Default)]
pub struct Comparison {
    pub constants: Constants,
    pub is_range: bool,
}

impl Mentions {
    pub fn find(sql: &str, parameters: &Parameters) -> Mentions {
        let tokens = lexer::tokens(sql);
        let mut found = Mentions::default();
        for (at, token) in tokens.iter().enumerate() {
            let after = &tokens[at + 1..];
            if let Some(constant) = constant(token, parameters) {
                if constant.starts_with(['[', '{']) {
                    let numbers = constant.split(|it: char| !it.is_ascii_digit());
                    found.constants.extend(numbers.map(String::from));
                }
                found.constants.insert(constant);
            } else if token.kind != Kind::Symbol && !token.is_any(&EQUALITY) {
                found.names.insert(token.name());
                found.compare(token, after.iter(), parameters);
                let before = match &tokens[..at] {
                    [before @ .., _, dot] if dot.is(".") => before,
                    before => before,
                };
                found.compare(token, before.iter().rev(), parameters);
            }
            let is_before = |words: &[&str]| after.first().is_some_and(|it| it.is_any(words));
            found.is_indirect |= token.is_any(&["WITH", "json_each", "json_tree", "json_extract"])
                || (token.is("(") && is_before(&["VALUES"]))
                || (token.is(")") && is_before(&["=", "IN"]));
            if token.is("INTO") {
                found.filled_by_position = table_without_columns(after);
            }
        }
        found
    }

    /// Notes the constants that the tokens on one side of a column compare it with.
    fn compare<'a>(
        &mut self,
        column: &Token<'_>,
        side: impl Iterator<Item = &'a Token<'a>>,
        parameters: &Parameters,
    ) {
        let mut side = side.peekable();
        let operators = ["=", "!", "<", ">", "IS", "IN", "NOT", "BETWEEN", "WHEN", "LIKE", "GLOB"];
        if !side.peek().is_some_and(|first| first.is_any(&operators)) {
            return;
        }
        let mut found = Comparison::default();
        let mut depth = 0;
        while let Some(token) = side.next() {
            let selects_constant = token.is("SELECT")
                && side.peek().is_some_and(|it| constant(it, parameters).is_some());
            match constant(token, parameters) {
                Some(constant) => _ = found.constants.insert(constant),
                None if token.is("(") => depth += 1,
                None if token.is(")") && depth > 0 => depth -= 1,
                None if token.is_any(&RANGE) => found.is_range = true,
                None if token.is_any(&EQUALITY) || (token.is(",") && depth > 0) => {}
                None if token.is_any(&FILLERS) || selects_constant => {}
                None => break,
            }
        }
        if !found.constants.is_empty() {
            let comparison = self.comparisons.entry(column.name()).or_default();
            comparison.constants.extend(found.constants);
            comparison.is_range |= found.is_range;
        }
    }
}

/// Returns the columns of which a statement takes `max`.
pub fn maximised_columns(sql: &str) -> Vec<String> {
    if !sql.as_bytes().windows(3).any(|letters| letters.eq_ignore_ascii_case(b"max")) {
        return Vec::new();
    }
    let tokens = lexer::tokens(sql);
    let calls = tokens.windows(4).filter(|it| it[0].is("max") && it[1].is("(") && it[3].is(")"));
    calls.map(|call| call[2].name()).collect()
}

fn constant(token: &Token<'_>, parameters: &Parameters) -> Option<String> {
    match token.kind {
        Kind::String => Some(token.text.replace("''", "'")),
        Kind::Word => integer(token.text).map(|number| number.to_string()),
        Kind::Parameter => parameters.get(&token.text[1..]).map(|value| match value {
            // This prints 7.0 as 7.
            Value::Real(bits) => f64::from_bits(*bits).to_string(),
            value => value.to_string(),
        }),
        Kind::Quoted | Kind::Symbol => None,
    }
}

fn integer(word: &str) -> Option<i64> {
    let digits = word.to_ascii_lowercase();
    match digits.strip_prefix("0x") {
        Some(hexadecimal) => i64::from_str_radix(hexadecimal, 16).ok(),
        None => digits.parse().ok(),
    }
}

/// Returns the table after `INTO`, unless a list of columns follows.
fn table_without_columns(tokens: &[Token<'_>]) -> Option<String> {
    match tokens {
        [_, dot, rest @ ..] if dot.is(".") => table_without_columns(rest),
        [table, next, ..] if !next.is("(") => Some(table.name()),
        _ => None,
    }
}
