//! Temporary tables, whose rows stay with their session while they fit in its memory.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Read, Refusal, Request, Response, Scan, Span, Timestamp, View};
use spanner_sql::{Database, Limits, Map, MemoryFiles, Session, Sizes, review_streamed_rows};

use crate::client::{TestMap, connect, replay, run, run_with_input, spilling, wait, with_peer};

const TRANSCRIPT: &str = include_str!("../tables/temporary.txt");

const TABLE: &str = "create temp table t (k serial primary key, u int unique, v text)";

const FILL: &str = "insert into t (u, v) select n, 'x' from generate_series(1, 100) n";

fn start(session_bytes: Option<usize>) -> (Arc<TestMap>, Database, Session) {
    let map = Arc::<TestMap>::default();
    let mut sizes = Sizes::default();
    sizes.session_bytes = session_bytes;
    let database = Database::with_sizes(map.clone(), Limits::default(), sizes);
    let session = connect(&database);
    (map, database, session)
}

/// Returns the number of commits, and that of reads with locks.
fn costs(map: &TestMap) -> [usize; 2] {
    [map.ages.lock().unwrap().len(), map.locking_reads.load(SeqCst)]
}

fn read_cluster(map: &TestMap, span: &Span) -> Vec<(Bytes, Bytes)> {
    let mut rest = Some(span.clone());
    let mut rows = Vec::new();
    while let Some(span) = rest {
        let reads = vec![Read::Scan(Scan { span, is_reversed: false, limit: 100, filter: None })];
        let request = Request::Read { view: View::Strong, known: Timestamp(u64::MAX), reads };
        let Ok(Response::Read { mut pages, .. }) = wait(map.inner.call(request)) else { panic!() };
        rows.append(&mut pages[0].rows);
        rest = pages.remove(0).rest;
    }
    rows
}

/// Returns the keys of all relations in the cluster. The key of a lease is only an OID.
fn stored_rows(map: &TestMap) -> Vec<(Bytes, Bytes)> {
    let span = Span { start: Bytes::from_static(&[0, 0, 0x40, 0]), end: None };
    let mut rows = read_cluster(map, &span);
    rows.retain(|(key, _)| key.len() > size_of::<u32>());
    rows
}

/// Lets the time pass for which old versions stay readable.
fn outlast_retention(map: &TestMap, database: &Database) {
    wait(map.sleep(Duration::from_secs(61)));
    wait(database.review_temporary_schemas(false));
}

fn other_node(map: &Arc<TestMap>) -> Database {
    let database = Database::new(map.clone(), Limits::default());
    // The map knows a transaction only by its number.
    for _ in 0..1000 {
        database.begin();
    }
    database
}

#[test]
fn temporary_tables_behave_as_in_postgresql_wherever_their_rows_are() {
    for session_bytes in [None, Some(0), Some(1500), Some(3000)] {
        replay(&mut start(session_bytes).2, TRANSCRIPT);
    }
    replay(&mut spilling(MemoryFiles::new(u64::MAX), Limits::default(), Some(500)), TRANSCRIPT);
}

#[test]
fn a_temporary_row_costs_no_commit_and_no_lock() {
    for level in ["serializable", "repeatable read", "read committed"] {
        let (map, _, mut session) = start(None);
        run(&mut session, &format!("set default_transaction_isolation = '{level}'"));
        run(&mut session, &format!("{TABLE}; {FILL}"));
        run(&mut session, "create temp table emptied (k int primary key) on commit delete rows");
        let before = costs(&map);
        for (text, last_line) in [
            ("insert into t (u) values (101)", "INSERT 0 1"),
            ("insert into t (u) values (1) on conflict (u) do update set v = 'y'", "INSERT 0 1"),
            ("update t set k = -k, v = repeat('x', 2000000) where u = 2", "UPDATE 1"),
            ("select length(v) from t where k = -2 for update", "2000000"),
            ("delete from t where u between 2 and 10", "DELETE 9"),
            ("begin; lock t; savepoint s; delete from t; rollback to s; commit", "COMMIT"),
            ("begin; insert into emptied select u from t; commit", "COMMIT"),
            ("begin read only; insert into t (u) values (2); commit", "COMMIT"),
            ("select count(*), max(k) from t", "93|103"),
        ] {
            assert_eq!(run(&mut session, text).lines().last(), Some(last_line), "{level}: {text}");
            assert_eq!(costs(&map), before, "{level}: {text}");
        }
        run(&mut session, "set default_transaction_read_only = on");
        let input = vec!["200\n".into()];
        assert_eq!(run_with_input(&mut session, "copy t (u) from stdin", input), "COPY 1");
        assert_eq!(costs(&map), before, "{level}");
        assert_eq!(stored_rows(&map).len(), 0, "{level}");
    }
}

