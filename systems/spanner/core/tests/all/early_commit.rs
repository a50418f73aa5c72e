//! A gateway finds the outcome of a commit in its own replica, before the leader has applied it.

use std::time::Duration;

use spanner::Settings;
use spanner_keys::{Lock, Response, View};

use crate::cluster::{Cluster, commit, exclusive, get, put, value};
use crate::commits::two_ranges;

const ROUND_TRIP: Duration = Duration::from_millis(1);

#[test]
fn an_update_at_a_follower_takes_two_round_trips() {
    let mut cluster = two_ranges(None);
    let mut times = [(); 9].map(|()| {
        cluster.run_for(10);
        let (transaction, began) = (cluster.begin(), cluster.now());
        cluster.get(2, exclusive(transaction), "a");
        cluster.call(2, commit(transaction, vec![put("a", "1")])).unwrap();
        cluster.now() - began
    });
    times.sort_unstable();
    // The commit wait is a little longer than a round trip.
    assert!(times[4] < ROUND_TRIP * 5 / 2, "{times:?}");
}

#[test]
fn a_leader_that_has_not_applied_an_acknowledged_commit_lets_its_readers_wait() {
    let mut cluster = two_ranges(None);
    cluster.get(0, View::Strong, "a");
    cluster.hold(">n0 r1 AppendReply");
    cluster.write(2, vec![put("a", "1")]);
    let views = [View::Strong, View::Tried(cluster.begin(), Lock::Exclusive)];
    let mut tickets = views.map(|view| cluster.submit(1, get(view, "a")));
    cluster.run_for(20);
    assert_eq!(tickets.each_mut().map(|it| cluster.poll(it)), [None, None]);
    let replies = cluster.take_held();
    cluster.deliver(&replies);
    assert_eq!(tickets.map(|it| value(cluster.finish(it)).unwrap()), ["1", "1"]);
}

#[test]
fn such_a_commit_survives_the_loss_of_either_copy() {
    for lost in [0, 2] {
        let mut cluster = two_ranges(None);
        cluster.hold(">n0 r1 AppendReply");
        cluster.hold("n0>n1 r1 Append");
        cluster.write(2, vec![put("a", "1")]);
        cluster.crash(lost);
        cluster.take_held();
        assert_eq!(cluster.get(1, View::Strong, "a").as_deref(), Some("1"));
    }
}

#[test]
fn a_gateway_waits_for_the_leader_unless_it_knows_of_a_quorum_of_copies() {
    let cases = [(3, Some("n0>n2 r1 AppendReply")), (3, Some("n0>n2 r1 Append term")), (5, None)];
    for (replication, lost) in cases {
        let settings = Settings { is_balancing: false, replication, ..Settings::default() };
        let mut cluster = Cluster::with(replication, settings, None, 1);
        cluster.until("all have a replica", |it| it.routes(2)[0].replicas.len() == replication);
        cluster.lead("", 0);
        cluster.run_for(500);
        cluster.hold(">n0 r1 AppendReply");
        lost.inspect(|text| cluster.hold(text));
        let request = commit(cluster.begin(), vec![put("a", "1")]);
        let mut ticket = cluster.submit(2, request);
        cluster.run_for(100);
        assert_eq!(cluster.poll(&mut ticket), None, "{lost:?}");
        cluster.take_held();
        assert!(matches!(cluster.finish(ticket), Ok(Response::Committed(_))));
    }
}
