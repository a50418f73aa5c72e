//! The definitions of tables, sequences and views.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use spanner_values::{Result, TermClass, Type, error, fail};

use super::TypeOid;
use super::format::is_default;
use super::partition::{Datum, Partition, Partitioning};
use super::rights::{Properties, Securable};

/// PostgreSQL's first OID for the objects of users.
pub const FIRST_OID: u32 = 16_384;

/// PostgreSQL's limit on a name.
pub const MAX_NAME_BYTES: usize = 63;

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
    #[serde(skip_serializing_if = "is_default")]
    pub properties: Properties,
    /// Its storage parameters, as in `reloptions`. They have no effect.
    #[serde(skip_serializing_if = "is_default")]
    pub options: Vec<String>,
    /// Whether it was declared UNLOGGED. It is replicated like any other.
    #[serde(skip_serializing_if = "is_default")]
    pub is_unlogged: bool,
    /// Whether its policies apply.
    #[serde(skip_serializing_if = "is_default")]
    pub has_row_security: bool,
    /// Whether they also apply to its owner.
    #[serde(skip_serializing_if = "is_default")]
    pub forces_row_security: bool,
    /// They are in the order of their names.
    #[serde(skip_serializing_if = "is_default")]
    pub policies: Vec<super::policy::Policy>,
    #[serde(skip_serializing_if = "is_default")]
    pub on_commit: OnCommit,
    /// They are in the order of their names, in which they fire.
    #[serde(skip_serializing_if = "is_default")]
    pub triggers: Vec<Arc<super::routine::Trigger>>,
    /// A partitioned table has no rows of its own.
    #[serde(skip_serializing_if = "is_default")]
    pub partitioning: Option<Partitioning>,
    #[serde(skip_serializing_if = "is_default")]
    pub partition: Option<Partition>,
    #[serde(skip_serializing_if = "is_default")]
    pub materialized: Option<Materialized>,
}

/// The facts that make a table a materialized view.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Materialized {
    /// It has the table's OID. Its names and its properties do not count.
    pub query: Arc<View>,
    pub is_populated: bool,
}

/// The effect of each commit on a temporary table.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum OnCommit {
    #[default]
    PreserveRows,
    DeleteRows,
    Drop,
}

/// A column. A dropped one keeps its place, so rows need no rewriting.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Column {
    pub name: String,
    /// For a domain, it is the base type.
    pub type_oid: u32,
    pub modifier: i32,
    pub is_not_null: bool,
    pub default: Option<String>,
    /// The code of `attidentity`.
    pub identity: Option<char>,
    pub is_dropped: bool,
    /// Whether `default` is the expression of GENERATED ALWAYS AS.
    #[serde(skip_serializing_if = "is_default")]
    pub is_generated: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub domain: Option<u32>,
    /// The name of a [`spanner_values::Collation`]. Without one, it has that of its type.
    #[serde(skip_serializing_if = "is_default")]
    pub collation: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub comment: Option<String>,
    /// Its value in the stored rows that end before it, unless that is NULL.
    #[serde(skip_serializing_if = "is_default")]
    pub missing: Option<Datum>,
}