#[test]
fn a_read_only_transaction_copies_no_row_into_a_permanent_table() {
    let (_, _, mut session) = start(None);
    run(&mut session, "create table p (k int); set default_transaction_read_only = on");
    let input = vec!["1\n".into()];
    assert_eq!(run_with_input(&mut session, "copy p from stdin", input), "ERROR:  25006");
}

#[test]
fn the_memory_of_temporary_rows_is_counted_until_they_are_gone() {
    let (map, database, mut session) = start(None);
    for removal in ["drop table t", "discard temp", "discard all"] {
        run(&mut session, &format!("{TABLE}; {FILL}"));
        assert!(database.held_bytes() > 10_000);
        run(&mut session, "delete from t where u > 1");
        outlast_retention(&map, &database);
        assert!(database.held_bytes() < 1000);
        run(&mut session, removal);
        outlast_retention(&map, &database);
        assert_eq!(database.held_bytes(), 0, "{removal}");
    }
    run(&mut session, &format!("{TABLE}; {FILL}"));
    drop(session);
    assert_eq!(database.held_bytes(), 0);
}

#[test]
fn a_table_that_outgrows_its_session_moves_to_the_cluster() {
    let (map, database, mut session) = start(Some(50_000));
    run(&mut session, &format!("{TABLE}; {FILL}; create temp table small as select 1"));
    assert_eq!(stored_rows(&map).len(), 0);
    let growth = "insert into t (u) select generate_series(101, 1000)";
    *map.refusal.lock().unwrap() = Some(Refusal::Unavailable("no leader".into()));
    assert_eq!(run(&mut session, growth), "ERROR:  57P03");
    assert_eq!(run(&mut session, "select count(*) from t"), "100");
    assert_eq!(run(&mut session, growth), "INSERT 0 900");
    assert_eq!(stored_rows(&map).len(), 2000);
    outlast_retention(&map, &database);
    assert!(database.held_bytes() < 1000);
    assert_eq!(run(&mut session, "select count(*), sum(u) from t, small"), "1000|500500");
    drop(session);
    wait(database.review_temporary_schemas(false));
    assert_eq!(stored_rows(&map).len(), 0);
}

#[test]
fn all_sessions_together_keep_an_eighth_of_the_memory_of_their_node() {
    let limits = Limits { node_bytes: 2 << 20, ..Limits::default() };
    let database = Database::new(Arc::<TestMap>::default(), limits);
    let mut sessions = Vec::from_iter((0..20).map(|_| connect(&database)));
    for session in &mut sessions {
        run(session, &format!("{TABLE}; {FILL}"));
        assert_eq!(run(session, "select count(*) from t"), "100");
    }
    assert!((1 << 17..=1 << 18).contains(&database.held_bytes()), "{}", database.held_bytes());
}

