//! Who may log in and stay, and the statements that bring roles and rights from PostgreSQL.

use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use spanner_sql::{Map, Session};

use crate::client::{replay, run, wait};
use crate::schema::{log_in, other_node};
use crate::transactions::two_nodes;

/// Returns the code with which an idle session has been ended.
fn ending(session: &mut Session) -> Option<&'static str> {
    match pin!(session.idle()).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(error) => Some(error.code),
        Poll::Pending => None,
    }
}

#[test]
fn a_new_cluster_refuses_a_user_without_a_role() {
    let (map, ..) = two_nodes();
    for user in ["app", "pg_read_all_data"] {
        assert_eq!(log_in(&other_node(&map, 1), user, "postgres").err(), Some("28000"), "{user}");
    }
}

#[test]
fn a_role_that_could_not_log_in_again_loses_its_sessions_at_another_node() {
    for (change, expected) in [
        ("drop role app", Some("57P01")),
        ("drop role app; create user app", Some("57P01")),
        ("alter role app nologin", Some("57P01")),
        ("revoke connect on database postgres from public", Some("57P01")),
        ("alter role app rename to shop", None),
        ("alter role app createdb", None),
    ] {
        let (map, mut admin, _) = two_nodes();
        run(&mut admin, "create user app; create user other");
        run(&mut admin, "grant connect on database postgres to other");
        let node = other_node(&map, 1);
        let mut app = log_in(&node, "app", "postgres").unwrap();
        let mut other = log_in(&node, "other", "postgres").unwrap();
        assert!(!run(&mut admin, change).contains("ERROR"), "{change}");
        wait(map.sleep(Duration::from_secs(1)));
        wait(node.end_revoked_sessions());
        assert_eq!([ending(&mut app), ending(&mut other)], [expected, None], "{change}");
    }
}

/// The grants have the forms in which `pg_dumpall` 18 writes them.
#[test]
fn the_roles_and_grants_of_postgresql_18_are_restored() {
    let transcript = "\
set transaction_timeout = 0;
SET
create role readers;
CREATE ROLE
create role report;
CREATE ROLE
create role distant noinherit;
CREATE ROLE
create role boss createrole;
CREATE ROLE
GRANT readers TO report WITH INHERIT TRUE GRANTED BY postgres;
GRANT ROLE
GRANT readers TO distant WITH INHERIT FALSE GRANTED BY boss;
GRANT ROLE
GRANT readers TO boss WITH ADMIN OPTION, INHERIT FALSE, SET FALSE GRANTED BY postgres;
GRANT ROLE
GRANT readers TO report WITH INHERIT FALSE, SET FALSE;
ERROR:  0A000
set role report; GRANT boss TO report WITH INHERIT FALSE, SET FALSE;
SET
ERROR:  42501
GRANT report TO distant GRANTED BY nobody;
ERROR:  42704
select pg_has_role(r, 'readers', 'usage'), pg_has_role(r, 'readers', 'member') \
from unnest(array['report', 'distant', 'boss']) r;
t|t
f|t
f|f
GRANT SELECT,MAINTAIN ON TABLE t TO readers GRANTED BY postgres;
GRANT
select relacl from pg_class where relname = 't';
{postgres=arwdDxt/postgres,readers=rm/postgres}";
    replay(&mut two_nodes().1, transcript);
}

/// The answers are those of PostgreSQL 18.
#[test]
fn a_role_manages_only_the_roles_that_it_administers() {
    replay(&mut two_nodes().1, include_str!("../schema/administration.txt"));
}

/// The answers are those of PostgreSQL 18.
#[test]
fn maintain_lets_a_role_refresh_reindex_and_lock() {
    replay(&mut two_nodes().1, include_str!("../schema/maintenance.txt"));
}

#[test]
fn a_dump_that_sorts_by_a_language_is_refused() {
    let transcript = "\
set check_function_bodies = false;
SET
CREATE DATABASE a WITH LOCALE_PROVIDER = libc LOCALE = 'en_US.UTF-8';
ERROR:  0A000
CREATE DATABASE a WITH LOCALE_PROVIDER = icu LOCALE = 'C.UTF-8' ICU_LOCALE = 'en';
ERROR:  0A000
CREATE DATABASE a WITH LOCALE_PROVIDER = builtin LOCALE = 'C.UTF-8' BUILTIN_LOCALE = 'C.UTF-8';
CREATE DATABASE
CREATE TABLE names (name text COLLATE pg_catalog.\"en_US\");
ERROR:  0A000
CREATE TABLE names (name text COLLATE pg_catalog.\"C\");
CREATE TABLE";
    replay(&mut two_nodes().1, transcript);
}
