//! Schemas, databases, types, temporary tables and roles.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Read, Request, Response, Scan, Span, Timestamp, View, Write};
use spanner_sql::{CATALOG_END, Database, Limits, Map, Session};

use crate::client::{Lines, TestMap, connect, node, run, wait};
use crate::transactions::two_nodes;

/// The output of PostgreSQL 15 under `psql -eAt -v VERBOSITY=sqlstate -P null=NULL`.
const TRANSCRIPTS: [&str; 3] = [
    include_str!("../schema/tables.txt"),
    include_str!("../schema/objects.txt"),
    include_str!("../schema/roles.txt"),
];

/// Returns a new node, whose transactions have numbers that no other has.
fn other_node(map: &Arc<TestMap>, number: usize) -> Database {
    let database = Database::new(map.clone(), Limits::default());
    (0..number * 10_000).for_each(|_| _ = database.begin());
    database
}

fn log_in(node: &Database, user: &str, database: &str) -> Result<Session, &'static str> {
    let parameters = [("user".into(), user.into()), ("database".into(), database.into())];
    wait(node.accounts(user, database)).and_then(|it| it.connect(&parameters)).map_err(|it| it.code)
}

fn stored_catalog(map: &TestMap) -> Vec<(Bytes, Bytes)> {
    let span = Span { start: Bytes::new(), end: Some(CATALOG_END.into()) };
    let reads = vec![Read::Scan(Scan { span, is_reversed: false, limit: 1000, filter: None })];
    match wait(map.call(Request::Read { view: View::Strong, known: Timestamp(u64::MAX), reads })) {
        Ok(Response::Read { mut pages, .. }) => pages.remove(0).rows,
        _ => panic!("The map answers a read."),
    }
}

#[test]
fn definitions_have_the_outcomes_that_they_have_in_postgresql() {
    for transcript in TRANSCRIPTS {
        let map = Arc::default();
        let mut session = node(&map);
        let mut expected = transcript.lines().peekable();
        while let Some(statement) = expected.next() {
            let lines =
                Vec::from_iter(std::iter::from_fn(|| expected.next_if(|it| !it.ends_with(';'))));
            assert_eq!(run(&mut session, statement), lines.join("\n"), "{statement}");
        }
        let all = "select count(*), max(oid) from (select oid from pg_class union all \
            select oid from pg_type union all select oid from pg_roles) s";
        assert_eq!(
            run(&mut node(&map), all),
            run(&mut session, all),
            "Another node reads the same."
        );
    }
}

#[test]
fn definitions_that_could_be_obeyed_wrongly_are_refused() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "create domain d int; create role r; create view w as select v from t");
    for text in [
        "select 1::d",
        "create table u (a d[])",
        "create domain e d",
        "alter domain d add check (value > 0) not valid",
        "create type c as (a int)",
        "create extension hstore",
        "create database x template postgres",
        "create database x locale 'en_US.UTF-8'",
        "create role s connection limit 1",
        "grant select (v) on t to r",
        "grant select on t to r with grant option",
        "grant r to postgres with admin option",
        "alter default privileges grant select on tables to r",
        "alter role postgres nosuperuser",
        "alter table t rename v to x",
        "alter table t disable trigger all",
        "create unique index on t (v) nulls not distinct",
        "create table u (like t including all)",
    ] {
        assert_eq!(run(&mut a, text), "ERROR:  0A000", "{text}");
    }
}

#[test]
fn definitions_without_new_features_keep_the_first_format() {
    let (map, mut a, _) = two_nodes();
    let statements = "create table u (id serial primary key, k int references t check (k > 0), \
        n int generated always as identity) with (fillfactor = 90); create index on u (k desc); \
        create view w as select * from public.u; alter table u owner to postgres; \
        truncate u restart identity; alter table log rename to renamed";
    assert!(!run(&mut a, statements).contains("ERROR"));
    assert!(stored_catalog(&map).iter().all(|(_, value)| value[0] == 1));
}