#[test]
fn a_commit_writes_both_kinds_of_rows_or_neither() {
    let (map, _, mut session) = start(None);
    run(&mut session, &format!("{TABLE}; create table p (k int)"));
    let both = "begin; insert into t (u) values (1); insert into p values (1)";
    let counts = "select (select count(*) from t), (select count(*) from p)";
    for (refusal, answer, rows) in [
        (Some(Refusal::Unavailable("no leader".into())), "ERROR:  57P03", "0|0"),
        (None, "COMMIT", "1|1"),
    ] {
        run(&mut session, both);
        *map.refusal.lock().unwrap() = refusal;
        assert_eq!(run(&mut session, "commit"), answer);
        assert_eq!(run(&mut session, counts), rows);
    }
    // A commit that only confirms its locks has no effect in the cluster.
    run(&mut session, "begin; delete from t using p");
    *map.refusal.lock().unwrap() = Some(Refusal::Unknown("no answer".into()));
    assert_eq!(run(&mut session, "commit"), "ERROR:  40001");
    assert_eq!(run(&mut session, counts), "1|1");

    run(&mut session, "begin; delete from t; delete from p");
    *map.refusal.lock().unwrap() = Some(Refusal::Unknown("no answer".into()));
    assert_eq!(run(&mut session, "commit"), "ERROR:  40003");
    assert_eq!(run(&mut session, counts), "ERROR:  57P01");
}

#[test]
fn a_retried_statement_writes_its_temporary_rows_once() {
    let (map, _, mut session) = start(None);
    run(&mut session, &format!("{TABLE}; create table p as select 1 k"));
    *map.refusal.lock().unwrap() = Some(Refusal::Aborted("it is wounded".into()));
    let moving = "with d as (delete from p returning k) insert into t (v) select k from d";
    assert_eq!(run(&mut session, moving), "INSERT 0 1");
    run(&mut session, "begin; insert into t (v) values (2)");
    *map.read_refusal.lock().unwrap() = Some(Refusal::Aborted("it is wounded".into()));
    assert_eq!(run(&mut session, "update p set k = 0; commit"), "UPDATE 0\nCOMMIT");
    assert_eq!(run(&mut session, "select v from t order by v"), "1\n2");
}

#[test]
fn the_definitions_of_other_sessions_reach_temporary_rows() {
    let (map, _, mut owner) = start(None);
    let mut other = connect(&other_node(&map));
    run(&mut other, "create domain d int; create type e as enum ('a', 'b')");
    run(&mut owner, "create temp table t (k e primary key, u int unique)");
    run(&mut owner, "insert into t values ('a', 1), ('b', 2)");
    assert_eq!(run(&mut owner, "table t"), "a|1\nb|2");
    run(&mut other, "drop type e cascade");
    assert_eq!(run(&mut owner, "table t"), "1\n2");
    assert_eq!(run(&mut owner, "update t set u = 3 where u = 1"), "UPDATE 1");
    assert_eq!(run(&mut owner, "select * from t order by u"), "2\n3");

    run(&mut owner, "alter table t add n d; update t set n = u");
    assert_eq!(run(&mut other, "alter domain d add check (value < 3)"), "ERROR:  23514");
}

#[test]
fn a_cascading_drop_by_another_session_keeps_all_other_values() {
    let function = "create function s.f(int) returns int immutable language sql return $1 + 1";
    let generated = "k int generated always as (s.f(u)) stored primary key";
    let label = "k s.e default 'a', primary key (k, u)";
    for (key, removal) in [
        (label, "drop type s.e cascade"),
        (label, "alter type s.e add value 'b' before 'a'; drop schema s cascade"),
        ("k s.d default 1, primary key (u, k)", "drop domain s.d cascade"),
        ("k citext default 'a', primary key (k, u)", "drop extension citext cascade"),
        (generated, "drop function s.f cascade"),
    ] {
        for session_bytes in [None, Some(0)] {
            let (map, _, mut owner) = start(session_bytes);
            let mut other = connect(&other_node(&map));
            run(&mut other, "create schema s; create type s.e as enum ('a')");
            run(&mut other, &format!("create domain s.d int; create extension citext; {function}"));
            run(&mut owner, &format!("create temp table t (u int unique, {key})"));
            run(&mut owner, "insert into t (u) values (1), (2)");
            run(&mut owner, "alter table t add w int not null default 7; create index on t (w)");
            assert!(!run(&mut other, removal).contains("ERROR"), "{removal}");
            assert_eq!(run(&mut owner, "table t order by u"), "1|7\n2|7", "{removal}");
            run(&mut owner, "update t set u = 3 where u = 1; insert into t values (1, 8)");
            let by_index = "select * from t where w = 7 order by u";
            assert_eq!(run(&mut owner, by_index), "2|7\n3|7", "{removal}");
            run(&mut owner, "delete from t where u = 2; alter table t add primary key (w)");
            assert_eq!(run(&mut owner, "table t order by w"), "3|7\n1|8", "{removal}");
        }
    }
}

