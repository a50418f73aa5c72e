//! The filters that a scan sends to the replica: an expression in postfix order.
//!
//! A replica may run another release. It passes every row if it does not know a step, a
//! function or the format of a constant. So a step never changes its meaning, and a predicate whose
//! result depends on a setting of the session is not sent.

use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::{Filters, Reducer};
use spanner_values::stored::{decode_column, decode_row, encode_row, locate_columns};
use spanner_values::{
    Body, Comparison, Environment, Evaluator, Expr, Row, Type, Value, Volatility, Zone, cast,
    overloads,
};

use super::summary::{Measure, Summary, kind_of_number, number_of_kind};
use crate::catalog::{self, FIRST_DATABASE, Namespace, Table};

/// The most steps of a filter, which also bounds its depth.
const MAX_STEPS: usize = 128;
/// The most elements of an array in a filter, which travels with every page.
const MAX_ELEMENTS: usize = 4096;
/// A replica calls only these functions, because their work is proportional to a row's size.
const FUNCTIONS: &str = "+ - * / % & | abs length lower upper starts_with";

/// No step depends on a setting or on the catalog.
static ENVIRONMENT: LazyLock<Environment> = LazyLock::new(|| Environment {
    zone: Zone::default(),
    transaction_start: 0,
    names: Namespace::of_stored_texts(&Arc::default(), FIRST_DATABASE),
    styles: Default::default(),
});

#[derive(Serialize, Deserialize)]
enum Step {
    Constant(Vec<u8>),
    Column(u16),
    Call(String, Vec<u32>),
    Compare(u8),
    Any(u8, bool),
    Cast(u32, u32),
    And,
    Or,
    Not,
    IsNull,
    Distinct,
    /// Ends a program that has left the test, this many keys, and then the filter and the input of
    /// each of these aggregates, which are given by their kinds and the OIDs of their results.
    Summary(u8, Vec<(u8, u32)>),
    /// Gives a column a value in the rows that end before it. Such steps come first.
    Missing(u16, Vec<u8>),
}

/// A decoded filter.
struct RowFilter {
    /// Each predicate of its test, with the columns that no earlier one reads. A row that fails a
    /// predicate is decoded no further.
    predicates: Vec<(Expr, Vec<usize>)>,
    summary: Option<Summary>,
    /// The columns that only the summary reads.
    summary_columns: Vec<usize>,
    /// The offsets of the current row's stored columns, up to the last one that it reads.
    offsets: Vec<usize>,
    /// Those columns, and then the other operands of the summary.
    row: Row,
    /// The operands that each row changes, with their places.
    computed: Vec<(usize, Expr)>,
    /// The columns that are not NULL in a row that ends before them, with their values.
    missing: Vec<(usize, Value)>,
}

/// Encodes the predicates that a replica can test. The table's columns begin at `offset`.
pub fn encode_filter<'a>(
    predicates: impl IntoIterator<Item = &'a Expr>,
    table: &Table,
    offset: usize,
    value_of: &dyn Fn(&Expr) -> Option<Value>,
) -> Option<Bytes> {
    let mut steps = Vec::new();
    for predicate in predicates {
        let kept = steps.len();
        if encode(predicate, offset, value_of, &mut steps).is_none() || steps.len() >= MAX_STEPS {
            steps.truncate(kept);
        } else if kept > 0 {
            steps.push(Step::And);
        }
    }
    if steps.is_empty() { None } else { finish(steps, table) }
}

/// Encodes a filter that also summarizes, if a replica can compute all of it.
pub fn encode_summary(
    predicates: &[Expr],
    keys: &[Expr],
    measures: &[Measure],
    table: &Table,
    offset: usize,
    value_of: &dyn Fn(&Expr) -> Option<Value>,
) -> Option<Bytes> {
    let mut steps = Vec::new();
    let test = Expr::all_of(predicates.to_vec()).unwrap_or(Expr::Constant(true.into(), Type::Bool));
    let inputs = measures.iter().flat_map(|it| [&it.filter, &it.input]);
    for expr in [&test].into_iter().chain(keys).chain(inputs) {
        encode(expr, offset, value_of, &mut steps)?;
    }
    let kind = |it: &Measure| Some((number_of_kind(it.kind, it.result)?, it.result.oid()));
    let kinds = measures.iter().map(kind).collect::<Option<_>>()?;
    steps.push(Step::Summary(keys.len().try_into().ok()?, kinds));
    finish(steps, table)
}

