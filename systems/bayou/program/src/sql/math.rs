//! SQLite's mathematical functions. Its own would call the C library, whose last digits differ
//! between machines, so these call the crate `libm`.

use std::f64::consts::PI;

use rusqlite::functions::{Context, FunctionFlags};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, Result};

use super::value::Value;

#[derive(Clone, Copy)]
enum Function {
    Constant(f64),
    /// It returns an integer as it is.
    Rounding(fn(f64) -> f64),
    Unary(fn(f64) -> f64),
    Binary(fn(f64, f64) -> f64),
}

const FUNCTIONS: [(&str, Function); 30] = [
    ("pi", Function::Constant(PI)),
    ("ceil", Function::Rounding(libm::ceil)),
    ("ceiling", Function::Rounding(libm::ceil)),
    ("floor", Function::Rounding(libm::floor)),
    ("trunc", Function::Rounding(libm::trunc)),
    ("acos", Function::Unary(libm::acos)),
    ("acosh", Function::Unary(libm::acosh)),
    ("asin", Function::Unary(libm::asin)),
    ("asinh", Function::Unary(libm::asinh)),
    ("atan", Function::Unary(libm::atan)),
    ("atanh", Function::Unary(libm::atanh)),
    ("cos", Function::Unary(libm::cos)),
    ("cosh", Function::Unary(libm::cosh)),
    ("degrees", Function::Unary(|x| x * (180.0 / PI))),
    ("exp", Function::Unary(libm::exp)),
    ("ln", Function::Unary(|x| libm::log(positive(x)))),
    ("log", Function::Unary(|x| libm::log10(positive(x)))),
    ("log10", Function::Unary(|x| libm::log10(positive(x)))),
    ("log2", Function::Unary(|x| libm::log2(positive(x)))),
    ("radians", Function::Unary(|x| x * (PI / 180.0))),
    ("sin", Function::Unary(libm::sin)),
    ("sinh", Function::Unary(libm::sinh)),
    ("sqrt", Function::Unary(libm::sqrt)),
    ("tan", Function::Unary(libm::tan)),
    ("tanh", Function::Unary(libm::tanh)),
    ("atan2", Function::Binary(libm::atan2)),
    ("log", Function::Binary(logarithm)),
    ("mod", Function::Binary(libm::fmod)),
    ("pow", Function::Binary(libm::pow)),
    ("power", Function::Binary(libm::pow)),
];

pub fn add(connection: &Connection) -> Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8
        | FunctionFlags::SQLITE_INNOCUOUS
        | FunctionFlags::SQLITE_DETERMINISTIC;
    for (name, function) in FUNCTIONS {
        let call = move |call: &mut Context<'_>| Ok(function.call(call).unwrap_or(Value::Null));
        connection.create_scalar_function(name, function.arguments(), flags, call)?;
    }
    Ok(())
}

pub fn remove(connection: &Connection) -> Result<()> {
    FUNCTIONS.iter().try_for_each(|(name, it)| connection.remove_function(*name, it.arguments()))
}

impl Function {
    fn arguments(self) -> i32 {
        match self {
            Function::Constant(_) => 0,
            Function::Rounding(_) | Function::Unary(_) => 1,
            Function::Binary(_) => 2,
        }
    }

    /// Returns the result, unless an argument is no number or is outside the domain.
    fn call(self, call: &Context<'_>) -> Option<Value> {
        let real = |index| match number(call.get_raw(index))? {
            Value::Integer(integer) => Some(integer as f64),
            Value::Real(bits) => Some(f64::from_bits(bits)),
            _ => None,
        };
        let result = match self {
            Function::Constant(value) => value,
            Function::Rounding(round) => match number(call.get_raw(0))? {
                Value::Real(bits) => round(f64::from_bits(bits)),
                integer => return Some(integer),
            },
            Function::Unary(function) => function(real(0)?),
            Function::Binary(function) => function(real(0)?, real(1)?),
        };
        if result.is_nan() { None } else { Some(Value::Real(result.to_bits())) }
    }
}

/// Returns a number, also one that is written as text.
fn number(value: ValueRef<'_>) -> Option<Value> {
    let text = match value {
        ValueRef::Integer(_) | ValueRef::Real(_) => return Some(value.into()),
        ValueRef::Text(bytes) => str::from_utf8(bytes).ok()?.trim_ascii(),
        ValueRef::Null | ValueRef::Blob(_) => return None,
    };
    if let Ok(integer) = text.parse() {
        return Some(Value::Integer(integer));
    }
    // Rust would also take `inf` and `nan`.
    if !text.contains(|it: char| it.is_ascii_digit()) {
        return None;
    }
    text.parse().ok().map(|real: f64| Value::Real(real.to_bits()))
}

fn positive(x: f64) -> f64 {
    if x > 0.0 { x } else { f64::NAN }
}

fn logarithm(base: f64, x: f64) -> f64 {
    if base == 1.0 { f64::NAN } else { libm::log(positive(x)) / libm::log(positive(base)) }
}
