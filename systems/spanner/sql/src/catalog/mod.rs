//! The definitions of tables, sequences and views.
//!
//! The key of a row or an index entry is its table's OID, its index's number, and the indexed
//! values. The catalog is the table 0: a header, and one key for each relation. `format.rs` says
//! how a definition is stored, and how it can gain a field.

mod format;
mod version_1;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use bytes::Bytes;
pub use format::{decode, encode, encode_relation};
use serde::{Deserialize, Serialize};
use spanner_syntax::ast::Name;
use spanner_values::{Error, Result, Type, error, fail};

/// The key of the header. Every change of the catalog locks and writes it.
pub const HEADER_KEY: &[u8] = &[0; 4];
/// PostgreSQL's first OID for the objects of users.
pub const FIRST_OID: u32 = 16_384;

/// Every definition at one time.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    pub header: Header,
    pub relations: BTreeMap<u32, Relation>,
    /// For the name of a relation or an index, the OID of the relation that holds it, and its own.
    names: HashMap<String, (u32, u32)>,
}

#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Header {
    /// The number of transactions that have changed the catalog.
    pub version: u64,
    pub assigned_oids: u32,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Relation {
    Table(Arc<Table>),
    Sequence(Arc<Sequence>),
    View(Arc<View>),
}

/// A table. Its expressions are SQL text.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Table {
    pub oid: u32,
    pub name: String,
    /// It grows when a foreign key or a view that uses the table changes.
    pub revision: u64,
    pub columns: Vec<Column>,
    pub indexes: Vec<Index>,
    pub checks: Vec<Check>,
    pub foreign_keys: Vec<ForeignKey>,
}

/// A column. A dropped one keeps its place, so rows need no rewriting.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Column {
    pub name: String,
    pub type_oid: u32,
    pub modifier: i32,
    pub is_not_null: bool,
    pub default: Option<String>,
    /// The code of `attidentity`.
    pub identity: Option<char>,
    pub is_dropped: bool,
}

/// An index. The primary key has the number 0, and holds the rows.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Index {
    pub oid: u32,
    pub name: String,
    pub number: u8,
    /// Each key with the bits of `indoption`. Entries ascend, whatever order the user has named.
    pub keys: Vec<(Key, u8)>,
    pub is_unique: bool,
    pub is_constraint: bool,
    pub predicate: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Key {
    Column(usize),
    Expression(String),
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Check {
    pub oid: u32,
    pub name: String,
    pub text: String,
}

/// A foreign key. Its actions have the codes of `pg_constraint`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ForeignKey {
    pub oid: u32,
    pub name: String,
    pub columns: Vec<usize>,
    pub parent: u32,
    pub parent_columns: Vec<usize>,
    pub parent_index: u32,
    pub on_delete: char,
    pub on_update: char,
    #[serde(skip_serializing_if = "format::is_default")]
    pub timing: Timing,
}

/// The moment at which a constraint is checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Timing {
    /// After each statement.
    #[default]
    NotDeferrable,
    /// After each statement, unless SET CONSTRAINTS defers it.
    InitiallyImmediate,
    /// At the commit, unless SET CONSTRAINTS makes it immediate.
    InitiallyDeferred,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Sequence {
    pub oid: u32,
    pub name: String,
    pub type_oid: u32,
    pub start: i64,
    pub increment: i64,
    pub min: i64,
    pub max: i64,
    pub cache: i64,
    pub cycles: bool,
    /// The table and the column with which it is dropped.
    pub owner: Option<(u32, usize)>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct View {
    pub oid: u32,
    pub name: String,
    pub columns: Vec<Column>,
    pub text: String,
    /// Each relation that it uses at any depth, and the number of columns that it had then.
    pub uses: Vec<(u32, usize)>,
}

impl Catalog {
    /// Decodes the keys of the catalog.
    pub fn decode(entries: &[(Bytes, Bytes)]) -> Result<Catalog> {
        let mut catalog = Catalog::default();
        for (key, value) in entries {
            match key == HEADER_KEY {
                true => catalog.header = decode(value)?,
                false => catalog.put(format::decode_relation(value)?),
            }
        }
        Ok(catalog)
    }

    /// Adds or replaces a relation.
    pub fn put(&mut self, relation: Relation) {
        let oid = relation.oid();
        self.remove(oid);
        self.names.extend(relation.names().map(|(name, own)| (name.into(), (oid, own))));
        self.relations.insert(oid, relation);
    }

    pub fn remove(&mut self, oid: u32) {
        if let Some(old) = self.relations.remove(&oid) {
            old.names().for_each(|(name, _)| _ = self.names.remove(name));
        }
    }

    /// Returns the relation that has this name, or has an index with it, and the name's OID.
    pub fn lookup(&self, name: &str) -> Option<(&Relation, u32)> {
        let (holder, own) = self.names.get(name)?;
        Some((self.relations.get(holder)?, *own))
    }

    pub fn find(&self, name: &Name) -> Result<(&Relation, u32)> {
        let is_public = name.schema.as_ref().is_none_or(|schema| schema == "public");
        self.lookup(&name.name).filter(|_| is_public).ok_or_else(|| undefined(name))
    }

    pub fn find_table(&self, name: &Name) -> Result<&Arc<Table>> {
        match self.find(name)? {
            (Relation::Table(table), oid) if oid == table.oid => Ok(table),
            (Relation::View(_), _) => Err(Error::unsupported("this statement on a view")),
            _ => fail!(WRONG_OBJECT, "\"{}\" is not a table", name.name),
        }
    }

    pub fn table(&self, oid: u32) -> Result<&Arc<Table>> {
        match self.relations.get(&oid) {
            Some(Relation::Table(table)) => Ok(table),
            _ => fail!(UNDEFINED_TABLE, "table with OID {oid} does not exist"),
        }
    }

    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.relations
            .values()
            .filter_map(|it| if let Relation::Table(it) = it { Some(it) } else { None })
    }

    pub fn sequences(&self) -> impl Iterator<Item = &Arc<Sequence>> {
        self.relations
            .values()
            .filter_map(|it| if let Relation::Sequence(it) = it { Some(it) } else { None })
    }

    pub fn views(&self) -> impl Iterator<Item = &Arc<View>> {
        self.relations
            .values()
            .filter_map(|it| if let Relation::View(it) = it { Some(it) } else { None })
    }

    pub fn indexes(&self) -> impl Iterator<Item = (&Arc<Table>, &Index)> {
        self.tables().flat_map(|table| table.indexes.iter().map(move |index| (table, index)))
    }

    pub fn foreign_keys(&self) -> impl Iterator<Item = (&Arc<Table>, &ForeignKey)> {
        self.tables().flat_map(|table| table.foreign_keys.iter().map(move |key| (table, key)))
    }
}

