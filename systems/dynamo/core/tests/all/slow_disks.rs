//! A node with a slow disk coordinates only as a last resort.

use dynamo::node::{Call, Message, Settings};

use crate::cluster::{Cluster, USUAL};

/// Returns whether an increment at the second primary of its key goes to another coordinator.
fn is_forwarded(cluster: &mut Cluster, count: u64) -> bool {
    let earlier = cluster.sent.len();
    let origin = cluster.preference("k")[1];
    assert_eq!(cluster.ask(origin, USUAL, "incr k"), count.to_string());
    cluster.sent[earlier..].iter().any(|message| matches!(message, Message::Forward(_)))
}

#[test]
fn a_slow_node_coordinates_nothing_until_its_disk_is_fast_again() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let nodes = cluster.preference("k");
    assert!(is_forwarded(&mut cluster, 1));
    cluster.call(nodes[0], Call::SlowDisk(true));
    cluster.run(3000);
    assert!(!is_forwarded(&mut cluster, 2));
    cluster.call(nodes[0], Call::SlowDisk(false));
    cluster.run(10);
    assert!(is_forwarded(&mut cluster, 3));
}

#[test]
fn no_request_waits_for_the_disk_of_a_slow_node() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let nodes = cluster.preference("k");
    cluster.call(nodes[0], Call::SlowDisk(true));
    cluster.run(300);
    cluster.unsynced = Some(nodes[0]);
    for (line, reply) in [("incr k", "1"), ("get k", "1"), ("set k 5", "OK"), ("del k", "1")] {
        let call = cluster.send(nodes[2], USUAL, line);
        cluster.run(20);
        assert!(cluster.has_outcome(call), "{line}");
        assert_eq!(cluster.reply(call).trim_matches('"'), reply);
    }
}

#[test]
fn the_next_coordinator_has_the_writes_that_waited_for_the_slow_disk() {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    cluster.delay = |message| Some(if matches!(message, Message::Update { .. }) { 100 } else { 1 });
    let nodes = cluster.preference("k");
    let mut calls = Vec::new();
    for step in 0..60 {
        if step == 10 {
            cluster.call(nodes[0], Call::SlowDisk(true));
        }
        calls.push(cluster.send(nodes[step % 3], USUAL, "incr k"));
        cluster.run(5);
    }
    let replies = Vec::from_iter(calls.into_iter().map(|call| cluster.reply(call)));
    let mut counts = Vec::from_iter(replies.iter().filter_map(|it| it.parse::<u64>().ok()));
    counts.sort_unstable();
    assert_eq!(counts, Vec::from_iter(1..=60), "{replies:?}");
    assert!(!is_forwarded(&mut cluster, 61));
}
