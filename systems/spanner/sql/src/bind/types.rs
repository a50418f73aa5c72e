//! Conversion of types, as chapter 10 of PostgreSQL's manual describes it.

use spanner_values::{
    Body, Coercion, Comparison, Environment, Error, Evaluator, Expr, Function, Result, Type, Value,
    Volatility, error, fail,
};

use super::Binder;
use super::declared::common_declared;
use super::literals::{depends_on_session, parse_frozen};
use crate::catalog::Column;
use crate::logical::Typed;

/// A plan holds no larger constant in place of the operation that computes it.
const MAX_FOLDED_BYTES: usize = 1 << 20;

impl Binder<'_> {
    /// Converts an expression to a type for which it has a cast.
    pub fn convert(&mut self, typed: Typed, to: Type) -> Result<Expr> {
        let base = to.scalar();
        let has_names = base == Type::Regconfig || self.environment.names.has_names_of(base);
        if base.is_oid_alias() && !has_names {
            return Err(Error::unsupported(format!("the type {base}")));
        }
        self.has_user_types |=
            matches!(base, Type::Enum(_) | Type::Regtype) && !self.names.scope.is_stored;
        if let (Type::Record, Type::Composite(columns)) = (typed.ty, to)
            && to.is_named_record()
        {
            return self.convert_record(typed, columns, Coercion::Implicit);
        }
        Ok(match (typed.expr, typed.ty) {
            (expr, from) if from == to || from.is_record() && to.is_record() => expr,
            (Expr::Constant(value, _), Type::Unknown) if value.is_null() => {
                Expr::Constant(value, to)
            }
            (Expr::Constant(value, _), Type::Unknown) => {
                if base.is_named_record() {
                    self.check_record_literal(value.text())?;
                }
                self.is_transient |= depends_on_session(value.text(), base);
                self.footprint.reads_catalog |=
                    is_in_catalog(base) && value.text().parse::<u32>().is_err();
                let parsed = self.parse_literal(value.text(), to)?;
                if let Some(literals) = &mut self.literals {
                    literals.note_conversion(&value, to, &parsed);
                }
                Expr::Constant(parsed, to)
            }
            (Expr::Parameter(index), Type::Unknown) => {
                if ![Type::Unknown, to]
                    .contains(&std::mem::replace(&mut self.parameters[index], to))
                {
                    fail!(
                        AMBIGUOUS_PARAMETER,
                        "inconsistent types deduced for parameter ${}",
                        index + 1
                    );
                }
                if self.has_released_order {
                    self.early_parameters.push(index);
                }
                Expr::Parameter(index)
            }
            (expr, from) => {
                if let Expr::Parameter(index) = expr
                    && self.early_parameters.contains(&index)
                {
                    self.note_second_use(index, from, to);
                }
                self.footprint.reads_catalog |= is_in_catalog(base);
                self.fold(Expr::Cast(from, to, expr.into()), to)
            }
        })
    }

    /// Reads a string as a type. One of a stored text means the same in every session.
    fn parse_literal(&self, string: &str, ty: Type) -> Result<Value> {
        if !self.names.scope.is_stored {
            return ty.parse(string, self.environment);
        }
        let names = self.names.clone();
        let environment = Environment { names, ..self.environment.with_default_styles() };
        match &self.view {
            Some(view) => parse_frozen(view, string, ty, &environment),
            None => ty.parse(string, &environment),
        }
    }

    /// Converts an argument of a clause or an operator.
    pub fn require(&mut self, typed: Typed, to: Type, place: &str) -> Result<Expr> {
        if !typed.ty.converts(to, Coercion::Assignment) {
            fail!(TYPE_MISMATCH, "argument of {place} must be type {to}, not type {}", typed.ty);
        }
        self.convert(typed, to)
    }

    /// Converts a value that is stored in a column.
    pub fn assign(&mut self, typed: Typed, column: &Column) -> Result<Expr> {
        let ty = column.ty();
        let typed = self.with_later_type(typed, ty);
        if !typed.ty.converts(ty, Coercion::Assignment) {
            let error = error!(
                TYPE_MISMATCH,
                "column \"{}\" is of type {ty} but expression is of type {}", column.name, typed.ty
            );
            return Err(error.with_hint("You will need to rewrite or cast the expression."));
        }
        self.infer_domain(&typed, column.domain);
        let expr = self.convert(typed, ty)?;
        Ok(if column.modifier < 0 {
            expr
        } else {
            Expr::Fit(ty, column.modifier, false, expr.into())
        })
    }

    pub fn cast(&mut self, typed: Typed, (ty, modifier): (Type, i32)) -> Result<Typed> {
        if let (Type::Int4, Type::Letter) | (Type::Letter, Type::Int4) = (typed.ty, ty) {
            return Err(Error::unsupported(format!("a cast from {} to {ty}", typed.ty)));
        } else if let (Type::Int4 | Type::Int8, Type::Bit) = (typed.ty, ty) {
            let length = Typed::constant(modifier.max(1), Type::Int4);
            return Ok(Typed { modifier, ..self.apply("bit", vec![typed, length])? });
        } else if !typed.ty.converts(ty, Coercion::Explicit) {
            fail!(CANNOT_COERCE, "cannot cast type {} to {ty}", typed.ty);
        }
        if typed.ty == ty && !self.has_released_order {
            // This cast gives a parameter the same type in PostgreSQL.
            self.early_parameters.retain(|index| typed.expr != Expr::Parameter(*index));
        }
        let expr = self.convert(typed, ty)?;
        let expr = if modifier < 0 {
            expr
        } else {
            self.fold(Expr::Fit(ty, modifier, true, expr.into()), ty)
        };
        Ok(Typed { expr, ty, modifier, declared: None })
    }

    /// Gives a literal of unknown type the type text.
    pub fn settle(&mut self, typed: Typed) -> Result<Typed> {
        let typed = self.with_later_type(typed, Type::Text);
        if typed.ty == Type::Unknown { self.cast(typed, (Type::Text, -1)) } else { Ok(typed) }
    }

    /// Computes an operation on constants now. One that fails may stand in a branch never taken.
    pub(super) fn fold(&self, expr: Expr, ty: Type) -> Expr {
        let has = |wanted: Value| {
            expr.arguments()
                .iter()
                .any(|it| matches!(it, Expr::Constant(value, _) if *value == wanted))
        };
        // As in PostgreSQL, a constant that decides the result spares the other arguments.
        let decisive = match &expr {
            Expr::Call(function, _) if !matches!(function.body, Body::Scalar(_)) => return expr,
            Expr::Cast(..) | Expr::Array(..) if self.is_verbatim => return expr,
            // Sessions with other styles share the plan.
            _ if expr.is_styled_cast() => return expr,
            Expr::Call(function, _) => function.is_strict.then_some(Value::Null),
            Expr::Compare(..) => Some(Value::Null),
            Expr::And(_) => Some(false.into()),
            Expr::Or(_) => Some(true.into()),
            _ => None,
        };
        if let Some(value) = decisive.filter(|it| has(it.clone())) {
            return Expr::Constant(value, ty);
        }
        let is_constant = expr.arguments().iter().all(|it| matches!(it, Expr::Constant(..)));
        if is_constant
            && expr.volatility() == Volatility::Immutable
            && let Ok(value) = Evaluator::new(self.environment, &[]).evaluate(&expr)
            && value.size() < MAX_FOLDED_BYTES
        {
            return Expr::Constant(value, ty);
        }
        expr
    }

    /// Converts the branches of a construct to their common type. The second result has that type,
    /// and reads the column 0.
    pub(super) fn unify(&mut self, all: Vec<Typed>, construct: &str) -> Result<(Vec<Expr>, Typed)> {
        let declared = common_declared(&all);
        let ty = common_type(all.iter().map(|it| it.ty), construct)?;
        let modifier = all
            .first()
            .map(|it| it.modifier)
            .filter(|first| all.iter().all(|it| it.ty == ty && it.modifier == *first));
        let exprs = all.into_iter().map(|typed| self.convert(typed, ty)).collect::<Result<_>>()?;
        Ok((exprs, Typed { expr: Expr::Column(0), ty, modifier: modifier.unwrap_or(-1), declared }))
    }

    /// Converts an operand of a comparison. A column stays bare if it can, so its index applies.
    pub(super) fn comparable(&mut self, typed: Typed, ty: Type) -> Result<Expr> {
        match (&typed.expr, typed.ty, ty) {
            // PostgreSQL shows this cast in a stored text. A plan has no need of it.
            (_, Type::Varchar, Type::Text) if self.is_verbatim => return self.convert(typed, ty),
            (Expr::Cast(Type::Varchar, Type::Text, inner), _, Type::Text) if !self.is_verbatim => {
                return Ok((**inner).clone());
            }
            _ => {}
        }
        let is_number_of_xid = ty == Type::Xid && typed.ty.is_integer();
        if typed.ty.is_stored_as(ty) || is_number_of_xid {
            Ok(typed.expr)
        } else {
            self.convert(typed, ty)
        }
    }

    pub(super) fn compare(&mut self, how: Comparison, left: Typed, right: Typed) -> Result<Expr> {
        let ty = comparison_type(left.ty, how.symbol(), right.ty)?;
        self.check_operand(how, &left)?;
        self.check_operand(how, &right)?;
        let pair = [self.comparable(left, ty)?, self.comparable(right, ty)?];
        Ok(self.fold(Expr::Compare(how, pair.into()), Type::Bool))
    }
}