#[test]
fn a_move_starts_again_if_another_session_rewrites_its_first_part() {
    let map = Arc::<TestMap>::default();
    let mut sizes = Sizes::default();
    sizes.session_bytes = Some(50_000);
    sizes.part_keys = 30;
    let database = Database::with_sizes(map.clone(), Limits::default(), sizes);
    let mut owner = connect(&database);
    let mut other = connect(&database);
    run(&mut other, "create type e as enum ('a')");
    run(&mut owner, "create temp table t (k e default 'a', u int, v text, primary key (k, u))");
    run(&mut owner, &format!("create index on t (v); {FILL}"));
    run(&mut owner, "begin; insert into t (u, v) select generate_series(101, 200), 'y'");
    *map.after_commit.lock().unwrap() = Some(Box::new(move || {
        assert!(run(&mut other, "drop type e cascade").ends_with("DROP TYPE"));
    }));
    assert_eq!(run(&mut owner, "commit"), "ERROR:  40001");
    run(&mut owner, "insert into t select generate_series(101, 200), 'y'");
    assert_eq!(stored_rows(&map).len(), 400);
    assert_eq!(run(&mut owner, "select count(*), sum(u) from t where v = 'x'"), "100|5050");
}

#[test]
fn every_past_state_of_a_temporary_table_stays_readable() {
    let large = "update t set v = repeat(u::text, 600000) where u = 11";
    let changes = [
        &format!("{TABLE}; {FILL}"),
        "update t set v = 'y' where u % 3 = 0",
        "delete from t where u % 5 = 0",
        large,
        "update t set u = -u, v = left(v, 5)",
        "alter table t alter u type numeric(9, 1)",
        &format!("truncate t; {FILL}"),
        "insert into t (u) select generate_series(101, 500)",
        "delete from t where u < 50",
        &format!("drop table t; {TABLE}; {FILL}"),
    ];
    let queries = "select k, u, md5(v) from t order by k desc; select v from t where k = 10;
        select count(*), sum(u) from t; select k from t where u < 12 order by u limit 5";
    for session_bytes in [None, Some(50_000), Some(1_500_000), Some(0)] {
        let mut sizes = Sizes::default();
        sizes.session_bytes = session_bytes;
        sizes.page_rows = 7;
        let map = Arc::<TestMap>::default();
        let mut session = connect(&Database::with_sizes(map.clone(), Limits::default(), sizes));
        let mut states = Vec::new();
        for change in changes {
            wait(map.sleep(Duration::from_secs(1)));
            assert!(!run(&mut session, change).contains("ERROR"), "{change}");
            let time = run(&mut session, "show spanner.commit_timestamp");
            states.push((change, time, run(&mut session, queries)));
        }
        for (change, time, state) in states {
            run(&mut session, &format!("set spanner.read_timestamp = '{time}'"));
            assert_eq!(run(&mut session, queries), state, "{session_bytes:?}: {change}");
        }
        assert_eq!(run(&mut session, "delete from t"), "ERROR:  25006");
    }
}

