//! The operations between JSON and the other values.

pub(crate) mod convert;
pub(crate) mod edit;
pub(crate) mod raw;

use crate::jsonb::too_deep;
use crate::{Jsonb, MAX_JSON_DEPTH, Result, Value};

impl Jsonb {
    /// Returns a document that a function has built, unless it is too deep.
    pub(crate) fn checked(self) -> Result<Value> {
        if self.depth() > MAX_JSON_DEPTH { Err(too_deep()) } else { Ok(self.into()) }
    }

    /// Returns the result of `->>`: a string without its quotes, and NULL for `null`.
    pub(crate) fn to_text(&self) -> Value {
        match self {
            Jsonb::Null => Value::Null,
            Jsonb::String(text) => Value::Text(text.clone()),
            _ => self.to_string().into(),
        }
    }
}
