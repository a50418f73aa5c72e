//! The answers of one session.

mod limits;
pub mod released;
mod search;
mod values;

use std::sync::Arc;

use crate::client::{node, replay, run};

/// The output of PostgreSQL 15 under `psql -eAt -v VERBOSITY=sqlstate -P null=NULL`.
const TRANSCRIPTS: &[&str] = &[
    include_str!("../transcript.txt"),
    include_str!("../edges.txt"),
    include_str!("../evaluation.txt"),
    include_str!("../documents.txt"),
    include_str!("../discard.txt"),
    include_str!("../functions.txt"),
    include_str!("../keys.txt"),
    include_str!("../check_options.txt"),
    include_str!("../corners.txt"),
    include_str!("../rejections.txt"),
    include_str!("../sessions.txt"),
    include_str!("../strict.txt"),
    include_str!("../system.txt"),
    include_str!("../timing.txt"),
    include_str!("../values/ascii_collations.txt"),
    include_str!("../values/bits.txt"),
    include_str!("../values/citext.txt"),
    include_str!("../values/collations.txt"),
    include_str!("../values/declared.txt"),
    include_str!("../values/domains.txt"),
    include_str!("../values/everyday.txt"),
    include_str!("../values/inferred.txt"),
    include_str!("../values/inlined.txt"),
    include_str!("../values/joined_rows.txt"),
    include_str!("../values/json_paths.txt"),
    include_str!("../values/json_records.txt"),
    include_str!("../values/libraries.txt"),
    include_str!("../values/matrices.txt"),
    include_str!("../values/overloads.txt"),
    include_str!("../values/pattern_order.txt"),
    include_str!("../values/polymorphic.txt"),
    include_str!("../values/procedures.txt"),
    include_str!("../values/ranges.txt"),
    include_str!("../values/records.txt"),
    include_str!("../values/search.txt"),
    include_str!("../values/tools.txt"),
];

fn statements() -> impl Iterator<Item = &'static str> {
    TRANSCRIPTS.iter().flat_map(|it| it.lines()).filter(|line| line.ends_with(';'))
}

#[test]
fn answers_are_those_of_postgresql() {
    for transcript in TRANSCRIPTS {
        replay(&mut node(&Arc::default()), transcript);
    }
}

#[test]
fn statements_that_could_be_answered_wrongly_are_refused() {
    let mut session = node(&Arc::default());
    run(
        &mut session,
        "create table t (a numeric primary key, b int); create table c (a numeric references t)",
    );
    for text in [
        "alter table t alter b type bigint using 0, alter a type numeric using b",
        "alter table c add b int; alter table c alter a type numeric, alter b type int using a",
        "select (select count(*) filter (where b > 0)) from t",
        "select (select count((select b))) from t",
        "with recursive x as (select * from t), t as (select 1) select * from x",
        "select distinct on (b) generate_series(1, 2) from t",
        "select 'aa' ~ '(a)(?:b\\1)+'",
        "select '&' ~ '[a&&b]'",
        "select '\\101'::\"char\"",
        "select to_char(1, 'RN')",
        "select to_date('2020--01', 'YYYY-MM')",
        "select to_number('1,234.5', 'FM9,999.9')",
        "select to_char(98765.5::real, '99999.99MI')",
        "select * from t, lateral (values (t.*)) v",
        "select 10::regdictionary",
        "select to_json(c) from (values (1)) v left join c on false",
        "select to_json(s) from (values (1)) v
         left join (select t.a from c left join t on false) s on false",
        "alter table t add check (to_json(t) is not null)",
        "select (array[1])[1][1]",
        "select cardinality(array_agg(array[b])) from t",
        "select * from (select array_agg(array[b]) from t) s",
        "select array_agg(array[b]) x from t order by x",
        "select array_agg(array[b]) from t union select array[1]",
        "create view v as select array_agg(array[b]) from t",
        "select (array[7, 8]::oidvector)[1]",
        "select date 'J2451187'",
        "set time zone 'UTC+0200'",
        "select timestamp '2024-07-01 12:00' at time zone '+0530'",
        "select timestamptz 'Mon Jul 01 2024 12:00:00 GMT+0200'",
        "create extension pg_trgm; select set_limit(0.5)",
        "select to_tsvector('french', 'les chats')",
        "set default_text_search_config = german",
        "select ts_rewrite('a', 'a', 'b')",
        "create text search configuration c (copy = simple)",
        "create extension pgcrypto; select gen_salt('md5')",
        "create extension pgcrypto; select crypt('word', 'ab')",
        "create extension pgcrypto; select pgp_sym_encrypt('a', 'b')",
        "select pg_export_snapshot()",
        "select xmin from t",
        "select * from postgres.user.t",
        "set client_encoding = 'SJIS'",
        "declare c cursor with hold for select 1; fetch c; fetch first from c",
        "select lower((coalesce(row('É' collate \"C\"))).f1)",
        "do $$ declare r record := row('É' collate \"C\"); begin perform lower(r.f1); end $$",
        "create type pair as (a int); create table u (p pair)",
        "create type pair as (a int); create table u (like pair)",
        "create type pair as (a int); create type pairs as (p pair[])",
        "create type pair as (a text collate \"C\")",
        "create type pair as (a timestamptz); create view v as select '(2020-01-01)'::pair",
        "create type pair as (a int); alter table t add check (row(b)::pair is not null)",
        "create type pair as (a int); create view v as select row(1)::pair;
         alter type pair add attribute b int",
        "create function f() returns int return 1;
         declare s scroll cursor with hold for select f()",
    ] {
        assert!(run(&mut session, text).ends_with("ERROR:  0A000"), "{text}");
    }
}

