//! Plans. There are no statistics: rules choose the indexes and the order of joins.

mod access;
mod explain;
mod joins;
mod locks;

use std::ops::Range;
use std::sync::Arc;

pub use access::{Bound, Scan};
pub use explain::Explanation;
pub use locks::{Conditions, LockedTable, Locking, RowLock};
use spanner_syntax::ast::{self, JoinKind, SetOperator};
use spanner_values::{AggregateKind, Expr, Function, Result, Type, Volatility};

use crate::bind::IndexRule;
use crate::catalog::Table;
use crate::system::SystemTable;

pub enum Plan {
    Values(Vec<Vec<Expr>>),
    Scan(Scan),
    System(&'static SystemTable),
    /// Moves each row to its columns of a wide row with this width.
    Widen(Arc<Plan>, usize, usize),
    Filter(Arc<Plan>, Expr),
    Project(Arc<Plan>, Vec<Expr>),
    Join(Box<Join>),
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
}

pub struct Join {
    pub kind: JoinKind,
    pub pair: [Arc<Plan>; 2],
    pub method: Method,
    /// The columns that come from the right side.
    pub columns: Vec<Range<usize>>,
    pub condition: Option<Expr>,
}

pub enum Method {
    /// Keeps the right side in a hash table by its keys. Without keys, it is a nested loop.
    Hash([Vec<Expr>; 2]),
    /// Reads an index of the right side for a batch of left rows in one call.
    Lookup,
    /// Runs the right side for each left row, with these slots.
    Lateral(Vec<(usize, Expr)>),
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub struct SortKey {
    pub column: usize,
    pub is_descending: bool,
    pub has_nulls_first: bool,
}

#[derive(PartialEq)]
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
#[derive(PartialEq)]
pub struct Window {
    pub function: &'static Function,
    pub result: Type,
    /// Its `count` arguments, its FILTER, and then its keys.
    pub inputs: Vec<Expr>,
    pub count: usize,
    /// The keys of PARTITION BY, and then those of ORDER BY.
    pub keys: Vec<SortKey>,
    pub partition_keys: usize,
    pub end: ast::FrameEnd,
}

pub struct Grouping {
    pub keys: Vec<Expr>,
    pub aggregates: Vec<Aggregate>,
    pub having: Option<Expr>,
}

pub struct Subquery {
    pub kind: SubqueryKind,
    pub plan: Arc<Plan>,
    /// The slots of its first arguments.
    pub slots: Vec<usize>,
    pub is_correlated: bool,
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

/// A FROM clause with its conditions.
pub enum Tree {
    Leaf { source: Source, columns: Range<usize>, captures: Vec<(usize, Expr)> },
    Inner(Vec<Tree>, Vec<Expr>),
    Outer { is_full: bool, pair: Box<[Tree; 2]>, terms: Vec<Expr> },
}

pub enum Source {
    Table { table: Arc<Table>, indexes: Vec<IndexRule>, lock: Option<RowLock> },
    Query(Box<Query>),
    Plan(Arc<Plan>),
}

/// A SELECT whose expressions are bound.
pub struct Query {
    pub from: Tree,
    /// For each column of the wide row, whether an expression reads it.
    pub used: Vec<bool>,
    pub grouping: Option<Grouping>,
    pub windows: Vec<Window>,
    pub sets: Vec<Expr>,
    /// The first `shown` are the result, and the rest are keys.
    pub outputs: Vec<Expr>,
    pub shown: usize,
    pub distinct: Option<Vec<usize>>,
    pub order: Vec<SortKey>,
    pub limit: Option<Expr>,
    pub offset: Option<Expr>,
}

impl Query {
    pub fn plan_rows(from: Tree, used: &[bool]) -> Result<Plan> {
        let locking = Locking::of(&from, used);
        let plan = joins::plan(from, Vec::new(), used, &[])?.plan;
        Ok(match locking {
            Some(locking) => Plan::Lock(plan.into(), locking.into()),
            None => plan,
        })
    }

    pub fn into_plan(self) -> Result<Plan> {
        let Query { from, used, grouping, windows, sets, outputs, shown, distinct, .. } = self;
        let Query { mut order, limit, offset, .. } = self;
        let null = || Expr::Constant(Default::default(), Type::Int8);
        let wanted: Vec<_> = match &grouping {
            Some(grouping) => grouping.extreme().into_iter().collect(),
            None if sets.is_empty() && windows.is_empty() => {
                order.iter().map(|key| (outputs[key.column].clone(), *key)).collect()
            }
            None => Vec::new(),
        };
        let locking = Locking::of(&from, &used);
        let joins::Planned { mut plan, is_ordered, .. } =
            joins::plan(from, Vec::new(), &used, &wanted)?;
        if is_ordered && grouping.is_none() {
            order.clear();
        }
        if let Some(grouping) = grouping {
            if let (true, [(expr, _)]) = (is_ordered, &wanted[..]) {
                let present =
                    plan.filter(vec![Expr::Not(Expr::IsNull(expr.clone().into()).into())]);
                plan = Plan::Limit(present.into(), [Expr::Constant(1.into(), Type::Int8), null()]);
            }
            let having = Vec::from_iter(grouping.having.clone());
            plan = Plan::Group(plan.into(), grouping, used.len()).filter(having);
        }
        plan = windows.into_iter().fold(plan, |plan, window| Plan::Window(plan.into(), window));
        if !sets.is_empty() {
            plan = Plan::Expand { input: plan.into(), calls: sets, is_numbered: false };
        }
        let is_limited = limit.is_some() || offset.is_some();
        let is_steady =
            limit.iter().chain(&offset).all(|it| it.volatility() != Volatility::Volatile);
        let counts = [limit.unwrap_or_else(null), offset.unwrap_or_else(null)];
        let is_top = is_limited && is_steady && distinct.is_none();
        let kept = if is_top { counts.to_vec() } else { Vec::new() };
        plan = match locking {
            Some(locking) => locking.plan((plan, used.len()), (outputs, shown), order, kept),
            None => plan.finish((outputs, shown), order, kept, distinct),
        };
        Ok(if is_limited { Plan::Limit(plan.into(), counts) } else { plan })
    }

