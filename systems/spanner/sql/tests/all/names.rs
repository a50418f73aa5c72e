//! Names that users and the system share, and types that a value must not lose.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use spanner_sql::{Client, Message, Result, Task};

use crate::client::{TestMap, node, run, wait};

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
fn a_statement_without_a_table_or_a_call_needs_no_catalog() {
    let map = Arc::<TestMap>::default();
    let mut session = node(&map);
    run(&mut session, "select 1");
    map.step.store(10_000, SeqCst);
    let calls = map.calls.load(SeqCst);
    assert_eq!(run(&mut session, "select 1 + 1, pg_catalog.abs(-1), '1'::text"), "2|1|1");
    assert_eq!(map.calls.load(SeqCst), calls);
}

#[test]
fn the_name_of_a_hidden_built_in_type_is_refused() {
    let map = Arc::default();
    let (mut first, mut second) = (node(&map), node(&map));
    run(&mut second, "set search_path = public, pg_catalog");
    run(&mut second, "prepare p as select '01'::text");
    run(&mut second, "create function fixed() returns varchar return '01'::text");
    run(&mut second, "create function f() returns varchar language sql as 'select 1::text'");
    run(&mut first, "create domain text as int; create domain \"numeric\" as int");
    run(&mut first, "create table date (a int)");
    assert_eq!(run(&mut first, "select '01'::text"), "01");
    for text in [
        "select '01'::text",
        "select text '01'",
        "select text('01')",
        "select 1.5::\"numeric\"",
        "select null::date",
        "select 'text'::regtype",
        "create table t (a text[])",
        "execute p",
        "select f()",
        "do $$ declare a text; begin end $$",
        "do $$ begin execute 'select 1::text'; end $$",
    ] {
        assert_eq!(run(&mut second, text), REFUSED, "{text}");
    }
    for (text, expected) in [
        ("select '01'::pg_catalog.text, '01'::public.text, 1.5::numeric, fixed()", "01|1|1.5|01"),
        ("select text, 'a' from (select 1 as text) t", "1|a"),
        ("create function g(text int, date int) returns int return 1", "CREATE FUNCTION"),
        ("do $$ declare text int; begin text := 1; end $$", "DO"),
    ] {
        assert_eq!(run(&mut second, text), expected, "{text}");
    }
}

#[test]
fn missing_features_are_refused_as_such() {
    let mut session = node(&Arc::default());
    run(&mut session, "create domain d as int check (value < 10); create table t (a d)");
    for text in [
        "create table c as select array_agg(a) from t",
        "revoke all on function lower(text) from public",
        "select information_schema._pg_expandarray(array[1])",
        "select t.count from t",
    ] {
        assert_eq!(run(&mut session, text), REFUSED, "{text}");
    }
    assert_eq!(
        run(&mut session, "create table c as select array_agg(a)::int[] from t"),
        "SELECT 1"
    );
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