/// Encodes the steps after the missing values of their columns, unless those are too many.
fn finish(steps: Vec<Step>, table: &Table) -> Option<Bytes> {
    let mut all = Vec::new();
    for step in &steps {
        if let Step::Column(column) = *step
            && let Some(value) = table.missing_value(column.into())
            && !all.iter().any(|it| matches!(it, Step::Missing(own, _) if *own == column))
        {
            all.push(Step::Missing(column, encode_row(std::slice::from_ref(value))));
        }
    }
    all.extend(steps);
    if all.len() > MAX_STEPS { None } else { Some(catalog::encode(&all)) }
}

fn encode(
    expr: &Expr,
    offset: usize,
    value_of: &dyn Fn(&Expr) -> Option<Value>,
    steps: &mut Vec<Step>,
) -> Option<()> {
    if let Some(value) = value_of(expr) {
        if value.elements().len() > MAX_ELEMENTS {
            return None;
        }
        steps.push(Step::Constant(encode_row(&[value])));
        return Some(());
    }
    if let Some((how, date, day)) = as_comparison_of_dates(expr, value_of) {
        encode(date, offset, value_of, steps)?;
        steps.extend([Step::Constant(encode_row(&[day])), Step::Compare(how as u8)]);
        return Some(());
    }
    for argument in expr.arguments() {
        encode(argument, offset, value_of, steps)?;
    }
    let is_plain = |ty: &Type| matches!(ty.category().0, 'N' | 'S' | 'B') && !ty.is_oid();
    // A short pattern of LIKE is cheap too.
    let is_short_like = |name: &str, pattern: &Expr| {
        name.contains("~~") && value_of(pattern).is_some_and(|it| it.text().len() < 64)
    };
    let step = match expr {
        Expr::Column(index) => Step::Column(index.checked_sub(offset)?.try_into().ok()?),
        Expr::Call(function, arguments)
            if function.volatility == Volatility::Immutable
                && (FUNCTIONS.split(' ').any(|it| it == function.name)
                    || is_short_like(function.name, arguments.last()?)) =>
        {
            Step::Call(function.name.into(), function.arguments.iter().map(|it| it.oid()).collect())
        }
        Expr::Compare(how, _) => Step::Compare(*how as u8),
        Expr::Any(how, is_sorted, _) => Step::Any(*how as u8, *is_sorted),
        Expr::Cast(from, to, _) if is_plain(from) && is_plain(to) && !expr.is_styled_cast() => {
            Step::Cast(from.oid(), to.oid())
        }
        Expr::And(operands) | Expr::Or(operands) => {
            steps.extend(
                operands
                    .iter()
                    .skip(1)
                    .map(|_| if let Expr::And(_) = expr { Step::And } else { Step::Or }),
            );
            return Some(());
        }
        Expr::Not(_) => Step::Not,
        Expr::IsNull(_) => Step::IsNull,
        Expr::Distinct(_) => Step::Distinct,
        _ => return None,
    };
    steps.push(step);
    Some(())
}

/// Returns the comparison of a date with a day that equals its inequality with a fixed timestamp.
fn as_comparison_of_dates<'a>(
    expr: &'a Expr,
    value_of: &dyn Fn(&Expr) -> Option<Value>,
) -> Option<(Comparison, &'a Expr, Value)> {
    use Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, NotEqual};
    let Expr::Compare(how, pair) = expr else { return None };
    let [Expr::Cast(Type::Date, Type::Timestamp, date), bound] = &**pair else { return None };
    let time = value_of(bound)?;
    let day = cast(&time, Type::Timestamp, Type::Date, &ENVIRONMENT).ok()?;
    let is_midnight = cast(&day, Type::Date, Type::Timestamp, &ENVIRONMENT).ok()? == time;
    let how = match how {
        _ if is_midnight => *how,
        Less | LessOrEqual => LessOrEqual,
        Greater | GreaterOrEqual => Greater,
        Equal | NotEqual => return None,
    };
    Some((how, date, day))
}

