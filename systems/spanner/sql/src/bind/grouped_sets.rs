//! Functions that return rows within GROUP BY, as in `SELECT unnest(tags), count(*) GROUP BY 1`.
//!
//! They run before the grouping, so they become one more table of FROM. Each equal call in the
//! query's outputs and keys then reads its column there.

use spanner_syntax::ast::{self, Expr as Syntax};
use spanner_values::{Body, Expr, Result, Type, overloads};

use super::Binder;
use super::select::output_name;
use crate::logical::{Capture, Field, FromItem, Query, Typed};

/// The alias of that table. No name in a statement is empty.
const ALIAS: &str = "";

impl Binder<'_> {
    /// Returns the table for the calls in a query's keys, if there are any.
    pub(super) fn grouped_sets(&mut self, select: &ast::Select) -> Result<Option<FromItem>> {
        let keys = Vec::from_iter(select.groups.iter().map(|key| self.named_item(key, select)));
        if !keys.iter().any(|key| has_set(key)) {
            return Ok(None);
        }
        // As parameters, the literals of a key and of an output would differ.
        self.needs_literals = true;
        self.level().clause = Some("GROUP BY");
        self.level().sets = Some(Vec::new());
        for key in keys.into_iter().filter(|key| has_set(key)) {
            self.guessing(|it| it.expr(key))?;
        }
        let written = self.level().sets.take().unwrap_or_default();
        let mut captures = Vec::new();
        let mut calls = written.clone();
        for call in &mut calls {
            let slots = Vec::from_iter(call.columns().into_iter().map(|it| (it, self.slot())));
            captures.extend(
                slots
                    .iter()
                    .map(|(column, slot)| Capture { slot: *slot, value: Expr::Column(*column) }),
            );
            call.substitute(&|column| {
                let found = slots.iter().find(|(own, _)| *own == column);
                Expr::Outer(found.map(|(_, slot)| *slot).expect("Each column has a slot."))
            });
        }
        // The calls keep their own types, so these fields only reserve columns.
        let fields = vec![Field::new("", Typed::constant(0, Type::Int4)); calls.len()];
        let query = Query::Functions { calls, is_numbered: false };
        let alias = ast::Alias { name: ALIAS.into(), columns: Vec::new() };
        let table = self.leaf(&alias, fields, query, captures)?;
        let level = self.level();
        level.tables.pop();
        level.fields.truncate(level.fields.len() - written.len());
        let first = level.used.len() - written.len();
        level.used[first..].fill(true);
        level.grouped_sets = written.into_iter().zip(first..).collect();
        Ok(Some(table))
    }

    /// Returns the column that stands for a call, if the query groups by it.
    pub(super) fn grouped_set(&mut self, call: &Typed) -> Option<Typed> {
        let level = self.level();
        let (_, column) = level.grouped_sets.iter().find(|(set, _)| *set == call.expr)?;
        let is_allowed = level.sets.is_some() || level.clause == Some("GROUP BY");
        is_allowed.then(|| Typed::new(Expr::Column(*column), call.ty))
    }

    /// Returns the item that a key names by its number or its name, or else the key.
    fn named_item<'s>(&mut self, key: &'s Syntax, select: &'s ast::Select) -> &'s Syntax {
        let is_single = |item: &&ast::Item| !matches!(item.0, Syntax::Star(..) | Syntax::Fields(_));
        let mut items = select.items.iter().take_while(is_single);
        let found = match key {
            Syntax::Number(digits) => {
                digits.parse::<usize>().ok().and_then(|it| items.nth(it.checked_sub(1)?))
            }
            Syntax::Column(None, name, _)
                if self.level().fields.iter().all(|it| it.name != *name) =>
            {
                select.items.iter().find(|item| output_name(item) == *name)
            }
            _ => None,
        };
        found.map_or(key, |item| &item.0)
    }
}

/// Returns whether a function that returns rows stands within calls, operators and casts.
pub(super) fn has_set(expr: &Syntax) -> bool {
    match expr {
        Syntax::Call(call) => {
            let body = overloads(&call.name.name).first().map(|it| it.body);
            matches!(body, Some(Body::Set(_))) || call.arguments.iter().any(has_set)
        }
        Syntax::Operator(_, operands, _) => operands.iter().any(has_set),
        Syntax::Cast(inner, _)
        | Syntax::UserCast(inner, _)
        | Syntax::Field(inner, _)
        | Syntax::Collate(inner, _) => has_set(inner),
        _ => false,
    }
}
