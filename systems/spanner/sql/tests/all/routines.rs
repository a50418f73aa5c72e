//! Functions, procedures and triggers: their answers, their limits, and their transactions.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use spanner_keys::Refusal;
use spanner_sql::{Database, Limits, Session};

use crate::client::{TestMap, connect, node, replay, run};

/// The output of PostgreSQL 15 under `psql -eAt -v VERBOSITY=sqlstate -P null=NULL`.
const TRANSCRIPTS: [&str; 7] = [
    include_str!("../routines/composites.txt"),
    include_str!("../routines/cursors.txt"),
    include_str!("../routines/dependencies.txt"),
    include_str!("../routines/disabled.txt"),
    include_str!("../routines/functions.txt"),
    include_str!("../routines/procedural.txt"),
    include_str!("../routines/triggers.txt"),
];

const ADD_ONE: &str = "create function add_one() returns trigger language plpgsql as
    $$ begin new.a := new.a + 1; return new; end $$";

fn with_table(map: &Arc<TestMap>) -> Session {
    let mut session = node(map);
    assert_eq!(run(&mut session, "create table t (a int primary key)"), "CREATE TABLE");
    session
}

fn define(session: &mut Session, text: &str) {
    let answer = run(session, text);
    assert!(!answer.contains("ERROR"), "{text:.200}: {answer}");
}

fn on_large_stack(test: impl FnOnce() + Send + 'static) {
    let thread = std::thread::Builder::new().stack_size(spanner_sql::STACK_BYTES).spawn(test);
    thread.unwrap().join().unwrap();
}

#[test]
fn answers_are_those_of_postgresql() {
    for transcript in TRANSCRIPTS {
        replay(&mut node(&Arc::default()), transcript);
    }
}

#[test]
fn missing_features_are_refused() {
    let mut session = with_table(&Arc::default());
    define(&mut session, ADD_ONE);
    define(
        &mut session,
        "create function f(numeric) returns int immutable language sql as 'select 1'",
    );
    define(&mut session, "create view v as select f(1)");
    for text in [
        "create index on t (f(a)); create or replace function f(numeric) returns int return 2",
        "alter table t add b int generated always as (f(a)) stored; alter function f strict",
        "create function g(int) returns int immutable return f($1); create index on t (g(a))",
        "create function g(int) returns int immutable language plpgsql
         as 'begin null; return 1; end';
         alter table t add b int generated always as (g(a)) stored",
        "create function g(int) returns date immutable return current_date;
         create index on t (g(a))",
        "create function f(int) returns int language sql as 'select 2'",
        "create function g() returns int language c as 'library', 'g'",
        "create function g() returns refcursor language sql as 'select null'",
        "create function g(t[]) returns int language sql as 'select 1'",
        "create trigger x instead of insert on v for each row execute function add_one()",
        "alter table t add b int; insert into t values (1);
         create function n() returns bigint language sql as 'select count(*) from t';
         alter table t alter b type bigint using n()",
        "create trigger x before update on t execute function suppress_redundant_updates_trigger()",
        "create function g() returns json return (select to_json(t) from t);
         alter table t add x int",
        "set local plpgsql.extra_errors = 'all'; do $$ begin end $$",
        "do $$ begin commit; end $$",
        "do $$ declare a int[]; begin a[0] := 1; end $$",
        "do $$ begin perform 1::regdictionary; exception when others then null; end $$",
        "do $$ begin perform from pg_cursors; end $$",
        "create function g() returns trigger language plpgsql as
            $$ begin perform array_lower(tg_argv, 1); return new; end $$;
         create trigger g before insert on t execute function g('a'); insert into t values (1)",
    ] {
        assert!(run(&mut session, text).ends_with("ERROR:  0A000"), "{text}");
    }
}

#[test]
fn only_a_superuser_connects_as_a_replica() {
    let database = Database::new(Arc::<TestMap>::default(), Limits::default());
    define(&mut connect(&database), "create role guest login");
    for (user, expected) in [("postgres", None), ("guest", Some("42501"))] {
        let parameters = [("user", user), ("session_replication_role", "replica")];
        let session = database.connect(&parameters.map(|it| (it.0.into(), it.1.into())));
        assert_eq!(session.err().map(|it| it.code), expected, "{user}");
    }
}

