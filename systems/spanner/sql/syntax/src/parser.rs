//! The parser's entry points, and its steps over tokens.

use std::collections::BTreeMap;
use std::ops::Range;

use spanner_values::{Error, Result, Type, error, fail, is_reserved};

use crate::ast::{Expr, Name, Signature, Statement, TypeName, UserType};
use crate::lexer::{Lexer, Token};

/// The greatest depth of a tree. Every operator, join and parenthesis counts one.
pub const MAX_DEPTH: usize = 500;
/// A token takes about 200 bytes until its statement is planned, so this is 1 GB.
const MAX_TOKENS: usize = 5_000_000;

/// Keywords that begin a statement or a clause which PostgreSQL has and Spanner lacks.
const UNSUPPORTED: &str = "\
    absolute access aggregate attach authorization backward binary cache call cast chain \
    checkpoint cluster collate collation comment compression concurrently constraint conversion \
    cube cycle database default deferrable deferred detach disable do domain enable event \
    exclude execute extension first force foreign function generated global grant group grouping \
    hold import include increment inherit inherits initially insensitive into language large \
    last like listen load local lock locked match materialized maxvalue merge minvalue move no \
    notify nowait nulls of only operator over overlaps overriding owned owner partition placing \
    policy prepared prior procedure publication reassign recursive refresh reindex relative \
    replica revoke role rollup routine rule schema scroll search security server set similar \
    skip start statistics storage stored subscription symmetric system tablesample tablespace \
    temp temporary text ties trigger type unlisten unlogged user using valid validate variadic \
    window with within without";

/// Parses stored statements that are separated by semicolons.
pub fn parse(text: &str) -> Result<Vec<Statement>> {
    Ok(parse_with_types(text)?.into_iter().map(|it| it.0).collect())
}

/// Parses stored statements. Returns with each the built-in types that it names without a schema.
/// The parser cannot know whether a search path hides those.
pub fn parse_with_types(text: &str) -> Result<Vec<(Statement, Vec<Type>)>> {
    whole(text, Parser::statements)
}

/// Parses the statements of a client, as [`parse_with_types`] does. It also rejects the forms that
/// PostgreSQL rejects, and that only a stored text may have.
pub fn parse_strictly(text: &str) -> Result<Vec<(Statement, Vec<Type>)>> {
    whole(text, |parser| {
        parser.become_strict()?;
        parser.statements()
    })
}

/// Parses the statement at an index of a text again, where the names of these built-in types mean
/// types of users.
pub fn parse_among(text: &str, index: usize, hidden: &[Type]) -> Result<Statement> {
    whole(text, |parser| {
        for _ in 0..index {
            while parser.eat(";") {}
            parser.statement()?;
        }
        while parser.eat(";") {}
        parser.hidden_types = hidden.to_vec();
        let statement = parser.statement()?;
        if parser.is(";") {
            parser.next = parser.tokens.len() - 1;
        }
        Ok(statement)
    })
}

/// Writes `pg_catalog` before the names of these types in a query or an expression.
pub fn qualify_types(text: &str, types: &[Type]) -> String {
    let mut qualified = String::from(text);
    if types.is_empty() {
        return qualified;
    }
    let places = |parser: &mut Parser| std::mem::take(&mut parser.bare_places);
    let found = whole(text, |it| it.statement().map(|_| places(it)))
        .or_else(|_| whole(text, |it| it.expr().map(|_| places(it))));
    for (start, ty) in found.unwrap_or_default().into_iter().rev() {
        if types.contains(&ty) {
            qualified.insert_str(start, "pg_catalog.");
        }
    }
    qualified
}

/// Parses one expression.
pub fn parse_expression(text: &str) -> Result<Expr> {
    whole(text, Parser::expr)
}

/// Parses the name of a relation, which may be a keyword.
pub fn parse_name(text: &str) -> Result<Name> {
    whole(text, |parser| {
        let first = parser.label()?;
        parser.rest_of_name(first, 0)
    })
}