#[test]
fn old_temporary_rows_end_with_the_retention_unless_a_transaction_reads_them() {
    let growth = "insert into t (u) select generate_series(101, 999)";
    for change in ["delete from t", "drop table t", growth] {
        let (map, database, mut session) = start(Some(40_000));
        run(&mut session, &format!("{TABLE}; {FILL}"));
        let time = run(&mut session, "show spanner.commit_timestamp");
        wait(map.sleep(Duration::from_secs(1)));
        run(&mut session, change);
        run(&mut session, &format!("set spanner.read_timestamp = '{time}'; commit; begin"));
        assert_eq!(run(&mut session, "select count(*) from t"), "100", "{change}");
        outlast_retention(&map, &database);
        assert_eq!(run(&mut session, "select count(*) from t; commit"), "100\nCOMMIT", "{change}");
        outlast_retention(&map, &database);
        assert!(database.held_bytes() < 1000, "{change}");
        assert_eq!(run(&mut session, "select count(*) from t"), "ERROR:  72000", "{change}");
    }
}

#[test]
fn a_new_index_or_column_of_a_temporary_table_need_not_fit_in_a_transaction() {
    let column = format!("alter table t add w text default '{}'", "y".repeat(1100));
    for level in ["serializable", "repeatable read", "read committed"] {
        for (definition, query) in [
            ("create index on t (v)", "select count(*) from t where v = 'x'"),
            (&column, "select count(w) from t"),
        ] {
            let limits = Limits { transaction_bytes: 60_000, ..Limits::default() };
            let mut sizes = Sizes::default();
            sizes.staged_bytes = Some(30_000);
            sizes.page_rows = 20;
            let map = Arc::<TestMap>::default();
            let database = Database::with_sizes(map, limits, sizes);
            let mut session = connect(&database);
            run(&mut session, "create temp table t (k serial primary key, v text)");
            for _ in 0..5 {
                run(&mut session, "insert into t (v) select 'x' from generate_series(1, 80)");
            }
            run(&mut session, &format!("begin isolation level {level}; set enable_seqscan = off"));
            run(&mut session, "select from pg_class limit 1; savepoint s");
            for end in ["rollback to s", "commit"] {
                assert!(!run(&mut session, definition).contains("ERROR"), "{level}: {query}");
                assert_eq!(run(&mut session, query), "400", "{level}");
                assert!(!run(&mut session, end).contains("ERROR"), "{level}: {query}");
                let change = "update t set k = -k where k in (1, -1); select count(*) from t";
                assert_eq!(run(&mut session, change), "UPDATE 1\n400", "{level}: {query}");
            }
            assert_eq!(run(&mut session, query), "400", "{level}");
        }
    }
}

#[test]
fn every_session_sees_the_size_of_a_temporary_table() {
    let (map, database, mut owner) = start(None);
    run(&mut owner, &format!("{TABLE}; {FILL}"));
    let query = "select pg_table_size(oid), pg_indexes_size(oid) from pg_class where relname = 't'";
    let sizes = run(&mut owner, query);
    assert!(!sizes.starts_with('0'));
    assert_eq!(run(&mut connect(&database), query), sizes);
    assert_eq!(run(&mut connect(&with_peer(&map, &database)), query), sizes);
}

#[test]
fn statistics_and_sizes_count_temporary_rows() {
    let (_, _, mut session) = start(None);
    run(&mut session, &format!("{TABLE}; {FILL}"));
    run(&mut session, "analyze t");
    let query = "select n_distinct <> 0, pg_table_size('t') > 1000 from pg_stats \
        where tablename = 't' and attname = 'u'";
    assert_eq!(run(&mut session, query), "t|t");
}

#[test]
fn a_new_index_or_column_keeps_to_the_memory_of_its_session() {
    let mut sizes = Sizes::default();
    sizes.staged_bytes = Some(0);
    sizes.page_rows = 3;
    sizes.session_bytes = Some(50_000);
    let map = Arc::<TestMap>::default();
    let database = Database::with_sizes(map.clone(), Limits::default(), sizes);
    replay(&mut connect(&database), TRANSCRIPT);
    let column = format!("alter table t add w text default '{}'", "y".repeat(2000));
    for definition in ["create index on t (v)", &column] {
        let mut session = connect(&database);
        run(&mut session, &format!("{TABLE}; {FILL}"));
        let held = database.held_bytes();
        let failing = "create index concurrently on t ((1 / (100 - u)))";
        assert_eq!(run(&mut session, failing), "ERROR:  22012");
        assert_eq!(database.held_bytes(), held);
        run(&mut session, &format!("begin; {definition}; rollback"));
        assert_eq!(database.held_bytes(), held);
        assert!(!run(&mut session, definition).contains("ERROR"));
        outlast_retention(&map, &database);
        assert!(database.held_bytes() < 1000);
        assert_eq!(run(&mut session, "select count(*) from t where v = 'x'"), "100");
    }
}

