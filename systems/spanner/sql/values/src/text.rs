//! The text format of values.

use std::io::Write as _;
use std::num::IntErrorKind;

use crate::hex::{hex, parse_hex};
use crate::json::raw::Raw;
use crate::json_path::JsonPath;
use crate::network::{Inet, format_macaddr, parse_macaddr};
use crate::search::{self, Configuration};
use crate::zoned_time::ZonedTime;
use crate::{
    Environment, Error, Interval, Jsonb, Numeric, Result, Type, Value, bits, error, range, styled,
    time_input,
};

impl Type {
    /// Parses a value, as the type's input function does.
    pub fn parse(self, text: &str, environment: &Environment) -> Result<Value> {
        let invalid = || error!(INVALID_TEXT, "invalid input syntax for type {self}: \"{text}\"");
        let trimmed = text.trim_ascii();
        Ok(match self {
            Type::Int2 | Type::Int4 | Type::Int8 | Type::Oid | Type::Xid => {
                let range =
                    || error!(OUT_OF_RANGE, "value \"{text}\" is out of range for type {self}");
                match trimmed.parse::<i64>().map_err(|error| *error.kind()) {
                    Ok(number) => self.check_int(number).map_err(|_| range())?,
                    Err(IntErrorKind::PosOverflow | IntErrorKind::NegOverflow) => Err(range())?,
                    Err(_) => Err(invalid())?,
                }
            }
            Type::Xid8 => match trimmed.parse::<i64>() {
                // PostgreSQL reads a leading zero as the sign of an octal number.
                Ok(number @ 0..) if number.to_string() == trimmed => number.into(),
                _ => return Err(Error::unsupported("this text as an xid8")),
            },
            Type::Text | Type::Varchar | Type::Unknown | Type::Void | Type::Any => text.into(),
            Type::Citext => Value::Caseless(text.into()),
            Type::Bpchar => Value::Padded(text.into()),
            Type::Name => text[..text.floor_char_boundary(63)].into(),
            Type::Letter if !text.is_ascii() || text.len() == 4 && text.starts_with('\\') => {
                return Err(Error::unsupported("a \"char\" that is escaped or not ASCII"));
            }
            Type::Letter => text[..text.ceil_char_boundary(1)].into(),
            Type::Bool => parse_bool(trimmed).ok_or_else(invalid)?.into(),
            Type::Float4 | Type::Float8 => self.parse_float(trimmed).ok_or_else(invalid)??.into(),
            Type::Numeric => Numeric::parse(trimmed).ok_or_else(invalid)??.into(),
            Type::Bytea => match text.strip_prefix("\\x") {
                Some(digits) => parse_hex(digits)?.into(),
                None => parse_escaped(text.as_bytes()).ok_or_else(invalid)?.into(),
            },
            Type::Uuid => parse_uuid(text).ok_or_else(invalid)?.into(),
            Type::Date | Type::Time | Type::Timestamp | Type::TimestampTz => {
                time_input::parse(self, text, environment)?.into()
            }
            Type::TimeTz => time_input::parse_zoned_time(text, environment)?.into(),
            Type::Interval => Interval::parse_in(text, environment.styles.interval)?.into(),
            Type::Regconfig => (Configuration::parse(text)? as i64).into(),
            Type::TsVector => search::input::vector(text)?.into_value()?,
            Type::TsQuery => search::query::value_of(search::input::query(None, text)?)?,
            _ if self.is_oid_alias() => self.parse_name(text, environment)?.into(),
            Type::Int2Vector | Type::OidVector => {
                let parse = |word| self.element().unwrap_or(self).parse(word, environment);
                text.split_ascii_whitespace().map(parse).collect::<Result<Vec<_>>>()?.into()
            }
            Type::Array(element) => parse_array(*element, trimmed, environment)?.into(),
            Type::Json => Raw::check(text).map(|_| text.into())?,
            Type::Jsonb => Jsonb::parse(text)?.into(),
            Type::Inet | Type::Cidr => Inet::parse(text, self)?.into(),
            Type::Macaddr => parse_macaddr(text)?.into(),
            Type::Tid => crate::tid::resolve(crate::tid::parse(trimmed).ok_or_else(invalid)?)?,
            Type::Bit | Type::Varbit => bits::parse(text)?,
            Type::Jsonpath => JsonPath::parse(text)?.to_string().into(),
            Type::Range(scalar) => range::parse(*scalar, text, environment)?,
            Type::Enum(oid) => environment.enumeration(oid)?.parse(text)?,
            Type::Composite(columns) if self.is_named_record() => {
                columns.parse(text, environment)?
            }
            _ => return Err(Error::unsupported(format!("input of the type {self}"))),
        })
    }

