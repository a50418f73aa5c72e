//! The isolation levels and deferred keys, in stories without waits.

use std::collections::BTreeSet;
use std::future::ready;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use spanner_keys::{Lock, Page, Read, Refusal, Request, Response, Span, Timestamp, View};
use spanner_sql::{CATALOG_END, Database, Limits, Map, Session, Task};

use crate::client::{TestMap, connect, run, wait, yield_once};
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
fn a_serializable_transaction_accepts_a_weaker_level_after_a_query() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "begin; select * from t");
    assert_eq!(run(&mut a, "set transaction isolation level read committed"), "SET");
    assert_eq!(run(&mut a, "show transaction_isolation"), "serializable");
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

#[test]
fn a_serializable_child_finds_no_parent_once_it_has_lost_its_locks() {
    let (map, mut a, _) = on_two_nodes(Arc::new(RowLocks::default()));
    run(&mut a, "create table child (k int references t)");
    run(&mut a, "begin; select from t where k = 2 for update");
    map.has_lost_locks.store(true, SeqCst);
    assert_eq!(run(&mut a, "insert into child values (1)"), "ERROR:  40001");
}

#[test]
fn a_serializable_child_locks_its_parent_only_if_the_key_lock_would_not_do() {
    let (map, mut a, _) = on_two_nodes(Arc::new(RowLocks::default()));
    run(&mut a, "create table child (k int references t)");
    let mut shared_by = |text: &str| {
        map.shared.lock().unwrap().clear();
        let output = run(&mut a, text);
        run(&mut a, "rollback");
        (output, map.shared.lock().unwrap().clone())
    };
    for (before, parent, locks_row) in [
        ("begin;", 1, false),
        ("begin;", 9, true),
        ("begin; savepoint s;", 1, true),
        ("begin; select count(*) from pg_am;", 1, true),
        ("", 1, true),
    ] {
        let (_, row) = shared_by(&format!("begin; select from t where k = {parent} for share"));
        let (output, locks) = shared_by(&format!("{before} insert into child values ({parent})"));
        assert_eq!(output.ends_with("ERROR:  23503"), parent == 9, "{before} {output}");
        assert!(!row.is_empty() && !locks.is_empty());
        assert_eq!(row.is_subset(&locks), locks_row, "{before} {parent}");
    }
}

#[test]
fn a_statement_follows_a_row_to_its_new_key_or_fails() {
    let update = "update t set v = v + 10 where v = 1 returning k";
    // A statement that has taken an advisory lock cannot begin again.
    let once = "select k from t where v = 1 and pg_try_advisory_xact_lock(1) for update";
    for (rival, statement, result) in [
        ("update t set k = 7 where k = 1", update, "7\nUPDATE 1"),
        ("update t set k = 3 - k", update, "2\nUPDATE 1"),
        ("update t set k = 7 where k = 1", once, "ERROR:  40001"),
        ("delete from t where k = 1", once, ""),
    ] {
        let (map, mut a, mut b) = on_two_nodes(Arc::new(RowLocks::default()));
        run(&mut b, "set default_transaction_isolation = 'read committed'");
        *map.before_row_lock.lock().unwrap() = Some(Box::new(move || _ = run(&mut a, rival)));
        assert_eq!(run(&mut b, statement), result, "{rival}");
    }
}

#[test]
fn skip_locked_passes_many_rows_in_a_few_calls() {
    let (map, mut a, mut b) = on_two_nodes(Arc::new(RowLocks::default()));
    run(&mut a, "insert into t select i, i from generate_series(3, 500) i");
    run(&mut a, "begin isolation level read committed; select from t where k < 400 for update");
    let calls = map.inner.calls.load(SeqCst);
    assert_eq!(run(&mut b, "select k from t order by k limit 1 for update skip locked"), "400");
    assert!(map.inner.calls.load(SeqCst) - calls < 30);
}

