//! Calls of a type's name, such as `date(x)`.
//!
//! With a literal, such a call is a cast. With an untyped parameter, PostgreSQL chooses among the
//! functions of that name, so `date($1)` takes a `timestamptz`. The releases cast the parameter
//! too. That remains where PostgreSQL finds no single function, and for a value that only the
//! cast can read.

use spanner_values::{Expr, Result, Type, overloads};

use super::Binder;
use crate::logical::Typed;

/// A parameter that has got the type of a function's argument.
#[derive(Clone, Copy)]
pub struct TypeCall {
    pub index: usize,
    /// The result of the call, which is the parameter's type in the releases.
    pub result: Type,
}

impl Binder<'_> {
    pub(super) fn cast_by_call(&mut self, mut argument: Typed, result: Type) -> Result<Typed> {
        if let Some(index) = argument.untyped_parameter()
            && let Some(ty) = argument_type(result)
        {
            // A template has parameters in place of its literals.
            self.needs_literals = true;
            self.type_calls.push(TypeCall { index, result });
            argument = self.cast(argument, (ty, -1))?;
        }
        self.cast(argument, (result, -1))
    }
}

/// Returns the type to which a call with one argument casts. A literal is cast even if functions
/// have the type's name, as `int4range` does.
pub(super) fn called_type(name: &str, argument: &Typed) -> Option<Type> {
    let is_literal = matches!((&argument.expr, argument.ty), (Expr::Constant(..), Type::Unknown));
    if is_literal || overloads(name).is_empty() { Type::from_name(name) } else { None }
}

/// Returns the type that PostgreSQL gives to a parameter, if it is another one and Spanner has it.
fn argument_type(result: Type) -> Option<Type> {
    Some(match result {
        Type::Date | Type::Timestamp | Type::TimeTz => Type::TimestampTz,
        Type::Interval => Type::Time,
        Type::Letter | Type::Regclass => Type::Text,
        Type::Cidr => Type::Inet,
        Type::Oid => Type::Int8,
        Type::Xid => Type::Xid8,
        _ => return None,
    })
}
