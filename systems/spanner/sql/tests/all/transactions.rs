//! Sessions of several nodes, and the calls that they make.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use spanner_keys::Refusal;
use spanner_sql::Session;

use crate::client::{TestMap, node, run};

pub fn two_nodes() -> (Arc<TestMap>, Session, Session) {
    let map = Arc::default();
    let (mut a, mut b) = (node(&map), node(&map));
    run(&mut a, "create table t (k int primary key, v int); create table log (v int)");
    run(&mut a, "insert into t select i, i from generate_series(1, 300) i");
    assert_eq!(run(&mut b, "select v from t where k = 1"), "1");
    (map, a, b)
}

#[test]
fn short_statements_make_few_calls() {
    let (map, mut a, _) = two_nodes();
    for (text, calls) in [
        ("select v from t where k = 7", 1),
        ("select v from t order by k desc limit 2", 1),
        ("select v from t where k in (299)", 1),
        ("insert into t values (500, 0)", 1),
        ("begin", 0),
        ("update t set v = v + 1 where k = 7", 1),
        // The first renews the lease on the catalog.
        ("insert into log values (1)", 1),
        ("insert into log values (2)", 0),
        ("commit", 1),
    ] {
        map.calls.store(0, SeqCst);
        assert!(!run(&mut a, text).contains("ERROR"), "{text}");
        assert_eq!(map.calls.load(SeqCst), calls, "{text}");
    }
}

#[test]
fn an_index_of_an_expression_serves_a_statement_with_literals() {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "create index on t ((v + 1))");
    map.calls.store(0, SeqCst);
    assert_eq!(run(&mut a, "select k from t where v + 1 = 8"), "7");
    assert_eq!(map.calls.load(SeqCst), 2);
}

#[test]
fn a_node_notices_the_definitions_of_another() {
    let (_, mut a, mut b) = two_nodes();
    run(&mut a, "create unique index on t (v)");
    assert_eq!(run(&mut b, "insert into t values (400, 1)"), "ERROR:  23505");
    run(&mut a, "alter table t add column w int default 5");
    assert_eq!(run(&mut b, "select * from t where k = 1"), "1|1|5");
    run(&mut b, "begin; insert into log values (1)");
    run(&mut a, "alter table log add check (v > 1)");
    assert_eq!(run(&mut b, "commit"), "ERROR:  40001");
    run(&mut a, "drop table t");
    assert_eq!(run(&mut b, "select * from t limit 0"), "ERROR:  42P01");
}

#[test]
fn a_node_notices_a_view_that_another_has_replaced() {
    let (_, mut a, mut b) = two_nodes();
    for (number, from) in [(1, ""), (2, ""), (3, "from t where k = 1"), (4, "from t where k = 1")] {
        run(&mut a, &format!("create or replace view x as select {number} n {from}"));
        assert_eq!(run(&mut b, "select n from x, t where k = 2"), number.to_string());
    }
}

#[test]
fn a_node_notices_a_foreign_key_that_refers_to_its_table() {
    let (_, mut a, mut b) = two_nodes();
    run(&mut a, "insert into log values (1); alter table log add foreign key (v) references t");
    assert_eq!(run(&mut b, "delete from t where k = 1"), "ERROR:  23503");
}

#[test]
fn only_a_single_statement_that_has_surely_aborted_is_repeated() {
    let (map, mut a, _) = two_nodes();
    let update = "update t set v = v + 1 where k = 1";
    for (refusal, text, end) in [
        (Refusal::Aborted("wounded".into()), update.into(), "UPDATE 1"),
        (Refusal::Aborted("wounded".into()), format!("begin; {update}; commit"), "40001"),
        (Refusal::Unknown("no answer".into()), update.into(), "40003"),
    ] {
        *map.refusal.lock().unwrap() = Some(refusal);
        assert!(run(&mut a, &text).ends_with(end), "{text}");
        assert_eq!(run(&mut a, "select v from t where k = 1"), "2");
    }
}