#[test]
fn stored_objects_of_the_third_format_open() {
    let samples = [
        (2200, "\x03{\"Dropped\":2200}"),
        (
            16385,
            "\x03{\"Object\":{\"oid\":16385,\"name\":\"s\",\
             \"properties\":{\"schema\":0,\"owner\":10,\
             \"grants\":[{\"grantee\":0,\"privileges\":\"U\"}]},\
             \"kind\":{\"Schema\":{\"database\":5,\"is_temporary\":false}}}}",
        ),
        (
            16386,
            "\x03{\"Object\":{\"oid\":16386,\"name\":\"e\",\"properties\":{\"schema\":16385,\
             \"owner\":10},\"kind\":{\"Enum\":{\"name\":\"e\",\"labels\":[[[1],\"a\"]]}}}}",
        ),
        (
            16388,
            "\x03{\"Object\":{\"oid\":16388,\"name\":\"r\",\
             \"properties\":{\"schema\":0,\"owner\":10},\
             \"kind\":{\"Role\":{\"logs_in\":true,\"settings\":[{\"database\":0,\
             \"name\":\"search_path\",\"value\":\"s\"}]}}}}",
        ),
    ];
    let map = Arc::default();
    let database = other_node(&map, 1);
    let key = |oid: u32| Bytes::from([[0; 4], oid.to_be_bytes()].concat());
    let mut writes = Vec::from_iter(samples.map(|(oid, text)| Write::Put(key(oid), text.into())));
    writes.push(Write::Put(Bytes::from_static(&[0; 4]), Bytes::from_static(&[1, 1, 4])));
    let commit =
        Request::Commit { transaction: database.begin(), known: Timestamp(u64::MAX), writes };
    wait(map.call(commit)).unwrap();
    let mut session = log_in(&database, "r", "postgres").unwrap();
    assert_eq!(run(&mut session, "select 'a'::e, to_regnamespace('public')"), "a|NULL");
}

#[test]
fn databases_have_their_own_tables_and_settings() {
    let (map, mut a, _) = two_nodes();
    let other = other_node(&map, 1);
    assert_eq!(log_in(&other, "postgres", "shop").err(), Some("3D000"));
    run(&mut a, "create database shop");
    run(&mut a, "alter database shop set default_transaction_isolation = 'read committed'");
    let mut shop = log_in(&other, "anyone", "shop").unwrap();
    let mut first = connect(&other);
    assert_eq!(run(&mut shop, "show transaction_isolation"), "read committed");
    assert_eq!(run(&mut first, "select count(*) from t"), "300");
    assert_eq!(run(&mut shop, "select count(*) from t"), "ERROR:  42P01");
    run(&mut shop, "create table t (id serial); insert into t default values");
    assert_eq!(run(&mut shop, "select count(*) from t"), "1");
    assert_eq!(run(&mut first, "select count(*) from t"), "300");
    assert_eq!(run(&mut a, "drop database shop"), "DROP DATABASE");
    assert_eq!(run(&mut shop, "insert into t default values"), "ERROR:  42P01");
    assert_eq!(run(&mut shop, "create schema s"), "ERROR:  3D000");
}

#[test]
fn other_nodes_obey_changes_that_no_fence_shows() {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "create role readers; create user r in role readers; grant select on t to readers");
    run(&mut a, "create type e as enum ('a'); create schema s; grant usage on schema s to r");
    let other = other_node(&map, 1);
    assert_eq!(log_in(&other, "readers", "postgres").err(), Some("28000"));
    let mut user = log_in(&other, "r", "postgres").unwrap();
    run(&mut user, "set search_path = s, public");
    for (change, query, before, after) in [
        ("alter type e rename value 'a' to 'b'", "select 'a'::e", "a", "ERROR:  22P02"),
        ("revoke readers from r", "select v from t where k = 1", "1", "ERROR:  42501"),
        (
            "create table s.t as select 1 k, 7 v; grant all on s.t to public",
            "select v from t where k = 1",
            "ERROR:  42501",
            "7",
        ),
        ("revoke all on schema s from r; drop role r", "select v from s.t", "7", "ERROR:  42501"),
    ] {
        assert_eq!(run(&mut user, query), before, "{change}");
        assert!(!run(&mut a, change).contains("ERROR"), "{change}");
        assert_eq!(run(&mut user, query), after, "{change}");
    }
    assert_eq!(run(&mut user, "set role postgres"), "ERROR:  42501");
}