/// Returns whether the text of a type's values is a name that users define.
fn is_in_catalog(ty: Type) -> bool {
    ty.is_oid_alias() && !matches!(ty, Type::Regtype | Type::Regconfig)
}

/// Returns the type in which two values are compared.
pub fn comparison_type(left: Type, symbol: &str, right: Type) -> Result<Type> {
    use Type::*;
    let is_number = |ty: Type| ty.category().0 == 'N' && !ty.is_oid();
    let found = match (left, right) {
        (Unknown | Varchar, Unknown | Varchar) => Some(Text),
        (Unknown, Cidr) | (Cidr, Unknown) => Some(Inet),
        (Xid, Int2 | Int4) => Some(Xid),
        (NodeTree, Unknown | Text | NodeTree) | (Unknown | Text, NodeTree) => Some(Text),
        _ if left.is_record() && right.is_record() => Some(Record),
        (Unknown, known) | (known, Unknown) => Some(if known.is_oid() { Oid } else { known }),
        _ if left == right => Some(left),
        (Bpchar, Varchar) | (Varchar, Bpchar) => Some(Bpchar),
        _ if [left, right].iter().all(|it| it.category().0 == 'S' || *it == Letter) => Some(Text),
        _ if left.is_string() || right.is_string() => None,
        (Float4, other) | (other, Float4) if is_number(other) => Some(Float8),
        _ if left.converts(right, Coercion::Implicit) => Some(right),
        _ => right.converts(left, Coercion::Implicit).then_some(left),
    };
    match found {
        Some(ty) if ty.is_comparable() => Ok(ty),
        Some(Xid) if matches!(symbol, "=" | "<>") => Ok(Xid),
        Some(Aclitem) if symbol == "=" => Ok(Aclitem),
        Some(ty @ Array(Xid | Aclitem)) if matches!(symbol, "=" | "<>") => Ok(ty),
        _ => Err(undefined(symbol, &[left, right])),
    }
}

