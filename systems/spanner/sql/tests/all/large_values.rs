//! Values that are stored outside their rows.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use bytes::Bytes;
use spanner_keys::{Read, Request, Response, Scan, Span, Timestamp, View, Write};
use spanner_sql::{CATALOG_END, Database, Limits, Map, MemoryFiles, Session, Sizes, count_chunks};

use crate::client::{
    Lines, TestMap, connect, replay, run, run_with_input, spilling, wait, with_sample,
};

/// Returns a map and two sessions. The table `t` has two rows, each with 2 MB of one letter.
fn two_large_rows() -> (Arc<TestMap>, Session, Session) {
    let map = Arc::<TestMap>::default();
    let database = Database::new(map.clone(), Limits::default());
    let mut session = connect(&database);
    let setup = "create table t (k int primary key, n int, body text);
        insert into t values (1, 0, repeat('a', 2000000)), (2, 0, repeat('b', 2000000))";
    assert_eq!(run(&mut session, setup), "CREATE TABLE\nINSERT 0 2");
    (map, session, connect(&database))
}

/// Returns all keys of a map with their values.
fn entries(map: &TestMap) -> Vec<(Bytes, Bytes)> {
    let mut entries = Vec::new();
    let mut rest = Some(Span::default());
    while let Some(span) = rest {
        let reads = vec![Read::Scan(Scan { span, is_reversed: false, limit: 100, filter: None })];
        let read = Request::Read { view: View::Strong, known: Timestamp(u64::MAX), reads };
        let Ok(Response::Read { mut pages, .. }) = wait(map.call(read)) else { panic!() };
        let page = pages.remove(0);
        assert!(page.rows.iter().all(|(_, value)| value.len() <= 1 << 20));
        entries.extend(page.rows);
        rest = page.rest;
    }
    entries
}

/// Returns the millions of bytes in the whole map.
fn megabytes(map: &TestMap) -> usize {
    entries(map).iter().map(|(_, value)| value.len()).sum::<usize>() / 1_000_000
}

/// Removes the chunks from a map, so that a statement fails if it reads one.
fn lose_chunks(map: &Arc<TestMap>) {
    let chunks = entries(map).into_iter().filter(|(_, value)| value.len() > 100_000);
    let writes = chunks.map(|(key, _)| Write::Delete(key)).collect();
    let transaction = Database::new(map.clone(), Limits::default()).begin();
    wait(map.call(Request::Commit { transaction, known: Timestamp(u64::MAX), writes })).unwrap();
}

#[test]
fn each_change_keeps_the_values_of_its_rows_and_frees_the_others() {
    for (change, letters) in [
        ("update t set n = 1", "ab"),
        ("update t set k = 3 - k", "ba"),
        ("update t set body = repeat('c', 2000000) where k = 1", "cb"),
        ("update t set body = null where k = 1", "b"),
        ("delete from t where body like 'b%'", "a"),
        ("insert into t values (1) on conflict (k) do update set body = upper(t.body)", "Ab"),
        ("merge into t using (values (2)) s (k) on t.k = s.k when matched then delete", "a"),
        ("begin; savepoint s; update t set body = upper(body); rollback to s; commit", "ab"),
        ("update t set body = upper(body); update t set body = translate(body, 'A', 'c')", "cB"),
        ("create unique index on t (md5(body)); delete from t where k = 1", "b"),
        ("alter table t alter n type text", "ab"),
        ("alter table t add c int default 1; update t set c = 2", "ab"),
        ("begin; update t set n = 1; update t set n = 2; delete from t where k = 1; commit", "b"),
        ("update t set n = u.k from t u where u.k = 3 - t.k and u.body like 'a%'", "ab"),
        (
            "with gone as (delete from t returning *) insert into t select -k, n, body from gone",
            "ba",
        ),
        ("create view v as select k, n from t where body like 'a%'; delete from v", "b"),
        ("alter table t add check (body > 'A'), add unique (n, k); update t set n = 1", "ab"),
        (
            "create function f() returns trigger language plpgsql
                as 'begin new.body := upper(old.body); return new; end';
            create trigger f before update on t for each row execute function f();
            update t set n = 1 where k = 1",
            "Ab",
        ),
        (
            "create function f() returns int language plpgsql as 'begin return 2; end';
            update t set n = 1; update t set n = f()",
            "ab",
        ),
        (
            "alter table t rename to old;
            create table t (k int, n int, body text) partition by list (n);
            create table a partition of t for values in (0); create table b partition of t default;
            insert into t table old; drop table old; update t set n = 1 where k = 1",
            "ab",
        ),
        ("update t set body = upper(body); alter table t drop constraint t_pkey", "AB"),
        ("truncate t", ""),
        ("drop table t; create table t (k int, body text)", ""),
    ] {
        let (map, mut session, _) = two_large_rows();
        assert!(!run(&mut session, change).contains("ERROR"), "{change}");
        let whole = "select left(body, 1) from t where body = repeat(left(body, 1), 2000000)";
        let found = run(&mut session, &format!("{whole} order by k"));
        assert_eq!(found.replace('\n', ""), letters, "{change}");
        assert_eq!(megabytes(&map), 2 * letters.len(), "{change}");
    }
}

