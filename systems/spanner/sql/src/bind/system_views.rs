//! The views of the system that are queries of its other tables.
//!
//! `system_views.txt` has a paragraph for each query: `VIEWS: COLUMNS = QUERY`. The columns name
//! the query's outputs. A view's other columns are NULL, such as the counters that Spanner does not
//! keep, but `X_catalog` is the current database if `X_schema` is among them. A name that begins
//! with `$` stands for its query within later paragraphs.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use spanner_syntax::ast::Alias;
use spanner_values::Result;

use super::Binder;
use super::from::{query_of, stored_fields};
use crate::catalog::{Column, Namespace, Properties, SystemTable, View};
use crate::logical::FromItem;

/// The names of the outputs and the query of each view.
static QUERIES: LazyLock<BTreeMap<&str, (Vec<&str>, String)>> = LazyLock::new(|| {
    let mut queries = BTreeMap::new();
    let mut parts: Vec<(&str, String)> = Vec::new();
    for paragraph in include_str!("system_views.txt").split("\n\n") {
        let (heading, query) = paragraph.split_once('=').expect("It has a query.");
        let (views, outputs) = heading.split_once(':').expect("It has a list of columns.");
        let query =
            parts.iter().fold(query.to_owned(), |text, (name, part)| text.replace(name, part));
        for view in views.split_whitespace() {
            if view.starts_with('$') {
                parts.push((view, format!("({query})")));
            } else {
                queries.insert(view, (outputs.split_whitespace().collect(), query.clone()));
            }
        }
    }
    queries
});

impl Binder<'_> {
    /// Adds a view of the system, if it has a query.
    pub(super) fn system_view(
        &mut self,
        table: &SystemTable,
        alias: &Alias,
    ) -> Result<Option<FromItem>> {
        let Some((outputs, query)) = QUERIES.get(table.name) else { return Ok(None) };
        let item = |column: &Column| {
            let schema = column.name.replace("_catalog", "_schema");
            let value = match column.name.as_str() {
                name if outputs.contains(&name) => name,
                _ if outputs.contains(&schema.as_str()) => "current_database()",
                _ => "null",
            };
            format!("{value}::{}", column.ty())
        };
        let items = Vec::from_iter(table.columns.iter().map(item)).join(", ");
        let text = format!("select {items} from ({query}) q ({})", outputs.join(", "));
        let view = View { text, properties: Properties::new(0, self.role), ..View::default() };
        let query = query_of(&view)?;
        let bound = self.in_view(&view, |binder| {
            // No table or function of a user may take over one of its names.
            let mut names = Namespace::clone(&binder.names);
            names.scope.path.clear();
            binder.names = Arc::new(names);
            binder.settled_query(&query)
        })?;
        let fields = stored_fields(table.oid, &table.columns);
        self.leaf(alias, fields, bound.select.into(), Vec::new()).map(Some)
    }
}
