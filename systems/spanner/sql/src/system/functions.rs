//! The functions that read the catalog, and the names that OIDs stand for.

use spanner_syntax::{parse_name, parse_type};
use spanner_values::{Error, Names, Result, Type, Value, error, quote_name};

use super::{OWNER, PG_CATALOG, SCHEMAS, TABLES, find};
use crate::catalog::{Catalog, ForeignKey, Index, Key, Namespace, Table, Timing};
use crate::settings::Settings;

/// Calls a function that needs the catalog or the session's identity.
pub fn call(
    name: &str,
    arguments: &[Value],
    names: &Namespace,
    settings: &Settings,
) -> Result<Value> {
    let catalog = &*names.catalog;
    if arguments.iter().any(Value::is_null) {
        return Ok(Value::Null);
    }
    let oid = arguments.first().map_or(0, |it| it.int() as u32);
    let is_pretty = arguments.last().is_some_and(Value::is_true);
    Ok(match (name, arguments) {
        ("version", _) => {
            concat!("PostgreSQL 15.0 (Synod spanner ", env!("CARGO_PKG_VERSION"), ")").into()
        }
        ("current_user" | "session_user" | "user" | "current_role", _) => settings.user().into(),
        ("pg_backend_pid", _) => Value::Int(settings.process_id().into()),
        ("pg_get_userbyid", _) if oid == OWNER => "postgres".into(),
        ("pg_get_userbyid", _) => format!("unknown (OID={oid})").into(),
        ("pg_table_is_visible", _) => match TABLES.iter().find(|it| it.oid == oid) {
            Some(table) => (table.schema() == PG_CATALOG).into(),
            None => own_name(catalog, oid).map(|_| true).into(),
        },
        ("pg_get_expr", [text, ..]) => bare(text.text(), is_pretty).into(),
        ("pg_get_constraintdef", _) => {
            catalog.tables().find_map(|it| constraint(catalog, it, oid, is_pretty)).into()
        }
        ("pg_get_indexdef", _) => {
            let describe =
                |table: &Table, index: &Index| match arguments.get(1).map_or(0, Value::int) {
                    0 => index_definition(table, index, is_pretty),
                    place => index
                        .keys
                        .get((place - 1) as usize)
                        .map(|it| key(table, &it.0))
                        .unwrap_or_default(),
                };
            catalog
                .indexes()
                .find(|it| it.1.oid == oid)
                .map(|(table, index)| describe(table, index))
                .into()
        }
        ("pg_get_serial_sequence", [table, column]) => {
            let table = names.find_table(&parse_name(table.text())?)?;
            let owner = Some((table.oid, table.column(column.text())?));
            catalog
                .sequences()
                .find(|it| it.owner == owner)
                .map(|it| format!("public.{}", quote_name(&it.name)))
                .into()
        }
        _ => return Err(Error::unsupported(format!("the function {name} in this place"))),
    })
}

impl Names for Namespace {
    fn find(&self, ty: Type, name: &str) -> Result<u32> {
        if ty == Type::Regtype {
            return Ok(parse_type(name)?.0.oid());
        }
        let name = parse_name(name)?;
        if ty == Type::Regnamespace {
            let schema = SCHEMAS.iter().find(|it| it.1 == name.name).map(|it| it.0);
            return schema.ok_or_else(|| {
                error!(UNDEFINED_SCHEMA, "schema \"{}\" does not exist", name.name)
            });
        }
        match find(name.schema.as_deref(), &name.name) {
            Some(table) => Ok(table.oid),
            None => Namespace::find(self, &name).map(|it| it.1),
        }
    }

    fn name(&self, ty: Type, oid: u32) -> Option<String> {
        match (ty, TABLES.iter().find(|it| it.oid == oid)) {
            (Type::Regtype, _) => Type::from_oid(oid).map(|ty| ty.to_string()),
            (Type::Regnamespace, _) => SCHEMAS.iter().find(|it| it.0 == oid).map(|it| it.1.into()),
            (_, Some(table)) if table.schema() == PG_CATALOG => Some(table.name.into()),
            (_, Some(table)) => Some(format!("information_schema.{}", table.name)),
            (_, None) => self.name_of(oid),
        }
    }
}

