//! The rows of the system's tables. Each has the columns that are not constant in its layout.

use spanner_values::{Row, Type, Value};

use super::functions::index_definition;
use super::{PUBLIC, SCHEMAS, TABLES};
use crate::catalog::{Catalog, Column, Index, Key, Relation, Table, Timing};
use crate::settings::Settings;

const HEAP: u32 = 2;
const BTREE: u32 = 403;
const DEFAULT_COLLATION: u32 = 100;

macro_rules! row {
    ($($value:expr),*) => { vec![$(Value::from($value)),*] };
}

/// A primary key, a unique constraint, a foreign key or a check.
struct Constraint<'a> {
    oid: u32,
    name: &'a str,
    table: &'a Table,
    /// Its letter in `pg_constraint`, and its name in SQL.
    kind: (&'static str, &'static str),
    columns: Option<Vec<usize>>,
}

impl Constraint<'_> {
    /// Returns whether it is deferrable, and whether it is initially deferred.
    fn timing(&self) -> [bool; 2] {
        let foreign = self.table.foreign_keys.iter().find(|it| it.oid == self.oid);
        let timing = foreign.map_or(Timing::NotDeferrable, |it| it.timing);
        [timing != Timing::NotDeferrable, timing == Timing::InitiallyDeferred]
    }
}

pub fn none(_: &Catalog, _: &Settings) -> Vec<Row> {
    Vec::new()
}

pub fn one(_: &Catalog, _: &Settings) -> Vec<Row> {
    vec![Row::new()]
}

pub fn classes(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let plain = |(name, oid): (&str, u32), schema: u32, method: u32, kind: &str, columns: usize| {
        row![oid, name, schema, method, false, kind, int(columns), int(0), false]
    };
    let parents =
        std::collections::BTreeSet::from_iter(catalog.foreign_keys().map(|it| it.1.parent));
    let own = catalog.relations.values().map(|relation| match relation {
        Relation::Table(it) => {
            // psql lists foreign keys only for a table with triggers.
            let has_triggers = !it.foreign_keys.is_empty() || parents.contains(&it.oid);
            let (columns, checks) = (int(it.columns.len()), int(it.checks.len()));
            row![
                it.oid,
                &*it.name,
                PUBLIC,
                HEAP,
                !it.indexes.is_empty(),
                "r",
                columns,
                checks,
                has_triggers
            ]
        }
        Relation::Sequence(_) => plain(relation.identity(), PUBLIC, 0, "S", 0),
        Relation::View(it) => plain(relation.identity(), PUBLIC, 0, "v", it.columns.len()),
    });
    let indexes = catalog
        .indexes()
        .map(|(_, it)| plain((&it.name, it.oid), PUBLIC, BTREE, "i", it.keys.len()));
    let system =
        TABLES.iter().map(|it| plain((it.name, it.oid), it.schema(), 0, "v", it.fields().count()));
    own.chain(indexes).chain(system).collect()
}

pub fn attributes(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let own = catalog.relations.values().map(|it| (it.oid(), it.columns().to_vec()));
    let of_indexes = catalog.indexes().map(|(table, index)| {
        let column = |key: &(Key, u8)| match key.0 {
            Key::Column(place) => {
                let it = &table.columns[place];
                Column::new(&it.name, it.ty(), it.modifier)
            }
            Key::Expression(_) => Column::new("expr", Type::Unknown, -1),
        };
        (index.oid, index.keys.iter().map(column).collect())
    });
    let mut rows = Vec::new();
    for (oid, columns) in
        own.chain(of_indexes).chain(TABLES.iter().map(|it| (it.oid, it.columns())))
    {
        rows.extend(columns.iter().enumerate().map(|(place, it)| {
            let (size, identity) = (i64::from(it.ty().size()), String::from_iter(it.identity));
            let (modifier, has_default) = (i64::from(it.modifier), default(it).is_some());
            let mut row = row![oid, &*it.name, it.type_oid, size, int(place + 1), modifier];
            row.extend(row![
                it.is_not_null,
                has_default,
                identity,
                it.is_dropped,
                collation(it.ty())
            ]);
            row
        }));
    }
    rows
}

