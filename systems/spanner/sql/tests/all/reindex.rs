//! REINDEX.

use std::sync::Arc;

use spanner_keys::{Request, Span, Timestamp, Transaction, Write};
use spanner_sql::{Map, Session};

use crate::backfill::large_database;
use crate::client::{TestMap, connect, run, wait};
use crate::schema::{other_node, strip_from_catalog};
use crate::tables::follow;
use crate::transactions::two_nodes;

/// Removes the entries of all secondary indexes of the table `t`.
fn lose_entries(map: &TestMap, session: &mut Session) {
    let oid: u32 = run(session, "select 't'::regclass::oid").parse().unwrap();
    let start = [&oid.to_be_bytes()[..], &[1]].concat().into();
    let end = Some((oid + 1).to_be_bytes().to_vec().into());
    let transaction = Transaction { number: 1 << 40, age: Timestamp(0), session: 0 };
    let writes = vec![Write::Clear(Span { start, end })];
    wait(map.call(Request::Commit { transaction, known: Timestamp(u64::MAX), writes })).unwrap();
}

#[test]
fn reindex_has_the_outcomes_that_it_has_in_postgresql() {
    follow(include_str!("../tables/reindex.txt"));
}

#[test]
fn reindex_restores_lost_entries_of_a_table_that_fits_in_no_transaction() {
    let map = Arc::<TestMap>::default();
    let session = &mut connect(&large_database(&map));
    run(session, "create index on t (v); create unique index on t ((-k))");
    let lookups = "select k from t where v = 7; select k from t where -k = -8";
    for target in ["table t", "table concurrently t", "schema public", "database postgres"] {
        lose_entries(&map, session);
        assert_eq!(run(session, lookups), "");
        assert_eq!(run(session, &format!("reindex {target}")), "REINDEX");
        assert_eq!(run(session, lookups), "7\n8", "{target}");
    }
}

#[test]
fn clients_write_while_each_index_is_rebuilt_concurrently() {
    for commits in [3, 20] {
        let map = Arc::<TestMap>::default();
        let database = large_database(&map);
        let [mut builder, mut other] = [connect(&database), connect(&database)];
        run(&mut builder, "create index on t (v); create index on t ((-v))");
        let update = "update t set v = 1000 where k = 1";
        let action = move || assert_eq!(run(&mut other, update), "UPDATE 1");
        *map.before_commit.lock().unwrap() = Some((commits, Box::new(action)));
        assert_eq!(run(&mut builder, "reindex table concurrently t"), "REINDEX");
        let lookups = "select k from t where v in (1, 1000); select v from t where -v = -1000";
        assert_eq!(run(&mut builder, lookups), "1\n1000");
    }
}

#[test]
fn a_concurrent_reindex_follows_an_index_that_gets_another_name() {
    for change in [
        "alter index s.later rename to other",
        "alter index s.later rename to other; create table s.later ()",
        "alter index s.later rename to other; create index later on s.first (k)",
        "alter table s.t set schema public",
        "create schema r; alter table s.t set schema r; alter schema r rename to moved",
    ] {
        let (map, mut builder, mut other) = two_nodes();
        let setup = "drop table t; create schema s; set search_path = s, moved, public;
            create table first (k int); create index on first (k);
            create table t (k int primary key, v int); create index later on t (v);
            insert into t values (1, 7)";
        assert!(run(&mut builder, setup).ends_with("INSERT 0 1"));
        lose_entries(&map, &mut builder);
        assert_eq!(run(&mut builder, "select k from t where v = 7"), "");
        let action = move || assert!(!run(&mut other, change).contains("ERROR"), "{change}");
        // The first lock comes after the list of the indexes.
        *map.during_wait.lock().unwrap() = Some(Box::new(action));
        assert_eq!(run(&mut builder, "reindex schema concurrently s"), "REINDEX", "{change}");
        assert_eq!(run(&mut builder, "select k from t where v = 7"), "1", "{change}");
    }
}

#[test]
fn reindex_gives_entries_to_a_gin_index_of_release_4() {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "create table d (j jsonb); create index words on d using gin (j)");
    strip_from_catalog(&map, r#","is_inverted":true"#);
    let [mut a, mut b] = [20, 21].map(|number| connect(&other_node(&map, number)));
    run(&mut a, "insert into d select to_jsonb(array[k]) from t");
    let is_used =
        |it: &mut Session| run(it, "explain select from d where j @> '[7]'").contains("words");
    assert!(!is_used(&mut a));
    assert_eq!(run(&mut b, "select j from d where j @> '[7]'"), "[7]");
    assert_eq!(run(&mut a, "reindex index words"), "REINDEX");
    assert!(is_used(&mut a));
    assert_eq!(run(&mut b, "select j from d where j @> '[7]'"), "[7]");
}
