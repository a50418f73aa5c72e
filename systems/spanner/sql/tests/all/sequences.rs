//! No value of a sequence is used twice.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use spanner_keys::Refusal;
use spanner_sql::{Database, Limits};

use crate::client::{TestMap, connect, run};
use crate::transactions::two_nodes;

const INSERT: &str = "insert into n default values returning id";

#[test]
fn a_value_from_before_a_restart_does_not_commit_after_it() {
    for (table, restart) in [
        ("create table n (id serial)", "truncate n restart identity"),
        ("create table n (id serial)", "alter sequence n_id_seq restart"),
        (
            "create sequence s; create table n (id int default nextval('s'))",
            "alter sequence s restart",
        ),
    ] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut a, table);
        run(&mut b, &format!("begin; {INSERT}"));
        run(&mut a, &format!("{restart}; {INSERT}"));
        assert_eq!(run(&mut b, "commit"), "ERROR:  40001", "{restart}");
        assert_eq!(run(&mut b, INSERT), "2\nINSERT 0 1");
    }
}

#[test]
fn a_value_from_before_a_restart_does_not_commit_after_it_in_another_table() {
    for use_of_owner in [
        "explain select * from n; insert into other values (nextval('n_id_seq'))",
        "savepoint p; insert into n default values; rollback to p; \
         insert into other select lastval()",
    ] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut a, "create table n (id serial); create table other (id int)");
        assert!(run(&mut b, &format!("begin; {use_of_owner}")).ends_with("INSERT 0 1"));
        run(&mut a, "alter sequence n_id_seq restart");
        assert_eq!(run(&mut b, "commit"), "ERROR:  40001", "{use_of_owner}");
    }
}

#[test]
fn a_restart_ends_the_caches_of_other_nodes_and_wastes_no_value() {
    for cache in [1, 10] {
        let (_, mut a, mut b) = two_nodes();
        run(
            &mut a,
            &format!("create table n (id int generated always as identity (cache {cache}))"),
        );
        run(&mut b, INSERT);
        run(&mut a, "truncate n restart identity");
        assert_eq!(run(&mut b, INSERT), "1\nINSERT 0 1");
        assert_eq!(run(&mut b, INSERT), "2\nINSERT 0 1");
        assert_eq!(run(&mut a, "select nextval('n_id_seq')"), (cache.max(2) + 1).to_string());
    }
}

/// Otherwise a step could wait for a restart of the same age, which waits for the step's caller.
#[test]
fn a_step_shares_its_age_only_with_its_caller() {
    let map = Arc::<TestMap>::default();
    let database = Database::new(map.clone(), Limits::default());
    let mut sessions = [connect(&database), connect(&database)];
    run(&mut sessions[0], "create table n (id serial)");
    map.ages.lock().unwrap().clear();
    // The clock stands still between these two.
    for session in &mut sessions {
        run(session, "begin");
    }
    for session in &mut sessions {
        run(session, &format!("{INSERT}; commit"));
    }
    let ages = map.ages.lock().unwrap();
    let [first_step, first, second_step, second] = ages[..] else { panic!("{ages:?}") };
    assert_eq!((first_step, second_step), (first, second));
    assert!(first < second, "{ages:?}");
}

#[test]
fn a_savepoint_takes_back_a_restart_but_no_value() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "begin; create sequence s; savepoint p; select nextval('s'); rollback to p");
    assert_eq!(run(&mut a, "select nextval('s')"), "2");
    run(&mut a, "alter sequence s restart with 50; select nextval('s'); rollback to p; commit");
    assert_eq!(run(&mut a, "select nextval('s')"), "3");
}

#[test]
fn a_savepoint_takes_back_a_drop_but_no_value() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "begin; create sequence s; savepoint p; select nextval('s'); drop sequence s");
    run(&mut a, "rollback to p; commit");
    assert_eq!(run(&mut a, "select nextval('s')"), "2");
}

