//! Writers on nodes whose disks cannot keep up.

use dynamo::node::{FileMessage, Message};
use dynamo::request::Quorum;

use crate::stored::{Cluster, Disk, NODES, preference};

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

#[test]
fn a_node_that_cannot_write_its_files_leaves_its_keys_to_the_others() {
    let mut cluster = Cluster::new(32_000);
    Disk(NODES[0]).mount().with(|drive| drive.fails_writes = true);
    let value = "x".repeat(1_000);
    let mut write = |key: usize| {
        let id = cluster.send(NODES[1], (2, 2), &format!("set k{key} {value}"));
        cluster.run(100);
        cluster.take_reply(id)
    };
    (0..150).for_each(|key| drop(write(key)));
    for key in 150..200 {
        assert_eq!(write(key).as_deref(), Some("OK"), "k{key}");
    }
}

/// Lets time pass while the last primary of `k` reports a backlog to the first one.
fn run_with_backlog(cluster: &mut Cluster, millis: u64) {
    let [coordinator, _, slow] = preference("k");
    for _ in 0..millis / 10 {
        cluster.deliver(slow, coordinator, FileMessage::Backlog(true).into());
        cluster.run(10);
    }
}

#[test]
fn an_origin_that_hears_its_coordinator_waits_for_a_write_that_is_held_to_the_end() {
    let [_, origin, _] = preference("k");
    let mut cluster = Cluster::new(32_000);
    run_with_backlog(&mut cluster, 10);
    let id = cluster.send(origin, (2, 2), "incr k");
    run_with_backlog(&mut cluster, 850);
    assert_eq!(cluster.take_reply(id), None);
    run_with_backlog(&mut cluster, 300);
    assert_eq!(cluster.take_reply(id).unwrap(), "1");
}

/// The origin finds out at once, or by a silence that lasts about as long as the hold.
#[test]
fn a_held_write_does_not_overtake_the_next_one_of_an_origin_that_has_lost_its_coordinator() {
    let [coordinator, origin, third] = preference("k");
    let mut cluster = Cluster::new(32_000);
    cluster.quorum = Quorum::Sloppy;
    for line in ["set k old", "append k old", "del k"] {
        for (cut_millis, is_noticed) in [(10, false), (10, true), (850, false), (850, true)] {
            run_with_backlog(&mut cluster, 10);
            let held = cluster.send(origin, (2, 2), line);
            run_with_backlog(&mut cluster, cut_millis);
            assert_eq!(cluster.take_reply(held), None);
            cluster.broken_link = Some([origin, coordinator]);
            if is_noticed {
                cluster.announce_connections(origin, &[third]);
            }
            let next = cluster.send(origin, (2, 2), "set k new");
            run_with_backlog(&mut cluster, 3_000);
            if cluster.take_reply(next).unwrap() != "OK" {
                assert_eq!(cluster.ask(origin, (2, 2), "set k new"), "OK");
            }
            cluster.broken_link = None;
            cluster.announce_connections(origin, &[coordinator, third]);
            cluster.run(3_000);
            let value = cluster.ask(origin, (3, 3), "get k");
            assert_eq!(value, "new", "{line}, {cut_millis}, {is_noticed}");
        }
    }
}
