//! Statements that PostgreSQL rejects or that are large, and that an earlier release has accepted.
//! Most of them keep their meaning only in a view or a routine that such a release has stored.

use std::sync::Arc;

use spanner_sql::Session;

use crate::client::{connect, node, replay, run};
use crate::schema::{other_node, strip_from_catalog};

/// Returns a session with the procedure `old`, as release 5 has stored it. It runs any statement.
pub fn upgraded_session() -> Session {
    let map = Arc::default();
    let database = other_node(&map, 1);
    let procedure = "create procedure old(text) language plpgsql as 'begin execute $1; end'";
    run(&mut connect(&database), procedure);
    strip_from_catalog(&map, r#""widths":[[0,0]],"#);
    connect(&other_node(&map, 2))
}

/// Runs a definition as a routine of release 5 does.
pub fn define_in_routine(session: &mut Session, definition: &str) {
    let outcome = run(session, &format!("call old($old$ {definition} $old$)"));
    assert!(outcome.ends_with("CALL"), "{definition}: {outcome}");
}

/// Returns the rows of a query that is stored as a view.
fn query_stored(session: &mut Session, query: &str) -> String {
    define_in_routine(session, &format!("create view stored as {query}"));
    let rows = run(session, "table stored");
    run(session, "drop view stored");
    rows
}

#[test]
fn expressions_keep_their_answers() {
    let mut session = node(&Arc::default());
    let mut wrong = Vec::new();
    for (expression, answer) in [
        ("interval '1 hour 02:00', interval '1.5 seconds 3 ms'", "03:00:00|00:00:01.503"),
        ("'x' ~ repeat('y*', 1001)", "t"),
        (r"regexp_replace(repeat('a', 4300), 'a' || repeat('()', 499), '\1', 'g')", ""),
    ] {
        if run(&mut session, &format!("select {expression}")) != answer {
            wrong.push(expression);
        }
    }
    assert_eq!(wrong, [""; 0]);
}

#[test]
fn stored_views_keep_their_answers() {
    let mut session = upgraded_session();
    run(&mut session, "create table t (a int primary key); insert into t values (1), (2)");
    let recursion =
        |step: &str| format!("with recursive x (n) as (select 1 union all {step}) table x");
    for (query, answer) in [
        ("select trunc('1.5') a, array_to_string('{a,b}', '-') b", "1|a-b"),
        ("select array_lower('3 4', 1) a, array_upper('3 4', 1) b", "0|1"),
        ("select row(1) = 1 a, row('1') < 2 b, row(1) in (2, 1) c", "t|t|t"),
        ("select row(2) between 1 and 3 a, 1 is distinct from row(1) b", "t|f"),
        ("select count() a from t where ctid > ''", "2"),
        ("select count() over () a from t", "2\n2"),
        ("select array_agg(distinct a % 2 order by -a) a from generate_series(8, 11) a", "{1,0}"),
        (&recursion("select n + 1 from t left join x on n = a where n < 3"), "1\n2\n3"),
        (&recursion("select n + 1 from x full join t on n = a where n < 3"), "1\n2\n3"),
        (&recursion("select a from t where a - 1 in (select n from x)"), "1\n2"),
        (
            "with recursive x (n) as (select 'a'::varchar(1) union all \
             select (n || 'a')::varchar from x where length(n) < 2) table x",
            "a\naa",
        ),
        (r#"select 1 collate "C" a, array[1] collate "C" b, '1' collate "C" + 1 c"#, "1|{1}|2"),
        (r#"select a from t group by a collate "C" order by a collate "C" desc"#, "2\n1"),
        (r#"select lower('É' collate "ucs_basic" || 'É' collate "default") a"#, "éé"),
    ] {
        assert_eq!(query_stored(&mut session, query), answer, "{query}");
    }
    let function = "create function f(int) returns int language sql as 'select $1a'";
    define_in_routine(&mut session, function);
    assert_eq!(run(&mut session, "select f(7)"), "7");
}

#[test]
fn an_index_can_hold_the_text_of_a_time() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (a int, d date, s timestamp, i interval, x text)");
    run(&mut session, "insert into t values (1, '2003-02-01', '2003-02-01', '1 day', '2 days')");
    for (key, value) in [
        ("d::text", "2003-02-01"),
        ("concat(s, i)", "2003-02-01 00:00:001 day"),
        ("x::interval", "48:00"),
        ("to_char(s, 'YYYY')", "2003"),
        ("json_build_object(x, a)::text", r#"{"2 days" : 1}"#),
    ] {
        assert_eq!(run(&mut session, &format!("create index on t (({key}))")), "CREATE INDEX");
        let query = format!("select a from t where {key} = '{value}'");
        assert_eq!(run(&mut session, &query), "1", "{key}");
        assert!(run(&mut session, &format!("explain {query}")).contains("_idx"), "{key}");
    }
    let styled = "create index on t ((json_build_object(x, i)::text))";
    assert_eq!(run(&mut session, styled), "ERROR:  42P17");
}

/// Runs the statements of a transcript that an earlier release has answered.
#[test]
fn statements_keep_their_answers() {
    replay(&mut upgraded_session(), include_str!("../../released.txt"));
}

/// Release 4 computed each query of WITH before its reader.
#[test]
fn a_query_of_with_keeps_its_rejected_rows_from_a_condition_that_would_fail() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table raw (id int primary key, s text)");
    run(&mut session, "insert into raw values (1, '10'), (2, 'ten'), (3, '30')");
    run(&mut session, "create table valid as select id from raw where id <> 2");
    for rows in [
        "raw where s <> 'ten'",
        "raw join valid using (id)",
        "(select raw.* from raw join valid using (id) order by id) raw",
        "raw where id in (select id from valid)",
        "raw where exists (select from valid v where v.id = raw.id)",
    ] {
        for reader in [
            "select id from w where s::int > 10",
            "select id from (select * from w) u where s::int > 10",
            ", v as (select * from w) select id from v where s::int > 10",
            "select w.id from w join valid v on s::int = v.id * 10 where v.id > 1",
            "select w.id from valid v left join w on w.id = v.id and s::int > 10 where v.id > 1",
        ] {
            let query = format!("with w as (select raw.* from {rows}) {reader}");
            assert_eq!(run(&mut session, &query), "3", "{query}");
        }
    }
}

#[test]
fn any_table_can_be_copied_with_freeze() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (a int)");
    assert_eq!(run(&mut session, "copy t from stdin with (freeze)"), "COPY 0");
}

#[test]
fn records_of_other_types_can_be_grouped_and_sorted_if_that_has_one_meaning() {
    let mut session = node(&Arc::default());
    for (rows, answer) in [
        ("(row(2)), (row(1::bigint)), (row(1))", "(1)\n(2)"),
        ("(row('b'::varchar)), (row('a'::text)), (row('b'::text))", "(a)\n(b)"),
        ("(row(1, 2)), (row(1))", "(1)\n(1,2)"),
        ("(row(1)), (row('1'::text))", "(1)\n(1)"),
    ] {
        let query = format!("select distinct r from (values {rows}) v (r) order by r");
        assert_eq!(run(&mut session, &query), answer, "{rows}");
    }
}

#[test]
fn a_loop_that_advances_a_sequence_can_change_the_table_of_its_query() {
    let mut session = node(&Arc::default());
    run(&mut session, "create sequence s; create table t (a int); insert into t values (1), (2)");
    let each = "execute format('alter table t add c%s int', r.n)";
    let body = format!("for r in select nextval('s') n from t loop {each}; end loop");
    assert_eq!(run(&mut session, &format!("do $$ declare r record; begin {body}; end $$")), "DO");
    assert_eq!(run(&mut session, "select count(c1), count(c2) from t"), "0|0");
}

#[test]
fn triggers_do_not_make_a_statement_fail_that_ends_without_orphans() {
    let mut session = node(&Arc::default());
    for (text, answer) in [
        ("create table p (id int primary key); insert into p values (1), (2)", "INSERT 0 2"),
        ("create table c (a int references p on update cascade on delete cascade)", "TABLE"),
        ("insert into c values (1), (2)", "INSERT 0 2"),
        ("create function f() returns trigger language plpgsql as 'begin return null; end'", "ION"),
        ("create trigger f after update or delete on p for each row execute function f()", "GER"),
        ("update p set id = id + 1; select string_agg(a::text, '' order by a) from c", "23"),
        ("alter table c add b int references p; update c set b = 5 - a", "UPDATE 2"),
        ("delete from p", "DELETE 2"),
    ] {
        let found = run(&mut session, text);
        assert!(found.ends_with(answer), "{text}: {found}");
    }
}

#[test]
fn an_index_without_a_name_obeys_if_not_exists() {
    let mut session = upgraded_session();
    run(&mut session, "create table t (a int, b int)");
    for column in ["a", "b", "a"] {
        define_in_routine(&mut session, &format!("create index if not exists on t ({column})"));
    }
    assert_eq!(run(&mut session, "select count(*) from pg_indexes where tablename = 't'"), "2");
}

#[test]
fn in_an_old_routine_a_function_of_a_user_hides_a_built_in_one_of_a_later_release() {
    let mut session = upgraded_session();
    run(&mut session, "create extension pg_trgm; create extension pgcrypto");
    let caller = "returns text language sql as";
    for name in ["to_tsvector", "show_trgm", "gen_salt"] {
        let body = "returns text language sql as $$ select 'own' $$";
        let created = run(&mut session, &format!("create function {name}(text) {body}"));
        assert_eq!(created, "CREATE FUNCTION", "{name}");
        let call = format!("select {name}('bf')");
        let function = format!("create function of_{name}() {caller} $$ {call} $$");
        define_in_routine(&mut session, &function);
        assert_eq!(run(&mut session, &format!("select of_{name}()")), "own", "{name}");
        assert_eq!(query_stored(&mut session, &call), "own", "{name}");
    }
    assert_eq!(run(&mut session, "select pg_catalog.to_tsvector('cats')"), "'cat':1");
}

/// The answers are those of PostgreSQL 15.
#[test]
fn a_new_routine_is_as_strict_as_a_client() {
    replay(&mut node(&Arc::default()), include_str!("../../routines/strict.txt"));
}

/// The answers are those of PostgreSQL 15.
#[test]
fn a_function_of_an_extension_competes_with_that_of_a_user() {
    let mut session = node(&Arc::default());
    replay(&mut session, include_str!("../../routines/extensions.txt"));
    // The stored text of this view would call the user's function.
    let view = "create view v as select similarity('a', 'a')";
    assert_eq!(run(&mut session, view), "ERROR:  0A000");
}
