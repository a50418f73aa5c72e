//! The system's tables and columns. The transcripts are the output of PostgreSQL 15, as those of
//! `schema.rs` are.

use std::sync::Arc;

use crate::answers::released::{define_in_routine, upgraded_session};
use crate::client::{TestMap, connect, node, replay, run, wait, with_peer};

#[test]
fn system_views_have_the_rows_that_they_have_in_postgresql() {
    let mut session = node(&Arc::default());
    replay(&mut session, include_str!("../schema/catalogs.txt"));
    let all = "select table_schema || '.' || table_name from information_schema.tables";
    for name in run(&mut session, all).lines() {
        let answer = run(&mut session, &format!("select count(r.*) from {name} r"));
        assert!(answer.parse::<u32>().is_ok(), "{name}: {answer}");
    }
}

#[test]
fn system_columns_and_foreign_keys_behave_as_in_postgresql() {
    replay(&mut node(&Arc::default()), include_str!("../schema/system_columns.txt"));
}

#[test]
fn statistics_are_estimates_or_null() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (a int); create role r; grant select on t to r");
    run(&mut session, "insert into t values (1), (1), (2), (null)");
    run(&mut session, "analyze t");
    assert_eq!(run(&mut session, "select n_live_tup, seq_scan from pg_stat_user_tables"), "4|NULL");
    let stats = "set role r; select null_frac, n_distinct from pg_stats; reset role";
    assert_eq!(run(&mut session, stats), "SET\n0.25|2\nRESET");
    run(&mut session, "alter table t enable row level security");
    assert_eq!(run(&mut session, stats), "SET\nRESET");
}

#[test]
fn a_row_is_looked_up_by_its_ctid_and_only_in_its_table() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (n int); create table u (n int primary key)");
    run(&mut session, "insert into t select generate_series(1, 5000); insert into u values (1)");
    run(&mut session, "analyze t");
    for text in [
        "delete from t where ctid in (select ctid from t limit 10)",
        "delete from t where ctid = any (array(select ctid from t limit 10))",
        "with c as (select ctid from t limit 10) delete from t using c where t.ctid = c.ctid",
    ] {
        let plan = run(&mut session, &format!("explain {text}"));
        assert!(plan.contains("using ctid on t"), "{plan}");
        assert_eq!(run(&mut session, text), "DELETE 10");
    }
    let address = run(&mut session, "select ctid from u");
    assert_eq!(run(&mut session, &format!("select n from u where ctid = '{address}'")), "1");
    assert_eq!(run(&mut session, &format!("select n from t where ctid = '{address}'")), "");
    assert_eq!(run(&mut session, "delete from u returning ctid"), "ERROR:  0A000");
    run(&mut session, "create view addressed as select ctid as address, * from u");
    assert_eq!(run(&mut session, "delete from addressed returning *"), "ERROR:  0A000");
}

#[test]
fn a_tid_that_no_query_has_returned_is_refused() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (n int); insert into t values (1)");
    for condition in ["= '(0,1)'", "> '(10,0)'", "in ('(0,1)', '(0,2)')", "= any ('{x}')"] {
        let text = format!("delete from t where ctid {condition}");
        assert_eq!(run(&mut session, &text), "ERROR:  22P02", "{text}");
    }
    assert_eq!(run(&mut session, "select n from t where ctid > '(0,0)'"), "1");
}

#[test]
fn system_columns_yield_to_the_columns_and_variables_of_users() {
    let mut session = upgraded_session();
    define_in_routine(&mut session, "create table a (ctid int)");
    run(&mut session, "insert into a values (7)");
    run(&mut session, "create table b (n int); insert into b values (1)");
    assert_eq!(run(&mut session, "select (select ctid + n from b) from a"), "8");
    let routines = "create function f(ctid int) returns int return (select ctid + n from b); \
        create function g(xmax int) returns int language plpgsql as \
        'begin insert into b values (2) returning xmax + n into xmax; return xmax; end'";
    run(&mut session, routines);
    assert_eq!(run(&mut session, "select f(1), g(1)"), "2|3");
    let least = "select count(*) from (select ctid from b) s \
        where ctid = (select min(ctid) from b)";
    assert_eq!(run(&mut session, least), "1");
}

#[test]
fn ctid_yields_to_an_output_with_its_name() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table b (n int); insert into b values (1), (2), (2)");
    for (query, expected) in [
        ("select -n as ctid from b order by ctid", "-2\n-2\n-1"),
        ("select -n as ctid, count(*) from b group by ctid order by ctid", "-2|2\n-1|1"),
        ("select (select count(*) from b where n = ctid) from (select 2 as ctid) s", "2"),
        ("select (select n from b order by n * ctid limit 1) from (select -1 as ctid) s", "2"),
        ("select (select count(*) from b group by ctid) from (values (1)) s (ctid)", "3"),
        // This output is an address, so the inner name is the system column, as in PostgreSQL.
        (
            "select (select count(*) from b where ctid > s.ctid) \
            from (select min(ctid) as ctid from b) s",
            "2",
        ),
    ] {
        assert_eq!(run(&mut session, query), expected, "{query}");
    }
}

