//! Schemas, databases, types, temporary tables and roles.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Read, Request, Response, Scan, Span, Timestamp, View, Write};
use spanner_sql::{CATALOG_END, Database, Limits, Map, Session};

use crate::client::{Lines, TestMap, connect, node, replay, run, wait};
use crate::transactions::two_nodes;

/// The output of PostgreSQL 15 under `psql -eAt -v VERBOSITY=sqlstate -P null=NULL`.
const TRANSCRIPTS: [&str; 5] = [
    include_str!("../schema/tables.txt"),
    include_str!("../schema/objects.txt"),
    include_str!("../schema/roles.txt"),
    include_str!("../schema/databases.txt"),
    include_str!("../schema/grants.txt"),
];

/// Returns a new node, whose transactions have numbers that no other has.
pub fn other_node(map: &Arc<TestMap>, number: usize) -> Database {
    let database = Database::new(map.clone(), Limits::default());
    (0..number * 10_000).for_each(|_| _ = database.begin());
    database
}

pub fn log_in(node: &Database, user: &str, database: &str) -> Result<Session, &'static str> {
    let parameters = [("user".into(), user.into()), ("database".into(), database.into())];
    wait(node.accounts(database)).and_then(|it| it.connect(&parameters)).map_err(|it| it.code)
}

pub fn stored_catalog(map: &TestMap) -> Vec<(Bytes, Bytes)> {
    let span = Span { start: Bytes::new(), end: Some(CATALOG_END.into()) };
    let reads = vec![Read::Scan(Scan { span, is_reversed: false, limit: 1000, filter: None })];
    match wait(map.call(Request::Read { view: View::Strong, known: Timestamp(u64::MAX), reads })) {
        Ok(Response::Read { mut pages, .. }) => pages.remove(0).rows,
        _ => panic!("The map answers a read."),
    }
}

/// Removes a piece of JSON from the stored catalog. Only a node that starts later notices that.
pub fn strip_from_catalog(map: &Arc<TestMap>, json: &str) {
    let mut writes = Vec::new();
    for (key, value) in stored_catalog(map) {
        if let Ok(text) = str::from_utf8(&value)
            && text.contains(json)
        {
            writes.push(Write::Put(key, text.replace(json, "").into()));
        }
    }
    assert!(!writes.is_empty(), "No definition has {json}.");
    let transaction = other_node(map, 9).begin();
    wait(map.call(Request::Commit { transaction, known: Timestamp(u64::MAX), writes })).unwrap();
}

#[test]
fn template1_admits_sessions_and_stays_empty() {
    let map = Arc::<TestMap>::default();
    let node = other_node(&map, 1);
    let mut session = log_in(&node, "postgres", "template1").unwrap();
    for (text, answer) in [
        ("select current_database(), current_schema", "template1|public"),
        ("create role ann login", "CREATE ROLE"),
        ("create database shop owner ann template template1", "CREATE DATABASE"),
        ("select datname from pg_database where datistemplate", "template1"),
        ("select datname from pg_database where not datistemplate", "postgres\nshop"),
        ("create table t ()", "ERROR:  0A000"),
        ("create temporary table t ()", "ERROR:  0A000"),
        ("do $$ begin create schema s; end $$", "ERROR:  0A000"),
        ("create extension citext", "ERROR:  0A000"),
        ("grant create on schema public to ann", "ERROR:  0A000"),
        ("alter default privileges grant select on tables to ann", "ERROR:  0A000"),
        ("create database template1", "ERROR:  42P04"),
        ("drop database shop", "DROP DATABASE"),
    ] {
        assert_eq!(run(&mut session, text), answer, "{text}");
    }
    let mut admin = connect(&node);
    assert_eq!(run(&mut admin, "drop database template1"), "ERROR:  0A000");
    assert_eq!(run(&mut admin, "alter database template1 rename to t"), "ERROR:  0A000");
    let revoke = "revoke connect on database template1 from public";
    assert_eq!(run(&mut admin, revoke), "REVOKE");
    assert_eq!(log_in(&other_node(&map, 2), "ann", "template1").err(), Some("42501"));
}

