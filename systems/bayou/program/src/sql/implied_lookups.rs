//! The lookups by unique values that only the effect of a write shows.
//!
//! A value can reach a condition through a function or a column's default. So a changed row counts
//! as looked up if the write spells its unique value anywhere, or joins by that key.

use std::collections::{BTreeMap, BTreeSet};

use rusqlite::{Connection, Result};
use serde_json::Value as Json;

use super::joined_keys::JoinedKey;
use super::journal::Keys;
use super::lookups::{Lookup, Lookups, Purpose, condition};
use super::mentions::Mentions;
use super::table::{Table, Tables};
use super::unique_key::{KeyKind, UniqueKey};
use super::value::{Parameters, Value};

/// Returns lookups for the rows that statements have `changed`, and that no other one has `found`.
pub fn find(
    connection: &Connection,
    tables: &Tables,
    statements: &[String],
    parameters: &Parameters,
    changed: &Keys,
    found: &Keys,
) -> Result<Lookups> {
    let mut lookups = Lookups::new();
    for (name, rows) in changed {
        let Some(table) = tables.get(name) else { continue };
        let rows = Vec::from_iter(
            rows.iter().filter(|row| !found.get(name).is_some_and(|it| it.contains(*row))),
        );
        if rows.is_empty() || table.unique_columns(connection)?.is_empty() {
            continue;
        }
        let mut mentions =
            Vec::from_iter(statements.iter().map(|it| Mentions::find(it, parameters)));
        mentions.retain(|it| it.names.contains(name));
        let constants = constants(&mentions);
        for key in table.keys(connection)?.iter().filter(|it| it.kind == KeyKind::Unique) {
            let columns = BTreeSet::from_iter(key.parts.iter().flat_map(|it| it.columns.clone()));
            let columns = Vec::from_iter(columns);
            let uses =
                BTreeSet::from_iter(mentions.iter().filter_map(|it| use_of(it, table, &columns)));
            if uses.is_empty() || columns.is_empty() {
                continue;
            }
            for row in &rows {
                let Some(values) = table.look_up(connection, &columns, &table.key, row)? else {
                    continue;
                };
                let is_spelled = |at: &usize| constants.contains(&spelling(&values[*at]));
                if let Some((purpose, _)) =
                    uses.iter().find(|(_, given)| given.iter().all(is_spelled))
                {
                    lookups
                        .entry(lookup(table, key, &columns, *purpose))
                        .or_default()
                        .insert(values);
                }
            }
        }
    }
    Ok(lookups)
}

/// Returns lookups by the joined keys for such rows. Primary keys need only their origins.
pub fn by_joined_keys(
    connection: &Connection,
    tables: &Tables,
    joined: &BTreeSet<JoinedKey>,
    changed: &Keys,
    found: &Keys,
) -> Result<Lookups> {
    let mut lookups = Lookups::new();
    for JoinedKey { table: name, key, is_upsert, .. } in joined {
        let (Some(table), Some(rows)) = (tables.get(name), changed.get(name)) else { continue };
        let columns = BTreeSet::from_iter(key.parts.iter().flat_map(|it| it.columns.clone()));
        let columns = Vec::from_iter(columns);
        let is_older = table.keys(connection)?.contains(key);
        if key.kind == KeyKind::Primary || columns.is_empty() || !is_older {
            continue;
        }
        let purpose = if *is_upsert { Purpose::Upsert } else { Purpose::Other };
        let values = lookups.entry(lookup(table, key, &columns, purpose)).or_default();
        for row in rows.iter().filter(|row| !found.get(name).is_some_and(|it| it.contains(*row))) {
            values.extend(table.look_up(connection, &columns, &table.key, row)?);
        }
    }
    Ok(lookups)
}

/// Returns why a statement may find rows by these columns, and the places of those that it gives.
fn use_of(
    statement: &Mentions,
    table: &Table,
    columns: &[String],
) -> Option<(Purpose, Vec<usize>)> {
    let has = |word: &str| statement.names.contains(word);
    let all = 0..columns.len();
    if statement.target.as_ref() == Some(&table.name) {
        let is_given = |at: &usize| statement.inserted(&columns[*at], &table.columns).is_some();
        let is_upsert = statement.has_values && (has("replace") || has("conflict"));
        return is_upsert.then(|| (Purpose::Upsert, all.filter(is_given).collect()));
    }
    let is_tested =
        |column: &String| statement.in_condition.contains(column) || (has("join") && has(column));
    let purpose = if has("update") { Purpose::Update } else { Purpose::Other };
    columns.iter().all(is_tested).then(|| (purpose, all.collect()))
}

fn lookup(table: &Table, key: &UniqueKey, columns: &[String], purpose: Purpose) -> Lookup {
    let operands = columns.iter().enumerate().map(|(at, it)| (it.as_str(), format!("@{at}")));
    let condition = condition(key, &BTreeMap::from_iter(operands));
    Lookup { table: table.name.clone(), key: key.clone(), condition, has_subquery: false, purpose }
}

/// Returns the constants of statements in lower case, with the strings in those that are JSON.
fn constants(statements: &[Mentions]) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for constant in statements.iter().flat_map(|it| &it.constants) {
        all.insert(constant.to_ascii_lowercase());
        let mut pending = Vec::from_iter(serde_json::from_str::<Json>(constant));
        while let Some(json) = pending.pop() {
            match json {
                Json::String(text) => _ = all.insert(text.to_ascii_lowercase()),
                Json::Array(items) => pending.extend(items),
                Json::Object(fields) => pending
                    .extend(fields.into_iter().flat_map(|(name, value)| [name.into(), value])),
                _ => {}
            }
        }
    }
    all
}

/// Returns a value as [`Mentions`] has it.
fn spelling(value: &Value) -> String {
    match value {
        Value::Real(bits) => f64::from_bits(*bits).to_string(),
        value => value.to_string().to_ascii_lowercase(),
    }
}