    /// Returns the name in SQL with a modifier, also for the type of a user.
    pub fn format_in(self, modifier: i32, environment: &Environment) -> String {
        match self {
            Type::Array(element) => format!("{}[]", element.format_in(modifier, environment)),
            Type::Enum(oid) if let Some(found) = environment.names.enumeration(oid) => {
                environment.names.name(Type::Regtype, oid).unwrap_or_else(|| found.name.clone())
            }
            Type::Citext | Type::Composite(_)
                if let Some(name) = environment.names.name(Type::Regtype, self.oid()) =>
            {
                name
            }
            // The search path may hide it.
            _ if let Some(name) = environment.names.name(Type::Regtype, self.oid())
                && name.starts_with("pg_catalog.") =>
            {
                name
            }
            _ => self.format(modifier),
        }
    }

    /// Returns whether its output depends on the [`crate::Styles`].
    pub fn is_styled(self) -> bool {
        use Type::*;
        let base = self.scalar();
        matches!(base, Date | Timestamp | TimestampTz | Interval | Bytea | Float4 | Float8)
            || base.is_record()
    }

    /// Formats a value that is not NULL, as the type's output function does.
    pub fn output(self, value: &Value, environment: &Environment) -> String {
        match (value, self) {
            (Value::Null, _) => "null".into(),
            (Value::Bool(truth), _) => if *truth { "t" } else { "f" }.into(),
            (Value::Int(time), Type::Date | Type::Time | Type::Timestamp | Type::TimestampTz) => {
                styled::format_time(self, *time, environment)
            }
            (Value::Int(0), Type::Regoper | Type::Regoperator) => "0".into(),
            (Value::Int(0), _) if self.is_oid_alias() => "-".into(),
            (Value::Int(oid), Type::Regconfig) => {
                Configuration::with_oid(*oid).map_or(oid.to_string(), |it| it.name().into())
            }
            (Value::Int(oid), _) if self.is_oid_alias() && environment.names.has_names_of(self) => {
                environment.names.name(self, *oid as u32).unwrap_or_else(|| oid.to_string())
            }
            (Value::Int(number), _) => number.to_string(),
            (Value::Float(number), _) => {
                format_float(*number, self == Type::Float4, environment.styles.extra_float_digits)
            }
            (Value::Numeric(number), _) => number.to_string(),
            (Value::Text(_) | Value::Padded(_) | Value::Caseless(_), _) => value.text().into(),
            (Value::Bytes(_), _) => self.output_bytes(value, environment),
            (Value::Interval(interval), _) => {
                styled::format_interval(*interval, environment.styles.interval)
            }
            (Value::Jsonb(document), _) => document.to_string(),
            (Value::Record(record), _) => record.output(environment),
            (_, Type::Range(scalar)) => range::output(*scalar, value, environment),
            (Value::Array(elements), _) => {
                let element = self.element().unwrap_or(Type::Text);
                let texts = elements.iter().map(|value| match value {
                    Value::Null => "NULL".into(),
                    Value::Array(_) => self.output(value, environment),
                    _ => quote_element(element.output(value, environment)),
                });
                let texts: Vec<String> = texts.collect();
                if let Type::Array(_) = self {
                    format!("{{{}}}", texts.join(","))
                } else {
                    texts.join(" ")
                }
            }
        }
    }

    /// Appends the output of a value. Strings and integers need no allocation.
    pub fn write_text(self, value: &Value, environment: &Environment, out: &mut Vec<u8>) {
        match value {
            Value::Text(text) | Value::Padded(text) => out.extend_from_slice(text.as_bytes()),
            Value::Int(number) if self.is_integer() => drop(write!(out, "{number}")),
            _ => out.extend_from_slice(self.output(value, environment).as_bytes()),
        }
    }

    fn output_bytes(self, value: &Value, environment: &Environment) -> String {
        let bytes = value.bytes();
        match self {
            Type::Uuid if bytes.len() == 16 => {
                [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| hex(&bytes[part])).join("-")
            }
            Type::Inet | Type::Cidr => Inet::of(value).output(self),
            Type::Macaddr => format_macaddr(bytes),
            Type::Tid => crate::tid::output(bytes),
            Type::TsVector => search::vector::output(value),
            Type::TsQuery => search::query::output(value),
            Type::TimeTz => ZonedTime::of(value).to_string(),
            Type::Enum(oid)
                if let Some(label) =
                    environment.names.enumeration(oid).and_then(|it| it.label(value)) =>
            {
                label.into()
            }
            _ if environment.styles.escapes_bytes => styled::escape_bytes(bytes),
            _ => format!("\\x{}", hex(bytes)),
        }
    }

    /// Returns the OID for a name in the catalog, or for a number.
    fn parse_name(self, text: &str, environment: &Environment) -> Result<u32> {
        if !environment.names.has_names_of(self) {
            return Err(Error::unsupported(format!("the type {self}")));
        } else if text == "-" && !matches!(self, Type::Regoper | Type::Regoperator) {
            return Ok(0);
        }
        text.parse().or_else(|_| environment.names.find(self, text))
    }

