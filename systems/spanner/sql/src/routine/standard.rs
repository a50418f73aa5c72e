//! Bodies in the form of the SQL standard: RETURN, and BEGIN ATOMIC.
//!
//! Their names mean the objects that they found at CREATE. So such a body is stored with the schema
//! of each name, and then runs like any other in SQL.

use std::collections::BTreeSet;
use std::sync::Arc;

use spanner_syntax::ast::Statement;
use spanner_syntax::parse_sql_body;
use spanner_values::{Environment, Error, Result};

use super::instance::heading;
use crate::bind::{Analysis, Binder, Literals, Variables, neutral_environment};
use crate::catalog::{Namespace, Object, SUPERUSER};
use crate::logical::LogicalPlan;

/// Returns the objects and the columns that the names in a stored body mean.
pub fn analyze_body(stored: &Arc<Namespace>, object: &Object) -> Result<Analysis> {
    check_body(stored, &neutral_environment(stored.clone()), object, |_, _| Ok(()))
}

/// Binds the body of a routine, and returns the objects and the columns that its names mean.
/// `check` gets the logical plan of each statement.
pub fn check_body(
    names: &Arc<Namespace>,
    environment: &Environment,
    object: &Object,
    check: fn(LogicalPlan, &Environment) -> Result<()>,
) -> Result<Analysis> {
    let routine = object.routine().expect("It is a routine.");
    let (mut heading, types) = heading(&names.catalog, object, routine, None)?;
    heading.hidden_types = names.hidden_types();
    let program = parse_sql_body(&routine.body, &heading)?;
    let mut literals = Literals::default();
    let mut columns = BTreeSet::new();
    for fragment in &program.fragments {
        let statement = fragment.statement.as_ref().map_err(Clone::clone)?;
        if !matches!(
            statement,
            Statement::Query(_) | Statement::Change(_) | Statement::ChangingQuery(_)
        ) {
            return Err(Error::unsupported("this statement in a body that is not a string"));
        }
        let mut binder = Binder::new(names, environment);
        // Privileges are checked when it runs.
        binder.role = SUPERUSER;
        binder.checks_views = false;
        binder.literals = Some(literals);
        binder.set_variables(Variables {
            bindings: program.visible(fragment.scope).cloned().collect(),
            types: types.clone(),
            parameters: heading.parameters,
            preference: program.preference,
            widths: routine.widths.clone(),
            ..Variables::default()
        });
        let work = binder.statement(statement)?.work;
        check(binder.finish(work), environment)?;
        literals = binder.literals.unwrap_or_default();
        columns.extend(binder.read_columns);
    }
    Ok(Analysis { literals, columns, is_valid: true })
}
