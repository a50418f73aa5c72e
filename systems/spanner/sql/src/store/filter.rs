//! The filters that a scan sends to the replica: an expression in postfix order.
//!
//! A replica may be of an earlier release. It passes every row if it does not know a step, a
//! function or the format of a constant. So a step never changes its meaning, and a term whose
//! result depends on a setting of the session is not sent.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_values::stored::{decode_row, encode_row};
use spanner_values::{
    Body, Comparison, Environment, Evaluator, Expr, Type, Value, Volatility, Zone, overloads,
};

use crate::catalog::{self, FIRST_DATABASE, Namespace};

/// The most steps of a filter, which also bounds its depth.
const MAX_STEPS: usize = 128;
/// The most elements of an array in a filter, which travels with every page.
const MAX_ELEMENTS: usize = 4096;
/// A replica calls only these functions, because their work is proportional to a row's size.
const FUNCTIONS: &str = "+ - * / % & | abs length lower upper starts_with";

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
}

/// Encodes the terms that a replica can test. The table's columns begin at `offset`.
pub fn encode_filter<'a>(
    terms: impl IntoIterator<Item = &'a Expr>,
    offset: usize,
    value_of: &dyn Fn(&Expr) -> Option<Value>,
) -> Option<Bytes> {
    let mut steps = Vec::new();
    for term in terms {
        let kept = steps.len();
        if encode(term, offset, value_of, &mut steps).is_none() || steps.len() >= MAX_STEPS {
            steps.truncate(kept);
        } else if kept > 0 {
            steps.push(Step::And);
        }
    }
    (!steps.is_empty()).then(|| catalog::encode(&steps))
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
        Expr::And(terms) | Expr::Or(terms) => {
            steps.extend(
                terms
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

fn decode(program: &[u8]) -> Option<Expr> {
    let steps = catalog::decode::<Vec<Step>>(program).ok().filter(|it| it.len() <= MAX_STEPS)?;
    let mut stack: Vec<Expr> = Vec::new();
    for step in steps {
        let mut pair = || stack.pop().zip(stack.pop()).map(|(right, left)| [left, right]);
        let comparison = |number: u8| Comparison::ALL.get(usize::from(number)).copied();
        let expr = match step {
            Step::Constant(bytes) => {
                let mut row = [Value::Null];
                decode_row(&bytes, |_| true, &mut row).ok()?;
                Expr::Constant(std::mem::take(&mut row[0]), Type::Unknown)
            }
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
        };
        stack.push(expr);
    }
    stack.pop()
}

/// Tests rows at the replica that holds them.
pub struct RowFilters;

impl spanner_keys::Filters for RowFilters {
    fn compile(program: &[u8]) -> impl FnMut(&Bytes, &Bytes) -> bool {
        let test = decode(program);
        let mut needed = Vec::new();
        for column in test.iter().flat_map(Expr::columns) {
            needed.resize(needed.len().max(column + 1), false);
            needed[column] = true;
        }
        let environment = Environment {
            zone: Zone::default(),
            transaction_start: 0,
            names: Namespace::of_stored_texts(&Arc::default(), FIRST_DATABASE),
            styles: Default::default(),
        };
        let mut row = vec![Value::Null; needed.len()];
        move |_, value| {
            row.fill(Value::Null);
            let Some(test) = &test else { return true };
            decode_row(value, |index| needed[index], &mut row).is_err()
                || Evaluator::new(&environment, &row).evaluate(test).map_or(true, |it| it.is_true())
        }
    }
}
