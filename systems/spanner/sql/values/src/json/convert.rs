//! Converts the values of SQL to JSON.

use std::fmt::Write;

use crate::jsonb::reader::is_number;
use crate::jsonb::{Jsonb, Quoted};
use crate::size::check_size;
use crate::{Environment, Result, Type, Value, calendar, fail};

/// Returns the result of `to_json`, or `null`.
pub(crate) fn to_json(value: &Value, ty: Type, environment: &Environment) -> Result<String> {
    separated(value, ty, ",", environment)
}

/// Converts a value. The separator stands between the parts of the outermost array or record.
pub(crate) fn separated(
    value: &Value,
    ty: Type,
    separator: &str,
    environment: &Environment,
) -> Result<String> {
    let mut text = String::new();
    write_value(value, ty, separator, environment, &mut text)?;
    Ok(text)
}

/// Returns the result of `to_jsonb`, or `null`.
pub(crate) fn to_jsonb(value: &Value, ty: Type, environment: &Environment) -> Result<Jsonb> {
    match value {
        Value::Jsonb(document) => Ok(document.clone()),
        _ => Jsonb::parse(&to_json(value, ty, environment)?),
    }
}

/// Returns a scalar as the key of an object.
pub(crate) fn to_key(value: &Value, ty: Type, environment: &Environment) -> Result<String> {
    if is_structured(value, ty) || matches!(ty, Type::Json | Type::Jsonb) {
        fail!(INVALID_PARAMETER, "key value must be scalar, not array, composite, or json");
    }
    Ok(scalar_text(value, ty, environment))
}

/// Returns whether a value is an array or a record.
pub(crate) fn is_structured(value: &Value, ty: Type) -> bool {
    matches!(value, Value::Array(_) | Value::Record(_)) && !matches!(ty, Type::Range(_))
}

fn write_value(
    value: &Value,
    ty: Type,
    separator: &str,
    environment: &Environment,
    out: &mut String,
) -> Result<()> {
    match value {
        Value::Null => *out += "null",
        Value::Array(elements) if is_structured(value, ty) => {
            out.push('[');
            for (index, element) in elements.iter().enumerate() {
                *out += if index == 0 { "" } else { separator };
                write_value(element, ty.element().unwrap_or(ty), ",", environment, out)?;
            }
            out.push(']');
        }
        Value::Record(record) => {
            out.push('{');
            for (index, (name, field, ty)) in record.columns().enumerate() {
                let _ = write!(out, "{}{}:", if index == 0 { "" } else { separator }, Quoted(name));
                write_value(field, ty, ",", environment, out)?;
            }
            out.push('}');
        }
        _ => {
            let text = scalar_text(value, ty, environment);
            let is_quantity = ty.category().0 == 'N' && !ty.is_oid() && is_number(&text);
            if is_quantity || matches!(ty, Type::Bool | Type::Json | Type::Jsonb) {
                *out += &text;
            } else {
                let _ = write!(out, "{}", Quoted(&text));
            }
        }
    }
    check_size(out.len())
}

fn scalar_text(value: &Value, ty: Type, environment: &Environment) -> String {
    match (value, ty) {
        (Value::Bool(truth), _) => truth.to_string(),
        (Value::Int(time), Type::Date | Type::Timestamp | Type::TimestampTz) => {
            // JSON has the form of XML Schema in every date style: a T, and the offset's minutes.
            let iso = calendar::format(ty, *time, &environment.zone);
            let (text, era) = iso.strip_suffix(" BC").map_or((&*iso, ""), |it| (it, " BC"));
            let offset = text.rsplit(['+', '-']).next().unwrap_or_default();
            let minutes = if ty == Type::TimestampTz && offset.len() == 2 { ":00" } else { "" };
            format!("{}{minutes}{era}", text.replace(' ', "T"))
        }
        _ => ty.output(value, environment),
    }
}