impl Relation {
    pub fn oid(&self) -> u32 {
        self.identity().1
    }

    pub fn identity(&self) -> (&str, u32) {
        match self {
            Relation::Table(it) => (&it.name, it.oid),
            Relation::Sequence(it) => (&it.name, it.oid),
            Relation::View(it) => (&it.name, it.oid),
        }
    }

    pub fn columns(&self) -> &[Column] {
        match self {
            Relation::Table(table) => &table.columns,
            Relation::View(view) => &view.columns,
            Relation::Sequence(_) => &[],
        }
    }

    /// Returns its own name and OID, and those of its indexes.
    pub fn names(&self) -> impl Iterator<Item = (&str, u32)> {
        let indexes = if let Relation::Table(table) = self { &table.indexes[..] } else { &[] };
        std::iter::once(self.identity()).chain(indexes.iter().map(|it| (it.name.as_str(), it.oid)))
    }
}

impl Table {
    pub fn live_columns(&self) -> impl Iterator<Item = (usize, &Column)> {
        self.columns.iter().enumerate().filter(|(_, column)| !column.is_dropped)
    }

    pub fn column(&self, name: &str) -> Result<usize> {
        let found = self.live_columns().find(|(_, column)| column.name == name);
        let missing = || {
            error!(
                UNDEFINED_COLUMN,
                "column \"{name}\" of relation \"{}\" does not exist", self.name
            )
        };
        found.map(|(index, _)| index).ok_or_else(missing)
    }

    /// Resolves a list of distinct columns. An empty list stands for all.
    pub fn column_list(&self, names: &[String]) -> Result<Vec<usize>> {
        let mut columns = Vec::new();
        for name in names {
            let column = self.column(name)?;
            if columns.contains(&column) {
                fail!(DUPLICATE_COLUMN, "column \"{name}\" specified more than once");
            }
            columns.push(column);
        }
        Ok(if names.is_empty() { self.live_columns().map(|it| it.0).collect() } else { columns })
    }

    pub fn primary_key(&self) -> Option<&Index> {
        self.indexes.iter().find(|index| index.number == 0)
    }

    pub fn quoted_columns(&self) -> Vec<String> {
        self.columns.iter().map(|column| spanner_values::quote_name(&column.name)).collect()
    }
}

impl Column {
    pub fn new(name: &str, ty: Type, modifier: i32) -> Column {
        Column { name: name.into(), type_oid: ty.oid(), modifier, ..Column::default() }
    }

    pub fn ty(&self) -> Type {
        Type::from_oid(self.type_oid).unwrap_or(Type::Unknown)
    }
}

impl Index {
    /// Returns its columns, unless a key is an expression.
    pub fn columns(&self) -> Option<Vec<usize>> {
        self.keys
            .iter()
            .map(|key| if let Key::Column(it) = key.0 { Some(it) } else { None })
            .collect()
    }
}

pub fn undefined(name: &Name) -> Error {
    let schema = name.schema.as_ref().map_or(String::new(), |schema| format!("{schema}."));
    let error = error!(UNDEFINED_TABLE, "relation \"{schema}{}\" does not exist", name.name);
    if name.position > 0 { error.at(name.position) } else { error }
}

/// Returns the start of the keys of one index.
pub fn index_prefix(table: u32, number: u8) -> Vec<u8> {
    let mut key = Vec::with_capacity(24);
    key.extend(table.to_be_bytes().into_iter().chain([number]));
    key
}

pub fn relation_key(oid: u32) -> Bytes {
    [HEADER_KEY, &oid.to_be_bytes()].concat().into()
}