/// An index. A primary key has the number 0 and holds the rows, unless it is deferrable.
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
    #[serde(skip_serializing_if = "is_default")]
    pub method: Method,
    /// The operator class of each key, unless it is the default. It is empty if all are.
    #[serde(skip_serializing_if = "is_default")]
    pub classes: Vec<Option<String>>,
    /// The COLLATE of each key, unless that is the key's own collation. It is empty if all are.
    /// Only the catalog shows it, because all such collations have one order.
    #[serde(skip_serializing_if = "is_default")]
    pub collations: Vec<Option<String>>,
    /// The columns of INCLUDE. Entries do not hold them.
    #[serde(skip_serializing_if = "is_default")]
    pub included: Vec<usize>,
    /// Its storage parameters, as in `reloptions`. They have no effect.
    #[serde(skip_serializing_if = "is_default")]
    pub options: Vec<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub comment: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub constraint_comment: Option<String>,
    /// The entries of a deferrable constraint are like those of an index that is not unique.
    #[serde(skip_serializing_if = "is_default")]
    pub timing: Timing,
    #[serde(skip_serializing_if = "is_default")]
    pub is_deferrable_primary_key: bool,
    /// NULLS NOT DISTINCT.
    #[serde(skip_serializing_if = "is_default")]
    pub has_equal_nulls: bool,
    /// The index of the partitioned table of which it is a part.
    #[serde(skip_serializing_if = "is_default")]
    pub inherited_from: Option<u32>,
    /// Whether it has an entry for each term of a row. No index of release 4 is inverted.
    #[serde(skip_serializing_if = "is_default")]
    pub is_inverted: bool,
    /// Whether it enforces EXCLUDE. It is then unique, but the system tables do not say so.
    #[serde(skip_serializing_if = "is_default")]
    pub is_exclusion: bool,
}

/// The access method that an index was declared with.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Method {
    #[default]
    Btree,
    Hash,
    Gin,
    Gist,
    Brin,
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
    /// Whether rows from before it may violate it.
    #[serde(skip_serializing_if = "is_default")]
    pub is_not_valid: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub comment: Option<String>,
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
    #[serde(skip_serializing_if = "is_default")]
    pub timing: Timing,
    /// Whether rows from before it may violate it.
    #[serde(skip_serializing_if = "is_default")]
    pub is_not_valid: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub comment: Option<String>,
    /// The foreign key of the partitioned table of which it is a part.
    #[serde(skip_serializing_if = "is_default")]
    pub inherited_from: Option<u32>,
    /// Whether DISABLE TRIGGER ALL has stopped the checks of its table's new rows.
    #[serde(skip_serializing_if = "is_default")]
    pub is_disabled: bool,
    /// The parent, or those of its partitions, whose changes it ignores for the same reason.
    #[serde(skip_serializing_if = "is_default")]
    pub disabled_parents: Vec<u32>,
    /// Whether it links a `char(n)` with another type of strings.
    #[serde(skip_serializing_if = "is_default")]
    pub mixes_padding: bool,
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
    #[serde(skip_serializing_if = "is_default")]
    pub properties: Properties,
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
    #[serde(skip_serializing_if = "is_default")]
    pub properties: Properties,
    #[serde(skip_serializing_if = "is_default")]
    pub check_option: Option<CheckOption>,
}

/// The conditions that a row must pass when it is written through a view.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum CheckOption {
    /// Those of the view itself.
    Local,
    /// Those of the views below it too.
    Cascaded,
}

impl ForeignKey {
    /// Returns its action for an update of a parent, or for a deletion.
    pub fn action(&self, is_update: bool) -> char {
        if is_update { self.on_update } else { self.on_delete }
    }
}

impl CheckOption {
    pub const ALL: [CheckOption; 2] = [CheckOption::Local, CheckOption::Cascaded];

    pub fn name(self) -> &'static str {
        match self {
            CheckOption::Local => "local",
            CheckOption::Cascaded => "cascaded",
        }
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

    pub fn properties(&self) -> &Properties {
        match self {
            Relation::Table(it) => &it.properties,
            Relation::Sequence(it) => &it.properties,
            Relation::View(it) => &it.properties,
        }
    }

    /// Returns its name and its properties, to change them.
    pub fn header_mut(&mut self) -> (&mut String, &mut Properties) {
        match self {
            Relation::Table(table) => {
                let Table { name, properties, .. } = Arc::make_mut(table);
                (name, properties)
            }
            Relation::Sequence(sequence) => {
                let Sequence { name, properties, .. } = Arc::make_mut(sequence);
                (name, properties)
            }
            Relation::View(view) => {
                let View { name, properties, .. } = Arc::make_mut(view);
                (name, properties)
            }
        }
    }

