//! The values of SQLite, and their forms in JSON and on a terminal.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rusqlite::ToSql;
use rusqlite::types::{Assign, ValueRef};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::error::{Result, invalid};

/// The values of named parameters. A name has no colon.
pub type Parameters = BTreeMap<String, Value>;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Value {
    Null,
    Integer(i64),
    /// The bits of a floating-point number.
    Real(u64),
    /// SQLite does not demand that text is valid UTF-8.
    Text(#[serde(with = "crate::encoding::bytes")] Vec<u8>),
    Blob(#[serde(with = "crate::encoding::bytes")] Vec<u8>),
}

impl Value {
    pub fn from_json(json: &Json) -> Result<Value> {
        let field = |name| json.as_object().filter(|it| it.len() == 1)?.get(name)?.as_str();
        let blob = || BASE64_STANDARD.decode(field("base64")?).ok().map(Value::Blob);
        let real = || field("real")?.parse::<f64>().ok().filter(|it| it.is_finite());
        let value = match json {
            Json::Null => Some(Value::Null),
            Json::Bool(is_true) => Some(Value::Integer((*is_true).into())),
            Json::Number(it) if it.is_f64() => it.as_f64().map(|it| Value::Real(it.to_bits())),
            Json::Number(number) => number.as_i64().map(Value::Integer),
            Json::String(text) => Some(Value::Text(text.clone().into())),
            Json::Array(_) | Json::Object(_) => {
                blob().or(real().map(|it| Value::Real(it.to_bits())))
            }
        };
        value.ok_or_else(|| {
            invalid(format!(
                "{:.60} is no value of SQLite: write null, a number of 64 bits, a string, or \
                 {{\"base64\": \"...\"}}",
                json.to_string()
            ))
        })
    }

    pub fn to_json(&self) -> Json {
        match self {
            Value::Null => Json::Null,
            Value::Integer(number) => json!(number),
            Value::Real(bits) if f64::from_bits(*bits).is_finite() => json!(f64::from_bits(*bits)),
            Value::Real(_) => json!(self.to_string()),
            Value::Text(bytes) if str::from_utf8(bytes).is_ok() => json!(self.to_string()),
            Value::Text(bytes) | Value::Blob(bytes) => {
                json!({ "base64": BASE64_STANDARD.encode(bytes) })
            }
        }
    }

    /// Returns whether a result is this value. As in SQL, 1 equals 1.0.
    pub fn matches(&self, result: ValueRef<'_>) -> bool {
        match (self.borrow(), result) {
            (ValueRef::Integer(integer), ValueRef::Real(real))
            | (ValueRef::Real(real), ValueRef::Integer(integer)) => {
                real.fract() == 0.0 && real as i128 == i128::from(integer)
            }
            (expected, result) => expected == result,
        }
    }

    /// Returns the rowid that SQLite finds with this value: 7 for 7, 7.0 and `'7'`.
    pub fn to_rowid(&self) -> Option<i64> {
        match self {
            Value::Integer(rowid) => Some(*rowid),
            Value::Real(bits) => f64::from_bits(*bits).to_string().parse().ok(),
            Value::Text(bytes) => str::from_utf8(bytes).ok()?.trim().parse().ok(),
            Value::Null | Value::Blob(_) => None,
        }
    }

    /// Returns about how many bytes this takes in memory.
    pub fn size(&self) -> usize {
        match self {
            Value::Text(bytes) | Value::Blob(bytes) => size_of::<Value>() + bytes.len(),
            _ => size_of::<Value>(),
        }
    }

    pub fn borrow(&self) -> ValueRef<'_> {
        match self {
            Value::Null => ValueRef::Null,
            Value::Integer(number) => ValueRef::Integer(*number),
            Value::Real(bits) => ValueRef::Real(f64::from_bits(*bits)),
            Value::Text(bytes) => ValueRef::Text(bytes),
            Value::Blob(bytes) => ValueRef::Blob(bytes),
        }
    }
}

pub fn parameters_from_json(json: &BTreeMap<String, Json>) -> Result<Parameters> {
    json.iter().map(|(name, value)| Ok((name.clone(), Value::from_json(value)?))).collect()
}

impl From<ValueRef<'_>> for Value {
    fn from(value: ValueRef<'_>) -> Value {
        match value {
            ValueRef::Null => Value::Null,
            ValueRef::Integer(number) => Value::Integer(number),
            ValueRef::Real(number) => Value::Real(number.to_bits()),
            ValueRef::Text(bytes) => Value::Text(bytes.into()),
            ValueRef::Blob(bytes) => Value::Blob(bytes.into()),
        }
    }
}

impl ToSql for Value {
    fn to_sql(&self, target: Assign) -> rusqlite::Result<()> {
        self.borrow().to_sql(target)
    }
}

impl Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Null => f.write_str("NULL"),
            Value::Integer(number) => number.fmt(f),
            Value::Real(bits) => write!(f, "{:?}", f64::from_bits(*bits)),
            Value::Text(bytes) => String::from_utf8_lossy(bytes).fmt(f),
            Value::Blob(bytes) => {
                f.write_str("x'")?;
                bytes.iter().try_for_each(|byte| write!(f, "{byte:02x}"))?;
                f.write_str("'")
            }
        }
    }
}
