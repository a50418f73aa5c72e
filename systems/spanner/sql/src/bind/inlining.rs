//! Users' functions in indexes and generated columns.
//!
//! Those are computed without a session. So a call gets the body of its function, which must be one
//! expression of built-in functions. Its names are looked up in `pg_catalog` and `public`.

use std::sync::Arc;

use spanner_syntax::ast::program::{Action, Program, Step};
use spanner_syntax::ast::{self, Body, Query, Select, Statement};
use spanner_syntax::{parse_procedural, parse_sql_body};
use spanner_values::{Coercion, Expr, Inlined, Value, Volatility};

use super::body::heading;
use super::{Binder, Variables, neutral_environment};
use crate::catalog::{Language, Namespace, Object, Table};

/// Gives each call of a user's function its body, if it can.
pub fn inline_routines(names: &Namespace, expr: &mut Expr) {
    expr.arguments_mut().iter_mut().for_each(|it| inline_routines(names, it));
    if let Expr::Routine(call, _) = expr
        && let Some(object) = names.catalog.object(call.oid)
        && let Some(routine) = object.routine()
        && call.collation.is_none()
        && call.arguments.iter().map(|it| it.parameter).eq(0..routine.parameters.len())
    {
        Arc::make_mut(call).inlined = Inlined(inlined_body(&names.stored(), object));
    }
}

/// Returns a function's result as an expression over a row of its arguments, if it is that simple.
pub fn inlined_body(stored: &Arc<Namespace>, object: &Object) -> Option<Expr> {
    let routine = object.routine()?;
    let is_simple = routine.declared_volatility() == Volatility::Immutable
        && routine.settings.is_empty()
        && routine.outputs().count() == 0
        && !routine.returns_set;
    let is_plain = |oid| {
        let declared = stored.catalog.declared(oid, None);
        declared.is_ok_and(|it| it.ty.oid() == oid && it.ty.is_ordered())
    };
    if !is_simple || !routine.types().all(is_plain) {
        return None;
    }
    let (mut heading, types) = heading(&stored.catalog, object, routine, None).ok()?;
    heading.hidden_types = stored.hidden_types();
    let program = match routine.language {
        Language::Sql => parse_sql_body(&routine.body, &heading).ok()?,
        Language::Plpgsql => parse_procedural(&routine.body, &heading).ok().filter(only_returns)?,
    };
    let [fragment] = &program.fragments[..] else { return None };
    let item = only_value(fragment.statement.as_ref().ok()?)?;
    let environment = neutral_environment(stored.clone());
    let mut binder = Binder::new(stored, &environment);
    binder.set_variables(Variables {
        bindings: program.visible(fragment.scope).cloned().collect(),
        parameters: heading.parameters,
        types,
        ..Variables::default()
    });
    let result = stored.catalog.declared(routine.result, None).ok()?.ty;
    let value = binder.over_table(&Table::default(), item).ok()?;
    if !value.ty.converts(result, Coercion::Assignment) {
        return None;
    }
    let mut body = binder.convert(value, result).ok()?;
    parameters_to_columns(&mut body);
    if routine.is_strict && heading.parameters > 0 {
        let nulls = (0..heading.parameters).map(|it| Expr::IsNull(Expr::Column(it).into()));
        let null = Expr::Constant(Value::Null, result);
        body = Expr::Case(vec![Expr::Or(nulls.collect()), null, body]);
    }
    let needs_session = body.contains(&mut |part| match part {
        Expr::Call(function, _) => !matches!(function.body, spanner_values::Body::Scalar(_)),
        Expr::Column(place) => *place >= heading.parameters,
        _ => matches!(part, Expr::Routine(..) | Expr::Subquery(..)),
    });
    if needs_session || binder.is_transient { None } else { Some(body) }
}

/// Returns whether a body in PL/pgSQL is one RETURN.
fn only_returns(program: &Program) -> bool {
    let [Step { action: Action::Block(block), .. }] = &program.steps[..] else { return false };
    matches!(block.body[..], [Step { action: Action::Return(Some(_)), .. }])
        && block.declarations.is_empty()
        && block.catches.is_empty()
}

/// Returns the expression of a SELECT that has nothing else.
fn only_value(statement: &Statement) -> Option<&ast::Expr> {
    let Statement::Query(query) = statement else { return None };
    let Query { body: Body::Select(select), limit: None, offset: None, with, .. } = &**query else {
        return None;
    };
    let Select { items, from, groups, filter: None, having: None, .. } = &**select else {
        return None;
    };
    match (&items[..], &from[..], &groups[..], &with[..]) {
        ([(item, _)], [], [], []) => Some(item),
        _ => None,
    }
}

fn parameters_to_columns(expr: &mut Expr) {
    match expr {
        Expr::Parameter(place) => *expr = Expr::Column(*place),
        _ => expr.arguments_mut().iter_mut().for_each(parameters_to_columns),
    }
}