    /// Returns the word for its kind in messages.
    pub fn noun(&self) -> &'static str {
        match self {
            Relation::Table(table) => table.noun(),
            Relation::Sequence(_) => "sequence",
            Relation::View(_) => "view",
        }
    }

    pub fn securable(&self) -> Securable {
        if let Relation::Sequence(_) = self { Securable::Sequence } else { Securable::Table }
    }

    pub fn columns(&self) -> &[Column] {
        match self {
            Relation::Table(table) => &table.columns,
            Relation::View(view) => &view.columns,
            Relation::Sequence(_) => &[],
        }
    }

    /// Returns the query of a view or a materialized view.
    pub fn query(&self) -> Option<Arc<View>> {
        match self {
            Relation::Table(table) => table.query(),
            Relation::View(view) => Some(view.clone()),
            Relation::Sequence(_) => None,
        }
    }

    /// Returns its own name and OID, and those of its indexes.
    pub fn names(&self) -> impl Iterator<Item = (&str, u32)> {
        let indexes = if let Relation::Table(table) = self { &table.indexes[..] } else { &[] };
        std::iter::once(self.identity()).chain(indexes.iter().map(|it| (it.name.as_str(), it.oid)))
    }
}

impl Table {
    pub fn noun(&self) -> &'static str {
        if self.materialized.is_some() { "materialized view" } else { "table" }
    }

    /// Fails if only REFRESH can change its rows.
    pub fn check_writable(&self) -> Result<()> {
        if self.materialized.is_some() {
            fail!(WRONG_OBJECT, "cannot change materialized view \"{}\"", self.name);
        }
        Ok(())
    }

    /// Returns the query of a materialized view, as a view with the table's name and owner.
    pub fn query(&self) -> Option<Arc<View>> {
        let mut view = View::clone(&self.materialized.as_ref()?.query);
        view.name.clone_from(&self.name);
        view.properties = self.properties.clone();
        for (column, own) in view.columns.iter_mut().zip(&self.columns) {
            column.name.clone_from(&own.name);
        }
        Some(view.into())
    }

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

    /// Returns the primary key, if it holds the rows.
    pub fn primary_key(&self) -> Option<&Index> {
        self.indexes.iter().find(|index| index.number == 0)
    }

    /// Returns the primary key, even if it is deferrable.
    pub fn declared_primary_key(&self) -> Option<&Index> {
        self.indexes.iter().find(|index| index.is_primary())
    }

    pub fn has_constraint(&self, name: &str) -> bool {
        self.indexes.iter().any(|it| it.is_constraint && it.name == name)
            || self.checks.iter().any(|it| it.name == name)
            || self.foreign_keys.iter().any(|it| it.name == name)
    }

    pub fn has_constraint_trigger(&self, name: &str) -> bool {
        self.triggers.iter().any(|it| it.timing.is_some() && it.name == name)
    }

    /// Returns its stored expressions, to change them.
    pub fn texts(&mut self) -> Vec<&mut String> {
        let mut texts = Vec::new();
        for index in &mut self.indexes {
            for (key, _) in &mut index.keys {
                if let Key::Expression(text) = key {
                    texts.push(text);
                }
            }
            texts.extend(&mut index.predicate);
        }
        for key in self.partitioning.iter_mut().flat_map(|it| &mut it.keys) {
            if let Key::Expression(text) = key {
                texts.push(text);
            }
        }
        texts.extend(self.checks.iter_mut().map(|it| &mut it.text));
        texts.extend(self.columns.iter_mut().flat_map(|it| &mut it.default));
        texts
    }

    pub fn quoted_columns(&self) -> Vec<String> {
        self.columns.iter().map(|column| spanner_values::quote_name(&column.name)).collect()
    }
}

impl Column {
    pub fn new(name: &str, ty: Type, modifier: i32) -> Column {
        // Only a view can have a column of a composite type, and shows it as a record.
        let ty = match ty {
            Type::Composite(_) => Type::Record,
            Type::Array(Type::Composite(_)) => Type::Array(&Type::Record),
            _ => ty,
        };
        Column { name: name.into(), type_oid: ty.oid(), modifier, ..Column::default() }
    }

