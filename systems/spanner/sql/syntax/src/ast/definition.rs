//! The statements that change the catalog.

use spanner_values::Type;

use super::name::{Name, TypeName};
use super::query::{Expr, Order, Query};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ObjectKind {
    Table,
    Index,
    Sequence,
    View,
}

/// `is_optional` stands for IF EXISTS or IF NOT EXISTS.
#[derive(Clone, Debug)]
pub enum Definition {
    CreateTable { name: Name, is_optional: bool, parts: Vec<Alteration> },
    CreateTableAs { name: Name, is_optional: bool, query: Query },
    CreateIndex { table: Name, is_optional: bool, index: Index },
    CreateSequence { name: Name, is_optional: bool, options: SequenceOptions },
    CreateView { name: Name, replaces: bool, columns: Vec<String>, text: String },
    Alter { kind: ObjectKind, name: Name, is_optional: bool, alterations: Vec<Alteration> },
    Drop { kind: ObjectKind, names: Vec<Name>, is_optional: bool, cascades: bool },
    Truncate { names: Vec<Name>, restarts: bool, cascades: bool },
}

#[derive(Clone, Debug, Default)]
pub struct Index {
    pub name: Option<String>,
    pub keys: Vec<Order>,
    pub is_unique: bool,
    pub predicate: Option<Expr>,
}

#[derive(Clone, Debug, Default)]
pub struct SequenceOptions {
    pub ty: Option<Type>,
    pub start: Option<i64>,
    pub increment: Option<i64>,
    pub min: Option<i64>,
    pub max: Option<i64>,
    pub cache: Option<i64>,
    pub cycles: bool,
}

#[derive(Clone, Debug)]
pub struct Column {
    pub name: String,
    pub ty: TypeName,
    pub is_not_null: bool,
    pub default: Option<Expr>,
    /// For a serial or an identity column: its code in `attidentity`, if any, and its sequence.
    pub sequence: Option<(Option<char>, SequenceOptions)>,
    pub constraints: Vec<(Option<String>, Constraint)>,
}

#[derive(Clone, Debug)]
pub enum Constraint {
    /// The flag is PRIMARY KEY.
    Unique(Vec<String>, bool),
    Check(Expr),
    /// The actions have their codes in `pg_constraint`.
    Foreign {
        columns: Vec<String>,
        parent: Name,
        keys: Vec<String>,
        on_delete: char,
        on_update: char,
    },
    /// A DEFERRABLE foreign key. The flag is INITIALLY DEFERRED.
    Deferrable(Box<Constraint>, bool),
}

#[derive(Clone, Debug)]
pub enum Alteration {
    AddColumn { column: Box<Column>, is_optional: bool },
    AddConstraint(Option<String>, Constraint),
    DropColumn { name: String, is_optional: bool, cascades: bool },
    DropConstraint { name: String, is_optional: bool, cascades: bool },
    SetDefault(String, Option<Expr>),
    SetNotNull(String, bool),
    SetType(String, TypeName, Option<Expr>),
    Rename(String),
    RenameColumn(String, String),
    Restart(Option<i64>),
}
