//! Plans, and the stages that make them.
//!
//! | stage | file |
//! |---|---|
//! | a FROM clause becomes a list of items and simple terms | `rewrite.rs` |
//! | each table gets a path through an index | `access.rs` |
//! | the items get an order by cost | `order.rs`, `estimate.rs` |
//! | each join gets a method | `joins.rs` |
//! | subqueries become semi-joins and probes | `subqueries.rs`, `dependence.rs` |
//! | groups, windows, sorts and limits follow | `query.rs` |
//!
//! An estimate can be far off, so no plan relies on one for more than a constant factor: a repeated
//! read uses an index if there is one, and changes to a hash table once that has become cheaper.
//!
//! An index with a cast that depends on `DateStyle` or another style serves only sessions with the
//! default styles. Statements that differ only in their literals share a plan, unless a table has a
//! partial index or an expression index.
//!
//! Inner and left joins are ordered by cost. An expensive join of up to ten tables gets a wider
//! search, which also uses `a = c` where the query has `a = b AND b = c`. With up to 4,000 left
//! rows and an integer key, the replicas of a hash join drop the right rows that have no partner.

mod access;
mod dependence;
mod estimate;
mod explain;
mod implication;
mod items;
mod joins;
mod locks;
mod markup;
mod order;
mod query;
mod rewrite;
mod subqueries;
mod tree;

use std::sync::Arc;

pub use access::{Bound, KeyValue, Partitions, Path, Scan};
pub use estimate::Estimate;
pub use explain::{Explanation, Profile, Subject};
pub use implication::is_implied;
pub use locks::{Conditions, LockedTable, Locking, RowLock};
pub use order::MAX_NARROWING_ROWS;
pub use rewrite::conjuncts;
use spanner_syntax::ast::{self, ExplainOptions, JoinKind, SetOperator};
use spanner_values::{AggregateKind, Expr, Function, Type};
pub use tree::{Query, Source, Tree};

use crate::bind::CommonChange;
use crate::statistics::PlanBasis;
use crate::system::SystemTable;

/// The facts that planning needs besides a query.
pub struct Planner<'a> {
    subqueries: &'a mut Vec<Subquery>,
    basis: &'a mut PlanBasis,
    has_default_styles: bool,
    /// Whether a session with other styles could need another plan.
    pub depends_on_styles: bool,
}