    pub fn with_collation(self, name: Option<&str>) -> Result<Column> {
        let ty = self.ty();
        let collation = match name {
            None => return Ok(self),
            Some(name) if ty.scalar().category().0 != 'S' => {
                if spanner_values::Collation::find(name).is_some() {
                    fail!(TYPE_MISMATCH, "collations are not supported by type {ty}");
                }
                // A routine may declare one of the others, which has no effect.
                None
            }
            Some(spanner_values::Collation::DEFAULT) => None,
            Some("C") if ty.scalar() == Type::Name => None,
            Some(name) => Some(name.into()),
        };
        Ok(Column { collation, ..self })
    }

    /// Returns whether its type is an enum or a domain, or an array of that.
    pub fn has_type(&self, oid: u32) -> bool {
        let ty = self.ty();
        let has_domain = self.domain == Some(oid) || self.element_domain() == Some(oid);
        !self.is_dropped && (has_domain || ty.element().unwrap_or(ty).oid() == oid)
    }

    /// Returns the domain of its elements.
    pub fn element_domain(&self) -> Option<u32> {
        TypeOid::new(self.domain?).element()
    }

    pub fn ty(&self) -> Type {
        type_with_oid(self.type_oid).unwrap_or(Type::Unknown)
    }
}

impl Method {
    pub const ALL: [Method; 5] =
        [Method::Btree, Method::Hash, Method::Gin, Method::Gist, Method::Brin];

    pub fn name(self) -> &'static str {
        match self {
            Method::Btree => "btree",
            Method::Hash => "hash",
            Method::Gin => "gin",
            Method::Gist => "gist",
            Method::Brin => "brin",
        }
    }

    /// Returns whether its indexes have an entry for each row, in the order of their keys.
    pub fn has_entries(self) -> bool {
        matches!(self, Method::Btree | Method::Hash)
    }
}

impl Index {
    pub fn is_primary(&self) -> bool {
        self.number == 0 || self.is_deferrable_primary_key
    }

    /// Returns whether it is unique, and was declared so.
    pub fn is_declared_unique(&self) -> bool {
        self.is_unique && !self.is_exclusion
    }

    pub fn is_deferrable(&self) -> bool {
        self.timing != Timing::NotDeferrable
    }

    /// Returns the class by which an inverted index finds the terms of a key, if that has any.
    pub fn term_class(&self, place: usize, ty: Type) -> Option<TermClass> {
        Some(match (self.method, self.classes.get(place).and_then(Option::as_deref), ty) {
            (_, Some("gin_trgm_ops" | "gist_trgm_ops"), _) => TermClass::Trigrams,
            (_, Some("jsonb_path_ops"), _) => TermClass::Paths,
            (Method::Gin | Method::Gist, _, Type::TsVector) => TermClass::Lexemes,
            (Method::Gin, _, Type::Jsonb) => TermClass::PathsAndNames,
            (Method::Gin, _, Type::Array(_)) => TermClass::Elements,
            (Method::Gin, ..) => TermClass::Whole,
            _ => return None,
        })
    }

    /// Returns its columns, unless a key is an expression.
    pub fn columns(&self) -> Option<Vec<usize>> {
        self.keys
            .iter()
            .map(|key| if let Key::Column(it) = key.0 { Some(it) } else { None })
            .collect()
    }
}

/// Returns the built-in type, the enum or the array of an enum with an OID.
pub fn type_with_oid(oid: u32) -> Option<Type> {
    match oid {
        ..FIRST_OID => Type::from_oid(oid),
        _ if let Some(element) = TypeOid::new(oid).element() => Type::Enum(element).array(),
        _ => Some(Type::Enum(oid)),
    }
}

/// Returns the start of the keys of one index.
pub fn index_prefix(table: u32, number: u8) -> Vec<u8> {
    let mut key = Vec::with_capacity(24);
    key.extend(table.to_be_bytes().into_iter().chain([number]));
    key
}
