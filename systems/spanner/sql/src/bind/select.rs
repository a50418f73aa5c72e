//! The clauses of a SELECT after FROM.
//!
//! A grouped row is the first row of its group, then the aggregates, the keys, and the results of
//! `grouping`. Those of calls with OVER follow, and those of functions that return rows come last.

use std::ops::Range;

use spanner_syntax::ast::{self, Expr as Syntax};
use spanner_values::{Expr, Result, Type, error, fail};

use super::call::FIRST_SET;
use super::query::Bound;
use super::window::FIRST_WINDOW;
use super::{Binder, Level};
use crate::logical::predicates::is_volatile;
use crate::logical::{Field, FromClause, FromItem, Select, SortKey, Typed};

/// PostgreSQL's limit.
const MAX_OUTPUTS: usize = 1664;

impl Binder<'_> {
    pub(super) fn select(
        &mut self,
        query: &ast::Query,
        select: &ast::Select,
        mut from: Vec<FromItem>,
    ) -> Result<Bound> {
        let first_guess = self.guesses.len();
        let earlier_calls = self.volatile_calls;
        let early_filter = if self.has_released_order { select.filter.as_ref() } else { None };
        let mut predicates = self.filter(early_filter, "WHERE")?;
        from.extend(self.grouped_sets(select)?);
        self.level().clause = None;
        self.define_windows(&select.windows)?;
        self.level().sets = Some(Vec::new());
        let fields = self.items(&select.items)?;
        let having = self.conditions(select, &mut predicates)?;
        let mut outputs: Vec<Expr> = fields.iter().map(|it| it.value.expr.clone()).collect();
        let order = self.order_by(query, &fields, &mut outputs)?;
        let first_of_distinct = self.guesses.len();
        let distinct = self.guessing(|it| it.distinct(select, &fields, &mut outputs, &order))?;
        let mut sets = self.level().sets.take().unwrap_or_default();
        let mut windows = std::mem::take(&mut self.level().windows);
        let results = outputs
            .iter_mut()
            .chain(&mut sets)
            .chain(windows.iter_mut().flat_map(|it| &mut it.inputs));
        let grouping = self.grouping(select, &fields, having, results)?;
        self.apply_guesses(first_of_distinct);
        if grouping.as_ref().is_some_and(|it| it.keys.is_empty() && it.aggregates.is_empty()) {
            // The one group is the same for any rows, so PostgreSQL reads none.
            predicates = vec![Expr::Constant(false.into(), Type::Bool)];
        }
        if !sets.is_empty() && select.distinct.as_ref().is_some_and(|on| !on.is_empty()) {
            fail!(UNSUPPORTED, "set-returning functions are not supported with DISTINCT ON");
        }
        let is_grouped = grouping.is_some() || distinct.is_some();
        self.check_locks(query, is_grouped, !windows.is_empty() || !sets.is_empty())?;
        let used = std::mem::take(&mut self.level().used);
        let masks = self.level().groupings.len();
        let added = grouping.as_ref().map_or(0, |it| it.aggregates.len() + it.keys.len() + masks);
        let width = used.len() + added;
        let place = |column| {
            Expr::Column(match column {
                FIRST_SET.. => column - FIRST_SET + width + windows.len(),
                FIRST_WINDOW.. => column - FIRST_WINDOW + width,
                _ => column,
            })
        };
        outputs.iter_mut().chain(&mut sets).for_each(|output| output.substitute(&place));
        let (limit, offset) = self.counts(query)?;
        self.apply_guesses(first_guess);
        let select = Select {
            from: FromClause::new(from, predicates, used),
            grouping,
            windows,
            sets,
            outputs,
            shown: fields.len(),
            distinct,
            order,
            limit,
            offset,
            has_ties: query.has_ties,
            has_volatile_call: self.volatile_calls > earlier_calls,
            is_from_with: false,
            has_locking_clause: false,
        };
        Ok(Bound { select, fields })
    }

    /// Binds ORDER BY, and adds the keys that are not among the outputs.
    fn order_by(
        &mut self,
        query: &ast::Query,
        fields: &[Field],
        outputs: &mut Vec<Expr>,
    ) -> Result<Vec<SortKey>> {
        let mut order = Vec::new();
        for key in &query.order {
            let column = self.output(&key.expr, fields, outputs, "ORDER BY")?;
            order.push(SortKey::new(column, key));
        }
        Ok(order)
    }

    /// Binds WHERE and HAVING, which allow neither windows nor calls that return rows.
    fn conditions(
        &mut self,
        select: &ast::Select,
        predicates: &mut Vec<Expr>,
    ) -> Result<Option<Expr>> {
        let sets = self.level().sets.take();
        if !self.has_released_order {
            *predicates = self.filter(select.filter.as_ref(), "WHERE")?;
        }
        self.level().clause = None;
        let having = select.having.as_ref().map(|it| self.condition(it, "HAVING")).transpose()?;
        self.level().sets = sets;
        Ok(having)
    }

    /// Fails if a query locks rows, and its rows are not those of its tables.
    fn check_locks(&mut self, query: &ast::Query, is_grouped: bool, has_calls: bool) -> Result<()> {
        if is_grouped {
            self.refuse_locks_with("DISTINCT, GROUP BY or aggregate functions")?;
        } else if has_calls {
            self.refuse_locks_with("window functions or set-returning functions")?;
        }
        if query.has_ties {
            self.refuse_locks_with("WITH TIES")?;
        }
        self.check_locked_names()
    }

    /// Binds LIMIT and OFFSET, which see no column of their query.
    fn counts(&mut self, query: &ast::Query) -> Result<(Option<Expr>, Option<Expr>)> {
        let Level { common, operators, .. } = std::mem::take(self.level());
        *self.level() = Level { common, operators, clause: Some("LIMIT"), ..Level::default() };
        let mut count = |expr: &Option<Syntax>, clause| {
            expr.as_ref()
                .map(|it| self.expr(it).and_then(|it| self.require(it, Type::Int8, clause)))
                .transpose()
        };
        let offset = count(&query.offset, "OFFSET")?;
        Ok((count(&query.limit, "LIMIT")?, offset))
    }

    /// Returns the columns of `*`. A table's name may be one of an enclosing query.
    fn star(&mut self, table: Option<&str>, bytes: &Range<usize>) -> Result<Vec<Field>> {
        let (depth, fields) = match table {
            None if self.level().tables.is_empty() => {
                fail!(SYNTAX, "SELECT * with no tables specified is not valid")
            }
            None => (self.levels.len() - 1, self.level().fields.clone()),
            Some(table) => self.find_table(table)?,
        };
        self.spell_star(bytes, depth, &fields);
        Ok(fields.into_iter().map(|field| self.reach(depth, field)).collect())
    }

    pub(super) fn items(&mut self, items: &[ast::Item]) -> Result<Vec<Field>> {
        let mut fields = Vec::new();
        for (expr, alias) in items {
            let mut field = match expr {
                Syntax::Star(table, bytes) => {
                    fields.extend(self.star(table.as_deref(), bytes)?);
                    continue;
                }
                Syntax::Fields(record) => {
                    fields.extend(self.fields(record)?);
                    continue;
                }
                Syntax::Column(table, name, position) => {
                    let field = self.column_or_row(table.as_deref(), name, *position);
                    field.map_err(|it| it.at(*position))?
                }
                _ => {
                    let name = column_name(expr).map_or("?column?".into(), |(name, _)| name);
                    let (value, collation) = self.apart(|it| it.expr(expr))?;
                    Field::new(&name, value).derived(collation)
                }
            };
            field.name = alias.clone().unwrap_or(field.name);
            fields.push(field);
        }
        if fields.len() > MAX_OUTPUTS {
            fail!(TOO_MANY_COLUMNS, "target lists can have at most {MAX_OUTPUTS} entries");
        }
        Ok(fields)
    }

    /// Returns the outputs by which rows must differ.
    fn distinct(
        &mut self,
        select: &ast::Select,
        fields: &[Field],
        outputs: &mut Vec<Expr>,
        order: &[SortKey],
    ) -> Result<Option<Vec<usize>>> {
        Ok(match select.distinct.as_deref() {
            Some([]) if outputs.len() > fields.len() => {
                fail!(
                    COLUMN_REFERENCE,
                    "for SELECT DISTINCT, ORDER BY expressions must appear in select list"
                )
            }
            Some([]) => {
                fields.iter().try_for_each(|field| self.check_equality(field.value.ty))?;
                Some(Vec::from_iter(0..fields.len()))
            }
            Some(on) => {
                let on = on.iter().map(|it| self.output(it, fields, outputs, "DISTINCT ON"));
                let on = on.collect::<Result<Vec<_>>>()?;
                if order.iter().take(on.len()).any(|key| !on.contains(&key.column)) {
                    fail!(
                        COLUMN_REFERENCE,
                        "SELECT DISTINCT ON expressions must match initial ORDER BY expressions"
                    );
                }
                Some(on)
            }
            None => None,
        })
    }

    /// Returns the output that a key names or equals, and adds a hidden one if there is none.
    fn output(
        &mut self,
        key: &Syntax,
        fields: &[Field],
        outputs: &mut Vec<Expr>,
        clause: &str,
    ) -> Result<usize> {
        let check = |binder: &Self, key: &Typed| {
            if clause != "ORDER BY" {
                return binder.check_equality(key.ty);
            }
            binder.check_collation(key)?;
            binder.check_order(key.ty)
        };
        let key = self.released_key(key);
        if let Some(index) = named_output(key, fields, clause)? {
            check(self, &fields[index].value)?;
            return Ok(index);
        }
        self.level().is_in_key = true;
        let key = self.expr(key)?;
        check(self, &key)?;
        let expr = key.expr;
        self.level().is_in_key = false;
        let index = outputs.iter().position(|it| *it == expr).unwrap_or(outputs.len());
        outputs.extend((index == outputs.len()).then_some(expr));
        Ok(index)
    }

    /// Returns a key without COLLATE after the number or the name of an output. Only a stored text
    /// can have that.
    pub(super) fn released_key<'s>(&mut self, key: &'s Syntax) -> &'s Syntax {
        let Syntax::Collate(inner, _) = key else { return key };
        match &**inner {
            _ if self.is_strict() => key,
            Syntax::Column(None, name, _)
                if self.level().fields.iter().any(|it| it.name == *name) =>
            {
                key
            }
            Syntax::Column(None, ..) | Syntax::Number(_) => inner,
            _ => key,
        }
    }

    /// Fails unless values of a type can be sorted. A stored view may be older than this check.
    pub(super) fn check_order(&self, ty: Type) -> Result<()> {
        if !ty.is_comparable() && self.view.is_none() {
            fail!(UNDEFINED_FUNCTION, "could not identify an ordering operator for type {ty}");
        }
        self.check_known_order(ty)
    }

    /// Fails unless values of a type can be grouped.
    pub(super) fn check_equality(&self, ty: Type) -> Result<()> {
        let has_only_equality = matches!(ty.element().unwrap_or(ty), Type::Xid | Type::Aclitem);
        if !ty.is_comparable() && !has_only_equality && self.view.is_none() {
            fail!(UNDEFINED_FUNCTION, "could not identify an equality operator for type {ty}");
        }
        Ok(())
    }
}

