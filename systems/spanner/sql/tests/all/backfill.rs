//! Definitions that fill a table's index or column: at once, or in batches if the table is large.

use std::sync::{Arc, Mutex};

use spanner_sql::{Database, Limits, Session, Sizes};

use crate::client::{TestMap, connect, run};

/// Returns a session whose transactions can write a third of the table `t`.
fn with_large_table() -> Session {
    connect(&large_database(&Arc::default()))
}

fn two_sessions() -> (Session, Session) {
    let database = large_database(&Arc::default());
    (connect(&database), connect(&database))
}

pub fn large_database(map: &Arc<TestMap>) -> Database {
    let mut sizes = Sizes::default();
    sizes.page_rows = 10;
    sizes.staged_bytes = Some(20_000);
    let limits = Limits { transaction_bytes: 40_000, ..Limits::default() };
    let database = Database::with_sizes(map.clone(), limits, sizes);
    let mut session = connect(&database);
    run(&mut session, "create table t (k int primary key, v int)");
    for first in (0..600).step_by(100) {
        let rows = format!("select i, i % 599 from generate_series({first}, {first} + 99) i");
        assert_eq!(run(&mut session, &format!("insert into t {rows}")), "INSERT 0 100");
    }
    database
}

/// Builds an index concurrently, while another client runs a statement after the third batch.
/// Returns the answers of both.
fn build_during(index: &str, statement: &'static str) -> (Session, [String; 2]) {
    // The first commit writes the marker.
    define_during(&format!("create unique index concurrently on t {index}"), 4, statement)
}

fn define_during(
    definition: &str,
    commits: usize,
    statement: &'static str,
) -> (Session, [String; 2]) {
    let map = Arc::<TestMap>::default();
    let database = large_database(&map);
    let [mut builder, mut other] = [connect(&database), connect(&database)];
    run(&mut builder, "delete from t where k = 599");
    let answer = Arc::new(Mutex::new(String::new()));
    let shared = answer.clone();
    let action = move || *shared.lock().unwrap() = run(&mut other, statement);
    *map.before_commit.lock().unwrap() = Some((commits, Box::new(action)));
    let built = run(&mut builder, definition);
    let answer = answer.lock().unwrap().clone();
    (builder, [built, answer])
}

#[test]
fn clients_write_while_an_index_is_built_concurrently() {
    let writes = "update t set v = 550 - v where k in (10, 540); delete from t where k % 299 = 0;
        insert into t values (-1, 299), (700, 0); update t set v = null where k = 20";
    let (mut session, answers) = build_during("(v)", writes);
    assert_eq!(answers, ["CREATE INDEX", "UPDATE 2\nDELETE 3\nINSERT 0 2\nUPDATE 1"]);
    let ordered = |key| format!("select k, v from t order by {key}");
    assert!(run(&mut session, &format!("explain {}", ordered("v"))).contains("t_v_idx"));
    assert_eq!(run(&mut session, &ordered("v")), run(&mut session, &ordered("v + 0")));
    for duplicate in ["update t set v = 500 where k = 1", "update t set v = -1 where k < 2"] {
        assert_eq!(build_during("(v)", duplicate).1[0], "ERROR:  23505");
    }
}

#[test]
fn a_build_shows_its_progress() {
    let query = "select relid::regclass, command, phase, tuples_done
        from pg_stat_progress_create_index";
    let (mut session, [_, shown]) = build_during("(v)", query);
    assert_eq!(shown, "t|CREATE INDEX CONCURRENTLY|building index: scanning table|100");
    assert_eq!(run(&mut session, query), "");
    let long = "alter table t add w text default repeat('x', 2000)";
    let (_, [_, shown]) = define_during(long, 0, query);
    assert_eq!(shown, "t|ALTER TABLE|adding column: writing rows|0");
}

#[test]
fn an_index_has_only_the_entries_of_the_build_that_commits() {
    let session = &mut with_large_table();
    assert_eq!(run(session, "create unique index on t (v)"), "ERROR:  23505");
    assert_eq!(
        run(session, "begin; create index on t ((k + 1)); rollback"),
        "BEGIN\nCREATE INDEX\nROLLBACK"
    );
    run(session, "begin; delete from t where k = 599; create unique index on t (v)");
    assert_eq!(run(session, "select count(*) from t where v >= 0; commit"), "599\nCOMMIT");
    assert!(run(session, "explain select k from t where v = 7").contains("t_v_idx"));
    assert_eq!(run(session, "select k from t where v = 7"), "7");
    assert_eq!(run(session, "select count(*) from (select v from t order by v) s"), "599");
    assert_eq!(run(session, "insert into t values (599, 0)"), "ERROR:  23505");
}

