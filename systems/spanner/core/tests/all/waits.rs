//! Stories of waits that no wound ends.

use spanner::Mutant;
use spanner_keys::{
    GATE, Lock, PATIENT, Read, Refusal, Request, Response, Scan, Transaction, View,
};

use crate::cluster::{Cluster, bytes, commit, exclusive, forwards, get, put, shared, span, value};
use crate::commits::{catches, two_ranges};

#[test]
fn a_read_without_locks_aborts_a_prepared_commit_that_waits_for_its_session() {
    catches(Mutant::NoWounds, |mut cluster| {
        let old = Transaction { session: 7, ..cluster.begin() };
        let young = cluster.begin();
        cluster.get(2, exclusive(old), "a");
        let writer = cluster.submit(1, commit(young, vec![put("a", "1"), put("z", "1")]));
        cluster.run_for(50);
        let reader = cluster.submit(2, get(View::Unlocked(old.session, None), "z"));
        cluster.run_for(1000);
        matches!(
            [writer, reader].map(|mut it| cluster.poll(&mut it)),
            [Some(Err(Refusal::Aborted(_))), Some(Ok(_))]
        )
    });
}

#[test]
fn the_younger_of_two_patient_transactions_loses_their_deadlock() {
    let mut cluster = two_ranges(None);
    let [old, young] = [cluster.begin(), cluster.begin()]
        .map(|it| Transaction { number: it.number | PATIENT, ..it });
    cluster.get(0, exclusive(old), "a");
    cluster.get(2, exclusive(young), "z");
    let winner = cluster.submit(0, get(exclusive(old), "z"));
    assert_eq!(cluster.call(2, get(exclusive(young), "a")), Err(Refusal::Deadlock));
    assert_eq!(cluster.call(2, Request::Abort(young.number)), Ok(Response::Done));
    assert_eq!(value(cluster.finish(winner)).as_deref(), Some("0"));
}

#[test]
fn an_older_transaction_does_not_overtake_a_patient_one() {
    for view in [exclusive, shared] {
        let mut cluster = two_ranges(None);
        let [holder, old, young] = [cluster.begin(), cluster.begin(), cluster.begin()];
        let patient = Transaction { number: young.number | PATIENT, ..young };
        cluster.get(0, view(holder), "a");
        let first = cluster.submit(1, get(exclusive(patient), "a"));
        cluster.run_for(100);
        let mut second = cluster.submit(2, get(view(old), "a"));
        cluster.run_for(1000);
        assert_eq!(cluster.call(0, Request::Abort(holder.number)), Ok(Response::Done));
        assert_eq!(value(cluster.finish(first)).as_deref(), Some("0"));
        assert_eq!(cluster.poll(&mut second), None);
    }
}

#[test]
fn a_wound_ends_although_its_victim_and_the_older_one_both_wait_behind_a_patient_transaction() {
    let read = |transaction, reads| {
        let Request::Read { view, known, .. } = get(exclusive(transaction), "") else { panic!() };
        Request::Read { view, known, reads }
    };
    let mut cluster = two_ranges(None);
    let [holder, old, young, last] = [(); 4].map(|()| cluster.begin());
    let patient = Transaction { number: last.number | PATIENT, ..last };
    cluster.get(0, exclusive(holder), "c");
    let first = cluster.submit(1, read(patient, vec![Read::Scan(forwards(span("b", "d")))]));
    cluster.run_for(100);
    // The young one gets its first key again whenever its request is examined.
    let keys = ["a", "b"].map(|key| Read::Get(bytes(key)));
    let victim = cluster.submit(2, read(young, keys.into()));
    cluster.run_for(200);
    let second = cluster.submit(0, read(old, vec![Read::Scan(forwards(span("a", "c")))]));
    cluster.run_for(1000);
    assert!(cluster.finish(victim).is_err());
    assert_eq!(cluster.call(0, Request::Abort(holder.number)), Ok(Response::Done));
    assert!(cluster.finish(first).is_ok());
    assert_eq!(cluster.call(1, Request::Abort(patient.number)), Ok(Response::Done));
    assert!(cluster.finish(second).is_ok());
}

/// Returns the call that only concerns the locks of all keys from `a` to `c`.
fn on_table(view: View) -> Request {
    let Request::Read { known, .. } = get(view, "") else { panic!() };
    let reads = vec![Read::Scan(Scan { limit: 0, ..forwards(span("a", "c")) })];
    Request::Read { view, known, reads }
}

/// Closes a gate before those keys. Returns it, and a patient transaction that it delays.
fn close_gate(cluster: &mut Cluster) -> [Transaction; 2] {
    let [gate, late] = [cluster.begin(), cluster.begin()];
    let gate = Transaction { number: gate.number | GATE | PATIENT, ..gate };
    assert!(cluster.call(0, on_table(View::Tried(gate, Lock::Exclusive))).is_ok());
    let age = spanner_keys::Timestamp(gate.age.0 + 1);
    [gate, Transaction { number: late.number | PATIENT, age, ..late }]
}

#[test]
fn a_read_that_skips_locks_waits_at_a_gate_until_it_is_withdrawn() {
    let mut cluster = two_ranges(None);
    let [gate, late] = close_gate(&mut cluster);
    let read = get(View::Tried(late, Lock::Exclusive), "a");
    let mut first = cluster.submit(1, read.clone());
    cluster.run_for(100);
    assert_eq!(cluster.poll(&mut first), None);
    assert_eq!(cluster.call(1, Request::Withdraw(late.number)), Ok(Response::Done));
    cluster.run_for(100);
    assert_eq!(cluster.poll(&mut first), Some(Err(Refusal::Busy)));

    let second = cluster.submit(1, read);
    cluster.run_for(100);
    assert_eq!(cluster.call(0, Request::Abort(gate.number)), Ok(Response::Done));
    assert_eq!(value(cluster.finish(second)).as_deref(), Some("0"));
}

#[test]
fn a_peek_at_a_table_finds_it_taken_by_a_gate() {
    let mut cluster = two_ranges(None);
    let [_, late] = close_gate(&mut cluster);
    let request = on_table(View::Peeked(late, Lock::Shared));
    let mut peek = cluster.submit(1, request.clone());
    cluster.run_for(100);
    let (Request::Read { reads, .. }, Some(Ok(Response::Read { pages, .. }))) =
        (request, cluster.poll(&mut peek))
    else {
        panic!("It waits at the gate.")
    };
    assert!(pages[0].is_skipped(&reads[0]));
}
