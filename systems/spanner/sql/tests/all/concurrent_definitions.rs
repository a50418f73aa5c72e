//! Definitions of transactions that are open at the same time.
//!
//! The in-memory map never blocks on a lock. So related definitions conflict here as they do
//! after a lost lock, and the later commit must fail.

use spanner_keys::Refusal;
use spanner_sql::Session;

use crate::client::{connect, node, run};
use crate::schema::{log_in, other_node};
use crate::transactions::two_nodes;

const LEVELS: [&str; 3] = ["read committed", "repeatable read", "serializable"];

const SHARED_OIDS: &str = "select oid from (select oid from pg_class union all \
    select oid from pg_constraint where contype = 'f' union all select oid from pg_namespace) s \
    group by oid having count(*) > 1";

#[track_caller]
fn succeed(session: &mut Session, text: &str) {
    let answer = run(session, text);
    assert!(!answer.contains("ERROR"), "{text}: {answer}");
}

#[test]
fn unrelated_definitions_all_commit() {
    let pairs = [
        ("create temp table s (n serial primary key)", "create temp table s (n serial unique)"),
        ("create temp table s (n int) on commit drop", "alter table t add w int"),
        ("drop table if exists s; create temp table s (n int)", "drop table if exists s"),
        ("create table a (n int references t)", "create table b (n int primary key)"),
        ("create index on t (v)", "alter table log rename to journal"),
        ("create type e as enum ('a')", "create function f() returns int return 1"),
        ("create schema x; create table x.a (n serial)", "create view w as table log"),
        ("truncate t", "comment on table log is 'unrelated'"),
    ];
    for level in LEVELS {
        for (first, second) in pairs.into_iter().flat_map(|(a, b)| [(a, b), (b, a)]) {
            let (map, mut a, mut b) = two_nodes();
            succeed(&mut a, &format!("begin isolation level {level}; {first}"));
            succeed(&mut b, second);
            assert_eq!(run(&mut a, "commit"), "COMMIT", "{level}: {first} beside {second}");
            let fresh = &mut node(&map);
            let all = "select count(*), sum(oid::int8) from pg_class";
            assert_eq!(run(fresh, all), run(&mut a, all), "{first} beside {second}");
            assert_eq!(run(fresh, SHARED_OIDS), "", "{first} beside {second}");
        }
    }
}

#[test]
fn definitions_of_other_databases_are_unrelated() {
    let (map, mut a, mut b) = two_nodes();
    succeed(&mut a, "begin; create temp table s (n int); create extension pgcrypto");
    succeed(&mut b, "create database other");
    let other = &mut log_in(&other_node(&map, 1), "postgres", "other").unwrap();
    succeed(other, "create table s (n int); create extension pgcrypto");
    succeed(other, "drop schema public cascade");
    assert_eq!(run(&mut a, "commit"), "COMMIT");
}

#[test]
fn the_later_of_two_related_definitions_fails() {
    let setup = "create type e as enum ('a'); create sequence s; create schema x; create role r;
        create view w as select 1 as n; create function f(int) returns int immutable return 1;
        create table p (n int) partition by list (n); create sequence \"1\"";
    for (first, second) in [
        ("create table a (n int)", "create type a as enum ()"),
        ("create index i on t (v)", "create index i on log (v)"),
        ("alter table t add a int", "alter table t add b int"),
        ("create table a (v e)", "drop type e"),
        ("create table a (n int default nextval('s'))", "drop sequence s"),
        ("create table a (n int default nextval('s'))", "alter sequence s rename to z"),
        ("create table a (n int default nextval('\"1\"'))", "drop sequence \"1\""),
        ("create table x.a (n int)", "drop schema x"),
        ("create table a (n int); grant all on a to r", "drop role r"),
        ("create view a as table w", "drop view w"),
        ("create policy a on t using (v in (table log))", "drop table log"),
        ("create function g(log) returns int language plpgsql as 'begin end'", "drop table log"),
        ("create table a (n int check (f(n) > 0))", "drop function f"),
        (
            "create table a (n int2 check (f(n) > 0))",
            "create function f(int2) returns int return 0",
        ),
        (
            "create table a partition of p for values in (1)",
            "create table b partition of p for values in (1)",
        ),
        ("create table x.a (n int)", "create table a (n int)"),
    ] {
        for (first, second) in [(first, second), (second, first)] {
            let (_, mut a, mut b) = two_nodes();
            succeed(&mut a, setup);
            succeed(&mut a, &format!("begin isolation level read committed; {first}"));
            succeed(&mut b, second);
            assert_eq!(run(&mut a, "commit"), "ERROR:  40001", "{first} beside {second}");
        }
    }
}

#[test]
fn truncate_holds_the_tables_to_which_it_cascades() {
    let (_, mut a, mut b) = two_nodes();
    succeed(&mut a, "create table child (k int unique references t)");
    succeed(&mut a, "begin isolation level read committed; truncate t cascade");
    succeed(&mut b, "comment on table child is 'changed'");
    assert_eq!(run(&mut a, "commit"), "ERROR:  40001");
}

