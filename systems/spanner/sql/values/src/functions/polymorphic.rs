//! The functions of records, of enums, and of values of any type.

use super::{Registry, typed};
use crate::{Enumeration, Environment, Result, Type, Value, error};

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

fn enumeration<'a>(arguments: &[Value], environment: &'a Environment) -> Result<&'a Enumeration> {
    let ty: Type = typed(arguments)[0].1;
    Enumeration::find(ty.oid(), environment)
}

fn no_labels() -> crate::Error {
    error!(PREREQUISITE, "the enum contains no values")
}
