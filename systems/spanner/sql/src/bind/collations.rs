//! Refuses the operations whose results depend on the collation of a language.
//!
//! A value does not carry its collation. Once a statement has read a column with one, a string
//! counts as free of it only if it provably comes from other columns and from constants.

use spanner_values::{Comparison, Error, Expr, Result, Type};

use super::Binder;
use crate::catalog::{Column, Relation, View};
use crate::logical::{Field, Typed};

/// The functions that use the order or the case rules of their arguments, besides `regexp_*`.
const SENSITIVE_FUNCTIONS: &str = "lower upper initcap min max least greatest width_bucket \
    mode percentile_disc ~~* !~~* ilike/any not_ilike/any ~ !~ ~* !~* ~/any !~/any ~*/any !~*/any";

impl Binder<'_> {
    /// Fails if the order or the case of a value may depend on the collation of a language.
    pub fn check_collation(&self, value: &Typed) -> Result<()> {
        if has_strings(value.ty)
            && self.reads_collation()
            && self.may_have_collation(&value.expr, self.levels.len() - 1)
        {
            return Err(refusal());
        }
        Ok(())
    }

    /// Fails if a column of a query's result may have such a collation, which a copy would lose.
    pub fn check_result_collations(&self, fields: &[Field]) -> Result<()> {
        if fields.iter().any(|it| self.may_field_have_collation(it)) && self.reads_collation() {
            return Err(refusal());
        }
        Ok(())
    }

    /// Fails if a materialized view has strings, and uses a table with such a collation.
    pub fn check_view_collations(&self, view: &View) -> Result<()> {
        let used = view.uses.iter().filter_map(|(oid, _)| self.catalog.relations.get(oid));
        let has_collation = used.flat_map(Relation::columns).any(Column::has_language);
        if has_collation && view.columns.iter().any(|it| has_strings(it.ty())) {
            return Err(refusal());
        }
        Ok(())
    }

    pub(super) fn check_operand(&self, how: Comparison, operand: &Typed) -> Result<()> {
        match how {
            Comparison::Equal | Comparison::NotEqual => Ok(()),
            _ => self.check_known_order(operand.ty).and_then(|()| self.check_collation(operand)),
        }
    }

    pub(super) fn check_argument_collations(&self, name: &str, arguments: &[Typed]) -> Result<()> {
        let is_pattern =
            name == "substring" && arguments.get(1).is_some_and(|it| !it.ty.is_integer());
        if is_pattern
            || name.starts_with("regexp_")
            || SENSITIVE_FUNCTIONS.split(' ').any(|it| it == name)
        {
            return arguments.iter().try_for_each(|it| self.check_collation(it));
        }
        Ok(())
    }

    fn reads_collation(&self) -> bool {
        let is_collated =
            |origin: &(u32, i16)| self.origin_column(*origin).is_some_and(Column::has_language);
        // The columns that a view reads are not among those of the statement.
        let has_view = self.footprint.relations.iter().any(|it| matches!(it, Relation::View(_)));
        let mut columns = self.footprint.relations.iter().flat_map(Relation::columns);
        self.read_columns.iter().any(is_collated) || has_view && columns.any(Column::has_language)
    }

    /// Returns whether an expression of the query at some depth may read a string with a collation.
    fn may_have_collation(&self, expr: &Expr, depth: usize) -> bool {
        expr.contains(&mut |part| match part {
            Expr::Column(column) => self.may_column_have_collation(*column, depth),
            Expr::Outer(slot) => !(0..depth).any(|outer| {
                let capture = self.levels[outer].captures.iter().find(|it| it.slot == *slot);
                capture.is_some_and(|it| !self.may_have_collation(&it.value, outer))
            }),
            Expr::Subquery(..) => true,
            _ => false,
        })
    }

    fn may_column_have_collation(&self, column: usize, depth: usize) -> bool {
        let level = &self.levels[depth];
        let index = column.checked_sub(level.used.len());
        if let Some(aggregate) = index.and_then(|it| level.aggregates.get(it)) {
            return has_strings(aggregate.result)
                && aggregate.inputs.iter().any(|it| self.may_have_collation(it, depth));
        }
        let mut fields = level.tables.iter().flat_map(|it| &it.fields);
        let field = fields.find(|it| it.value.expr == Expr::Column(column));
        field.is_none_or(|it| self.may_field_have_collation(it))
    }

    fn may_field_have_collation(&self, field: &Field) -> bool {
        let is_stored = self.catalog.table(field.origin.0).is_ok();
        let is_plain = self.origin_column(field.origin).is_some_and(|it| !it.has_language());
        has_strings(field.value.ty) && !(is_stored && is_plain)
    }
}

fn has_strings(ty: Type) -> bool {
    let base = ty.element().unwrap_or(ty);
    base.category().0 == 'S' || base.is_record()
}

fn refusal() -> Error {
    Error::unsupported("an operation that needs the order or the case rules of a collation")
        .with_hint("Use ALTER COLUMN ... TYPE without COLLATE, so that it sorts by code points.")
}
