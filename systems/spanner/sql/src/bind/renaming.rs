//! Rewrites the text of a view for a new name of a column or a table. Its outputs keep their names.

use std::ops::Range;
use std::sync::Arc;

use spanner_syntax::ast::{Body, Expr, Select};
use spanner_syntax::{Output, select_lists, token_length};
use spanner_values::quote_name;

use super::Binder;
use super::from::query_of;
use super::literals::neutral_environment;
use super::select::column_name;
use super::spelling::{Renamed, spelled_text};
use crate::catalog::{Namespace, View};

/// Returns the text of a view after the rename of a column with an origin. The caller checks it: a
/// column in USING keeps its old name.
pub fn with_renamed_column(
    stored: &Arc<Namespace>,
    view: &View,
    origin: (u32, i16),
    name: &str,
) -> Option<String> {
    let spelled = View { text: spelled_text(stored, view, None)?, ..view.clone() };
    let renamed = spelled_text(stored, &spelled, Some(Renamed::Column(origin, name.into())))?;
    let outputs = |text| Some(select_lists(text).ok()?.into_iter().flat_map(|(_, list)| list));
    let mut edits = Vec::new();
    for (old, new) in outputs(&spelled.text)?.zip(outputs(&renamed)?) {
        if let Some(name) = output_name(&old)
            && output_name(&new).as_ref() != Some(&name)
        {
            edits.push((new.alias, alias(&name)));
        }
    }
    Some(edited(&renamed, edits))
}

/// Returns a text in which a renamed table no longer has its old name as an alias, if that word has
/// no other use than to qualify columns, and the new one has none.
pub fn without_old_name(text: &str, old: &str, new: &str) -> Option<String> {
    let [old, new] = [old, new].map(quote_name);
    let mut tokens = Vec::new();
    let mut end = 0;
    while let length @ 1.. = token_length(&text[end..]) {
        let start = end + length - text[end..end + length].trim_start().len();
        end += length;
        tokens.push(start..end);
    }
    let is = |place: usize, word: &str| {
        let token = tokens.get(place).map_or("", |it| &text[it.clone()]);
        token == word || token.trim_matches('"') == word || token.to_ascii_lowercase() == word
    };
    let mut edits = Vec::new();
    for (place, bytes) in tokens.iter().enumerate() {
        if is(place, &old) && place > 0 && is(place - 1, &new) {
            edits.push((tokens[place - 1].end..bytes.end, String::new()));
        } else if is(place, &old) && is(place + 1, ".") {
            edits.push((bytes.clone(), new.clone()));
        } else if is(place, &old) || is(place, &new) && !is(place + 1, &old) {
            return None;
        }
    }
    Some(edited(text, edits))
}

/// Returns a spelled text of a view whose outputs have the names of the view's columns.
pub fn with_column_names(stored: &Arc<Namespace>, view: &View, text: String) -> String {
    let environment = neutral_environment(stored.clone());
    let mut binder = Binder::new(stored, &environment);
    binder.widths.clone_from(&view.uses);
    let Ok(query) = query_of(view) else { return text };
    let Ok(bound) = binder.settled_query(&query) else { return text };
    let names = Vec::from_iter(view.columns.iter().map(|it| &it.name));
    if bound.fields.len() != names.len()
        || bound.fields.iter().zip(&names).all(|(it, name)| it.name == **name)
    {
        return text;
    }
    let lists = select_lists(&text).unwrap_or_default();
    let outputs = lists.into_iter().find(|(depth, _)| *depth == 0).unwrap_or_default().1;
    // ORDER BY and DISTINCT ON may name an output.
    let has_no_keys = |it: &Select| it.distinct.as_ref().is_none_or(Vec::is_empty);
    let is_plain = query.order.is_empty()
        && matches!(&query.body, Body::Select(it) if has_no_keys(it))
        && outputs.iter().all(|it| !matches!(it.item.0, Expr::Star(..)));
    if !is_plain || outputs.len() != names.len() {
        let list = Vec::from_iter(names.iter().map(|it| quote_name(it))).join(", ");
        return format!("SELECT {list} FROM ({text}) {} ({list})", quote_name(&view.name));
    }
    let differing =
        outputs.into_iter().zip(names).filter(|(it, name)| output_name(it).as_ref() != Some(name));
    edited(&text, differing.map(|(it, name)| (it.alias, alias(name))).collect())
}

fn output_name(output: &Output) -> Option<String> {
    let (expr, alias) = &output.item;
    alias.clone().or_else(|| Some(column_name(expr)?.0))
}

fn alias(name: &str) -> String {
    format!(" AS {}", quote_name(name))
}

/// Replaces parts of a text that do not overlap.
fn edited(text: &str, mut edits: Vec<(Range<usize>, String)>) -> String {
    edits.sort_by_key(|(bytes, _)| bytes.start);
    let mut result = String::new();
    let mut copied = 0;
    for (bytes, new) in edits {
        result.push_str(&text[copied..bytes.start]);
        result.push_str(&new);
        copied = bytes.end;
        if text[copied..].starts_with(|it: char| it.is_alphabetic()) {
            result.push(' ');
        }
    }
    result + &text[copied..]
}
