//! A small commit in several ranges takes one round, and its votes decide it.

use std::time::Duration;

use spanner::{Mutant, Settings};
use spanner_keys::{Refusal, Request, Response, Timestamp, View, Write};

use crate::cluster::{Cluster, Ticket, bytes, commit, exclusive, put, shared};
use crate::commits::{catches, merge, two_phases, two_ranges};

/// Begins a commit at n2. The range of `a` coordinates it.
fn submit(cluster: &mut Cluster) -> Ticket {
    let request = commit(cluster.begin(), ["a", "n", "z"].map(|key| put(key, "1")).into());
    cluster.submit(2, request)
}

fn finish(cluster: &mut Cluster, ticket: Ticket) -> Timestamp {
    match cluster.finish(ticket) {
        Ok(Response::Committed(at)) => at,
        other => panic!("{other:?}"),
    }
}

/// Commits, and lets no range learn of that.
fn commit_silently(cluster: &mut Cluster) -> Timestamp {
    cluster.hold("Resolve");
    cluster.hold("Ended");
    let ticket = submit(cluster);
    finish(cluster, ticket)
}

fn read(cluster: &mut Cluster, node: u16, view: View) -> [String; 2] {
    ["a", "z"].map(|key| cluster.get(node, view, key).unwrap())
}

/// Returns whether both ranges have the commit at exactly this time.
fn has_committed_at(cluster: &mut Cluster, at: Timestamp) -> bool {
    read(cluster, 0, View::At(at)) == ["1", "1"]
        && read(cluster, 0, View::At(Timestamp(at.0 - 1))) == ["0", "0"]
}

/// Returns how often the entries of the logs must reach the followers before the reply.
fn count_rounds(mut cluster: Cluster) -> usize {
    read(&mut cluster, 0, View::Strong);
    cluster.hold("Append term");
    let mut ticket = submit(&mut cluster);
    for rounds in 0..5 {
        cluster.run_for(10);
        if let Some(outcome) = cluster.poll(&mut ticket) {
            outcome.unwrap();
            return rounds;
        }
        let entries = cluster.take_held();
        cluster.hold("Append term");
        cluster.deliver(&entries);
    }
    panic!("The commit does not end.");
}

#[test]
fn a_commit_takes_one_round_unless_it_has_too_many_ranges() {
    assert_eq!(count_rounds(two_ranges(None)), 1);
    assert_eq!(count_rounds(two_phases(None)), 2);
}

/// Returns the messages and the syncs of an update of two ranges that its gateway leads.
fn count_costs(mut cluster: Cluster) -> [u64; 2] {
    const COMMITS: u64 = 200;
    cluster.lead("m", 0);
    let (sent, syncs) = (cluster.world().sent_by_ranges, cluster.world().syncs);
    for count in 0..COMMITS {
        let transaction = cluster.begin();
        for key in ["z", "a"] {
            assert_eq!(cluster.get(0, exclusive(transaction), key), Some(count.to_string()));
        }
        let next = (count + 1).to_string();
        cluster.call(0, commit(transaction, vec![put("a", &next), put("z", &next)])).unwrap();
    }
    let costs = [cluster.world().sent_by_ranges - sent, cluster.world().syncs - syncs];
    cluster.settle();
    costs.map(|total| total / COMMITS)
}

#[test]
fn the_outcome_costs_no_message_and_no_sync() {
    // Each range sends one message to each of two followers, and gets their replies. The leader
    // writes both votes at once, and these followers write after each message.
    assert_eq!(count_costs(two_ranges(None)), [2 * 4, 1 + 2 * 2]);
    assert_eq!(count_costs(two_phases(None)), [2 * 4, 2 * 3]);
}

#[test]
fn the_coordinator_finds_the_timestamp_that_a_dead_gateway_has_returned() {
    catches(Mutant::PresumesAbort, |mut cluster| {
        let at = commit_silently(&mut cluster);
        cluster.crash(2);
        cluster.take_held();
        has_committed_at(&mut cluster, at)
    });
}

#[test]
fn votes_outlast_splits_transfers_checkpoints_and_a_power_cut() {
    let mut cluster = two_ranges(None);
    let at = commit_silently(&mut cluster);
    cluster.hold("Inquire");
    cluster.split("y", 0);
    cluster.lead("", 1);
    (0..3).for_each(|node| cluster.checkpoint(node));
    (0..3).for_each(|node| cluster.crash(node));
    (0..3).for_each(|node| cluster.start(node));
    cluster.take_held();
    assert!(has_committed_at(&mut cluster, at));
    cluster.settle();
}

