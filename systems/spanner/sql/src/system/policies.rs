//! The rows of `pg_policy`.

use spanner_values::{Row, Value};

use super::Names;
use crate::catalog::{Policy, Table};

/// The OID of `pg_policy`.
pub const CLASS: u32 = 3256;

pub fn all(names: &Names) -> impl Iterator<Item = (&Table, &Policy)> {
    names.tables().flat_map(|table| table.policies.iter().map(move |it| (&**table, it)))
}

pub fn rows(names: &Names) -> Vec<Row> {
    let describe = |(table, it): (&Table, &Policy)| {
        let roles = Vec::from_iter(it.roles.iter().map(|it| Value::from(*it)));
        let kind = row![it.command.to_string(), it.is_permissive, roles];
        [row![it.oid, &it.name, table.oid], kind, row![it.using.as_ref(), it.check.as_ref()]]
            .concat()
    };
    all(names).map(describe).collect()
}
