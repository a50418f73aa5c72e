//! Everything that `pg_class` lists, in one form: tables, views, sequences, indexes and
//! composite types.

use std::borrow::Cow;

use spanner_values::{Expr, Type};

use super::Names;
use crate::bind::{Binder, neutral_environment};
use crate::catalog::layout::TABLES;
use crate::catalog::{
    CheckOption, Column, Index, Key, Properties, Relation, STATEMENTS, Table, row_type_oid,
};

/// The first OID of the things that the catalog gives none: defaults, and labels of enums. They are
/// numbered in order, so a change of the schema can renumber them.
pub const FIRST_DERIVED_OID: u32 = 2_000_000_000;

pub struct Class<'a> {
    pub oid: u32,
    pub name: &'a str,
    /// Its letter in `relkind`.
    pub kind: &'static str,
    pub properties: &'a Properties,
    /// It is `None` for a table of the system, an index and a type.
    pub relation: Option<&'a Relation>,
    pub index: Option<(&'a Table, &'a Index)>,
    /// The OID of its composite type, or 0.
    pub type_oid: u32,
    own_columns: &'a [Column],
}

/// Returns the relations of users, their indexes, and the tables of the system.
pub fn all(names: &Names) -> impl Iterator<Item = Class<'_>> {
    of_users(names).chain(of_system())
}

/// Returns the relations of users, and their indexes.
pub fn of_users(names: &Names) -> impl Iterator<Item = Class<'_>> {
    let own = names.relations().map(|relation| Class {
        oid: relation.oid(),
        name: relation.identity().0,
        kind: match relation {
            Relation::Table(it) if it.is_partitioned() => "p",
            Relation::Table(it) if it.materialized.is_some() => "m",
            Relation::Table(_) => "r",
            Relation::Sequence(_) => "S",
            Relation::View(_) => "v",
        },
        properties: relation.properties(),
        relation: Some(relation),
        index: None,
        type_oid: if let Relation::Sequence(_) = relation {
            0
        } else {
            row_type_oid(relation.oid())
        },
        own_columns: relation.columns(),
    });
    let indexes = names.indexes().map(|(table, index)| Class {
        oid: index.oid,
        name: &index.name,
        kind: if table.is_partitioned() { "I" } else { "i" },
        properties: &table.properties,
        relation: None,
        index: Some((table, index)),
        type_oid: 0,
        own_columns: &[],
    });
    let types = names.objects().filter_map(|object| {
        let composite = object.composite()?;
        Some(Class {
            oid: composite.class,
            name: &object.name,
            kind: "c",
            properties: &object.properties,
            relation: None,
            index: None,
            type_oid: object.oid,
            own_columns: &composite.attributes,
        })
    });
    own.chain(indexes).chain(types)
}

pub fn of_system<'a>() -> impl Iterator<Item = Class<'a>> {
    // The view of an extension is in none of the system's schemas.
    TABLES.iter().filter(|table| table.name != STATEMENTS).map(|table| Class {
        oid: table.oid,
        name: table.name,
        kind: if table.is_view { "v" } else { "r" },
        properties: &table.properties,
        relation: None,
        index: None,
        type_oid: row_type_oid(table.oid),
        own_columns: &table.columns,
    })
}

impl Class<'_> {
    pub fn table(&self) -> Option<&Table> {
        if let Some(Relation::Table(table)) = self.relation { Some(table) } else { None }
    }

    pub fn check_option(&self) -> Option<CheckOption> {
        if let Some(Relation::View(view)) = self.relation { view.check_option } else { None }
    }

    /// Returns the OID of the table or the index of which it is a partition.
    pub fn parent(&self) -> Option<u32> {
        match self.index {
            Some((_, index)) => index.inherited_from,
            None => self.table()?.parent(),
        }
    }

    pub fn columns(&self, names: &Names) -> Cow<'_, [Column]> {
        if let Some((table, index)) = self.index {
            let keys =
                (0..index.keys.len()).map(|place| indexed_column(names, table, index, place));
            let included = index.included.iter().map(|it| bare(&table.columns[*it]));
            return keys.chain(included).collect();
        } else if self.kind == "S" {
            let fields =
                [("last_value", Type::Int8), ("log_cnt", Type::Int8), ("is_called", Type::Bool)];
            let column = |(name, ty)| Column { is_not_null: true, ..Column::new(name, ty, -1) };
            return fields.into_iter().map(column).collect();
        } else if let (Some(relation), "v" | "m") = (self.relation, self.kind) {
            let names = names.stored();
            let environment = neutral_environment(names.clone());
            return Binder::new(&names, &environment).declared_columns(relation);
        }
        self.own_columns.into()
    }
}

/// Returns each default or generated column with its OID in `pg_attrdef`, its table and its place.
pub fn defaults(names: &Names) -> impl Iterator<Item = (u32, &Table, usize, &str)> {
    let columns = names.tables().flat_map(|table| table.live_columns().map(move |it| (table, it)));
    let found = columns.filter_map(|(table, (place, it))| Some((table, place, default(it)?)));
    found.zip(FIRST_DERIVED_OID..).map(|((table, place, text), oid)| (oid, &**table, place, text))
}

/// Returns the default of a column. That of an identity column is hidden, as in PostgreSQL.
pub fn default(column: &Column) -> Option<&str> {
    if column.identity.is_some() || column.is_dropped { None } else { column.default.as_deref() }
}

/// Returns a key of an index as a column, with the collation of the index.
pub fn indexed_column(names: &Names, table: &Table, index: &Index, place: usize) -> Column {
    let mut column = key_column(names, table, &index.keys[place].0);
    if let (Some(name), Some(_)) = (index.collation(place), column.collation_name()) {
        column.collation = Some(name.into());
    }
    column
}

/// Returns the name, the type and the own collation of a key of an index.
pub fn key_column(names: &Names, table: &Table, key: &Key) -> Column {
    let text = match key {
        Key::Column(place) => return bare(&table.columns[*place]),
        Key::Expression(text) => text,
    };
    let Some((expr, ty)) = bind(names, table, text) else {
        return Column::new("expr", Type::Unknown, -1);
    };
    let name = match expr {
        Expr::Call(it, _) if it.name.starts_with(char::is_alphabetic) => {
            it.name.trim_end_matches(spanner_values::Collation::ASCII_SUFFIX)
        }
        _ => "expr",
    };
    let names = names.stored();
    let environment = neutral_environment(names.clone());
    let collation = Binder::new(&names, &environment).key_collation(table, key);
    Column { collation, ..Column::new(name, ty, -1) }
}

/// Binds a stored expression of a table.
pub fn bind(names: &Names, table: &Table, text: &str) -> Option<(Expr, Type)> {
    let names = names.stored();
    let environment = neutral_environment(names.clone());
    let typed = Binder::new(&names, &environment).stored(table, text).ok()?;
    Some((typed.expr, typed.ty))
}

fn bare(column: &Column) -> Column {
    let Column { domain, collation, .. } = column.clone();
    Column { domain, collation, ..Column::new(&column.name, column.ty(), column.modifier) }
}