pub fn defaults(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let columns =
        catalog.tables().flat_map(|table| table.live_columns().map(move |it| (table.oid, it)));
    columns
        .filter_map(|(oid, (place, column))| Some(row![oid, int(place + 1), default(column)?]))
        .collect()
}

pub fn indexes(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let describe = |table: &Table, it: &Index| {
        let each = |value: fn(&(Key, u8)) -> i64| {
            Vec::from_iter(it.keys.iter().map(|key| Value::Int(value(key))))
        };
        let places = each(|key| if let Key::Column(place) = key.0 { int(place + 1) } else { 0 });
        let texts = it.keys.iter().filter_map(|key| {
            if let Key::Expression(text) = &key.0 { Some(text.as_str()) } else { None }
        });
        let texts = Some(Vec::from_iter(texts).join(", ")).filter(|texts| !texts.is_empty());
        let count = int(it.keys.len());
        let mut row = row![it.oid, table.oid, count, count, it.is_unique, it.number == 0, places];
        row.extend(row![
            each(|_| 0),
            each(|_| 0),
            each(|key| key.1.into()),
            texts,
            it.predicate.as_deref()
        ]);
        row
    };
    catalog.indexes().map(|(table, index)| describe(table, index)).collect()
}

pub fn constraints(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let numbers =
        |places: &[usize]| Vec::from_iter(places.iter().map(|it| Value::Int(int(it + 1))));
    let describe = |constraint: Constraint<'_>| {
        let [is_deferrable, is_deferred] = constraint.timing();
        let Constraint { oid, name, table, kind, columns } = constraint;
        let foreign = table.foreign_keys.iter().find(|it| it.oid == oid);
        let check = table.checks.iter().find(|it| it.oid == oid).map(|it| it.text.as_str());
        let mut row = row![oid, name, kind.0, is_deferrable, is_deferred, table.oid];
        row.extend(match foreign {
            Some(it) => row![
                it.parent_index,
                it.parent,
                it.on_update.to_string(),
                it.on_delete.to_string(),
                "s"
            ],
            None => row![if check.is_some() { 0 } else { oid }, int(0), " ", " ", " "],
        });
        row.extend(row![
            columns.as_deref().map(numbers),
            foreign.map(|it| numbers(&it.parent_columns)),
            check
        ]);
        row
    };
    all_constraints(catalog).into_iter().map(describe).collect()
}

pub fn types(_: &Catalog, _: &Settings) -> Vec<Row> {
    let describe = |ty: Type| {
        let kind = if matches!(ty, Type::Record | Type::Void | Type::Unknown | Type::Any) {
            "p"
        } else {
            "b"
        };
        let [element, array] = [ty.element(), ty.array()].map(|it| it.map_or(0, Type::oid));
        let input = if let Type::Array(_) = ty { "array_in".into() } else { ty.name() + "in" };
        let mut row =
            row![ty.oid(), ty.name(), i64::from(ty.size()), kind, ty.category().0.to_string()];
        row.extend(row![ty.is_preferred(), element, array, input, collation(ty)]);
        row
    };
    Type::all().chain(Type::all().filter_map(Type::array)).map(describe).collect()
}

pub fn schemas(_: &Catalog, _: &Settings) -> Vec<Row> {
    SCHEMAS.iter().map(|it| row![it.0, it.1]).collect()
}

pub fn sequences(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let all = catalog.sequences();
    all.map(|it| {
        row![it.oid, it.type_oid, it.start, it.increment, it.max, it.min, it.cache, it.cycles]
    })
    .collect()
}

/// Returns only the columns that own sequences.
pub fn dependencies(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let owned = catalog.sequences().filter_map(|sequence| {
        let (table, place) = sequence.owner?;
        let is_identity = catalog.table(table).ok()?.columns.get(place)?.identity.is_some();
        Some(row![sequence.oid, table, int(place + 1), if is_identity { "i" } else { "a" }])
    });
    owned.collect()
}

pub fn access_methods(_: &Catalog, _: &Settings) -> Vec<Row> {
    vec![row![HEAP, "heap", "t"], row![BTREE, "btree", "i"]]
}

pub fn settings(_: &Catalog, settings: &Settings) -> Vec<Row> {
    crate::settings::listed().iter().map(|it| row![it.0, settings.get(it.0).ok()]).collect()
}

