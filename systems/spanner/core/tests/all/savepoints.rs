//! Stories of a transaction that gives back its later locks.

use spanner_keys::{Lock, PATIENT, Request, Response, Transaction, View};

use crate::cluster::{Cluster, bytes, commit, exclusive, forwards, get, put, shared, span, value};
use crate::commits::two_ranges;

fn patient(cluster: &mut Cluster) -> Transaction {
    let transaction = cluster.begin();
    Transaction { number: transaction.number | PATIENT, ..transaction }
}

fn mark(cluster: &mut Cluster, node: u16) -> u64 {
    let Ok(Response::Mark(mark)) = cluster.call(node, Request::Mark) else { panic!() };
    mark
}

fn is_free(cluster: &mut Cluster, key: &str, mode: Lock) -> bool {
    let view = View::Peeked(patient(cluster), mode);
    let Ok(Response::Read { pages, .. }) = cluster.call(0, get(view, key)) else { panic!() };
    pages[0].rest.is_none()
}

#[test]
fn only_the_locks_after_the_mark_are_released() {
    let mut cluster = two_ranges(None);
    let [holder, rival] = [patient(&mut cluster), patient(&mut cluster)];
    cluster.get(2, exclusive(holder), "a");
    cluster.get(2, shared(holder), "b");
    let mark = mark(&mut cluster, 2);
    for key in ["a", "b", "z"] {
        cluster.get(2, exclusive(holder), key);
    }
    let waiter = cluster.submit(1, get(shared(rival), "z"));
    cluster.run_for(100);
    assert_eq!(cluster.call(2, Request::Unlock(holder, mark)), Ok(Response::Done));
    assert_eq!(value(cluster.finish(waiter)).as_deref(), Some("0"));
    assert!(!is_free(&mut cluster, "a", Lock::Shared));
    assert!(is_free(&mut cluster, "b", Lock::Shared));
    assert!(!is_free(&mut cluster, "b", Lock::Exclusive));
    assert!(cluster.call(2, commit(holder, vec![put("a", "1")])).is_ok());
}

#[test]
fn a_lock_is_released_after_it_has_moved_to_another_leader_and_range() {
    let mut cluster = two_ranges(None);
    let holder = patient(&mut cluster);
    cluster.get(2, exclusive(holder), "a");
    cluster.get(2, shared(holder), "e");
    let mark = mark(&mut cluster, 2);
    for key in ["a", "b", "e", "f"] {
        cluster.get(2, exclusive(holder), key);
    }
    cluster.lead("", 1);
    cluster.split("d", 2);
    assert_eq!(cluster.call(2, Request::Unlock(holder, mark)), Ok(Response::Done));
    let is_shareable = ["a", "b", "e", "f"].map(|key| is_free(&mut cluster, key, Lock::Shared));
    assert_eq!(is_shareable, [false, true, true, true]);
    assert!(!is_free(&mut cluster, "e", Lock::Exclusive));
    assert!(cluster.call(2, commit(holder, vec![put("a", "1")])).is_ok());
}

#[test]
fn a_release_reaches_the_half_of_a_split_that_its_gateway_does_not_know_yet() {
    let mut cluster = two_ranges(None);
    let holder = patient(&mut cluster);
    let mark = mark(&mut cluster, 2);
    cluster.get(2, exclusive(holder), "f");
    cluster.hold(">n2 Routes");
    cluster.split("d", 1);
    let release = cluster.submit(2, Request::Unlock(holder, mark));
    cluster.run_for(50);
    cluster.take_held();
    assert_eq!(cluster.finish(release), Ok(Response::Done));
    assert!(is_free(&mut cluster, "f", Lock::Exclusive));
}

#[test]
fn a_released_span_leaves_only_the_earlier_span_that_it_has_covered() {
    let mut cluster = two_ranges(None);
    let holder = patient(&mut cluster);
    cluster.scan(2, shared(holder), forwards(span("b", "d")));
    let mark = mark(&mut cluster, 2);
    cluster.scan(2, exclusive(holder), forwards(span("a", "f")));
    assert_eq!(cluster.call(2, Request::Unlock(holder, mark)), Ok(Response::Done));
    assert!(is_free(&mut cluster, "e", Lock::Exclusive));
    assert!(is_free(&mut cluster, "c", Lock::Shared));
    assert!(!is_free(&mut cluster, "c", Lock::Exclusive));
}