pub enum Plan {
    Values(Vec<Vec<Expr>>),
    Scan(Scan),
    System(&'static SystemTable),
    /// Moves each row to its columns of a wide row with this width.
    Widen(Arc<Plan>, usize, usize),
    Filter(Arc<Plan>, Expr),
    Project(Arc<Plan>, Vec<Expr>),
    Join(Box<Join>),
    Semi(Arc<Plan>, Box<SemiJoin>),
    /// A read that is repeated for other values of an enclosing query. It runs its input, until the
    /// hash table can answer instead.
    Probe(Arc<Plan>, Box<HashSide>),
    /// Groups rows of this width.
    Group(Arc<Plan>, Grouping, usize),
    /// Appends the result of a call with OVER.
    Window(Arc<Plan>, Window),
    /// Appends the rows that calls return, and their number if wanted.
    Expand {
        input: Arc<Plan>,
        calls: Vec<Expr>,
        is_numbered: bool,
    },
    /// Sorts. With the expressions of LIMIT and OFFSET, it keeps only their sum of rows.
    Sort(Arc<Plan>, Vec<SortKey>, Vec<Expr>),
    /// Keeps the first row for each value of these columns, or of all.
    Distinct(Arc<Plan>, Option<Vec<usize>>),
    /// Locks rows that were read without locks, and drops those that no longer qualify.
    Lock(Arc<Plan>, Box<Locking>),
    /// LIMIT and OFFSET.
    Limit(Arc<Plan>, [Expr; 2]),
    /// Like `Limit`, but the peers of the last row by these keys follow it.
    Ties(Arc<Plan>, Vec<SortKey>, [Expr; 2]),
    Set(SetOperator, bool, [Arc<Plan>; 2]),
    /// A query of WITH, which runs once for all its readers.
    Shared(usize, Arc<Plan>),
    Recursive {
        slot: usize,
        is_all: bool,
        pair: [Arc<Plan>; 2],
    },
    /// The rows of the last round of a recursion.
    Working(usize),
    /// A whole query, and the changes in its WITH.
    WithChanges(Arc<Plan>, Vec<CommonChange>),
    /// Runs a statement, and returns the text of EXPLAIN ANALYZE.
    Analysis(Subject, ExplainOptions),
}

pub struct Join {
    pub kind: JoinKind,
    pub pair: [Arc<Plan>; 2],
    pub method: Method,
    /// The columns of the right side that an expression reads.
    pub columns: Vec<usize>,
    pub condition: Option<Expr>,
}

pub enum Method {
    /// Keeps the right side in a hash table. Without keys, it is a nested loop.
    Hash {
        side: HashSide,
        /// Whether the table also serves later runs of the join.
        is_kept: bool,
        /// Whether few left rows are expected, so that the replicas can drop the right rows
        /// without one of their first keys.
        is_narrowed: bool,
    },
    /// Reads an index of the right side for a batch of left rows in one call, until the hash table
    /// can answer instead.
    Lookup(Option<HashSide>),
    /// Runs the right side for each left row, with these slots.
    Lateral(Vec<(usize, Expr)>),
}

/// Wide rows that are found in a hash table.
pub struct HashSide {
    /// Returns all rows that the table must hold.
    pub plan: Arc<Plan>,
    pub estimate: Estimate,
    /// The key of such a row.
    pub keys: Vec<Expr>,
    /// The key that is wanted.
    pub values: Vec<Expr>,
    /// The terms that a row with that key must still pass.
    pub terms: Vec<Expr>,
    /// The columns that the table holds, and the width of a whole row.
    pub columns: Vec<usize>,
    pub width: usize,
    /// Whether an index finds the rows of one key while there is no table.
    pub is_indexed: bool,
}

/// Keeps the rows for which a subquery has a row, or those for which it has none.
pub struct SemiJoin {
    pub is_anti: bool,
    /// The condition that it stands for, and the number of the subquery there.
    pub term: Expr,
    pub subquery: usize,
    pub plan: Arc<Plan>,
    /// The slots of the plan, and their values.
    pub slots: Vec<usize>,
    pub arguments: Vec<Expr>,
    /// The LIMIT and OFFSET that the plan lacks, if the subquery has them.
    pub counts: Vec<Expr>,
    /// The number of last arguments that stand before NOT IN. If one is NULL, the term decides.
    pub nullable: usize,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub struct SortKey {
    pub column: usize,
    pub is_descending: bool,
    pub has_nulls_first: bool,
}

#[derive(Clone, PartialEq)]
pub struct Aggregate {
    pub name: &'static str,
    pub kind: AggregateKind,
    pub result: Type,
    /// Its `count` arguments, and then the keys of its ORDER BY.
    pub inputs: Vec<Expr>,
    pub count: usize,
    pub order: Vec<SortKey>,
    pub is_distinct: bool,
    pub filter: Option<Expr>,
}

/// A call with OVER.
#[derive(Clone, PartialEq)]
pub struct Window {
    pub function: &'static Function,
    pub result: Type,
    /// Its `count` arguments, its FILTER, and then its keys.
    pub inputs: Vec<Expr>,
    pub count: usize,
    /// The keys of PARTITION BY, and then those of ORDER BY.
    pub keys: Vec<SortKey>,
    pub partition_keys: usize,
    pub frame: ast::Frame<Expr>,
    /// For a RANGE over timestamps, the sum and the difference of a row's two columns.
    pub shifts: Option<[Expr; 2]>,
}

/// A grouped row is the first row of its group, the aggregates, the keys, and the set's masks.
#[derive(Clone)]
pub struct Grouping {
    pub keys: Vec<Expr>,
    /// A plain GROUP BY has one set with all keys.
    pub sets: Vec<GroupingSet>,
    pub aggregates: Vec<Aggregate>,
    pub having: Option<Expr>,
}

#[derive(Clone)]
pub struct GroupingSet {
    /// For each key, whether the set has it.
    pub has_key: Vec<bool>,
    /// The result of each call of `grouping`.
    pub masks: Vec<i64>,
}

pub struct Subquery {
    pub kind: SubqueryKind,
    pub plan: Arc<Plan>,
    pub estimate: Estimate,
    /// The slots of its first arguments.
    pub slots: Vec<usize>,
    pub is_correlated: bool,
    /// Whether the same arguments give the same result throughout a statement.
    pub is_pure: bool,
    pub search: Option<Search>,
}

/// A subquery of IN, with the condition that its outputs equal the values in some slots.
pub struct Search {
    pub plan: Arc<Plan>,
    pub estimate: Estimate,
    pub slots: Vec<usize>,
    /// Whether an output of the subquery can be NULL.
    pub is_nullable: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub enum SubqueryKind {
    Scalar,
    Exists,
    Array,
    /// A sorted array.
    Set,
    /// Whether a row equals the remaining arguments.
    HasRow,
}

impl<'a> Planner<'a> {
    pub fn new(
        subqueries: &'a mut Vec<Subquery>,
        basis: &'a mut PlanBasis,
        has_default_styles: bool,
    ) -> Self {
        Planner { subqueries, basis, has_default_styles, depends_on_styles: false }
    }
}

impl HashSide {
    /// Returns whether each read that it replaces scans a table, without an index for the key.
    pub fn is_whole_scan(&self) -> bool {
        !self.is_indexed && matches!(*self.plan, Plan::Scan(_))
    }
}

impl Plan {
    pub fn project(self, exprs: Vec<Expr>) -> Plan {
        let is_identity = exprs.iter().enumerate().all(|(index, it)| *it == Expr::Column(index));
        if is_identity { self } else { Plan::Project(self.into(), exprs) }
    }