#[test]
fn a_snapshot_keeps_its_rows_and_definitions() {
    let (_, mut a, mut b) = two_nodes();
    let time = run(&mut a, "show spanner.commit_timestamp");
    run(&mut b, "begin read only; select v from t where k = 1");
    run(&mut a, "update t set v = 0; alter table t drop column v");
    assert_eq!(run(&mut b, "select v from t where k = 2"), "2");
    run(&mut a, &format!("set spanner.read_timestamp = '{time}'"));
    assert_eq!(run(&mut a, "select * from t where k = 3"), "3|3");
    assert_eq!(run(&mut a, "delete from t"), "ERROR:  25006");
}

#[test]
fn a_read_timestamp_ends_with_a_rollback_or_a_reset() {
    let (_, mut a, mut b) = two_nodes();
    let time = run(&mut a, "show spanner.commit_timestamp");
    let set = format!("set spanner.read_timestamp = '{time}'");
    run(&mut b, "update t set v = 0 where k = 1");
    for steps in [
        format!("begin; {set}; rollback"),
        format!("{set}; reset spanner.read_timestamp"),
        format!("{set}; reset all"),
    ] {
        let result = run(&mut a, &format!("{steps}; select v from t where k = 1"));
        assert!(result.ends_with("\n0"), "{steps}: {result}");
    }
    assert!(run(&mut a, &format!("begin; savepoint p; {set}")).ends_with("25001"));
}

#[test]
fn a_staleness_makes_new_transactions_read_the_past() {
    let (map, mut a, mut b) = two_nodes();
    map.step.store(100_000, SeqCst);
    (0..100).for_each(|_| _ = run(&mut b, "select v from t where k = 1"));
    map.step.store(1, SeqCst);
    run(&mut b, "update t set v = 0 where k = 1");
    run(&mut a, "set spanner.read_staleness = '2s'");
    assert_eq!(run(&mut a, "select v from t where k = 1"), "1");
    assert_eq!(run(&mut a, "delete from t"), "ERROR:  25006");
    run(&mut a, "reset spanner.read_staleness");
    assert_eq!(run(&mut a, "select v from t where k = 1"), "0");

    let call = "select set_config('spanner.read_staleness', '2s', true)";
    assert_eq!(run(&mut a, call), "ERROR:  0A000");
    let local = "set local spanner.read_staleness = '2s'";
    run(&mut a, "begin");
    run(&mut a, local);
    assert_eq!(run(&mut a, "select v from t where k = 1"), "1");
    assert_eq!(run(&mut a, local), "ERROR:  25001");
    run(&mut a, "rollback");
    assert_eq!(run(&mut a, "select v from t where k = 1"), "0");
}

#[test]
fn a_transaction_that_returns_to_the_present_may_write_unless_it_chose_not_to() {
    let (_, mut a, mut b) = two_nodes();
    let time = run(&mut a, "show spanner.commit_timestamp");
    let present = "set local spanner.read_staleness = 0";
    let update = "update t set v = v + 1 where k = 1";
    let past = format!("set local spanner.read_timestamp = '{time}'");
    let steps = format!("begin; {past}; reset spanner.read_timestamp; {update}; commit");
    assert!(run(&mut a, &steps).ends_with("COMMIT"));
    run(&mut a, "set spanner.read_staleness = '2s'");
    for _ in 0..2 {
        run(&mut a, "begin");
        run(&mut a, present);
        assert_eq!(run(&mut a, update), "UPDATE 1");
        assert_eq!(run(&mut a, "commit and chain"), "COMMIT");
        assert_eq!(run(&mut a, "show transaction_read_only"), "on");
        run(&mut a, present);
        assert_eq!(run(&mut a, update), "UPDATE 1");
        run(&mut a, "commit");
    }
    assert_eq!(run(&mut b, "select v from t where k = 1"), "6");
    for begin in ["begin read only", "set default_transaction_read_only = on; commit; begin"] {
        assert!(run(&mut a, &format!("{begin}; {present}; {update}")).ends_with("25006"));
        run(&mut a, "rollback");
    }
}

#[test]
fn a_statement_with_few_slow_rows_times_out() {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "set statement_timeout = '10s'");
    map.step.store(1_000_000, SeqCst);
    for tail in ["count(md5(g::text))", "count(*) filter (where md5(g::text) = '')"] {
        let text = format!("select {tail} from generate_series(1, 200) g");
        assert_eq!(run(&mut a, &text), "ERROR:  57014");
    }
}

