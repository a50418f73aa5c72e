//! The two tables that list columns. Most of their rows describe the system's own tables, and a
//! process computes those only once.

use std::sync::{Arc, OnceLock};

use spanner_values::{Row, Value};

use super::{Names, Sought, SystemTable, classes, relations, standard};
use crate::catalog::{FIRST_DATABASE, Namespace};

/// Returns the whole rows of `pg_attribute`.
pub fn attributes(table: &SystemTable, names: &Names, sought: &Sought) -> Vec<Row> {
    static OF_SYSTEM: OnceLock<Vec<Row>> = OnceLock::new();
    let of_system = OF_SYSTEM.get_or_init(|| {
        table.complete(relations::attributes(&new_cluster(), classes::of_system()))
    });
    let of_users = classes::of_users(names).filter(|it| sought.allows("attrelid", it.oid));
    let mut rows = table.complete(relations::attributes(names, of_users));
    rows.extend(of_system.iter().filter(|row| sought.allows_row(table, row)).cloned());
    rows
}

/// Returns the whole rows of `information_schema.columns`.
pub fn standard_columns(table: &SystemTable, names: &Names, sought: &Sought) -> Vec<Row> {
    static OF_SYSTEM: OnceLock<Vec<Row>> = OnceLock::new();
    let of_system = OF_SYSTEM
        .get_or_init(|| table.complete(standard::columns(&new_cluster(), classes::of_system())));
    let of_users = classes::of_users(names).filter(|it| sought.allows("table_name", it.name));
    let mut rows = table.complete(standard::columns(names, of_users));
    let first_of_system = rows.len();
    rows.extend(of_system.iter().filter(|row| sought.allows_row(table, row)).cloned());
    if names.scope.database != FIRST_DATABASE {
        let database = Value::from(standard::database(names));
        for (place, column) in table.columns.iter().enumerate() {
            if ["table_catalog", "udt_catalog"].contains(&column.name.as_str()) {
                rows[first_of_system..].iter_mut().for_each(|row| row[place] = database.clone());
            }
        }
    }
    rows
}

fn new_cluster() -> Names {
    Namespace::of_stored_texts(&Arc::default(), FIRST_DATABASE)
}
