//! Expressions whose names and types are resolved, and their evaluation.
//!
//! Evaluation never waits. At a subquery or a function of the session it stops, and names the
//! [`Effect`] that it needs. The caller performs it, and evaluates the expression again with the
//! results so far. So a branch that is not taken has no effect, and every effect happens once.

use std::sync::Arc;

use crate::functions::{Body, Function, Volatility};
use crate::size::check_size;
use crate::value::check_comparable;
use crate::{Comparison, Environment, Error, Record, Result, Shape, Type, Value, cast, code, fit};

/// In a comparison, these stand for finite times outside the range of a timestamp.
const BEFORE_ALL_TIMES: i64 = i64::MIN + 1;
const AFTER_ALL_TIMES: i64 = i64::MAX - 1;

/// An operation and its arguments.
#[derive(Clone, Debug)]
pub enum Expr {
    /// A value.
    Constant(Value, Type),
    /// A column of the current row.
    Column(usize),
    /// A parameter of the statement, from 0.
    Parameter(usize),
    /// A value that an enclosing query has put in this slot.
    Outer(usize),
    /// A function or an operator.
    Call(&'static Function, Vec<Expr>),
    /// A comparison of two values of the same kind.
    Compare(Comparison, Box<[Expr; 2]>),
    /// A comparison of a value with any element of an array. The flag says that it is sorted.
    Any(Comparison, bool, Box<[Expr; 2]>),
    /// IS DISTINCT FROM.
    Distinct(Box<[Expr; 2]>),
    /// AND.
    And(Vec<Expr>),
    /// OR.
    Or(Vec<Expr>),
    /// NOT.
    Not(Box<Expr>),
    /// IS NULL.
    IsNull(Box<Expr>),
    /// Pairs of a condition and a result, and then the result of ELSE.
    Case(Vec<Expr>),
    /// COALESCE.
    Coalesce(Vec<Expr>),
    /// An array with elements of this type.
    Array(Type, Vec<Expr>),
    /// A cast from one type to another.
    Cast(Type, Type, Box<Expr>),
    /// The modifier of a type. The flag says that the cast is explicit.
    Fit(Type, i32, bool, Box<Expr>),
    /// The subquery with this number, and the values that it takes from the current row.
    Subquery(usize, Vec<Expr>),
    /// A record.
    Record(Arc<Shape>, Vec<Expr>),
    /// A call of a user's function or procedure.
    Routine(Arc<RoutineCall>, Vec<Expr>),
}

/// What a call of a user's routine has besides the values of its arguments.
#[derive(Clone, PartialEq, Debug)]
pub struct RoutineCall {
    /// The OID of the routine.
    pub oid: u32,
    /// Its declared volatility.
    pub volatility: Volatility,
    /// Whether it returns a set.
    pub returns_set: bool,
    /// The arguments that the call gives. The other parameters have their defaults.
    pub arguments: Vec<RoutineArgument>,
    /// The type that `anyelement` stands for.
    pub element: Option<Type>,
    /// The OID of that type, if it is a domain, the row of a table, or an array of those.
    pub declared_element: Option<u32>,
    /// The columns that the caller expects, if the routine returns `record`.
    pub columns: Option<Arc<Shape>>,
    /// The collation of its arguments, if that has only the letters of ASCII.
    pub collation: Option<&'static str>,
    /// The routine's body, if the call runs without a session.
    pub inlined: Inlined,
}

/// An expression without effects over a row of a call's arguments. It does not count when calls are
/// compared, so that the call in a query finds the index that has it.
#[derive(Clone, Debug, Default)]
pub struct Inlined(pub Option<Expr>);

impl PartialEq for Inlined {
    fn eq(&self, _: &Inlined) -> bool {
        true
    }
}

/// An argument of a [`RoutineCall`].
#[derive(Clone, PartialEq, Debug)]
pub struct RoutineArgument {
    /// The place of its parameter among all those of the routine.
    pub parameter: usize,
    /// Its type.
    pub ty: Type,
    /// The text before it, such as `VARIADIC ` or `name => `.
    pub prefix: String,
}

/// Equal expressions can replace each other, so their constants must be identical.
impl PartialEq for Expr {
    fn eq(&self, other: &Expr) -> bool {
        use Expr::*;
        let is_same_operation = match (self, other) {
            (Constant(a, s), Constant(b, t)) => s == t && a.is_identical(b),
            (Column(a), Column(b))
            | (Parameter(a), Parameter(b))
            | (Outer(a), Outer(b))
            | (Subquery(a, _), Subquery(b, _)) => a == b,
            (Call(a, _), Call(b, _)) => a == b,
            (Compare(a, _), Compare(b, _)) => a == b,
            (Any(a, s, _), Any(b, t, _)) => (a, s) == (b, t),
            (Array(a, _), Array(b, _)) => a == b,
            (Record(a, _), Record(b, _)) => a == b,
            (Routine(a, _), Routine(b, _)) => a == b,
            (Cast(a, s, _), Cast(b, t, _)) => (a, s) == (b, t),
            (Fit(a, m, s, _), Fit(b, n, t, _)) => (a, m, s) == (b, n, t),
            (Distinct(_), Distinct(_))
            | (And(_), And(_))
            | (Or(_), Or(_))
            | (Not(_), Not(_))
            | (IsNull(_), IsNull(_))
            | (Case(_), Case(_))
            | (Coalesce(_), Coalesce(_)) => true,
            _ => false,
        };
        is_same_operation && self.arguments() == other.arguments()
    }
}

/// Work that an expression cannot do by itself.
#[derive(Debug)]
pub enum Effect {
    /// Runs a subquery with these arguments. One of ANY that has none gets the compared value.
    Subquery(usize, Vec<Value>),
    /// Calls a function of the session.
    Call(&'static Function, Vec<Value>),
    /// Calls a routine of a user.
    Routine(Arc<RoutineCall>, Vec<Value>),
}

/// The reason why an evaluation has no value.
#[derive(Debug)]
pub enum Stop {
    /// It has failed.
    Failed(Error),
    /// It needs the result of an effect.
    Needs(Box<Effect>),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Stop {
        Stop::Failed(error)
    }
}

/// One attempt to evaluate expressions.
pub struct Evaluator<'a> {
    /// The facts of the statement.
    pub environment: &'a Environment,
    /// The current row.
    pub row: &'a [Value],
    /// The values of [`Expr::Parameter`].
    pub parameters: &'a [Value],
    /// The values of [`Expr::Outer`].
    pub slots: &'a [Value],
    /// The results of the subqueries that run once, by their numbers.
    pub known: &'a [Option<Value>],
    /// The results of the effects of earlier attempts, in order.
    pub results: &'a [Value],
}

impl<'a> Evaluator<'a> {
    /// Prepares to evaluate expressions that depend only on a row.
    pub fn new(environment: &'a Environment, row: &'a [Value]) -> Self {
        Evaluator { environment, row, parameters: &[], slots: &[], known: &[], results: &[] }
    }