fn decode(program: &[u8]) -> Option<RowFilter> {
    let steps = catalog::decode::<Vec<Step>>(program).ok().filter(|it| it.len() <= MAX_STEPS)?;
    let mut stack: Vec<Expr> = Vec::new();
    let mut missing = Vec::new();
    for step in steps {
        let mut pair = || stack.pop().zip(stack.pop()).map(|(right, left)| [left, right]);
        let comparison = |number: u8| Comparison::ALL.get(usize::from(number)).copied();
        let expr = match step {
            Step::Missing(column, bytes) => {
                missing.push((column.into(), decode_constant(&bytes)?));
                continue;
            }
            Step::Constant(bytes) => Expr::Constant(decode_constant(&bytes)?, Type::Unknown),
            Step::Column(index) => Expr::Column(index.into()),
            Step::Call(name, types) => {
                let function = overloads(&name).iter().find(|it| {
                    matches!(it.body, Body::Scalar(_))
                        && it.arguments.iter().map(|ty| ty.oid()).eq(types.clone())
                })?;
                Expr::Call(function, stack.split_off(stack.len().checked_sub(types.len())?))
            }
            Step::Compare(how) => Expr::Compare(comparison(how)?, pair()?.into()),
            Step::Any(how, is_sorted) => Expr::Any(comparison(how)?, is_sorted, pair()?.into()),
            Step::Cast(from, to) => {
                Expr::Cast(Type::from_oid(from)?, Type::from_oid(to)?, stack.pop()?.into())
            }
            Step::And => Expr::And(pair()?.into()),
            Step::Or => Expr::Or(pair()?.into()),
            Step::Not => Expr::Not(stack.pop()?.into()),
            Step::IsNull => Expr::IsNull(stack.pop()?.into()),
            Step::Distinct => Expr::Distinct(pair()?.into()),
            Step::Summary(keys, kinds) => {
                return Some(RowFilter { missing, ..decode_summary(stack, keys.into(), &kinds)? });
            }
        };
        stack.push(expr);
    }
    Some(RowFilter { missing, ..RowFilter::new(stack.pop()?, &[]) })
}

fn decode_constant(bytes: &[u8]) -> Option<Value> {
    let mut row = [Value::Null];
    decode_row(bytes, |_| true, &mut row).ok()?;
    let [value] = row;
    Some(value)
}

/// Decodes the column at an offset of a stored row into its place in `row`.
#[inline]
fn load(
    stored: &[u8],
    offset: usize,
    column: usize,
    missing: &[(usize, Value)],
    row: &mut [Value],
) -> Option<()> {
    if offset == stored.len()
        && let Some((_, value)) = missing.iter().find(|(own, _)| *own == column)
    {
        row[column] = value.clone();
        return Some(());
    }
    decode_column(stored, offset, &mut row[column]).ok()
}

fn decode_summary(stack: Vec<Expr>, keys: usize, kinds: &[(u8, u32)]) -> Option<RowFilter> {
    let (test, operands) = stack.split_first()?;
    let mut filter = RowFilter::new(test.clone(), operands);
    let mut columns = operands.iter().map(|operand| filter.add_operand(operand));
    let keys = Vec::from_iter(columns.by_ref().take(keys));
    let mut measures = Vec::new();
    for (kind, result) in kinds {
        measures.push(Measure {
            kind: kind_of_number(*kind)?,
            result: Type::from_oid(*result)?,
            filter: columns.next()?,
            input: columns.next()?,
        });
    }
    filter.summary = Some(Summary::new(keys, measures));
    Some(filter)
}

impl RowFilter {
    /// Returns a filter that also decodes the columns of some operands.
    fn new(test: Expr, operands: &[Expr]) -> RowFilter {
        let mut is_needed = Vec::new();
        let mut new_columns = |expr: &Expr| {
            let mut columns = expr.columns();
            columns.retain(|column| {
                is_needed.resize(is_needed.len().max(column + 1), false);
                !std::mem::replace(&mut is_needed[*column], true)
            });
            columns
        };
        let mut predicates = Vec::new();
        for predicate in test.into_terms() {
            if !matches!(predicate, Expr::Constant(Value::Bool(true), _)) {
                let columns = new_columns(&predicate);
                predicates.push((predicate, columns));
            }
        }
        let summary_columns = operands.iter().flat_map(new_columns).collect();
        RowFilter {
            predicates,
            summary: None,
            summary_columns,
            offsets: vec![0; is_needed.len()],
            row: vec![Value::Null; is_needed.len()],
            computed: Vec::new(),
            missing: Vec::new(),
        }
    }

