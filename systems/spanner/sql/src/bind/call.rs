//! Calls of functions, aggregates and operators.

use spanner_syntax::ast;
use spanner_values::{
    AggregateKind, Body, Comparison, Error, Expr, Function, Origin, Result, Type, Volatility, fail,
    overloads,
};

use super::declared::declared_result;
use super::expression::record;
use super::type_calls::called_type;
use super::types::{Overload, choose};
use super::{Binder, Captured};
use crate::logical::{Aggregate, Field, FromItem, Query, Typed};

/// Until a query is complete, its calls that return rows have column numbers from here.
pub const FIRST_SET: usize = usize::MAX / 2;

/// The parameters of `make_interval`, each of which is 0 by default.
const INTERVAL_PARTS: [&str; 7] = ["years", "months", "weeks", "days", "hours", "mins", "secs"];

/// Functions with their numbers of arguments, and the type of a first argument that has none.
/// PostgreSQL rejects these calls, but stored texts may have them.
const ASSUMED_TYPES: [(&str, usize, Type); 4] = [
    ("array_lower", 2, Type::Int2Vector),
    ("array_to_string", 2, Type::Array(&Type::Text)),
    ("array_upper", 2, Type::Int2Vector),
    ("trunc", 1, Type::Float8),
];

impl Binder<'_> {
    pub(super) fn call(&mut self, call: &ast::Call) -> Result<Typed> {
        if let Some(typed) = self.routine_call(call)? {
            let is_set = matches!(&typed.expr, Expr::Routine(it, _) if it.returns_set);
            return if is_set { self.set_column(typed) } else { Ok(typed) };
        } else if let Some(record) = self.json_record(call)? {
            self.has_open_call |= self.is_unqualified(call);
            return Ok(record);
        }
        let name = call.name.name.as_str();
        let body = overloads(name).first().map(|it| it.body);
        let home = if name.starts_with("_pg_") { "information_schema" } else { "pg_catalog" };
        if !self.is_of_extension(&call.name)?
            && let Some(schema) = call.name.schema.as_ref().filter(|it| *it != home)
        {
            self.names.find_schema(schema)?;
            fail!(UNDEFINED_FUNCTION, "function {schema}.{name} does not exist");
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
        if let Some(Body::Set(_)) = body { self.set_column(typed) } else { Ok(typed) }
    }

    /// Returns the column that holds the rows of a call.
    pub(super) fn set_column(&mut self, typed: Typed) -> Result<Typed> {
        if let Some(key) = self.grouped_set(&typed) {
            return Ok(key);
        }
        let is_nested = typed.expr.columns().iter().any(|it| *it >= FIRST_SET);
        let (Some(sets), false) = (&mut self.level().sets, is_nested) else {
            fail!(UNSUPPORTED, "set-returning functions are not allowed here");
        };
        let index = sets.iter().position(|it| *it == typed.expr).unwrap_or(sets.len());
        sets.extend((index == sets.len()).then_some(typed.expr));
        Ok(Typed::new(Expr::Column(FIRST_SET + index), typed.ty).declared_as(typed.declared))
    }

    /// Binds a call that is neither an aggregate nor a window function.
    pub(super) fn scalar_call(&mut self, call: &ast::Call) -> Result<Typed> {
        let name = call.name.name.as_str();
        if name.contains('/') {
            fail!(UNDEFINED_FUNCTION, "function {name} does not exist");
        }
        let mut arguments = match name {
            "make_interval" => self.named_arguments(&call.arguments, &INTERVAL_PARTS)?,
            _ => self.exprs(&call.arguments)?,
        };
        self.note_built_in_call(call, &arguments);
        self.footprint.reads_catalog |= reads_catalog(name);
        if let ([only], None, Some(ty)) = (&arguments[..], &call.name.schema, Type::from_name(name))
            && (only.ty == Type::Unknown || overloads(name).is_empty())
        {
            // It is a cast.
            if self.names.hides(ty) {
                let to = ast::UserType { name: call.name.clone(), is_array: false };
                return self.user_cast(&call.arguments[0], &to);
            }
        }
        self.assume_first_type(name, &mut arguments)?;
        match (name, &mut arguments[..]) {
            ("coalesce", [_, ..]) => {
                let (choices, common) = self.unify(arguments, "COALESCE")?;
                return Ok(Typed { expr: without_sets(Expr::Coalesce(choices))?, ..common });
            }
            ("nullif", [left, right]) => return self.null_if(left.clone(), right.clone()),
            ("pg_typeof", [only]) => {
                return Ok(Typed::constant(only.type_oid(), Type::Regtype));
            }
            ("concat" | "concat_ws" | "format" | "quote_literal" | "quote_nullable", all) => {
                for argument in all {
                    *argument = self.printed(argument.clone(), name.starts_with("quote"))?;
                }
            }
            ("array_to_string", [array, ..]) => match array.ty.element() {
                // A cast would drop the padding.
                Some(Type::Bpchar) => array.ty = Type::Array(&Type::Text),
                Some(Type::Bool | Type::Inet) | None => {}
                Some(_) => *array = self.cast(array.clone(), (Type::Array(&Type::Text), -1))?,
            },
            ("to_json" | "to_jsonb", [Typed { ty: Type::Unknown, .. }]) => {
                fail!(TYPE_MISMATCH, "could not determine polymorphic type of an unknown input")
            }
            // The name of a field can be written as a call, unless a function takes the record.
            (_, [only]) if only.ty.is_record() && choose(name, &[only.ty]).is_err() => {
                let fields = self.declared_fields(only, only.expr.clone()).unwrap_or_default();
                if let Some(field) = fields.into_iter().find(|it| it.name == name)
                    && self.literals.is_none()
                    && !self.is_verbatim
                {
                    self.derivation = field.collation;
                    return Ok(field.value);
                }
            }
            (_, [only]) if !only.ty.is_record() => {
                if let Some(ty) = called_type(name, only) {
                    return self.cast_by_call(only.clone(), ty);
                }
            }
            _ => {}
        }
        self.apply(name, arguments)
    }

    /// Applies [`ASSUMED_TYPES`] to a call in a stored text.
    fn assume_first_type(&mut self, name: &str, arguments: &mut [Typed]) -> Result<()> {
        let count = arguments.len();
        if let Some(first @ Typed { ty: Type::Unknown, .. }) = arguments.first_mut()
            && !self.is_strict()
            && let Some((.., ty)) =
                ASSUMED_TYPES.iter().find(|(own, arity, _)| *own == name && *arity == count)
        {
            *first = self.cast(first.clone(), (*ty, -1))?;
        }
        Ok(())
    }

    fn null_if(&mut self, mut left: Typed, right: Typed) -> Result<Typed> {
        let ty = super::types::comparison_type(left.ty, "=", right.ty)?;
        // A row keeps its type, but a domain does not.
        let declared = if ty.is_record() { left.declared } else { None };
        let stays = declared.is_some()
            || left.ty.is_integer() && ty.is_integer()
            || left.ty == Type::Float4
            || left.ty.category().0 == 'D';
        if !stays {
            left = self.cast(left, (ty, -1))?;
        }
        let copy = self.repeat(&left)?;
        let test = self.compare(Comparison::Equal, copy, right)?;
        let parts = vec![test, Expr::Constant(Default::default(), left.ty), left.expr];
        Ok(Typed::new(Expr::Case(parts), left.ty).declared_as(declared))
    }

    /// Binds `unnest` of several arrays in FROM. NULLs fill up the shorter ones.
    pub(super) fn unnest_together(
        &mut self,
        call: &ast::Call,
        is_numbered: bool,
        alias: &ast::Alias,
    ) -> Result<FromItem> {
        let bind = |binder: &mut Self| {
            let field = |argument| {
                let (array, collation) = binder.apart(|it| it.operand(argument))?;
                Ok(Field::new("unnest", binder.apply("unnest", vec![array])?).derived(collation))
            };
            call.arguments.iter().map(field).collect::<Result<Vec<_>>>()
        };
        let Captured { bound: mut fields, captures, .. } = self.capturing(|it| it.within(bind))?;
        let calls = fields.iter().map(|it| it.value.expr.clone()).collect();
        if is_numbered {
            fields.push(Field::new("ordinality", Typed::constant(0, Type::Int8)));
        }
        let query = Query::Functions { calls, is_numbered };
        self.leaf(alias, fields, query, captures)
    }

    /// Calls the best overload of a function or an operator.
    pub(super) fn apply(&mut self, name: &str, arguments: Vec<Typed>) -> Result<Typed> {
        let Overload { function, types, result } =
            choose(name, &arguments.iter().map(|it| it.ty).collect::<Vec<_>>())?;
        if let Body::Window = function.body {
            fail!(WRONG_OBJECT, "window function {name} requires an OVER clause");
        }
        self.check_trigram_operator(function)?;
        let declared = declared_result(function, &arguments);
        let arguments = self.inputs(function, arguments, types)?;
        self.sequence_calls.note(name, &arguments);
        self.volatile_calls += usize::from(function.volatility == Volatility::Volatile);
        let call = self.collated_call(function, arguments)?;
        Ok(Typed::new(self.fold(call, result), result).declared_as(declared))
    }

    /// Converts the arguments of a call to the form in which its function takes them.
    fn inputs(
        &mut self,
        function: &Function,
        arguments: Vec<Typed>,
        types: Vec<Type>,
    ) -> Result<Vec<Expr>> {
        self.check_argument_collations(function.name, &arguments)?;
        let mut converted = Vec::new();
        for (argument, ty) in arguments.into_iter().zip(types) {
            converted.push(Typed::new(self.convert(argument, ty)?, ty));
        }
        if !function.takes_types {
            return Ok(converted.into_iter().map(|it| it.expr).collect());
        }
        let fields = converted.into_iter().map(|it| (String::new(), it)).collect();
        let all = record(Origin::Arguments, fields).expr;
        Ok(match overloads(&format!("{}/input", function.name)) {
            [prepare] => vec![Expr::Call(prepare, vec![all])],
            _ => vec![all],
        })
    }

    /// Binds arguments that may have names, and puts them in order. Those left out are 0.
    fn named_arguments(&mut self, given: &[ast::Expr], names: &[&str]) -> Result<Vec<Typed>> {
        let mut values = vec![None; names.len()];
        let mut has_name = false;
        for (index, argument) in given.iter().enumerate() {
            let (place, value) = match argument {
                ast::Expr::Operator(symbol, pair, _)
                    if symbol == "=>"
                        && let [ast::Expr::String(name), value] = &pair[..] =>
                {
                    has_name = true;
                    (names.iter().position(|it| it == name), value)
                }
                _ if has_name => fail!(SYNTAX, "positional argument cannot follow named argument"),
                _ => (Some(index), argument),
            };
            match place.and_then(|place| values.get_mut(place)) {
                Some(free @ None) => *free = Some(self.expr(value)?),
                Some(_) => fail!(SYNTAX, "an argument is given more than once"),
                None => fail!(UNDEFINED_FUNCTION, "the function has no such argument"),
            }
        }
        Ok(values.into_iter().map(|it| it.unwrap_or(Typed::constant(0, Type::Int4))).collect())
    }

    /// Converts a value to the text of its output function, which a cast does not always use.
    fn printed(&mut self, typed: Typed, is_cast: bool) -> Result<Typed> {
        Ok(match typed.ty {
            Type::Bpchar if !is_cast => Typed::new(typed.expr, Type::Text),
            Type::Inet if !is_cast => self.apply("abbrev", vec![typed])?,
            Type::Bool if !is_cast => {
                let word = self.cast(typed, (Type::Text, -1))?;
                self.apply("left", vec![word, Typed::constant(1, Type::Int4)])?
            }
            _ => self.cast(typed, (Type::Text, -1))?,
        })
    }

    /// Binds the arguments of a call over several rows.
    pub(super) fn row_arguments(&mut self, call: &ast::Call) -> Result<Vec<Typed>> {
        self.check_star(call)?;
        Ok(match &call.arguments[..] {
            [ast::Expr::Star(None, _)] => Vec::new(),
            // The key of WITHIN GROUP is written last.
            [key, direct @ ..] if call.is_within_group => {
                let mut arguments = self.exprs(direct)?;
                arguments.insert(0, self.operand(key)?);
                arguments
            }
            all => self.exprs(all)?,
        })
    }

    /// Chooses the overload for such a call, and converts its arguments. The last two results are
    /// the type of the call, and its declared type.
    pub(super) fn overload(
        &mut self,
        call: &ast::Call,
        arguments: Vec<Typed>,
    ) -> Result<(&'static Function, Vec<Expr>, Type, Option<u32>)> {
        self.note_built_in_call(call, &arguments);
        let given = Vec::from_iter(arguments.iter().map(|it| it.ty));
        let is_matrix = matches!(given[..], [Type::Array(_)]) && self.matrix_calls.contains(call);
        let name = if is_matrix { "array_agg/arrays" } else { &call.name.name };
        let Overload { function, types, result } = choose(name, &given)?;
        let declared = declared_result(function, &arguments);
        Ok((function, self.inputs(function, arguments, types)?, result, declared))
    }

    /// Returns the number of references to enclosing queries.
    fn outer_references(&self) -> usize {
        self.levels.iter().rev().skip(1).map(|it| it.captures.len()).sum()
    }

    fn aggregate(&mut self, call: &ast::Call, kind: AggregateKind) -> Result<Typed> {
        let clause = self.level().clause.replace("an aggregate function");
        let (sets, references) = (self.level().sets.take(), self.outer_references());
        let arguments = self.row_arguments(call)?;
        let written = Vec::from_iter(arguments.iter().map(|it| it.expr.clone()));
        let (function, mut inputs, result, declared) = self.overload(call, arguments)?;
        let count = inputs.len();
        if call.is_within_group {
            self.check_order(result)?;
        }
        let filter = call.filter.as_ref().map(|it| self.condition(it, "FILTER")).transpose()?;
        let order = self.aggregate_order(call, kind, &written, &mut inputs)?;
        // An aggregate belongs to the innermost query whose columns it reads.
        if self.outer_references() > references
            && inputs.iter().chain(&filter).all(|it| it.columns().is_empty())
        {
            return Err(Error::unsupported("an aggregate over the rows of an enclosing query"));
        } else if let Some(clause) = clause {
            fail!(GROUPING, "aggregate functions are not allowed in {clause}");
        }
        self.check_recursive_aggregate()?;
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
        let mut expr = Expr::Column(level.used.len() + index);
        if function.name == "array_agg/arrays" {
            expr = Expr::Call(&overloads("array/matrix")[0], vec![expr]);
        }
        Ok(Typed::new(expr, result).declared_as(declared))
    }
}

/// Refuses a conditional with a call that returns rows, which would run whatever the condition.
pub(super) fn without_sets(conditional: Expr) -> Result<Expr> {
    if conditional.contains(&mut |it| matches!(it, Expr::Column(FIRST_SET..))) {
        fail!(UNSUPPORTED, "set-returning functions are not allowed in CASE or COALESCE");
    }
    Ok(conditional)
}

/// Returns whether a function needs the latest catalog.
fn reads_catalog(name: &str) -> bool {
    let prefixes = ["pg_get_", "pg_has_", "pg_identify_", "has_", "to_reg", "current_schema"];
    let suffixes = ["_is_visible", "_description", "_size", "format_type", "_last_value"];
    prefixes.iter().any(|it| name.starts_with(it)) || suffixes.iter().any(|it| name.ends_with(it))
}
