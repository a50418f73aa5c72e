//! The answers of one session.

use std::sync::Arc;

use crate::client::{node, run};

/// The output of PostgreSQL 15 under `psql -eAt -v VERBOSITY=sqlstate -P null=NULL`.
const TRANSCRIPT: &str = include_str!("../transcript.txt");

fn statements() -> impl Iterator<Item = &'static str> {
    TRANSCRIPT.lines().filter(|line| line.ends_with(';'))
}

#[test]
fn answers_are_those_of_postgresql() {
    let (mut session, mut expected) = (node(&Arc::default()), TRANSCRIPT.lines().peekable());
    while let Some(statement) = expected.next() {
        let lines: Vec<_> =
            std::iter::from_fn(|| expected.next_if(|it| !it.ends_with(';'))).collect();
        assert_eq!(run(&mut session, statement), lines.join("\n"), "{statement}");
    }
}

#[test]
fn missing_features_and_large_statements_are_refused() {
    let test = || {
        let mut session = node(&Arc::default());
        for (text, code) in [
            ("select count(*) over ()".into(), "0A000"),
            ("select (1, 2) = any(array[1])".into(), "0A000"),
            ("create temp table t (a int)".into(), "0A000"),
            ("create table t (a jsonb)".into(), "0A000"),
            ("create table t (a int unique deferrable)".into(), "0A000"),
            ("select 1 for update skip locked".into(), "0A000"),
            (format!("select {}1", "(".repeat(2000)), "54001"),
            (format!("select 1{}", " + 1".repeat(2000)), "54001"),
            ("select i from generate_series(1, 100000) i order by -i".into(), "53200"),
        ] {
            assert_eq!(run(&mut session, &text), format!("ERROR:  {code}"), "{text:.60}");
        }
        assert_eq!(run(&mut session, &format!("select 1{}", " + 1".repeat(480))), "481");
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
