//! Stories of locks and commits. Most run once as they should, and once with the mutant that they
//! must catch.

use model::NodeId;
use spanner::{Advice, Call, Mutant, Settings};
use spanner_keys::{PATIENT, Refusal, Request, Response, Transaction, View};

use crate::cluster::{
    Cluster, bytes, commit, exclusive, forwards, get, put, shared, span, two_phase_settings, value,
};

/// Asserts that a story returns true, and false with the mutant.
pub fn catches(mutant: Mutant, story: impl Fn(Cluster) -> bool) {
    assert!(story(two_ranges(None)), "The story fails without a mutant.");
    assert!(!story(two_ranges(Some(mutant))), "The story does not catch {mutant}.");
}

/// Returns a cluster in which n0 leads the keys before `m`, and n1 the others.
pub fn two_ranges(mutant: Option<Mutant>) -> Cluster {
    with_two_ranges(Cluster::new(mutant))
}

/// Returns such a cluster, in which a commit in both ranges takes two phases.
pub fn two_phases(mutant: Option<Mutant>) -> Cluster {
    with_two_ranges(Cluster::with(3, two_phase_settings(), mutant, 1))
}

fn with_two_ranges(mut cluster: Cluster) -> Cluster {
    cluster.lead("", 0);
    cluster.split("m", 1);
    cluster.write(2, vec![put("a", "0"), put("z", "0")]);
    cluster.settle();
    cluster
}

/// Merges the range that begins at `m` into the first one.
pub fn merge(cluster: &mut Cluster) {
    cluster.until("they merge", |it| {
        it.submit(0, Call::Advise(bytes("m"), Advice::Merge));
        it.run_for(60);
        it.routes(2).len() == 1
    });
}

#[test]
fn an_older_transaction_wounds_a_younger_one_across_ranges() {
    catches(Mutant::NoWounds, |mut cluster| {
        let (old, young) = (cluster.begin(), cluster.begin());
        cluster.get(0, exclusive(old), "a");
        cluster.get(2, exclusive(young), "z");
        let mut tickets = [
            cluster.submit(2, get(exclusive(young), "a")),
            cluster.submit(0, get(exclusive(old), "z")),
        ];
        cluster.run_for(500);
        matches!(
            tickets.each_mut().map(|it| cluster.poll(it)),
            [Some(Err(Refusal::Aborted(_))), Some(Ok(_))]
        )
    });
}

#[test]
fn a_younger_transaction_waits_for_as_long_as_it_takes_even_for_a_key_that_a_scan_has_missed() {
    let mut cluster = two_ranges(None);
    let (old, young) = (cluster.begin(), cluster.begin());
    cluster.scan(2, shared(old), forwards(span("b", "x")));
    let mut ticket = cluster.submit(1, commit(young, vec![put("n", "phantom")]));
    for _ in 0..20 {
        cluster.run_for(1000);
        assert_eq!(cluster.poll(&mut ticket), None);
    }
    assert!(matches!(cluster.call(2, commit(old, vec![])), Ok(Response::Committed(_))));
    assert!(matches!(cluster.finish(ticket), Ok(Response::Committed(_))));
}

#[test]
fn an_older_transaction_wounds_a_prepared_one_through_its_coordinator() {
    let mut cluster = two_phases(None);
    let (old, young) = (cluster.begin(), cluster.begin());
    cluster.get(0, exclusive(old), "a");
    let ticket = cluster.submit(2, commit(young, vec![put("a", "1"), put("z", "1")]));
    cluster.run_for(20);
    assert_eq!(cluster.get(0, exclusive(old), "z").as_deref(), Some("0"));
    assert!(matches!(cluster.finish(ticket), Err(Refusal::Aborted(_))));
}