#[test]
fn definitions_have_the_outcomes_that_they_have_in_postgresql() {
    for transcript in TRANSCRIPTS {
        let map = Arc::default();
        let mut session = node(&map);
        replay(&mut session, transcript);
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
        "select '{1}'::d[]",
        "select null::d[]",
        "create domain e d",
        "alter domain d add check (value > 0) not valid",
        "create type c as range (subtype = int)",
        "create extension hstore",
        "create database x template postgres",
        "create database x locale 'en_US.UTF-8'",
        "create role s connection limit 1",
        "grant select (v) on t to r",
        "grant select on t to r granted by r",
        "grant pg_read_all_data to r with inherit false",
        "grant pg_read_all_data to r with set false",
        "set transaction_timeout = '1s'",
        "alter default privileges grant usage on types to r",
        "alter role postgres nosuperuser",
        "alter table t alter v type bigint",
    ] {
        assert_eq!(run(&mut a, text), "ERROR:  0A000", "{text}");
    }
}

#[test]
fn the_refusal_of_a_missing_statement_names_it() {
    for (text, name) in [
        ("cluster t", "CLUSTER"),
        ("Alter System set work_mem = 1", "ALTER SYSTEM"),
        ("create user mapping for r server s", "CREATE USER MAPPING"),
    ] {
        let error = spanner_syntax::parse(text).unwrap_err();
        assert_eq!(error.message, format!("{name} is not supported"));
    }
}

#[test]
fn definitions_without_new_features_keep_the_first_format() {
    let (map, mut a, _) = two_nodes();
    let statements = "create table u (id serial primary key, k int references t check (k > 0), \
        n int generated always as identity); create index on u (k desc); \
        create view w as select * from public.u; alter table u owner to postgres; \
        truncate u restart identity; alter table log rename to renamed";
    assert!(!run(&mut a, statements).contains("ERROR"));
    assert!(stored_catalog(&map).iter().all(|(_, value)| value[0] == 1));
}

#[test]
fn a_table_keeps_the_first_format_unless_that_lacks_a_part_of_it() {
    for (ty, version) in [("inet[]", 1), ("jsonb", 1), ("bit", 1), ("text collate \"C\"", 5)] {
        let (map, mut a, mut b) = two_nodes();
        run(&mut a, &format!("create table u (id int primary key, v {ty})"));
        let versions = stored_catalog(&map).into_iter().map(|(_, value)| value[0]);
        assert_eq!(versions.max(), Some(version), "{ty}");
        assert_eq!(run(&mut b, "select count(v) from u"), "0");
    }
}