#[test]
fn a_transaction_with_definitions_obeys_those_that_others_commit() {
    for level in LEVELS {
        let (_, mut a, mut b) = two_nodes();
        succeed(&mut a, &format!("begin isolation level {level}; create table own (n int)"));
        succeed(&mut a, "savepoint s; create table undone (n int)");
        succeed(&mut b, "create unique index on t (v); create table new (n int)");
        assert_eq!(run(&mut a, "select count(*) from new, own"), "0");
        assert_eq!(run(&mut a, "insert into t values (0, 1)"), "ERROR:  23505");
        succeed(&mut a, "rollback to s; insert into new values (1); insert into own values (2)");
        assert_eq!(run(&mut a, "commit"), "COMMIT");
        assert_eq!(run(&mut b, "select * from new, own"), "1|2");
        assert_eq!(run(&mut b, "table undone"), "ERROR:  42P01");
    }
}

#[test]
fn a_transaction_with_definitions_fails_if_a_table_that_it_has_written_changes() {
    for level in LEVELS {
        let (_, mut a, mut b) = two_nodes();
        succeed(&mut a, &format!("begin isolation level {level}; create table own (n int)"));
        succeed(&mut a, "insert into log values (-1)");
        succeed(&mut b, "alter table log add check (v > 0)");
        assert_eq!(run(&mut a, "commit"), "ERROR:  40001", "{level}");
    }
}

#[test]
fn a_definition_begins_again_if_another_has_overtaken_it() {
    let (map, mut a, mut b) = two_nodes();
    succeed(&mut a, "create sequence s");
    succeed(&mut a, "begin isolation level read committed; truncate log");
    let rename = move || succeed(&mut b, "alter table t rename v to w");
    // The step of the sequence is the next commit.
    *map.before_commit.lock().unwrap() = Some((0, Box::new(rename)));
    let copy = "create table a as select * from t where k > (select nextval('s') * 0)";
    assert_eq!(run(&mut a, copy), "SELECT 300");
    assert_eq!(run(&mut a, "commit; select sum(w) from a"), "COMMIT\n45150");
}

#[test]
fn a_definition_finds_room_for_many_oids_between_those_of_others() {
    let (map, mut a, mut b) = two_nodes();
    let c = &mut node(&map);
    succeed(c, "begin; create table undone (n int)");
    succeed(&mut b, "begin; create table small (n int primary key)");
    succeed(c, "rollback");
    let columns = Vec::from_iter((0..40).map(|it| format!("c{it} int unique")));
    succeed(&mut a, &format!("begin; create table large ({})", columns.join(", ")));
    assert_eq!([run(&mut b, "commit"), run(&mut a, "commit")], ["COMMIT"; 2]);
    assert_eq!(
        run(c, "select count(*) from pg_indexes where tablename in ('small', 'large')"),
        "41"
    );
    assert_eq!(run(c, SHARED_OIDS), "");
}

#[test]
fn a_transaction_that_has_lost_its_locks_shows_nothing_of_a_later_catalog() {
    let (map, mut a, mut b) = two_nodes();
    succeed(&mut a, "create view w as select 1");
    succeed(&mut a, "begin; create table own (n int); select from t");
    succeed(&mut b, "create or replace view w as select 2");
    // The statement reads no key with a lock, so only a confirmation meets this.
    *map.read_refusal.lock().unwrap() = Some(Refusal::Aborted("it is wounded".into()));
    assert_eq!(run(&mut a, "insert into own table w returning n"), "ERROR:  40001");
}

#[test]
fn a_failed_definition_leaves_its_names_to_others() {
    let (map, mut a, _) = two_nodes();
    let database = other_node(&map, 1);
    let [mut failing, mut other] = [connect(&database), connect(&database)];
    succeed(&mut failing, "begin; create table own (n int); savepoint s");
    let broken = "create table a (n int constraint i unique, m int references missing)";
    assert_eq!(run(&mut failing, broken), "ERROR:  42P01");
    succeed(&mut other, "create table i (n int)");
    succeed(&mut failing, "rollback to s; commit");
    assert_eq!(run(&mut a, "select count(*) from own, i"), "0");
}

#[test]
fn a_generated_name_depends_on_the_taken_ones_that_it_has_passed() {
    let (_, mut a, mut b) = two_nodes();
    succeed(&mut a, "create table a (n serial); alter table a rename to old");
    succeed(&mut a, "begin; create table a (n serial)");
    // After this, the new sequence would be `a_n_seq`, and not `a_n_seq1`.
    succeed(&mut b, "drop table old");
    assert_eq!(run(&mut a, "commit"), "ERROR:  40001");
}

#[test]
fn a_skipped_index_depends_on_the_one_that_has_its_name() {
    let (_, mut a, mut b) = two_nodes();
    succeed(&mut a, "create index i on log (v)");
    succeed(&mut a, "begin; create index if not exists i on t (v)");
    succeed(&mut b, "drop index i");
    assert_eq!(run(&mut a, "commit"), "ERROR:  40001");
}
