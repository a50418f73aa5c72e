//! The operations of a transaction, as Elle writes them.

use super::value::Value;

/// Returns the function, the key and the value of `[:r key value]`, `[:w key value]` or the like.
/// `read` and `write` become `r` and `w`. As in Elle, a read may leave out a value that is nil.
pub(crate) fn micro_operation(operation: &Value) -> Result<(&str, &Value, &Value), String> {
    let malformed = || "an operation is [r key value], [append key value] or [w key value]".into();
    let Some([f, key, rest @ ..]) = operation.list() else {
        return Err(malformed());
    };
    let f = match f.name().map(|name| &**name) {
        Some("read") => "r",
        Some("write") => "w",
        Some(name) => name,
        None => return Err(malformed()),
    };
    match (key, rest) {
        (Value::Nil, _) => Err("the key of an operation is nil".to_owned()),
        (_, [value]) => Ok((f, key, value)),
        (_, []) if f == "r" => Ok((f, key, &Value::Nil)),
        _ => Err(malformed()),
    }
}