#[test]
fn the_locks_and_prepares_of_a_dead_gateway_expire() {
    let mut cluster = two_phases(None);
    let transaction = cluster.begin();
    cluster.get(2, exclusive(transaction), "a");
    cluster.hold("n2>n0 r1 Commit n2");
    cluster.submit(2, commit(transaction, vec![put("a", "1"), put("z", "1")]));
    cluster.run_for(50);
    cluster.crash(2);
    let late = cluster.take_held();
    cluster.write(0, vec![put("z", "2")]);
    cluster.deliver(&late);
    cluster.run_for(50);
    assert_eq!(["a", "z"].map(|key| cluster.get(0, View::Strong, key).unwrap()), ["0", "2"]);
    cluster.settle();
}

#[test]
fn a_lock_that_is_lost_with_its_leader_aborts() {
    catches(Mutant::IgnoresLostLocks, |mut cluster| {
        let transaction = cluster.begin();
        cluster.get(2, shared(transaction), "z");
        cluster.crash(1);
        cluster.write(0, vec![put("z", "1")]);
        matches!(
            cluster.call(2, commit(transaction, vec![put("a", "1")])),
            Err(Refusal::Aborted(_))
        )
    });
}

#[test]
fn locks_survive_a_split_and_a_transfer_of_the_leadership() {
    catches(Mutant::SplitForgetsLocks, |mut cluster| {
        let (old, young) = (cluster.begin(), cluster.begin());
        cluster.get(2, shared(old), "z");
        cluster.split("y", 0);
        let mut ticket = cluster.submit(0, commit(young, vec![put("z", "2")]));
        cluster.run_for(300);
        let has_waited = cluster.poll(&mut ticket).is_none();
        cluster.call(2, commit(old, vec![put("z", "1")])).is_ok() && has_waited
    });
}

#[test]
fn locks_that_were_handed_over_do_not_vouch_for_one_that_the_successor_has_lost() {
    let mut cluster = two_ranges(None);
    let transaction = cluster.begin();
    cluster.get(2, shared(transaction), "z");
    // The read begins before the old leader's last timestamp, so it needs no lease.
    cluster.hold("Read for");
    let ticket = cluster.submit(2, get(shared(transaction), "y"));
    cluster.run_for(10);
    cluster.get(2, View::Strong, "x");
    cluster.lead("m", 0);
    let reads = cluster.take_held();
    cluster.deliver(&reads);
    assert_eq!(value(cluster.finish(ticket)), None);
    cluster.crash(0);
    let write = commit(cluster.begin(), vec![put("y", "1")]);
    let ticket = cluster.submit(1, write);
    assert!(cluster.finish(ticket).is_ok());
    let outcome = cluster.call(2, commit(transaction, vec![put("z", "y is empty")]));
    assert!(matches!(outcome, Err(Refusal::Aborted(_))), "{outcome:?}");
}

#[test]
fn a_lock_that_a_split_had_no_room_for_stays_lost_after_a_merge() {
    let settings = Settings { is_balancing: false, lock_bytes: 1, ..Settings::default() };
    let mut cluster = Cluster::with(3, settings, None, 1);
    cluster.lead("", 0);
    let (first, second) = (cluster.begin(), cluster.begin());
    cluster.get(2, shared(first), "a");
    cluster.get(2, shared(second), "z");
    cluster.split("m", 0);
    cluster.write(1, vec![put("z", "1")]);
    merge(&mut cluster);
    let outcome = cluster.call(2, commit(second, vec![put("z", "z was empty")]));
    assert!(matches!(outcome, Err(Refusal::Aborted(_))), "{outcome:?}");
}

fn begin_patient(cluster: &mut Cluster) -> Transaction {
    let transaction = cluster.begin();
    Transaction { number: transaction.number | PATIENT, ..transaction }
}

#[test]
fn a_split_and_a_transfer_wait_until_they_have_room_for_the_patient_locks() {
    let lead = Call::Advise(bytes(""), Advice::LeadAt(NodeId(1)));
    for change in [Request::Split(bytes("m")).into(), lead] {
        let (mut cluster, transaction) = with_too_many_patient_locks(Settings::default().retry);
        cluster.submit(0, change);
        cluster.run_for(300);
        let outcome = cluster.call(2, commit(transaction, vec![put("z", "1")]));
        assert!(outcome.is_ok(), "{outcome:?}");
        cluster.split("m", 1);
    }
}

