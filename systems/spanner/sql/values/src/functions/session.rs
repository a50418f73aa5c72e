//! The signatures of the functions that the session implements, and of aggregates.

use super::{Body, Registry};
use crate::{AggregateKind, Regression, Type, Value};

const SESSION: &[(&str, &str)] = &[
    ("nextval currval", "regclass: int8 volatile"),
    ("lastval", ": int8 volatile"),
    ("setval", "regclass int8: int8 volatile, regclass int8 bool: int8 volatile"),
    ("random", ": float8 volatile"),
    ("gen_random_uuid", ": uuid volatile"),
    ("clock_timestamp", ": timestamptz volatile"),
    ("statement_timestamp", ": timestamptz"),
    ("pg_sleep", "float8: void volatile"),
    ("current_setting", "text: text, text bool: text"),
    ("set_config", "text text bool: text volatile nullable"),
    ("current_user session_user user current_role", ": name"),
    ("pg_get_userbyid", "oid: name"),
    ("version", ": text"),
    ("pg_get_indexdef", "oid: text, oid int4 bool: text"),
    ("pg_get_constraintdef pg_get_viewdef", "oid: text, oid bool: text"),
    ("pg_get_expr", "text oid: text, text oid bool: text"),
    ("pg_get_serial_sequence", "text text: text"),
    ("pg_table_is_visible", "oid: bool"),
    ("pg_backend_pid", ": int4"),
    (
        "pg_advisory_lock pg_advisory_lock_shared pg_advisory_xact_lock \
         pg_advisory_xact_lock_shared",
        "int8: void volatile, int4 int4: void volatile",
    ),
    (
        "pg_try_advisory_lock pg_try_advisory_lock_shared pg_try_advisory_xact_lock \
         pg_try_advisory_xact_lock_shared pg_advisory_unlock pg_advisory_unlock_shared",
        "int8: bool volatile, int4 int4: bool volatile",
    ),
    ("pg_advisory_unlock_all", ": void volatile"),
];

pub(super) fn add(all: &mut Registry) {
    for (names, signatures) in SESSION {
        all.define(names, signatures, Body::Session);
    }
    add_catalog(all);
    add_aggregates(all);
    all.define("row_number rank dense_rank", ": int8", Body::Window);
    all.define("lag lead", "any: any, any int4: any, any int4 any: any", Body::Window);
    all.define("first_value last_value", "any: any", Body::Window);
}

/// Adds the functions of the catalog that need no session.
fn add_catalog(all: &mut Registry) {
    all.add("current_database current_catalog", ": name stable", |_, _| Ok("postgres".into()));
    all.add("current_schema", ": name stable", |_, _| Ok("public".into()));
    all.add("current_schemas", "bool: _name stable", |a, _| {
        Ok(["pg_catalog".into(), Value::from("public")][usize::from(!a[0].is_true())..]
            .to_vec()
            .into())
    });
    all.add("pg_encoding_to_char", "int4: name", |a, _| {
        Ok(if a[0].int() == 6 { "UTF8" } else { "" }.into())
    });
    all.add("pg_collation_is_visible pg_function_is_visible", "oid: bool", |_, _| Ok(true.into()));
    all.add("pg_is_in_recovery", ": bool stable", |_, _| Ok(false.into()));
    all.add("pg_type_is_visible", "oid: bool", |a, _| {
        Ok(Type::from_oid(a[0].int() as u32).map(|_| true).into())
    });
    all.add("format_type", "oid int4: text nullable stable", |a, e| {
        let oid = a[0].int() as u32;
        Ok(match Type::from_oid(oid) {
            _ if a[0].is_null() => Value::Null,
            None if let Some(found) = e.names.enumeration(oid) => (&found.name).into(),
            None if let Some(found) = e.names.enumeration(oid.wrapping_sub(1)) => {
                format!("{}[]", found.name).into()
            }
            Some(ty) if a[1].is_null() => ty.to_string().into(),
            Some(ty) => ty.format(a[1].int() as i32).into(),
            None => if a[0].int() == 0 { "-" } else { "???" }.into(),
        })
    });
    all.add("to_regclass", "text: regclass stable", |a, environment| {
        Ok(environment.names.find(Type::Regclass, a[0].text()).ok().into())
    });
    all.add("to_regtype", "text: regtype stable", |a, environment| {
        Ok(environment.names.find(Type::Regtype, a[0].text()).ok().into())
    });
    let keywords =
        Body::Set(|_, _| Ok(Box::new(crate::deparse::keywords().map(|it| Ok(it.into())))));
    all.define("pg_get_keywords", ": text", keywords);
    // There are no functions of users, comments, triggers, statistics, publications or partitions.
    all.add("pg_get_function_result pg_get_function_arguments", "oid: text", |_, _| {
        Ok(Value::Null)
    });
    all.add("obj_description", "oid: text, oid name: text", |_, _| Ok(Value::Null));
    all.add("col_description", "oid int4: text", |_, _| Ok(Value::Null));
    all.add("pg_get_triggerdef", "oid: text, oid bool: text", |_, _| Ok(Value::Null));
    all.add("pg_get_statisticsobjdef_columns", "oid: text", |_, _| Ok(Value::Null));
    all.add("pg_relation_is_publishable", "regclass: bool", |_, _| Ok(false.into()));
    let nothing = Body::Set(|_, _| Ok(Box::new(std::iter::empty())));
    all.define("pg_partition_ancestors", "regclass: regclass", nothing);
}

fn add_aggregates(all: &mut Registry) {
    use AggregateKind::*;
    let exact = "numeric: numeric, float8: float8, interval: interval, int8: numeric";
    let ordered = "int2 int4 int8 numeric float4 float8 text bpchar date time timestamp \
        timestamptz interval oid timetz inet anyenum _anyelement";
    let extremes: Vec<_> = ordered.split(' ').map(|ty| format!("{ty}: {ty}")).collect();
    let spread = "int2: numeric, int4: numeric, int8: numeric, numeric: numeric, float8: float8";
    let integers = "int2: int2, int4: int4, int8: int8";
    for (names, signatures, kind) in [
        ("count", ": int8, any: int8", Count),
        ("sum", &format!("int2: int8, int4: int8, float4: float4, {exact}"), Sum),
        ("avg", &format!("int2: numeric, int4: numeric, float4: float8, {exact}"), Average),
        ("min", &extremes.join(","), Least),
        ("max", &extremes.join(","), Greatest),
        ("bool_and every", "bool: bool", Least),
        ("bool_or", "bool: bool", Greatest),
        ("string_agg", "text text: text, bytea bytea: bytea", Join),
        ("bit_and", integers, BitAnd),
        ("bit_or", integers, BitOr),
        ("bit_xor", integers, BitXor),
        ("regr_count", "float8 float8: int8", Pairs(Regression::Count)),
        ("array_agg", "any: _anyelement", Collect),
        ("variance var_samp", spread, Spread(true, false)),
        ("var_pop", spread, Spread(false, false)),
        ("stddev stddev_samp", spread, Spread(true, true)),
        ("stddev_pop", spread, Spread(false, true)),
    ] {
        all.define(names, signatures, Body::Aggregate(kind));
    }
    for (name, statistic) in Regression::OF_FLOATS {
        all.define(name, "float8 float8: float8", Body::Aggregate(Pairs(statistic)));
    }
}