/// Parses the name of a routine, which the types of its parameters may follow.
pub fn parse_signature(text: &str) -> Result<Signature> {
    whole(text, Parser::signature)
}

/// Parses the name of a type.
pub fn parse_type(text: &str) -> Result<TypeName> {
    whole(text, Parser::type_name)
}

/// Parses the name of a built-in type. Returns the same list as [`parse_with_types`].
pub fn parse_bare_types(text: &str) -> Result<Vec<Type>> {
    whole(text, |parser| parser.type_name().map(|_| std::mem::take(&mut parser.bare_types)))
}

/// Parses the name of a type. Returns `None` if that is built in, and none of the hidden ones.
pub fn parse_type_among(text: &str, hidden: &[Type]) -> Result<Option<UserType>> {
    whole(text, |parser| {
        parser.hidden_types = hidden.to_vec();
        match parser.user_type()? {
            None => parser.type_name().map(|_| None),
            found => Ok(found),
        }
    })
}

/// Returns the bytes up to the end of a text's first token, or 0 if that is malformed.
pub fn token_length(text: &str) -> usize {
    Lexer { text, offset: 0 }.next().map_or(0, |(_, bytes)| bytes.end)
}

pub(crate) fn whole<'a, T>(
    text: &'a str,
    parse: impl FnOnce(&mut Parser<'a>) -> Result<T>,
) -> Result<T> {
    let (mut lexer, mut tokens) = (Lexer { text, offset: 0 }, Vec::<(Token, _, _)>::new());
    let (mut counted, mut position) = (0, 1);
    while !matches!(tokens.last(), Some((Token::End, ..))) {
        let (token, span) = lexer.next()?;
        position += text[counted..span.start].chars().count() as u32;
        counted = span.start;
        tokens.push((token, span, position));
        if tokens.len() > MAX_TOKENS {
            fail!(LIMIT_EXCEEDED, "a query may have at most {MAX_TOKENS} tokens");
        }
    }
    Parser::new(text, tokens).finish(parse)
}

pub(crate) struct Parser<'a> {
    pub text: &'a str,
    /// Each token with its bytes and its position. The last is [`Token::End`].
    pub tokens: Vec<(Token<'a>, Range<usize>, u32)>,
    pub next: usize,
    /// The built-in types whose names so far have had no schema, and were no keywords.
    pub bare_types: Vec<Type>,
    /// Each such name, by its first byte.
    pub bare_places: BTreeMap<usize, Type>,
    /// The built-in types whose names mean types of users.
    pub hidden_types: Vec<Type>,
    pub database: Option<CurrentDatabase>,
    /// Whether the text comes from a client or a new routine, and not from an earlier release.
    pub is_strict: bool,
    depth: usize,
    /// The greatest depth within the part that is being parsed.
    deepest: usize,
}

/// The database whose name a parser skips.
pub(crate) struct CurrentDatabase {
    pub name: String,
    /// For the first byte of each occurrence, the end of its dot.
    pub places: BTreeMap<usize, usize>,
}