#[test]
fn an_index_that_is_large_enough_to_be_packed_stays_in_its_session() {
    let map = Arc::<TestMap>::default();
    let mut sizes = Sizes::default();
    sizes.page_rows = 50;
    let mut session = connect(&Database::with_sizes(map.clone(), Limits::default(), sizes));
    run(&mut session, &format!("{TABLE}; {FILL}; set enable_seqscan = off"));
    assert_eq!(run(&mut session, "create index by_v on t (v)"), "CREATE INDEX");
    let query = "select count(*) from t where v = 'x'";
    assert!(run(&mut session, &format!("explain {query}")).contains("by_v"));
    assert_eq!(run(&mut session, query), "100");
    assert_eq!(stored_rows(&map).len(), 0);
}

#[test]
fn a_commit_whose_rows_fit_beside_the_old_ones_moves_no_table() {
    for change in [
        "delete from t where u > 1",
        "update t set v = 'y'",
        "update t set k = -k, u = -u",
        &format!("truncate t; {FILL}"),
        &format!("drop table t; {TABLE}; {FILL}"),
        "alter table t alter u type bigint",
        "reindex table t",
        "insert into earlier select k, u from t; delete from t",
    ] {
        let (map, database, mut session) = start(Some(80_000));
        run(&mut session, "create temp table earlier (k int primary key, u int unique)");
        run(&mut session, &format!("{TABLE}; {FILL}"));
        assert!(database.held_bytes() > 30_000);
        assert!(!run(&mut session, change).contains("ERROR"), "{change}");
        assert_eq!(stored_rows(&map).len(), 0, "{change}");
        assert!(database.held_bytes() <= 80_000, "{change}");
        outlast_retention(&map, &database);
        assert!(database.held_bytes() <= 45_000, "{change}");
    }
}

#[test]
fn a_move_without_a_response_ends_the_session() {
    let (map, _, mut session) = start(Some(1000));
    run(&mut session, TABLE);
    *map.refusal.lock().unwrap() = Some(Refusal::Unknown("no answer".into()));
    assert_eq!(run(&mut session, FILL), "ERROR:  57P01");
}

#[test]
fn another_session_sees_no_value_of_a_temporary_sequence() {
    let (_, database, mut owner) = start(None);
    run(&mut owner, &format!("{TABLE}; {FILL}"));
    let query = "select pg_sequence_last_value(oid) from pg_class where relkind = 'S'";
    assert_eq!(run(&mut owner, query), "100");
    assert_eq!(run(&mut connect(&database), query), "NULL");
}

#[test]
fn a_survivor_keeps_its_rows_although_it_lacks_a_temporary_sequence() {
    let (map, _, mut session) = start(None);
    run(&mut session, &format!("{TABLE}; create table p as select 1"));
    let recent = stored_rows(&map).into_iter();
    assert_eq!(review_streamed_rows(recent, |span| read_cluster(&map, span)), Some(Vec::new()));
}

#[test]
fn temporary_rows_stay_in_the_cluster_until_their_lease_ends() {
    let (map, _, mut session) = start(Some(0));
    run(&mut session, &format!("{TABLE}; {FILL}"));
    assert_eq!(stored_rows(&map).len(), 201);
    assert_eq!(run(&mut session, "delete from t where u > 50"), "DELETE 50");
    assert_eq!(stored_rows(&map).len(), 101);

    let collector = other_node(&map);
    wait(map.sleep(Duration::from_secs(400)));
    run(&mut connect(&collector), "select count(*) from pg_class");
    wait(collector.review_temporary_schemas(true));
    assert_eq!(stored_rows(&map), []);
}
