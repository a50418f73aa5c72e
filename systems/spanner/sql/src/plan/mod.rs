//! The planner: it rewrites a logical plan, and chooses the cheapest physical plan for it.
//!
//! - A *path* is the way in which a table is read: through which index, and between which keys.
//! - A *predicate* is one operand of the ANDs at the top of a condition.
//! - The *selectivity* of a predicate is the fraction of rows that pass it.
//! - A *cost* is counted in rows of a plain scan.
//!
//! | step | file |
//! |---|---|
//! | each table gets a path | `access.rs`, `system.rs` |
//! | the items of a FROM clause get an order by cost | `order.rs`, `estimate.rs` |
//! | under a LIMIT, an index may give the first keys of an order | `presort.rs`, `prefix.rs` |
//! | each join gets a method | `joins.rs` |
//! | subqueries become semi-joins and probes | `subqueries.rs`, `dependence.rs` |
//! | the whole join of a subquery becomes one probe | `joined_probe.rs` |
//! | groups, windows, sorts and limits follow | `select.rs` |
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
mod inverted;
mod items;
mod joined_probe;
mod joins;
mod markup;
mod order;
mod physical;
mod prefix;
mod presort;
mod select;
mod subqueries;
mod system;

use std::sync::Arc;

use spanner_values::{Environment, Expr, Result, Type};

use crate::logical::{self, FromClause, LogicalPlan, Query, Sharing};
use crate::rewrite;
use crate::statistics::{PlanBasis, Statistics};

pub use access::{Bound, KeyValue, Partitions, Path, Scan};
pub use explain::{Explanation, Profile};
pub use inverted::InvertedScan;
pub use order::{HASH_COST, MAX_NARROWING_ROWS};
pub use physical::*;
use subqueries::Subqueries;
pub use system::SystemScan;

struct Planner<'a> {
    environment: &'a Environment,
    subqueries: Subqueries,
    /// The plans of the common queries so far.
    common: Vec<Arc<Plan>>,
    basis: PlanBasis,
    depends_on_styles: bool,
}

pub fn plan(
    mut logical: LogicalPlan,
    environment: &Environment,
    statistics: &Statistics,
) -> Result<PhysicalPlan> {
    rewrite::statement(&mut logical);
    let mut planner = Planner::new(environment, statistics);
    planner.plan_parts(logical.subqueries, logical.common)?;
    let work = planner.work(logical.work)?;
    let Planner { subqueries, basis, depends_on_styles, .. } = planner;
    basis.confirm();
    Ok(PhysicalPlan { work, subqueries: subqueries.into_all(), basis, depends_on_styles })
}

/// Plans a FROM clause that has no subquery, without statistics.
pub fn plan_rows(mut from: FromClause, environment: &Environment) -> Result<Arc<Plan>> {
    rewrite::from_clause(&mut from);
    Planner::new(environment, &Statistics::default()).query(Query::WideRows(from))
}

impl<'a> Planner<'a> {
    fn new(environment: &'a Environment, statistics: &Statistics) -> Self {
        Planner {
            environment,
            subqueries: Subqueries::default(),
            common: Vec::new(),
            basis: PlanBasis::new(statistics),
            depends_on_styles: false,
        }
    }

    fn work(&mut self, work: logical::Work<Query>) -> Result<Work> {
        Ok(match work {
            logical::Work::Query(rows) => Work::Query(self.query(rows)?),
            logical::Work::CopyOut(rows, fields) => Work::CopyOut(self.query(rows)?, fields),
            logical::Work::Change(change) => Work::Change(self.change(*change)?.into()),
            logical::Work::Direct => Work::Direct,
        })
    }

    /// Also returns the estimates of a query, as the first line of EXPLAIN ends with them.
    fn work_with_costs(&mut self, work: logical::Work<Query>) -> Result<(Work, Option<String>)> {
        let logical::Work::Query(Query::Select(select)) = work else {
            return Ok((self.work(work)?, None));
        };
        let columns = select.shown;
        let (plan, estimate) = self.select(*select)?;
        Ok((Work::Query(plan.into()), Some(estimate.describe(columns))))
    }

    fn change(&mut self, change: logical::Change<Query>) -> Result<Change> {
        Ok(Change {
            source: self.query(change.source)?,
            with: self.changes(change.with)?,
            rules: change.rules,
            family: change.family,
            action: change.action,
            returning: change.returning,
            row_checks: change.row_checks,
            has_late_currval: change.has_late_currval,
        })
    }

    fn changes(&mut self, with: Vec<logical::CommonChange<Query>>) -> Result<Vec<CommonChange>> {
        let plan = |logical::CommonChange { slot, change, is_read }| {
            Ok(CommonChange { slot, change: self.change(change)?, is_read })
        };
        with.into_iter().map(plan).collect()
    }

    fn query(&mut self, query: Query) -> Result<Arc<Plan>> {
        Ok(Arc::new(match query {
            Query::Select(select) => self.select(*select)?.0,
            Query::WideRows(from) => self.rows(from)?,
            Query::Values(rows) => Plan::Values(rows),
            Query::Functions { calls, is_numbered } => {
                Plan::Expand { input: Plan::Values(vec![Vec::new()]).into(), calls, is_numbered }
            }
            Query::System(table) => Plan::System(SystemScan { table, keys: Vec::new() }),
            Query::Project(input, exprs) => return Ok(Plan::project(self.query(*input)?, exprs)),
            Query::Discard(input) => {
                Plan::Filter(self.query(*input)?, Expr::Constant(false.into(), Type::Bool))
            }
            Query::Set { operator, is_all, pair } => {
                let plan = Plan::Set(operator, is_all, self.pair(*pair)?);
                if is_all { plan } else { Plan::Distinct(plan.into(), None) }
            }
            Query::Recursive { slot, is_all, pair } => {
                Plan::Recursive { slot, is_all, pair: self.pair(*pair)? }
            }
            Query::Working(slot) => Plan::Working(slot),
            Query::Common(number) => return Ok(self.common[number].clone()),
            Query::Slot(slot) => {
                Plan::Shared(Sharing { slot, inputs: Vec::new() }, Plan::Values(Vec::new()).into())
            }
            Query::WithChanges(rows, with) => {
                Plan::WithChanges(self.query(*rows)?, self.changes(with)?)
            }
            Query::Explain(subject, options) if options.analyzes => {
                Plan::Analysis(self.work(*subject)?, options)
            }
            Query::Explain(subject, options) => {
                let (subject, costs) = self.work_with_costs(*subject)?;
                let explanation = Explanation::new(self.environment, options, None);
                let ty = if options.is_json { Type::Json } else { Type::Text };
                let mut lines = explanation.lines(&subject, self.subqueries.iter().collect());
                if !options.omits_costs && !options.is_json && options.markup.is_none() {
                    lines[0].extend(costs);
                }
                let lines = lines.into_iter();
                Plan::Values(lines.map(|line| vec![Expr::Constant(line.into(), ty)]).collect())
            }
        }))
    }

    fn pair(&mut self, [left, right]: [Query; 2]) -> Result<[Arc<Plan>; 2]> {
        Ok([self.query(left)?, self.query(right)?])
    }
}
