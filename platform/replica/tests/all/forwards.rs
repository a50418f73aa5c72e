//! The updates that a follower forwards to its leader.

use model::NodeId;
use replica::{Message, Operation, ReplicatedCommand};
use served::{Connection, Input, Output};

use crate::cluster::{Cluster, HEAVY};
use crate::orders::{raft, with_follower};

/// A server drops what exceeds this in the queue of a connection.
const QUEUED_MEBIBYTES: usize = 8;

fn forwarded(cluster: &Cluster) -> usize {
    let count = |message: &_| match message {
        Message::Forward(commands) => commands.len(),
        _ => 0,
    };
    cluster.in_flight().map(count).sum()
}

fn call_heavy(cluster: &mut Cluster, node: NodeId, count: u64) {
    for id in 1..=count {
        let call = Operation::Update(ReplicatedCommand::Machine(HEAVY));
        cluster.input(node, Input::Call { id, call });
    }
}

#[test]
fn a_burst_of_large_updates_fits_the_queue_of_a_connection_and_needs_no_timer() {
    const UPDATES: u64 = 48;
    let (mut cluster, follower) = with_follower(raft());
    let (began, earlier) = (cluster.now(), cluster.outputs(follower).len());
    call_heavy(&mut cluster, follower, UPDATES);
    assert!(cluster.run_until(|it| {
        assert!(forwarded(it) < QUEUED_MEBIBYTES);
        let replies = it.outputs(follower)[earlier..].iter();
        replies.filter(|output| matches!(output, Output::Reply { .. })).count() as u64 == UPDATES
    }));
    assert_eq!(cluster.get(follower).machine().inner().0, 1 + UPDATES * HEAVY);
    assert!((cluster.now() - began).as_millis() < 50, "It has waited for heartbeats.");
}

#[test]
fn lost_updates_that_fill_the_window_are_repeated_when_the_connection_returns() {
    let (mut cluster, follower) = with_follower(raft());
    let leader = cluster.leader();
    cluster.input(follower, Input::Connection(Connection::Connected(Vec::new())));
    call_heavy(&mut cluster, follower, 8);
    while forwarded(&cluster) > 0 {
        cluster.intercept(leader, |message| matches!(message, Message::Forward(_)));
    }
    let began = cluster.now();
    cluster.input(follower, Input::Connection(Connection::Connected(vec![leader])));
    assert!(cluster.run_until(|it| it.get(follower).machine().inner().0 == 1 + 8 * HEAVY));
    assert!((cluster.now() - began).as_millis() < 50, "It has waited for the retry timer.");
}