/// Returns a cluster whose leader has no room to hand over the lock of a patient transaction.
fn with_too_many_patient_locks(retry: u64) -> (Cluster, Transaction) {
    let settings = Settings { is_balancing: false, lock_bytes: 1, retry, ..Settings::default() };
    let mut cluster = Cluster::with(3, settings, None, 1);
    cluster.lead("", 0);
    let transaction = begin_patient(&mut cluster);
    cluster.get(2, exclusive(transaction), "z");
    (cluster, transaction)
}

#[test]
fn the_advice_to_lead_elsewhere_outlasts_the_patient_locks() {
    let (mut cluster, transaction) = with_too_many_patient_locks(Settings::default().retry);
    cluster.submit(0, Call::Advise(bytes(""), Advice::LeadAt(NodeId(1))));
    cluster.run_for(2000);
    assert!(cluster.call(2, commit(transaction, vec![put("z", "1")])).is_ok());
    cluster.until("the leader moves", |it| it.routes(1)[0].leader == NodeId(1));
}

#[test]
fn a_split_and_a_transfer_do_not_wait_for_patient_locks_for_ever() {
    let lead = Call::Advise(bytes(""), Advice::LeadAt(NodeId(1)));
    for change in [Request::Split(bytes("m")).into(), lead] {
        let (mut cluster, transaction) = with_too_many_patient_locks(2);
        cluster.submit(0, change);
        cluster.until("the range changes", |it| {
            let routes = it.routes(1);
            routes.len() == 2 || routes[0].leader == NodeId(1)
        });
        let outcome = cluster.call(2, commit(transaction, vec![put("z", "1")]));
        assert!(matches!(outcome, Err(Refusal::Aborted(_))), "{outcome:?}");
    }
}

#[test]
fn locks_survive_a_transfer_of_the_leadership_and_a_merge() {
    let mut cluster = two_ranges(None);
    let transaction = begin_patient(&mut cluster);
    cluster.get(2, exclusive(transaction), "a");
    cluster.lead("", 2);
    merge(&mut cluster);
    let outcome = cluster.call(2, commit(transaction, vec![put("a", "1")]));
    assert!(outcome.is_ok(), "{outcome:?}");
}

#[test]
fn a_lock_that_a_crash_has_lost_after_a_split_stays_lost_after_a_transfer_and_a_merge() {
    let settings = Settings { is_balancing: false, ..Settings::default() };
    let mut cluster = Cluster::with(3, settings, None, 1);
    cluster.lead("", 0);
    let transaction = begin_patient(&mut cluster);
    cluster.get(2, exclusive(transaction), "z");
    cluster.split("m", 1);
    cluster.get(2, View::Strong, "z");
    cluster.crash(1);
    cluster.write(0, vec![put("z", "1")]);
    cluster.lead("", 2);
    merge(&mut cluster);
    let outcome = cluster.call(2, commit(transaction, vec![put("z", "z was empty")]));
    assert!(matches!(outcome, Err(Refusal::Aborted(_))), "{outcome:?}");
}

#[test]
fn a_participant_stays_in_doubt_through_a_power_cut_until_it_hears_its_coordinator() {
    let mut cluster = two_ranges(None);
    cluster.hold("Resolve");
    cluster.write(2, vec![put("a", "1"), put("z", "1")]);
    (0..3).for_each(|node| cluster.crash(node));
    (0..3).for_each(|node| cluster.start(node));
    assert_eq!(cluster.get(2, View::Strong, "a").as_deref(), Some("1"));
    let mut ticket = cluster.submit(2, get(View::Strong, "z"));
    cluster.run_for(2000);
    assert_eq!(cluster.poll(&mut ticket), None);
    cluster.take_held();
    assert_eq!(value(cluster.finish(ticket)).as_deref(), Some("1"));
    cluster.settle();
}