#[test]
fn a_verbose_plan_names_the_columns_that_a_scan_reads() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (a int, b int, c int)");
    assert_eq!(
        run(&mut session, "explain (verbose, costs off) select c, a from t"),
        "Seq Scan on t\n  Columns: a, c"
    );
}

#[test]
fn the_user_learns_that_an_index_has_no_entries() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (r int4range, n int)");
    for key in ["gist (r)", "brin (n)"] {
        let answer = run(&mut session, &format!("create index on t using {key}"));
        assert_eq!(answer, "NOTICE:  00000\nCREATE INDEX", "{key}");
    }
}

/// Returns a chain of queries in WITH, each of which joins the one before it with some tables.
fn chain(length: usize, tables: usize) -> String {
    let others: String = (0..tables).map(|it| format!(", (values (1)) v{it}")).collect();
    let links = (1..length).map(|it| format!(", q{it} as (select a from q{}{others})", it - 1));
    format!("with q0 as (select 1 a){} table q{}", links.collect::<String>(), length - 1)
}

/// A routine at the end of a deep recursion has little stack left for the planner.
#[test]
fn a_chain_of_queries_is_planned_without_recursion() {
    let test = || {
        let mut session = node(&Arc::default());
        assert_eq!(run(&mut session, &format!("prepare p as {}", chain(450, 0))), "PREPARE");
    };
    std::thread::Builder::new().stack_size(2 << 20).spawn(test).unwrap().join().unwrap();
}

#[test]
fn missing_features_and_large_statements_are_refused() {
    let test = || {
        let mut session = node(&Arc::default());
        let deepest = "(repeat('[', 1000) || repeat(']', 1000))::json";
        for (text, code) in [
            ("select (1, 2) = any(array[1])".into(), "0A000"),
            ("create table t (a money)".into(), "0A000"),
            (format!("select {}1", "(".repeat(2000)), "54001"),
            (format!("select 1{}", " + 1".repeat(2000)), "54001"),
            (format!("select json_build_array({deepest})"), "54001"),
            (format!("select json_agg({deepest})"), "54001"),
            (format!("select to_json(row({deepest}))"), "54001"),
            (chain(5000, 0), "54001"),
            (chain(400, 9), "54001"),
            ("select i from generate_series(1, 100000) i order by -i".into(), "53200"),
        ] {
            assert_eq!(run(&mut session, &text), format!("ERROR:  {code}"), "{text:.60}");
        }
        assert_eq!(run(&mut session, &format!("select 1{}", " + 1".repeat(480))), "481");
        assert_eq!(run(&mut session, &chain(150, 9)), "1");
        assert_eq!(run(&mut session, &chain(450, 0)), "1");
    };
    let thread = std::thread::Builder::new().stack_size(spanner_sql::STACK_BYTES).spawn(test);
    thread.unwrap().join().unwrap();
}

#[test]
fn damaged_statements_cause_no_panic_and_no_internal_error() {
    let words: Vec<&str> = statements().flat_map(|it| it.split(' ')).collect();
    let (mut session, mut seed) = (node(&Arc::default()), 1u64);
    let mut below = |bound: usize| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) as usize % bound
    };
    run(&mut session, "set statement_timeout = 1");
    for statement in statements() {
        for _ in 0..20 {
            let mut parts: Vec<&str> = statement.split(' ').collect();
            let place = below(parts.len());
            parts[place] = words[below(words.len())];
            let text = parts.join(" ");
            assert!(!run(&mut session, &text).contains("ERROR:  XX"), "{text}");
            run(&mut session, "rollback");
        }
        run(&mut session, statement);
    }
}