/// Checks that the rows of a map point to as many chunks as it has.
fn assert_that_no_chunk_is_left(map: &TestMap) {
    let mut entries = entries(map);
    entries.retain(|(key, _)| key[..] > *CATALOG_END);
    let pointed: usize = entries.iter().map(|(key, value)| count_chunks(key, value)).sum();
    // The number of an index follows the OID of its table.
    let stored = entries.iter().filter(|it| it.0.get(size_of::<u32>()) == Some(&u8::MAX)).count();
    assert_eq!(stored, pointed);
}

#[test]
fn answers_with_all_values_outside_their_rows_are_those_of_postgresql() {
    for transcript in [
        include_str!("../transcript.txt"),
        include_str!("../keys.txt"),
        include_str!("../tables/changes.txt"),
        include_str!("../tables/unique.txt"),
        include_str!("../tables/queue.txt"),
        include_str!("../tables/firing.txt"),
        include_str!("../tables/partitions.txt"),
        include_str!("../tables/new_columns.txt"),
        include_str!("../routines/triggers.txt"),
    ] {
        for spilled_bytes in [None, Some(0)] {
            let mut sizes = Sizes::default();
            sizes.row_bytes = 0;
            sizes.chunk_bytes = 5;
            sizes.work_bytes = spilled_bytes;
            sizes.buffer_bytes = spilled_bytes;
            let mut map = TestMap::default();
            map.files = Some(Box::new(MemoryFiles::new(u64::MAX)));
            let map = Arc::new(map);
            let database = Database::with_sizes(map.clone(), Limits::default(), sizes);
            replay(&mut connect(&database), transcript);
            assert_that_no_chunk_is_left(&map);
        }
    }
}

#[test]
fn batches_fill_an_index_and_a_column_while_a_client_replaces_values() {
    let mut sizes = Sizes::default();
    sizes.row_bytes = 0;
    sizes.page_rows = 10;
    sizes.staged_bytes = Some(2000);
    for (definition, query, answer) in [
        (
            "create unique index concurrently on t (v)",
            "select k from t where v in (1, -1, -99)",
            "99\n1",
        ),
        (
            "alter table t add w text default repeat('w', 2000)",
            "select sum(v), sum(length(w)) from t",
            "4850|200000",
        ),
    ] {
        let map = Arc::<TestMap>::default();
        let database = Database::with_sizes(map.clone(), Limits::default(), sizes);
        let [mut builder, mut other] = [connect(&database), connect(&database)];
        run(&mut builder, "create table t (k int primary key, v int)");
        run(&mut builder, "insert into t select i, i from generate_series(1, 100) i");
        let update = "update t set v = -v where k in (1, 99)";
        let action = move || assert_eq!(run(&mut other, update), "UPDATE 2");
        *map.before_commit.lock().unwrap() = Some((2, Box::new(action)));
        assert!(!run(&mut builder, definition).contains("ERROR"), "{definition}");
        assert_eq!(run(&mut builder, query), answer);
        assert_that_no_chunk_is_left(&map);
    }
}

#[test]
fn the_values_of_a_dropped_column_go_with_an_update_or_with_vacuum_full() {
    let (map, mut session, _) = two_large_rows();
    run(&mut session, "alter table t drop body");
    assert_eq!(run(&mut session, "update t set n = 1 where k = 1"), "UPDATE 1");
    assert_eq!(megabytes(&map), 2);
    assert_eq!(run(&mut session, "vacuum full t"), "VACUUM");
    assert_eq!(megabytes(&map), 0);
    assert_eq!(run(&mut session, "select * from t"), "1|1\n2|0");
}

