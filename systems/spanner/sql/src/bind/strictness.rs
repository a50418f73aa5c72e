//! The forms that PostgreSQL rejects, and that earlier releases have accepted.
//!
//! A statement of a client gets PostgreSQL's error, also if it defines a view, and so does one in a
//! new routine. Each form keeps its meaning in a stored view, and in a routine of such a release.

use spanner_syntax::ast::{self, JoinKind};
use spanner_values::{Error, Expr, Result, Type, fail};

use super::query::Bound;
use super::{Binder, Captured, SYSTEM_COLUMNS};
use crate::catalog::Derivation;
use crate::logical::{Field, Query};

/// Fails if a new column has the name of a system column.
pub fn check_column_name(name: &str) -> Result<()> {
    if SYSTEM_COLUMNS.contains(&name) {
        fail!(DUPLICATE_COLUMN, "column name \"{name}\" conflicts with a system column name");
    }
    Ok(())
}

impl Binder<'_> {
    /// Returns whether the text comes from a client or from a new routine.
    pub(super) fn is_strict(&self) -> bool {
        !self.names.scope.is_stored && !self.is_lenient
    }

    /// Rejects `count()`.
    pub(super) fn check_star(&self, call: &ast::Call) -> Result<()> {
        if self.is_strict() && call.name.name == "count" && call.arguments.is_empty() {
            fail!(WRONG_OBJECT, "count(*) must be used to call a parameterless aggregate function");
        }
        Ok(())
    }

    /// Rejects a sort key of an aggregate with DISTINCT that is none of its arguments.
    pub(super) fn check_distinct_order(&self, key: &Expr, arguments: &[Expr]) -> Result<()> {
        // Two equal subqueries or outer references have different numbers.
        let is_comparable =
            !key.contains(&mut |it| matches!(it, Expr::Subquery(..) | Expr::Outer(_)));
        if self.is_strict() && is_comparable && !arguments.contains(key) {
            fail!(
                COLUMN_REFERENCE,
                "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list"
            );
        }
        Ok(())
    }

    /// Returns how often the enclosing recursions have been read so far.
    pub(super) fn recursive_references(&self) -> usize {
        let tables = self.levels.iter().flat_map(|it| &it.common);
        tables.filter(|it| matches!(it.query, Query::Working(_))).map(|it| it.references).sum()
    }

    /// Binds a subquery within an expression, which must not read an enclosing recursion.
    pub(super) fn expression_query(&mut self, query: &ast::Query) -> Result<Captured<Bound>> {
        let references = self.recursive_references();
        let bound = self.capturing(|it| it.settled_query(query))?;
        if self.recursive_references() > references && self.is_strict() {
            fail!(INVALID_RECURSION, "a recursive reference must not appear within a subquery");
        }
        Ok(bound)
    }

    /// Rejects an aggregate in a query whose own FROM has a recursive reference.
    pub(super) fn check_recursive_aggregate(&mut self) -> Result<()> {
        if self.level().reads_recursion && self.is_strict() {
            fail!(INVALID_RECURSION, "aggregate functions are not allowed in a recursive term");
        }
        Ok(())
    }

    /// Rejects a recursion on the nullable side of a join. The counts are those of
    /// [`Self::recursive_references`] before the left side, and before the right one.
    pub(super) fn check_joined_recursion(&self, kind: JoinKind, counts: [usize; 2]) -> Result<()> {
        let is_left = counts[1] > counts[0];
        let is_right = self.recursive_references() > counts[1];
        let is_nullable = match kind {
            JoinKind::Inner => false,
            JoinKind::Left => is_right,
            JoinKind::Right => is_left,
            JoinKind::Full => is_left || is_right,
        };
        if is_nullable && self.is_strict() {
            fail!(INVALID_RECURSION, "a recursive reference must not appear within an outer join");
        }
        Ok(())
    }

    /// Rejects a recursion whose columns lose the length or the precision of its first term.
    pub(super) fn check_recursive_modifiers(&self, first: &[i32], all: &[Field]) -> Result<()> {
        let place = first.iter().zip(all).position(|(own, field)| *own != field.value.modifier);
        if let Some(place) = place
            && self.is_strict()
        {
            let ty = all[place].value.ty;
            fail!(
                TYPE_MISMATCH,
                "column {} has type {} in non-recursive term but type {ty} overall",
                place + 1,
                ty.format(first[place])
            );
        }
        Ok(())
    }

    /// Refuses to sort values of `tsquery`, which PostgreSQL sorts by the checksums of their words.
    pub(super) fn check_known_order(&self, ty: Type) -> Result<()> {
        if ty.element().unwrap_or(ty) == Type::TsQuery && self.is_strict() {
            return Err(Error::unsupported("the order of tsquery").with_hint("Cast it to text."));
        }
        Ok(())
    }

    /// Rejects COLLATE after a value that is no string.
    pub(super) fn check_uncollatable(&self, ty: Type) -> Result<()> {
        if self.is_strict() {
            fail!(TYPE_MISMATCH, "collations are not supported by type {ty}");
        }
        Ok(())
    }

    /// Rejects an input whose COLLATE differs from that of an earlier one.
    pub(super) fn check_explicit_collation(&self, next: Derivation) -> Result<()> {
        if let (Derivation::Explicit(one), Derivation::Explicit(other)) = (self.derivation, next)
            && one != other
            && self.is_strict()
        {
            fail!(
                COLLATION_MISMATCH,
                "collation mismatch between explicit collations \"{one}\" and \"{other}\""
            );
        }
        Ok(())
    }
}
