//! Spells out what a view's text leaves to the catalog: `*`, NATURAL, and the tables of columns.
//!
//! A view keeps its meaning when its tables gain columns. The text that clients see must keep it
//! too, because they create views from it again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use spanner_values::{Deparser, Expr, quote_name};

use super::literals::{Literals, neutral_environment, replace_tokens};
use super::{AliasedTable, Binder};
use crate::catalog::{Namespace, Table, View};
use crate::logical::Field;

/// The depth of the names of a view's own query.
const OUTERMOST_QUERY: usize = 1;

/// The replacements in one text.
pub(super) struct Spelling {
    text: String,
    /// The first byte of each character.
    offsets: Vec<usize>,
    /// The new texts, by the first byte that each replaces and the byte after its last.
    edits: BTreeMap<(usize, usize), String>,
    renamed: Option<Renamed>,
}

/// Something that gets a new name in the qualified columns of a text.
pub(super) enum Renamed {
    /// The column with this origin.
    Column((u32, i16), String),
    /// The only table of the outermost query.
    Alias(String),
}

/// A text of the catalog, which is written for [`Namespace::stored`].
#[derive(Clone, Copy)]
pub enum StoredText<'a> {
    View(&'a View),
    Expression(&'a Table, &'a str),
}

/// The facts that binding a stored text shows.
pub struct Analysis {
    pub literals: Literals,
    /// The OID of the relation and the number of each column that it reads.
    pub columns: BTreeSet<(u32, i16)>,
    /// An earlier version may have left a name without its relation.
    pub is_valid: bool,
}

impl StoredText<'_> {
    pub fn text(&self) -> &str {
        match self {
            StoredText::View(view) => &view.text,
            StoredText::Expression(_, text) => text,
        }
    }

    pub fn analyze(&self, stored: &Arc<Namespace>) -> Analysis {
        let environment = neutral_environment(stored.clone());
        let mut binder = Binder::new(stored, &environment);
        binder.literals = Some(Literals::default());
        let outcome = match self {
            StoredText::View(view) => binder.view_definition(view),
            StoredText::Expression(table, text) => spanner_syntax::parse_expression(text)
                .and_then(|expr| binder.over_table(table, &expr).map(drop)),
        };
        let literals = binder.literals.unwrap_or_default();
        Analysis { literals, columns: binder.read_columns, is_valid: outcome.is_ok() }
    }

    /// Returns the text with the names that a session needs.
    fn show(&self, names: &Arc<Namespace>) -> String {
        let text = self.text();
        let qualified = spanner_syntax::qualify_types(text, &names.hidden_types());
        match *self {
            _ if qualified == text => self.respell(names),
            StoredText::View(view) => {
                StoredText::View(&View { text: qualified, ..view.clone() }).respell(names)
            }
            StoredText::Expression(table, _) => {
                StoredText::Expression(table, &qualified).respell(names)
            }
        }
    }

    fn respell(&self, names: &Arc<Namespace>) -> String {
        let stored = names.stored();
        let text = self.text();
        if names.scope.path == stored.scope.path && names.scope.temporary.is_none() {
            // Only the functions of extensions are stored without a schema that they need.
            if !["uuid_", "digest(", "hmac("].iter().any(|it| text.contains(it)) {
                return text.into();
            }
        }
        self.analyze(&stored).literals.respell(text, names).unwrap_or_else(|_| text.into())
    }
}

/// Returns the definition of a view as a session sees it.
pub fn spell_view(names: &Arc<Namespace>, view: &View) -> String {
    match spelled_text(&names.stored(), view, None) {
        Some(text) => StoredText::View(&View { text, ..view.clone() }).show(names),
        // An earlier version may have left a name without its relation.
        None => view.text.clone(),
    }
}

/// Returns the spelled text of a valid view. Its qualified columns may get a new name.
pub(super) fn spelled_text(
    stored: &Arc<Namespace>,
    view: &View,
    renamed: Option<Renamed>,
) -> Option<String> {
    let environment = neutral_environment(stored.clone());
    let mut binder = Binder::new(stored, &environment);
    let offsets = view.text.char_indices().map(|(offset, _)| offset).collect();
    let text = view.text.clone();
    binder.spelling = Some(Spelling { text, offsets, edits: BTreeMap::new(), renamed });
    binder.view_definition(view).ok()?;
    let edits = binder.spelling?.edits.into_iter().map(|((start, end), new)| (start..end, new));
    Some(replace_tokens(&view.text, edits.collect()))
}

/// Returns a stored expression of a table as a session sees it.
pub fn show_expression(names: &Arc<Namespace>, table: &Table, text: &str) -> String {
    StoredText::Expression(table, text).show(names)
}

