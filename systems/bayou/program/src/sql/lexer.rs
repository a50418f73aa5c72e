//! Splits SQL into statements and tokens, as SQLite does.
//!
//! SQLite's own parser needs the tables that a statement names, and these may not exist until the
//! write is executed. It also shows its authorizer neither defaults nor the bodies of triggers.

use std::ops::Range;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// A keyword, a name or a number.
    Word,
    /// A name in quotes or brackets.
    Quoted,
    String,
    /// A parameter, with its first character.
    Parameter,
    Symbol,
}

#[derive(Clone, Copy, Debug)]
pub struct Token<'a> {
    pub kind: Kind,
    /// The text without quotes.
    pub text: &'a str,
    closing_quote: Option<char>,
}

pub struct Statement<'a> {
    /// The text from the first token to the last one, without the semicolon.
    pub text: &'a str,
    /// There is at least one.
    pub tokens: Vec<Token<'a>>,
}

impl Token<'_> {
    /// Returns whether this is a keyword or a symbol.
    pub fn is(&self, text: &str) -> bool {
        matches!(self.kind, Kind::Word | Kind::Symbol) && self.text.eq_ignore_ascii_case(text)
    }

    pub fn is_any(&self, texts: &[&str]) -> bool {
        texts.iter().any(|text| self.is(text))
    }

    /// Returns whether this is a name or a keyword.
    pub fn is_name(&self) -> bool {
        let is_number = self.text.starts_with(|first: char| first.is_ascii_digit());
        self.kind == Kind::Quoted || (self.kind == Kind::Word && !is_number)
    }

    /// Returns its bytes in the SQL that it comes from, with its quotes.
    pub fn span(&self, sql: &str) -> Range<usize> {
        let start = self.text.as_ptr().addr() - sql.as_ptr().addr();
        let quote = usize::from(self.closing_quote.is_some());
        start - quote..start + self.text.len() + quote
    }

    /// Returns the name that this stands for, in lower case.
    pub fn name(&self) -> String {
        let name = self.text.to_ascii_lowercase();
        match self.closing_quote {
            None | Some(']') => name,
            Some(quote) => name.replace(&format!("{quote}{quote}"), &quote.to_string()),
        }
    }
}

/// Returns the tokens of a statement that [`statements`] has returned.
pub fn tokens(sql: &str) -> Vec<Token<'_>> {
    statements(sql).unwrap_or_default().pop().map_or(Vec::new(), |statement| statement.tokens)
}

pub fn statements(sql: &str) -> Result<Vec<Statement<'_>>, String> {
    if sql.contains('\0') {
        return Err("SQL cannot contain the character NUL: pass such text as a parameter".into());
    }
    let mut all = Vec::new();
    let mut rest = sql;
    while let Some(statement) = next_statement(&mut rest)? {
        all.push(statement);
    }
    Ok(all)
}

/// Returns the first statement of a text, and moves the text on. After an error, the text begins
/// with the wrong token.
pub fn next_statement<'a>(rest: &mut &'a str) -> Result<Option<Statement<'a>>, String> {
    let sql = *rest;
    let mut tokens = Vec::new();
    let mut span = 0..0;
    while !rest.is_empty() {
        let at = sql.len() - rest.len();
        let (token, length) = next_token(rest)?;
        *rest = &rest[length..];
        match token {
            Some(token) if token.is(";") && tokens.is_empty() => {}
            Some(token) if token.is(";") && !is_inside_trigger(&tokens) => break,
            Some(token) => {
                span = if tokens.is_empty() { at } else { span.start }..at + length;
                tokens.push(token);
            }
            None => {}
        }
    }
    Ok(if tokens.is_empty() { None } else { Some(Statement { text: &sql[span], tokens }) })
}

/// Returns whether a statement creates this kind of object, such as `TABLE`.
pub fn creates(tokens: &[Token<'_>], kind: &str) -> bool {
    let mut words = tokens.iter().filter(|it| !it.is("TEMP") && !it.is("TEMPORARY"));
    ["CREATE", kind].iter().all(|word| words.next().is_some_and(|it| it.is(word)))
}

fn is_inside_trigger(tokens: &[Token<'_>]) -> bool {
    creates(tokens, "TRIGGER")
        && !matches!(tokens, [.., before, last] if before.is(";") && last.is("END"))
}

/// Returns the first token, or none for a space or a comment, and its length in bytes.
fn next_token(sql: &str) -> Result<(Option<Token<'_>>, usize), String> {
    let is_word = |it: char| it.is_ascii_alphanumeric() || "_$".contains(it) || !it.is_ascii();
    let word_from = |start| sql[start..].find(|it| !is_word(it)).map_or(sql.len(), |it| it + start);
    let through = |end: &str| sql[2..].find(end).map_or(sql.len(), |it| 2 + it + end.len());
    let token = |kind, length| {
        Ok((Some(Token { kind, text: &sql[..length], closing_quote: None }), length))
    };
    match sql.chars().next().unwrap_or(' ') {
        _ if sql.starts_with("--") => Ok((None, through("\n"))),
        _ if sql.starts_with("/*") => Ok((None, through("*/"))),
        space @ (' ' | '\t'..='\r' | '\u{feff}') => Ok((None, space.len_utf8())),
        '\'' => quoted(sql, '\'', Kind::String),
        '[' => quoted(sql, ']', Kind::Quoted),
        quote @ ('"' | '`') => quoted(sql, quote, Kind::Quoted),
        ':' | '@' | '$' | '?' | '#' => token(Kind::Parameter, word_from(1)),
        first if is_word(first) => token(Kind::Word, word_from(0)),
        _ => token(Kind::Symbol, 1),
    }
}

fn quoted(sql: &str, end: char, kind: Kind) -> Result<(Option<Token<'_>>, usize), String> {
    let mut at = 1;
    loop {
        at +=
            1 + sql[at..].find(end).ok_or_else(|| format!("{sql:.30} lacks its closing {end}"))?;
        // A doubled quote stands for itself.
        if end == ']' || !sql[at..].starts_with(end) {
            return Ok((Some(Token { kind, text: &sql[1..at - 1], closing_quote: Some(end) }), at));
        }
        at += 1;
    }
}