#[test]
fn a_read_waits_for_a_transaction_that_is_prepared() {
    for mutant in [Mutant::IgnoresPrepared, Mutant::IgnoresSafeTime] {
        catches(mutant, |mut cluster| {
            cluster.hold("Resolve");
            let at = cluster.write(2, vec![put("a", "1"), put("z", "1")]);
            let ticket = cluster.submit(
                2,
                get(
                    if mutant == Mutant::IgnoresPrepared { View::Strong } else { View::At(at) },
                    "z",
                ),
            );
            cluster.run_for(100);
            cluster.take_held();
            value(cluster.finish(ticket)).as_deref() == Some("1")
        });
    }
}

#[test]
fn a_participant_learns_the_decision_after_the_gateway_has_settled_it() {
    let learns = |mut cluster: Cluster| {
        cluster.hold("Resolve");
        cluster.write(2, vec![put("a", "1"), put("z", "1")]);
        cluster.run_for(200);
        cluster.write(2, vec![put("b", "1")]);
        cluster.crash(0);
        cluster.take_held();
        cluster.get(2, View::Strong, "z").as_deref() == Some("1")
    };
    assert!(learns(two_phases(None)));
    assert!(!learns(two_phases(Some(Mutant::ForgetsDecision))));
}

#[test]
fn a_deposed_leader_does_not_confirm_a_decision_whose_prepare_it_has_missed() {
    let mut cluster = two_phases(None);
    let range = cluster.routes(2)[1].range;
    // n2 takes the range over from n1, and neither n1 nor the coordinator n0 learns that.
    for kind in ["Append", "PreVote", "RequestVote", "Commit term"] {
        cluster.hold(&format!(">n1 {range} {kind}"));
    }
    cluster.hold(&format!("n0>n2 {range} PreVote term"));
    for text in ["n1>n0 Beat", "n1>n2 Beat", ">n0 Routes", ">n1 Routes", "Inquire"] {
        cluster.hold(text);
    }
    cluster.until("n2 leads", |it| it.routes(2).last().is_some_and(|route| route.leader.0 == 2));
    cluster.write(2, vec![put("a", "1"), put("z", "1")]);
    cluster.run_for(200);
    cluster.write(2, vec![put("b", "1")]);
    cluster.take_held();
    assert_eq!(cluster.get(2, View::Strong, "z").as_deref(), Some("1"));
}

#[test]
fn a_commit_that_arrives_again_after_the_clean_up_has_no_effect() {
    catches(Mutant::LateCommit, |mut cluster| {
        cluster.hold("n2>n0 r1 Commit n2");
        let request = commit(cluster.begin(), vec![put("a", "1")]);
        let ticket = cluster.submit(2, request);
        let copies = cluster.take_held();
        cluster.deliver(&copies);
        assert!(cluster.finish(ticket).is_ok());
        cluster.write(2, vec![put("a", "2")]);
        cluster.deliver(&copies);
        cluster.run_for(50);
        cluster.get(2, View::Strong, "a").as_deref() == Some("2")
    });
}

#[test]
fn a_commit_whose_answer_dies_with_the_leader_is_reported_as_committed() {
    catches(Mutant::UnknownAsAborted, |mut cluster| {
        let transaction = cluster.begin();
        cluster.get(2, exclusive(transaction), "a");
        cluster.hold("committed at");
        cluster.hold("n0>n2 r1 AppendReply");
        let ticket = cluster.submit(2, commit(transaction, vec![put("a", "1")]));
        cluster.run_for(20);
        cluster.crash(0);
        cluster.take_held();
        cluster.finish(ticket).is_ok() && cluster.get(2, View::Strong, "a").as_deref() == Some("1")
    });
}

