//! The functions of records, of enums, and of values of any type.

use super::{Registry, typed};
use crate::{Enumeration, Environment, Result, Type, Value, error, fail};

pub(super) fn add(all: &mut Registry) {
    // The binder knows the type of the field.
    all.add("record/field", "record int4: any", |a, _| {
        Ok(a[0].fields().get(a[1].int() as usize).cloned().into())
    });
    all.add("record/is_null", "record: bool nullable", |a, _| {
        Ok(a[0].fields().iter().all(Value::is_null).into())
    });
    all.add("record/is_not_null", "record: bool nullable", |a, _| {
        Ok((!a[0].is_null() && !a[0].fields().iter().any(Value::is_null)).into())
    });
    all.add("domain/check", "any: any variadic nullable", check_domain);
    all.add("num_nulls", "any: int4 typed variadic", |a, _| {
        Ok(a[0].fields().iter().filter(|it| it.is_null()).count().into())
    });
    all.add("num_nonnulls", "any: int4 typed variadic", |a, _| {
        Ok(a[0].fields().iter().filter(|it| !it.is_null()).count().into())
    });
    all.add("enum_first", "anyenum: anyenum typed stable", |a, e| {
        enumeration(a, e)?.values().next().ok_or_else(no_labels)
    });
    all.add("enum_last", "anyenum: anyenum typed stable", |a, e| {
        enumeration(a, e)?.values().last().ok_or_else(no_labels)
    });
    all.add("enum_range", "anyenum: _anyelement typed stable", |a, e| {
        Ok(enumeration(a, e)?.values().collect::<Vec<_>>().into())
    });
    all.add("enum_range", "anyenum anyenum: _anyelement typed stable", |a, e| {
        // NULL is no bound. It sorts last, so only the lower bound needs a test.
        let (low, high) = (&a[0].fields()[0], &a[0].fields()[1]);
        let is_within = |it: &Value| (low.is_null() || it >= low) && it <= high;
        Ok(enumeration(a, e)?.values().filter(is_within).collect::<Vec<_>>().into())
    });
}

/// Returns a value if it obeys a domain. The other arguments are the domain, whether it is
/// NOT NULL, and then the result and the name of each check.
fn check_domain(arguments: &[Value], environment: &Environment) -> Result<Value> {
    let [value, domain, is_not_null, checks @ ..] = arguments else { return Ok(Value::Null) };
    let domain = || Type::Regtype.output(domain, environment);
    if is_not_null.is_true() && value.is_null() {
        fail!(NOT_NULL, "domain {} does not allow null values", domain());
    }
    let Some([_, name]) = checks.as_chunks().0.iter().find(|[it, _]| *it == false.into()) else {
        return Ok(value.clone());
    };
    let name = name.text();
    let mut error =
        error!(CHECK, "value for domain {} violates check constraint \"{name}\"", domain());
    error.constraint = Some(name.into());
    Err(error)
}

fn enumeration<'a>(arguments: &[Value], environment: &'a Environment) -> Result<&'a Enumeration> {
    let ty: Type = typed(arguments)[0].1;
    environment.enumeration(ty.oid())
}

fn no_labels() -> crate::Error {
    error!(PREREQUISITE, "the enum contains no values")
}
