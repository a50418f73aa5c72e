//! New columns whose value in the earlier rows is only in the catalog.

use std::sync::Arc;

use crate::backfill::large_database;
use crate::client::{TestMap, connect, node, run, with_sample};
use crate::tables::follow;
use crate::transactions::two_nodes;

const HAS_MISSING: &str = "select attname from pg_attribute where atthasmissing";

#[test]
fn earlier_rows_have_the_value_that_they_have_in_postgresql() {
    follow(include_str!("../tables/new_columns.txt"));
}

#[test]
fn a_constant_default_rewrites_nothing() {
    let (_, mut a, mut b) = two_nodes();
    let size = run(&mut a, "select pg_table_size('t')");
    run(&mut a, "alter table t add w text not null default 'some words'");
    assert_eq!(run(&mut a, "select pg_table_size('t')"), size);
    assert_eq!(run(&mut b, "select count(*) from t where w = 'some words'"), "300");
}

#[test]
fn a_long_default_is_written_to_the_rows() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "alter table t add w text default repeat('x', 2000)");
    assert_eq!(run(&mut a, HAS_MISSING), "");
    assert_eq!(run(&mut a, "select sum(length(w)) from t"), "600000");
}

#[test]
fn the_batches_of_a_failed_definition_change_no_missing_value() {
    let map = Arc::<TestMap>::default();
    let session = &mut connect(&large_database(&map));
    run(session, "alter table t add a int default 1");
    let long = "alter table t add x text default repeat('7', 1100)";
    assert_eq!(run(session, &format!("begin; {long}; rollback")), "BEGIN\nALTER TABLE\nROLLBACK");
    run(session, &format!("begin; alter table t drop a; {long}; rollback"));
    assert_eq!(run(session, "alter table t add b int default 2"), "ALTER TABLE");
    assert_eq!(run(&mut node(&map), "select sum(a), sum(b) from t"), "600|1200");
}

/// The sample has the keys of:
///
/// ```sql
/// create table t (k int primary key); insert into t values (1);
/// alter table t add a text default 'old', add j jsonb default '[1]';
/// alter table t alter a set default 'new'; insert into t values (2);
/// ```
#[test]
fn the_kept_sample_of_missing_values_opens() {
    let session = &mut node(&with_sample(include_str!("../tables/missing.sample")));
    assert_eq!(run(session, "select * from t order by k"), "1|old|[1]\n2|new|[1]");
}