    /// Evaluates an expression.
    pub fn evaluate(&mut self, expr: &Expr) -> Result<Value, Stop> {
        let get = |values: &[Value], index: &usize| values.get(*index).cloned().unwrap_or_default();
        Ok(match expr {
            Expr::Constant(value, _) => value.clone(),
            Expr::Column(index) => get(self.row, index),
            Expr::Parameter(index) => get(self.parameters, index),
            Expr::Outer(slot) => get(self.slots, slot),
            Expr::Call(function, arguments) => self.call(function, arguments)?,
            Expr::Compare(how, pair) => self.compare(*how, pair)?,
            Expr::Record(shape, fields) => Record::value(shape, self.all(fields)?)?,
            Expr::Any(how, is_sorted, pair) => {
                let value = self.evaluate(&pair[0])?;
                let array = match &pair[1] {
                    Expr::Subquery(number, arguments) if *is_sorted && arguments.is_empty() => {
                        self.set_for(*number, &value)?
                    }
                    array => self.evaluate(array)?,
                };
                any(*how, *is_sorted, &value, &array)?
            }
            Expr::Distinct(pair) => {
                let (left, right) = (self.evaluate(&pair[0])?, self.evaluate(&pair[1])?);
                check_comparable(&left, &right)?;
                (left != right).into()
            }
            Expr::And(terms) => self.connect(terms, false)?,
            Expr::Or(terms) => self.connect(terms, true)?,
            Expr::Not(inner) => match self.evaluate(inner)? {
                Value::Bool(truth) => Value::Bool(!truth),
                _ => Value::Null,
            },
            Expr::IsNull(inner) => self.evaluate(inner)?.is_null().into(),
            Expr::Case(parts) => {
                for pair in parts.chunks(2) {
                    if pair.len() == 1 || self.evaluate(&pair[0])?.is_true() {
                        return self.evaluate(&pair[pair.len() - 1]);
                    }
                }
                Value::Null
            }
            Expr::Coalesce(choices) => {
                let mut values = choices.iter().map(|choice| self.evaluate(choice));
                values.find(|value| !matches!(value, Ok(Value::Null))).unwrap_or(Ok(Value::Null))?
            }
            Expr::Array(_, elements) => {
                let array = Value::from(self.all(elements)?);
                check_size(array.size()).map(|()| array)?
            }
            Expr::Cast(from, to, inner) => {
                cast(&self.evaluate(inner)?, *from, *to, self.environment)?
            }
            Expr::Fit(ty, modifier, is_explicit, inner) => {
                fit(self.evaluate(inner)?, *ty, *modifier, *is_explicit)?
            }
            Expr::Routine(call, arguments) => self.routine(call, arguments)?,
            Expr::Subquery(number, arguments) => match self.known.get(*number) {
                Some(Some(value)) => value.clone(),
                _ => {
                    let effect = Effect::Subquery(*number, self.all(arguments)?);
                    self.replay(effect)?
                }
            },
        })
    }

