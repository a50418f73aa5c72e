//! When a follower needs a state, and its transfer over a link that fails.

use std::time::Duration;

use model::NodeId;
use replica::{Message, Record, ReplicatedCommand};
use served::{Connection, Input};

use crate::cluster::{Cluster, GROW, HEAVY};
use crate::orders::{Tested, raft, with_follower, zab};

fn first_parts<O: Tested>(cluster: &Cluster<O>, node: NodeId) -> usize {
    let is_first = |record: &&_| matches!(record, Record::State(part) if part.from.is_empty());
    cluster.records(node).iter().filter(is_first).count()
}

#[test]
fn a_transfer_resumes_after_a_cut_although_clients_write() {
    let mut cluster = Cluster::new(None);
    cluster.limits.kept_weight = 1;
    let mut cluster = cluster.found(3);
    let follower = NodeId((cluster.leader().0 + 1) % 3);
    let earlier = first_parts(&cluster, follower);
    cluster.crash(follower);
    (0..5).for_each(|_| _ = cluster.update(ReplicatedCommand::Machine(1)));
    cluster.restart(follower);
    assert!(cluster.run_until(|it| first_parts(it, follower) > earlier));

    cluster.isolated = vec![follower];
    cluster.update(ReplicatedCommand::Machine(1));
    assert!(!cluster.run_until(|_| false));
    cluster.isolated.clear();
    assert!(cluster.run_until(|it| it.get(follower).machine().inner().0 == 6));
    assert_eq!(first_parts(&cluster, follower), earlier + 1);
}

fn write_mebibytes<O: Tested>(cluster: &mut Cluster<O>, count: u64) {
    (0..count).for_each(|_| _ = cluster.update(ReplicatedCommand::Machine(HEAVY)));
}

fn pass<O: Tested>(cluster: &mut Cluster<O>, simulated: Duration) {
    let end = cluster.now() + simulated;
    assert!(cluster.run_until(|it| it.now() >= end));
}

/// Lets an isolated node catch up, and returns whether it has received a state for that.
fn needs_state<O: Tested>(cluster: &mut Cluster<O>, node: NodeId) -> bool {
    let earlier = first_parts(cluster, node);
    let leader = cluster.leader();
    let sum = cluster.get(leader).machine().inner().0;
    cluster.isolated.retain(|other| *other != node);
    assert!(cluster.run_until(|it| it.get(node).machine().inner().0 == sum));
    first_parts(cluster, node) > earlier
}

/// Returns the number of commands that a node has in its log.
fn log_length<O: Tested>(cluster: &Cluster<O>, node: NodeId) -> usize {
    let order = cluster.get(node).replica().order();
    (0..order.last_slot()).filter(|slot| order.base_at(*slot).is_some()).count()
}

fn catches_up_from_the_log<O: Tested>(cluster: Cluster<O>) {
    let (mut cluster, follower) = with_follower(cluster);
    let leader = cluster.leader();
    // Together the pauses exceed the limit of 256 MiB.
    for _ in 0..3 {
        cluster.isolated = vec![follower];
        write_mebibytes(&mut cluster, 100);
        assert!(!needs_state(&mut cluster, follower));
        assert!(cluster.run_until(|it| log_length(it, leader) <= 8));
    }
}

#[test]
fn a_follower_that_pauses_during_large_writes_catches_up_from_the_log() {
    catches_up_from_the_log(raft());
    catches_up_from_the_log(zab());
}

#[test]
fn a_leader_keeps_a_limited_weight_for_a_follower() {
    let (mut cluster, follower) = with_follower(raft());
    let leader = cluster.leader();
    cluster.isolated = vec![follower];
    write_mebibytes(&mut cluster, 256);
    assert!(log_length(&cluster, leader) >= 256);
    write_mebibytes(&mut cluster, 12);
    assert!(log_length(&cluster, leader) <= 8);
    assert!(needs_state(&mut cluster, follower));
}