#[test]
fn temporary_tables_end_with_their_session_or_its_node() {
    let (map, mut a, _) = two_nodes();
    let nodes = [other_node(&map, 1), other_node(&map, 2)];
    let mut sessions = [connect(&nodes[0]), connect(&nodes[0])];
    for session in &mut sessions {
        run(session, "create temp table t as select 1 k");
        assert_eq!(run(session, "select count(*) from t"), "1");
    }
    let mut count_after = |node: &Database, seconds| {
        wait(map.sleep(Duration::from_secs(seconds)));
        run(&mut connect(node), "select count(*) from pg_class");
        wait(node.review_temporary_schemas(true));
        assert_eq!(run(&mut a, "select count(*) from t"), "300");
        run(&mut a, "select count(*) from pg_class where relname = 't' and relpersistence = 't'")
    };
    assert_eq!(count_after(&nodes[0], 200), "2");
    assert_eq!(count_after(&nodes[1], 200), "2", "Their node has renewed the leases.");
    let [ended, _open] = sessions;
    drop(ended);
    assert_eq!(count_after(&nodes[0], 0), "1");
    assert_eq!(count_after(&nodes[1], 400), "0");
}

#[test]
fn generated_columns_and_indexes_do_not_depend_on_the_styles_of_a_session() {
    let map = Arc::default();
    let database = other_node(&map, 1);
    let mut plain = connect(&database);
    let mut german = connect(&database);
    run(&mut german, "set datestyle = german");
    run(&mut plain, "create table d (day date, shown text generated always as (day::text) stored)");
    run(&mut plain, "create unique index on d ((day::text))");
    let insert = "insert into d values ('2024-01-02') returning shown";
    assert_eq!(run(&mut german, insert), "2024-01-02\nINSERT 0 1");
    assert_eq!(run(&mut plain, insert), "ERROR:  23505");
}

#[test]
fn the_schema_of_a_column_chooses_its_table() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "create schema s; create table s.t as select 7 k");
    assert_eq!(run(&mut a, "select (select s.t.k from public.t limit 1) from s.t"), "7");
    assert_eq!(run(&mut a, "select s.t.k from t"), "ERROR:  42P01");
}

#[test]
fn a_violation_shows_no_value_that_the_role_may_not_read() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "create role r; grant update on t to r; set role r");
    let mut has_detail = |statement| {
        let error = wait(async {
            a.parse("", statement, &[]).await?;
            a.bind("", "", &[], &[], &[]).await?;
            a.execute("", 0, true, &mut Lines::default()).await
        });
        let error = error.unwrap_err();
        assert_eq!(error.code, "23502");
        run(&mut a, "reset role");
        error.detail.is_some()
    };
    assert!(!has_detail("update t set k = null"));
    assert!(has_detail("update t set k = null"));
}

#[test]
fn a_discarded_temporary_view_blocks_no_drop() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "create temp view w as table t");
    run(&mut a, "discard temp");
    assert_eq!(run(&mut a, "drop table t"), "DROP TABLE");
}

#[test]
fn a_stored_view_keeps_its_columns_when_a_system_table_has_changed() {
    let map = Arc::default();
    let database = other_node(&map, 1);
    let view = "\x02{\"View\":{\"oid\":16385,\"name\":\"w\",\"text\":\"select * from pg_type\",\
        \"columns\":[{\"name\":\"typinput\",\"type_oid\":25,\"modifier\":-1},\
        {\"name\":\"oid\",\"type_oid\":26,\"modifier\":-1}]}}";
    let writes = vec![
        Write::Put([[0; 4], 16385u32.to_be_bytes()].concat().into(), view.into()),
        Write::Put(Bytes::from_static(&[0; 4]), Bytes::from_static(&[1, 1, 1])),
    ];
    let transaction = database.begin();
    wait(map.call(Request::Commit { transaction, known: Timestamp(u64::MAX), writes })).unwrap();
    assert_eq!(run(&mut connect(&database), "select * from w where oid = 1007"), "array_in|1007");
}

#[test]
fn an_open_reader_can_prepare_a_statement_on_a_newer_table() {
    let (_, mut a, mut b) = two_nodes();
    run(&mut b, "begin; select v from t where k = 1");
    run(&mut a, "create table later (k int)");
    assert_eq!(wait(b.parse("p", "select k from later", &[])).map_err(|it| it.code), Ok(()));
}
