//! Definitions mean the same on all nodes, and under all settings.

use spanner_keys::Refusal;

use crate::client::{run, wait};
use crate::transactions::two_nodes;

const BIGINT: u32 = 20;

#[test]
fn parse_infers_the_types_that_another_node_has_committed() {
    let (_, mut a, mut b) = two_nodes();
    run(&mut a, "alter table t alter v type bigint");
    wait(b.parse("", "update t set v = $1 returning v", &[])).unwrap();
    let (parameters, columns) = b.describe_statement("").unwrap();
    assert_eq!((parameters[0], columns.unwrap()[0].type_oid), (BIGINT, BIGINT));
}

#[test]
fn a_statement_sees_the_definitions_that_no_fence_tells_it_of() {
    let mut wrong = Vec::new();
    for (change, statement, expected) in [
        (
            "alter table log alter v set default 7",
            "begin; insert into log default values returning v; commit",
            "BEGIN\n7\nINSERT 0 1\nCOMMIT",
        ),
        ("drop table t", "select (select max(k) from t) from log", "ERROR:  42P01"),
        ("create sequence s", "alter table log alter v set default nextval('s')", "ALTER TABLE"),
        ("alter table t rename to u", "select 't'::text::regclass", "ERROR:  42P01"),
        ("alter table t rename to u", "execute name('u')", "u"),
        ("alter table log alter v type bigint", "execute add(1)", "INSERT 0 1"),
    ] {
        let (_, mut a, mut b) = two_nodes();
        run(
            &mut b,
            "prepare name as select $1::regclass; prepare add as insert into log values ($1)",
        );
        run(&mut a, change);
        let answer = run(&mut b, statement);
        if answer != expected {
            wrong.push((statement, answer));
        }
    }
    assert_eq!(wrong, []);
}

#[test]
fn a_change_that_touches_no_row_sees_a_drop_even_after_other_writes() {
    for change in ["update u set k = 0 where k = null", "delete from u where k between 4 and 2"] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut b, "create table u (k int primary key)");
        run(&mut a, "drop table u");
        assert_eq!(run(&mut b, "begin; update t set v = 0 where k = 1"), "BEGIN\nUPDATE 1");
        assert_eq!(run(&mut b, change), "ERROR:  42P01", "{change}");
    }
}

#[test]
fn an_insert_that_has_waited_for_a_parent_obeys_the_constraints_of_that_time() {
    let (map, mut a, mut b) = two_nodes();
    run(&mut b, "create table child (k int references t)");
    *map.during_wait.lock().unwrap() = Some(Box::new(move || {
        run(&mut a, "alter table child add check (k <> 999)");
        run(&mut a, "insert into t values (999, 0)");
    }));
    assert_eq!(run(&mut b, "begin; insert into child values (999)"), "BEGIN\nERROR:  23514");
}

#[test]
fn a_query_without_reads_shows_no_definition_from_after_a_lost_lock() {
    let (map, mut a, mut b) = two_nodes();
    assert_eq!(run(&mut b, "begin; select v from t where k = 1"), "BEGIN\n1");
    run(&mut a, "create view later as select k from t");
    *map.read_refusal.lock().unwrap() = Some(Refusal::Aborted("It has lost its locks.".into()));
    assert_eq!(run(&mut b, "select * from later limit 0"), "ERROR:  40001");
}

#[test]
fn the_literals_of_a_view_are_read_once() {
    let (_, mut a, mut b) = two_nodes();
    run(&mut a, "set timezone = 'Asia/Tokyo'; create table sale (at timestamptz, day date)");
    run(&mut a, "insert into sale values ('2024-01-01', '2024-01-01')");
    run(&mut b, "set timezone = 'America/New_York'");
    for condition in [
        "at = '2024-01-01' and length('2024-01-01') = 10",
        "'é' <> '' and at = timestamptz $$2024-01-01$$",
        "at in (E'2024-01-01', '2025-01-01')",
        "at = any('{2024-01-01}')",
        "at in (select '2024-01-01' union select now())",
        "'2024-01-01' between at and day",
        "'now' < now() - interval '1 day'",
        "date 'tomorrow' < current_date",
    ] {
        let view = format!("create or replace view x as select 1 n from sale where {condition}");
        assert_eq!(run(&mut a, &view), "CREATE VIEW", "{condition}");
        run(&mut b, "select pg_sleep(400000); create view y as select n, date 'today' from x");
        assert_eq!(run(&mut b, "select count(*) from y"), "1", "{condition}");
        run(&mut b, "drop view y");
    }
}

