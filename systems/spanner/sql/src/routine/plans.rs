//! Plans the statements inside routines, and keeps each plan while it is valid.

use std::sync::Arc;

use spanner_syntax::ast::program::FragmentId;
use spanner_syntax::ast::{Body, Definition, Statement};
use spanner_values::{Error, Expr, Result, Styles};

use super::activation::Activation;
use crate::bind::{Binder, Field, Typed, Variables, Work, plan};
use crate::catalog::{Declared, Namespace, Relation, RowType};
use crate::database::lock;
use crate::plan::Subquery;
use crate::run::Context;
use crate::statistics::PlanBasis;

pub struct NestedPlan {
    pub names: Arc<Namespace>,
    styles: Styles,
    /// The time zone and the time in which its literals were read, if they depend on those.
    literal_context: Option<(String, i64)>,
    basis: PlanBasis,
    /// The types that it expects of the variables that it reads.
    expected: Vec<(usize, Declared)>,
    pub work: Work,
    /// Its expression, if it is a query of one value that reads nothing.
    pub value: Option<Expr>,
    /// The type of its rows, if it returns any.
    pub row_type: Option<Arc<RowType>>,
    pub relations: Vec<Relation>,
    pub subqueries: Arc<[Subquery]>,
    pub slots: usize,
    /// The slots of the frame that hold transition tables, with the numbers of those.
    pub table_slots: Vec<(usize, usize)>,
    /// The names that its query sees, if it is CREATE TABLE AS, which is planned when it runs.
    pub variables: Option<Variables>,
    pub depth: usize,
    pub reads_catalog: bool,
    pub has_system_table: bool,
    pub has_collated_record: bool,
    pub takes_locks: bool,
    pub is_row_by_row: bool,
    pub advances_sequence: bool,
    pub calls_routines: bool,
    pub calls_volatile_routine: bool,
}

impl Context {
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
        binder.basis = PlanBasis::new(&self.transaction.database.statistics);
        binder.set_variables(variables);
        let (work, fields, value) = bind(&mut binder, spread.as_ref().unwrap_or(statement))?;
        binder.check_reads()?;
        binder.check_result_collations(fields.as_deref().unwrap_or_default())?;
        binder.check_parameters()?;
        binder.basis.confirm();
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
            literal_context: binder.is_transient.then_some(context),
            expected: variables.used.iter().map(|it| (*it, variables.types[*it].clone())).collect(),
            work,
            value,
            row_type: fields.map(|it| RowType::new(it.into_iter().map(column))),
            table_slots: variables.table_slots.clone(),
            variables: has_query.then_some(variables),
            depth: binder.plan_depth(),
            is_row_by_row: binder.is_row_by_row(),
            advances_sequence: binder.sequence_calls.advances(),
            slots: binder.slots,
            reads_catalog: binder.reads_catalog,
            has_system_table: binder.has_system_table,
            has_collated_record: binder.has_collated_record,
            takes_locks: binder.takes_locks,
            calls_routines: binder.calls_routines,
            calls_volatile_routine: binder.calls_volatile_routine,
            basis: binder.basis,
            relations: binder.relations,
            subqueries: binder.subqueries.into(),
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
            && plan.basis.confirm()
    }
}

/// Returns the work of a statement, its fields, and its value if an expression alone gives that.
fn bind(
    binder: &mut Binder,
    statement: &Statement,
) -> Result<(Work, Option<Vec<Field>>, Option<Expr>)> {
    if let Statement::Query(query) = statement
        && let Body::Select(select) = &query.body
        && select.from.is_empty()
        && select.filter.is_none()
        && query.with.is_empty()
        && query.limit.is_none()
        && query.offset.is_none()
    {
        let bound = binder.settled_query(query)?;
        let query = &bound.query;
        let is_plain =
            query.grouping.is_none() && query.windows.is_empty() && query.sets.is_empty();
        let reads_nothing = binder.subqueries.is_empty() && !binder.reads_catalog;
        let value = match &query.outputs[..] {
            [only] if is_plain && reads_nothing => Some(only.clone()),
            _ => None,
        };
        return Ok((Work::Query(binder.plan(bound.query)?.into()), Some(bound.fields), value));
    }
    plan(binder, statement).map(|(work, fields)| (work, fields, None))
}
