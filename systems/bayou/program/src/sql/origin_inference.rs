//! Infers the premises that the keys and column names in a new write keep their meaning.
//!
//! They describe the database before the write, so its trial must be undone.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;

use rusqlite::{Connection, Result};

use super::history;
use super::intent::{Intent, Premise, UniqueValue};
use super::journal::Keys;
use super::key_changes::Name;
use super::lexer::{self, Kind};
use super::mentions::Mentions;
use super::operation::Operation;
use super::table::{ForeignKey, Table, Tables};
use super::tentative::TentativeIndex;
use super::value::Value;

/// Returns a premise for each column that an operation may name.
pub fn columns(
    connection: &Connection,
    tables: &Tables,
    operation: &Operation,
) -> Result<Vec<Premise>> {
    let checks = operation.alternatives.iter().flat_map(|it| &it.check);
    let texts = operation.statements().chain(checks.map(|it| it.query.as_str()));
    let tokens = texts.flat_map(lexer::tokens);
    let names = tokens.filter(|it| matches!(it.kind, Kind::Word | Kind::Quoted));
    let names = BTreeSet::from_iter(names.map(|it| it.name()));
    let mut premises = Vec::new();
    for table in names.iter().filter_map(|name| tables.get(name)) {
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

/// Returns all rows that an alternative means by their keys. Its trial has found the `named` ones.
pub fn meant_rows(
    connection: &Connection,
    tables: &Tables,
    operation: &Operation,
    alternative: usize,
    intent: &Intent,
    named: &Keys,
) -> Result<Keys> {
    let mut rows = named.clone();
    for premise in &intent.premises {
        if let Premise::SameRow { table, rowid, .. } = premise
            && tables.get(table).is_some_and(|it| it.is_keyed_by_rowid())
        {
            rows.entry(table.clone()).or_default().insert(vec![Value::Integer(*rowid)]);
        }
    }
    for sql in &operation.alternatives[alternative].statements {
        let statement = Mentions::find(sql, &operation.parameters);
        add_compared_rows(connection, tables, &statement, &mut rows)?;
    }
    Ok(rows)
}

/// Adds the rows whose keys a statement compares with a column that holds those keys. It may only
/// read those rows, or change their children.
fn add_compared_rows(
    connection: &Connection,
    tables: &Tables,
    statement: &Mentions,
    rows: &mut Keys,
) -> Result<()> {
    if statement.comparisons.is_empty() {
        return Ok(());
    }
    for table in statement.names.iter().filter_map(|name| tables.get(name)) {
        let mut holders = table.foreign_keys(connection, tables)?;
        let key = &table.primary_key;
        holders.push(ForeignKey { from: key.clone(), parent: table, to: key.clone() });
        for ForeignKey { from, parent, to } in holders {
            let [column] = &from[..] else { continue };
            let Some(comparison) = statement.comparisons.get(column) else { continue };
            if comparison.is_range || comparison.is_computed {
                continue;
            }
            for constant in &comparison.constants {
                let value = [Value::Text(constant.clone().into())];
                let row = parent.look_up(connection, &parent.key, &to, &value)?;
                rows.entry(parent.name.clone()).or_default().extend(row);
            }
        }
    }
    Ok(())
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

/// Returns a premise for each committed row that an alternative finds by a unique column. The key
/// of a tentative row may still change, and a table without a primary key keeps no identity.
pub fn unique_values(
    connection: &Connection,
    tables: &Tables,
    tentative: &TentativeIndex,
    operation: &Operation,
    alternative: usize,
) -> Result<Vec<Premise>> {
    let mut premises = Vec::new();
    for sql in &operation.alternatives[alternative].statements {
        let statement = Mentions::find(sql, &operation.parameters);
        if statement.comparisons.is_empty() {
            continue;
        }
        let named = statement.names.iter().filter_map(|name| tables.get(name));
        for table in named.filter(|table| !table.primary_key.is_empty()) {
            for column in table.unique_columns(connection)? {
                let Some(comparison) = statement.comparisons.get(column) else { continue };
                if comparison.is_range || comparison.is_computed {
                    continue;
                }
                for constant in &comparison.constants {
                    let found = unique_value(connection, table, tentative, column, constant)?;
                    premises.extend(found.map(|it| Premise::SameUniqueValue(alternative, it)));
                }
            }
        }
    }
    Ok(premises)
}

fn unique_value(
    connection: &Connection,
    table: &Table,
    tentative: &TentativeIndex,
    column: &str,
    constant: &str,
) -> Result<Option<UniqueValue>> {
    let columns = [column.to_string()];
    let value = Value::Text(constant.to_string().into());
    let found = table.look_up(connection, &table.key, &columns, slice::from_ref(&value))?;
    let Some(row) = found else { return Ok(None) };
    if !tentative.sources(connection, &table.name, &row)?.is_empty() {
        return Ok(None);
    }
    let Some(key) = table.primary_key_of(connection, &row)? else { return Ok(None) };
    let origin = history::key_origin(connection, &table.name, Name::Key(&key))?.map(|it| it.write);
    Ok(Some(UniqueValue { table: table.name.clone(), column: column.into(), value, key, origin }))
}