/// Returns the statement that creates an index.
pub(super) fn index_definition(table: &Table, index: &Index, is_pretty: bool) -> String {
    let orders = ["", " DESC NULLS LAST", " NULLS FIRST", " DESC"];
    let keys = Vec::from_iter(
        index.keys.iter().map(|it| key(table, &it.0) + orders[usize::from(it.1 & 3)]),
    );
    let (unique, schema) =
        (if index.is_unique { "UNIQUE " } else { "" }, if is_pretty { "" } else { "public." });
    let predicate = index
        .predicate
        .as_ref()
        .map(|it| format!(" WHERE {}", bare(it, is_pretty)))
        .unwrap_or_default();
    let (name, table, keys) = (quote_name(&index.name), quote_name(&table.name), keys.join(", "));
    format!("CREATE {unique}INDEX {name} ON {schema}{table} USING btree ({keys}){predicate}")
}

fn constraint(catalog: &Catalog, table: &Table, oid: u32, is_pretty: bool) -> Option<String> {
    if let Some(index) = table.indexes.iter().find(|it| it.oid == oid && it.is_constraint) {
        let kind = if index.number == 0 { "PRIMARY KEY" } else { "UNIQUE" };
        return Some(format!("{kind} ({})", list(table, &index.columns()?)));
    }
    if let Some(check) = table.checks.iter().find(|it| it.oid == oid) {
        return Some(format!("CHECK ({})", bare(&check.text, is_pretty)));
    }
    let ForeignKey { columns, parent, parent_columns, on_update, on_delete, timing, .. } =
        table.foreign_keys.iter().find(|it| it.oid == oid)?;
    let parent = catalog.table(*parent).ok()?;
    let (own, name, other) =
        (list(table, columns), quote_name(&parent.name), list(parent, parent_columns));
    let mut text = format!("FOREIGN KEY ({own}) REFERENCES {name}({other})");
    for (event, code) in [("UPDATE", on_update), ("DELETE", on_delete)] {
        let actions =
            [('r', "RESTRICT"), ('c', "CASCADE"), ('n', "SET NULL"), ('d', "SET DEFAULT")];
        text.extend(
            actions.iter().find(|it| it.0 == *code).map(|it| format!(" ON {event} {}", it.1)),
        );
    }
    text += match timing {
        Timing::NotDeferrable => "",
        Timing::InitiallyImmediate => " DEFERRABLE",
        Timing::InitiallyDeferred => " DEFERRABLE INITIALLY DEFERRED",
    };
    Some(text)
}

fn own_name(catalog: &Catalog, oid: u32) -> Option<&str> {
    let relation = catalog.relations.get(&oid).map(|it| it.identity().0);
    relation.or_else(|| catalog.indexes().find(|it| it.1.oid == oid).map(|it| it.1.name.as_str()))
}

fn key(table: &Table, key: &Key) -> String {
    match key {
        Key::Column(place) => list(table, &[*place]),
        Key::Expression(text) => text.clone(),
    }
}

fn list(table: &Table, places: &[usize]) -> String {
    Vec::from_iter(places.iter().map(|it| quote_name(&table.columns[*it].name))).join(", ")
}

/// Returns an expression, without the parentheses around the whole if it is to be pretty.
fn bare(text: &str, is_pretty: bool) -> &str {
    // Without the outer ones, the text of `(a)::b + (c)` does not parse.
    let inner = text.strip_prefix('(').and_then(|it| it.strip_suffix(')')).filter(|_| is_pretty);
    inner.filter(|it| spanner_syntax::parse_expression(it).is_ok()).unwrap_or(text)
}