#[test]
fn a_retried_statement_has_its_effects_and_notices_once() {
    let map = Arc::default();
    let mut session = with_table(&map);
    define(
        &mut session,
        "create function f() returns bigint language plpgsql as $$ begin
            raise notice 'once';
            insert into t select count(*) from t;
            begin insert into t values (-1); perform 1 / 0; exception when others then null; end;
            return count(*) from t;
        end $$",
    );
    for (level, count) in ["serializable", "repeatable read", "read committed"].iter().zip(1..) {
        define(&mut session, &format!("set default_transaction_isolation = '{level}'"));
        *map.refusal.lock().unwrap() = Some(Refusal::Aborted("a conflict".into()));
        assert_eq!(run(&mut session, "select f()"), format!("NOTICE:  00000\n{count}"));
        assert!(map.refusal.lock().unwrap().is_none());
        assert_eq!(run(&mut session, "select count(*) from t"), count.to_string());
    }
}

#[test]
fn others_does_not_catch_a_conflict() {
    let map = Arc::default();
    let mut session = with_table(&map);
    *map.read_refusal.lock().unwrap() = Some(Refusal::Aborted("a conflict".into()));
    let block = "do $$ begin insert into t values (1); exception when others then null; end $$";
    assert_eq!(run(&mut session, block), "DO");
    assert_eq!(run(&mut session, "table t"), "1");
}

#[test]
fn only_a_volatile_function_sees_later_commits_and_only_at_read_committed() {
    for (level, counts) in [("read committed", "1|1|2"), ("repeatable read", "1|1|1")] {
        let map = Arc::default();
        let mut session = with_table(&map);
        define(
            &mut session,
            "create table u (a int primary key); insert into t values (1);
            create function stable() returns bigint stable language sql as 'select count(*) from t';
            create function fresh() returns bigint language sql as
                'insert into u values (1); select count(*) from t'",
        );
        define(&mut session, &format!("set default_transaction_isolation = '{level}'"));
        let mut other = node(&map);
        let insert = move || define(&mut other, "insert into t values (2)");
        *map.during_wait.lock().unwrap() = Some(Box::new(insert));
        let query = "with x as (select stable() a, fresh() b) select a, stable(), b from x";
        assert_eq!(run(&mut session, query), counts, "{level}");
    }
}

#[test]
fn other_nodes_obey_a_new_trigger_and_a_replaced_function() {
    let map = Arc::default();
    let mut first = with_table(&map);
    let mut second = node(&map);
    define(&mut second, "insert into t values (0)");
    define(&mut first, ADD_ONE);
    define(
        &mut first,
        "create trigger x before insert on t for each row execute function add_one()",
    );
    assert_eq!(run(&mut second, "insert into t values (1) returning a"), "2\nINSERT 0 1");
    define(&mut first, &ADD_ONE.replace("create", "create or replace").replace("+ 1", "+ 10"));
    assert_eq!(run(&mut second, "insert into t values (1) returning a"), "11\nINSERT 0 1");
}

#[test]
fn rows_from_before_a_trigger_do_not_commit_after_it() {
    for level in ["serializable", "repeatable read", "read committed"] {
        let map = Arc::default();
        let mut first = with_table(&map);
        define(&mut first, ADD_ONE);
        let mut second = node(&map);
        define(&mut second, &format!("begin isolation level {level}; insert into t values (1)"));
        define(
            &mut first,
            "create trigger x before insert on t for each row execute function add_one()",
        );
        assert_eq!(run(&mut second, "commit"), "ERROR:  40001", "{level}");
    }
}

#[test]
fn routines_obey_the_limits_of_time_and_memory() {
    let map: Arc<TestMap> = Arc::default();
    let mut session = node(&map);
    let block = |body: &str| format!("do $$ declare s text := 'x'; begin {body} end $$");
    define(
        &mut session,
        "create function endless() returns setof text language plpgsql as
            $$ begin loop return next repeat('x', 1000); end loop; end $$",
    );
    for text in [
        &block("loop s := s || s; end loop;"),
        &block("loop raise notice ''; end loop;"),
        "select endless()",
    ] {
        assert!(run(&mut session, text).ends_with("ERROR:  53200"), "{text}");
    }
    define(&mut session, "set statement_timeout = 50");
    map.step.store(5000, SeqCst);
    for body in [
        "loop end loop;",
        "while true loop continue; end loop;",
        "loop begin loop end loop; exception when others or query_canceled then end; end loop;",
    ] {
        assert_eq!(run(&mut session, &block(body)), "ERROR:  57014", "{body}");
    }
}

