//! A client gives up on a write that still runs, and writes again.

use dynamo::node::{Message, Settings};
use model::NodeId;

use crate::cluster::{CALM, Cluster, USUAL};

/// Returns three nodes at which `k` is `a`, and its homes.
fn three_nodes() -> (Cluster, Vec<NodeId>) {
    let mut cluster = Cluster::new(3, Settings::default(), None);
    let homes = cluster.preference("k");
    assert_eq!(cluster.ask(homes[0], (2, 3), "set k a"), "OK");
    (cluster, homes)
}

#[track_caller]
fn assert_ends_with_later_value(mut cluster: Cluster, case: u64) {
    cluster.heal();
    assert_eq!(cluster.ask(NodeId(0), USUAL, "get k"), "later", "{case}");
}

#[test]
fn the_writes_that_wait_for_a_rename_keep_their_order() {
    let (mut start, homes) = three_nodes();
    assert_eq!(start.ask(homes[0], USUAL, "delete_copied k outdated"), "0");
    let first = start.send(homes[2], USUAL, "set k first");
    for millis in [1_000, 1_800, 2_010, 2_050] {
        let mut cluster = start.clone();
        cluster.run(millis);
        assert_eq!(cluster.ask(homes[1], USUAL, "set k later"), "OK");
        assert_eq!(cluster.reply(first), "OK");
        assert_ends_with_later_value(cluster, millis);
    }
}

#[test]
fn a_write_that_waits_for_a_rename_does_not_overtake_one_at_another_coordinator() {
    let (mut cluster, homes) = three_nodes();
    cluster.broken_link = Some([homes[0], homes[1]]);
    cluster.run(CALM);
    assert_eq!(cluster.ask(homes[0], USUAL, "delete_copied k outdated"), "0");
    cluster.send(homes[2], USUAL, "set k first");
    cluster.run(1_000);
    // The lease has ended on this clock.
    cluster.ahead = Some(homes[1]);
    assert_eq!(cluster.ask(homes[1], USUAL, "set k later"), "OK");
    assert_ends_with_later_value(cluster, 0);
}

#[test]
fn a_write_whose_read_is_slow_keeps_its_place() {
    let (mut cluster, homes) = three_nodes();
    cluster.delay = |it| (!matches!(it, Message::Checked { .. })).then_some(1);
    let first = cluster.send(homes[2], USUAL, "getset k first");
    cluster.run(1_000);
    cluster.delay = |_| Some(1);
    assert_eq!(cluster.ask(homes[1], USUAL, "set k later"), "OK");
    assert_eq!(cluster.reply(first), "a");
    assert_ends_with_later_value(cluster, 0);
}

#[test]
fn a_write_without_a_quorum_is_refused_and_delays_no_later_one() {
    let (mut cluster, homes) = three_nodes();
    cluster.split(&homes[2..]);
    let first = cluster.send(homes[1], (3, 3), "set k first");
    cluster.run(500);
    let later = cluster.send(homes[1], USUAL, "set k later");
    cluster.run(20);
    assert_eq!(cluster.has_outcome(later).then(|| cluster.reply(later)).unwrap(), "OK");
    cluster.side.clear();
    assert_eq!(cluster.reply(first), "Err(Unavailable)");
    assert_ends_with_later_value(cluster, 0);
}

#[test]
fn a_lost_write_is_not_sent_again_after_a_later_one() {
    let (mut cluster, homes) = three_nodes();
    cluster.delay = |it| (!matches!(it, Message::Forward(_))).then_some(1);
    cluster.send(homes[2], USUAL, "set k first");
    cluster.run(1_000);
    cluster.delay = |_| Some(1);
    assert_eq!(cluster.ask(homes[2], USUAL, "set k later"), "OK");
    cluster.run(CALM);
    assert_ends_with_later_value(cluster, 0);
}

#[test]
fn a_set_whose_result_is_lost_is_not_retried_after_a_later_write() {
    let (mut cluster, homes) = three_nodes();
    cluster.delay = |it| (!matches!(it, Message::Result(..))).then_some(1);
    cluster.send(homes[2], USUAL, "set k first");
    cluster.run(1_000);
    cluster.delay = |_| Some(1);
    assert_eq!(cluster.ask(homes[2], USUAL, "set k later"), "OK");
    cluster.disconnect(homes[0]);
    cluster.run(CALM);
    cluster.side.clear();
    cluster.announce_connections();
    assert_ends_with_later_value(cluster, 0);
}

#[test]
fn the_sets_that_wait_for_a_dead_coordinator_are_retried_in_their_order() {
    let (mut cluster, homes) = three_nodes();
    cluster.side = vec![homes[0]];
    let first = cluster.send(homes[2], USUAL, "set k first");
    cluster.run(500);
    assert_eq!(cluster.ask(homes[2], USUAL, "set k later"), "OK");
    assert_eq!(cluster.reply(first), "OK");
    assert_ends_with_later_value(cluster, 0);
}

#[test]
fn a_set_whose_change_is_lost_does_not_write_again_after_a_later_one() {
    let (mut cluster, homes) = three_nodes();
    cluster.delay = |it| (!matches!(it, Message::Update { .. })).then_some(1);
    cluster.send(homes[2], USUAL, "set k first");
    cluster.run(1_000);
    cluster.delay = |_| Some(1);
    assert_eq!(cluster.ask(homes[2], USUAL, "set k later"), "OK");
    assert_ends_with_later_value(cluster, 0);
}

#[test]
fn a_set_that_loses_its_homes_does_not_write_again_after_a_later_one() {
    let mut cluster = Cluster::new(5, Settings::default(), None);
    let nodes = cluster.preference("k");
    cluster.delay = |it| (!matches!(it, Message::Update { .. })).then_some(1);
    cluster.send(nodes[0], USUAL, "set k first");
    cluster.run(1_700);
    cluster.delay = |_| Some(1);
    assert_eq!(cluster.ask(nodes[0], USUAL, "set k later"), "OK");
    cluster.split(&nodes[1..3]);
    assert_ends_with_later_value(cluster, 0);
}
