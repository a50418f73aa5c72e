//! Parameters without declared types. `conformance/parameters.py` compares far more forms.

use std::sync::Arc;

use crate::client::{Lines, node, run, wait};

#[test]
fn a_parameter_that_is_used_twice_keeps_its_time_or_is_refused() {
    let kept = "2024-01-02 15:30:00";
    let refused = "ERROR:  42P08";
    for (statement, answer) in [
        ("select $1::timestamp where $1::date is not null", kept),
        ("select case when true then $1::timestamp else $1::date end", kept),
        ("select max($1::timestamp) over w window w as (order by $1::date)", kept),
        ("update t set day = $1::date returning $1::timestamp", kept),
        ("insert into t (at, day) values ($1, $1) returning at", kept),
        ("insert into t (day, at) values ($1, $1) returning at", refused),
        ("update t set day = $1, note = $1::date::text returning note", "2024-01-02"),
        ("insert into t (at, note) values ($1, $1) returning at", kept),
        ("insert into t (at) select $1 where current_date <> $1 returning at", refused),
        ("update t set day = $1, at = $1::timestamp returning at", refused),
    ] {
        let mut session = node(&Arc::default());
        run(&mut session, "create table t (at timestamp, day date, note text)");
        run(&mut session, "insert into t default values");
        let lines = run(&mut session, &format!("prepare p as {statement}; execute p('{kept}')"));
        assert_eq!(lines.lines().find(|it| *it != "PREPARE"), Some(answer), "{statement}");
    }
}

/// PostgreSQL rejects all these statements, and the releases run them.
#[test]
fn a_parameter_with_two_types_takes_exactly_the_values_that_both_keep() {
    let days = ["2024-01-02", "2024-01-02 15:30"];
    let times = ["2024-01-02 15:30:00+00", "2024-01-02 15:30+02"];
    for (statement, [whole, cut]) in [
        ("insert into t (at, zoned) values ($1, $1) returning zoned", times),
        ("update t set at = $1, zoned = $1 returning zoned", times),
        ("insert into t (zoned) select $1 where localtimestamp <> $1 returning zoned", times),
        ("insert into t (day, note) values ($1, $1) returning note", days),
        ("insert into t (at) select $1 where current_date <> $1 returning at::date", days),
        ("select $1 from t where day = $1", days),
        ("select $1::text from t where day = $1", days),
        ("select date_trunc('day', $1)::date from t where day = $1", days),
        ("select case when true then date_trunc('day', $1) else $1::date end::date", days),
        ("update t set day = $1 returning $1::text", days),
        ("insert into t (short, long) values ($1, $1) returning long", ["0.5", "0.1"]),
    ] {
        let mut session = node(&Arc::default());
        let columns = "at timestamp, zoned timestamptz, note text, short real, long float";
        run(&mut session, &format!("create table t (day date, {columns})"));
        run(&mut session, "insert into t values ('2024-01-02')");
        run(&mut session, &format!("prepare p as {statement}"));
        for (value, answer) in [(whole, whole), (cut, "ERROR:  42P08")] {
            let lines = run(&mut session, &format!("execute p('{value}')"));
            assert_eq!(lines.lines().next(), Some(answer), "{statement}");
            let bound = wait(session.bind("", "p", &[], &[Some(value.into())], &[]));
            assert_eq!(bound.is_ok(), value == whole, "{statement}");
        }
    }
}

#[test]
fn the_value_of_a_parameter_chooses_a_partial_index_for_on_conflict() {
    let mut session = node(&Arc::default());
    run(&mut session, "create type mood as enum ('a', 'b')");
    for ty in ["text", "varchar", "mood"] {
        run(&mut session, &format!("begin; create table t (k int, s {ty})"));
        run(&mut session, "create unique index on t (k) where s = 'a'");
        let insert = "insert into t values (1, 'a') on conflict (k) where s = $1 do nothing";
        assert_eq!(run(&mut session, &format!("prepare p as {insert}")), "PREPARE");
        let answers = run(&mut session, "execute p('a'); execute p('a'); execute p('b')");
        assert_eq!(answers, "INSERT 0 1\nINSERT 0 0\nERROR:  42P10", "{ty}");
        run(&mut session, "rollback; deallocate p");
    }
}