#[test]
fn the_background_writer_has_done_nothing_since_the_start() {
    let text = "select checkpoints_timed, buffers_alloc, stats_reset = pg_postmaster_start_time() \
        from pg_stat_bgwriter w where w is not null";
    assert_eq!(run(&mut node(&Arc::default()), text), "0|0|t");
}

#[test]
fn statements_are_counted_once_the_extension_exists() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (n int); create role r; create schema s");
    run(&mut session, "create extension pg_stat_statements schema s");
    assert_eq!(run(&mut session, "table pg_stat_statements"), "ERROR:  42P01");
    run(&mut session, "set search_path = public, s; select pg_stat_statements_reset()");
    run(&mut session, "insert into t values (1), (2); select n from t where n > 0 -- two");
    run(&mut session, "select  n from t where n > 1");
    run(&mut session, "select n / 0 from t");
    let counted = "select query, calls, rows, total_exec_time >= max_exec_time, shared_blks_hit \
        from s.pg_stat_statements where query !~ 'pg_stat' order by 1";
    let wanted = "insert into t values ($1), ($2)|1|2|t|NULL\n\
        select n from t where n > $1|2|3|t|NULL";
    assert_eq!(run(&mut session, counted), wanted);
    run(&mut session, "create view v as table s.pg_stat_statements; grant select on v to r");
    assert_eq!(run(&mut session, "drop extension pg_stat_statements"), "ERROR:  2BP01");
    run(&mut session, "grant usage on schema s to r; set role r");
    let others = "select distinct query, queryid from v where userid = 10";
    assert_eq!(run(&mut session, others), "<insufficient privilege>|NULL");
    assert_eq!(run(&mut session, "select s.pg_stat_statements_reset()"), "ERROR:  42501");
}

#[test]
fn reltuples_has_the_count_of_the_last_analyze_at_every_node() {
    let map = Arc::<TestMap>::default();
    let first = spanner_sql::Database::new(map.clone(), Default::default());
    let second = with_peer(&map, &first);
    let [mut a, mut b] = [&first, &second].map(connect);
    run(&mut b, "create table t (k int, v text) partition by range (k)");
    run(&mut b, "create table u partition of t default");
    let query = "select reltuples, relpages from pg_class where relname in ('t', 'u') order by oid";
    assert_eq!(run(&mut b, query), "-1|0\n-1|0");
    for (rows, counts) in [(500, "500|0\n500|8"), (100, "600|0\n600|10")] {
        run(&mut b, &format!("insert into t select generate_series(1, {rows}), repeat('x', 100)"));
        run(&mut b, "analyze t");
        assert_eq!(run(&mut b, query), counts);
        assert_eq!(run(&mut a, query), counts);
    }
    // A node that has restarted counts in the background.
    let third = with_peer(&map, &first);
    let mut c = connect(&third);
    assert_eq!(run(&mut c, query), "-1|0\n-1|0");
    wait(third.refresh_statistics());
    assert_eq!(run(&mut c, query), "600|0\n600|10");
}

#[test]
fn reltuples_is_unknown_after_a_truncate_and_with_uncommitted_rows() {
    let map = Arc::<TestMap>::default();
    let first = spanner_sql::Database::new(map.clone(), Default::default());
    let second = with_peer(&map, &first);
    let [mut a, mut b] = [&first, &second].map(connect);
    let query = "select reltuples from pg_class where relname = 't'";
    run(&mut b, "create table t (k int); insert into t select generate_series(1, 9); analyze t");
    assert_eq!([run(&mut a, query), run(&mut b, query)], ["-1", "-1"]);
    run(&mut b, "analyze t");
    assert_eq!([run(&mut a, query), run(&mut b, query)], ["9", "9"]);
    run(&mut b, "truncate t");
    assert_eq!([run(&mut a, query), run(&mut b, query)], ["-1", "-1"]);
}

#[test]
fn a_read_of_a_known_reltuples_starts_no_scan() {
    let map = Arc::<TestMap>::default();
    let first = spanner_sql::Database::new(map.clone(), Default::default());
    let [mut a, mut b] = [&first, &with_peer(&map, &first)].map(connect);
    let query = "select reltuples from pg_class where relname = 't'";
    run(&mut b, "create table t as select 1 k");
    run(&mut b, "analyze t");
    run(&mut b, "insert into t values (2)");
    assert_eq!(run(&mut a, query), "1");
    wait(first.refresh_statistics());
    assert_eq!(run(&mut a, query), "1");
}
