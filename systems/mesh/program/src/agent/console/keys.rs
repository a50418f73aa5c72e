//! One directory of the key-value store, with the holders of its locks.
//!
//! It has no value, which may be a secret, and no ID of a session, which would release its locks.

use std::collections::BTreeSet;

use mesh::shared::{Entry, Reply, Request, Scope};
use serde_json::{Value, json};

use crate::agent::Running;

/// The names that are listed. Each key takes a read of its own.
const MAX_NAMES: usize = 100;

/// Returns the keys and the directories that follow a prefix.
pub async fn directory(running: &Running, prefix: &str) -> Result<Value, String> {
    let entries = read(running, prefix, Scope::Names).await?;
    let names = BTreeSet::from_iter(entries.iter().map(|entry| {
        let rest = entry.key.strip_prefix(prefix).unwrap_or_default();
        rest.split_inclusive('/').next().unwrap_or_default()
    }));
    let mut rows = Vec::new();
    for name in names.iter().take(MAX_NAMES) {
        let key = format!("{prefix}{name}");
        if name.ends_with('/') {
            rows.push(json!({ "key": key, "is_directory": true }));
        } else if let Some(entry) = read(running, &key, Scope::One).await?.first() {
            let holder = entry.content.session.as_deref().map(|id| holder(running, id));
            rows.push(json!({ "key": key, "bytes": entry.content.value.len(), "holder": holder }));
        }
    }
    Ok(json!({ "count": names.len(), "rows": rows }))
}

fn holder(running: &Running, id: &str) -> String {
    running.read(|agent| match agent.shared().session(id) {
        Some((_, it)) if it.name.is_empty() => format!("a session at {}", it.node),
        Some((_, it)) => format!("{} at {}", it.name, it.node),
        None => "a session that has ended".into(),
    })
}

async fn read(running: &Running, key: &str, scope: Scope) -> Result<Vec<Entry>, String> {
    let request = Request::Read { key: key.into(), scope, is_stale: true, has_marks: false };
    match running.shared.perform(request).await? {
        (_, Reply::Entries(_, entries)) => Ok(entries),
        _ => Err("the store has not listed the keys".into()),
    }
}