#[test]
fn a_vote_that_a_poll_has_missed_is_refused() {
    catches(Mutant::AllowsLateVote, |mut cluster| {
        let participant = cluster.routes(2)[1].range;
        cluster.hold(&format!("{participant} Vote n2"));
        let ticket = submit(&mut cluster);
        cluster.run_for(20);
        // The coordinator takes the gateway for dead, and the gateway goes on counting.
        cluster.hold("n2>n0");
        assert_eq!(cluster.get(0, View::Strong, "a").as_deref(), Some("0"));
        cluster.take_held();
        matches!(cluster.finish(ticket), Err(Refusal::Aborted(_)))
            && read(&mut cluster, 0, View::Strong) == ["0", "0"]
    });
}

#[test]
fn a_participant_keeps_a_settled_commit_until_the_coordinator_has_applied_it() {
    catches(Mutant::ForgetsDecision, |mut cluster| {
        cluster.hold("r1 Resolve");
        cluster.hold("Ended");
        let ticket = submit(&mut cluster);
        let at = finish(&mut cluster, ticket);
        cluster.run_for(200);
        cluster.write(2, vec![put("y", "1")]);
        cluster.take_held();
        cluster.hold("n1>n0 r1 Resolve ");
        has_committed_at(&mut cluster, at)
    });
}

#[test]
fn a_new_route_lets_the_commit_go_on_in_two_phases() {
    type Change = fn(&mut Cluster);
    let changes: [(usize, Change); 5] = [
        (0, |it| it.split("b", 1)),
        (0, |it| it.lead("", 1)),
        (1, |it| it.split("y", 0)),
        (1, |it| it.lead("m", 0)),
        (1, merge),
    ];
    for (late, change) in changes {
        let mut cluster = two_ranges(None);
        let range = cluster.routes(2)[late].range;
        cluster.hold(&format!("{range} Vote n2"));
        let ticket = submit(&mut cluster);
        cluster.run_for(20);
        change(&mut cluster);
        let at = finish(&mut cluster, ticket);
        let votes = cluster.take_held();
        cluster.deliver(&votes);
        assert!(has_committed_at(&mut cluster, at));
        cluster.settle();
    }
}

#[test]
fn a_range_that_only_has_reads_votes_too() {
    let mut cluster = two_ranges(None);
    let transaction = cluster.begin();
    cluster.get(2, shared(transaction), "z");
    cluster.hold("Commit n2");
    cluster.hold("Resolve");
    let ticket = cluster.submit(2, commit(transaction, vec![put("a", "1")]));
    let at = finish(&mut cluster, ticket);
    cluster.crash(2);
    cluster.take_held();
    assert!(cluster.write(0, vec![put("z", "2")]) > at);
    assert_eq!(read(&mut cluster, 0, View::At(at)), ["1", "0"]);
}

#[test]
fn a_refused_vote_aborts_the_others() {
    for key in ["a", "z"] {
        let mut cluster = two_ranges(None);
        let writes = vec![put("b", "1"), put("y", "1"), Write::Insert(bytes(key), bytes("1"))];
        let request = commit(cluster.begin(), writes);
        assert_eq!(cluster.call(2, request), Err(Refusal::Exists(bytes(key))));
        assert_eq!(["b", "y"].map(|key| cluster.get(0, View::Strong, key)), [None, None]);
        cluster.settle();
    }
}

#[test]
fn a_wound_after_the_last_vote_has_one_outcome() {
    let mut cluster = two_ranges(None);
    let old = cluster.begin();
    cluster.hold("Prepared at");
    cluster.hold("n1>n0 r2 AppendReply");
    let request = commit(cluster.begin(), vec![put("a", "1"), put("z", "1")]);
    let ticket = cluster.submit(0, request);
    cluster.run_for(20);
    let seen = cluster.get(1, exclusive(old), "a").unwrap();
    assert_eq!(cluster.call(1, Request::Abort(old.number)), Ok(Response::Done));
    let answers = cluster.take_held();
    cluster.deliver(&answers);
    let expected = if cluster.finish(ticket).is_ok() { "1" } else { "0" };
    assert_eq!(seen, expected);
    assert_eq!(read(&mut cluster, 2, View::Strong), [expected; 2]);
}

