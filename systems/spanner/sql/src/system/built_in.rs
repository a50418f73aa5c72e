//! The built-in functions and the few casts that the catalog lists.
//!
//! Rails compares a column without regard to case only if it finds `lower` for the column's type,
//! or for the target of one of its casts.

use spanner_values::{Row, Type, Value};

use super::Sought;
use super::routines::INTERNAL_LANGUAGE;
use crate::catalog::{PG_CATALOG, PROCEDURES, Procedure, SUPERUSER};

const FIRST_CAST: u32 = 10_125;

/// The other string types, each with the OID of the function that makes it a `text`, or 0.
const CASTS_TO_TEXT: [(Type, u32); 4] =
    [(Type::Bpchar, 401), (Type::Varchar, 0), (Type::Letter, 946), (Type::Name, 406)];

/// Returns the rows of `pg_cast`.
pub fn casts() -> Vec<Row> {
    let describe = |((source, function), oid): ((Type, u32), u32)| {
        let method = if function == 0 { "b" } else { "f" };
        row![oid, source.oid(), Type::Text.oid(), function, "i", method]
    };
    CASTS_TO_TEXT.into_iter().zip(FIRST_CAST..).map(describe).collect()
}

/// Returns the rows of the built-in functions in `pg_proc`.
pub fn functions(sought: &Sought) -> Vec<Row> {
    let none = || Value::Null;
    let describe = |it: &Procedure| {
        let identity = row![it.oid, it.name, PG_CATALOG, SUPERUSER, INTERNAL_LANGUAGE];
        let kind = row![1.0, 0.0, 0, "f", false];
        let options = row![it.is_leakproof, it.is_strict, false, it.volatility, it.parallel];
        let types = Vec::from_iter(it.parameters.iter().map(|oid| Value::from(*oid)));
        let signature = row![types.len(), 0, it.result, types, none(), none(), none(), none()];
        [identity, kind, options, signature, row![it.source, none(), none(), none()]].concat()
    };
    let is_sought = |it: &&Procedure| {
        sought.allows("oid", it.oid)
            && sought.allows("proname", it.name)
            && sought.allows("pronamespace", PG_CATALOG)
    };
    PROCEDURES.iter().filter(is_sought).map(describe).collect()
}