    /// Evaluates expressions in order.
    pub fn all(&mut self, exprs: &[Expr]) -> Result<Vec<Value>, Stop> {
        let mut values = Vec::with_capacity(exprs.len());
        for expr in exprs {
            values.push(self.evaluate(expr)?);
        }
        Ok(values)
    }

    fn compare(&mut self, how: Comparison, pair: &[Expr; 2]) -> Result<Value, Stop> {
        let left = self.operand(&pair[0])?;
        // Two values that are both out of range have lost their order.
        let right = match left {
            Value::Int(BEFORE_ALL_TIMES | AFTER_ALL_TIMES) => self.evaluate(&pair[1])?,
            _ => self.operand(&pair[1])?,
        };
        check_comparable(&left, &right)?;
        Ok(how.apply(&left, &right))
    }

    /// Evaluates one side of a comparison. A date or a timestamp that is out of range for the type
    /// of the other side lies between that type's finite values and infinity.
    fn operand(&mut self, expr: &Expr) -> Result<Value, Stop> {
        let Expr::Cast(from @ (Type::Date | Type::Timestamp), to, inner) = expr else {
            return self.evaluate(expr);
        };
        let value = self.evaluate(inner)?;
        match cast(&value, *from, *to, self.environment) {
            Err(error) if error.code == code::DATETIME_OVERFLOW => {
                Ok(Value::Int(if value.int() < 0 { BEFORE_ALL_TIMES } else { AFTER_ALL_TIMES }))
            }
            converted => Ok(converted?),
        }
    }

    fn call(&mut self, function: &'static Function, arguments: &[Expr]) -> Result<Value, Stop> {
        let (pair, list);
        let values: &[Value] = if let [left, right] = arguments {
            pair = [self.evaluate(left)?, self.evaluate(right)?];
            &pair
        } else {
            list = self.all(arguments)?;
            &list
        };
        match function.body {
            _ if function.is_strict && values.iter().any(Value::is_null) => Ok(Value::Null),
            Body::Scalar(_) => Ok(function.apply(values, self.environment)?),
            _ => self.replay(Effect::Call(function, values.to_vec())),
        }
    }