    /// Returns the column that has the value of an operand.
    fn add_operand(&mut self, operand: &Expr) -> usize {
        let place = self.row.len();
        match operand {
            Expr::Column(column) => return *column,
            Expr::Constant(value, _) => self.row.push(value.clone()),
            _ => {
                self.row.push(Value::Null);
                self.computed.push((place, operand.clone()));
            }
        }
        place
    }

    /// Returns whether a row passes the test, if that can be said.
    #[inline]
    fn judge(&mut self, value: &[u8]) -> Option<bool> {
        if !self.offsets.is_empty() {
            locate_columns(value, &mut self.offsets).ok()?;
        }
        for (predicate, columns) in &self.predicates {
            for column in columns {
                load(value, self.offsets[*column], *column, &self.missing, &mut self.row)?;
            }
            if !self.holds(predicate)? {
                return Some(false);
            }
        }
        Some(true)
    }

    /// Returns whether a condition is true, unless it fails. The usual ones copy no value.
    fn holds(&self, condition: &Expr) -> Option<bool> {
        match condition {
            Expr::Constant(value, _) => return Some(value.is_true()),
            Expr::Compare(how, pair) => match &**pair {
                [Expr::Column(column), Expr::Constant(value, _)] => {
                    return Some(is_true_of(*how, &self.row[*column], value));
                }
                [Expr::Column(left), Expr::Column(right)] => {
                    return Some(is_true_of(*how, &self.row[*left], &self.row[*right]));
                }
                _ => {}
            },
            Expr::Any(Comparison::Equal, true, pair) => {
                if let [Expr::Column(column), Expr::Constant(array, _)] = &**pair {
                    let value = &self.row[*column];
                    return Some(!value.is_null() && array.elements().binary_search(value).is_ok());
                }
            }
            Expr::IsNull(inner) => {
                if let Expr::Column(column) = **inner {
                    return Some(self.row[column].is_null());
                }
            }
            Expr::And(operands) | Expr::Or(operands) => {
                let decisive = matches!(condition, Expr::Or(_));
                for operand in operands {
                    if self.holds(operand)? == decisive {
                        return Some(decisive);
                    }
                }
                return Some(!decisive);
            }
            _ => {}
        }
        Some(self.evaluate(condition)?.is_true())
    }

    fn evaluate(&self, expr: &Expr) -> Option<Value> {
        Evaluator::new(&ENVIRONMENT, &self.row).evaluate(expr).ok()
    }

    /// Adds the row that has just passed to the summary, and returns whether it has.
    #[inline]
    fn absorb(&mut self, value: &[u8]) -> bool {
        for column in &self.summary_columns {
            if load(value, self.offsets[*column], *column, &self.missing, &mut self.row).is_none() {
                return false;
            }
        }
        for (place, operand) in &self.computed {
            let Some(value) = self.evaluate(operand) else { return false };
            self.row[*place] = value;
        }
        self.summary.as_mut().is_some_and(|summary| summary.absorb(&self.row))
    }
}

impl Reducer for RowFilter {
    fn keeps(&mut self, value: &[u8]) -> bool {
        self.judge(value).is_none_or(|passes| passes && !self.absorb(value))
    }

    fn finish(&mut self) -> Option<Bytes> {
        self.summary.as_mut()?.finish()
    }
}

/// Returns whether a comparison of two values is true. Neither may be a record.
#[inline]
pub fn is_true_of(how: Comparison, left: &Value, right: &Value) -> bool {
    let (Value::Int(left), Value::Int(right)) = (left, right) else {
        return how.apply(left, right).is_true();
    };
    match how {
        Comparison::Equal => left == right,
        Comparison::NotEqual => left != right,
        Comparison::Less => left < right,
        Comparison::LessOrEqual => left <= right,
        Comparison::Greater => left > right,
        Comparison::GreaterOrEqual => left >= right,
    }
}

/// Tests rows at the replica that holds them.
pub struct RowFilters;

impl Filters for RowFilters {
    fn compile(program: &[u8]) -> impl FnMut(&Bytes, &Bytes) -> bool {
        let mut filter = decode(program);
        move |_, value| filter.as_mut().and_then(|it| it.judge(value)).unwrap_or(true)
    }

    fn reducer(program: &[u8]) -> Option<impl Reducer + use<>> {
        decode(program)
    }
}
