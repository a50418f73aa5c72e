//! Logins, and the rights of a session to see and end others.

use std::sync::Arc;

use spanner_keys::{Request, Timestamp, Write};
use spanner_sql::{CATALOG_END, Database, Limits, Map, Session};

use crate::client::{TestMap, news, replay, run, wait};

fn log_in(node: &Database, user: &str, database: &str, process_id: i32) -> Session {
    let id = process_id.to_string();
    let parameters = [("user", user), ("database", database), ("synod.process_id", &id)];
    node.connect(&parameters.map(|(name, value)| (name.into(), value.into()))).unwrap()
}

/// Returns a node with a database `d` of `ann`, and the session 1 of a superuser.
fn with_roles() -> (Database, Session) {
    let node = Database::new(Arc::new(TestMap::default()), Limits::default());
    let mut admin = log_in(&node, "postgres", "postgres", 1);
    run(&mut admin, "create user ann; create user bob");
    assert_eq!(run(&mut admin, "create database d owner ann"), "CREATE DATABASE");
    (node, admin)
}

#[test]
fn a_login_warns_of_a_stored_setting_that_its_node_does_not_accept() {
    let map = Arc::new(TestMap::default());
    let node = Database::new(map.clone(), Limits::default());
    run(
        &mut log_in(&node, "postgres", "postgres", 1),
        "alter database postgres set work_mem = '77MB'",
    );
    // Another release has stored a value that this one does not know.
    let span = spanner_keys::Span { start: Default::default(), end: Some(CATALOG_END.into()) };
    let scan = spanner_keys::Scan { span, is_reversed: true, limit: 1, filter: None };
    let reads = vec![spanner_keys::Read::Scan(scan)];
    let known = Timestamp(u64::MAX);
    let read = wait(map.call(Request::Read { view: spanner_keys::View::Strong, known, reads }));
    let Ok(spanner_keys::Response::Read { mut pages, .. }) = read else { panic!() };
    let (key, value) = pages.remove(0).rows.remove(0);
    let value = String::from_utf8(value.into()).unwrap().replace("77MB", "77XB");
    let writes = vec![Write::Put(key, value.into())];
    wait(map.call(Request::Commit { transaction: node.begin(), known, writes })).unwrap();

    let other = Database::new(map, Limits::default());
    let mut session = wait(other.accounts("postgres")).unwrap().connect(&[]).unwrap();
    assert_eq!(news(&mut session), "WARNING:  22023");
    assert_eq!(run(&mut session, "show work_mem"), "4MB");
}

#[test]
fn a_role_sees_and_ends_only_the_sessions_that_it_may() {
    let (node, mut admin) = with_roles();
    let mut ann = log_in(&node, "ann", "postgres", 2);
    let mut bob = log_in(&node, "bob", "d", 3);
    run(&mut bob, "begin");
    let of_bob = "select datname, usename, state, query from pg_stat_activity where pid = 3";
    assert_eq!(run(&mut ann, of_bob), "d|bob|NULL|<insufficient privilege>");
    assert_eq!(run(&mut ann, "select pg_cancel_backend(3)"), "ERROR:  42501");
    run(&mut admin, "grant pg_read_all_stats, pg_signal_backend to ann");
    assert_eq!(run(&mut ann, of_bob), "d|bob|idle in transaction|begin");
    assert_eq!(run(&mut ann, "select pg_terminate_backend(1)"), "ERROR:  42501");
    assert_eq!(run(&mut ann, "select pg_terminate_backend(9)"), "WARNING:  01000\nf");
    assert_eq!(run(&mut ann, "select pg_cancel_backend(3)"), "t");
    assert_eq!(run(&mut bob, "select pg_sleep(0)"), "");
    assert_eq!(run(&mut bob, "select pg_cancel_backend(pg_backend_pid())"), "ERROR:  57014");
    assert_eq!(run(&mut ann, "select pg_terminate_backend(3, 200)"), "WARNING:  01000\nf");
    assert_eq!(wait(bob.idle()).code, "57P01");
    drop(bob);
    assert_eq!(run(&mut ann, of_bob), "");
}

#[test]
fn a_database_with_sessions_is_dropped_only_by_force() {
    let (node, mut admin) = with_roles();
    let mut ann = log_in(&node, "ann", "postgres", 2);
    let mut bob = log_in(&node, "bob", "d", 3);
    assert_eq!(run(&mut admin, "alter database d rename to e"), "ERROR:  55006");
    assert_eq!(run(&mut ann, "drop database d"), "ERROR:  55006");
    assert_eq!(run(&mut ann, "drop database d with (force)"), "ERROR:  42501");
    assert_eq!(bob.canceller().termination(), None);
    assert_eq!(run(&mut admin, "drop database d with (force)"), "DROP DATABASE");
    assert_eq!(wait(bob.idle()).code, "57P01");
}

#[test]
fn a_query_that_is_repeated_for_a_new_catalog_ends_no_further_session() {
    let (node, mut admin) = with_roles();
    run(&mut admin, "create table log ()");
    run(&mut admin, "begin; insert into log default values");
    run(&mut admin, "select pg_terminate_backend(pid) from pg_stat_activity where pid > 1");
    let mut late = log_in(&node, "postgres", "postgres", 2);
    run(&mut late, "create table t ()");
    assert_eq!(run(&mut admin, "select count(*) from pg_class where relname = 't'"), "1");
    assert_eq!(late.canceller().termination(), None);
}

#[test]
fn answers_are_those_of_postgresql() {
    let node = Database::new(Arc::new(TestMap::default()), Limits::default());
    let mut session = log_in(&node, "postgres", "postgres", 1);
    replay(&mut session, include_str!("../backends.txt"));
    for (text, error) in [
        ("select 1; create database x", "1\nERROR:  25001"),
        ("create database x; select 1", "ERROR:  25001"),
        ("copy (delete from t returning *) to stdout", "ERROR:  0A000"),
    ] {
        assert_eq!(run(&mut session, text), error);
    }
}
