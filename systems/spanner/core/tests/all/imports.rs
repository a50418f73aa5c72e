//! Stories of patient transactions that lock more keys than a leader lists.

use spanner::Settings;
use spanner_keys::{PATIENT, Read, Request, Response, Transaction};

use crate::cluster::{Cluster, KNOWN, bytes, commit, exclusive, get, put, value};

const KEYS: usize = 100;

fn cluster(hashed_locks: usize) -> Cluster {
    let settings = Settings { lock_bytes: 200, hashed_locks, ..Settings::default() };
    let mut cluster = Cluster::with(3, settings, None, 1);
    cluster.lead("", 0);
    cluster.split("k050", 1);
    cluster
}

fn patient(cluster: &mut Cluster) -> Transaction {
    let transaction = cluster.begin();
    Transaction { number: transaction.number | PATIENT, ..transaction }
}

fn keys(suffix: &str) -> impl Iterator<Item = String> {
    (0..KEYS).map(move |number| format!("k{number:03}{suffix}"))
}

fn lock_all(cluster: &mut Cluster, transaction: Transaction, suffix: &str) {
    let reads = keys(suffix).map(|key| Read::Get(bytes(&key))).collect();
    let read = Request::Read { view: exclusive(transaction), known: KNOWN, reads };
    cluster.call(2, read).unwrap();
}

fn import(transaction: Transaction, suffix: &str) -> Request {
    commit(transaction, keys(suffix).map(|key| put(&key, suffix)).collect())
}

/// Returns whether another transaction gets the lock of a key within a second.
fn is_free(cluster: &mut Cluster, key: &str) -> bool {
    let other = patient(cluster);
    let mut ticket = cluster.submit(0, get(exclusive(other), key));
    cluster.run_for(1000);
    let is_free = cluster.poll(&mut ticket).is_some();
    assert_eq!(cluster.call(0, Request::Abort(other.number)), Ok(Response::Done));
    is_free
}

#[test]
fn an_import_excludes_its_own_keys_and_none_between_them() {
    let mut cluster = cluster(1000);
    let importer = patient(&mut cluster);
    lock_all(&mut cluster, importer, "a");
    assert!(is_free(&mut cluster, "k070b"));
    assert!(!is_free(&mut cluster, "k070a"));

    let waiter = patient(&mut cluster);
    let waiting = cluster.submit(0, get(exclusive(waiter), "k030a"));
    cluster.call(2, import(importer, "a")).unwrap();
    assert_eq!(value(cluster.finish(waiting)).as_deref(), Some("a"));
}

#[test]
fn two_imports_with_interleaved_keys_both_commit() {
    let mut cluster = cluster(1000);
    let first = patient(&mut cluster);
    let second = patient(&mut cluster);
    lock_all(&mut cluster, first, "a");
    lock_all(&mut cluster, second, "b");
    let commits = [import(first, "a"), import(second, "b")].map(|it| cluster.submit(2, it));
    for ticket in commits {
        cluster.finish(ticket).unwrap();
    }
}

#[test]
fn hashed_locks_outlast_a_split_and_a_new_leader() {
    let mut cluster = cluster(1000);
    let importer = patient(&mut cluster);
    lock_all(&mut cluster, importer, "a");
    cluster.split("k080", 2);
    cluster.lead("", 1);
    for key in ["k030a", "k070a", "k090a"] {
        assert!(!is_free(&mut cluster, key), "{key}");
    }
    cluster.call(2, import(importer, "a")).unwrap();
}

#[test]
fn a_node_without_room_for_hashes_locks_spans() {
    let mut cluster = cluster(10);
    let importer = patient(&mut cluster);
    lock_all(&mut cluster, importer, "a");
    cluster.run_for(100);
    lock_all(&mut cluster, importer, "c");
    assert!(!is_free(&mut cluster, "k070b"));
}

#[test]
fn a_return_to_a_savepoint_releases_the_hashed_locks_after_it() {
    let mut cluster = cluster(1000);
    let importer = patient(&mut cluster);
    cluster.get(2, exclusive(importer), "k099");
    let Ok(Response::Mark(mark)) = cluster.call(2, Request::Mark) else { panic!() };
    lock_all(&mut cluster, importer, "a");
    assert_eq!(cluster.call(2, Request::Unlock(importer, mark)), Ok(Response::Done));
    assert!(is_free(&mut cluster, "k070a"));
    assert!(!is_free(&mut cluster, "k099"));
}
