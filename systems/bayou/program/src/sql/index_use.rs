//! The statements that may use an index of FTS5 with `contentless_delete`, from format 9 on.
//!
//! The pages of such an index can differ between replicas, and so can its steps. So a write must
//! not read those pages, and those steps must have no limit. An index of a view needs that limit,
//! because the view may never end. No statement can therefore use both.
//!
//! Outcomes depend on these rules, so they must not change within a format.
//!
//! FTS5 may take ten times `--max-steps` in a new write. In a redo it has no limit, or 640 times as
//! many if an index reads a view and the statement uses none with `contentless_delete`.
//!
//! # All uses of FTS5 that a write is refused
//!
//! - `rank`, the auxiliary functions, and a table's name as a value outside `MATCH`.
//! - Except at the primary, the rowid of an index's rows in a statement that contains a number.
//! - The tables `_data` and `_idx` of an index with `contentless_delete`.
//! - Such an index and an index of a view in one statement, also through triggers.

use std::collections::BTreeSet;

use super::features::{Features, joins_by_name};
use super::lexer::{self, Token};

/// The ends of the names of the tables that hold the pages of an index.
const PAGE_SUFFIXES: [&str; 2] = ["_data", "_idx"];

/// Returns whether a statement uses an index with `contentless_delete`, or else why it must not
/// run. `names` are the tables, views and triggers that SQLite's authorizer has shown for it.
pub fn check(features: &Features, sql: &str, mut names: BTreeSet<String>) -> Result<bool, String> {
    let tokens = lexer::tokens(sql);
    if joins_by_name(&tokens) {
        names.extend(tokens.iter().map(Token::name));
    }
    let names = with_sources(features, names);
    let is_unfixed =
        |name: &str| features.full_text.get(name).is_some_and(|it| !it.has_fixed_layout);
    for name in &names {
        if PAGE_SUFFIXES.iter().filter_map(|suffix| name.strip_suffix(suffix)).any(is_unfixed) {
            return Err(format!("a write cannot read {name:.60}, which differs between replicas"));
        }
    }
    let Some(unfixed) = names.iter().find(|name| is_unfixed(name)) else { return Ok(false) };
    match names.iter().find(|name| features.indexes_view(name)) {
        Some(other) => Err(format!(
            "one statement cannot use both {other:.60}, which indexes a view, and {unfixed:.60}, \
             which has contentless_delete: use two statements, or index a table"
        )),
        None => Ok(true),
    }
}

/// Adds all that these objects may read, directly or through others.
fn with_sources(features: &Features, mut names: BTreeSet<String>) -> BTreeSet<String> {
    let mut queue = Vec::from_iter(names.iter().cloned());
    while let Some(name) = queue.pop() {
        for source in features.sources.get(&name).into_iter().flatten() {
            if names.insert(source.clone()) {
                queue.push(source.clone());
            }
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use crate::error::Result;
    use crate::sql::database::Database;
    use crate::sql::sandbox::MAX_VIEW_ALLOWANCE;
    use crate::sql::value::Parameters;

    const SCHEMA: &str = "CREATE VIEW shown AS SELECT 1 AS rowid, 'fox' AS text;
        CREATE VIRTUAL TABLE search USING fts5 (text, content = shown);
        CREATE VIRTUAL TABLE bare USING fts5 (text, content = '', contentless_delete = 1)";

    #[test]
    fn the_limit_for_views_holds_for_each_statement_that_uses_no_contentless_delete() -> Result<()>
    {
        let directory = tempfile::tempdir()?;
        let mut database = Database::open(&directory.path().join("db"), 1_000_000)?;
        let Database { connection, sandbox, tracker, .. } = &mut database;
        connection.execute_batch(SCHEMA)?;
        tracker.survey(connection)?;
        let mut ticks = |sql: &str, allowance: i64| {
            sandbox.allowance = allowance;
            sandbox.begin_write(false);
            assert!(matches!(sandbox.query(connection, sql, &[], &Parameters::new()), Ok(Some(_))));
            sandbox.ticks_left()
        };
        let limit = ticks("SELECT text FROM search", MAX_VIEW_ALLOWANCE);
        assert_eq!(ticks("SELECT text FROM bare", 8 * MAX_VIEW_ALLOWANCE), 8 * limit);
        assert_eq!(ticks("SELECT text FROM search", 8 * MAX_VIEW_ALLOWANCE), limit);
        Ok(())
    }
}