#[test]
fn a_serializable_writer_fails_if_skip_locked_has_missed_a_new_row() {
    let (insert, failure) = ("insert into t values (8, 7)", "ERROR:  40001");
    let rival = "insert into t values (9, 7)";
    for index in ["", "create index on t (v)"] {
        for (rest, rival, write, outcome) in [
            ("v = 7", rival, insert, failure),
            ("k = 9", rival, insert, failure),
            ("v > 1", rival, insert, failure),
            ("v > 1 order by k desc limit 5", rival, insert, failure),
            ("abs(v) = 7", "update t set v = 7 where k = 1", insert, failure),
            ("v > 1 order by k limit 1", "insert into t values (0, 7)", insert, failure),
            ("v > 1 order by k desc limit 1", rival, insert, failure),
            ("v > 0 order by v limit 1", "insert into t values (0, 1)", insert, failure),
            ("v > 1 order by -v limit 1", rival, insert, failure),
            ("abs(v) > 1 order by k limit 1", "update t set v = 7 where k = 1", insert, failure),
            ("v = 7", rival, "select k from t where k = 9", failure),
            ("v = 7", "insert into t values (9, 9)", insert, "COMMIT"),
            ("v > 1", rival, "delete from t where k = 2", failure),
            ("v > 1 order by -v limit 1", rival, "insert into done values (2)", failure),
            // The worker of a queue does not conflict with a producer at its end.
            ("v > 1 limit 1", rival, insert, "COMMIT"),
            ("k > 1 order by k limit 1", rival, "delete from t where k = 2", "COMMIT"),
        ] {
            let (_, mut a, mut b) = on_two_nodes(Arc::new(RowLocks::default()));
            run(&mut b, &format!("{index}; create table done (k int primary key); table t"));
            run(&mut b, &format!("begin; select from t where {rest} for update skip locked"));
            assert!(run(&mut a, rival).ends_with(" 1"));
            assert!(!run(&mut b, write).starts_with("ERROR"));
            assert_eq!(run(&mut b, "commit"), outcome, "{index}; {rest}; {rival}");
        }
    }
}

#[test]
fn serializable_workers_that_miss_each_others_rows_do_not_both_commit() {
    for begin in ["begin", "begin isolation level serializable", "begin; commit and chain"] {
        let (_, mut a, mut b) = on_two_nodes(Arc::new(RowLocks::default()));
        for (worker, v) in [(&mut a, 1), (&mut b, 2)] {
            run(worker, "table t");
            run(worker, begin);
            let jobs = format!("select k from t where v = {v} for update skip locked");
            assert_eq!(run(worker, &jobs), v.to_string());
        }
        // In either serial order, the second worker would find both rows.
        assert_eq!(run(&mut a, "update t set v = 2 where k = 1"), "UPDATE 1");
        assert_eq!(run(&mut b, "update t set v = 1 where k = 2"), "UPDATE 1");
        assert_eq!(run(&mut a, "commit"), "COMMIT");
        assert_eq!(run(&mut b, "commit"), "ERROR:  40001", "{begin}");
    }
}

#[test]
fn a_worker_that_has_missed_a_row_locks_every_scan_of_its_retry_at_once() {
    let (map, mut a, mut b) = on_two_nodes(Arc::new(RowLocks::default()));
    run(&mut a, "create table u (k int primary key); insert into u values (5)");
    run(&mut b, "table u");
    let mut calls = Vec::new();
    for (row, outcome) in [(4, "ERROR:  40001"), (9, "COMMIT")] {
        run(&mut b, "begin isolation level serializable");
        run(&mut b, "select from t order by k limit 1 for update skip locked");
        let before = map.inner.calls.load(SeqCst);
        run(&mut b, "select from u order by k limit 1 for update skip locked");
        calls.push(map.inner.calls.load(SeqCst) - before);
        run(&mut a, &format!("insert into u values ({row})"));
        run(&mut b, "update t set v = 0 where k = 1");
        assert_eq!(run(&mut b, "commit"), outcome);
    }
    assert!(calls[1] > calls[0], "{calls:?}");
}