    fn routine(&mut self, call: &Arc<RoutineCall>, arguments: &[Expr]) -> Result<Value, Stop> {
        let arguments = self.all(arguments)?;
        match &call.inlined.0 {
            Some(body) => Evaluator::new(self.environment, &arguments).evaluate(body),
            None => self.replay(Effect::Routine(call.clone(), arguments)),
        }
    }

    fn connect(&mut self, terms: &[Expr], decisive: bool) -> Result<Value, Stop> {
        let mut result = Value::Bool(!decisive);
        for term in terms {
            match self.evaluate(term)? {
                Value::Bool(truth) if truth == decisive => return Ok(Value::Bool(truth)),
                Value::Null => result = Value::Null,
                _ => {}
            }
        }
        Ok(result)
    }

    /// Returns the sorted array of a subquery, or the part of it that a comparison needs.
    fn set_for(&mut self, number: usize, value: &Value) -> Result<Value, Stop> {
        match self.known.get(number) {
            Some(Some(array)) => Ok(array.clone()),
            _ => self.replay(Effect::Subquery(number, vec![value.clone()])),
        }
    }

    fn replay(&mut self, effect: Effect) -> Result<Value, Stop> {
        self.results.split_off_first().cloned().ok_or_else(|| Stop::Needs(Box::new(effect)))
    }
}

fn any(how: Comparison, is_sorted: bool, value: &Value, array: &Value) -> Result<Value> {
    let elements = array.elements();
    if elements.is_empty() || value.is_null() {
        return Ok(if elements.is_empty() && !array.is_null() {
            false.into()
        } else {
            Value::Null
        });
    } else if let Value::Record(_) = value {
        elements.iter().try_for_each(|element| check_comparable(value, element))?;
    }
    let (is_found, has_null) = if is_sorted && how == Comparison::Equal {
        (elements.binary_search(value).is_ok(), elements[elements.len() - 1].is_null())
    } else {
        (elements.iter().any(|it| how.apply(value, it).is_true()), elements.contains(&Value::Null))
    };
    Ok(if is_found || !has_null { is_found.into() } else { Value::Null })
}

/// Matches the arguments of an expression, for shared and for mutable references.
macro_rules! arguments {
    ($expr:expr, $one:path, $($reference:tt)*) => {
        match $expr {
            Expr::Constant(..) | Expr::Column(_) => $($reference)* [],
            Expr::Parameter(_) | Expr::Outer(_) => $($reference)* [],
            Expr::Call(_, list) | Expr::And(list) | Expr::Or(list) | Expr::Case(list) => list,
            Expr::Coalesce(list) | Expr::Array(_, list) | Expr::Subquery(_, list) => list,
            Expr::Record(_, list) | Expr::Routine(_, list) => list,
            Expr::Compare(_, pair) | Expr::Any(_, _, pair) => $($reference)* pair[..],
            Expr::Distinct(pair) => $($reference)* pair[..],
            Expr::Not(inner) | Expr::IsNull(inner) => $one(inner),
            Expr::Cast(_, _, inner) | Expr::Fit(_, _, _, inner) => $one(inner),
        }
    };
}

impl Expr {
    /// Returns the direct arguments.
    pub fn arguments(&self) -> &[Expr] {
        arguments!(self, std::slice::from_ref, &)
    }

    /// Returns the direct arguments, to change them.
    pub fn arguments_mut(&mut self) -> &mut [Expr] {
        arguments!(self, std::slice::from_mut, &mut)
    }

    /// Returns whether the expression or any part of it passes a test.
    pub fn contains(&self, test: &mut dyn FnMut(&Expr) -> bool) -> bool {
        test(self) || self.arguments().iter().any(|argument| argument.contains(test))
    }

    /// Returns the columns that it reads.
    pub fn columns(&self) -> Vec<usize> {
        let mut columns = Vec::new();
        self.contains(&mut |part| {
            if let Expr::Column(index) = part {
                columns.push(*index);
            }
            false
        });
        columns
    }