impl Level {
    /// Returns whether a call with these inputs may share the result of an equal call. Each call of
    /// a volatile function has its own result, unless it only names an output.
    pub(super) fn may_share<'e>(&self, mut inputs: impl Iterator<Item = &'e Expr>) -> bool {
        self.is_in_key || inputs.all(|it| !is_volatile(it))
    }
}

/// Resolves a key that is the number or the name of an output.
pub(super) fn named_output(key: &Syntax, fields: &[Field], clause: &str) -> Result<Option<usize>> {
    match key {
        Syntax::Number(digits) if digits.parse::<i32>().is_ok() => {
            let index = digits.parse::<usize>().ok().filter(|it| (1..=fields.len()).contains(it));
            index.map(|it| Some(it - 1)).ok_or_else(|| {
                error!(COLUMN_REFERENCE, "{clause} position {digits} is not in select list")
            })
        }
        Syntax::Number(_) | Syntax::Literal(..) | Syntax::Null | Syntax::Bool(_) => {
            fail!(SYNTAX, "non-integer constant in {clause}")
        }
        Syntax::Column(None, name, _) => {
            let first = fields.iter().position(|it| it.name == *name);
            if first.is_some_and(|first| {
                fields
                    .iter()
                    .any(|it| it.name == *name && it.value.expr != fields[first].value.expr)
            }) {
                fail!(AMBIGUOUS_COLUMN, "{clause} \"{name}\" is ambiguous");
            }
            Ok(first)
        }
        _ => Ok(None),
    }
}

