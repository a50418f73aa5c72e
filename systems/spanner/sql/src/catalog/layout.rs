//! The names and columns of the system's tables.
//!
//! `layouts.txt` has a paragraph for each table: its name, its OID, its kind and its columns. A
//! column is `NAME:TYPE`, or `NAME:TYPE=VALUE` if all rows agree, where `~` is NULL. The other
//! values come from the table's source, in order. With `NAME:TYPE@FUNCTION` the source gives the
//! argument of a function, which runs only if a query reads the column. A table without a source,
//! and without a query in `bind/system_views.txt`, is empty. A column whose true value is unknown
//! is NULL. A `*` marks a key: the source computes only the rows with the values that a query seeks
//! there.
//!
//! A new column goes at the end of its table, even if PostgreSQL has it elsewhere, as it has
//! `pg_type.typoutput`. A stored view may name the columns by their places, with a list of aliases.

use std::sync::LazyLock;

use spanner_values::{Row, Type, Value};

use crate::catalog::{Column, INFORMATION_SCHEMA, PG_CATALOG, Properties, SUPERUSER, TypeOid};

/// The OIDs of the tables by which `pg_depend` and `pg_description` name a kind of object.
pub mod class {
    pub const TYPE: u32 = 1247;
    pub const ROUTINE: u32 = 1255;
    pub const RELATION: u32 = 1259;
    pub const ROLE: u32 = 1260;
    pub const DATABASE: u32 = 1262;
    pub const DEFAULT: u32 = 2604;
    pub const CONSTRAINT: u32 = 2606;
    pub const SCHEMA: u32 = 2615;
    pub const OPERATOR_CLASS: u32 = 2616;
    pub const RULE: u32 = 2618;
    pub const TRIGGER: u32 = 2620;
    pub const EXTENSION: u32 = 3079;
}

pub static TABLES: LazyLock<Vec<SystemTable>> =
    LazyLock::new(|| include_str!("layouts.txt").split("\n\n").map(SystemTable::parse).collect());

/// A table of the system.
#[derive(Debug)]
pub struct SystemTable {
    pub oid: u32,
    pub name: &'static str,
    pub is_view: bool,
    pub properties: Properties,
    pub columns: Vec<Column>,
    /// The columns that a function computes from their values, each with that function.
    pub computed: Vec<(usize, &'static str)>,
    /// The columns by whose values its source can skip rows.
    pub keys: Vec<usize>,
    /// The value of each column, if all rows agree.
    constants: Vec<Option<Value>>,
}

/// Returns the table with this name. Those of `information_schema` need their schema.
pub fn find(schema: Option<&str>, name: &str) -> Option<&'static SystemTable> {
    let schema = match schema {
        None | Some("pg_catalog") if name.starts_with("pg_") => PG_CATALOG,
        Some("information_schema") => INFORMATION_SCHEMA,
        _ => return None,
    };
    TABLES.iter().find(|table| table.name == name && table.properties.schema == schema)
}

pub fn with_oid(oid: u32) -> Option<&'static SystemTable> {
    TABLES.iter().find(|table| table.oid == oid)
}

/// Returns the table whose rows, or arrays of them, have a type.
pub fn with_row_type(oid: u32) -> Option<&'static SystemTable> {
    TABLES.iter().find(|it| crate::catalog::row_type_oid(it.oid) == TypeOid::new(oid).scalar())
}

impl PartialEq for SystemTable {
    fn eq(&self, other: &SystemTable) -> bool {
        self.oid == other.oid
    }
}

impl SystemTable {
    /// Returns whether only a superuser may read it, because it has the verifiers of passwords.
    pub fn is_secret(&self) -> bool {
        self.oid == class::ROLE
    }

    /// Adds the constant columns to the rows of its source, and then `tableoid`.
    pub fn complete(&self, rows: Vec<Row>) -> Vec<Row> {
        let varying = self.constants.iter().filter(|it| it.is_none()).count();
        let complete = |row: Row| {
            assert_eq!(row.len(), varying, "The source of {} fills its columns.", self.name);
            let mut values = row.into_iter();
            let whole = self.constants.iter().map(|constant| match constant {
                Some(value) => value.clone(),
                None => values.next().unwrap_or_default(),
            });
            whole.chain([self.oid.into()]).collect()
        };
        rows.into_iter().map(complete).collect()
    }

    fn parse(paragraph: &'static str) -> SystemTable {
        let words = Vec::from_iter(paragraph.split_whitespace());
        let [name, oid, kind, fields @ ..] = &words[..] else { panic!("A layout has a heading.") };
        let schema = if name.starts_with("pg_") { PG_CATALOG } else { INFORMATION_SCHEMA };
        let mut table = SystemTable {
            oid: oid.parse().expect("It is a number."),
            name,
            is_view: *kind == "view",
            properties: Properties::new(schema, SUPERUSER),
            columns: Vec::new(),
            computed: Vec::new(),
            keys: Vec::new(),
            constants: Vec::new(),
        };
        for (place, field) in fields.iter().copied().enumerate() {
            let (name, rest) = field.split_once(':').expect("A column has a type.");
            let (ty, tail) = rest.split_at(rest.find(['=', '@']).unwrap_or(rest.len()));
            let ty = Type::from_name(ty).expect("The type exists.");
            if name.starts_with('*') {
                table.keys.push(place);
            }
            table.columns.push(Column::new(name.trim_start_matches('*'), ty, -1));
            table.constants.push(tail.strip_prefix('=').map(|text| constant(ty, text)));
            table.computed.extend(tail.strip_prefix('@').map(|function| (place, function)));
        }
        table
    }
}

fn constant(ty: Type, text: &str) -> Value {
    match ty {
        _ if text == "~" => Value::Null,
        Type::Bool => Value::Bool(text == "t"),
        Type::Float4 => Value::Float(text.parse().expect("It is a number.")),
        _ if ty.is_integer() || ty.is_oid() || ty == Type::Xid => {
            Value::Int(text.parse().expect("It is a number."))
        }
        _ => text.into(),
    }
}
