//! The format of responses. Maelstrom rejects a response with a missing or unknown field, or with a
//! value of another type, so a response that passes here passes there.

use serde_json::Value as Json;

use super::line::quote;
use crate::Workload;

/// What the value of a field must be.
#[derive(Clone, Copy)]
enum Shape {
    Any,
    Integer,
    /// Maelstrom takes `null` for an empty list, but not for an empty object.
    List,
    Offsets,
    Logs,
    Transaction,
}

/// Checks that a response has the format that Maelstrom demands.
///
/// # Errors
/// What is wrong with the response.
pub(super) fn check(workload: Workload, request: &Json, response: &Json) -> Result<(), String> {
    let kind = request["type"].as_str().unwrap_or_default();
    let field = match (kind, workload) {
        ("echo", _) => Some(("echo", Shape::Any)),
        ("generate", _) => Some(("id", Shape::Any)),
        ("read", Workload::Broadcast) => Some(("messages", Shape::List)),
        ("read", Workload::GSet) => Some(("value", Shape::List)),
        ("read", Workload::LinKv) => Some(("value", Shape::Any)),
        ("read", _) => Some(("value", Shape::Integer)),
        ("txn", _) => Some(("txn", Shape::Transaction)),
        ("send", _) => Some(("offset", Shape::Integer)),
        ("poll", _) => Some(("msgs", Shape::Logs)),
        ("list_committed_offsets", _) => Some(("offsets", Shape::Offsets)),
        _ => None,
    };
    let fail = |why: String| Err(format!("responded to {kind} with {}: {why}", quote(response)));
    let expected = format!("{kind}_ok");
    if response["type"] != expected {
        return fail(format!("the type must be {expected}"));
    }
    if let Some((name, _)) = field.filter(|(name, _)| response.get(name).is_none()) {
        return fail(format!("the field {name:?} is missing"));
    }
    for (name, value) in response.as_object().into_iter().flatten() {
        let shape = match (name.as_str(), field) {
            ("type" | "in_reply_to", _) => continue,
            ("msg_id", _) => Shape::Integer,
            (_, Some((known, shape))) if name == known => shape,
            _ => return fail(format!("Maelstrom rejects the field {name:?}")),
        };
        if let Some(expected) = shape.mismatch(value, workload, request) {
            return fail(format!("{name:?} must be {expected}"));
        }
    }
    Ok(())
}

impl Shape {
    /// Returns what a value must be, if it is something else.
    fn mismatch(self, value: &Json, workload: Workload, request: &Json) -> Option<String> {
        let is_map_of = |is_entry: fn(&Json) -> bool| {
            value.as_object().is_some_and(|entries| entries.values().all(is_entry))
        };
        let (fits, expected) = match self {
            Shape::Any => return None,
            Shape::Integer => (is_integer(value), "an integer".into()),
            Shape::List => (list(value).is_some(), "a list".into()),
            Shape::Offsets => (is_map_of(is_integer), "an object of integers".into()),
            Shape::Logs => (is_map_of(is_log), "an object of lists of [offset, message]".into()),
            Shape::Transaction => (
                completes(workload, &request["txn"], value),
                format!("{} with the results of its reads", request["txn"]),
            ),
        };
        (!fits).then_some(expected)
    }
}

fn is_integer(value: &Json) -> bool {
    value.is_i64() || value.is_u64()
}

fn list(value: &Json) -> Option<&[Json]> {
    if value.is_null() { Some(&[]) } else { value.as_array().map(Vec::as_slice) }
}

fn is_log(value: &Json) -> bool {
    let is_pair = |pair| matches!(list(pair), Some([offset, _]) if is_integer(offset));
    list(value).is_some_and(|pairs| pairs.iter().all(is_pair))
}

/// Returns whether a transaction in a response has the operations of the request.
fn completes(workload: Workload, request: &Json, response: &Json) -> bool {
    let (Some(sent), Some(returned)) = (list(request), list(response)) else { return false };
    let is_same = |(sent, returned): (&Json, &Json)| match list(returned) {
        Some([f, key, value]) if f == "r" => {
            let is_value = workload != Workload::TxnListAppend || list(value).is_some();
            sent[0] == *f && sent[1] == *key && is_value
        }
        _ => sent == returned,
    };
    sent.len() == returned.len() && sent.iter().zip(returned).all(is_same)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::Workload::{Broadcast, GCounter, GSet, Kafka, TxnListAppend};

    #[test]
    fn values_have_the_types_that_maelstrom_demands() {
        let cases = [
            (Broadcast, "read", "messages", json!(null), true),
            (Broadcast, "read", "messages", json!({}), false),
            (Broadcast, "broadcast", "msg_id", json!(0), true),
            (Broadcast, "broadcast", "msg_id", json!(null), false),
            (GSet, "read", "value", json!(3), false),
            (GCounter, "read", "value", json!("3"), false),
            (Kafka, "poll", "msgs", json!({ "1": null, "2": [[0, "x"]] }), true),
            (Kafka, "poll", "msgs", json!(null), false),
            (Kafka, "poll", "msgs", json!({ "1": [[0]] }), false),
            (Kafka, "list_committed_offsets", "offsets", json!({ "1": null }), false),
            (TxnListAppend, "txn", "txn", json!([["r", 1, null], ["append", 1, 2]]), true),
            (TxnListAppend, "txn", "txn", json!([["r", 1, 5], ["append", 1, 2]]), false),
            (TxnListAppend, "txn", "txn", json!([["r", "1", []], ["append", 1, 2]]), false),
            (TxnListAppend, "txn", "txn", json!([["r", 1, []], ["w", 1, 2]]), false),
            (TxnListAppend, "txn", "txn", json!([["r", 1, []]]), false),
        ];
        for (workload, kind, field, value, fits) in cases {
            let request = json!({ "type": kind, "txn": [["r", 1, null], ["append", 1, 2]] });
            let response = json!({ "type": format!("{kind}_ok"), "in_reply_to": 1, field: value });
            assert_eq!(check(workload, &request, &response).is_ok(), fits, "{response}");
        }
    }
}