    /// Replaces each column.
    pub fn substitute(&mut self, replace: &dyn Fn(usize) -> Expr) {
        match self {
            Expr::Column(index) => *self = replace(*index),
            _ => self.arguments_mut().iter_mut().for_each(|argument| argument.substitute(replace)),
        }
    }

    /// Returns whether it has a cast to or from text whose result depends on the styles.
    ///
    /// An index can hold such a cast. Its entries, like the filters of replicas, must be computed
    /// in the default styles, and so serve only the sessions that have those styles.
    pub fn has_styled_cast(&self) -> bool {
        self.contains(&mut |part| part.is_styled_cast())
    }

    /// Returns whether it is itself a cast whose result depends on the [`crate::Styles`].
    pub fn is_styled_cast(&self) -> bool {
        use Type::{Date, Interval, Timestamp, TimestampTz};
        let Expr::Cast(from, to, _) = self else { return false };
        let base = |ty: &Type| ty.scalar();
        let is_styled_input = matches!(base(to), Date | Timestamp | TimestampTz | Interval);
        let is_text = |ty: &Type| base(ty).category().0 == 'S';
        from.is_styled() && is_text(to) || is_text(from) && is_styled_input
    }

    /// Returns whether it is `json_build_object` of values whose text no setting changes. An index
    /// can hold such a call, although the function is stable.
    fn is_plain_object(&self) -> bool {
        let (Expr::Call(function, _), [Expr::Record(shape, _)]) = (self, self.arguments()) else {
            return false;
        };
        let is_plain = |ty: Type| ty.is_integer() || ty.is_string() || ty == Type::Bool;
        function.name == "json_build_object" && shape.columns.iter().all(|it| is_plain(it.1))
    }

    /// Returns how much the result can vary for the same row and the same styles. It does not
    /// look into subqueries.
    pub fn volatility(&self) -> Volatility {
        let is_fixed = |ty: &Type| {
            let base = ty.scalar();
            !base.is_oid_alias()
                && !base.is_record()
                && !matches!(base, Type::TimestampTz | Type::Enum(_))
        };
        let is_time = |ty: &Type| ty.scalar().category().0 == 'D';
        let own = match self {
            Expr::Call(..) if self.is_plain_object() => Volatility::Immutable,
            Expr::Call(function, _) => function.volatility,
            Expr::Routine(call, _) if call.inlined.0.is_some() => Volatility::Immutable,
            // Only a session can run it, so not even an immutable one is computed ahead.
            Expr::Routine(call, _) => call.volatility.max(Volatility::Stable),
            Expr::Parameter(_) | Expr::Outer(_) | Expr::Subquery(..) => Volatility::Stable,
            Expr::Cast(from, to, _) if !is_fixed(from) || !is_fixed(to) => Volatility::Stable,
            Expr::Cast(from, to, _) if is_time(to) && !is_time(from) => Volatility::Stable,
            Expr::Cast(_, Type::TimeTz | Type::Array(Type::TimeTz), _) => Volatility::Stable,
            _ => Volatility::Immutable,
        };
        self.arguments().iter().map(Expr::volatility).fold(own, Ord::max)
    }

    /// Returns whether it is itself a call of a volatile function.
    pub fn is_volatile_call(&self) -> bool {
        match self {
            Expr::Call(function, _) => function.volatility == Volatility::Volatile,
            Expr::Routine(call, _) => call.volatility == Volatility::Volatile,
            _ => false,
        }
    }

    /// Returns whether it calls a routine of a user.
    pub fn calls_routine(&self) -> bool {
        self.contains(&mut |part| matches!(part, Expr::Routine(..)))
    }

    /// Returns the conjunction of terms, or `None` if there is none.
    pub fn all_of(mut terms: Vec<Expr>) -> Option<Expr> {
        if terms.len() > 1 { Some(Expr::And(terms)) } else { terms.pop() }
    }

    /// Splits a conjunction into its terms.
    pub fn into_terms(self) -> Vec<Expr> {
        match self {
            Expr::And(terms) => terms.into_iter().flat_map(Expr::into_terms).collect(),
            other => vec![other],
        }
    }
}