#[test]
fn the_literals_of_tables_and_prepared_statements_are_read_once() {
    let (_, mut a, _) = two_nodes();
    run(
        &mut a,
        "create table sale (at timestamptz default '2024-01-01' check (at = '2024-01-01'));
         create unique index on sale (at) where at = '2024-01-01';
         insert into sale default values;
         prepare p as select count(*) from sale where at = '2024-01-01';
         set timezone = 'America/New_York'",
    );
    assert_eq!(run(&mut a, "insert into sale default values"), "ERROR:  23505");
    assert_eq!(run(&mut a, "execute p"), "1");
}

#[test]
fn a_regclass_literal_follows_its_relation_through_a_rename() {
    let (_, mut a, mut b) = two_nodes();
    run(
        &mut a,
        "create view x as select 'T'::regclass a, '{log,t_pkey}'::regclass[] b, 't' c,
             't'::text::regclass d;
         create table o (r oid default 't'::regclass check (r = 'public.t'::regclass));
         alter table t rename to \"it's\"; alter index t_pkey rename to i; create table t ()",
    );
    assert_eq!(run(&mut b, "select * from x"), "\"it's\"|{log,i}|t|t");
    run(&mut a, "alter table \"it's\" rename to u");
    assert_eq!(run(&mut b, "insert into o default values returning r::regclass"), "u\nINSERT 0 1");
}

#[test]
fn a_regclass_literal_depends_on_its_relation() {
    for (name, drop) in [
        ("n", "drop table n"),
        ("n_pkey", "alter table n drop constraint n_pkey"),
        ("n_id_seq", "alter table n drop id"),
        ("n_id_seq", "drop table n"),
    ] {
        for (dependent, query, after) in [
            (
                "create view x as select NAME; create view y as select 'x'::regclass",
                "select * from y",
                "ERROR:  42P01",
            ),
            (
                "create table o (r oid default NAME check (r is not null and r = NAME))",
                "insert into o default values returning r",
                "NULL\nINSERT 0 1",
            ),
        ] {
            let (_, mut a, mut b) = two_nodes();
            run(&mut a, "create table n (id serial primary key)");
            run(&mut a, &dependent.replace("NAME", &format!("'{name}'::regclass")));
            assert_eq!(run(&mut b, drop), "ERROR:  2BP01", "{drop}: {dependent}");
            run(&mut b, &format!("{drop} cascade"));
            assert_eq!(run(&mut a, query), after, "{drop}: {dependent}");
        }
    }
}

#[test]
fn a_view_outlasts_an_index_that_computes_with_a_newer_column() {
    for index in ["((k + w))", "(v) where w > 0"] {
        let (_, mut a, _) = two_nodes();
        run(&mut a, "create view old as table t; alter table t add w int");
        assert_eq!(run(&mut a, &format!("create index on t {index}")), "CREATE INDEX");
        assert_eq!(run(&mut a, "select * from old where k = 2"), "2|2", "{index}");
    }
}

#[test]
fn the_shown_definition_of_a_view_keeps_its_meaning_when_tables_gain_columns() {
    let (_, mut a, _) = two_nodes();
    run(
        &mut a,
        "create table l (k int primary key, \"É\" int); insert into l values (1, 2), (3, 4);
         create table r (k bigint, b int); insert into r values (1, 5), (6, 2);
         create index on l ((k + 1)); create view inner_view as select * from l",
    );
    for query in [
        "select*from l",
        "table l union all select x.* from l x (m) order by k",
        "select public.l.*, count(*) from l group by k",
        "select * from l natural full join r",
        "select * from l natural join (select 7 n) s natural left join r",
        "select\"É\", b from l, r",
        "select k from r where exists (select from l where \"É\" = b)",
        "select k % 2 as n, count(*) from l group by n",
        "with w as (select * from l) select * from w natural join inner_view",
        "select c from (select * from l, (select 8 a, 9 a) s) x (a, b, c)",
    ] {
        run(&mut a, &format!("begin; create view x as {query}"));
        let rows = run(&mut a, "table x");
        assert!(!rows.is_empty() && !rows.contains("ERROR"), "{query}: {rows}");
        let before = run(&mut a, "select pg_get_viewdef('x'::regclass)");
        run(&mut a, "alter table l add b int, add n int");
        let after = run(&mut a, "select definition from pg_views where viewname = 'x'");
        assert_eq!(before, after);
        assert_eq!(run(&mut a, &after), rows, "{after}");
        assert_eq!(run(&mut a, &format!("create or replace view x as {after}")), "CREATE VIEW");
        run(&mut a, "rollback");
    }
}
