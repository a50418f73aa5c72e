//! Hands bound queries to the planner.

use spanner_values::Result;

use super::Binder;
use crate::plan::{Plan, Query, Tree};

impl Binder<'_> {
    pub fn plan(&mut self, query: Query) -> Result<Plan> {
        query.into_plan()
    }

    /// Plans the wide rows of the current query's FROM clause.
    pub(super) fn plan_rows(&mut self, from: Tree) -> Result<Plan> {
        Query::plan_rows(from, &self.level().used)
    }
}
