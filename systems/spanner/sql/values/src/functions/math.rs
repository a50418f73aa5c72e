//! Arithmetic and mathematical functions.

use super::Registry;
use super::numbers::gcd;
use crate::cast::checked_float;
use crate::{Numeric, Result, Type, Value, fail};

const INTEGERS: &str = "int2 int2: int2, int4 int4: int4, int8 int8: int8, int2 int4: int4, \
    int4 int2: int4, int2 int8: int8, int8 int2: int8, int4 int8: int8, int8 int4: int8";
const SAME_INTEGERS: &str = "int2 int2: int2, int4 int4: int4, int8 int8: int8";
const INTEGER: &str = "int2: int2, int4: int4, int8: int8";
const FLOATS: &str =
    "float4 float4: float4, float8 float8: float8, float4 float8: float8, float8 float4: float8";
const FLOAT: &str = "float8: float8";
const NUMERICS: &str = "numeric numeric: numeric";
const NUMERIC: &str = "numeric: numeric";

pub(super) fn add(all: &mut Registry) {
    add_integers(all);
    add_floats(all);
    add_numerics(all);
}

fn add_integers(all: &mut Registry) {
    all.add("+", INTEGERS, |a, _| int(a[0].int().checked_add(a[1].int())));
    all.add("-", INTEGERS, |a, _| int(a[0].int().checked_sub(a[1].int())));
    all.add("*", INTEGERS, |a, _| int(a[0].int().checked_mul(a[1].int())));
    all.add("/", INTEGERS, |a, _| int(a[0].int().checked_div(divisor(a[1].int())?)));
    all.add("% mod", SAME_INTEGERS, |a, _| {
        Ok(a[0].int().wrapping_rem(divisor(a[1].int())?).into())
    });
    all.add("-", INTEGER, |a, _| int(a[0].int().checked_neg()));
    all.add(
        "+",
        &format!("{INTEGER}, float4: float4, {FLOAT}, {NUMERIC}"),
        |a, _| Ok(a[0].clone()),
    );
    all.add("abs @", INTEGER, |a, _| int(a[0].int().checked_abs()));
    all.add("&", SAME_INTEGERS, |a, _| Ok((a[0].int() & a[1].int()).into()));
    all.add("|", SAME_INTEGERS, |a, _| Ok((a[0].int() | a[1].int()).into()));
    all.add("#", SAME_INTEGERS, |a, _| Ok((a[0].int() ^ a[1].int()).into()));
    all.add("~", INTEGER, |a, _| Ok((!a[0].int()).into()));
    all.add("<<", "int2 int4: int2", |a, _| {
        Ok(i32::from((a[0].int() as i32).wrapping_shl(a[1].int() as u32) as i16).into())
    });
    all.add("<<", "int4 int4: int4", |a, _| {
        Ok((a[0].int() as i32).wrapping_shl(a[1].int() as u32).into())
    });
    all.add("<<", "int8 int4: int8", |a, _| Ok(a[0].int().wrapping_shl(a[1].int() as u32).into()));
    all.add(">>", "int2 int4: int2, int4 int4: int4", |a, _| {
        Ok((a[0].int() >> (a[1].int() & 31)).into())
    });
    all.add(">>", "int8 int4: int8", |a, _| Ok((a[0].int() >> (a[1].int() & 63)).into()));
    all.add("gcd", "int4 int4: int4, int8 int8: int8", |a, _| {
        int(gcd(a[0].int().unsigned_abs(), a[1].int().unsigned_abs()).try_into().ok())
    });
}

fn add_floats(all: &mut Registry) {
    all.add("+", FLOATS, |a, _| float(a[0].float() + a[1].float(), a, true));
    all.add("-", FLOATS, |a, _| float(a[0].float() - a[1].float(), a, true));
    all.add("*", FLOATS, |a, _| float(a[0].float() * a[1].float(), a, false));
    all.add("/", FLOATS, |a, _| {
        divisor(i64::from(a[1].float() != 0.0 || a[0].float().is_nan()))?;
        float(a[0].float() / a[1].float(), a, false)
    });
    all.add("-", "float4: float4, float8: float8", |a, _| Ok((-a[0].float()).into()));
    all.add("abs @", "float4: float4, float8: float8", |a, _| Ok(a[0].float().abs().into()));
    all.add("^ power pow", "float8 float8: float8", |a, _| {
        let (base, exponent) = (a[0].float(), a[1].float());
        if base == 0.0 && exponent < 0.0 {
            fail!(POWER, "zero raised to a negative power is undefined");
        } else if base < 0.0 && exponent.fract().abs() > 0.0 {
            fail!(POWER, "a negative number raised to a non-integer power yields a complex result");
        }
        float(base.powf(exponent), a, false)
    });
    all.add("sqrt |/", FLOAT, |a, _| match a[0].float() {
        ..0.0 => fail!(POWER, "cannot take square root of a negative number"),
        number => Ok(number.sqrt().into()),
    });
    all.add("cbrt ||/", FLOAT, |a, _| Ok(a[0].float().cbrt().into()));
    all.add("exp", FLOAT, |a, _| float(a[0].float().exp(), a, false));
    all.add("ln", FLOAT, |a, _| Ok(positive(a[0].float())?.ln().into()));
    all.add("log log10", FLOAT, |a, _| Ok(positive(a[0].float())?.log10().into()));
    all.add("round", FLOAT, |a, _| Ok(a[0].float().round_ties_even().into()));
    all.add("trunc", FLOAT, |a, _| Ok(a[0].float().trunc().into()));
    all.add("floor", FLOAT, |a, _| Ok(a[0].float().floor().into()));
    all.add("ceil ceiling", FLOAT, |a, _| Ok(a[0].float().ceil().into()));
    all.add("sign", FLOAT, |a, _| {
        Ok(f64::from(i8::from(a[0].float() > 0.0) - i8::from(a[0].float() < 0.0)).into())
    });
    all.add("pi", ": float8", |_, _| Ok(std::f64::consts::PI.into()));
    all.add("degrees", FLOAT, |a, _| float(a[0].float() / 1f64.to_radians(), a, false));
    all.add("radians", FLOAT, |a, _| float(a[0].float().to_radians(), a, false));
    all.add("sin", FLOAT, |a, _| within_domain(f64::sin, a));
    all.add("cos", FLOAT, |a, _| within_domain(f64::cos, a));
    all.add("tan", FLOAT, |a, _| within_domain(f64::tan, a));
    all.add("asin", FLOAT, |a, _| within_domain(f64::asin, a));
    all.add("acos", FLOAT, |a, _| within_domain(f64::acos, a));
    all.add("atan", FLOAT, |a, _| within_domain(f64::atan, a));
    all.add("atan2", "float8 float8: float8", |a, _| Ok(a[0].float().atan2(a[1].float()).into()));
}