#[test]
fn endless_recursion_fails_before_the_stack_ends() {
    on_large_stack(|| {
        let mut session = with_table(&Arc::default());
        let nest = |levels, before: &str, inner: &str, after: &str| {
            before.repeat(levels) + inner + &after.repeat(levels)
        };
        for body in [
            "return f();".into(),
            "execute 'select f()'; return 1;".into(),
            "insert into t values (f()); return 1;".into(),
            nest(400, "begin ", "return f();", " exception when no_data_found then end;"),
            nest(400, "for i in 1..2 loop ", "return f();", " end loop;"),
            format!("return {};", nest(100, "(select ", "f()", ")")),
            format!(
                "return max(a) from {};",
                nest(60, "(select max(a) a from ", "f() a", " order by 1) x")
            ),
            format!("return f(){};", " + 1".repeat(450)),
        ] {
            let head = "create or replace function f() returns int language plpgsql";
            define(&mut session, &format!("{head} as $$ begin {body} end $$"));
            assert_eq!(run(&mut session, "select f()"), "ERROR:  54001", "{body:.60}");
        }
        define(
            &mut session,
            "create or replace function f() returns int language sql as 'select f()';
            create function g(a int default 1) returns int language sql as 'select 1';
            create or replace function g(a int default g()) returns int language sql as 'select 1';
            create function again() returns trigger language plpgsql as
                $$ begin insert into t values (new.a + 1); return new; end $$;
            create trigger x after insert on t for each row execute function again();
            create function down(n int) returns int language plpgsql as
                $$ begin return case when n = 0 then 0 else 1 + down(n - 1) end; end $$",
        );
        for text in ["select f()", "select g()", "insert into t values (1)"] {
            assert_eq!(run(&mut session, text), "ERROR:  54001", "{text}");
        }
        assert_eq!(run(&mut session, "select down(300)"), "300");

        // The deepest statements surround the deepest recursion.
        let inner = nest(160, "(select ", "1", ")");
        let body =
            format!("if n = 0 then execute 'select {inner}'; else perform last(n - 1); end if;");
        let head = "create function last(n int) returns int language plpgsql";
        define(&mut session, &format!("{head} as $$ begin {body} return 1; end $$"));
        for calls in [150, 200, 220] {
            let text = format!("select {}", nest(160, "(select ", &format!("last({calls})"), ")"));
            assert!(["1", "ERROR:  54001"].contains(&run(&mut session, &text).as_str()));
        }
    });
}

#[test]
fn damaged_definitions_cause_no_panic_and_no_internal_error() {
    on_large_stack(|| {
        let statements =
            TRANSCRIPTS.iter().flat_map(|it| it.lines()).filter(|it| it.ends_with(';'));
        let words = Vec::from_iter(statements.clone().flat_map(|it| it.split(' ')));
        let map: Arc<TestMap> = Arc::default();
        let mut session = node(&map);
        let mut seed = 1_u64;
        let mut below = |bound: usize| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 33) as usize % bound
        };
        map.step.store(100, SeqCst);
        for statement in statements {
            for _ in 0..10 {
                let mut parts = Vec::from_iter(statement.split(' '));
                let place = below(parts.len());
                parts[place] = words[below(words.len())];
                let text =
                    format!("rollback; begin; set statement_timeout = 20; {}", parts.join(" "));
                assert!(!run(&mut session, &text).contains("ERROR:  XX"), "{text}");
                run(&mut session, "rollback");
            }
            run(&mut session, statement);
        }
    });
}

#[test]
fn a_new_overload_of_a_built_in_function_applies_at_once_on_all_nodes() {
    let map = Arc::default();
    let (mut first, mut second) = (node(&map), node(&map));
    run(&mut first, "create table t (a varchar); insert into t values ('A')");
    assert_eq!(run(&mut second, "select lower(a) from t"), "a");
    run(&mut first, "create function lower(varchar) returns text return 'own'");
    assert_eq!(run(&mut second, "select lower(a) from t"), "own");
    run(&mut second, "set search_path = public, pg_catalog");
    assert_eq!(run(&mut second, "select upper('a')"), "A");
    run(&mut first, "create function upper(text) returns text return 'own'");
    assert_eq!(run(&mut second, "select upper('a')"), "own");
}