    fn parse_float(self, text: &str) -> Option<Result<f64>> {
        let number: f64 = match self {
            Type::Float4 => text.parse::<f32>().ok()?.into(),
            _ => text.parse().ok()?,
        };
        let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
        let has_digit = mantissa.contains(|it| matches!(it, '1'..='9'));
        if has_digit && (number.is_infinite() || number == 0.0) {
            return Some(Err(error!(OUT_OF_RANGE, "\"{text}\" is out of range for type {self}")));
        }
        Some(Ok(number))
    }
}

/// Parses a boolean, or any unique prefix of one.
pub fn parse_bool(text: &str) -> Option<bool> {
    let text = text.to_ascii_lowercase();
    let is_one_of = |words: [&str; 4]| words.iter().any(|word| word.starts_with(&text));
    let is_true = is_one_of(["true", "yes", "on", "1"]);
    (is_true != is_one_of(["false", "no", "off", "0"])).then_some(is_true)
}

/// Formats a float. With extra digits, it has the shortest form that reads back as the same number.
fn format_float(number: f64, is_single: bool, extra_digits: i8) -> String {
    if !number.is_finite() {
        return number.to_string().replace("inf", "Infinity");
    } else if extra_digits <= 0 {
        let digits = if is_single { f32::DIGITS } else { f64::DIGITS } as i32;
        return styled::round_float(number, (digits + i32::from(extra_digits)).max(1));
    }
    let short = if is_single { format!("{:e}", number as f32) } else { format!("{number:e}") };
    let (mantissa, exponent) = short.split_once('e').unwrap_or_default();
    match exponent.parse::<i32>().unwrap_or(0) {
        -4..6 if is_single => (number as f32).to_string(),
        -4..15 if !is_single => number.to_string(),
        exponent => format!("{mantissa}e{exponent:+03}"),
    }
}

pub(crate) fn parse_escaped(mut rest: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(rest.len());
    loop {
        let (byte, length) = match *rest {
            [] => return Some(bytes),
            [b'\\', b'\\', ..] => (b'\\', 2),
            [b'\\', a @ b'0'..=b'3', b @ b'0'..=b'7', c @ b'0'..=b'7', ..] => {
                ((a & 7) << 6 | (b & 7) << 3 | c & 7, 4)
            }
            [b'\\', ..] => return None,
            [byte, ..] => (byte, 1),
        };
        bytes.push(byte);
        rest = &rest[length..];
    }
}

fn parse_uuid(text: &str) -> Option<Vec<u8>> {
    let inner = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).unwrap_or(text);
    let is_grouped = inner.split('-').all(|group| !group.is_empty() && group.len() % 4 == 0);
    let digits = inner.replace('-', "");
    parse_hex(&digits).ok().filter(|bytes| is_grouped && digits.len() == 32 && bytes.len() == 16)
}

fn quote_element(text: String) -> String {
    let is_special = |it: char| "{},\"\\".contains(it) || it.is_ascii_whitespace();
    if text.is_empty() || text.eq_ignore_ascii_case("null") || text.contains(is_special) {
        return format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    }
    text
}

fn parse_array(element: Type, text: &str, environment: &Environment) -> Result<Vec<Value>> {
    let malformed = || error!(INVALID_TEXT, "malformed array literal: \"{text}\"");
    if text.starts_with('[') {
        return Err(Error::unsupported("an array with explicit bounds"));
    }
    let inner = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
    let mut rest = inner.ok_or_else(malformed)?.trim_ascii().chars();
    let (mut elements, mut has_more) = (Vec::new(), !rest.as_str().is_empty());
    while has_more {
        // `kept` is the length of the item without the spaces after it.
        let (mut item, mut kept, mut is_inside, mut is_quoted) = (String::new(), 0, false, false);
        has_more = loop {
            match rest.next() {
                None if is_inside => return Err(malformed()),
                None => break false,
                Some('\\') => {
                    item.push(rest.next().ok_or_else(malformed)?);
                    is_quoted = true;
                }
                Some('"') => (is_inside, is_quoted) = (!is_inside, true),
                Some(other) if is_inside => item.push(other),
                Some(',') => break true,
                Some('{') => return Err(Error::unsupported("an array of several dimensions")),
                Some('}') => return Err(malformed()),
                Some(space) if space.is_ascii_whitespace() => {
                    item.extend((!item.is_empty()).then_some(space));
                    continue;
                }
                Some(other) => item.push(other),
            }
            kept = item.len();
        };
        elements.push(match &item[..kept] {
            "" if !is_quoted => return Err(malformed()),
            null if !is_quoted && null.eq_ignore_ascii_case("null") => Value::Null,
            item => element.parse(item, environment)?,
        });
    }
    Ok(elements)
}
