//! Stories of a read that locks only a row that it finds.

use spanner_keys::{Lock, PATIENT, Request, Response, Transaction, View, Write};

use crate::cluster::{Cluster, bytes, commit, exclusive, get, put, value};
use crate::commits::two_ranges;

fn patient(cluster: &mut Cluster) -> Transaction {
    let transaction = cluster.begin();
    Transaction { number: transaction.number | PATIENT, ..transaction }
}

fn present(transaction: Transaction) -> View {
    View::Present(transaction, Lock::Exclusive)
}

#[test]
fn it_waits_for_the_holder_of_a_row_and_locks_what_that_leaves() {
    for (write, left) in [(put("a", "1"), Some("1")), (Write::Delete(bytes("a")), None)] {
        let mut cluster = two_ranges(None);
        let [first, second, third] = [(); 3].map(|()| patient(&mut cluster));
        assert_eq!(cluster.get(1, present(first), "a").as_deref(), Some("0"));
        let mut ticket = cluster.submit(2, get(present(second), "a"));
        cluster.run_for(1000);
        assert_eq!(cluster.poll(&mut ticket), None);
        cluster.call(1, commit(first, vec![write])).unwrap();
        assert_eq!(value(cluster.finish(ticket)).as_deref(), left);
        let mut ticket = cluster.submit(1, get(exclusive(third), "a"));
        cluster.run_for(100);
        assert_eq!(cluster.poll(&mut ticket).is_none(), left.is_some());
    }
}

#[test]
fn it_ignores_an_open_insert_and_waits_for_an_acknowledged_one() {
    let mut cluster = two_ranges(None);
    let [inserter, updater] = [(); 2].map(|()| patient(&mut cluster));
    cluster.get(2, exclusive(inserter), "y");
    assert_eq!(cluster.get(0, present(updater), "y"), None);
    cluster.get(2, exclusive(inserter), "a");
    cluster.hold("Resolve");
    cluster.call(2, commit(inserter, vec![put("a", "1"), put("y", "1")])).unwrap();
    let ticket = cluster.submit(0, get(present(updater), "y"));
    cluster.run_for(100);
    cluster.take_held();
    assert_eq!(value(cluster.finish(ticket)).as_deref(), Some("1"));
}

/// Returns what a read of `a` finds after it has waited for a commit with these writes.
fn read_after_wait(mut cluster: Cluster, has_snapshot: bool, writes: Vec<Write>) -> Option<String> {
    let [first, second, third] = [(); 3].map(|()| patient(&mut cluster));
    let Ok(Response::Read { at: Some(time), .. }) = cluster.call(2, get(View::Strong, "a")) else {
        panic!("A read without locks has a time.");
    };
    let lasting = View::Lasting(second, Lock::Exclusive, time);
    cluster.get(1, exclusive(first), "a");
    let ticket = cluster.submit(2, get(if has_snapshot { lasting } else { present(second) }, "a"));
    cluster.run_for(1000);
    cluster.call(1, commit(first, writes)).unwrap();
    let found = value(cluster.finish(ticket));
    cluster.call(2, Request::Abort(second.number)).unwrap();
    assert_eq!(cluster.get(0, present(third), "a").as_deref(), Some("1"));
    found
}

fn replacement() -> Vec<Write> {
    vec![put("a", "1"), Write::Delete(bytes("a\0\0"))]
}

#[test]
fn a_row_that_is_replaced_during_the_wait_is_missing() {
    for (writes, left) in [(replacement(), None), (vec![put("a", "1")], Some("1"))] {
        for has_snapshot in [false, true] {
            let mut cluster = two_ranges(None);
            cluster.upgrade(2);
            assert_eq!(read_after_wait(cluster, has_snapshot, writes.clone()).as_deref(), left);
        }
    }
}

#[test]
fn a_gateway_sends_an_ordinary_locking_read_until_it_knows_of_version_6() {
    let mut cluster = two_ranges(None);
    cluster.upgrade(0);
    cluster.hold("Lasting");
    assert_eq!(read_after_wait(cluster, true, replacement()).as_deref(), Some("1"));
}