/// Returns the type of a UNION, a CASE or the like (section 10.5).
pub fn common_type(types: impl Iterator<Item = Type> + Clone, construct: &str) -> Result<Type> {
    let converts = |from: Type, to| from.converts(to, Coercion::Implicit);
    let mut best = Type::Unknown;
    for ty in types.clone().filter(|ty| *ty != Type::Unknown) {
        if best != Type::Unknown && best.category() != ty.category() {
            fail!(TYPE_MISMATCH, "{construct} types {best} and {ty} cannot be matched");
        } else if best == Type::Unknown
            || !best.is_preferred() && converts(best, ty) && !converts(ty, best)
        {
            best = ty;
        }
    }
    match types.into_iter().find(|ty| !converts(*ty, best)) {
        Some(ty) => fail!(CANNOT_COERCE, "{construct} could not convert type {ty} to {best}"),
        None => Ok(if best == Type::Unknown { Type::Text } else { best }),
    }
}

/// A function, and the types of its arguments and its result in one call.
pub struct Overload {
    pub function: &'static Function,
    pub types: Vec<Type>,
    pub result: Type,
}

/// Chooses among the overloads of a function or an operator (sections 10.2 and 10.3).
pub fn choose(name: &str, given: &[Type]) -> Result<Overload> {
    if name == "unnest" && given == [Type::Unknown] {
        // No array of an unknown type is a candidate, so it would be read as a `tsvector`.
        fail!(AMBIGUOUS_FUNCTION, "{} is not unique", signature(name, given));
    }
    let mut all: Vec<Overload> =
        spanner_values::overloads(name).iter().filter_map(|it| instantiate(it, given)).collect();
    let count = |it: &Overload, test: &dyn Fn(Type, Type) -> bool| {
        given.iter().zip(&it.types).filter(|(from, to)| test(**from, **to)).count()
    };
    if let ([Type::Unknown, known] | [known, Type::Unknown], true) = (given, is_operator(name)) {
        retain_best(&mut all, |it| usize::from(it.types == [*known, *known]));
    }
    retain_best(&mut all, |it| count(it, &|from, to| from == to));
    retain_best(&mut all, |it| {
        count(it, &|from, to| from == to || to.is_preferred() && from.category() == to.category())
    });
    retain_best(&mut all, |it| count(it, &|from, to| from == Type::Unknown && to.is_string()));
    let unknown = |it: &Overload| {
        let types = given.iter().zip(&it.types).filter(|(from, _)| **from == Type::Unknown);
        types.map(|(_, to)| to.category()).collect::<Vec<_>>()
    };
    if all.iter().all(|it| unknown(it) == unknown(&all[0])) {
        let is_preferred = |from, to: Type| from == Type::Unknown && to.is_preferred();
        retain_best(&mut all, |it| count(it, &is_preferred));
    }
    if all.len() > 1 {
        assume_known_type(&mut all, given);
    }
    match all.len() {
        0 => Err(undefined(name, given)),
        1 if matches!(all[0].function.body, Body::Missing) => {
            Err(Error::unsupported(signature(name, given)))
        }
        1 => Ok(all.remove(0)),
        _ => fail!(AMBIGUOUS_FUNCTION, "{} is not unique", signature(name, given)),
    }
}