fn add_numerics(all: &mut Registry) {
    const SCALED: &str = "numeric: numeric, numeric int4: numeric";
    all.add("+", NUMERICS, |a, _| Ok(a[0].numeric().add(a[1].numeric())?.into()));
    all.add("-", NUMERICS, |a, _| Ok(a[0].numeric().add(&a[1].numeric().negate())?.into()));
    all.add("*", NUMERICS, |a, _| Ok(a[0].numeric().multiply(a[1].numeric())?.into()));
    all.add("/", NUMERICS, |a, _| Ok(a[0].numeric().divide(a[1].numeric())?.into()));
    all.add("% mod", NUMERICS, |a, _| Ok(a[0].numeric().remainder(a[1].numeric())?.into()));
    all.add("div", NUMERICS, |a, _| Ok(a[0].numeric().quotient(a[1].numeric(), 0)?.into()));
    all.add("-", NUMERIC, |a, _| Ok(a[0].numeric().negate().into()));
    all.add("abs @", NUMERIC, |a, _| {
        Ok(if a[0].numeric().sign() < 0 { a[0].numeric().negate().into() } else { a[0].clone() })
    });
    all.add("sign", NUMERIC, |a, _| match a[0].numeric() {
        Numeric::NaN => Ok(a[0].clone()),
        number => Ok(Numeric::new(number.sign().into(), 0).into()),
    });
    all.add("round", SCALED, |a, _| {
        Ok(a[0].numeric().round(a.get(1).map_or(0, Value::int)).checked()?.into())
    });
    all.add("trunc", SCALED, |a, _| {
        Ok(a[0].numeric().truncate(a.get(1).map_or(0, Value::int)).into())
    });
    all.add("floor", NUMERIC, |a, _| Ok(a[0].numeric().floor().into()));
    all.add("ceil ceiling", NUMERIC, |a, _| Ok(a[0].numeric().negate().floor().negate().into()));
    all.add("trim_scale", NUMERIC, |a, _| Ok(a[0].numeric().trim().into()));
    all.add("scale", "numeric: int4", |a, _| {
        Ok(matches!(a[0].numeric(), Numeric::Finite(..)).then(|| a[0].numeric().scale()).into())
    });
    all.add("sqrt", NUMERIC, |a, _| Ok(a[0].numeric().sqrt(None)?.into()));
    all.add("^ power pow", NUMERICS, |a, _| match a[1].numeric() {
        exponent if exponent.trim().scale() == 0 && exponent.to_int().is_some() => {
            Ok(a[0].numeric().power(exponent.to_int().unwrap_or(0))?.into())
        }
        exponent => Ok(a[0].numeric().real_power(exponent)?.into()),
    });
}

fn int(result: Option<i64>) -> Result<Value> {
    result.map(Value::Int).ok_or_else(|| Type::Int8.out_of_range())
}

pub(super) fn divisor(number: i64) -> Result<i64> {
    if number == 0 {
        fail!(DIVISION_BY_ZERO, "division by zero");
    }
    Ok(number)
}

/// Refuses a result that is infinite or zero only because it does not fit.
fn float(result: f64, arguments: &[Value], may_cancel: bool) -> Result<Value> {
    let has_infinity = arguments.iter().any(|it| it.float().is_infinite());
    let has_zero = arguments.iter().any(|it| it.float() == 0.0);
    checked_float(result, has_infinity, may_cancel || has_zero || has_infinity)
}

fn positive(number: f64) -> Result<f64> {
    match number {
        0.0 => fail!(LOGARITHM, "cannot take logarithm of zero"),
        ..0.0 => fail!(LOGARITHM, "cannot take logarithm of a negative number"),
        _ => Ok(number),
    }
}

fn within_domain(function: fn(f64) -> f64, arguments: &[Value]) -> Result<Value> {
    let result = function(arguments[0].float());
    if result.is_nan() && !arguments[0].float().is_nan() {
        fail!(OUT_OF_RANGE, "input is out of range");
    }
    Ok(result.into())
}