#[test]
fn a_new_leader_writes_after_the_lease_of_the_old_one() {
    catches(Mutant::OverlappingLease, |mut cluster| {
        // n0 still hears the clocks of the others, and nothing about its range.
        cluster.get(0, View::Strong, "a");
        ["n0>n1 Beat", "n0>n2 Beat", "n0>n1 r", "n0>n2 r", ">n0 r", ">n0 Routes"]
            .iter()
            .for_each(|it| cluster.hold(it));
        cluster.write(2, vec![put("a", "1")]);
        let mut ticket = cluster.submit(0, get(View::Strong, "a"));
        cluster.run_for(50);
        cluster.poll(&mut ticket).is_none()
    });
}

#[test]
fn a_slow_commit_comes_after_the_reads_before_a_split_a_merge_or_a_transfer() {
    let changes: [fn(&mut Cluster); 4] =
        [|_| {}, |it| it.split("y", 1), |it| it.lead("m", 0), merge];
    for (change, has_locks) in changes.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let mut cluster = two_ranges(None);
        // No entry of the log follows this read's lease, so only the leader knows the next read.
        cluster.get(0, View::Strong, "z");
        cluster.hold("Commit n2c");
        let (reader, writer) = (cluster.begin(), cluster.begin());
        let ticket = cluster.submit(2, commit(writer, vec![put("z", "1")]));
        cluster.run_for(20);
        let mut read =
            cluster.call(0, get(if has_locks { shared(reader) } else { View::Strong }, "z"));
        if has_locks {
            read = cluster.call(0, commit(reader, vec![]));
        }
        let Ok(Response::Read { at: Some(read), .. } | Response::Committed(read)) = read else {
            panic!("{read:?}");
        };
        change(&mut cluster);
        cluster.take_held();
        let outcome = cluster.finish(ticket);
        assert!(matches!(outcome, Ok(Response::Committed(at)) if at > read), "{outcome:?}");
    }
}

#[test]
fn a_frozen_range_takes_no_write_even_under_its_next_leader() {
    let mut cluster = two_ranges(None);
    cluster.hold("Absorb");
    cluster.submit(0, Call::Advise(bytes("m"), Advice::Merge));
    cluster.run_for(200);
    cluster.crash(1);
    let request = commit(cluster.begin(), vec![put("z", "1")]);
    let ticket = cluster.submit(2, request);
    cluster.run_for(2000);
    let offers = cluster.take_held();
    cluster.deliver(&offers[..1]);
    assert!(cluster.finish(ticket).is_ok());
    cluster.until("they merge", |it| it.routes(2).len() == 1);
    assert_eq!(cluster.get(2, View::Strong, "z").as_deref(), Some("1"));
}

#[test]
fn no_client_sees_a_version_before_its_timestamp_has_passed() {
    for mutant in [Mutant::NoCommitWait, Mutant::NoReadWait] {
        catches(mutant, |mut cluster| {
            // The next leader writes after this lease, which is in the future.
            cluster.get(0, View::Strong, "a");
            cluster.run_for(10);
            cluster.crash(0);
            let request = commit(cluster.begin(), vec![put("a", "1")]);
            cluster.submit(2, request);
            cluster.until("a transaction sees the write", |it| {
                let reader = it.begin();
                let seen = it.get(1, shared(reader), "a");
                it.call(1, Request::Abort(reader.number)).is_ok() && seen.as_deref() == Some("1")
            });
            cluster.get(1, View::Strong, "a").as_deref() == Some("1")
        });
    }
}

#[test]
fn without_a_majority_a_commit_is_unknown_and_a_read_unavailable() {
    let mut cluster = two_ranges(None);
    let request = commit(cluster.begin(), vec![put("a", "1")]);
    cluster.isolate(&[2]);
    let tickets = [cluster.submit(2, request), cluster.submit(2, get(View::Strong, "z"))];
    assert!(matches!(
        tickets.map(|it| cluster.finish(it)),
        [Err(Refusal::Unknown(_)), Err(Refusal::Unavailable(_))]
    ));
}