#[test]
fn a_failed_statement_takes_back_no_value_of_a_new_sequence() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "begin; create table n (id serial unique); insert into n values (1); savepoint p");
    assert_eq!(run(&mut a, INSERT), "ERROR:  23505");
    run(&mut a, "rollback to p");
    assert_eq!(run(&mut a, INSERT), "2\nINSERT 0 1");
}

#[test]
fn a_change_of_the_schema_that_has_lost_its_lock_sees_no_later_sequence() {
    for rival in ["drop table n", "truncate n restart identity"] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut a, &format!("create table n (id serial); {INSERT}"));
        // After a read of a system table, a definition locks the whole catalog.
        run(&mut b, "begin; select count(*) from pg_class; create table own ()");
        run(&mut a, rival);
        assert_eq!(run(&mut b, INSERT), "ERROR:  40001", "{rival}");
    }
}

#[test]
fn a_transaction_with_a_definition_sees_a_later_restart_or_drop() {
    for (rival, expected) in
        [("drop table n", "ERROR:  42P01"), ("truncate n restart identity", "1\nINSERT 0 1")]
    {
        let (_, mut a, mut b) = two_nodes();
        run(&mut a, &format!("create table n (id serial); {INSERT}"));
        run(&mut b, "begin; create table own ()");
        run(&mut a, rival);
        assert_eq!(run(&mut b, INSERT), expected);
    }
}

#[test]
fn a_setval_that_may_have_committed_is_not_repeated() {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "create sequence s");
    *map.refusal.lock().unwrap() = Some(Refusal::Unknown("no answer".into()));
    assert_eq!(run(&mut a, "select setval('s', 5)"), "ERROR:  40003");
}

/// Runs an update whose first attempt takes one step of a sequence, and then aborts.
fn update_with_conflict(value: &str) -> String {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "create sequence s; select nextval('s'); set app.n = '1'");
    map.spared.store(1, SeqCst);
    *map.refusal.lock().unwrap() = Some(Refusal::Aborted("wounded".into()));
    run(&mut a, &format!("update t set v = {value} where k = 1 returning v"))
}

#[test]
fn a_statement_that_has_set_a_sequence_is_not_retried() {
    assert_eq!(update_with_conflict("setval('s', 5)"), "ERROR:  40001");
}

#[test]
fn a_retry_sees_the_session_as_it_was_before_the_statement() {
    let values = [
        "currval('s') + 0 * nextval('s')",
        "lastval() + 0 * nextval('s')",
        "current_setting('app.n')::int + 0 * set_config('app.n', nextval('s')::text, false)::int",
    ];
    assert_eq!(values.map(update_with_conflict), ["1\nUPDATE 1"; 3]);
}

#[test]
fn currval_returns_the_value_of_its_own_row() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "create sequence s");
    run(&mut a, "create table n (id int unique default nextval('s'), root int default lastval())");
    let upsert = "insert into n (root) values (0), (0) on conflict do nothing returning";
    for (text, rows) in [
        ("insert into n (root) values (currval('s')) returning *", "1|1"),
        ("insert into n (root, id) values (lastval(), default) returning *", "2|2"),
        ("insert into n values (nextval('s')), (nextval('s')) returning *", "3|3 4|4"),
        ("insert into n select nextval('s') from t where k < 3 returning *", "5|5 6|6"),
        ("insert into n (root) values (0), (0) returning id, currval('s')", "7|7 8|8"),
        ("insert into n (root) values (lastval()), (lastval()) returning *", "9|8 10|9"),
        ("update n set root = lastval(), id = nextval('s') where id = 1 returning *", "11|11"),
        ("select *, currval('s') from (select nextval('s') from t limit 2) q", "12|12 13|13"),
        (&format!("{upsert} id"), "14 15"),
        (&format!("{upsert} lastval()"), "ERROR:  0A000"),
    ] {
        let result = run(&mut a, text);
        let lines = result.lines().filter(|line| !line.starts_with(['I', 'U']));
        assert_eq!(Vec::from_iter(lines).join(" "), rows, "{text}");
    }
}