#[test]
fn a_late_release_spares_a_lock_that_is_needed_again() {
    deliver_late("Unlock", Request::Unlock);
}

#[test]
fn a_late_downgrade_spares_a_lock_that_is_needed_again() {
    deliver_late("Downgrade", Request::Downgrade);
}

fn deliver_late(message: &str, request: fn(Transaction, u64) -> Request) {
    let mut cluster = two_ranges(None);
    let holder = patient(&mut cluster);
    let mark = mark(&mut cluster, 2);
    cluster.get(2, exclusive(holder), "a");
    cluster.hold(message);
    cluster.submit(2, request(holder, mark));
    cluster.run_for(50);
    cluster.get(2, exclusive(holder), "a");
    let late = cluster.take_held();
    assert!(!late.is_empty());
    // The second copy meets a leader that has inherited the lock.
    for leaders in [&[][..], &[1, 0]] {
        leaders.iter().for_each(|leader| cluster.lead("", *leader));
        cluster.deliver(&late);
        cluster.run_for(50);
        assert!(!is_free(&mut cluster, "a", Lock::Shared));
    }
}

#[test]
fn a_downgrade_admits_a_reader_and_no_writer() {
    let mut cluster = two_ranges(None);
    let [holder, reader] = [patient(&mut cluster), patient(&mut cluster)];
    let mark = mark(&mut cluster, 2);
    cluster.get(2, exclusive(holder), "z");
    let waiter = cluster.submit(1, get(shared(reader), "z"));
    cluster.run_for(100);
    assert_eq!(cluster.call(2, Request::Downgrade(holder, mark)), Ok(Response::Done));
    assert_eq!(value(cluster.finish(waiter)).as_deref(), Some("0"));
    assert!(cluster.call(1, commit(reader, Vec::new())).is_ok());
    assert!(!is_free(&mut cluster, "z", Lock::Exclusive));
}

#[test]
fn a_downgraded_lock_outlasts_the_release_of_a_later_span_around_it() {
    for view in [shared, exclusive] {
        let mut cluster = two_ranges(None);
        let holder = patient(&mut cluster);
        cluster.get(2, exclusive(holder), "c");
        let mark = mark(&mut cluster, 2);
        cluster.scan(2, view(holder), forwards(span("a", "f")));
        assert_eq!(cluster.call(2, Request::Downgrade(holder, mark)), Ok(Response::Done));
        assert_eq!(cluster.call(2, Request::Unlock(holder, mark)), Ok(Response::Done));
        assert!(is_free(&mut cluster, "c", Lock::Shared));
        assert!(!is_free(&mut cluster, "c", Lock::Exclusive));
    }
}

#[test]
fn the_reports_of_the_nodes_name_the_sessions_of_a_wait() {
    let mut cluster = two_ranges(None);
    let holder = Transaction { session: 7, ..patient(&mut cluster) };
    let rival = Transaction { session: 8, ..patient(&mut cluster) };
    cluster.get(2, exclusive(holder), "a");
    cluster.submit(1, get(shared(rival), "a"));
    cluster.run_for(100);
    let [leader, of_rival, of_holder] = [0, 1, 2].map(|node| {
        let Ok(Response::Locks(report)) = cluster.call(node, Request::Locks(bytes("a"))) else {
            panic!()
        };
        report
    });
    let ([wait], [held]) = (&leader.waits[..], &leader.held[..]) else { panic!("{leader:?}") };
    assert_eq!((&held.key, held.mode), (&bytes("a"), Lock::Exclusive));
    assert_eq!(wait.holders, [held.transaction]);
    assert_eq!(of_holder.transactions, [(held.transaction, 7)]);
    assert_eq!(of_rival.calls, [(wait.call, 8)]);
}
