//! The rows that a statement brings along, in `WITH`, `VALUES`, subqueries and `json_each`.
//!
//! They depend on no table, so their values are constants, and name rows as literals do. SQLite
//! tells what depends on no table: it compiles in an empty database.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use rusqlite::config::DbConfig::SQLITE_DBCONFIG_DQS_DML;
use rusqlite::{Connection, Result};

use super::equalities::COMPOUNDS;
use super::fragment::Fragment;

/// The keywords that can follow the definitions of a `WITH` clause.
const VERBS: [&str; 6] = ["SELECT", "VALUES", "INSERT", "REPLACE", "UPDATE", "DELETE"];

/// The keywords that can follow the last item of a `FROM` clause.
const CLAUSES: [&str; 7] = ["WHERE", "GROUP", "HAVING", "WINDOW", "ORDER", "LIMIT", "DO"];

/// The keywords that can follow any item.
const JOINS: [&str; 8] = ["ON", "USING", "LEFT", "RIGHT", "FULL", "INNER", "CROSS", "NATURAL"];

/// An expression over inline rows.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct InlineValues {
    /// The content of a `FROM` clause.
    pub source: String,
    pub expression: String,
}

pub struct InlineRows<'a> {
    statement: Fragment<'a>,
    /// One `WITH` clause with the definitions of all. It is empty if there are none.
    with: String,
    /// Each query that may read inline rows, with those items of its `FROM` clause. An inner query
    /// comes before the outer one.
    queries: Vec<(Fragment<'a>, Vec<&'a str>)>,
    empty_database: OnceCell<Connection>,
}

impl<'a> InlineRows<'a> {
    pub fn find(statement: Fragment<'a>) -> InlineRows<'a> {
        let places = |keyword| {
            (statement.start..statement.end).filter(move |at| statement.has_at(*at, &[keyword]))
        };
        let mut definitions = BTreeMap::new();
        for at in places("WITH") {
            let keywords = usize::from(statement.has_at(at + 1, &["RECURSIVE"]));
            for definition in statement.after(at + keywords).until(&VERBS).split(",") {
                if let Some(name) = definition.tokens().first() {
                    definitions.entry(name.name()).or_insert(definition.text());
                }
            }
        }
        let is_inline = |item: &Fragment<'_>| {
            item.find(&["("]) < item.end
                || item.tokens().first().is_some_and(|it| definitions.contains_key(&it.name()))
        };
        let mut queries = Vec::new();
        for at in places("FROM").filter(|at| !statement.has_at(at.wrapping_sub(1), &["DISTINCT"])) {
            let rest = statement.after(at).until(&[&COMPOUNDS[..], &[")"]].concat());
            let items = rest.until(&CLAUSES).split_at_any(&[",", "JOIN"]).into_iter();
            let items = items.map(|it| it.until(&JOINS)).filter(is_inline);
            let items = Vec::from_iter(items.map(Fragment::text));
            if !items.is_empty() {
                let start = statement.before(at).since(&[&COMPOUNDS[..], &["("]].concat()).start;
                queries.push((statement.part(start..rest.end), items));
            }
        }
        queries.sort_by_key(|(query, _)| query.tokens().len());
        let mut with = Vec::from_iter(definitions.into_values()).join(", ");
        if !with.is_empty() {
            with = format!("WITH RECURSIVE {with} ");
        }
        InlineRows { statement, with, queries, empty_database: OnceCell::new() }
    }

    /// Returns whether a join may compare inline rows by columns that it does not name.
    pub fn has_natural_join(&self) -> bool {
        self.queries.iter().any(|(query, _)| query.find(&["NATURAL"]) < query.end)
    }

    /// Returns whether a query, or the table after `IN`, has only inline rows.
    pub fn is_inline(&self, query: Fragment<'_>) -> Result<bool> {
        let is_possible = !self.with.is_empty() || !self.queries.is_empty();
        Ok(is_possible && self.statement.contains(query) && self.compiles(&as_query(query))?)
    }

    /// Returns the values of an expression, if it takes them from inline rows alone.
    pub fn resolve(&self, expression: Fragment<'_>) -> Result<Option<InlineValues>> {
        let text = expression.text();
        let values = |source| InlineValues { source, expression: text.into() };
        let has_query = expression.tokens().iter().any(|it| it.is("SELECT"));
        if has_query && self.is_inline_expression(expression)? {
            return Ok(Some(values("(SELECT 1)".into())));
        }
        for (_, items) in self.queries.iter().filter(|(query, _)| query.contains(expression)) {
            // An item such as `json_each(outer.value)` needs those before it.
            let chains = (2..=items.len()).map(|count| items[..count].join(", "));
            for source in items.iter().map(ToString::to_string).chain(chains) {
                if self.compiles(&format!("SELECT {text} FROM {source}"))? {
                    return Ok(Some(values(source)));
                }
            }
        }
        Ok(None)
    }

    /// Returns the query for the distinct values of some expressions over one source.
    pub fn select(&self, source: &str, expressions: &[&str]) -> String {
        let results = Vec::from_iter(expressions.iter().map(|it| format!("({it}) COLLATE BINARY")));
        format!("{}SELECT DISTINCT {} FROM {source}", self.with, results.join(", "))
    }

    fn is_inline_expression(&self, expression: Fragment<'_>) -> Result<bool> {
        Ok(!self.with.is_empty()
            && self.statement.contains(expression)
            && self.compiles(&format!("SELECT {}", expression.text()))?)
    }

    fn compiles(&self, query: &str) -> Result<bool> {
        let database = match self.empty_database.get() {
            Some(database) => database,
            None => {
                let database = Connection::open_in_memory()?;
                database.set_db_config(SQLITE_DBCONFIG_DQS_DML, false)?;
                self.empty_database.get_or_init(|| database)
            }
        };
        Ok(database.prepare(&format!("{}SELECT 1 FROM ({query})", self.with)).is_ok())
    }
}

impl InlineValues {
    /// Returns the column at a position of a query that has `width` results.
    pub fn of_query(query: Fragment<'_>, width: usize, position: usize) -> InlineValues {
        let columns = Vec::from_iter((0..width).map(|at| format!("c{at}"))).join(", ");
        let query = as_query(query);
        let source = format!("(WITH [the rows] ({columns}) AS ({query}) SELECT * FROM [the rows])");
        InlineValues { source, expression: format!("c{position}") }
    }
}

fn as_query(query: Fragment<'_>) -> String {
    if query.is_query() { query.text().into() } else { format!("SELECT * FROM {}", query.text()) }
}
