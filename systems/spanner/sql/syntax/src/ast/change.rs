//! The statements that change rows.

use super::name::Name;
use super::query::{CommonTable, Expr, From, Item, Order, Query};

/// INSERT, UPDATE or DELETE.
#[derive(Clone, Debug)]
pub struct Change {
    pub with: Vec<CommonTable>,
    pub table: Name,
    pub alias: Option<String>,
    pub kind: ChangeKind,
    pub returning: Vec<Item>,
}

#[derive(Clone, Debug)]
pub enum ChangeKind {
    Insert(Box<Insert>),
    Update(Vec<(String, Expr)>, Vec<From>, Option<Expr>),
    Delete(Vec<From>, Option<Expr>),
}

#[derive(Clone, Debug)]
pub struct Insert {
    pub columns: Vec<String>,
    pub overrides_identity: bool,
    pub source: Query,
    pub conflict: Option<Conflict>,
}

#[derive(Clone, Debug, Default)]
pub struct Conflict {
    pub keys: Vec<Order>,
    pub predicate: Option<Expr>,
    pub constraint: Option<String>,
    /// They are empty for DO NOTHING.
    pub assignments: Vec<(String, Expr)>,
    pub filter: Option<Expr>,
}
