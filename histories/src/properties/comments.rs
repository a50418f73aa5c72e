//! Comments that clients write and others read all at once (`jepsen.cockroach.comments`). With
//! strict serializability, a read that returns a comment returns every one whose write had ended
//! before that comment's write began. Serializability alone does not guarantee this.

use std::collections::{HashMap, HashSet};

use super::report::Finding;
use super::{RecordedHistory, completed, name, possible};
use crate::read::Value;

/// Checks every read for missing comments.
pub(super) fn check(history: &RecordedHistory) -> Finding {
    let is_write = |f: &str| matches!(f, "write" | "insert" | "add");
    // A comment that is written twice exists from the first end on, and not before the first call.
    let (mut writes, mut ended) = (HashMap::new(), Vec::new());
    for write in possible(history, is_write) {
        let comment = write.input.value.to_string();
        ended.extend(write.returned().map(|_| (comment.clone(), write)));
        writes.entry(comment).or_insert(write);
    }
    ended.sort_unstable_by_key(|(_, write)| write.returned());
    let (mut reads, mut violations) = (0, Vec::new());
    for (operation, output) in completed(history, |f| f == "read") {
        reads += 1;
        let seen: HashSet<String> =
            output.list().unwrap_or(&[]).iter().map(Value::to_string).collect();
        if let Some(unknown) = seen.iter().filter(|comment| !writes.contains_key(*comment)).min() {
            let read = name(history, operation);
            violations.push(format!("{read} returned {unknown}, which no client wrote."));
        }
        let known = seen.iter().filter_map(|comment| Some((comment, writes.get(comment)?)));
        let Some((latest, write)) = known.max_by_key(|(_, write)| write.called) else {
            continue;
        };
        if Some(write.called) > operation.returned() {
            let read = name(history, operation);
            violations.push(format!("{read} returned {latest} before any client wrote it."));
        }
        let mut before =
            ended.iter().take_while(|(_, other)| other.returned() < Some(write.called));
        if let Some((missing, other)) = before.find(|(comment, _)| !seen.contains(comment)) {
            violations.push(format!(
                "{} returned {latest} but not {missing}: {} had ended before {} began.",
                name(history, operation),
                name(history, other),
                name(history, write)
            ));
        }
    }
    match reads {
        0 => Finding::unknown("No read returned."),
        _ if writes.is_empty() && violations.is_empty() => Finding::unknown("No client wrote."),
        _ => Finding::new([("reads", reads), ("writes", writes.len())], violations),
    }
}
