//! Long forks (`jepsen.tests.long-fork`): parallel snapshot isolation allows two transactions to
//! see two writes in opposite orders, and snapshot isolation does not.
//!
//! Every key is written once. So of two reads of the same keys, one must have seen all writes that
//! the other saw.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::report::Finding;
use super::{RecordedHistory, RecordedOperation, completed, name};
use crate::read::{Value, micro_operation};

/// A read, and which of its keys had been written.
type Read<'h> = (&'h RecordedOperation, Vec<bool>);

/// Compares all reads of the same keys.
pub(super) fn check(history: &RecordedHistory) -> Finding {
    let mut written = HashMap::new();
    for operation in history.operations() {
        for (f, key, value) in micro_operations(&operation.input.value) {
            if f != "r" && written.insert(key.clone(), value).is_some() {
                let why =
                    format!("Key {key} is written twice, but reads only show whether it was.");
                return Finding::unknown(&why);
            }
        }
    }
    let mut groups: HashMap<Vec<String>, Vec<Read<'_>>> = HashMap::new();
    let (mut reads, mut violations) = (0, Vec::new());
    for (operation, output) in completed(history, |_| true) {
        let read = micro_operations(output);
        if read.is_empty() || read.iter().any(|(f, ..)| *f != "r") {
            continue;
        }
        reads += 1;
        for (_, key, value) in read.iter().filter(|(.., value)| **value != Value::Nil) {
            if written.get(key) != Some(value) {
                let read = name(history, operation);
                violations
                    .push(format!("{read} returned {value} for {key}, which no client wrote."));
            }
        }
        let seen: BTreeMap<String, bool> =
            read.into_iter().map(|(_, key, value)| (key, *value != Value::Nil)).collect();
        let (keys, seen) = seen.into_iter().unzip();
        groups.entry(keys).or_default().push((operation, seen));
    }
    if reads == 0 {
        return Finding::unknown("No transaction that only reads returned.");
    }
    let count = groups.len();
    let mut grouped = HashSet::new();
    let shared = groups.keys().flatten().filter(|key| !grouped.insert(*key)).min().cloned();
    for (keys, mut group) in groups {
        // If each read saw what the one with the next fewer writes saw, so did all.
        group.sort_by_key(|(_, seen)| seen.iter().filter(|seen| **seen).count());
        let forks = group.windows(2).filter_map(|pair| fork(history, &keys, &pair[0], &pair[1]));
        violations.extend(forks);
    }
    if let Some(key) = shared.filter(|_| violations.is_empty()) {
        let why =
            format!("Two reads of key {key} do not have the same keys, so a fork could hide.");
        return Finding::unknown(&why);
    }
    violations.sort_unstable();
    Finding::new([("reads", reads), ("groups of keys", count)], violations)
}

/// Describes two reads of which each saw a write that the other did not see.
fn fork(history: &RecordedHistory, keys: &[String], a: &Read<'_>, b: &Read<'_>) -> Option<String> {
    let only = |seen: &[bool], other: &[bool]| {
        let index = (0..keys.len()).find(|&index| seen[index] && !other[index])?;
        Some(keys[index].as_str())
    };
    let (x, y) = (only(&a.1, &b.1)?, only(&b.1, &a.1)?);
    let (a, b) = (name(history, a.0), name(history, b.0));
    Some(format!(
        "{a} saw the write of {x} but not that of {y}; {b} saw that of {y} but not of {x}."
    ))
}

/// Returns the operations of a transaction: function, key and value.
fn micro_operations(value: &Value) -> Vec<(&str, String, &Value)> {
    let operations = value.list().unwrap_or(&[]).iter().flat_map(micro_operation);
    operations.map(|(f, key, value)| (f, key.to_string(), value)).collect()
}
