//! Calls of functions, aggregates and operators.

use spanner_syntax::ast;
use spanner_values::{
    AggregateKind, Body, Comparison, Error, Expr, Function, Result, Type, fail, overloads,
};

use super::types::choose;
use super::{Binder, Typed};
use crate::plan::{Aggregate, SortKey};

/// Until a query is complete, its calls that return rows have column numbers from here.
pub const FIRST_SET: usize = usize::MAX / 2;

impl Binder<'_> {
    pub(super) fn call(&mut self, call: &ast::Call) -> Result<Typed> {
        let name = call.name.name.as_str();
        let body = overloads(name).first().map(|it| it.body);
        let home = if name.starts_with("_pg_") { "information_schema" } else { "pg_catalog" };
        if call.name.schema.as_deref() == Some("public") {
            fail!(UNDEFINED_FUNCTION, "function public.{name} does not exist");
        } else if call.name.schema.as_ref().is_some_and(|schema| schema != home) {
            return Err(Error::unsupported("a function outside pg_catalog"));
        } else if name == "pg_get_keywords" {
            return Err(Error::unsupported("a row as a value"));
        } else if let Some(over) = &call.window {
            return self.window(call, over);
        } else if let Some(Body::Aggregate(kind)) = body {
            return self.aggregate(call, kind);
        } else if body.is_some()
            && (call.is_distinct || call.filter.is_some() || !call.order.is_empty())
        {
            fail!(WRONG_OBJECT, "{name} is not an aggregate function");
        }
        let typed = self.scalar_call(call).map_err(|it| it.at(call.name.position))?;
        if let Some(Body::Set(_)) = body {
            let is_nested = typed.expr.columns().iter().any(|it| *it >= FIRST_SET);
            let Some(sets) = self.level().sets.as_mut().filter(|_| !is_nested) else {
                fail!(UNSUPPORTED, "set-returning functions are not allowed here");
            };
            let index = sets.iter().position(|it| *it == typed.expr).unwrap_or(sets.len());
            sets.extend((index == sets.len()).then_some(typed.expr));
            return Ok(Typed::new(Expr::Column(FIRST_SET + index), typed.ty));
        }
        Ok(typed)
    }

    pub(super) fn scalar_call(&mut self, call: &ast::Call) -> Result<Typed> {
        let (name, mut arguments) = (call.name.name.as_str(), self.exprs(&call.arguments)?);
        self.reads_catalog |= name.starts_with("pg_get_") || name == "to_regclass";
        match (name, &mut arguments[..]) {
            ("unnest", [_, _, ..]) => return Err(Error::unsupported("unnest of several arrays")),
            ("coalesce", [_, ..]) => {
                let (choices, ty, modifier) = self.unify(arguments, "COALESCE")?;
                return Ok(Typed { expr: without_sets(Expr::Coalesce(choices))?, ty, modifier });
            }
            ("nullif", [left, right]) => {
                let ty = super::types::comparison_type(left.ty, "=", right.ty)?;
                let stays = left.ty.is_integer() && ty.is_integer()
                    || left.ty == Type::Float4
                    || left.ty.category().0 == 'D';
                if !stays {
                    *left = self.cast(left.clone(), (ty, -1))?;
                }
                let copy = self.repeat(left)?;
                let test = self.compare(Comparison::Equal, copy, right.clone())?;
                let parts =
                    vec![test, Expr::Constant(Default::default(), left.ty), left.expr.clone()];
                return Ok(Typed::new(Expr::Case(parts), left.ty));
            }
            ("pg_typeof", [only]) => return Ok(Typed::constant(only.ty.oid(), Type::Regtype)),
            ("concat" | "concat_ws" | "format" | "quote_literal" | "quote_nullable", all) => {
                for argument in all {
                    *argument = self.printed(argument.clone(), name.starts_with("quote"))?;
                }
            }
            // A cast would drop the padding.
            ("array_to_string", [array, _]) if array.ty.element() == Some(Type::Bpchar) => {
                array.ty = Type::Array(&Type::Text);
            }
            ("array_to_string", [array, _])
                if array.ty.element().is_some_and(|it| it != Type::Bool) =>
            {
                *array = self.cast(array.clone(), (Type::Array(&Type::Text), -1))?;
            }
            ("json_build_object", _) => {
                let is_plain = |ty: Type| {
                    ty.is_integer() || ty.is_string() || ty == Type::Bool || ty == Type::Unknown
                };
                if let Some(other) = arguments.iter().find(|it| !is_plain(it.ty)) {
                    return Err(Error::unsupported(format!("{} in json_build_object", other.ty)));
                }
                let values = arguments
                    .into_iter()
                    .map(|it| Ok(self.settle(it)?.expr))
                    .collect::<Result<_>>()?;
                return Ok(Typed::new(Expr::Call(&overloads(name)[0], values), Type::Json));
            }
            (_, [only]) if overloads(name).is_empty() => {
                if let Some(ty) = Type::from_name(name) {
                    return self.cast(only.clone(), (ty, -1));
                }
            }
            _ => {}
        }
        self.apply(name, arguments)
    }

    /// Calls the best overload of a function or an operator.
    pub(super) fn apply(&mut self, name: &str, arguments: Vec<Typed>) -> Result<Typed> {
        let (function, types, result) =
            choose(name, &arguments.iter().map(|it| it.ty).collect::<Vec<_>>())?;
        if let Body::Window = function.body {
            fail!(WRONG_OBJECT, "window function {name} requires an OVER clause");
        }
        let arguments = arguments.into_iter().zip(types).map(|(it, ty)| self.convert(it, ty));
        let arguments = arguments.collect::<Result<Vec<_>>>()?;
        self.sequence_calls.note(name, &arguments);
        let call = Expr::Call(function, arguments);
        Ok(Typed::new(self.fold(call, result), result))
    }

    /// Converts a value to the text of its output function, which a cast does not always use.
    fn printed(&mut self, typed: Typed, is_cast: bool) -> Result<Typed> {
        Ok(match typed.ty {
            Type::Bpchar if !is_cast => Typed::new(typed.expr, Type::Text),
            Type::Bool if !is_cast => {
                let word = self.cast(typed, (Type::Text, -1))?;
                self.apply("left", vec![word, Typed::constant(1, Type::Int4)])?
            }
            _ => self.cast(typed, (Type::Text, -1))?,
        })
    }

    /// Chooses the overload for a call over several rows, and converts its arguments.
    pub(super) fn overload(
        &mut self,
        call: &ast::Call,
    ) -> Result<(&'static Function, Vec<Expr>, Type)> {
        let is_star = matches!(call.arguments[..], [ast::Expr::Star(None, _)]);
        let arguments = if is_star { Vec::new() } else { self.exprs(&call.arguments)? };
        let (function, types, result) =
            choose(&call.name.name, &arguments.iter().map(|it| it.ty).collect::<Vec<_>>())?;
        let arguments = arguments.into_iter().zip(types).map(|(it, ty)| self.convert(it, ty));
        Ok((function, arguments.collect::<Result<_>>()?, result))
    }

    /// Returns the number of references to enclosing queries.
    fn outer_references(&self) -> usize {
        self.levels.iter().rev().skip(1).map(|it| it.captures.len()).sum()
    }

    fn aggregate(&mut self, call: &ast::Call, kind: AggregateKind) -> Result<Typed> {
        let clause = self.level().clause.replace("an aggregate function");
        let (sets, references) = (self.level().sets.take(), self.outer_references());
        let (function, mut inputs, result) = self.overload(call)?;
        let (count, mut order) = (inputs.len(), Vec::new());
        for key in &call.order {
            order.push(SortKey::new(inputs.len(), key));
            inputs.push(self.expr(&key.expr)?.expr);
        }
        let filter = call.filter.as_ref().map(|it| self.condition(it, "FILTER")).transpose()?;
        // An aggregate belongs to the innermost query whose columns it reads.
        if self.outer_references() > references
            && inputs.iter().chain(&filter).all(|it| it.columns().is_empty())
        {
            return Err(Error::unsupported("an aggregate over the rows of an enclosing query"));
        } else if let Some(clause) = clause {
            fail!(GROUPING, "aggregate functions are not allowed in {clause}");
        }
        let aggregate = Aggregate {
            name: function.name,
            kind,
            result,
            inputs,
            count,
            order,
            is_distinct: call.is_distinct,
            filter,
        };
        let level = self.level();
        (level.clause, level.sets) = (None, sets);
        let may_share = level.may_share(aggregate.inputs.iter().chain(&aggregate.filter));
        let index = level
            .aggregates
            .iter()
            .position(|it| may_share && *it == aggregate)
            .unwrap_or(level.aggregates.len());
        level.aggregates.extend((index == level.aggregates.len()).then_some(aggregate));
        Ok(Typed::new(Expr::Column(level.used.len() + index), result))
    }
}

/// Refuses a conditional with a call that returns rows, which would run whatever the condition.
pub(super) fn without_sets(conditional: Expr) -> Result<Expr> {
    if conditional.contains(&mut |it| matches!(it, Expr::Column(FIRST_SET..))) {
        fail!(UNSUPPORTED, "set-returning functions are not allowed in CASE or COALESCE");
    }
    Ok(conditional)
}
