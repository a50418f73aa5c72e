//! What a statement does once it is planned.

use std::sync::Arc;

use spanner_syntax::ast::Statement;
use spanner_values::{Expr, Result, Type};

use crate::bind::{Binder, Change, Field, Typed};
use crate::plan::{Explanation, Plan};

pub enum Work {
    Query(Arc<Plan>),
    CopyOut(Arc<Plan>, Vec<Field>),
    Change(Box<Change>),
    /// The statement needs no plan.
    Direct,
}

pub fn plan(binder: &mut Binder, statement: &Statement) -> Result<(Work, Option<Vec<Field>>)> {
    Ok(match statement {
        Statement::Query(query) | Statement::CopyOut(query, _) => {
            let bound = binder.settled_query(query)?;
            let (plan, fields) = (binder.plan(bound.query)?.into(), bound.fields);
            match statement {
                Statement::Query(_) => (Work::Query(plan), Some(fields)),
                _ => (Work::CopyOut(plan, fields), None),
            }
        }
        Statement::Change(change) => {
            let (change, fields) = binder.change(change)?;
            (Work::Change(change.into()), Some(fields).filter(|it| !it.is_empty()))
        }
        Statement::Explain(inner) => {
            let mut explanation =
                Explanation { environment: binder.environment, lines: Vec::new() };
            match plan(binder, inner)?.0 {
                Work::Query(plan) => explanation.add(&plan, 0),
                Work::Change(change) => {
                    explanation.node(
                        &format!("{} on {}", change.action.name(), change.rules.table.name),
                        0,
                    );
                    explanation.add(&change.source, 1);
                }
                _ => {}
            }
            for (index, subquery) in binder.subqueries.iter().enumerate() {
                explanation.node(&format!("SubPlan {}", index + 1), 0);
                explanation.add(&subquery.plan, 1);
            }
            (binder.takes_locks, binder.reads_catalog) = (false, true);
            let rows = explanation
                .lines
                .into_iter()
                .map(|line| vec![Expr::Constant(line.into(), Type::Text)]);
            (Work::Query(Plan::Values(rows.collect()).into()), Some(vec![text_field("QUERY PLAN")]))
        }
        _ => {
            binder.takes_locks = matches!(statement, Statement::Define(..) | Statement::CopyIn(..));
            binder.reads_catalog = !matches!(statement, Statement::Define(..));
            (Work::Direct, None)
        }
    })
}

pub fn text_field(name: &str) -> Field {
    Field::new(name, Typed::constant("", Type::Text))
}