    pub fn set(operator: SetOperator, is_all: bool, pair: [Plan; 2]) -> Plan {
        let plan = Plan::Set(operator, is_all, pair.map(Arc::new));
        if is_all { plan } else { Plan::Distinct(plan.into(), None) }
    }

    fn filter(self, terms: Vec<Expr>) -> Plan {
        match Expr::all_of(terms) {
            Some(condition) => Plan::Filter(self.into(), condition),
            None => self,
        }
    }

    pub fn inputs(&self) -> &[Arc<Plan>] {
        match self {
            Plan::Values(_) | Plan::Scan(_) | Plan::System(_) | Plan::Working(_) => &[],
            Plan::Analysis(..) => &[],
            Plan::Join(join) => &join.pair,
            Plan::Set(_, _, pair) | Plan::Recursive { pair, .. } => pair,
            Plan::Widen(input, ..)
            | Plan::Filter(input, _)
            | Plan::Project(input, _)
            | Plan::Group(input, ..)
            | Plan::Window(input, _)
            | Plan::Expand { input, .. }
            | Plan::Sort(input, ..)
            | Plan::Distinct(input, _)
            | Plan::Lock(input, _)
            | Plan::Limit(input, _)
            | Plan::Ties(input, ..)
            | Plan::Semi(input, _)
            | Plan::WithChanges(input, _)
            | Plan::Probe(input, _)
            | Plan::Shared(_, input) => std::slice::from_ref(input),
        }
    }
}

impl Aggregate {
    /// Returns whether it needs all its inputs before it can add the first.
    #[inline]
    pub fn sorts_inputs(&self) -> bool {
        self.is_distinct || !self.order.is_empty()
    }
}

impl SortKey {
    /// Returns the key that has the order of a column's values.
    pub fn ascending(column: usize) -> SortKey {
        SortKey { column, is_descending: false, has_nulls_first: false }
    }

    pub fn new(column: usize, order: &ast::Order) -> SortKey {
        SortKey {
            column,
            is_descending: order.is_descending,
            has_nulls_first: order.has_nulls_first,
        }
    }
}