#[test]
fn only_a_temporary_definition_has_a_tid_during_an_upgrade() {
    let (map, mut a, _) = two_nodes();
    for text in [
        "create view w as select ctid as place from t",
        "create function f(tid[]) returns int return 1",
        "create function f() returns tid return (select min(ctid) from t)",
        "create type pair as (place tid)",
        "create domain place as tid",
    ] {
        map.is_upgrading.store(true, SeqCst);
        assert_eq!(run(&mut a, text), "ERROR:  55000", "{text}");
        map.is_upgrading.store(false, SeqCst);
        assert!(!run(&mut a, &format!("begin; {text}; rollback")).contains("ERROR"), "{text}");
    }
    map.is_upgrading.store(true, SeqCst);
    assert_eq!(
        run(&mut a, "create temp table places as select ctid as place from t"),
        "SELECT 300"
    );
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
    let mut shop = log_in(&other, "postgres", "shop").unwrap();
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

#[test]
fn a_name_that_has_lost_its_role_has_no_rights() {
    for change in ["drop role r", "alter role r rename to other"] {
        let (map, mut a, _) = two_nodes();
        run(&mut a, "create user r");
        let other = other_node(&map, 1);
        let mut open = log_in(&other, "r", "postgres").unwrap();
        assert!(!run(&mut a, change).contains("ERROR"));
        assert_eq!(log_in(&other, "r", "postgres").err(), Some("28000"), "{change}");
        for text in ["table t", "reset role; table t", "set session authorization postgres"] {
            assert!(run(&mut open, text).ends_with("ERROR:  42501"), "{change}: {text}");
        }
        assert_eq!(run(&mut a, "select count(*) from pg_roles where rolname = 'r'"), "0");
        assert_eq!(log_in(&other, "anyone", "postgres").err(), Some("28000"));
        run(&mut a, "create user r superuser");
        let mut again = log_in(&other, "r", "postgres").unwrap();
        assert_eq!(run(&mut again, "select count(*) from t"), "300");
    }
}

#[test]
fn a_user_logs_in_while_a_catalog_without_roles_is_unreachable() {
    let (map, _, _) = two_nodes();
    let other = other_node(&map, 1);
    for state in ["The node has never read the catalog.", "The node has a copy."] {
        wait(map.sleep(Duration::from_secs(1)));
        map.is_down.store(true, SeqCst);
        assert_eq!(log_in(&other, "app", "postgres").err(), Some("57P03"), "{state}");
        let mut session = log_in(&other, "postgres", "postgres").expect(state);
        map.is_down.store(false, SeqCst);
        assert_eq!(run(&mut session, "select count(*) from t"), "300", "{state}");
    }
}

#[test]
fn a_login_with_an_outdated_catalog_gains_no_rights() {
    let (map, mut a, _) = two_nodes();
    let other = other_node(&map, 1);
    run(&mut connect(&other), "select count(*) from t");
    run(&mut a, "create user r");
    map.is_down.store(true, SeqCst);
    let mut session = log_in(&other, "postgres", "postgres").unwrap();
    map.is_down.store(false, SeqCst);
    assert_eq!(run(&mut session, "select count(*) from t"), "ERROR:  28000");
    assert_eq!(wait(session.parse("", "table t", &[])).map_err(|it| it.code), Err("28000"));
}

#[test]
fn a_stored_table_with_the_name_of_a_system_table_stays_usable() {
    let map = Arc::default();
    let database = other_node(&map, 1);
    let mut session = connect(&database);
    // An earlier release has chosen the names, so the test replaces them in the stored catalog.
    run(&mut session, "create table xx_cursors (a int); create table xx_class (a int)");
    run(&mut session, "create view w as select a from xx_cursors");
    let rename = |(key, value): (Bytes, Bytes)| {
        let mut value = value.to_vec();
        while let Some(start) = value.windows(3).position(|it| it == b"xx_") {
            value[start..start + 3].copy_from_slice(b"pg_");
        }
        Write::Put(key, value.into())
    };
    let writes = stored_catalog(&map).into_iter().map(rename).collect();
    let transaction = database.begin();
    wait(map.call(Request::Commit { transaction, known: Timestamp(u64::MAX), writes })).unwrap();
    let mut session = connect(&other_node(&map, 2));
    for (text, outcome) in [
        ("insert into pg_cursors values (7)", "INSERT 0 1"),
        ("select * from pg_cursors, w", "7|7"),
        ("select count(*) from pg_catalog.pg_cursors", "0"),
        ("select 'pg_cursors'::regclass = 'public.pg_cursors'::regclass", "t"),
        ("select relname from pg_class where oid = 1259", "pg_class"),
        ("insert into pg_class values (8)", "ERROR:  0A000"),
        ("drop table pg_class", "ERROR:  0A000"),
        ("insert into public.pg_class values (8)", "INSERT 0 1"),
        ("set search_path = public, pg_catalog", "SET"),
        ("table pg_class", "8"),
        ("set search_path = ''", "SET"),
        ("create view public.x as table pg_cursors", "ERROR:  0A000"),
        ("reset search_path", "RESET"),
        ("drop table pg_cursors", "ERROR:  2BP01"),
        ("drop view w", "DROP VIEW"),
        ("alter table pg_cursors rename to cursors", "ALTER TABLE"),
        ("select a, (select count(*) from pg_cursors) from cursors", "7|0"),
    ] {
        assert_eq!(run(&mut session, text), outcome, "{text}");
    }
}

#[test]
fn the_schema_of_a_system_column_chooses_its_table() {
    let (_, mut a, _) = two_nodes();
    assert_eq!(run(&mut a, "select pg_catalog.pg_am.tableoid from pg_am limit 1"), "2601");
    assert_eq!(run(&mut a, "select public.pg_am.tableoid from pg_am"), "ERROR:  42P01");
}

#[test]
fn the_schema_of_a_star_chooses_its_table() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "create schema s; create table s.t as select 7 k");
    assert_eq!(run(&mut a, "select (select s.t.* from public.t limit 1) from s.t"), "7");
    assert_eq!(run(&mut a, "select (select row(s.t.*) from public.t limit 1) from s.t"), "(7)");
    assert_eq!(run(&mut a, "select s.t.* from t"), "ERROR:  42P01");
    run(&mut a, "create view w as select s.t.* from s.t");
    assert_eq!(run(&mut a, "table w"), "7");
}