    /// Drops the work for outputs that the enclosing query does not read.
    fn prune(&mut self, is_read: &[bool]) {
        for (index, output) in self.outputs.iter_mut().enumerate().take(self.shown) {
            let is_key = self.distinct.is_some() || self.order.iter().any(|it| it.column == index);
            if !is_read[index] && !is_key && output.volatility() != Volatility::Volatile {
                *output = Expr::Constant(Default::default(), Type::Unknown);
            }
        }
    }

    /// Moves a condition on the outputs, which begin at `offset`, into WHERE if that is the same.
    fn absorb(&mut self, term: &Expr, offset: usize) -> bool {
        let is_plain = self.grouping.is_none() && self.sets.is_empty() && self.distinct.is_none();
        let is_bare =
            |column: &usize| matches!(self.outputs.get(column - offset), Some(Expr::Column(_)));
        let fits = is_plain
            && self.windows.is_empty()
            && self.limit.is_none()
            && self.offset.is_none()
            && term.columns().iter().all(is_bare);
        let (Tree::Inner(_, terms), true) = (&mut self.from, fits) else { return false };
        let mut term = term.clone();
        term.substitute(&|column| self.outputs[column - offset].clone());
        terms.push(term);
        true
    }
}

/// Moves the volatile outputs that are no keys to the projection after the sort, so that `nextval`
/// counts the returned rows in their order. Returns whether there are any.
fn postpone(outputs: &mut Vec<Expr>, last: &mut [Expr], order: &[SortKey]) -> bool {
    let mut has_any = false;
    for (index, late) in last.iter_mut().enumerate() {
        if outputs[index].volatility() == Volatility::Volatile
            && order.iter().all(|it| it.column != index)
        {
            *late = std::mem::replace(
                &mut outputs[index],
                Expr::Constant(Default::default(), Type::Unknown),
            );
            let (mut columns, first) = (late.columns(), outputs.len());
            columns.sort_unstable();
            late.substitute(&|column| {
                Expr::Column(first + columns.partition_point(|it| *it < column))
            });
            outputs.extend(columns.into_iter().map(Expr::Column));
            has_any = true;
        }
    }
    has_any
}

impl Grouping {
    /// If it is a single `min` or `max`, returns the order in which the first row decides it.
    fn extreme(&self) -> Option<(Expr, SortKey)> {
        let ([], [only]) = (&self.keys[..], &self.aggregates[..]) else { return None };
        let is_descending = only.kind == AggregateKind::Greatest;
        let key = SortKey { column: 0, is_descending, has_nulls_first: is_descending };
        let is_extreme = is_descending || only.kind == AggregateKind::Least;
        (is_extreme && only.filter.is_none()).then(|| (only.inputs[0].clone(), key))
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

    /// Computes outputs, of which the first `shown` stay, sorts by them, and drops duplicates.
    fn finish(
        self,
        (mut outputs, shown): (Vec<Expr>, usize),
        order: Vec<SortKey>,
        kept: Vec<Expr>,
        distinct: Option<Vec<usize>>,
    ) -> Plan {
        let is_sorted = order.is_empty();
        outputs.truncate(if is_sorted && distinct.is_none() { shown } else { usize::MAX });
        let mut last = Vec::from_iter((0..shown).map(Expr::Column));
        let is_postponed =
            !is_sorted && distinct.is_none() && postpone(&mut outputs, &mut last, &order);
        let needs_last = outputs.len() > shown || is_postponed;
        let mut plan = Plan::Project(self.into(), outputs);
        if !is_sorted {
            plan = Plan::Sort(plan.into(), order, kept);
        }
        if distinct.is_some() {
            plan = Plan::Distinct(plan.into(), distinct);
        }
        if needs_last { Plan::Project(plan.into(), last) } else { plan }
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
            | Plan::Shared(_, input) => std::slice::from_ref(input),
        }
    }
}

impl SortKey {
    pub fn new(column: usize, order: &ast::Order) -> SortKey {
        SortKey {
            column,
            is_descending: order.is_descending,
            has_nulls_first: order.has_nulls_first,
        }
    }
}
