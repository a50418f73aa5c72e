//! The parts of a schema that change how a write runs: FTS5, stored dates and `REPLACE`.
//!
//! Outcomes depend on these rules, so they must not change within a format.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Result};

use super::connection::own;
use super::dates;
use super::fragment::Source;
use super::lexer::{self, Token};

/// The ends of the names of the tables in which FTS5 stores an index.
const SHADOW_SUFFIXES: [&str; 5] = ["_data", "_idx", "_content", "_docsize", "_config"];

#[derive(Default)]
pub struct Features {
    /// The tables of FTS5, by their names in lower case.
    pub full_text: BTreeMap<String, FullText>,
    /// The functions for dates that an index or a generated column calls, as bits.
    pub stored_dates: u8,
    /// Whether a trigger or a constraint resolves a conflict by `REPLACE`.
    pub may_replace: bool,
    /// The last rowid of SQLite's schema that these describe.
    pub last_entry: i64,
    /// The names that each view, virtual table or trigger may read unseen by SQLite's authorizer.
    pub sources: BTreeMap<String, BTreeSet<String>>,
    /// The names of the views, in lower case.
    views: Vec<String>,
    /// The definitions of the tables of FTS5, in lower case.
    full_text_sql: String,
}

#[derive(Clone, Copy)]
pub struct FullText {
    /// Whether the same writes always give the same pages. With `contentless_delete`, these also
    /// count the empty rows that a connection has inserted before.
    pub has_fixed_layout: bool,
}

impl Features {
    /// Returns the rowid, the name and the SQL of the entries after one in SQLite's schema.
    pub fn entries_after(connection: &Connection, last: i64) -> Result<Vec<(i64, String, String)>> {
        let query = "SELECT rowid, lower(name), sql FROM sqlite_schema
            WHERE rowid > ? AND sql IS NOT NULL ORDER BY rowid";
        own(connection, query)?.query_map([last], |row| row.try_into())?.collect()
    }

    /// Returns the features of a whole schema.
    pub fn read(connection: &Connection) -> Result<Features> {
        let mut features = Features::default();
        features.add(Features::entries_after(connection, 0)?);
        Ok(features)
    }

    pub fn add(&mut self, entries: Vec<(i64, String, String)>) {
        for (rowid, name, sql) in entries {
            self.last_entry = rowid;
            let source = Source::new(&sql);
            let all = source.all();
            let tokens = all.tokens();
            self.may_replace |= replaces(tokens);
            let sources = sources(tokens);
            if !sources.is_empty() {
                self.sources.entry(name.clone()).or_default().extend(sources);
            }
            if module(tokens).as_deref() == Some("fts5") {
                let has_fixed_layout = !has_contentless_delete(tokens);
                self.full_text.insert(name, FullText { has_fixed_layout });
                self.full_text_sql += &sql.to_ascii_lowercase();
            } else if lexer::creates(tokens, "VIEW") {
                self.views.push(name);
            } else if lexer::creates(tokens, "INDEX") || lexer::creates(tokens, "UNIQUE") {
                self.stored_dates |= dates::called_in(tokens);
            } else if lexer::creates(tokens, "TABLE") {
                for column in all.first_group().split(",") {
                    let expression = column.after(column.find(&["AS"])).first_group();
                    self.stored_dates |= dates::called_in(expression.tokens());
                }
            }
        }
    }

    /// Returns whether a table of FTS5 may take its content from a view.
    pub fn may_index_view(&self) -> bool {
        self.views.iter().any(|view| self.full_text_sql.contains(view))
    }

    /// Returns whether this is a table of FTS5 that takes its content from a view.
    pub fn indexes_view(&self, table: &str) -> bool {
        let mut sources = self.sources.get(table).into_iter().flatten();
        self.full_text.contains_key(table) && sources.any(|source| self.views.contains(source))
    }

    /// Returns the table of FTS5 that stores its index in this one, if there is one.
    pub fn owner(&self, table: &str) -> Option<FullText> {
        if self.full_text.is_empty() {
            return None;
        }
        let table = table.to_ascii_lowercase();
        let mut owners = SHADOW_SUFFIXES.iter().filter_map(|suffix| table.strip_suffix(suffix));
        owners.find_map(|owner| self.full_text.get(owner).copied())
    }
}

/// Returns the module of the virtual table that a statement creates.
pub fn module(tokens: &[Token<'_>]) -> Option<String> {
    if !lexer::creates(tokens, "VIRTUAL") {
        return None;
    }
    tokens.windows(2).find(|pair| pair[0].is("USING")).map(|pair| pair[1].name())
}

/// Returns whether a write may create virtual tables of this module.
pub fn is_supported(module: &str) -> bool {
    ["fts5", "fts5vocab"].iter().any(|it| it.eq_ignore_ascii_case(module))
}

/// Returns whether some tokens have the keyword `REPLACE`, and not only the function.
pub fn replaces(tokens: &[Token<'_>]) -> bool {
    tokens.windows(2).any(|pair| pair[0].is("REPLACE") && !pair[1].is("("))
}

/// Returns whether some tokens may join by the names of columns. SQLite does not tell its
/// authorizer that it reads those columns.
pub fn joins_by_name(tokens: &[Token<'_>]) -> bool {
    tokens.iter().any(|token| token.is_any(&["NATURAL", "USING"]))
}

/// Returns the [`Features::sources`] of a definition.
fn sources(tokens: &[Token<'_>]) -> Vec<String> {
    if module(tokens).as_deref() == Some("fts5") {
        return tokens.windows(2).filter(|it| it[0].is("=")).map(|it| it[1].name()).collect();
    }
    if lexer::creates(tokens, "VIEW") || lexer::creates(tokens, "VIRTUAL") || joins_by_name(tokens)
    {
        return tokens.iter().map(Token::name).collect();
    }
    Vec::new()
}

/// Returns whether the definition of a table of FTS5 names that option. FTS5 accepts any prefix of
/// an option's name, and tries `content` first.
fn has_contentless_delete(tokens: &[Token<'_>]) -> bool {
    const OPTION: &str = "contentless_delete";
    tokens.windows(2).any(|pair| {
        let name = pair[0].name();
        name == OPTION
            || (pair[1].is("=") && name.len() > "content".len() && OPTION.starts_with(&name))
    })
}