impl<'a> Parser<'a> {
    pub fn new(text: &'a str, tokens: Vec<(Token<'a>, Range<usize>, u32)>) -> Self {
        Parser {
            text,
            tokens,
            next: 0,
            bare_types: Vec::new(),
            bare_places: BTreeMap::new(),
            hidden_types: Vec::new(),
            database: None,
            is_strict: false,
            depth: 0,
            deepest: 0,
        }
    }

    /// Makes it reject the forms that PostgreSQL rejects, and that only a stored text may have.
    pub fn become_strict(&mut self) -> Result<()> {
        self.is_strict = true;
        for pair in self.tokens.windows(2) {
            if let [(Token::Parameter(_), first, position), (Token::Word(_), second, _)] = pair
                && first.end == second.start
            {
                return Err(error!(SYNTAX, "trailing junk after parameter").at(*position));
            }
        }
        Ok(())
    }

    pub fn statements(&mut self) -> Result<Vec<(Statement, Vec<Type>)>> {
        let mut statements = Vec::new();
        while *self.peek() != Token::End {
            if !self.eat(";") {
                statements.push(self.statement_with_types()?);
                if !self.is(";") {
                    break;
                }
            }
        }
        Ok(statements)
    }

    pub fn statement_with_types(&mut self) -> Result<(Statement, Vec<Type>)> {
        Ok((self.statement()?, std::mem::take(&mut self.bare_types)))
    }

    /// Parses all tokens as one thing.
    pub fn finish<T>(mut self, parse: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let result = parse(&mut self)?;
        if *self.peek() == Token::End { Ok(result) } else { Err(self.unexpected()) }
    }

    pub fn peek(&self) -> &Token<'a> {
        self.ahead(0)
    }

    pub fn ahead(&self, distance: usize) -> &Token<'a> {
        self.tokens.get(self.next + distance).map_or(&Token::End, |token| &token.0)
    }

    pub fn position(&self) -> u32 {
        self.tokens[self.next].2
    }

    /// Returns the bytes of the token that was taken last.
    pub fn last_bytes(&self) -> Range<usize> {
        self.tokens[self.next - 1].1.clone()
    }

    pub fn is_at(&self, distance: usize, word: &str) -> bool {
        match self.ahead(distance) {
            Token::Word(it) | Token::Operator(it) | Token::Punctuation(it) => {
                it.eq_ignore_ascii_case(word)
            }
            // This is a name, and no keyword.
            Token::Quoted(it) => word == "pg_catalog" && it == word,
            _ => false,
        }
    }

    /// Returns whether these keywords or symbols come next. Spaces separate them.
    pub fn is(&self, words: &str) -> bool {
        words.split(' ').enumerate().all(|(distance, word)| self.is_at(distance, word))
    }

    pub fn eat(&mut self, words: &str) -> bool {
        let is_next = self.is(words);
        if is_next {
            self.next += words.split(' ').count();
        }
        is_next
    }

    /// Takes the first of several phrases that comes next, and returns its meaning.
    pub fn choose<T: Copy>(&mut self, choices: &[(&str, T)]) -> Option<T> {
        choices.iter().find(|choice| self.eat(choice.0)).map(|choice| choice.1)
    }

    pub fn expect(&mut self, words: &str) -> Result<()> {
        words
            .split(' ')
            .try_for_each(|word| if self.eat(word) { Ok(()) } else { Err(self.unexpected()) })
    }

    /// Parses a clause if it begins with these words.
    pub fn after<T>(
        &mut self,
        words: &str,
        parse: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<Option<T>> {
        self.eat(words).then(|| parse(self)).transpose()
    }

    pub fn list<T>(&mut self, mut parse: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![parse(self)?];
        while self.eat(",") {
            items.push(parse(self)?);
        }
        Ok(items)
    }

    pub fn enclosed<T>(&mut self, parse: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.expect("(")?;
        let inner = parse(self)?;
        self.expect(")").map(|()| inner)
    }

    /// Parses a list of names in parentheses, if one comes next.
    pub fn columns(&mut self) -> Result<Vec<String>> {
        let column = |it: &mut Self| {
            let name = it.identifier()?;
            if it.is("[") || it.is(".") { Err(it.refuse("a part of a column")) } else { Ok(name) }
        };
        if self.is("(") { self.enclosed(|it| it.list(column)) } else { Ok(Vec::new()) }
    }

    /// Parses a part that lies one level deeper in the tree.
    pub fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let outer = std::mem::replace(&mut self.deepest, self.depth);
        self.depth += 1;
        let result = self.deepen().and_then(|()| parse(self));
        self.depth -= 1;
        self.deepest = self.deepest.max(outer);
        result
    }

    /// Enters a list of statements of PL/pgSQL, until [`Self::ascend`].
    pub fn descend(&mut self) -> Result<()> {
        self.deepest = self.depth;
        self.depth += 1;
        self.deepen()
    }

    pub fn ascend(&mut self) {
        self.depth -= 1;
    }

    /// Notes that the current part has got a new root, which moves all of it one level down.
    pub fn deepen(&mut self) -> Result<()> {
        self.deepest += 1;
        if self.deepest > MAX_DEPTH {
            fail!(TOO_COMPLEX, "a statement may be nested at most {MAX_DEPTH} levels deep");
        }
        Ok(())
    }

    /// Parses a name that may be any keyword. PostgreSQL keeps 63 bytes of it.
    pub fn label(&mut self) -> Result<String> {
        let mut name = match self.peek() {
            Token::Word(word) => word.to_ascii_lowercase(),
            Token::Quoted(name) if !name.is_empty() => name.clone(),
            _ => return Err(self.unexpected()),
        };
        self.next += 1;
        name.truncate(name.floor_char_boundary(63));
        Ok(name)
    }

    pub fn is_identifier(&self) -> bool {
        match self.peek() {
            Token::Word(word) => !is_reserved(&word.to_ascii_lowercase()),
            token => matches!(token, Token::Quoted(_)),
        }
    }

    pub fn identifier(&mut self) -> Result<String> {
        if self.is_identifier() { self.label() } else { Err(self.unexpected()) }
    }

    pub fn name(&mut self) -> Result<Name> {
        self.skip_database(2);
        let (position, first) = (self.position(), self.identifier()?);
        self.rest_of_name(first, position)
    }

    /// Parses the name of a table, which may follow ONLY. A `*` after it says the opposite.
    pub fn table_name(&mut self) -> Result<Name> {
        let is_only = self.eat("only");
        let name = self.name()?;
        if !is_only {
            self.eat("*");
        }
        Ok(Name { is_only, ..name })
    }

    pub fn rest_of_name(&mut self, first: String, position: u32) -> Result<Name> {
        Ok(match self.after(".", Self::label)? {
            Some(_) if self.is(".") => return Err(self.refuse("a name with a database")),
            Some(name) => Name { schema: Some(first), name, position, is_only: false },
            None => Name { schema: None, name: first, position, is_only: false },
        })
    }

    pub fn integer(&mut self) -> Result<i64> {
        let sign = if self.eat("-") { "-" } else { "" };
        let Token::Number(digits) = self.peek() else { return Err(self.unexpected()) };
        let number = format!("{sign}{digits}").parse().map_err(|_| self.unexpected())?;
        self.next += 1;
        Ok(number)
    }

    /// Parses the value of a setting or an option.
    pub fn option_value(&mut self) -> Result<String> {
        let sign = if self.eat("-") { "-" } else { "" };
        let value = match self.peek() {
            Token::String(text) if sign.is_empty() => text.clone(),
            Token::Number(digits) => format!("{sign}{digits}"),
            _ => return self.label(),
        };
        self.next += 1;
        Ok(value)
    }

    pub fn refuse(&self, feature: &str) -> Error {
        Error::unsupported(feature).at(self.position())
    }

    /// Returns the error for the next token, which may begin a clause that only PostgreSQL has.
    pub fn unexpected(&self) -> Error {
        match self.peek() {
            Token::Word(word) if UNSUPPORTED.split(' ').any(|it| it.eq_ignore_ascii_case(word)) => {
                self.refuse(&format!("{} in this place", word.to_uppercase()))
            }
            _ => self.syntax_error(),
        }
    }

    pub fn syntax_error(&self) -> Error {
        let (token, span, position) = &self.tokens[self.next];
        match token {
            Token::End => error!(SYNTAX, "syntax error at end of input"),
            _ => error!(SYNTAX, "syntax error at or near \"{}\"", &self.text[span.clone()]),
        }
        .at(*position)
    }
}