pub fn table_names(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    catalog.tables().map(|it| row![&*it.name, !it.indexes.is_empty()]).collect()
}

pub fn view_texts(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    catalog.views().map(|it| row![&*it.name, &*it.text]).collect()
}

pub fn index_texts(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    catalog
        .indexes()
        .map(|(table, it)| row![&*table.name, &*it.name, index_definition(table, it, false)])
        .collect()
}

pub fn standard_schemas(_: &Catalog, _: &Settings) -> Vec<Row> {
    SCHEMAS.iter().map(|it| row![it.1]).collect()
}

pub fn standard_tables(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let tables = catalog.tables().map(|it| row![&*it.name, "BASE TABLE"]);
    tables.chain(catalog.views().map(|it| row![&*it.name, "VIEW"])).collect()
}

pub fn standard_columns(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let (mut rows, word) = (Vec::new(), |is_true| if is_true { "YES" } else { "NO" });
    for relation in catalog.relations.values() {
        for (place, it) in relation.columns().iter().enumerate().filter(|it| !it.1.is_dropped) {
            let (ty, has_modifier) = (it.ty(), it.modifier >= 0);
            let length = (has_modifier && ty.is_string()).then(|| i64::from(it.modifier - 4));
            let (precision, scale) = match ty {
                Type::Numeric => {
                    has_modifier.then(|| Type::precision_and_scale(it.modifier)).unzip()
                }
                Type::Float4 => (Some(24), None),
                Type::Float8 => (Some(53), None),
                _ => ty.is_integer().then(|| (8 * i32::from(ty.size()), 0)).unzip(),
            };
            let name = if ty.element().is_some() { "ARRAY".into() } else { ty.to_string() };
            let mut row = row![
                relation.identity().0,
                &*it.name,
                int(place + 1),
                default(it),
                word(!it.is_not_null),
                name
            ];
            row.extend(row![
                length,
                precision.map(i64::from),
                scale.map(i64::from),
                ty.name(),
                word(it.identity.is_some())
            ]);
            rows.push(row);
        }
    }
    rows
}

pub fn standard_constraints(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let describe = |it: &Constraint<'_>| {
        let [is_deferrable, is_deferred] = it.timing().map(|it| if it { "YES" } else { "NO" });
        row![it.name, &*it.table.name, it.kind.1, is_deferrable, is_deferred]
    };
    all_constraints(catalog).iter().map(describe).collect()
}

pub fn standard_keys(catalog: &Catalog, _: &Settings) -> Vec<Row> {
    let mut rows = Vec::new();
    for Constraint { name, table, columns, .. } in all_constraints(catalog) {
        let columns = columns.into_iter().flatten().enumerate();
        rows.extend(
            columns.map(|(index, it)| {
                row![name, &*table.name, &*table.columns[it].name, int(index + 1)]
            }),
        );
    }
    rows
}

/// Returns the constraints. One that an index enforces has that index's OID.
fn all_constraints(catalog: &Catalog) -> Vec<Constraint<'_>> {
    let mut all = Vec::new();
    for table in catalog.tables() {
        let mut add =
            |oid, name, kind, columns| all.push(Constraint { oid, name, table, kind, columns });
        for it in table.indexes.iter().filter(|it| it.is_constraint) {
            add(
                it.oid,
                &*it.name,
                if it.number == 0 { ("p", "PRIMARY KEY") } else { ("u", "UNIQUE") },
                it.columns(),
            );
        }
        for it in &table.foreign_keys {
            add(it.oid, &*it.name, ("f", "FOREIGN KEY"), Some(it.columns.clone()));
        }
        for it in &table.checks {
            add(it.oid, &*it.name, ("c", "CHECK"), None);
        }
    }
    all
}

/// Returns the default of a column. That of an identity column is hidden, as in PostgreSQL.
fn default(column: &Column) -> Option<&str> {
    column.default.as_deref().filter(|_| column.identity.is_none())
}

fn collation(ty: Type) -> u32 {
    if ty.element().unwrap_or(ty).is_string() { DEFAULT_COLLATION } else { 0 }
}

fn int(number: usize) -> i64 {
    number as i64
}
