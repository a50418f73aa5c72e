//! The isolation levels and deferred keys, in stories without waits.

use crate::client::run;
use crate::transactions::two_nodes;

#[test]
fn each_level_shows_and_treats_a_concurrent_update_in_its_own_way() {
    for (level, seen, written) in [
        ("read committed", "7", "UPDATE 1"),
        ("repeatable read", "1", "ERROR:  40001"),
        ("serializable", "1", "ERROR:  40001"),
    ] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut b, &format!("begin isolation level {level}; select v from t where k = 1"));
        assert_eq!(run(&mut a, "update t set v = 7 where k = 1"), "UPDATE 1");
        assert_eq!(run(&mut b, "show transaction_isolation"), level);
        assert_eq!(run(&mut b, "select v from t where k = 1"), seen, "{level}");
        assert_eq!(run(&mut b, "update t set v = v + 1 where k = 1"), written, "{level}");
    }
}

#[test]
fn only_the_serializable_level_refuses_write_skew() {
    for (level, written) in [("repeatable read", "UPDATE 1"), ("serializable", "ERROR:  40001")] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut b, &format!("begin isolation level {level}; select sum(v) from t"));
        run(&mut a, "update t set v = 0 where k = 1");
        assert_eq!(run(&mut b, "update t set v = 0 where k = 2"), written, "{level}");
    }
}

#[test]
fn another_node_reads_a_deferred_key_and_checks_it_at_the_commit() {
    let (_, mut a, mut b) = two_nodes();
    run(&mut a, "create table child (k int references t deferrable initially deferred)");
    assert_eq!(run(&mut b, "begin; insert into child values (0)"), "BEGIN\nINSERT 0 1");
    assert_eq!(run(&mut b, "commit"), "ERROR:  23503");
    run(&mut b, "begin; insert into child values (0); insert into t values (0, 0)");
    assert_eq!(run(&mut b, "commit"), "COMMIT");
}