#[test]
fn no_pair_of_types_loses_a_part_of_a_parameter() {
    for (first, second, whole, cut) in [
        ("int", "text", "7", "007"),
        ("real", "varchar", "1.1", "1.10"),
        ("float8", "numeric", "1.10", "12345678901234.56"),
        ("float8", "bigint", "12", "9007199254740993"),
        ("float8", "bigint", "1e3", "9007199254740993.0"),
        ("numeric", "int", "2.0", "1.5"),
        ("timestamptz", "timestamp", "2024-01-02 15:30", "2024-01-02 15:30+05"),
        ("timestamptz", "date", "2024-01-02 15:30+05", "2024-01-02 01:00+05"),
        ("interval", "time", "2 hours", "25 hours"),
        ("char(3)", "text", "a", "a "),
        ("jsonb", "text", r#"{"b":1,"a":2}"#, r#"{"b":1,"b":2}"#),
        ("jsonb", "json", r#"{"b":1,"a":2}"#, r#"{"b":1,"b":2}"#),
        ("int[]", "text[]", "{1, 2}", "{01}"),
        ("inet", "cidr", "10.0.0.0/8", "10.0.0.1/8"),
    ] {
        for source in ["(a, b) values ($1, $1)", "(b) select $1 from t where a = $1"] {
            let mut session = node(&Arc::default());
            run(&mut session, &format!("create table t (a {first}, b {second})"));
            run(&mut session, &format!("prepare p as insert into t {source}"));
            for (value, answer) in [(whole, "INSERT"), (cut, "ERROR:  42P08")] {
                let lines = run(&mut session, &format!("execute p('{value}')"));
                assert!(lines.starts_with(answer), "{first}, {second}, {source}, {value}: {lines}");
            }
        }
    }
}

#[test]
fn a_parameter_that_is_no_text_loses_no_digit() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (a float8, b numeric)");
    run(&mut session, "prepare p as insert into t values ($1, $1)");
    for (number, is_kept) in [(1.5_f64, true), (12_345_678_901_234.56, false)] {
        assert_eq!(run(&mut session, &format!("execute p({number})")) == "INSERT 0 1", is_kept);
        let binary = [Some(number.to_be_bytes().to_vec().into())];
        assert_eq!(wait(session.bind("", "p", &[1], &binary, &[])).is_ok(), is_kept);
    }
}

#[test]
fn the_name_of_a_type_casts_a_literal_and_is_a_function_of_a_parameter() {
    let mut session = node(&Arc::default());
    let late = "2024-01-01 23:30-05";
    for (name, text, of_literal, of_parameter) in [
        ("date", late, "2024-01-01", "2024-01-02"),
        ("timestamp", late, "2024-01-01 23:30:00", "2024-01-02 04:30:00"),
        ("timetz", late, "23:30:00-05", "04:30:00+00"),
        ("cidr", "10.1.2.3/8", "ERROR:  22P02", "10.0.0.0/8"),
        // PostgreSQL rejects these parameters, and the releases take them.
        ("timetz", "23:30-05", "23:30:00-05", "23:30:00-05"),
        ("interval", "3 days", "3 days", "3 days"),
        ("int4", "7", "7", "7"),
    ] {
        assert_eq!(run(&mut session, &format!("select \"{name}\"('{text}')")), of_literal);
        run(&mut session, &format!("deallocate all; prepare p as select \"{name}\"($1)"));
        assert_eq!(run(&mut session, &format!("execute p('{text}')")), of_parameter);
    }
    assert_eq!(run(&mut session, "select int4range('[1,2]'), \"bit\"('101')"), "[1,3)|101");
}

#[test]
fn the_name_of_a_type_takes_the_binary_values_that_the_releases_take() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (v text)");
    let hour = 3_600_000_000_i64.to_be_bytes();
    let one = 1_i32.to_be_bytes();
    for (name, value, text) in [
        ("date", hour.to_vec(), "2000-01-01"),
        ("date", one.to_vec(), "2000-01-02"),
        ("timetz", [&hour[..], &3600_i32.to_be_bytes()].concat(), "01:00:00-01"),
        ("interval", [&hour[..], &one, &one].concat(), "1 mon 1 day 01:00:00"),
        ("oid", one.to_vec(), "1"),
        ("xid", one.to_vec(), "1"),
        ("regclass", 1259_i32.to_be_bytes().to_vec(), "pg_class"),
    ] {
        let insert = format!("insert into t values (\"{name}\"($1)::text)");
        wait(session.parse("", &insert, &[])).unwrap();
        wait(session.bind("", "", &[1], &[Some(value.into())], &[])).unwrap();
        wait(session.execute("", 0, true, &mut Lines::default())).unwrap();
        wait(session.sync()).unwrap();
        assert_eq!(run(&mut session, "table t"), text);
        run(&mut session, "delete from t");
    }
}
