//! The functions and values that each property needs. A check looks only at some operations, so
//! without these rules it would pass a history of another workload.

use std::collections::BTreeSet;

use super::Property;
use crate::read::{RawEvent, Value, micro_operation};
use crate::wording::is_misspelling;

/// The functions of all models.
const FUNCTIONS: [&str; 23] = [
    "read",
    "write",
    "cas",
    "get",
    "put",
    "append",
    "swap",
    "txn",
    "enqueue",
    "dequeue",
    "drain",
    "push",
    "pop",
    "add",
    "insert",
    "remove",
    "contains",
    "increment",
    "decrement",
    "add-and-get",
    "acquire",
    "release",
    "transfer",
];

/// Returns whether the property looks at a call. Jepsen's workloads have further functions, such as
/// `refresh`, which it ignores. Errors if the call belongs to another model, or lacks something.
pub(super) fn check_call(property: Property, f: &str, call: &RawEvent) -> Result<bool, String> {
    let name = property.name();
    let own: &[&str] = match property {
        Property::Bank => &["transfer", "read"],
        Property::SetFull => &["add", "read"],
        Property::Comments => &["write", "insert", "add", "read"],
        Property::Sequential => &["write", "read"],
        Property::LongFork if f == "read" && call.value.iter().all(|it| *it == Value::Nil) => {
            return Ok(true);
        }
        Property::LongFork => return check_transaction(call.needed_value(f)?).map(|()| true),
    };
    if !own.contains(&f) {
        if f.to_ascii_lowercase().split(['-', '_']).any(|word| word == "read") && f.len() > 4 {
            return Err(format!("{name} would not check {f}: rename it to read"));
        }
        let is_misspelt = own.iter().any(|known| is_misspelling(f, known));
        return match is_misspelt || FUNCTIONS.iter().any(|known| f.eq_ignore_ascii_case(known)) {
            true => Err(format!("{name} has {}, not {f}: choose another model", own.join(", "))),
            false => Ok(false),
        };
    }
    if matches!(property, Property::SetFull | Property::Comments) {
        if call.key.as_ref().is_some_and(|key| *key != Value::Nil) {
            return Err(format!("{name} has no keys: record each value as a pair [key value]"));
        }
        if f != "read" && *call.needed_value(f)? == Value::Nil {
            return Err(format!("the value of the {f} is nil, not an element"));
        }
    }
    Ok(true)
}

/// Errors if the response to a call with this function and argument lacks what the property needs.
/// A read that returns nil is a response that the check judges.
pub(super) fn check_response(
    property: Property,
    (f, argument): (&str, &Value),
    response: &RawEvent,
) -> Result<(), String> {
    if property == Property::LongFork {
        let is_read = |operation| micro_operation(operation).is_ok_and(|(f, ..)| f == "r");
        return match argument.list().is_none_or(|operations| operations.iter().any(is_read)) {
            true => check_reads(argument, response.needed_value(f)?),
            false => Ok(()),
        };
    }
    if f != "read" {
        return Ok(());
    }
    let is_balance = |balance: &Value| matches!(balance, Value::Int(_) | Value::Nil);
    let result = response.needed_value(f)?.untagged();
    let (is_valid, expected) = match (property, result) {
        (_, Value::Nil) => return Ok(()),
        (Property::Bank, Value::Map(accounts)) => {
            (accounts.iter().all(|(_, balance)| is_balance(balance)), "balances that are integers")
        }
        (Property::Bank, Value::List(all)) => {
            (all.iter().all(is_balance), "balances that are integers")
        }
        (Property::Bank, _) => (false, "a map or a list of balances"),
        (Property::Sequential, _) => (matches!(result, Value::List(_)), "a list"),
        _ => (result.list().is_some(), "a set or a list"),
    };
    match is_valid {
        true => Ok(()),
        false => Err(format!("a read of {} returns {expected}, not {result}", property.name())),
    }
}

/// Errors if a response is no transaction, or lacks keys that its call reads.
fn check_reads(call: &Value, response: &Value) -> Result<(), String> {
    check_transaction(response)?;
    let keys = |value: &Value| -> BTreeSet<String> {
        let operations = value.list().unwrap_or(&[]).iter().flat_map(micro_operation);
        operations.map(|(_, key, _)| key.to_string()).collect()
    };
    match keys(call).is_subset(&keys(response)) {
        true => Ok(()),
        false => {
            Err("the response has other keys than its call: record a missing key as nil".into())
        }
    }
}

fn check_transaction(value: &Value) -> Result<(), String> {
    let operations = value.list();
    let operations =
        operations.ok_or_else(|| format!("expected a list, found {}", value.kind()))?;
    operations.iter().try_for_each(|operation| match micro_operation(operation)? {
        ("r" | "w", ..) => Ok(()),
        (other, ..) => Err(format!("long-fork has no operation {other:?}")),
    })
}