#[test]
fn skip_locked_does_not_depend_on_the_rows_that_it_has_read_ahead() {
    for (order, first, second, new) in
        [("k", 1, 2, 10), ("k desc", 9, 8, 0), ("v", 1, 2, 10), ("v desc", 9, 8, 0)]
    {
        let (_, mut a, mut b) = on_two_nodes(Arc::new(RowLocks::default()));
        run(&mut b, "create index on t (v)");
        run(&mut b, "insert into t select i, i from generate_series(3, 9) i");
        run(&mut a, "table t");
        run(&mut a, "begin isolation level read committed");
        run(&mut a, &format!("select from t where k = {first} for update"));
        run(&mut b, "begin");
        let next = format!("select k from t order by {order} limit 1");
        assert_eq!(run(&mut b, &format!("{next} for update skip locked")), second.to_string());
        run(&mut a, "delete from t where k = 5");
        run(&mut a, &format!("insert into t values ({new}, {new})"));
        assert_eq!(run(&mut a, "commit"), "COMMIT");
        assert_eq!(run(&mut b, "insert into t values (50, 50)"), "INSERT 0 1");
        assert_eq!(run(&mut b, "commit"), "COMMIT", "{order}");
    }
}

#[test]
fn no_query_shows_writes_whose_locks_are_lost_on_top_of_a_later_commit() {
    for (level, answer) in [("read committed", "ERROR:  40001"), ("repeatable read", "3")] {
        for query in ["select sum(v) from t", "select sum(v) from t where k in (1, 2, 3)"] {
            let (map, mut a, mut b) = on_two_nodes(Arc::new(RowLocks::default()));
            // A transaction that must first read the catalog leaves its snapshot.
            run(&mut b, query);
            run(&mut b, &format!("begin isolation level {level}; update t set v = 3 - v"));
            assert_eq!(run(&mut b, query), "3");
            run(&mut a, "update t set k = 3 where k = 1");
            map.has_lost_locks.store(true, SeqCst);
            assert_eq!(run(&mut b, query), answer, "{level}: {query}");
        }
    }
}

#[test]
fn a_recursion_refuses_a_row_lock() {
    let (_, mut a, _) = two_nodes();
    let rows = "select 1 union all select n + 1 from r where n < 3 for update";
    assert_eq!(run(&mut a, &format!("with recursive r (n) as ({rows}) table r")), "ERROR:  0A000");
}

#[test]
fn no_write_commits_after_the_loss_of_an_advisory_lock() {
    for (lock, error) in [("xact_lock", "ERROR:  40001"), ("lock", "ERROR:  57P01")] {
        let (map, mut a, mut b) = on_two_nodes(Arc::new(RowLocks::default()));
        run(&mut b, &format!("begin; select pg_advisory_{lock}(1); update t set v = 0"));
        map.has_lost_locks.store(true, SeqCst);
        assert_eq!(run(&mut b, "commit"), error);
        assert_eq!(run(&mut a, "select sum(v) from t"), "3");
    }
}

#[test]
fn a_serializable_transaction_checks_the_reads_whose_locks_a_rollback_has_released() {
    for (changed, next, answer) in [
        (3, "commit", "COMMIT"),
        (2, "commit", "ERROR:  40001"),
        (2, "select v from t where k = 3", "ERROR:  40001"),
    ] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut b, "begin; update t set v = 0 where k = 1; savepoint s");
        assert_eq!(run(&mut b, "select v from t where k = 2 for update"), "2");
        run(&mut b, "savepoint inner; update t set v = 0 where k = 4; rollback to inner");
        run(&mut b, "rollback to s");
        run(&mut a, &format!("update t set v = 7 where k = {changed}"));
        assert_eq!(run(&mut b, next), answer, "{changed} {next}");
    }
}

