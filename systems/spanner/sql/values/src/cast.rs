//! Conversions between types, as in `pg_cast`.

use crate::calendar::{self, DAY};
use crate::network::Inet;
use crate::zoned_time::ZonedTime;
use crate::{
    Environment, Error, Interval, IntervalModifier, Jsonb, Numeric, Result, Type, Value, bits,
    error, fail,
};

/// The places in which a cast applies. Each includes those after it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Coercion {
    /// In any expression.
    Implicit,
    /// When a value is stored in a column.
    Assignment,
    /// Only with CAST.
    Explicit,
}

impl Type {
    /// Returns whether a value converts to another type in such a place.
    pub fn converts(self, to: Type, place: Coercion) -> bool {
        self.coercion(to).is_some_and(|needed| needed <= place)
    }

    /// Returns whether every value stays as it is when it converts to another type.
    pub fn is_stored_as(self, to: Type) -> bool {
        use Type::*;
        self == to
            || matches!((self, to), (Int2, Int4 | Int8) | (Int4, Int8) | (Float4, Float8))
            || matches!((self, to), (Text | Varchar | Name | Letter, Text | Varchar))
            || matches!((self, to), (Cidr, Inet) | (NodeTree, Text) | (Composite(_), Record))
            || (self, to) == (Tid, Bytea)
            || self.is_oid() && to.is_oid()
            || self.is_bits() && to.is_bits()
    }

    /// Checks the range of an integer.
    pub fn check_int(self, number: i64) -> Result<Value> {
        let is_unsigned = self.is_oid() || self == Type::Xid;
        let fits = match self {
            Type::Int2 => i16::try_from(number).is_ok(),
            Type::Int4 => i32::try_from(number).is_ok(),
            _ if is_unsigned && i32::try_from(number).is_ok() => {
                return Ok((number as u32).into());
            }
            _ => !is_unsigned || u32::try_from(number).is_ok(),
        };
        if fits { Ok(Value::Int(number)) } else { Err(self.out_of_range()) }
    }

    pub(crate) fn out_of_range(self) -> Error {
        error!(OUT_OF_RANGE, "{self} out of range")
    }

    fn coercion(self, to: Type) -> Option<Coercion> {
        use Coercion::*;
        use Type::*;
        let rank = |ty| [Int2, Int4, Int8, Numeric, Float4, Float8].iter().position(|it| *it == ty);
        if let (Some(from), Some(to)) = (rank(self), rank(to)) {
            return Some(if from <= to { Implicit } else { Assignment });
        }
        Some(match (self, to) {
            _ if self == to || self == Unknown => Implicit,
            (Text | Varchar | Bpchar, Text | Varchar | Bpchar | Name) => Implicit,
            (Name | Letter, Text) | (Text | Varchar, Regclass) => Implicit,
            (Date, Timestamp | TimestampTz) | (Timestamp, TimestampTz) | (Time, Interval) => {
                Implicit
            }
            (Timestamp | TimestampTz, Date | Time | Timestamp) | (Interval, Time) => Assignment,
            (Cidr, Inet) | (Time, TimeTz) | (NodeTree, Text) | (Composite(_), Record) => Implicit,
            (Regproc, Regprocedure) | (Regprocedure, Regproc) => Implicit,
            (Regoper, Regoperator) | (Regoperator, Regoper) => Implicit,
            (Inet, Cidr) | (TimeTz, Time) | (TimestampTz, TimeTz) => Assignment,
            (Json, Jsonb) | (Jsonb, Json) => Assignment,
            (Jsonb, Bool | Int2 | Int4 | Int8 | Numeric | Float4 | Float8) => Explicit,
            (Int4, Bool) | (Bool, Int4) | (Bit, Int4 | Int8) | (Xid8, Xid) => Explicit,
            (Bit, Varbit) | (Varbit, Bit) => Implicit,
            // The views and routines of release 5 have `ctid` as a `bytea`.
            (Tid, Bytea) => Implicit,
            (Int2 | Int4 | Int8 | Oid, _) if to.is_oid() => Implicit,
            (_, Oid) if self.is_oid() => Implicit,
            (_, Int4 | Int8) if self.is_oid() => Assignment,
            (Text | Varchar | Bpchar, Letter) => Assignment,
            (Citext, Text | Varchar) => Implicit,
            _ if to.is_string() || to == Citext => Assignment,
            _ if self.is_string() || self == Citext => Explicit,
            (_, Array(element)) => return self.element()?.coercion(*element),
            _ => return None,
        })
    }
}

