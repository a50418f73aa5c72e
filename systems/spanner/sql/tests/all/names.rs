//! Names that users and the system share, and types that a value must not lose.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use spanner_sql::{Client, Database, Limits, Message, Result, Task};

use crate::client::{TestMap, connect, node, run, wait};
use crate::tables::follow;

const REFUSED: &str = "ERROR:  0A000";

#[test]
fn a_new_overload_applies_to_a_statement_without_a_permanent_table() {
    for text in
        ["select lower('A'::varchar)", "select lower(a) from t", "execute p (lower('A'::varchar))"]
    {
        let map = Arc::default();
        let (mut first, mut second) = (node(&map), node(&map));
        run(&mut second, "create temp table t (a varchar); insert into t values ('A')");
        run(&mut second, "prepare p (text) as select $1");
        assert_eq!(run(&mut second, text), "a");
        run(&mut first, "create function lower(varchar) returns text return 'own'");
        assert_eq!(run(&mut second, text), "own", "{text}");
    }
}

#[test]
fn a_prepared_name_may_begin_only_with_the_database_of_its_session() {
    let database = Database::new(Arc::<TestMap>::default(), Limits::default());
    let mut session = connect(&database);
    run(&mut session, "create table t (n int)");
    run(&mut session, "create database shop");
    let mut other = database.connect(&[("database".into(), "shop".into())]).unwrap();
    run(&mut other, "create table t (n int)");
    let text = "select n from postgres.public.t where n = $1";
    wait(session.parse("", text, &[])).unwrap();
    assert_eq!(wait(other.parse("", text, &[])).unwrap_err().code, "0A000");
}

#[test]
fn a_statement_without_a_table_or_an_open_call_needs_no_catalog() {
    let map = Arc::<TestMap>::default();
    let mut session = node(&map);
    run(&mut session, "select 1");
    map.step.store(10_000, SeqCst);
    let calls = map.calls.load(SeqCst);
    assert_eq!(run(&mut session, "select 1 + 1, pg_catalog.abs(-1), '1'::text"), "2|1|1");
    let exact = "select now() > '2000-01-01', lower('A'), count(*) from generate_series(1, 2)";
    assert_eq!(run(&mut session, exact), "t|a|2");
    run(&mut session, "set search_path = pg_catalog, public");
    assert_eq!(run(&mut session, exact), "t|a|2");
    assert_eq!(map.calls.load(SeqCst), calls);
}

#[test]
fn another_node_finds_a_new_type_that_hides_a_built_in_one() {
    let map = Arc::default();
    let (mut first, mut second) = (node(&map), node(&map));
    run(&mut second, "set search_path = public, pg_catalog");
    run(&mut second, "prepare p as select '01'::text::varchar");
    assert_eq!(run(&mut second, "execute p; select '01'::text"), "01\n01");
    run(&mut first, "create domain text as int");
    assert_eq!(run(&mut second, "select '01'::text"), "1");
    assert_eq!(run(&mut second, "execute p"), "1");
    assert_eq!(run(&mut second, "reset search_path; execute p"), "RESET\n01");
}

#[test]
fn the_search_path_decides_between_the_names_of_users_and_of_the_system() {
    follow(include_str!("../schema/hidden.txt"));
}

#[test]
fn a_column_can_be_an_array_of_a_domain() {
    follow(include_str!("../schema/domain_arrays.txt"));
}

#[test]
fn no_statement_takes_a_table_for_one_of_information_schema_that_hides_it() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table tables (a int); create table domains (a int)");
    run(&mut session, "set search_path = information_schema, public");
    for text in [
        "insert into tables values (1)",
        "delete from tables",
        "truncate tables",
        "drop table if exists tables",
        "alter table tables add b int",
        "create table public.other (like tables)",
        "do $$ declare r tables%rowtype; begin end $$",
        "delete from domains",
    ] {
        assert_eq!(run(&mut session, text), REFUSED, "{text}");
    }
}

#[test]
fn missing_features_are_refused_as_such() {
    let mut session = node(&Arc::default());
    run(&mut session, "create domain d as int check (value < 10); create table t (a d)");
    for text in [
        "revoke all on function lower(text) from public",
        "select information_schema._pg_expandarray(array[1])",
        "select t.count from t",
    ] {
        assert_eq!(run(&mut session, text), REFUSED, "{text}");
    }
}

/// The bytes of all rows.
struct Rows(Vec<u8>);

impl Client for Rows {
    fn send(&mut self, message: Message<'_>) {
        if let Message::Row(bytes) | Message::CopyData(bytes) = message {
            self.0.extend(bytes);
        }
    }

    fn flush(&mut self) -> Task<'_, Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn receive(&mut self) -> Task<'_, Result<Option<bytes::Bytes>>> {
        Box::pin(async { Ok(None) })
    }
}

#[test]
fn a_binary_array_of_a_domain_names_the_domain() {
    let mut session = node(&Arc::default());
    run(&mut session, "create domain d as int; create view v as select array[1::d] as a");
    let oid: u32 = run(&mut session, "select 'd'::regtype::oid").parse().unwrap();
    let header = [1, 0, oid, 1, 1].map(u32::to_be_bytes).concat();
    let has_header = |rows: Rows| rows.0.windows(header.len()).any(|it| it == header);
    run(&mut session, "declare c scroll cursor with hold for table v");
    for text in ["table v", "select v from v", "fetch c", "copy (table v) to stdout binary"] {
        let mut rows = Rows(Vec::new());
        wait(session.parse("", text, &[])).unwrap();
        wait(session.bind("", "", &[], &[], &[1])).unwrap();
        wait(session.execute("", 0, true, &mut rows)).unwrap();
        assert!(has_header(rows), "{text}");
    }
}

#[test]
fn the_schema_of_a_built_in_type_or_collation_may_have_quotes() {
    let mut session = node(&Arc::default());
    let query = r#"select '1'::"pg_catalog"."int4", 'a' collate "pg_catalog"."C""#;
    assert_eq!(run(&mut session, query), "1|a");
}

#[test]
fn a_text_can_be_cast_to_the_row_of_a_table() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (a int, gone int, v varchar(3), tags text[])");
    run(&mut session, "alter table t drop gone");
    let mut fields_of = |text: &str| {
        run(&mut session, &format!("select (s::t).* from unnest(array[{text}]::text[]) s"))
    };
    assert_eq!(fields_of("'(1,abc,{x})'"), "1|abc|{x}");
    assert_eq!(fields_of("null"), "NULL|NULL|NULL");
    assert_eq!(fields_of("'(1,abcd,)'"), "ERROR:  22001");
    assert_eq!(fields_of("'(1)'"), "ERROR:  22P02");
}