#[test]
fn a_column_has_only_the_values_of_the_definition_that_commits() {
    let map = Arc::<TestMap>::default();
    let session = &mut connect(&large_database(&map));
    // The value is too long for the catalog.
    let undone = "begin; alter table t add x text default repeat('7', 1100); \
        select sum(length(x)) from t; rollback";
    assert_eq!(run(session, undone), "BEGIN\nALTER TABLE\n660000\nROLLBACK");
    assert_eq!(run(session, "select * from t where k = 5"), "5|5");
    assert_eq!(run(session, "alter table t add a int"), "ALTER TABLE");
    run(session, "begin; insert into t values (600); alter table t add b int not null default 2");
    run(session, "commit");
    assert_eq!(run(session, "select count(a), sum(b), count(*) from t"), "0|1202|601");
    assert_eq!(run(session, "alter table t add c int not null default null"), "ERROR:  23502");
}

#[test]
fn a_rollback_gives_back_the_catalog_after_a_build_in_batches_or_a_restart() {
    let changes =
        ["create index on t (v)", "alter table t add x int default 7", "alter sequence n restart"];
    for level in ["read committed", "serializable"] {
        for change in changes {
            let (mut own, mut other) = two_sessions();
            run(&mut own, "create sequence n; create table log (n int)");
            run(&mut own, &format!("begin isolation level {level}; insert into log values (1)"));
            assert!(
                run(&mut own, &format!("savepoint s; {change}; rollback to s"))
                    .ends_with("ROLLBACK")
            );
            run(&mut other, "create table u (a int)");
            assert_eq!(
                run(&mut own, "select nextval('n'); commit"),
                "1\nCOMMIT",
                "{level}: {change}"
            );
        }
    }
}

#[test]
fn a_sorted_build_has_every_entry_and_finds_duplicates() {
    let session = &mut connect(&Database::new(Arc::new(TestMap::default()), Limits::default()));
    // The texts differ only after the bytes that the sort compares as a number.
    run(
        session,
        "create table t (k int primary key, n int, s text);
         insert into t select i, nullif(i * 7 % 10 - 5, 0), repeat('x', 20) || i * 37 % 299
         from generate_series(1, 300) i",
    );
    let ordered = |source| format!("select k from {source} where s > '' order by s, k");
    let expected = run(session, &ordered("t"));
    assert_eq!(run(session, "create unique index on t (s)"), "ERROR:  23505");
    for index in ["index on t (s)", "index on t (n)", "unique index on t (n) where n is null"] {
        assert_eq!(run(session, &format!("create {index}")), "CREATE INDEX");
    }
    assert!(run(session, &format!("explain {}", ordered("t"))).contains("t_s_idx"));
    assert_eq!(run(session, &ordered("t")), expected);
    assert_eq!(run(session, "select count(*) from t where n < 0"), "150");
    assert_eq!(run(session, "select count(*) from t where n is null"), "30");
    assert_eq!(run(session, "create unique index on t (s) where k < 300"), "CREATE INDEX");
    assert_eq!(run(session, "insert into t select 0, 0, s from t where k = 9"), "ERROR:  23505");
    assert_eq!(run(session, "delete from t where n = 4"), "DELETE 30");
    assert_eq!(run(session, "select count(*) from t where s > ''"), "270");
}

#[test]
fn vacuum_full_frees_the_room_of_a_dropped_column_and_changes_no_row() {
    let (mut session, mut other) = two_sessions();
    let size = |session: &mut Session| -> usize {
        run(session, "select pg_table_size('t')").parse().unwrap()
    };
    let small = size(&mut session);
    run(&mut session, "alter table t add large text, add last int");
    for first in (0..600).step_by(20) {
        let values = "large = repeat('x', 500), last = k";
        run(
            &mut session,
            &format!("update t set {values} where k between {first} and {first} + 19"),
        );
    }
    run(&mut session, "begin; alter table t drop large; vacuum full t; rollback");
    assert_eq!(run(&mut session, "select sum(length(large)) from t"), "300000");

    run(&mut session, "alter table t drop large");
    run(&mut session, "vacuum t");
    assert!(size(&mut session) > 300_000);
    assert_eq!(run(&mut other, "vacuum (full, analyze) t"), "VACUUM");
    assert!(size(&mut session) < 2 * small);
    let rows = "select count(*) from t where last = k and v = k % 599";
    assert_eq!(run(&mut session, rows), "600");
}

#[test]
fn a_rollback_forgets_the_reads_of_an_index_that_was_built_in_batches() {
    let mut sizes = Sizes::default();
    sizes.staged_bytes = Some(1000);
    sizes.logged_bytes = 1000;
    let map = Arc::<TestMap>::default();
    let session = &mut connect(&Database::with_sizes(map, Limits::default(), sizes));
    run(session, "create table t as select i as k, i as v from generate_series(1, 200) i");
    run(session, "begin; select count(*) from pg_class; savepoint s; create index on t (v)");
    assert_eq!(run(session, "select sum(k) from t where v between 1 and 20"), "210");
    assert_eq!(run(session, "rollback to s"), "ROLLBACK");
    assert_eq!(run(session, "insert into t values (0, 0); commit"), "INSERT 0 1\nCOMMIT");
}