#[test]
fn a_query_reads_only_the_large_values_that_it_needs() {
    let (map, mut session, _) = two_large_rows();
    let mut calls = |query: &str| {
        run(&mut session, query);
        let before = map.calls.load(SeqCst);
        assert!(!run(&mut session, query).contains("ERROR"));
        map.calls.load(SeqCst) - before
    };
    assert_eq!(calls("select k, n from t"), 1);
    assert_eq!(calls("select body from t"), 3);
    assert_eq!(calls("select body from t where md5(k::text) = md5('1')"), 2);
}

#[test]
fn a_change_reads_and_writes_no_large_value_that_it_only_keeps_or_removes() {
    let (map, mut session, _) = two_large_rows();
    lose_chunks(&map);
    let statements = "\
        select length(body) from t;\nERROR:  XX001\n\
        update t set n = k returning n;\n1\n2\nUPDATE 2\n\
        create index on t (n);\nCREATE INDEX\n\
        alter table t add check (n > 0);\nALTER TABLE\n\
        create table p as select n from t;\nSELECT 2\n\
        alter table p add primary key (n);\nALTER TABLE\n\
        alter table t add foreign key (n) references p on update cascade;\nALTER TABLE\n\
        update p set n = n + 2;\nUPDATE 2\n\
        delete from p;\nERROR:  23503\n\
        delete from t returning length(body);\nERROR:  XX001\n\
        delete from t where n = 3;\nDELETE 1\n\
        update t set body = 'new';\nUPDATE 1\n\
        select * from t;\n2|4|new";
    replay(&mut session, statements);
}

#[test]
fn an_index_refuses_a_large_value_and_an_error_does_not_repeat_it() {
    let (_, mut session, _) = two_large_rows();
    let statements = "\
        create index on t (body);\nERROR:  54000\n\
        create table u (body text unique);\nCREATE TABLE\n\
        insert into u select body from t;\nERROR:  54000\n\
        alter table t alter n set not null;\nALTER TABLE";
    replay(&mut session, statements);
    let mut detail = |text: &str| {
        wait(session.query(text, &mut Lines::default())).unwrap_err().detail.clone().unwrap()
    };
    let shown = format!("Failing row contains (3, null, {}...).", "c".repeat(64));
    assert!(detail("insert into t values (3, null, repeat('c', 2000000))") == shown);
    assert!(detail("update t set n = null") == "Failing row contains (1, null, ...).");
}

#[test]
fn a_summary_waits_for_the_rows_before_it() {
    let (_, mut session, _) = two_large_rows();
    // Each group has a large row, and then short ones.
    let rows = "insert into t select i, i / 20, repeat('c', case i % 20 when 0 then 2200000 end)
        from generate_series(100, 399) i";
    assert_eq!(run(&mut session, rows), "INSERT 0 300");
    let counts = "select count(*), sum(c) from (select count(*) c from t group by n) groups";
    let answer = run(&mut session, &format!("begin read only; {counts}"));
    assert_eq!(answer, "BEGIN\n16|302");
}

#[test]
fn changes_of_more_large_values_than_fit_into_memory_succeed() {
    let limits = Limits { statement_bytes: 20 << 20, ..Limits::default() };
    let statements = "\
        create table t (k int primary key, n int, body text);\nCREATE TABLE\n\
        insert into t values (0, 0, repeat('a', 1500000));\nINSERT 0 1\n\
        insert into t select 1, n, body from t;\nINSERT 0 1\n\
        insert into t select k + 2, n, body from t;\nINSERT 0 2\n\
        insert into t select k + 4, n, body from t;\nINSERT 0 4\n\
        insert into t select k + 8, n, body from t;\nINSERT 0 8\n\
        insert into t select k + 16, n, body from t order by -k;\nINSERT 0 16\n\
        update t set k = k + 1;\nUPDATE 32\n\
        update t set n = 1;\nUPDATE 32\n\
        alter table t alter n type text;\nALTER TABLE\n\
        select sum(length(body)) from t;\n48000000";
    replay(&mut spilling(MemoryFiles::new(u64::MAX), limits, None), statements);
}

