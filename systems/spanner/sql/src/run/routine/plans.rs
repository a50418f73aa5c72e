//! Plans the statements inside routines, and keeps each plan while it is valid.

use std::sync::Arc;

use spanner_syntax::ast::program::FragmentId;
use spanner_syntax::ast::{Definition, Statement};
use spanner_values::{Error, Expr, Result, Styles};

use super::activation::Activation;
use crate::bind::{Binder, BoundStatement, Variables};
use crate::catalog::{Declared, Namespace, RowType};
use crate::logical::{Field, Footprint, JoinTree, LogicalPlan, Query, Typed, Work};
use crate::plan::{PhysicalPlan, plan};
use crate::run::SessionState;
use crate::sync::lock;

pub struct NestedPlan {
    pub names: Arc<Namespace>,
    styles: Styles,
    /// The time zone and the time in which its literals were read, if they depend on those.
    literal_context: Option<(String, i64)>,
    /// The types that it expects of the variables that it reads.
    expected: Vec<(usize, Declared)>,
    pub physical: PhysicalPlan,
    pub footprint: Footprint,
    /// Its expression, if it is a query of one value that reads nothing.
    pub value: Option<Expr>,
    /// The type of its rows, if it returns any.
    pub row_type: Option<Arc<RowType>>,
    /// The slots of the frame that hold transition tables, with the numbers of those.
    pub table_slots: Vec<(usize, usize)>,
    /// The names that its query sees, if it is CREATE TABLE AS, which is planned when it runs.
    pub variables: Option<Variables>,
    pub is_lenient: bool,
    pub depth: usize,
    pub has_collated_record: bool,
    pub is_row_by_row: bool,
    pub advances_sequence: bool,
}

impl SessionState {
    /// Returns a current plan of a fragment.
    pub(super) fn fragment_plan(
        &mut self,
        activation: &Activation,
        id: FragmentId,
    ) -> Result<Arc<NestedPlan>> {
        let instance = &activation.instance;
        let kept = lock(&instance.plans[id]).clone();
        if let Some(plan) = kept
            && self.is_current(&plan, activation)
        {
            return Ok(plan);
        }
        let fragment = &instance.program.fragments[id];
        let statement = fragment.statement.as_ref().map_err(Clone::clone)?;
        if !self.current_names().hides_the_same(&fragment.bare_types, &instance.hidden_types) {
            let what = "the name of a built-in type whose meaning changes while its routine runs";
            return Err(Error::unsupported(what).with_hint("Write its schema before it."));
        }
        let plan = self.nested_plan(statement, activation.variables(Some(fragment)))?;
        *lock(&instance.plans[id]) = Some(plan.clone());
        Ok(plan)
    }

    pub(super) fn nested_plan(
        &mut self,
        statement: &Statement,
        mut variables: Variables,
    ) -> Result<Arc<NestedPlan>> {
        let names = self.current_names();
        let environment = &self.environment;
        let spread = variables.spread_rows(statement);
        let mut binder = Binder::new(&names, environment);
        binder.set_variables(variables);
        let BoundStatement { work, fields } =
            binder.statement(spread.as_ref().unwrap_or(statement))?;
        binder.check_reads()?;
        binder.check_result_collations(fields.as_deref().unwrap_or_default())?;
        binder.check_parameters()?;
        let logical = binder.finish(work);
        let value =
            if binder.footprint.reads_catalog { None } else { only_value(statement, &logical) };
        let physical = plan(logical, environment, &self.database.statistics)?;
        let mut variables = binder.variables.take().unwrap_or_default();
        let has_query = matches!(statement, Statement::Define(_, it)
            if matches!(**it, Definition::CreateTableAs { .. } | Definition::CreateTableFrom(_)));
        if has_query {
            variables.used.extend(0..variables.types.len());
        }
        let column = |it: Field| {
            let Typed { ty, modifier, declared, .. } = it.value;
            let domain = names.catalog.domain_oid(declared);
            let row_type = if domain.is_none() { declared } else { None };
            let collation = it.collation.implicit();
            (it.name, Declared { modifier, domain, row_type, collation, ..Declared::of(ty) })
        };
        let context = (environment.zone.name.clone(), environment.transaction_start);
        Ok(Arc::new(NestedPlan {
            names: names.clone(),
            styles: environment.styles,
            literal_context: (binder.is_transient || physical.depends_on_styles).then_some(context),
            expected: variables.used.iter().map(|it| (*it, variables.types[*it].clone())).collect(),
            physical,
            value,
            row_type: fields.map(|it| RowType::new(it.into_iter().map(column))),
            table_slots: variables.table_slots.clone(),
            variables: has_query.then_some(variables),
            is_lenient: binder.is_lenient,
            depth: binder.plan_depth(),
            is_row_by_row: binder.is_row_by_row(),
            advances_sequence: binder.sequence_calls.advances(),
            has_collated_record: binder.has_collated_record,
            footprint: binder.footprint,
        }))
    }

    fn is_current(&mut self, plan: &NestedPlan, activation: &Activation) -> bool {
        let names = self.current_names();
        let own = &self.environment;
        let has_context =
            |it: &(String, i64)| it.0 == own.zone.name && it.1 == own.transaction_start;
        Arc::ptr_eq(&plan.names.catalog, &names.catalog)
            && plan.names.scope == names.scope
            && plan.styles == own.styles
            && plan.literal_context.as_ref().is_none_or(has_context)
            && plan.expected.iter().all(|(slot, ty)| activation.types[*slot] == *ty)
            && plan.physical.basis.confirm()
    }
}

/// Returns the expression of a query, if that alone gives its result.
fn only_value(statement: &Statement, plan: &LogicalPlan) -> Option<Expr> {
    let (Statement::Query(_), Work::Query(Query::Select(select))) = (statement, &plan.work) else {
        return None;
    };
    let [only] = &select.outputs[..] else { return None };
    let JoinTree { items, predicates } = &select.from.tree;
    let reads_nothing = items.is_empty() && plan.subqueries.is_empty() && plan.common.is_empty();
    (reads_nothing && predicates.is_empty() && select.is_plain()).then(|| only.clone())
}