/// Converts a value between two types that have a cast.
pub fn cast(value: &Value, from: Type, to: Type, environment: &Environment) -> Result<Value> {
    use Type as T;
    let zone = &environment.zone;
    Ok(match (value, from, to) {
        _ if value.is_null() || from.is_stored_as(to) => value.clone(),
        (Value::Caseless(text), ..) => to.parse(text, environment)?,
        (_, _, T::Citext) => {
            to.parse(cast(value, from, T::Text, environment)?.text(), environment)?
        }
        (Value::Padded(text), _, T::Text | T::Varchar | T::Name) => {
            to.parse(text.trim_end_matches(' '), environment)?
        }
        (Value::Text(digits), T::Bit, T::Int4 | T::Int8) => bits::to_integer(digits, to)?,
        (Value::Text(text) | Value::Padded(text), ..) => to.parse(text, environment)?,
        (Value::Bool(truth), _, T::Int4) => i64::from(*truth).into(),
        (Value::Bool(truth), ..) => to.parse(&truth.to_string(), environment)?,
        (Value::Int(id), T::Xid8, T::Xid) => (*id as u32).into(),
        (_, T::Inet, T::Cidr) => Inet::of(value).network().into(),
        (_, T::Inet, T::Text | T::Varchar | T::Bpchar) => {
            to.parse(&Inet::of(value).to_string(), environment)?
        }
        _ if to.is_string() => to.parse(&from.output(value, environment), environment)?,
        (Value::Jsonb(document), ..) => cast_jsonb(document, to, environment)?,
        (_, T::TimeTz, _) => ZonedTime::of(value).micros.into(),
        (Value::Int(micros), T::Time, T::TimeTz) => {
            let today = calendar::day_of(zone.local(environment.transaction_start));
            ZonedTime::on_day(today, *micros, zone)?.into()
        }
        (Value::Int(time), _, T::TimeTz) if calendar::is_infinite(*time) => Value::Null,
        (Value::Int(time), _, T::TimeTz) => ZonedTime::at(*time, zone).into(),
        (Value::Int(days), T::Date, T::Timestamp) => calendar::midnight(*days)?.into(),
        (Value::Int(days), T::Date, _) => zone.instant(calendar::midnight(*days)?)?.into(),
        (Value::Int(time), T::Timestamp | T::TimestampTz, _) => {
            let local = if from == T::Timestamp { *time } else { zone.local(*time) };
            match to {
                T::Date => calendar::day_of(local).into(),
                T::Time if calendar::is_infinite(local) => Value::Null,
                T::Time => local.rem_euclid(DAY).into(),
                T::Timestamp => zone.local_timestamp(*time)?.into(),
                _ => zone.instant(local)?.into(),
            }
        }
        (Value::Int(micros), T::Time, _) => Interval::new(0, 0, (*micros).into())?.into(),
        (Value::Interval(interval), ..) => interval.micros.rem_euclid(DAY).into(),
        (Value::Array(elements), ..) => {
            let (from, to) = (from.element().unwrap_or(from), to.element().unwrap_or(to));
            let elements = elements.iter().map(|value| cast(value, from, to, environment));
            elements.collect::<Result<Vec<_>>>()?.into()
        }
        _ => cast_number(value, from, to, environment)?,
    })
}

fn cast_jsonb(document: &Jsonb, to: Type, environment: &Environment) -> Result<Value> {
    match (document, to) {
        (_, Type::Json) => Ok(document.to_string().into()),
        (Jsonb::Bool(truth), Type::Bool) => Ok((*truth).into()),
        (Jsonb::Number(number), _) if to != Type::Bool => {
            cast(&Value::Numeric(number.clone()), Type::Numeric, to, environment)
        }
        _ => fail!(INVALID_PARAMETER, "cannot cast jsonb {} to type {to}", document.kind()),
    }
}