#[test]
fn a_snapshot_and_a_cursor_read_a_value_that_has_been_replaced() {
    let (_, mut reader, mut writer) = two_large_rows();
    run(&mut reader, "begin isolation level repeatable read; select k from t");
    assert_eq!(run(&mut writer, "update t set body = upper(body)"), "UPDATE 2");
    assert_eq!(run(&mut reader, "select right(body, 1) from t"), "a\nb");
    let cursor = "begin; update t set body = repeat(k::text, 5000000);
        declare c cursor for select right(body, 1) from t; fetch c; delete from t; fetch c";
    assert_eq!(run(&mut writer, cursor), "BEGIN\nUPDATE 2\nDECLARE CURSOR\n1\nDELETE 2\n2");
}

/// Returns a map whose table `t` has 20 rows of 2 MB, and a session with memory for a few of them.
fn with_little_memory(sizes: Sizes) -> (Arc<TestMap>, Session, Session) {
    let (map, mut session, _) = two_large_rows();
    let rows = "insert into t select i, 0, body from t, generate_series(3, 20) i where k = 1";
    assert_eq!(run(&mut session, rows), "INSERT 0 18");
    let limits =
        Limits { statement_bytes: 16 << 20, transaction_bytes: 16 << 20, ..Limits::default() };
    let small = connect(&Database::with_sizes(map.clone(), limits, sizes));
    (map, small, session)
}

#[test]
fn a_scan_holds_few_large_values_at_a_time() {
    let (_, mut small, _) = with_little_memory(Sizes::default());
    assert_eq!(run(&mut small, "select sum(length(body)) from t"), "40000000");
}

#[test]
fn a_lookup_holds_few_large_values_at_a_time() {
    let (_, mut small, _) = with_little_memory(Sizes::default());
    run(&mut small, "create index on t (n); insert into t values (0, 0, 'short')");
    for (from, answer) in [
        ("generate_series(0, 21) i left join t on k = i", "22|40000005"),
        ("generate_series(0, 1) i left join t on n = i", "22|40000005"),
        ("generate_series(0, 1) i left join t on n = i and ascii(body) = 98 + i", "2|2000000"),
        ("generate_series(0, 1) i left join t on n = i and ascii(body) = 99 + i", "2|NULL"),
    ] {
        let query = format!("select count(*), sum(octet_length(body)) from {from}");
        assert!(run(&mut small, &format!("explain {query}")).contains("Lookup Left Join"));
        assert_eq!(run(&mut small, &query), answer, "{from}");
    }
}

#[test]
fn the_build_of_a_unique_index_holds_only_its_keys() {
    let mut sizes = Sizes::default();
    sizes.staged_bytes = Some(0);
    let (map, mut small, mut other) = with_little_memory(sizes);
    let action = move || assert_eq!(run(&mut other, "update t set n = 1"), "UPDATE 20");
    *map.before_commit.lock().unwrap() = Some((1, Box::new(action)));
    let index = "create unique index concurrently on t (k, left(body, 1))";
    assert_eq!(run(&mut small, index), "CREATE INDEX");
    let duplicate = "create unique index on t (left(body, 1))";
    let error = wait(small.query(duplicate, &mut Lines::default())).unwrap_err();
    assert!(error.detail.as_ref().unwrap().ends_with("=(a) already exists."), "{error:?}");
}

#[test]
fn large_values_make_a_table_large_for_a_new_column() {
    let (_, mut small, _) = with_little_memory(Sizes::default());
    let column = "alter table t add w text default repeat('w', 2000)";
    assert_eq!(run(&mut small, column), "ALTER TABLE");
    assert_eq!(run(&mut small, "select sum(length(w)) from t"), "40000");
}

#[test]
fn large_values_make_a_table_large_for_a_concurrent_index() {
    let (map, mut builder, mut other) = two_large_rows();
    // A build that is not concurrent has only one commit.
    let action = move || assert_eq!(run(&mut other, "update t set n = k"), "UPDATE 2");
    *map.before_commit.lock().unwrap() = Some((1, Box::new(action)));
    let index = "create index concurrently on t (left(body, 1))";
    assert_eq!(run(&mut builder, index), "CREATE INDEX");
    assert_eq!(run(&mut builder, "select n from t where left(body, 1) = 'b'"), "2");
}

