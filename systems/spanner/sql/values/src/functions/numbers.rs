//! The functions of numbers beyond arithmetic: logarithms, divisors, buckets and sizes.

use num_bigint::BigInt;

use super::Registry;
use crate::cast::checked_float;
use crate::numeric::overflow;
use crate::{Error, Numeric, Result, Type, Value, fail};

const FLOAT: &str = "float8: float8";
const NUMERIC: &str = "numeric: numeric";
/// The largest number whose factorial fits a `numeric`.
const MAX_FACTORIAL: i64 = 32_177;

pub(super) fn add(all: &mut Registry) {
    all.add("exp", NUMERIC, |a, _| Ok(a[0].numeric().exp()?.into()));
    all.add("ln", NUMERIC, |a, _| Ok(a[0].numeric().ln()?.into()));
    all.add("log log10", NUMERIC, |a, _| Ok(a[0].numeric().log(&Numeric::new(10, 0))?.into()));
    all.add("log", "numeric numeric: numeric", |a, _| {
        Ok(a[1].numeric().log(a[0].numeric())?.into())
    });
    all.add("min_scale", "numeric: int4", |a, _| match a[0].numeric() {
        number @ Numeric::Finite(..) => Ok(number.trim().scale().into()),
        _ => Ok(Value::Null),
    });
    all.add("factorial", "int8: numeric", |a, _| match a[0].int() {
        ..0 => fail!(OUT_OF_RANGE, "factorial of a negative number is undefined"),
        count @ ..=MAX_FACTORIAL => Ok(Numeric::Finite((1..=count).product::<BigInt>(), 0).into()),
        _ => Err(overflow()),
    });
    all.add("lcm", "int4 int4: int4, int8 int8: int8", |a, _| {
        let (x, y) = (a[0].int().unsigned_abs(), a[1].int().unsigned_abs());
        let multiple = u128::from(x / gcd(x, y).max(1)) * u128::from(y);
        Ok(i64::try_from(multiple).map_err(|_| Type::Int8.out_of_range())?.into())
    });
    all.add("cot", FLOAT, |a, _| match a[0].float() {
        angle if angle.is_infinite() => fail!(OUT_OF_RANGE, "input is out of range"),
        angle => Ok((1.0 / angle.tan()).into()),
    });
    all.add("sinh", FLOAT, |a, _| Ok(a[0].float().sinh().into()));
    all.add("cosh", FLOAT, |a, _| Ok(a[0].float().cosh().into()));
    all.add("tanh", FLOAT, |a, _| Ok(a[0].float().tanh().into()));
    all.add("width_bucket", "float8 float8 float8 int4: int4", |a, _| {
        let [value, low, high] = [0, 1, 2].map(|it| a[it].float());
        let is_valid = !value.is_nan() && low.is_finite() && high.is_finite();
        bucket(a, is_valid, || {
            let width = checked_float(high - low, false, true)?.float();
            Ok((a[3].int() as f64 * ((value - low) / width)) as i64)
        })
    });
    all.add("width_bucket", "numeric numeric numeric int4: int4", |a, _| {
        let [value, low, high] = [0, 1, 2].map(|it| a[it].numeric());
        let is_finite = |it: &Numeric| matches!(it, Numeric::Finite(..));
        bucket(a, !matches!(value, Numeric::NaN) && is_finite(low) && is_finite(high), || {
            let count = Numeric::new(a[3].int().into(), 0);
            let distance = value.exact_sum(&low.negate()).exact_product(&count);
            Ok(distance.quotient(&high.exact_sum(&low.negate()), 0)?.to_int().unwrap_or(0))
        })
    });
    all.add("pg_size_pretty", "int8: text", |a, _| Ok(pretty_size(a[0].int()).into()));
    all.add("pg_size_pretty", "numeric: text", |a, _| match a[0].numeric().to_int() {
        Some(bytes) if a[0].numeric().scale() == 0 => Ok(pretty_size(bytes).into()),
        _ => Err(Error::unsupported("pg_size_pretty of a number that is not a bigint")),
    });
}

pub(super) fn gcd(mut x: u64, mut y: u64) -> u64 {
    while y != 0 {
        let rest = x % y;
        x = y;
        y = rest;
    }
    x
}

/// Returns the result of `width_bucket`. `within` counts the buckets before a value in the bounds.
fn bucket(arguments: &[Value], is_valid: bool, within: impl Fn() -> Result<i64>) -> Result<Value> {
    let (value, low, high) = (&arguments[0], &arguments[1], &arguments[2]);
    let count = arguments[3].int();
    if count <= 0 || !is_valid || low == high {
        fail!(WIDTH_BUCKET, "width_bucket needs a positive count and two different finite bounds");
    }
    let direction = low.cmp(high);
    Ok(Value::Int(if value.cmp(low) == direction {
        0
    } else if value.cmp(high) != direction {
        count + 1
    } else {
        within()?.min(count - 1) + 1
    }))
}

fn pretty_size(bytes: i64) -> String {
    /// A number of this many units is shown in the next larger unit.
    const LIMIT: i64 = 10 * 1024;
    let mut shown = (bytes, "bytes");
    for (power, unit) in (1..).zip(["kB", "MB", "GB", "TB", "PB"]) {
        if shown.0.unsigned_abs() >= LIMIT as u64 {
            let halves = bytes / (1i64 << (10 * power - 1));
            shown = ((halves + halves.signum()) / 2, unit);
        }
    }
    format!("{} {}", shown.0, shown.1)
}