fn cast_number(value: &Value, from: Type, to: Type, environment: &Environment) -> Result<Value> {
    Ok(match (value, to) {
        (Value::Int(number), Type::Bool) => (*number != 0).into(),
        (Value::Int(number), Type::Float4) => f64::from(*number as f32).into(),
        (Value::Int(number), Type::Float8) => (*number as f64).into(),
        (Value::Int(number), Type::Numeric) => Numeric::new((*number).into(), 0).into(),
        (Value::Int(oid), Type::Int4) if from.is_oid() => (*oid as i32).into(),
        (Value::Int(number), _) => to.check_int(*number)?,
        (Value::Float(number), Type::Float4) => single(*number)?,
        (Value::Float(number), Type::Numeric) => {
            Numeric::from_float(*number, if from == Type::Float4 { 6 } else { 15 }).into()
        }
        (Value::Float(number), _) => {
            let rounded = number.round_ties_even();
            if !(i64::MIN as f64..i64::MAX as f64).contains(&rounded) {
                return Err(to.out_of_range());
            }
            to.check_int(rounded as i64)?
        }
        (_, Type::Float4 | Type::Float8) => to.parse(&value.numeric().to_string(), environment)?,
        _ => match value.numeric() {
            Numeric::NaN => fail!(UNSUPPORTED, "cannot convert NaN to {to}"),
            Numeric::Infinite(_) => fail!(UNSUPPORTED, "cannot convert infinity to {to}"),
            number => to.check_int(number.to_int().ok_or_else(|| to.out_of_range())?)?,
        },
    })
}

/// Rounds to a `real`.
pub(crate) fn single(number: f64) -> Result<Value> {
    checked_float((number as f32).into(), number.is_infinite(), number == 0.0)
}

/// Refuses a result that has overflowed or underflowed.
pub(crate) fn checked_float(
    number: f64,
    may_be_infinite: bool,
    may_be_zero: bool,
) -> Result<Value> {
    if number.is_infinite() && !may_be_infinite {
        fail!(OUT_OF_RANGE, "value out of range: overflow");
    } else if number == 0.0 && !may_be_zero {
        fail!(OUT_OF_RANGE, "value out of range: underflow");
    }
    Ok(Value::Float(number))
}

/// Applies a type's modifier. An explicit cast cuts a long string, and an assignment refuses it.
pub fn fit(value: Value, ty: Type, modifier: i32, is_explicit: bool) -> Result<Value> {
    Ok(match (&value, ty) {
        _ if modifier < 0 => value,
        (Value::Text(digits), _) if ty.is_bits() => {
            bits::fit(digits, ty, modifier as usize, is_explicit)?
        }
        (Value::Text(text) | Value::Padded(text), _) => {
            let (limit, length) = ((modifier - 4).max(0) as usize, text.chars().count());
            if length == limit || length < limit && ty != Type::Bpchar {
                return Ok(value);
            }
            let end = text.char_indices().nth(limit).map_or(text.len(), |(index, _)| index);
            if !is_explicit && text[end..].bytes().any(|byte| byte != b' ') {
                fail!(STRING_TOO_LONG, "value too long for type {}", ty.format(modifier));
            }
            let fitted = [&text[..end], &" ".repeat(limit.saturating_sub(length))].concat();
            if ty == Type::Bpchar { Value::Padded(fitted.into()) } else { fitted.into() }
        }
        (Value::Numeric(number), _) => {
            let (precision, scale) = Type::precision_and_scale(modifier);
            number.fit(precision, scale)?.into()
        }
        (Value::Int(micros), _) if !calendar::is_infinite(*micros) => {
            let unit = 10i64.pow(6 - modifier.min(6) as u32);
            ((micros + micros.signum() * unit / 2) / unit * unit).into()
        }
        (Value::Interval(interval), _) => {
            let unit = 10i128
                .pow(6 - IntervalModifier::decode(modifier).digits.unwrap_or(6).min(6) as u32);
            let (months, days, micros) = interval.parts();
            Interval::new(months, days, (micros + micros.signum() * unit / 2) / unit * unit)?.into()
        }
        (Value::Bytes(_), Type::TimeTz) => {
            let time = ZonedTime::of(&value);
            let micros = fit(time.micros.into(), Type::Time, modifier, is_explicit)?.int();
            ZonedTime { micros, ..time }.into()
        }
        (Value::Array(elements), Type::Array(element)) => {
            let fitted = elements.iter().map(|it| fit(it.clone(), *element, modifier, is_explicit));
            fitted.collect::<Result<Vec<_>>>()?.into()
        }
        _ => value,
    })
}
