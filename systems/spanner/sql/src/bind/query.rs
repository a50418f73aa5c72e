//! Queries: WITH, VALUES and set operations.

use std::collections::BTreeSet;

use spanner_syntax::MAX_DEPTH;
use spanner_syntax::ast::{self, Body, SetOperator};
use spanner_values::{Error, Expr, Result, Type, fail};

use super::declared::common_declared;
use super::from::rename;
use super::types::common_type;
use super::{Binder, Captured, CommonTable};
use crate::catalog::Derivation;
use crate::logical::{CommonQuery, Field, Query, Select, Sharing, Typed};

/// The greatest depth of a query of WITH that may become a subquery. The planner recurses over a
/// chain of those, which can be far deeper than any text.
const MAX_INLINED_HEIGHT: usize = 64;

/// A query and its columns.
pub struct Bound {
    pub select: Select,
    pub fields: Vec<Field>,
}

impl Binder<'_> {
    /// Binds a query, in which columns of unknown type become text.
    pub fn settled_query(&mut self, query: &ast::Query) -> Result<Bound> {
        let mut bound = self.query(query)?;
        for (field, output) in bound.fields.iter_mut().zip(&mut bound.select.outputs) {
            if field.value.ty == Type::Unknown {
                field.value = self.settle(field.value.clone())?;
                *output = field.value.expr.clone();
            }
        }
        Ok(bound)
    }

    pub(super) fn query(&mut self, query: &ast::Query) -> Result<Bound> {
        let mut locks = std::mem::take(&mut self.inherited_locks);
        locks.extend_from_slice(&query.locks);
        self.locking_clauses += query.locks.len();
        self.within(|binder| {
            binder.footprint.takes_locks |= !locks.is_empty();
            binder.level().locks = locks;
            if let Body::Set(..) = query.body {
                binder.refuse_locks_with("UNION, INTERSECT or EXCEPT")?;
            }
            binder.with(&query.with)?;
            let mut bound = binder.body(query)?;
            bound.select.has_locking_clause |= !query.locks.is_empty();
            binder.check_returning(&query.with)?;
            Ok(bound)
        })
    }

    /// Binds a query without its WITH.
    fn body(&mut self, query: &ast::Query) -> Result<Bound> {
        if let Body::Nested(_) = query.body {
            self.inherited_locks = std::mem::take(&mut self.level().locks);
        }
        let (rows, fields) = match &query.body {
            Body::Select(select) => {
                let from = self.tables(&select.from)?;
                return self.select(query, select, from);
            }
            Body::Nested(inner)
                if query.order.is_empty() && query.limit.is_none() && query.offset.is_none() =>
            {
                return self.query(inner);
            }
            Body::Nested(inner) => {
                let mut bound = self.settled_query(inner)?;
                // As in PostgreSQL, a lock within the parentheses follows ORDER BY and LIMIT.
                bound.select.has_locking_clause = false;
                (bound.select.into(), bound.fields)
            }
            Body::Values(rows) => self.values(rows)?,
            Body::Set(operator, is_all, pair) => {
                let (left, right) = (self.query(&pair[0])?, self.query(&pair[1])?);
                let (pair, fields) = self.matched(*operator, left, right)?;
                if !is_all || *operator != SetOperator::Union {
                    fields.iter().try_for_each(|it| self.check_equality(it.value.ty))?;
                }
                (Query::Set { operator: *operator, is_all: *is_all, pair }, fields)
            }
        };
        let item = self.leaf(&ast::Alias::default(), fields, rows, Vec::new())?;
        let all = ast::Select {
            items: vec![(ast::Expr::Star(None, 0..0), None)],
            ..ast::Select::default()
        };
        self.select(query, &all, vec![item])
    }

    /// Converts the columns of a query to these types.
    fn converted(&mut self, bound: Bound, types: &[Type]) -> Result<Query> {
        self.adapted(bound, &mut |binder, index, typed| binder.convert(typed, types[index]))
    }

    /// Applies a conversion to each column of a query.
    pub fn adapted(
        &mut self,
        mut bound: Bound,
        adapt: &mut dyn FnMut(&mut Self, usize, Typed) -> Result<Expr>,
    ) -> Result<Query> {
        let mut exprs = Vec::new();
        for (index, field) in bound.fields.iter().enumerate() {
            let mut typed = field.value.clone();
            match typed.ty {
                Type::Unknown => {
                    bound.select.outputs[index] = Expr::Constant(Default::default(), Type::Text)
                }
                _ => typed.expr = Expr::Column(index),
            }
            exprs.push(adapt(self, index, typed)?);
        }
        Ok(Query::from(bound.select).project(exprs))
    }

    pub(super) fn with(&mut self, all: &[ast::CommonTable]) -> Result<()> {
        let may_change = std::mem::take(&mut self.changes.are_allowed);
        if all.len() > MAX_DEPTH {
            fail!(TOO_COMPLEX, "a WITH clause may have at most {MAX_DEPTH} queries");
        }
        let enclosing = self.recursive_names.len();
        self.recursive_names
            .extend(all.iter().filter(|it| it.is_recursive).map(|it| it.alias.name.clone()));
        for common in all {
            if self.level().common.iter().any(|it| it.name == common.alias.name) {
                fail!(
                    DUPLICATE_ALIAS,
                    "WITH query name \"{}\" specified more than once",
                    common.alias.name
                );
            }
            if let Some(change) = &common.change {
                if !may_change {
                    fail!(UNSUPPORTED, "a WITH clause with a change must be at the top level");
                }
                let table = self.common_change(&common.alias, change)?;
                self.level().common.push(table);
                continue;
            }
            let bind = |it: &mut Self| match &common.query.body {
                Body::Set(SetOperator::Union, is_all, pair) if common.is_recursive => {
                    // A recursion marks the levels below its own, which this one is not.
                    it.within(|it| it.recursion(common, *is_all, pair))
                }
                _ => {
                    let bound = it.settled_query(&common.query)?;
                    Ok((bound.select.into(), bound.fields))
                }
            };
            let earlier_effects = self.volatile_calls + self.locking_clauses;
            let Captured { bound: ((query, mut fields), height), outer_slots, .. } =
                self.capturing(|it| it.measured(bind))?;
            rename(&mut fields, &common.alias)?;
            let inputs = outer_slots.iter().copied().collect();
            let sharing = Sharing { slot: self.slot(), inputs };
            let may_inline = matches!(query, Query::Select(_))
                && !common.is_materialized
                && self.volatile_calls + self.locking_clauses == earlier_effects
                && outer_slots.is_empty()
                && height <= MAX_INLINED_HEIGHT;
            let query = self.add_common(query, Some(sharing), may_inline);
            let name = common.alias.name.clone();
            self.level().common.push(CommonTable {
                name,
                fields,
                query,
                outer_slots,
                references: 0,
                height,
            });
        }
        self.recursive_names.truncate(enclosing);
        Ok(())
    }

    pub(super) fn add_common(
        &mut self,
        query: Query,
        sharing: Option<Sharing>,
        may_inline: bool,
    ) -> Query {
        let earlier_subqueries = self.subqueries.len();
        self.common.push(CommonQuery { query, sharing, may_inline, earlier_subqueries });
        Query::Common(self.common.len() - 1)
    }

    pub(super) fn slot(&mut self) -> usize {
        self.footprint.slots += 1;
        self.footprint.slots - 1
    }

    fn recursion(
        &mut self,
        common: &ast::CommonTable,
        is_all: bool,
        pair: &[ast::Query; 2],
    ) -> Result<(Query, Vec<Field>)> {
        let query = &common.query;
        if !query.order.is_empty()
            || query.limit.is_some()
            || query.offset.is_some()
            || !query.with.is_empty()
            || !query.locks.is_empty()
        {
            return Err(Error::unsupported("this clause in a recursive query"));
        }
        let (mut first, slot) = (self.settled_query(&pair[0])?, self.slot());
        rename(&mut first.fields, &common.alias)?;
        self.level().common.push(CommonTable {
            name: common.alias.name.clone(),
            fields: first.fields.clone(),
            query: Query::Working(slot),
            outer_slots: BTreeSet::from([slot]),
            references: 0,
            height: 0,
        });
        let types = Vec::from_iter(first.fields.iter().map(|it| it.value.ty));
        let modifiers = Vec::from_iter(first.fields.iter().map(|it| it.value.modifier));
        let step = self.query(&pair[1])?;
        let (pair, fields) = self.matched(SetOperator::Union, first, step)?;
        if !is_all {
            fields.iter().try_for_each(|it| self.check_equality(it.value.ty))?;
        }
        let query = match self.level().common[0].references {
            0 => Query::Set { operator: SetOperator::Union, is_all, pair },
            1 if fields.iter().map(|it| it.value.ty).eq(types) => {
                self.check_recursive_modifiers(&modifiers, &fields)?;
                Query::Recursive { slot, is_all, pair }
            }
            1 => fail!(
                TYPE_MISMATCH,
                "the terms of the recursive query \"{}\" differ in their types",
                common.alias.name
            ),
            _ => fail!(
                INVALID_RECURSION,
                "recursive reference to query \"{}\" must not appear more than once",
                common.alias.name
            ),
        };
        Ok((query, fields))
    }

    /// Gives the two sides of a set operation common types.
    fn matched(
        &mut self,
        operator: SetOperator,
        left: Bound,
        right: Bound,
    ) -> Result<(Box<[Query; 2]>, Vec<Field>)> {
        let name = format!("{operator:?}").to_uppercase();
        if left.fields.len() != right.fields.len() {
            fail!(SYNTAX, "each {name} query must have the same number of columns");
        }
        let mut fields = Vec::new();
        for (a, Field { value: b, collation, .. }) in left.fields.iter().zip(&right.fields) {
            let ty = common_type([a.value.ty, b.ty].into_iter(), &name)?;
            let modifier =
                if (a.value.ty, a.value.modifier) == (b.ty, b.modifier) { b.modifier } else { -1 };
            let declared = common_declared([&a.value, b]);
            let field =
                Field::new(&a.name, Typed { expr: Expr::Column(0), ty, modifier, declared });
            fields.push(field.derived(a.collation.max(*collation)));
        }
        let types: Vec<_> = fields.iter().map(|it| it.value.ty).collect();
        Ok(([self.converted(left, &types)?, self.converted(right, &types)?].into(), fields))
    }

    fn values(&mut self, rows: &[Vec<ast::Expr>]) -> Result<(Query, Vec<Field>)> {
        if rows.iter().any(|row| row.len() != rows[0].len()) {
            fail!(SYNTAX, "VALUES lists must all be the same length");
        }
        let (mut bound, mut fields) = (vec![Vec::new(); rows.len()], Vec::new());
        let mut columns = vec![(Vec::new(), Derivation::None); rows[0].len()];
        for row in rows {
            for (expr, (column, collation)) in row.iter().zip(&mut columns) {
                let (value, combined) = self.apart(|it| {
                    it.derivation = *collation;
                    it.expr(expr)
                })?;
                column.push(value);
                *collation = combined;
            }
        }
        for (index, (column, collation)) in columns.into_iter().enumerate() {
            let (exprs, value) = self.unify(column, "VALUES")?;
            bound.iter_mut().zip(exprs).for_each(|(row, expr)| row.push(expr));

            fields.push(Field::new(&format!("column{}", index + 1), value).derived(collation));
        }
        Ok((Query::Values(bound), fields))
    }
}
