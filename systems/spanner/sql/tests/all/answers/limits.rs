//! The answers that differ from PostgreSQL's: refusals, and formats with less content.

use std::sync::Arc;

use spanner_values::Value;
use spanner_values::stored::{decode_row, encode_row};

use crate::client::{node, run};

/// Returns the statements that are not refused after some definitions.
fn accepted<'a>(definitions: &str, statements: &[&'a str]) -> Vec<&'a str> {
    let mut session = node(&Arc::default());
    assert!(!run(&mut session, definitions).contains("ERROR"));
    let is_accepted = |text: &&str| !run(&mut session, text).ends_with("ERROR:  0A000");
    statements.iter().copied().filter(is_accepted).collect()
}

#[test]
fn nothing_uses_the_order_or_the_case_rules_of_a_language() {
    let definitions = r#"create table t (a text collate "sv-x-icu", b text, c text check (c < 'x'));
        create view v as select a from t"#;
    let statements = [
        "select a from t order by 1",
        "select b from t order by b || a",
        "select * from v order by a",
        "select * from (select a || '' x from t) s order by x",
        "select b from t union select a from t order by 1",
        "select t from t order by t",
        "select array[a] < '{}' from t",
        "select (b, a) > ('', '') from t",
        "select b between a and 'z' from t",
        "select b < any(select a from t) from t",
        "select b < all(array[a]) from t",
        "select (select 1 where a >= 'b') from t",
        "select max(a) from t",
        "select string_agg(b, '' order by a) from t",
        "select rank() over (order by a) from t",
        "select upper(a) from t",
        "select a ilike 'x' from t",
        "select substring(a from '\\w') from t",
        "select b collate \"sv-x-icu\" from t",
        "delete from t where a < 'b'",
        "create index on t (lower(a))",
        "create materialized view m as select a from t",
        "create table p (a text collate \"en_US\") partition by range (a)",
        "create table copied as select a from t",
        "create function f(x text) returns text language sql as 'select x'; select f(a) from t",
        "do 'declare r record; begin select a into r from t; end'",
        "do 'declare r t; begin null; end'",
        "alter table t add check (a < 'b')",
        "alter table t alter c type text collate \"sv-x-icu\"",
    ];
    assert_eq!(accepted(definitions, &statements), [""; 0]);
}

#[test]
fn forms_without_an_exact_answer_are_refused() {
    let statements = [
        "select strpos('A'::citext, 'a')",
        "select replace('A'::citext, 'a', 'b')",
        "select regexp_matches('A'::citext, 'a')",
        "select array_agg(int4range(1, 2))",
        "select '{}'::int4range[]",
        "select '$.datetime()'::jsonpath",
        "select interval '1:2' minute to second",
        "select percentile_disc(random()) within group (order by 1)",
        "select rank(1) within group (order by 1)",
        "select * from json_to_record('{\"a\": [[1]]}') as t (a int[])",
        "select a.b.c.d",
    ];
    assert_eq!(accepted("create extension citext", &statements), [""; 0]);
}

#[test]
fn a_row_with_a_citext_has_its_own_version() {
    let sample = b"\x03\x0f\x04Ab";
    let mut row = [Value::Null];
    decode_row(sample, |_| true, &mut row).unwrap();
    assert!(row[0].is_identical(&Value::Caseless("Ab".into())));
    assert_eq!(encode_row(&row), sample);
}

#[test]
fn explain_prints_xml_and_yaml() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (a int)");
    let query = "select distinct a from t where a < 1";
    let xml = r#"<explain xmlns="http://www.postgresql.org/2009/explain">
  <Query>
    <Plan>
      <Node-Type>Unique</Node-Type>
      <Plans>
        <Plan>
          <Node-Type>Seq Scan on t</Node-Type>
          <Replica-Filter>(a &lt; 1)</Replica-Filter>
        </Plan>
      </Plans>
    </Plan>
  </Query>
</explain>"#;
    assert_eq!(run(&mut session, &format!("explain (format xml) {query}")), xml);
    let yaml = [
        "- Plan: ",
        r#"    Node Type: "Unique""#,
        "    Plans: ",
        r#"      - Node Type: "Seq Scan on t""#,
        r#"        Replica Filter: "(a < 1)""#,
    ];
    assert_eq!(run(&mut session, &format!("explain (format yaml) {query}")), yaml.join("\n"));
}

#[test]
fn a_statement_that_has_no_plan_is_neither_stored_nor_skipped() {
    let statements = [
        "set check_function_bodies = off; create function f() returns void language sql
            begin atomic update t set (a, b) = (select t.a, (random() * 9)::int); end",
        "create view v as select 1 union all
            select 1 from t right join lateral (select t.a) s on true",
        "with w as (select 1 from t right join lateral (select t.a) s on true) select 1",
    ];
    assert_eq!(accepted("create table t (a int, b int)", &statements), [""; 0]);
}
