//! The conditions of policies as queries. They may have subqueries, so they keep their meaning in
//! the way that the texts of views do.

use std::sync::Arc;

use spanner_values::{Deparser, Expr, quote_name};

use super::spelling::{Renamed, spelled_text};
use super::{Binder, neutral_environment, show_expression, spell_view};
use crate::catalog::{Namespace, Table, View};

const BEFORE_CONDITION: &str = "SELECT (";
const AFTER_CONDITION: &str = ") IS TRUE FROM ";

/// Returns a query of a condition over a table.
pub fn policy_query(names: &Namespace, table: u32, condition: &str) -> View {
    let name = names.name_of(table).unwrap_or_default();
    let text = [BEFORE_CONDITION, condition, AFTER_CONDITION, &name].concat();
    View { text, ..View::default() }
}

/// Reverses [`policy_query`]. Returns `None` if the table has got an alias.
pub fn policy_condition(names: &Namespace, table: u32, query: &str) -> Option<String> {
    let rest = query.strip_prefix(BEFORE_CONDITION)?.strip_suffix(&names.name_of(table)?)?;
    rest.strip_suffix(AFTER_CONDITION).map(String::from)
}

/// Returns a query of a condition without the alias that its table has got from a rename. The
/// caller checks it: a whole row keeps its old name.
pub fn without_alias(
    stored: &Arc<Namespace>,
    query: &View,
    old: &str,
    new: &str,
) -> Option<String> {
    let text = spelled_text(stored, query, Some(Renamed::Alias(new.into())))?;
    text.strip_suffix(&quote_name(old)).map(|it| it.trim_end().into())
}

/// Returns a stored condition as a session sees it. One with a subquery stays as it was written.
pub fn show_policy(names: &Arc<Namespace>, table: &Table, condition: &str) -> String {
    let stored = names.stored();
    let environment = neutral_environment(stored.clone());
    let mut binder = Binder::new(&stored, &environment);
    binder.is_verbatim = true;
    binder.keeps_collate = true;
    let parsed = spanner_syntax::parse_expression(condition);
    if let Ok(typed) = parsed.and_then(|it| binder.over_table(table, &it))
        && !typed.expr.contains(&mut |it| matches!(it, Expr::Record(..)))
    {
        let deparser = Deparser { environment: &environment, columns: &table.quoted_columns() };
        return show_expression(names, table, &deparser.text(&typed.expr));
    }
    let query = spell_view(names, &policy_query(&stored, table.oid, condition));
    policy_condition(names, table.oid, &query).unwrap_or_else(|| condition.into())
}
