//! The locks on the rows of a query, and the conditions that a changed row must pass again.

use std::ops::Range;
use std::sync::Arc;

use spanner_keys::Lock;
use spanner_syntax::ast::{LockStrength, LockWait};
use spanner_values::Expr;

use super::Family;
use crate::catalog::Table;

/// The way in which a statement locks the rows of one table.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct RowLock {
    pub strength: LockStrength,
    pub wait: LockWait,
    /// Whether it needs the latest rows even under a snapshot, as a foreign key does.
    pub is_current: bool,
}

/// Locks the rows that the wide rows of its input come from.
#[derive(Clone)]
pub struct Locking {
    pub tables: Vec<LockedTable>,
    pub conditions: Conditions,
    /// The columns that plain lateral subqueries read. Their rows are stale if one changes.
    pub captured: Vec<usize>,
    /// Whether it belongs to a SELECT, which skips the rows that its transaction has changed since
    /// its start.
    pub is_of_select: bool,
}

#[derive(Clone)]
pub struct LockedTable {
    pub table: Arc<Table>,
    /// Its place in the wide row. The last column is the key of the row.
    pub columns: Range<usize>,
    /// For each of those columns, whether an expression reads it.
    pub used: Vec<bool>,
    /// The columns of the table whose large values are not loaded.
    pub carried: Vec<usize>,
    pub lock: RowLock,
    /// Whether an outer join may return a row without one of this table.
    pub is_nullable: bool,
    /// Whether a row could get another primary key, and still pass the conditions.
    pub may_move: bool,
    /// Whether the conditions name its `ctid`, and so mean one version of a row.
    pub is_addressed: bool,
    pub family: Option<Arc<Family>>,
}

/// The conditions of a FROM clause, over one of its wide rows.
#[derive(Clone)]
pub enum Conditions {
    /// All parts and all predicates must hold.
    Inner(Vec<Conditions>, Vec<Expr>),
    /// Unless the predicates of a left join hold, these columns of its right side become NULL.
    Left(Vec<Expr>, Range<usize>),
}

impl RowLock {
    pub fn mode(self) -> Lock {
        if self.strength <= LockStrength::Share { Lock::Shared } else { Lock::Exclusive }
    }

    /// Returns the lock of a statement that changes rows.
    pub fn waiting(strength: LockStrength) -> RowLock {
        RowLock { strength, wait: LockWait::Wait, is_current: false }
    }
}
