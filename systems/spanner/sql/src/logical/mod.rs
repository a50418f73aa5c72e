//! The logical plan of a statement, which the binder returns and the planner takes.
//!
//! - A *logical plan* says which rows a statement means. It has the statement's views, subqueries
//!   and queries of WITH, and chooses no index, order of joins or method.
//! - All items of one FROM clause share one *wide row*, in which each has its own columns. So the
//!   planner can join them in any order without renumbering an expression.
//! - A *predicate* is one operand of the ANDs at the top of a condition.
//! - A *slot* holds a value or rows that one part of a running statement passes to another.

mod address;
mod change;
mod family;
mod field;
mod from;
mod implication;
mod locks;
pub mod predicates;
mod rules;
mod select;

pub use address::{is_address, names_address, row_address};
pub use change::{
    Action, Arbiters, Change, CommonChange, Conflict, Merge, MergeClause, PolicyChecks, RowCheck,
    no_arbiter,
};
pub use family::{Family, Member};
pub use field::{Field, Typed};
pub use from::{Capture, FromClause, FromItem, JoinTree, MAX_TABLES, Source, TableSource};
pub use implication::is_implied;
pub use locks::{Conditions, LockedTable, Locking, RowLock};
pub use rules::{BoundRule, IndexRule, Rules};
pub use select::{Aggregate, Grouping, GroupingSet, Select, SortKey, Window};
use spanner_syntax::ast::{ExplainOptions, SetOperator};
use spanner_values::Expr;

use crate::catalog::{Relation, SystemTable};

pub struct LogicalPlan {
    pub work: Work<Query>,
    /// The targets of [`Expr::Subquery`]. Each refers only to earlier ones.
    pub subqueries: Vec<Subquery>,
    /// The targets of [`Query::Common`].
    pub common: Vec<CommonQuery>,
}

/// A relation, and the role with whose rights a statement uses it. That of a view is its owner.
#[derive(PartialEq)]
pub struct RelationUse {
    pub relation: u32,
    pub role: u32,
}

/// The relations that a statement uses, and its effects apart from computing rows.
#[derive(Default)]
pub struct Footprint {
    pub relations: Vec<Relation>,
    pub uses: Vec<RelationUse>,
    /// The number of its slots.
    pub slots: usize,
    pub reads_catalog: bool,
    pub has_system_table: bool,
    pub takes_locks: bool,
    /// Whether it changes or locks more than the rows of temporary tables.
    pub is_shared_write: bool,
    /// Whether it may run a function, a procedure or a trigger of a user.
    pub calls_routines: bool,
    pub calls_volatile_routine: bool,
}

/// The job of a statement. `Rows` is a logical or a physical plan of rows.
#[derive(Clone)]
pub enum Work<Rows> {
    Query(Rows),
    CopyOut(Rows, Vec<Field>),
    Change(Box<Change<Rows>>),
    /// The statement needs no plan.
    Direct,
}

/// A source of rows.
#[derive(Clone)]
pub enum Query {
    Select(Box<Select>),
    /// The wide rows of a FROM clause, which a change reads.
    WideRows(FromClause),
    Values(Vec<Vec<Expr>>),
    /// The rows that calls return side by side, and their number if wanted.
    Functions {
        calls: Vec<Expr>,
        is_numbered: bool,
    },
    System(&'static SystemTable),
    Project(Box<Query>, Vec<Expr>),
    /// Computes rows for their effects, and returns none.
    Discard(Box<Query>),
    Set {
        operator: SetOperator,
        is_all: bool,
        pair: Box<[Query; 2]>,
    },
    /// The first query starts a recursion. The second reads each round from the slot.
    Recursive {
        slot: usize,
        is_all: bool,
        pair: Box<[Query; 2]>,
    },
    /// The rows of the last round of a recursion.
    Working(usize),
    /// The common query with this number.
    Common(usize),
    /// The rows that a change in WITH or a trigger puts into this slot.
    Slot(usize),
    /// A whole query, and the changes in its WITH.
    WithChanges(Box<Query>, Vec<CommonChange<Query>>),
    Explain(Box<Work<Query>>, ExplainOptions),
}

/// A query with one plan for all its readers: one of WITH, or a source that no rule changes.
pub struct CommonQuery {
    pub query: Query,
    /// It is set for a query of WITH.
    pub sharing: Option<Sharing>,
    /// Whether it is a query of WITH that a single reader may treat as a subquery.
    pub may_inline: bool,
    /// The number of subqueries before it. It refers only to those, and to earlier common queries.
    pub earlier_subqueries: usize,
}

/// The place where a query of WITH keeps its rows for all readers.
#[derive(Clone)]
pub struct Sharing {
    pub slot: usize,
    /// The slots of enclosing queries and recursions that it reads. It runs again once one is set.
    pub inputs: Vec<usize>,
}

/// A query within an expression.
pub struct Subquery {
    pub kind: SubqueryKind,
    pub select: Select,
    /// The expressions that make its result from its outputs. Without any, the outputs are that.
    pub conversions: Vec<Expr>,
    /// The slots of its first arguments.
    pub slots: Vec<usize>,
    pub is_correlated: bool,
    /// For IN, each output in the type of the comparison, and the slots of the values before IN.
    pub compared: Vec<Expr>,
    pub compared_slots: Vec<usize>,
    /// For IN, the rows whose outputs equal those values. A rewrite rule adds it.
    pub search: Option<FromClause>,
}

#[derive(Clone, Copy, PartialEq)]
pub enum SubqueryKind {
    Scalar,
    /// A record, whose fields several expressions read.
    Row,
    Exists,
    Array,
    /// A sorted array.
    Set,
    /// Whether a row equals the remaining arguments.
    HasRow,
}

impl Query {
    pub fn project(self, exprs: Vec<Expr>) -> Query {
        Query::Project(self.into(), exprs)
    }
}

impl From<Select> for Query {
    fn from(select: Select) -> Query {
        Query::Select(select.into())
    }
}
