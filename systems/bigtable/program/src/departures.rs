//! Tells the console of servers that have left. A server is a member only while it holds its lock,
//! so a dead one soon vanishes from every list.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bigtable::Node;
use node::Handle;
use node::admin::{Content, Departures, Finding, Severity};
use node::request_queue::lock;

/// The time between two looks at the members.
const INTERVAL: Duration = Duration::from_secs(1);

/// The problem in the report of a server without a lock.
const NO_LOCK: &str = "it holds no lock";

/// Watches the members until the node stops, and lets the console report those that have failed.
pub fn watch(console: &mut Content, node: Handle<Node>) {
    let departures = Arc::new(Mutex::new(Departures::default()));
    console.departures = Some(departures.clone());
    let findings = Arc::new(Mutex::new(Vec::new()));
    let shared = findings.clone();
    tokio::spawn(async move {
        while !node.queue().is_stopping() {
            match node.report().await {
                // Without its lock a server knows no members, and would miss them all.
                Some(report) if report.problem == Some(NO_LOCK) => {
                    *lock(&shared) = vec![lost_lock()];
                }
                Some(report) => {
                    let now = Instant::now();
                    let addresses = report.members.iter().map(|it| it.clients.concat());
                    let mut departures = lock(&departures);
                    departures.observe(addresses.collect(), now);
                    *lock(&shared) = departures.failures(now).into_iter().map(describe).collect();
                }
                None => {}
            }
            tokio::time::sleep(INTERVAL).await;
        }
    });
    console.inspect = Some(Box::new(move || Box::pin(std::future::ready(lock(&findings).clone()))));
}

fn lost_lock() -> Finding {
    Finding::new(Severity::Warning, "A server without a lock cannot see the other servers.")
        .suggest(
            "It takes a new lock by itself once the lock service answers in time. Check that:",
            "etcdctl endpoint health --cluster",
        )
}

fn describe(address: &str) -> Finding {
    let summary = format!("The server at {address} has left unexpectedly in the last 15 min.");
    Finding::new(Severity::Warning, summary).suggest(
        "The master gives its tablets to the others. Start it again:",
        "systemctl start synod-bigtable",
    )
}
