//! The views of `information_schema` that say which objects a stored text uses.

use spanner_values::Row;

use super::routines::specific_name;
use super::standard::{is_owned, path};
use super::{Names, classes};
use crate::bind::{Analysis, StoredText, analyze_body};
use crate::catalog::Relation;

/// Returns the rows of a view with a name such as `view_table_usage` or `routine_routine_usage`.
pub fn of_queries(names: &Names, view: &str) -> Vec<Row> {
    let stored = names.stored();
    let (user, used) = view.split_once('_').unwrap_or_default();
    let mut users = Vec::new();
    if user == "view" {
        for it in names.catalog.views().filter(|it| names.has_schema(it.properties.schema)) {
            users.push((
                path(names, &it.properties, &it.name),
                StoredText::View(it).analyze(&stored),
            ));
        }
    } else if user == "routine" {
        for (object, _) in names.routines().filter(|it| it.1.is_standard) {
            let mut start = specific_name(names, object);
            if used != "routine_usage" {
                start.extend(path(names, &object.properties, &object.name));
            }
            users.extend(analyze_body(&stored, object).map(|it| (start, it)));
        }
    }
    let mut rows = Vec::new();
    for (start, analysis) in users {
        rows.extend(
            uses(names, &analysis, used).into_iter().map(|it| [start.clone(), it].concat()),
        );
    }
    rows
}

/// Returns the rows of `column_column_usage`.
pub fn of_generated_columns(names: &Names) -> Vec<Row> {
    let mut rows = Vec::new();
    for table in names.tables().filter(|it| is_owned(names, &it.properties)) {
        for (_, column) in table.live_columns().filter(|it| it.1.is_generated) {
            let bound = column.default.as_ref().and_then(|it| classes::bind(names, table, it));
            let read = bound.map(|it| it.0.columns()).unwrap_or_default();
            for (_, source) in table.live_columns().filter(|it| read.contains(&it.0)) {
                let pair = row![&source.name, &column.name];
                rows.push([path(names, &table.properties, &table.name), pair].concat());
            }
        }
    }
    rows
}

/// Returns the names of the objects of one kind that a text uses, and that the current role owns.
fn uses(names: &Names, analysis: &Analysis, kind: &str) -> Vec<Row> {
    let mut rows = Vec::new();
    if kind == "routine_usage" {
        let used = names.routines().filter(|it| analysis.literals.refers_to(it.0.oid));
        let owned = used.filter(|it| is_owned(names, &it.0.properties));
        return owned.map(|it| specific_name(names, it.0)).collect();
    }
    let used = names.relations().filter(|it| analysis.literals.refers_to(it.oid()));
    for relation in used.filter(|it| is_owned(names, it.properties())) {
        let start = path(names, relation.properties(), relation.identity().0);
        if kind == "column_usage" {
            for (column, number) in relation.columns().iter().zip(1..) {
                if analysis.columns.contains(&(relation.oid(), number)) {
                    rows.push([start.clone(), row![&column.name]].concat());
                }
            }
        } else if (kind == "sequence_usage") == matches!(relation, Relation::Sequence(_)) {
            rows.push(start);
        }
    }
    rows
}