#[test]
fn a_rollback_releases_more_reads_than_it_can_keep_the_results_of() {
    for (change, answer) in [("v = v + 1 where k = 1", "ERROR:  40001"), ("v = v", "COMMIT")] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut a, "insert into t select k, k from generate_series(1000, 1400) k");
        run(&mut b, "begin; insert into log values (1); savepoint s");
        run(&mut b, "select from t for update; rollback to s");
        run(&mut a, &format!("update t set {change}"));
        assert_eq!(run(&mut b, "commit"), answer, "{change}");
    }
}

#[test]
fn a_released_aggregate_does_not_depend_on_the_ends_of_its_pages() {
    let (_, mut a, mut b) = two_nodes();
    run(&mut a, "delete from t where k = 1; insert into t select 2 * k + 300, v from t");
    run(&mut b, "begin; insert into log values (1); savepoint s");
    run(&mut b, "select from t where k = 2 for update");
    assert_eq!(run(&mut b, "select count(*) from t where v % 10 = 9"), "60");
    run(&mut b, "rollback to s");
    run(&mut a, "insert into t select 2 * i + 1, 0 from generate_series(200, 400) i");
    assert_eq!(run(&mut b, "commit"), "COMMIT");
}

#[test]
fn a_serializable_transaction_gives_back_a_table_at_a_rollback() {
    let (_, mut a, mut b) = two_nodes();
    run(&mut b, "begin; insert into log values (1); savepoint s; lock t; rollback to s");
    run(&mut a, "update t set v = 7 where k = 1");
    assert_eq!(run(&mut b, "commit"), "COMMIT");
}

#[test]
fn a_cursor_checks_the_rows_that_it_has_locked_ahead_of_a_rollback() {
    for (changed, answer) in [(3, "2"), (2, "ERROR:  40001")] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut b, "begin isolation level read committed");
        let rows = "select k from t where k < 3 for update";
        run(&mut b, &format!("declare c cursor for select k from ({rows}) s order by -k desc"));
        assert_eq!(run(&mut b, "savepoint s; fetch c; rollback to s"), "SAVEPOINT\n1\nROLLBACK");
        run(&mut a, &format!("update t set v = 7 where k = {changed}"));
        assert_eq!(run(&mut b, "fetch c"), answer);
    }
}

#[test]
fn the_lock_timeout_of_a_routine_ends_only_its_own_waits() {
    let (map, mut a, _) = on_two_nodes(Arc::new(RowLocks::default()));
    let body = "return (select v from t where k = 1 for update)";
    run(&mut a, &format!("create function impatient() returns int set lock_timeout = 50 {body}"));
    run(&mut a, &format!("create function patient() returns int {body}"));
    run(&mut a, "create function idle() returns int set lock_timeout = 50 return 0");
    run(&mut a, "create function endless() returns int set lock_timeout = 0 return patient()");
    map.is_contended.store(true, SeqCst);
    assert_eq!(run(&mut a, "select impatient()"), "ERROR:  55P03");
    assert_eq!(run(&mut a, "select idle(), patient()"), "0|1");
    run(&mut a, "set lock_timeout = 50");
    assert_eq!(run(&mut a, "select endless()"), "1");
    assert_eq!(run(&mut a, "select endless(), patient()"), "ERROR:  55P03");
}

/// Returns a map, and two sessions on different nodes that share a table with two rows.
fn on_two_nodes(map: Arc<RowLocks>) -> (Arc<RowLocks>, Session, Session) {
    let databases = [(); 2].map(|()| Database::new(map.clone(), Limits::default()));
    // The map knows a transaction only by its number.
    for _ in 0..1000 {
        databases[1].begin();
    }
    let [mut a, b] = databases.each_ref().map(connect);
    run(&mut a, "create table t (k int primary key, v int); insert into t values (1, 1), (2, 2)");
    (map, a, b)
}