#[test]
fn another_node_finds_a_new_table_in_the_schema_of_its_user() {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "create user app superuser");
    let mut user = log_in(&other_node(&map, 1), "app", "postgres").unwrap();
    assert_eq!(run(&mut user, "select count(*) from t"), "300");
    run(&mut a, "create schema app; create table app.t (k int)");
    assert_eq!(run(&mut user, "select count(*) from t"), "0");
}

#[test]
fn no_stored_text_has_a_constant_of_a_role() {
    let (_, mut a, _) = two_nodes();
    for text in [
        "create table u (a oid default 'postgres'::regrole)",
        "create table u (a oid check (a <> 'postgres'::regrole::oid))",
        "create view w as select 'postgres'::regrole::text",
    ] {
        assert_eq!(run(&mut a, text), "ERROR:  0A000", "{text}");
    }
    assert_eq!(run(&mut a, "create view w as select 'postgres'::text::regrole"), "CREATE VIEW");
}

#[test]
fn no_permanent_definition_uses_a_temporary_sequence() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "create temp sequence q");
    assert_eq!(run(&mut a, "create temp table own (a int default nextval('q'))"), "CREATE TABLE");
    for text in [
        "create table u (a int default nextval('q'))",
        "create table u (like own including defaults)",
        "create domain d int default nextval('q')",
        "create view w as select nextval('q')",
    ] {
        assert_eq!(run(&mut a, text), "ERROR:  0A000", "{text}");
    }
}

#[test]
fn a_copy_of_a_column_keeps_its_domain() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "create domain d int check (value > 0); create table u (a d)");
    run(&mut a, "create table copied as select a, a + 0 b from u");
    assert_eq!(run(&mut a, "insert into copied values (0, 1)"), "ERROR:  23514");
    assert_eq!(run(&mut a, "insert into copied values (1, 0)"), "INSERT 0 1");
    run(&mut a, "create table mixed as select a from u union select 0");
    assert_eq!(run(&mut a, "insert into mixed values (0)"), "INSERT 0 1");
}

#[test]
fn the_columns_of_system_tables_are_listed_in_the_current_database() {
    let (map, mut a, _) = two_nodes();
    run(&mut a, "create database shop");
    let query = "select distinct table_catalog, domain_catalog, udt_catalog \
        from information_schema.columns";
    for name in ["shop", "postgres"] {
        let mut session = log_in(&other_node(&map, name.len()), "postgres", name).unwrap();
        assert_eq!(run(&mut session, query), format!("{name}|NULL|{name}"));
    }
}

#[test]
fn all_nodes_know_a_login_token_until_it_is_an_hour_old() {
    let (map, ..) = two_nodes();
    let [one, other] = [1, 2].map(|it| wait(other_node(&map, it).accounts("postgres")).unwrap());
    assert!(wait(one.claim_token(10_000, [1; 16])).unwrap());
    for (later, is_forgotten) in [(13_599, false), (13_601, true)] {
        assert!(wait(one.claim_token(later, [1; 16])).unwrap());
        assert_eq!(wait(other.claim_token(10_000, [1; 16])).unwrap(), is_forgotten);
    }
    map.is_down.store(true, SeqCst);
    assert_eq!(wait(one.claim_token(10_000, [2; 16])).map_err(|it| it.code), Err("57P03"));
}

#[test]
fn a_hint_for_the_statistics_of_a_column_gives_a_warning() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (a int)");
    for (clause, answer) in [
        ("a set (n_distinct = -0.02)", "WARNING:  01000\nALTER TABLE"),
        ("a reset (n_distinct)", "WARNING:  01000\nALTER TABLE"),
        ("a set statistics 1000", "WARNING:  01000\nALTER TABLE"),
        ("a set (colour = 1)", "ERROR:  22023"),
        ("b set statistics 1", "ERROR:  42703"),
    ] {
        assert_eq!(run(&mut session, &format!("alter table t alter {clause}")), answer, "{clause}");
    }
}
