//! A participant ends its locks when it learns the outcome, and logs that with its next entry.

use spanner_keys::{Refusal, Request, Response, Timestamp, View, Write};

use crate::cluster::{Cluster, bytes, commit, exclusive, forwards, get, put, shared, span, value};
use crate::commits::{two_phases, two_ranges};

/// Commits in both ranges. The participant n1 learns the outcome, but cannot log it.
fn commit_without_resolution(cluster: &mut Cluster, writes: Vec<Write>) -> Timestamp {
    cluster.get(1, View::Strong, "z");
    cluster.hold("Resolve");
    let at = cluster.write(0, [vec![put("a", "1")], writes].concat());
    let outcomes = cluster.take_held();
    let participant = cluster.routes(0)[1].range;
    cluster.hold(&format!("{participant} Append"));
    cluster.deliver(&outcomes);
    cluster.run_for(5);
    at
}

#[test]
fn reads_and_inserts_see_a_commit_whose_outcome_the_participant_has_not_logged() {
    let mut cluster = two_ranges(None);
    let at =
        commit_without_resolution(&mut cluster, vec![put("y", "1"), Write::Delete(bytes("z"))]);
    let transaction = cluster.begin();
    for view in [View::Strong, View::At(at), shared(transaction)] {
        assert_eq!(cluster.get(2, view, "y").as_deref(), Some("1"));
        assert_eq!(cluster.get(2, view, "z"), None);
        assert_eq!(cluster.scan(2, view, forwards(span("m", ""))), [(bytes("y"), bytes("1"))]);
    }
    assert_eq!(cluster.get(2, View::At(Timestamp(at.0 - 1)), "z").as_deref(), Some("0"));
    assert_eq!(cluster.call(2, Request::Abort(transaction.number)), Ok(Response::Done));
    let insert =
        commit(cluster.begin(), vec![put("a", "2"), Write::Insert(bytes("y"), bytes("2"))]);
    assert_eq!(cluster.call(2, insert), Err(Refusal::Exists(bytes("y"))));
    cluster.take_held();
    cluster.settle();
}

#[test]
fn the_next_leader_of_a_participant_learns_the_outcome_again() {
    let mut cluster = two_ranges(None);
    commit_without_resolution(&mut cluster, vec![put("z", "1")]);
    let transaction = cluster.begin();
    assert_eq!(cluster.get(2, exclusive(transaction), "z").as_deref(), Some("1"));
    cluster.crash(1);
    cluster.take_held();
    assert_eq!(cluster.get(2, View::Strong, "z").as_deref(), Some("1"));
    let outcome = cluster.call(2, commit(transaction, vec![put("z", "2")]));
    assert!(matches!(outcome, Err(Refusal::Aborted(_))), "{outcome:?}");
}

#[test]
fn a_locking_read_waits_if_another_leader_may_have_prepared_more_of_that_commit() {
    let mut cluster = two_phases(None);
    cluster.hold("Read for");
    let reader = cluster.begin();
    let mut ticket = cluster.submit(2, get(shared(reader), "z"));
    let reads = cluster.take_held();
    cluster.hold("Read for");
    cluster.get(1, View::Strong, "z");
    cluster.run_for(2500);
    // The lease of n1 covers that read. The commit is after the lease, and after its prepare.
    cluster.hold("r1 Commit n2");
    let request = commit(cluster.begin(), vec![put("a", "1"), put("z", "1")]);
    let writing = cluster.submit(2, request);
    cluster.run_for(10);
    cluster.get(0, View::Strong, "b");
    let mut pieces = cluster.take_held();
    pieces.retain(|packet| packet.2.to_string().contains("Commit"));
    cluster.hold("Read for");
    let participant = cluster.routes(0)[1].range;
    cluster.hold(&format!("{participant} Append"));
    cluster.deliver(&pieces);
    assert!(cluster.finish(writing).is_ok());
    cluster.run_for(5);
    cluster.deliver(&reads);
    cluster.run_for(100);
    assert_eq!(cluster.poll(&mut ticket), None);
    cluster.take_held();
    assert_eq!(value(cluster.finish(ticket)).as_deref(), Some("1"));
}
