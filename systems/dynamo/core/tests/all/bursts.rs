//! Bursts of large writes at one origin.

use dynamo::node::{Message, Settings};
use model::NodeId;

use crate::cluster::{Cluster, USUAL};

const ORIGIN: NodeId = NodeId(0);

/// Returns a cluster whose window takes four values, and such a value.
fn cluster() -> (Cluster, String) {
    let mut cluster =
        Cluster::new(3, Settings { window_bytes: 40_000, ..Settings::default() }, None);
    cluster.run(1000);
    (cluster, "v".repeat(10_000))
}

fn send_burst(cluster: &mut Cluster, value: &str) -> Vec<u64> {
    (0..12).map(|key| cluster.send(ORIGIN, USUAL, &format!("set k{key} {value}"))).collect()
}

#[test]
fn a_burst_waits_its_turn_while_reads_and_small_writes_of_other_keys_pass() {
    let (mut cluster, value) = cluster();
    cluster.delay = |message| match message {
        Message::Update { update, .. } if update.key.name.starts_with(b"k") => Some(200),
        _ => Some(1),
    };
    cluster.sent.clear();
    let burst = send_burst(&mut cluster, &value);
    let overwrite = cluster.send(ORIGIN, USUAL, "set k11 later");
    let other = cluster.send(ORIGIN, USUAL, "set o small");
    let read = cluster.send(ORIGIN, USUAL, "get k11");
    cluster.run(100);
    assert!(cluster.has_outcome(other) && cluster.has_outcome(read));
    assert!(!cluster.has_outcome(overwrite));
    let updates = cluster.sent.iter().filter(|it| matches!(it, Message::Update { .. }));
    assert_eq!(updates.count(), 2 * (4 + 1));

    for call in burst.into_iter().chain([overwrite]) {
        assert_eq!(cluster.reply(call), "OK");
    }
    assert_eq!(cluster.ask(NodeId(1), USUAL, "get k11").trim_matches('"'), "later");
}

#[test]
fn a_write_begins_after_two_seconds_even_without_room() {
    let (mut cluster, value) = cluster();
    cluster.delay =
        |message| Some(if matches!(message, Message::Update { .. }) { 3000 } else { 1 });
    send_burst(&mut cluster, &value);
    let has_begun = |cluster: &Cluster| {
        let is_last =
            |it: &_| matches!(it, Message::Update { update, .. } if update.key.name == "k11");
        cluster.sent.iter().any(is_last)
    };
    cluster.run(1800);
    assert!(!has_begun(&cluster));
    cluster.run(400);
    assert!(has_begun(&cluster));
}

#[test]
fn a_node_that_stops_refuses_its_waiting_writes() {
    let (mut cluster, value) = cluster();
    let burst = send_burst(&mut cluster, &value);
    cluster.ask_to_stop(ORIGIN);
    for (place, call) in burst.into_iter().enumerate() {
        assert_eq!(cluster.reply(call), if place < 4 { "OK" } else { "Err(Unavailable)" });
    }
    assert_eq!(cluster.ask(NodeId(1), USUAL, "exists k11"), "0");
}
