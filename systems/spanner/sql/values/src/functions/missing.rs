//! The functions of PostgreSQL that Spanner lacks. A call of one is refused, while a call of a
//! function that PostgreSQL lacks too is the user's mistake.

use super::{Body, Registry};

/// The names in `pg_proc` of PostgreSQL 15, and those that only its grammar knows.
const NAMES: &str = include_str!("names.txt");

/// The missing overloads of functions that exist. They take part in the choice of an overload, so
/// a call never converts its arguments for another one.
const OVERLOADS: &[(&str, &str)] = &[
    ("~~ !~~", "bytea bytea: bool"),
    ("+ -", "_aclitem aclitem: _aclitem"),
    ("@>", "_aclitem aclitem: bool"),
    ("@> <@", "tsquery tsquery: bool"),
    ("ts_headline", "json tsquery: json, json tsquery text: json"),
    ("ts_headline", "jsonb tsquery: jsonb, jsonb tsquery text: jsonb"),
    ("ts_headline", "regconfig json tsquery: json, regconfig json tsquery text: json"),
    ("ts_headline", "regconfig jsonb tsquery: jsonb, regconfig jsonb tsquery text: jsonb"),
    ("bit", "bit int4 bool: bit"),
    ("age", "xid: int4"),
    ("array_agg", "_anyelement: _anyelement"),
    ("array_fill", "any _int4 _int4: _anyelement"),
    ("array_to_string", "_bool text: text, _inet text: text"),
    ("array_to_string", "_bool text text: text, _inet text text: text"),
    ("like_escape", "bytea bytea: bytea"),
    ("gcd lcm", "numeric numeric: numeric"),
    ("length", "bytea name: int4"),
    ("overlaps", "timetz timetz timetz timetz: bool"),
    ("pg_relation_size", "regclass text: int8"),
    ("regexp_match regexp_split_to_array", "citext citext: _text, citext citext text: _text"),
    ("regexp_matches", "citext citext: _text, citext citext text: _text"),
    ("regexp_split_to_table", "citext citext: text, citext citext text: text"),
    ("regexp_replace", "citext citext text: text, citext citext text text: text"),
    ("replace", "citext citext citext: text"),
    ("split_part", "citext citext int4: text"),
    ("strpos", "citext citext: int4"),
    ("translate", "citext citext text: text"),
    ("substring", "text text text: text"),
];

/// Returns whether PostgreSQL has a function with this name.
pub fn is_in_postgres(name: &str) -> bool {
    NAMES.split_whitespace().any(|it| it == name)
}

pub(super) fn add(all: &mut Registry) {
    for (names, signatures) in OVERLOADS {
        all.define(names, signatures, Body::Missing);
    }
    all.define("array_agg", &super::ranges::each("RANGE: RANGE"), Body::Missing);
}