/// A map on which patient transactions keep the rows that they lock, so that others skip them.
#[derive(Default)]
struct RowLocks {
    inner: TestMap,
    locked: Mutex<BTreeSet<Span>>,
    /// The keys that any transaction has asked to share.
    shared: Mutex<BTreeSet<Span>>,
    before_row_lock: Mutex<Option<Box<dyn FnOnce() + Send>>>,
    /// Whether it confirms no lock.
    has_lost_locks: AtomicBool,
    /// Whether each exclusive lock is granted only after the time of any `lock_timeout`.
    is_contended: AtomicBool,
    is_withdrawn: AtomicBool,
}

impl Map for RowLocks {
    fn call(&self, request: Request) -> Task<'_, Result<Response, Refusal>> {
        if let Request::Read { view: View::Locked(_, Lock::Shared), reads, .. } = &request {
            self.shared.lock().unwrap().extend(reads.iter().map(Read::span));
        }
        let mut skipped = Vec::new();
        match &request {
            Request::Withdraw(_) => self.is_withdrawn.store(true, SeqCst),
            Request::Read {
                view: View::Locked(_, Lock::Exclusive) | View::Present(..) | View::Lasting(..),
                ..
            } if self.is_contended.load(SeqCst) => {
                return Box::pin(async move {
                    yield_once().await;
                    if self.is_withdrawn.swap(false, SeqCst) {
                        return Err(Refusal::Busy);
                    }
                    self.inner.call(request).await
                });
            }
            Request::Read { view: View::Locked(..), reads, .. }
                if reads.is_empty() && self.has_lost_locks.load(SeqCst) =>
            {
                return Box::pin(ready(Err(Refusal::Aborted("its leader is gone".into()))));
            }
            // The keys of advisory locks follow the catalog, before those of all tables.
            Request::Read {
                view: View::Locked(owner, _) | View::Present(owner, _) | View::Lasting(owner, ..),
                reads,
                ..
            } if owner.is_patient()
                && reads.iter().any(|read| !read.span().start.starts_with(CATALOG_END)) =>
            {
                let action = self.before_row_lock.lock().unwrap().take();
                action.into_iter().for_each(|action| action());
                self.locked.lock().unwrap().extend(reads.iter().map(Read::span));
            }
            Request::Read { view: View::Tried(..) | View::Peeked(..), reads, .. } => {
                let locked = self.locked.lock().unwrap();
                let taken = reads.iter().enumerate().filter(|it| locked.contains(&it.1.span()));
                skipped.extend(taken.map(|(place, read)| (place, Page::skipped(read))));
            }
            _ => {}
        }
        let mut outcome = wait(self.inner.call(request));
        if let Ok(Response::Read { pages, .. }) = &mut outcome {
            skipped.into_iter().for_each(|(place, page)| pages[place] = page);
        }
        Box::pin(ready(outcome))
    }

    fn abort(&self, number: u64) {
        self.inner.abort(number);
    }

    fn now(&self) -> Timestamp {
        self.inner.now()
    }

    fn random(&self) -> u64 {
        self.inner.random()
    }

    fn sleep(&self, time: Duration) -> Task<'_, ()> {
        self.inner.sleep(time)
    }
}

#[test]
fn a_lateral_subquery_sees_the_version_of_a_row_that_is_locked() {
    for (query, rows) in [
        ("select v, w from t, lateral (select v w) z where k = 1 for update of t", "7|7"),
        ("select w from t, lateral (select v w) z where k = 1 for update of t", "7"),
        ("select k from t, lateral (select v w) z where k = 1 and w = 1 for update of t", ""),
        ("select v, w from t, lateral (select k w) z where k = 1 for update of t", "7|1"),
        ("select w from t, lateral (select v w order by 1) z where k = 1 for update of t", "1"),
    ] {
        let (map, mut a, mut b) = two_nodes();
        run(&mut b, "begin isolation level read committed");
        *map.during_wait.lock().unwrap() = Some(Box::new(move || {
            assert_eq!(run(&mut a, "update t set v = 7 where k = 1"), "UPDATE 1");
        }));
        assert_eq!(run(&mut b, query), rows, "{query}");
        assert!(map.during_wait.lock().unwrap().is_none(), "{query}");
    }
}