#[test]
fn a_leader_gives_up_a_silent_follower_but_not_one_that_has_paused_later() {
    let mut cluster = raft().found(5);
    cluster.update(ReplicatedCommand::Machine(1));
    let leader = cluster.leader();
    let [silent, paused] = [1, 2].map(|offset| NodeId((leader.0 + offset) % 5));
    cluster.isolated = vec![silent];
    write_mebibytes(&mut cluster, 40);
    pass(&mut cluster, Duration::from_secs(5));

    cluster.isolated.push(paused);
    write_mebibytes(&mut cluster, 20);
    assert!(log_length(&cluster, leader) >= 60);
    pass(&mut cluster, Duration::from_secs(2));
    assert!(log_length(&cluster, leader) <= 24);
    assert!(!needs_state(&mut cluster, paused));
    assert!(needs_state(&mut cluster, silent));
}

#[test]
fn a_leader_keeps_nothing_for_a_follower_whose_connection_has_closed() {
    let (mut cluster, follower) = with_follower(raft());
    let leader = cluster.leader();
    let third = NodeId::first(3).find(|node| ![leader, follower].contains(node)).unwrap();
    cluster.input(leader, Input::Connection(Connection::Connected(vec![follower, third])));
    cluster.isolated = vec![follower];
    write_mebibytes(&mut cluster, 40);
    assert!(log_length(&cluster, leader) >= 40);
    cluster.input(leader, Input::Connection(Connection::Connected(vec![third])));
    assert!(log_length(&cluster, leader) <= 8);
    assert!(needs_state(&mut cluster, follower));
}

fn catches_up_under_the_next_leader<O: Tested>(cluster: Cluster<O>) {
    let mut cluster = cluster.found(5);
    cluster.update(ReplicatedCommand::Machine(GROW));
    let follower = NodeId((cluster.leader().0 + 1) % 5);
    cluster.isolated = vec![follower];
    write_mebibytes(&mut cluster, 80);
    let leader = cluster.leader();
    cluster.crash(leader);
    assert!(!needs_state(&mut cluster, follower));
}

#[test]
fn a_follower_of_a_large_state_catches_up_from_the_log_of_the_next_leader() {
    catches_up_under_the_next_leader(raft());
    catches_up_under_the_next_leader(zab());
}

#[test]
fn members_keep_an_eighth_of_a_large_state_for_a_while_but_a_single_node_does_not() {
    for (nodes, kept) in [(3, 100..=108), (1, 4..=8)] {
        let mut cluster = raft().found(nodes);
        cluster.update(ReplicatedCommand::Machine(GROW));
        write_mebibytes(&mut cluster, 200);
        assert!(NodeId::first(nodes).all(|node| kept.contains(&log_length(&cluster, node))));
        pass(&mut cluster, Duration::from_secs(7));
        assert!(NodeId::first(nodes).all(|node| log_length(&cluster, node) <= 8));
    }
}

#[test]
fn a_transfer_that_outlasts_the_backlog_does_not_begin_again() {
    let (mut cluster, follower) = with_follower(raft());
    cluster.update(ReplicatedCommand::Machine(GROW));
    let earlier = first_parts(&cluster, follower);
    cluster.isolated = vec![follower];
    write_mebibytes(&mut cluster, 20);
    pass(&mut cluster, Duration::from_secs(7));
    // The follower misses the first offer, and the commands after that state join the backlog.
    cluster.isolated.clear();
    cluster.intercept(follower, |message| matches!(message, Message::OfferState { .. }));
    cluster.isolated = vec![follower];
    write_mebibytes(&mut cluster, 20);
    cluster.isolated.clear();
    assert!(cluster.run_until(|it| first_parts(it, follower) > earlier));

    cluster.isolated = vec![follower];
    pass(&mut cluster, Duration::from_secs(7));
    assert!(!needs_state(&mut cluster, follower));
}
