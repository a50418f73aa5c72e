//! Infers the premises that the keys and names in a new write keep their meaning.
//!
//! They describe the database before the write, so its trial must be undone.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Result};

use super::history;
use super::intent::{Intent, Premise};
use super::journal::Keys;
use super::key_changes::Name;
use super::lexer;
use super::operation::Operation;
use super::table::Tables;
use super::tentative::{self, TentativeIndex};
use super::value::Value;

/// Returns a premise for each table and column that an operation may name. It finds rows by their
/// keys in the tables `searched`.
pub fn names(
    connection: &Connection,
    tables: &Tables,
    operation: &Operation,
    searched: &BTreeSet<String>,
) -> Result<Vec<Premise>> {
    let checks = operation.alternatives.iter().flat_map(|it| &it.check);
    let texts = operation.statements().chain(checks.map(|it| it.query.as_str()));
    let mut names = searched.clone();
    let mut used = searched.clone();
    for tokens in texts.map(lexer::tokens) {
        for (at, token) in tokens.iter().enumerate().filter(|(_, it)| it.is_name()) {
            names.insert(token.name());
            if at == 0 || !tokens[at - 1].is("INTO") {
                used.insert(token.name());
            }
        }
    }
    let mut premises = Vec::new();
    for table in names.iter().filter_map(|name| tables.get(name)) {
        let origin = history::key_origin(connection, &table.name, Name::Holder)?.map(|it| it.write);
        let is_settled = tentative::find(connection, origin.as_deref())?.is_none();
        let only_adds = is_settled && !used.contains(&table.name);
        premises.push(Premise::SameTable { table: table.name.clone(), origin, only_adds });
        for column in table.stored.iter().filter(|column| names.contains(*column)) {
            let origin = history::key_origin(connection, &table.name, Name::Column(column))?;
            premises.push(Premise::SameColumn {
                table: table.name.clone(),
                column: column.clone(),
                origin: origin.map(|it| it.write),
            });
        }
    }
    Ok(premises)
}

/// Returns the rows that a write means by keys which it computes: those that its trial has `named`
/// or given as rowids, without those that its lookups have `found`.
pub fn computed_rows(tables: &Tables, intent: &Intent, named: &Keys, found: &Keys) -> Keys {
    let mut rows = named.clone();
    for premise in &intent.premises {
        if let Premise::SameRow { table, rowid, .. } = premise
            && tables.get(table).is_some_and(|it| it.is_keyed_by_rowid())
        {
            rows.entry(table.clone()).or_default().insert(vec![Value::Integer(*rowid)]);
        }
    }
    for (table, found) in found {
        rows.entry(table.clone()).or_default().retain(|row| !found.contains(row));
    }
    rows
}

/// Returns the premises about the keys of the rows that an alternative means.
pub fn keys(
    connection: &Connection,
    tables: &Tables,
    tentative: &TentativeIndex,
    alternative: usize,
    rows: &Keys,
) -> Result<Vec<Premise>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (name, rows) in rows {
        let Some(table) = tables.get(name) else { continue };
        for row in rows {
            let Some(key) = table.primary_key_of(connection, row)? else { continue };
            let origin = history::key_origin(connection, name, Name::Key(&key))?;
            let mut origins = BTreeSet::from([origin.map(|it| it.write)]);
            // A tentative insertion becomes the origin if another row has had the key meanwhile.
            let sources = tentative.sources(connection, name, row)?;
            origins.extend(sources.into_iter().map(|it| Some(it.write.to_string())));
            groups.entry((name, origins)).or_default().push(key);
        }
    }
    let premises = groups.into_iter().map(|((table, origins), keys)| Premise::SameKeyOrigins {
        alternative,
        table: table.clone(),
        origins,
        keys,
    });
    Ok(premises.collect())
}
