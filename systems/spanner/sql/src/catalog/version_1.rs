//! The layouts of version 1 of the stored definitions. They must never change.
//!
//! A conversion from the current types drops all newer fields, and one to them gives those their
//! defaults.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::catalog as current;

/// A layout, and the current type for which it stands.
trait Layout {
    type Current;

    fn of(current: &Self::Current) -> Self;
    fn into_current(self) -> Self::Current;
}

/// Defines the layout of a struct: its fields that have kept their types, and its lists of others.
macro_rules! layout {
    ($name:ident { $($field:ident: $ty:ty $(as $list:ident)?),* $(,)? }) => {
        #[derive(Clone, Serialize, Deserialize)]
        pub struct $name {
            $($field: $ty),*
        }

        impl Layout for $name {
            type Current = current::$name;

            fn of(current: &current::$name) -> $name {
                $name { $($field: layout!(@of current.$field $(, $list)?)),* }
            }

            #[allow(clippy::needless_update, reason = "the current type may gain fields")]
            fn into_current(self) -> current::$name {
                current::$name {
                    $($field: layout!(@into self.$field $(, $list)?),)*
                    ..Default::default()
                }
            }
        }
    };
    (@of $value:expr) => { Clone::clone(&$value) };
    (@of $value:expr, list) => { $value.iter().map(Layout::of).collect() };
    (@into $value:expr) => { $value };
    (@into $value:expr, list) => { $value.into_iter().map(Layout::into_current).collect() };
}

#[derive(Clone, Serialize, Deserialize)]
pub enum Relation {
    Table(Table),
    Sequence(Sequence),
    View(View),
}

#[derive(Clone, Serialize, Deserialize)]
pub enum Key {
    Column(usize),
    Expression(String),
}

layout!(Table {
    oid: u32,
    name: String,
    revision: u64,
    columns: Vec<Column> as list,
    indexes: Vec<Index> as list,
    checks: Vec<Check> as list,
    foreign_keys: Vec<ForeignKey> as list,
});

layout!(Column {
    name: String,
    type_oid: u32,
    modifier: i32,
    is_not_null: bool,
    default: Option<String>,
    identity: Option<char>,
    is_dropped: bool,
});

layout!(Index {
    oid: u32,
    name: String,
    number: u8,
    keys: Vec<(Key, u8)> as list,
    is_unique: bool,
    is_constraint: bool,
    predicate: Option<String>,
});

layout!(Check { oid: u32, name: String, text: String });

layout!(ForeignKey {
    oid: u32,
    name: String,
    columns: Vec<usize>,
    parent: u32,
    parent_columns: Vec<usize>,
    parent_index: u32,
    on_delete: char,
    on_update: char,
});

layout!(Sequence {
    oid: u32,
    name: String,
    type_oid: u32,
    start: i64,
    increment: i64,
    min: i64,
    max: i64,
    cache: i64,
    cycles: bool,
    owner: Option<(u32, usize)>,
});

layout!(View {
    oid: u32,
    name: String,
    columns: Vec<Column> as list,
    text: String,
    uses: Vec<(u32, usize)>,
});

impl Relation {
    /// Returns what version 1 can keep of a relation, unless its kind is newer.
    pub fn of(relation: &current::Relation) -> Option<Relation> {
        #[allow(unreachable_patterns, reason = "later kinds have no layout here")]
        match relation {
            current::Relation::Table(table) => Some(Relation::Table(Table::of(table))),
            current::Relation::Sequence(it) => Some(Relation::Sequence(Sequence::of(it))),
            current::Relation::View(view) => Some(Relation::View(View::of(view))),
            _ => None,
        }
    }

    pub fn into_current(self) -> current::Relation {
        match self {
            Relation::Table(table) => current::Relation::Table(Arc::new(table.into_current())),
            Relation::Sequence(it) => current::Relation::Sequence(Arc::new(it.into_current())),
            Relation::View(view) => current::Relation::View(Arc::new(view.into_current())),
        }
    }
}

impl Layout for (Key, u8) {
    type Current = (current::Key, u8);

    fn of((key, options): &Self::Current) -> Self {
        match key {
            current::Key::Column(column) => (Key::Column(*column), *options),
            current::Key::Expression(text) => (Key::Expression(text.clone()), *options),
        }
    }

    fn into_current(self) -> Self::Current {
        match self {
            (Key::Column(column), options) => (current::Key::Column(column), options),
            (Key::Expression(text), options) => (current::Key::Expression(text), options),
        }
    }
}