#[test]
fn a_silent_participant_makes_the_commit_unavailable_and_not_unknown() {
    let mut cluster = two_ranges(None);
    let participant = cluster.routes(2)[1].range;
    cluster.hold(&format!("{participant} Vote n2"));
    let ticket = submit(&mut cluster);
    assert!(matches!(cluster.finish(ticket), Err(Refusal::Unavailable(_))));
    assert_eq!(read(&mut cluster, 0, View::Strong), ["0", "0"]);
}

#[test]
fn a_poll_without_an_answer_makes_the_commit_unknown() {
    for has_new_route in [false, true] {
        let mut cluster = two_ranges(None);
        let participant = cluster.routes(2)[1].range;
        let (votes, polls) = (format!("{participant} Vote n2"), format!("{participant} Poll n2"));
        cluster.hold(&votes);
        let transaction = cluster.begin();
        let writes = ["a", "n", "z"].map(|key| put(key, "1"));
        let ticket = cluster.submit(2, commit(transaction, writes.into()));
        cluster.run_for(20);
        // The coordinator takes the gateway for dead.
        cluster.hold("n2>n0");
        cluster.hold("n2>n1");
        cluster.hold(&polls);
        cluster.run_for(3000);
        assert!(cluster.take_held().iter().any(|(_, _, it)| it.to_string().contains(&polls)));
        cluster.hold(&votes);
        cluster.hold(&polls);
        if has_new_route {
            cluster.split("y", 1);
        } else {
            cluster.submit(2, Request::Abort(transaction.number));
        }
        let outcome = cluster.finish(ticket);
        assert!(matches!(outcome, Err(Refusal::Unknown(_))), "{outcome:?}");
        cluster.take_held();
        assert_eq!(read(&mut cluster, 0, View::Strong), ["0", "0"]);
    }
}

#[test]
fn a_survivor_keeps_the_commits_after_a_vote_that_waits_for_another() {
    let settings = Settings { retention: Duration::from_secs(2), ..Settings::default() };
    let mut cluster = Cluster::with(3, settings, None, 1);
    cluster.split("m", 1);
    let holder = cluster.begin();
    cluster.get(0, exclusive(holder), "z");
    let mut ticket = submit(&mut cluster);
    for count in 1..=8 {
        cluster.write(0, vec![put("b", &count.to_string())]);
        cluster.run_for(1000);
        assert_eq!(cluster.poll(&mut ticket), None);
    }
    assert!(!cluster.take_over(2).unwrap().contains("undone"));
    let values = ["a", "b", "z"].map(|key| cluster.get(2, View::Strong, key));
    assert_eq!(values, [None, Some("8".into()), None]);
}

#[test]
fn a_survivor_undoes_a_commit_of_which_a_participant_has_forgotten_its_vote() {
    let mut cluster = two_ranges(None);
    commit_silently(&mut cluster);
    // The coordinator's replica on n2 passes the time of the commit, and misses its outcome.
    cluster.write(0, vec![put("b", "1")]);
    cluster.run_for(600);
    cluster.take_held();
    cluster.hold(">n2 r1 ");
    cluster.run_for(2000);
    cluster.write(2, vec![put("y", "1")]);
    cluster.run_for(100);
    assert!(cluster.take_over(2).unwrap().contains("undone"));
    assert_eq!(read(&mut cluster, 2, View::Strong), ["0", "0"]);
}

#[test]
fn a_survivor_keeps_a_commit_of_which_it_has_only_the_votes() {
    for has_checkpoint in [false, true] {
        let mut cluster = two_ranges(None);
        cluster.run_for(600);
        commit_silently(&mut cluster);
        if has_checkpoint {
            cluster.checkpoint(2);
        }
        assert!(cluster.take_over(2).unwrap().contains("kept whole"));
        assert_eq!(read(&mut cluster, 2, View::Strong), ["1", "1"]);
    }
}

/// The sample is a checkpoint of n2 with both votes of a commit. Its log has the votes of another
/// one, and the coordinator polls for both.
#[test]
fn the_records_of_format_6_are_served() {
    let mut cluster = Cluster::stopped(3, Settings::default(), None, 1);
    cluster.disks.insert(2, postcard::from_bytes(include_bytes!("../samples/format-6")).unwrap());
    assert!(cluster.take_over(2).unwrap().contains("kept whole"));
    assert_eq!(read(&mut cluster, 2, View::Strong), ["1", "1"]);
}