pub(super) fn output_name((expr, alias): &ast::Item) -> String {
    alias.clone().unwrap_or_else(|| column_name(expr).map_or("?column?".into(), |(name, _)| name))
}

/// Returns PostgreSQL's name for an output, and whether a cast around it keeps that name.
pub(super) fn column_name(expr: &Syntax) -> Option<(String, bool)> {
    let or_weak =
        |inner, name| column_name(inner).filter(|(_, is_kept)| *is_kept).or(Some((name, false)));
    match expr {
        Syntax::Column(_, name, _) | Syntax::Field(_, name) => Some((name.clone(), true)),
        Syntax::Call(call) => Some((call.name.name.clone(), true)),
        Syntax::Cast(inner, (ty, _)) => or_weak(inner, ty.name().trim_start_matches('_').into()),
        Syntax::UserCast(inner, ty) => or_weak(inner, ty.name.name.clone()),
        Syntax::Case(_, _, otherwise) => or_weak(otherwise, "case".into()),
        Syntax::Collate(inner, _) => column_name(inner),
        Syntax::Subscript(pair) => column_name(&pair[0]),
        Syntax::Array(_) | Syntax::ArrayOf(_) => Some(("array".into(), true)),
        Syntax::Row(_) => Some(("row".into(), true)),
        Syntax::Exists(_) => Some(("exists".into(), true)),
        Syntax::Subquery(query) => match first_body(&query.body) {
            ast::Body::Values(_) => Some(("column1".into(), true)),
            ast::Body::Select(select) => Some((output_name(select.items.first()?), true)),
            _ => None,
        },
        _ => None,
    }
}

/// Returns the query that names the columns of a set operation.
fn first_body(body: &ast::Body) -> &ast::Body {
    match body {
        ast::Body::Nested(inner) => first_body(&inner.body),
        ast::Body::Set(_, _, pair) => first_body(&pair[0].body),
        _ => body,
    }
}