#[test]
fn a_statement_does_not_begin_again_for_its_own_change_under_a_lateral_subquery() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "create table u (k int primary key, v int); insert into u values (1, 0), (2, 0)");
    run(&mut a, "create function bump() returns void language sql as 'update u set v = v + 1'");
    run(&mut a, "begin isolation level read committed");
    let query = "select k, bump() from u, lateral (select v w) z order by k for update of u";
    assert_eq!(run(&mut a, query), "1|NULL");
}

#[test]
fn a_query_skips_the_rows_that_its_function_has_changed() {
    for level in ["read committed", "serializable"] {
        let (_, mut a, _) = two_nodes();
        let body = "update t set v = 0 where k = 2 returning true";
        run(&mut a, &format!("create function spoil() returns bool language sql as '{body}'"));
        run(&mut a, &format!("begin isolation level {level}; update t set v = 9 where k = 3"));
        let query = "select k, v from t where k < 4 and spoil() order by k for update";
        assert_eq!(run(&mut a, query), "1|1\n3|9", "{level}");
    }
}

#[test]
fn a_locking_query_of_with_does_not_see_a_change_beside_it() {
    for level in ["read committed", "serializable"] {
        let (_, mut a, _) = two_nodes();
        let function =
            "function pass() returns trigger language plpgsql as 'begin return new; end'";
        run(&mut a, &format!("create {function}"));
        run(&mut a, "create trigger g before update on t for each row execute function pass()");
        run(&mut a, &format!("begin isolation level {level}"));
        let query = "with l as (select * from t where k = 1 for update),
            u as (update t set v = 9 where k = 1 returning *) select l.v, u.v from l, u";
        assert_eq!(run(&mut a, query), "1|9", "{level}");
    }
}

#[test]
fn nested_lateral_subqueries_do_not_multiply_a_condition() {
    let (_, mut a, _) = two_nodes();
    let mut query = String::from("select 1 from t where t.k = a6.k");
    for level in (1..=6).rev() {
        let sum = vec![format!("a{}.k", level - 1); 40].join(" + ");
        query =
            format!("select 1 from (select {sum} k from t) a{level}, lateral ({query}) z{level}");
    }
    let query = format!("select 1 from (select k from t where k < 0) a0, lateral ({query}) z");
    assert_eq!(run(&mut a, &format!("{query} for update")), run(&mut a, &query));
}

#[test]
fn a_lock_through_a_view_or_a_subquery_takes_only_the_returned_rows() {
    for source in [
        "(select * from t) z",
        "due z",
        "(select w - 1 k from (select k + 1 w from due) y) z",
        "(select k from due) z join (values (1), (2), (3)) n (i) on i = k",
        "(values (1), (2), (3)) n (i), lateral (select k from t where k = i) z",
    ] {
        let (_, mut a, mut b) = on_two_nodes(Arc::new(RowLocks::default()));
        run(&mut a, "create view due as select v, k from t where v > 0");
        let next = format!("select k from {source} order by k limit 1 for update of z");
        run(&mut a, "begin isolation level read committed");
        assert_eq!(run(&mut a, &next), "1", "{source}");
        assert_eq!(run(&mut b, &format!("{next} skip locked")), "2", "{source}");
    }
}

#[test]
fn a_changed_row_of_a_view_passes_the_conditions_inside_and_outside_again() {
    for (inner, outer, rows) in
        [("true", "true", "14"), ("v < 5", "true", ""), ("true", "w < 5", "")]
    {
        let (map, mut a, mut b) = two_nodes();
        run(&mut b, "begin isolation level read committed");
        *map.during_wait.lock().unwrap() = Some(Box::new(move || {
            assert_eq!(run(&mut a, "update t set v = 7 where k = 1"), "UPDATE 1");
        }));
        let view = format!("select k, v * 2 w from t where {inner}");
        let query = format!("select w from ({view}) z where k = 1 and {outer} for update");
        assert_eq!(run(&mut b, &query), rows, "{query}");
    }
}