impl Binder<'_> {
    /// Lists the columns of `*`, `t.*` or TABLE, which are fields of the query at some depth.
    pub(super) fn spell_star(&mut self, bytes: &Range<usize>, depth: usize, fields: &[Field]) {
        let Some(spelling) = &self.spelling else { return };
        let mut items = Vec::new();
        let mut rest = fields;
        let names = self.qualified_names(depth);
        let deparser = Deparser { environment: self.environment, columns: &names };
        while let Some(field) = rest.first() {
            let expr = &field.value.expr;
            // Only a subquery has two columns of one name, and its `*` never changes.
            let whole = self.levels[depth].tables.iter().find(|table| {
                let next = rest.iter().take(table.fields.len()).map(|it| &it.value.expr);
                table.fields.iter().map(|it| &it.value.expr).eq(next)
                    && table.fields.iter().any(|it| is_ambiguous(it, &table.fields))
            });
            items.push(match (whole, expr) {
                (Some(table), _) => format!("{}.*", quote_name(&table.alias)),
                _ if expr.columns().iter().any(|it| names[*it].is_empty()) => return,
                (None, Expr::Column(column)) => names[*column].clone(),
                (None, _) => format!("{} AS {}", deparser.text(expr), quote_name(&field.name)),
            });
            rest = &rest[whole.map_or(1, |it| it.fields.len())..];
        }
        let list = items.join(", ");
        if spelling.text[bytes.clone()].eq_ignore_ascii_case("table") {
            self.replace(bytes.clone(), format!("SELECT {list} FROM"));
        } else if !bytes.is_empty() && !items.is_empty() {
            self.replace(bytes.clone(), list);
        }
    }

    /// Adds its table to a name, which is that of a field of the query at some depth.
    pub(super) fn spell_column(&mut self, position: u32, depth: usize, field: &Field) {
        if let (Some(spelling), Expr::Column(column)) = (&self.spelling, &field.value.expr) {
            let name = self.qualified_names(depth).swap_remove(*column);
            if !name.is_empty() {
                self.replace(spelling.token_at(position), name);
            }
        }
    }

    /// Replaces the part of a qualified name that is being renamed.
    pub(super) fn spell_renamed_column(
        &mut self,
        position: u32,
        depth: usize,
        table: &str,
        field: &Field,
    ) {
        let Some(spelling @ Spelling { renamed: Some(renamed), text, .. }) = &self.spelling else {
            return;
        };
        let next = |end: usize| end..end + spanner_syntax::token_length(&text[end..]);
        let first = spelling.token_at(position);
        let mut last = first.clone();
        while text[next(last.end)].trim() == "." {
            last = next(next(last.end).end);
        }
        // The field of a subquery has the origin of its column too.
        let is_stored = self.levels[depth].table_oids.iter().any(|(alias, _)| alias == table);
        let is_taken = |name| self.levels[depth + 1..].iter().any(|it| it.table(name).is_some());
        match renamed {
            Renamed::Column(origin, name) if field.origin == *origin && is_stored => {
                self.replace(last, quote_name(name))
            }
            Renamed::Alias(name) if depth == OUTERMOST_QUERY && !is_taken(name) => {
                self.replace(first.start..last.start, format!("{}.", quote_name(name)))
            }
            _ => {}
        }
    }

    /// Replaces the name of an output in GROUP BY, where a new column would take precedence.
    pub(super) fn spell_output(&mut self, position: u32, index: usize) {
        if let Some(spelling) = &self.spelling {
            self.replace(spelling.token_at(position), (index + 1).to_string());
        }
    }

    /// Replaces NATURAL by a condition at the end of its join.
    pub(super) fn spell_natural(&mut self, keyword: &Range<usize>, end: usize, names: &[String]) {
        if self.spelling.is_some() {
            let list = Vec::from_iter(names.iter().map(|it| quote_name(it))).join(", ");
            let condition =
                if names.is_empty() { " ON true".into() } else { format!(" USING ({list})") };
            self.replace(keyword.clone(), String::new());
            self.replace(end..end, condition);
        }
    }

    /// Returns the name of each column of a query's wide row. It is empty if no qualified name
    /// reaches the column from the innermost query.
    fn qualified_names(&self, depth: usize) -> Vec<String> {
        let mut names = vec![String::new(); self.levels[depth].used.len()];
        for AliasedTable { alias: table, fields } in &self.levels[depth].tables {
            let mut inner = self.levels[depth + 1..].iter().flat_map(|it| &it.tables);
            if table.is_empty() || inner.any(|it| it.alias == *table) {
                continue;
            }
            for field in fields.iter().filter(|it| !is_ambiguous(it, fields)) {
                if let Expr::Column(column) = field.value.expr {
                    names[column] = format!("{}.{}", quote_name(table), quote_name(&field.name));
                }
            }
        }
        names
    }

    fn replace(&mut self, bytes: Range<usize>, text: String) {
        if let Some(spelling) = &mut self.spelling {
            spelling.edits.insert((bytes.start, bytes.end), text);
        }
    }
}

impl Spelling {
    /// Returns the bytes of the token at a position, which counts characters from 1.
    fn token_at(&self, position: u32) -> Range<usize> {
        let start = self.offsets[position as usize - 1];
        start..start + spanner_syntax::token_length(&self.text[start..])
    }
}

fn is_ambiguous(field: &Field, all: &[Field]) -> bool {
    all.iter().filter(|it| it.name == field.name).count() > 1
}
