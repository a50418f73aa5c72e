//! The headings of routines, and bodies in the form of the SQL standard: RETURN and BEGIN ATOMIC.
//!
//! The names in such a body mean the objects that they found at CREATE. So it is stored with the
//! schema of each name, and then runs like any other in SQL.

use std::collections::BTreeSet;
use std::sync::Arc;

use spanner_syntax::ast::Statement;
use spanner_syntax::{Heading, Returned, parse_sql_body};
use spanner_values::{Environment, Error, Result, Type};

use super::{Analysis, Binder, Literals, Variables, neutral_environment};
use crate::catalog::{
    Catalog, Declared, Element, Language, Namespace, Object, Routine, SUPERUSER, TRIGGER_TYPE,
};

/// The variables of a trigger function, after FOUND.
const TRIGGER_VARIABLES: [(&str, Type); 12] = [
    ("new", Type::Record),
    ("old", Type::Record),
    ("tg_name", Type::Name),
    ("tg_when", Type::Text),
    ("tg_level", Type::Text),
    ("tg_op", Type::Text),
    ("tg_relid", Type::Oid),
    ("tg_relname", Type::Name),
    ("tg_table_name", Type::Name),
    ("tg_table_schema", Type::Name),
    ("tg_nargs", Type::Int4),
    ("tg_argv", Type::Array(&Type::Text)),
];

/// Returns the objects and the columns that the names in a stored body mean.
pub fn analyze_body(stored: &Arc<Namespace>, object: &Object) -> Result<Analysis> {
    bind_body(stored, &neutral_environment(stored.clone()), object)
}

/// Binds the body of a routine, and returns the objects and the columns that its names mean.
pub fn bind_body(
    names: &Arc<Namespace>,
    environment: &Environment,
    object: &Object,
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
            is_lenient: heading.is_lenient,
            widths: routine.widths.clone(),
            ..Variables::default()
        });
        binder.statement(statement)?;
        literals = binder.literals.unwrap_or_default();
        columns.extend(binder.read_columns);
    }
    Ok(Analysis { literals, columns, is_valid: true })
}

/// Returns what the parser must know of a routine, and the types of the slots that this names.
pub fn heading(
    catalog: &Catalog,
    object: &Object,
    routine: &Routine,
    element: Option<Element>,
) -> Result<(Heading, Vec<Declared>)> {
    let is_procedural = routine.language == Language::Plpgsql;
    let mut variables = Vec::new();
    let mut types = Vec::new();
    for parameter in routine.parameters.iter().filter(|it| is_procedural || it.is_input()) {
        variables.push(parameter.name.clone());
        types.push(catalog.declared(parameter.type_oid, element)?);
    }
    let parameters = variables.len();
    let mut implied = Vec::new();
    if is_procedural {
        implied.push(("found", Type::Bool));
    }
    if routine.result == TRIGGER_TYPE {
        implied.extend(TRIGGER_VARIABLES);
    }
    for (name, ty) in implied {
        variables.push(name.into());
        types.push(Declared::of(ty));
    }
    let result = match routine.outputs().count() {
        0 if routine.result == Type::Void.oid() => Returned::Void,
        0 => Returned::Value,
        _ => Returned::Outputs,
    };
    let heading = Heading {
        name: object.name.clone(),
        variables,
        parameters,
        returns_set: routine.returns_set,
        result,
        is_standard: routine.is_standard,
        is_lenient: routine.is_lenient(),
        hidden_types: Vec::new(),
    };
    Ok((heading, types))
}

/// Removes the position of an error, which is not one in the client's text.
pub fn without_position(mut error: Error) -> Error {
    error.position = None;
    error
}
