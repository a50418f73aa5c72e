//! An update of one row at READ COMMITTED, which may lock the row in its first read.

use std::sync::atomic::Ordering::SeqCst;

use crate::client::run;
use crate::transactions::two_nodes;

#[test]
fn a_plain_update_by_the_primary_key_needs_no_snapshot() {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "set default_transaction_isolation = 'read committed'");
    run(&mut a, "update t set v = 0 where k = 9");
    for (text, calls) in [
        ("update t set v = v + 1 where k = 1", 2),
        ("update t set v = v + 1 where k = 1 and v > 0", 3),
    ] {
        let before = map.calls.load(SeqCst);
        run(&mut a, text);
        assert_eq!(map.calls.load(SeqCst) - before, calls, "{text}");
    }
    assert_eq!(run(&mut a, "update t set v = v + 1 where k = 1 returning v"), "4\nUPDATE 1");
    assert_eq!(run(&mut a, "update t set v = v + 1 where k = 0"), "UPDATE 0");
}

#[test]
fn an_update_that_reads_further_rows_takes_its_snapshot_before_it_waits() {
    for text in [
        "update t set v = (select v from t where k = 2) where k = 1 returning v",
        "update t set v = second() where k = 1 returning v",
        "with u as (update t set v = 5 where k = 1 returning k) select v from t where k = \
         (select k + 1 from u)",
        "with u as (update t set v = 5 where k = 1 returning k) select v from u, t where t.k = \
         u.k + 1",
    ] {
        let (map, mut a, mut b) = two_nodes();
        let body = "select v from t where k = 2";
        run(&mut b, &format!("create function second() returns int stable return ({body})"));
        run(&mut b, "begin isolation level read committed");
        *map.during_wait.lock().unwrap() = Some(Box::new(move || {
            assert_eq!(run(&mut a, "update t set v = 7 where k = 2"), "UPDATE 1");
        }));
        assert_eq!(run(&mut b, text).lines().next(), Some("2"), "{text}");
        assert!(map.during_wait.lock().unwrap().is_none(), "{text}");
    }
}
