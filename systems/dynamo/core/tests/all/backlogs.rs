//! Writers on nodes whose disks cannot keep up.

use dynamo::node::{FileMessage, Message};

use crate::stored::{Cluster, NODES};

const CLIENTS: usize = 8;
const WRITES: usize = 1_500;

/// Returns the failures of clients that each write one key after another.
fn failures(cluster: &mut Cluster) -> Vec<String> {
    let value = "x".repeat(1_000);
    let mut in_flight = Vec::new();
    let mut failures = Vec::new();
    let mut keys = 0..WRITES;
    while !keys.is_empty() || !in_flight.is_empty() {
        for key in keys.by_ref().take(CLIENTS - in_flight.len()) {
            in_flight.push(cluster.send(NODES[0], (2, 2), &format!("set k{key} {value}")));
        }
        cluster.run(5);
        in_flight.retain(|id| {
            let Some(reply) = cluster.take_reply(*id) else { return true };
            failures.extend((reply != "OK").then_some(reply));
            false
        });
    }
    failures
}

#[test]
fn writers_slow_down_to_the_pace_of_the_slowest_disk() {
    for has_reports in [true, false] {
        let mut cluster = Cluster::new(32_000);
        cluster.write_millis = [20, 150, 200];
        if !has_reports {
            cluster.is_lost = |message| matches!(message, Message::Files(it) if matches!(**it, FileMessage::Backlog(_)));
        }
        let failures = failures(&mut cluster);
        eprintln!(
            "{has_reports} {} {:?} {} {}",
            cluster.now,
            failures,
            cluster.sum("fetched_keys"),
            cluster.sum("keys")
        );
        assert_eq!(failures.is_empty(), has_reports, "{failures:?}");
    }
}
