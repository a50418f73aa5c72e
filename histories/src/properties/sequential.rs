//! Writes of one client in a known order, which others read in the opposite order
//! (`jepsen.cockroach.sequential`). A read begins with the key written last. If it finds that, it
//! must find all others too, since with sequential consistency, the writes of a client become
//! visible in their order.

use super::report::Finding;
use super::{RecordedHistory, completed, name};
use crate::read::Value;

/// Checks that no read found a key and then missed one that was written earlier.
pub(super) fn check(history: &RecordedHistory) -> Finding {
    let (mut all, mut some, mut none) = (0, 0, 0);
    let mut violations = Vec::new();
    for (operation, output) in completed(history, |f| f == "read") {
        let Some(found) = keys(output).filter(|found| is_meaningful(found)) else {
            let why = "A read must return [key [...]], with nil for each key that it did not find.";
            return Finding::unknown(why);
        };
        let missing = found.iter().filter(|key| **key == Value::Nil).count();
        *match missing {
            0 => &mut all,
            missing if missing == found.len() => &mut none,
            _ => &mut some,
        } += 1;
        let first = found.iter().position(|key| *key != Value::Nil);
        if let Some(first) = first
            && found[first..].contains(&Value::Nil)
        {
            let (read, key) = (name(history, operation), &found[first]);
            violations
                .push(format!("{read} found {key}, but not a key that was written before it."));
        }
    }
    if all + some + none == 0 {
        return Finding::unknown("No read returned.");
    }
    let counts = [("reads of all keys", all), ("of some", some), ("of none", none)];
    Finding::new(counts, violations)
}

/// Returns what a read found, from `[key [...]]` or from the inner list alone.
fn keys(output: &Value) -> Option<&[Value]> {
    match output.list()? {
        [_, Value::List(found)] => Some(found),
        found => Some(found),
    }
}

/// Returns whether a read marks the keys that it did not find in a way that this check sees.
fn is_meaningful(found: &[Value]) -> bool {
    !found.is_empty() && !found.contains(&Value::Bool(false))
}