pub(super) fn retain_best<T, Score: Ord>(all: &mut Vec<T>, score: impl Fn(&T) -> Score) {
    let best = all.iter().map(&score).max();
    all.retain(|it| Some(score(it)) == best);
}

/// Takes the last step of the choice. If all known arguments have one type, and only one overload
/// accepts that type for the unknown ones too, that overload remains.
fn assume_known_type(all: &mut Vec<Overload>, given: &[Type]) {
    let mut known = given.iter().filter(|it| **it != Type::Unknown);
    let Some(first) = known.next() else { return };
    let accepts = |it: &Overload| it.types.iter().all(|to| first.converts(*to, Coercion::Implicit));
    if known.all(|it| it == first) && all.iter().filter(|it| accepts(it)).count() == 1 {
        all.retain(accepts);
    }
}

fn instantiate(function: &'static Function, given: &[Type]) -> Option<Overload> {
    let declared = &function.arguments;
    if given.len() < declared.len() || given.len() > declared.len() && !function.is_variadic {
        return None;
    }
    let declared = |index: usize| declared[index.min(declared.len() - 1)];
    let mut elements = Vec::new();
    for (index, ty) in given.iter().enumerate().filter(|(_, ty)| **ty != Type::Unknown) {
        match declared(index) {
            Type::Any if function.takes_types => {}
            Type::Any => elements.push(*ty),
            Type::ANY_ENUM if matches!(ty, Type::Enum(_)) => elements.push(*ty),
            Type::Array(Type::Any) => elements.push(ty.element()?),
            _ => {}
        }
    }
    let needs_type = |ty: &Type| matches!(*ty, Type::Array(Type::Any) | Type::ANY_ENUM);
    if elements.is_empty() && function.arguments.iter().any(needs_type) {
        return None;
    }
    let element = common_type(elements.into_iter(), "").ok()?;
    let resolve = |ty| match ty {
        Type::Any | Type::ANY_ENUM => Some(element),
        Type::Array(Type::Any) => element.array(),
        ty => Some(ty),
    };
    let argument = |(index, ty): (usize, &Type)| match declared(index) {
        Type::Any if function.takes_types && *ty != Type::Unknown => Some(*ty),
        declared => resolve(declared),
    };
    let types = given.iter().enumerate().map(argument).collect::<Option<Vec<_>>>()?;
    let fits = given.iter().zip(&types).all(|(from, to)| from.converts(*to, Coercion::Implicit));
    fits.then_some(Overload { function, types, result: resolve(function.result)? })
}

fn is_operator(name: &str) -> bool {
    !name.starts_with(|first: char| first.is_alphabetic() || first == '_')
}

fn signature(name: &str, types: &[Type]) -> String {
    let names: Vec<_> = types.iter().map(Type::to_string).collect();
    match &names[..] {
        [left, right] if is_operator(name) => format!("operator {left} {name} {right}"),
        [only] if is_operator(name) => format!("operator {name} {only}"),
        _ => format!("function {name}({})", names.join(", ")),
    }
}

fn undefined(name: &str, types: &[Type]) -> Error {
    // A call can also be a cast to a type.
    let is_type = || {
        spanner_syntax::parse_type(name)
            .is_err_and(|it| it.code == spanner_values::code::UNSUPPORTED)
    };
    let is_foreign = || {
        is_operator(name)
            || name.starts_with("_pg_")
            || spanner_values::is_in_postgres(name)
            || is_type()
    };
    let is_missing = match (name, types) {
        ("_pg_expandarray", [only]) => only.element().is_some(),
        _ => {
            spanner_values::overloads(name).is_empty() && comparison(name).is_none() && is_foreign()
        }
    };
    if is_missing {
        return Error::unsupported(signature(name, types));
    }
    let error = error!(UNDEFINED_FUNCTION, "{} does not exist", signature(name, types));
    error.with_hint("You might need to add explicit type casts.")
}

pub fn comparison(symbol: &str) -> Option<Comparison> {
    Comparison::ALL.into_iter().find(|it| it.symbol() == symbol)
}
