//! Hands bound queries to the planner.

use spanner_values::{Result, Styles};

use super::Binder;
use crate::plan::{Plan, Planner, Query, Tree};

impl Binder<'_> {
    pub fn plan(&mut self, query: Query) -> Result<Plan> {
        Ok(self.with_planner(|planner| planner.query(query))?.0)
    }

    /// Plans the wide rows of the current query's FROM clause.
    pub(super) fn plan_rows(&mut self, from: Tree) -> Result<Plan> {
        let used = self.level().used.clone();
        self.with_planner(|planner| planner.rows(from, &used))
    }

    pub(super) fn with_planner<T>(&mut self, work: impl FnOnce(&mut Planner) -> T) -> T {
        let has_default_styles = self.environment.styles == Styles::default();
        let mut planner = Planner::new(&mut self.subqueries, &mut self.basis, has_default_styles);
        let result = work(&mut planner);
        // Sessions with other styles must not share the plan.
        self.is_transient |= planner.depends_on_styles;
        result
    }
}
