//! Tells the console of servers that have left. A server is a member only while it holds its lock,
//! so a dead one soon vanishes from every list.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bigtable::Node;
use node::Handle;
use node::admin::{Finding, Inspection, Severity};
use node::request_queue::lock;

/// The time between two looks at the members.
const INTERVAL: Duration = Duration::from_secs(1);

/// The time for which a server is missed. One that was removed looks the same as a dead one.
const MEMORY: Duration = Duration::from_secs(15 * 60);

/// The problem in the report of a server without a lock.
const NO_LOCK: &str = "it holds no lock";

/// Watches the members until the node stops, and returns the search for those that have left.
pub fn watch(node: Handle<Node>) -> Inspection {
    let findings = Arc::new(Mutex::new(Vec::new()));
    let shared = findings.clone();
    tokio::spawn(async move {
        let mut last_seen = BTreeMap::new();
        while !node.queue().is_stopping() {
            match node.report().await {
                // Without its lock a server knows no members, and would miss them all.
                Some(report) if report.problem == Some(NO_LOCK) => {
                    *lock(&shared) = vec![lost_lock()];
                }
                Some(report) => {
                    let now = Instant::now();
                    last_seen.extend(report.members.iter().map(|it| (it.clients.concat(), now)));
                    last_seen.retain(|_, seen| now - *seen < MEMORY);
                    let gone = last_seen.iter().filter(|(_, seen)| **seen < now);
                    *lock(&shared) = Vec::from_iter(gone.map(|(address, _)| describe(address)));
                }
                None => {}
            }
            tokio::time::sleep(INTERVAL).await;
        }
    });
    Box::new(move || Box::pin(std::future::ready(lock(&findings).clone())))
}

fn lost_lock() -> Finding {
    Finding::new(Severity::Warning, "A server without a lock cannot see the other servers.")
        .suggest(
            "It takes a new lock by itself once the lock service answers in time. Check that:",
            "etcdctl endpoint health --cluster",
        )
}

fn describe(address: &str) -> Finding {
    let summary = format!("The server at {address} has left in the last 15 min.");
    Finding::new(Severity::Warning, summary).suggest(
        "The master gives its tablets to the others. Unless you have removed it, start it again:",
        "systemctl start synod-bigtable",
    )
}
