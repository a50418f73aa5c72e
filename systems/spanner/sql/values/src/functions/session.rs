//! The signatures of the functions that the session implements, and of aggregates.

use super::{Body, Registry};
use crate::{AggregateKind, Regression};

const SESSION: &[(&str, &str)] = &[
    ("nextval currval", "regclass: int8 volatile"),
    ("lastval", ": int8 volatile"),
    ("setval", "regclass int8: int8 volatile, regclass int8 bool: int8 volatile"),
    ("random", ": float8 volatile"),
    ("gen_random_uuid uuid_generate_v4", ": uuid volatile"),
    ("clock_timestamp", ": timestamptz volatile"),
    ("statement_timestamp", ": timestamptz"),
    ("pg_sleep", "float8: void volatile"),
    ("current_setting", "text: text, text bool: text"),
    ("set_config", "text text bool: text volatile nullable"),
    ("version", ": text"),
    ("pg_backend_pid", ": int4"),
    ("pg_export_snapshot", ": text volatile"),
    ("txid_current", ": int8"),
    ("pg_current_xact_id", ": xid8"),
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
    add_aggregates(all);
    all.define("row_number rank dense_rank", ": int8", Body::Window);
    all.define("percent_rank cume_dist", ": float8", Body::Window);
    all.define("ntile", "int4: int4", Body::Window);
    all.define("nth_value", "any int4: any", Body::Window);
    all.define("lag lead", "any: any, any int4: any, any int4 any: any", Body::Window);
    all.define("first_value last_value", "any: any", Body::Window);
}

fn add_aggregates(all: &mut Registry) {
    use AggregateKind::*;
    let exact = "numeric: numeric, float8: float8, interval: interval, int8: numeric";
    let ordered = "int2 int4 int8 numeric float4 float8 text bpchar date time timestamp \
        timestamptz interval oid xid8 timetz inet bytea tid citext anyenum _anyelement";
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
        ("array_agg/arrays", "_anyelement: _anyelement", Collect),
        ("mode", "any: any", Mode),
        ("percentile_disc", "any float8: any, any _float8: _anyelement", Percentile(false)),
        ("percentile_cont", "float8 float8: float8, float8 _float8: _float8", Percentile(true)),
        ("percentile_cont", "interval float8: interval", Percentile(true)),
        ("percentile_cont", "interval _float8: _interval", Percentile(true)),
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