#[test]
fn a_statement_inside_another_does_not_restart_its_timeout() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "prepare p (bool) as select $1, pg_sleep(0.7), pg_sleep(0.1)");
    run(&mut a, "set statement_timeout = 1000");
    assert_eq!(run(&mut a, "execute p (true)"), "t||");
    assert_eq!(run(&mut a, "execute p (pg_sleep(0.7) is null)"), "ERROR:  57014");
}

#[test]
fn a_transaction_that_has_lost_its_locks_does_not_deny_a_new_table() {
    let (map, mut a, mut b) = two_nodes();
    run(&mut b, "create table fresh ()");
    run(&mut a, "begin; savepoint s; table log for share; set local statement_timeout = 1");
    map.step.store(10_000, SeqCst);
    assert_eq!(run(&mut a, "select * from t for share"), "ERROR:  57014");
    assert_eq!(run(&mut a, "rollback to s; table fresh"), "ROLLBACK\nERROR:  40001");
}

#[test]
fn a_cursor_skips_no_rows_after_a_definition_has_failed_to_complete_it() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (k int primary key)");
    run(&mut session, "begin; insert into t values (0)");
    run(&mut session, "declare c cursor for select generate_series(1, 100000) from t");
    assert_eq!(run(&mut session, "fetch 1 from c"), "1");
    run(&mut session, "savepoint s");
    assert_eq!(run(&mut session, "insert into t values (1)"), "INSERT 0 1");
    // The remaining rows of the cursor do not fit into the memory of a statement.
    assert_eq!(run(&mut session, "drop table t"), "ERROR:  53200");
    run(&mut session, "rollback to s");
    assert_eq!(run(&mut session, "fetch 1 from c"), "ERROR:  34000");
}

#[test]
fn a_definition_that_has_lost_a_cursor_in_a_conflict_is_not_retried() {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "begin isolation level read committed; declare c cursor for table t");
    *map.scan_refusal.lock().unwrap() = Some(Refusal::Aborted("its leader is gone".into()));
    assert_eq!(run(&mut a, "alter table t add w int"), "ERROR:  40001");
}

#[test]
fn a_definition_that_has_read_the_rows_of_a_cursor_is_not_retried_without_their_locks() {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "begin isolation level serializable; declare c cursor for table t");
    *map.aborts_after_scan.lock().unwrap() = Some(false);
    let answer = run(&mut a, "alter table t add w int");
    assert_eq!(*map.aborts_after_scan.lock().unwrap(), None);
    assert_eq!(answer, "ERROR:  40001");
}

#[test]
fn a_rollback_to_a_savepoint_gives_back_the_catalog() {
    for level in ["read committed", "repeatable read", "serializable"] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut b, &format!("begin isolation level {level}; insert into log values (1)"));
        run(&mut b, "savepoint s; create table u (a int); rollback to s");
        run(&mut a, "create table u (b int); insert into u values (7)");
        assert_eq!(run(&mut b, "select b from u; commit"), "7\nCOMMIT", "{level}");
    }
}

#[test]
fn no_value_of_a_sequence_commits_after_a_restart_that_a_rollback_has_let_in() {
    for before in ["select from t where k = 1 for update", "create table u (a int)"] {
        for (other, answer) in
            [("select 1", "COMMIT"), ("alter sequence n restart", "ERROR:  40001")]
        {
            let (map, mut a, mut b) = two_nodes();
            run(&mut a, "create sequence n");
            run(&mut b, "begin isolation level read committed; insert into log values (1)");
            run(&mut b, &format!("savepoint s; {before}; select nextval('n')"));
            // It runs while the rollback takes the guard of the sequence again.
            *map.during_try.lock().unwrap() = Some(Box::new(move || _ = run(&mut a, other)));
            assert_eq!(run(&mut b, "rollback to s"), "ROLLBACK");
            assert!(map.during_try.lock().unwrap().is_none());
            assert_eq!(run(&mut b, "commit"), answer, "{before}; {other}");
        }
    }
}
