//! Writers on nodes whose disks cannot keep up.

use dynamo::node::{FileMessage, Message};

use crate::stored::{Cluster, NODES};

const CLIENTS: usize = 8;
const MAX_WRITES: usize = 1_500;

/// Lets clients write one key after another. Returns the first failure, with the writes until then.
fn first_failure(writes: usize, is_lost: fn(&Message) -> bool) -> Option<(usize, String)> {
    let mut cluster = Cluster::new(32_000);
    cluster.write_millis = [20, 150, 200];
    cluster.is_lost = is_lost;
    let value = "x".repeat(1_000);
    let mut in_flight = Vec::new();
    let mut keys = 0..writes;
    while !keys.is_empty() || !in_flight.is_empty() {
        for key in keys.by_ref().take(CLIENTS - in_flight.len()) {
            in_flight.push(cluster.send(NODES[0], (2, 2), &format!("set k{key} {value}")));
        }
        cluster.run(5);
        for id in std::mem::take(&mut in_flight) {
            match cluster.take_reply(id) {
                None => in_flight.push(id),
                Some(reply) if reply == "OK" => {}
                Some(reply) => return Some((keys.start, reply)),
            }
        }
    }
    None
}

#[test]
fn writers_slow_down_to_the_pace_of_the_slowest_disk_and_fail_without_its_reports() {
    let is_report = |message: &Message| match message {
        Message::Files(message) => matches!(**message, FileMessage::Backlog(_)),
        _ => false,
    };
    let (writes, _) = first_failure(MAX_WRITES, is_report).unwrap();
    assert_eq!(first_failure(MAX_WRITES.min(2 * writes), |_| false), None);
}