#[test]
fn a_new_column_that_overfills_a_row_rewrites_its_table() {
    let mut sizes = Sizes::default();
    sizes.page_rows = 10;
    sizes.staged_bytes = Some(2000);
    // Batches do not see a row that the transaction itself has written.
    for end_of_insert in ["commit; begin;", ""] {
        let map = Arc::<TestMap>::default();
        let session = &mut connect(&Database::with_sizes(map.clone(), Limits::default(), sizes));
        run(session, "create table t (k int primary key, body text)");
        run(session, "insert into t select generate_series(1, 30)");
        let change = format!(
            "begin; insert into t values (31, repeat('x', 1048000)); {end_of_insert}
            alter table t add w text default repeat('w', 2000); commit"
        );
        assert!(run(session, &change).ends_with("ALTER TABLE\nCOMMIT"));
        assert_that_no_chunk_is_left(&map);
        assert_eq!(
            run(session, "select sum(length(w)), sum(length(body)) from t"),
            "62000|1048000"
        );
    }
}

#[test]
fn values_of_64_mebibytes_are_stored_and_larger_ones_are_refused() {
    let (_, mut session, _) = two_large_rows();
    let line = |bytes: usize| vec![format!("3\t0\t{}\n", "x".repeat(bytes))];
    assert_eq!(run_with_input(&mut session, "copy t from stdin", line(66 << 20)), "ERROR:  54000");
    let statements = "\
        create table b (k int, a text, b bytea, c jsonb);\nCREATE TABLE\n\
        insert into b (k, a) values (1, repeat('x', 64 << 20));\nINSERT 0 1\n\
        update b set b = convert_to(a, 'UTF8'), c = jsonb_build_object('a', a);\nUPDATE 1\n\
        select length(b), c ->> 'a' = a from b;\n67108864|t\n\
        create function f() returns trigger language plpgsql as 'begin return new; end';\n\
        CREATE FUNCTION\n\
        create trigger f before update on b for each row execute function f();\nCREATE TRIGGER\n\
        update b set k = 2;\nUPDATE 1\n\
        drop trigger f on b;\nDROP TRIGGER\n\
        update b set a = a || a;\nERROR:  54000\n\
        alter table b add d text, add e text;\nALTER TABLE\n\
        update b set d = a, e = a;\nERROR:  54000";
    replay(&mut session, statements);
}

#[test]
fn an_index_with_the_number_of_the_chunks_must_be_rebuilt_before_a_large_row() {
    let map = Arc::<TestMap>::default();
    let database = Database::new(map.clone(), Limits::default());
    run(&mut connect(&database), "create table t (k int, body text); create index last on t (k)");
    // Release 4 gave this number to the 255th index of a table. It follows the index's name.
    let renumber = |(key, value): (Bytes, Bytes)| {
        let place = value.windows(5).position(|it| it == b"last\x01")? + 4;
        Some(Write::Put(key, [&value[..place], &[u8::MAX], &value[place + 1..]].concat().into()))
    };
    let writes = entries(&map).into_iter().filter_map(renumber).collect();
    let transaction = database.begin();
    wait(map.call(Request::Commit { transaction, known: Timestamp(u64::MAX), writes })).unwrap();

    let session = &mut connect(&Database::new(map.clone(), Limits::default()));
    let insert = "insert into t values (1, repeat('a', 2000000))";
    let error = wait(session.query(insert, &mut Lines::default())).unwrap_err();
    assert_eq!(error.code, "54000");
    assert_eq!(error.hint.as_deref(), Some("Rebuild index \"last\" with REINDEX, or drop it."));
    assert_eq!(run(session, &format!("reindex index last; {insert}")), "REINDEX\nINSERT 0 1");
    assert_eq!(run(session, "select length(body) from t where k = 1"), "2000000");
    assert_that_no_chunk_is_left(&map);
}

/// The sample has the keys of these statements, with rows of 32 bytes and chunks of 16:
///
/// ```sql
/// create table t (k int primary key, body text);
/// insert into t values (1, 'a value in several chunks of its own');
/// ```
#[test]
fn the_kept_sample_of_pointers_opens() {
    let map = with_sample(include_str!("../tables/pointers.sample"));
    let session = &mut connect(&Database::new(map, Limits::default()));
    assert_eq!(run(session, "select * from t"), "1|a value in several chunks of its own");
}
