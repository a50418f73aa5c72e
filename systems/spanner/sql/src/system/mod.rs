//! The tables of `pg_catalog` and `information_schema`, as far as drivers and psql read them. Their
//! rows are computed from the catalog.

mod functions;
mod rows;
mod tables;

use spanner_values::{Row, Type, Value};

use crate::catalog::{Catalog, Column};
use crate::settings::Settings;
pub use functions::call;
use tables::TABLES;

const PG_CATALOG: u32 = 11;
const PUBLIC: u32 = 2200;
const INFORMATION_SCHEMA: u32 = 13_000;
const SCHEMAS: [(u32, &str); 3] =
    [(PG_CATALOG, "pg_catalog"), (PUBLIC, "public"), (INFORMATION_SCHEMA, "information_schema")];

/// The OID of the role `postgres`, which owns everything.
const OWNER: u32 = 10;

/// A table of the system.
#[derive(Debug)]
pub struct SystemTable {
    pub oid: u32,
    pub name: &'static str,
    /// Each column as `NAME:TYPE`, or `NAME:TYPE=VALUE` if all rows agree. `~` is NULL.
    layout: &'static str,
    /// Returns the values of the other columns.
    source: fn(&Catalog, &Settings) -> Vec<Row>,
}

impl PartialEq for SystemTable {
    fn eq(&self, other: &SystemTable) -> bool {
        self.oid == other.oid
    }
}

/// Returns the table with this name. Those of `information_schema` need their schema.
pub fn find(schema: Option<&str>, name: &str) -> Option<&'static SystemTable> {
    let (schema, _) = SCHEMAS.iter().find(|it| it.1 == schema.unwrap_or("pg_catalog"))?;
    TABLES.iter().find(|table| table.name == name && table.schema() == *schema)
}

impl SystemTable {
    pub fn columns(&self) -> Vec<Column> {
        self.fields().map(|(name, ty, _)| Column::new(name, ty, -1)).collect()
    }

    pub fn rows(&self, catalog: &Catalog, settings: &Settings) -> Vec<Row> {
        self.complete((self.source)(catalog, settings))
    }

    /// Adds the constant columns to rows that have all others.
    pub fn complete(&self, rows: Vec<Row>) -> Vec<Row> {
        let constants =
            Vec::from_iter(self.fields().map(|(_, ty, text)| text.map(|it| constant(ty, it))));
        let complete = |row: Row| {
            let mut row = row.into_iter();
            let whole = constants
                .iter()
                .map(|it| it.clone().or_else(|| row.next()))
                .collect::<Option<Row>>();
            whole
                .filter(|_| row.next().is_none())
                .expect("A source has a value for each other column.")
        };
        rows.into_iter().map(complete).collect()
    }

    fn schema(&self) -> u32 {
        if self.name.starts_with("pg_") { PG_CATALOG } else { INFORMATION_SCHEMA }
    }

    fn fields(&self) -> impl Iterator<Item = (&'static str, Type, Option<&'static str>)> {
        self.layout.split_whitespace().map(|field| {
            let (name, rest) = field.split_once(':').expect("A column has a type.");
            let (ty, text) = rest.split_once('=').map_or((rest, None), |it| (it.0, Some(it.1)));
            (name, Type::from_name(ty).expect("The type exists."), text)
        })
    }
}

fn constant(ty: Type, text: &str) -> Value {
    match ty {
        _ if text == "~" => Value::Null,
        Type::Bool => Value::Bool(text == "t"),
        Type::Float4 => Value::Float(text.parse().expect("It is a number.")),
        _ if ty.is_integer() || ty.is_oid() => Value::Int(text.parse().expect("It is a number.")),
        _ => text.into(),
    }
}
