//! Deferrable constraints, partitions, materialized views, MERGE and writes through views.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use spanner_keys::{Request, Timestamp, Write};
use spanner_sql::{Database, Limits, Map};

use crate::client::{TestMap, node, replay, run, wait};
use crate::schema::stored_catalog;

/// Compares with the output of PostgreSQL 15 under `psql -eAt -v VERBOSITY=sqlstate -P null=NULL`.
pub fn follow(transcript: &str) {
    replay(&mut node(&Arc::default()), transcript);
}

#[test]
fn unique_constraints_can_be_deferred_and_can_count_nulls() {
    follow(include_str!("../tables/unique.txt"));
}

#[test]
fn an_exclusion_of_equal_values_behaves_as_in_postgresql() {
    follow(include_str!("../tables/exclusion.txt"));
}

#[test]
fn other_exclusions_are_refused() {
    let map = Arc::<TestMap>::default();
    let mut session = node(&map);
    run(&mut session, "create table t (n int, r int4range)");
    for form in ["using gist (r with &&)", "(n with =, r with <>)", "(n with =) deferrable"] {
        let answer = run(&mut session, &format!("alter table t add exclude {form}"));
        assert_eq!(answer, "ERROR:  0A000", "{form}");
    }
}

#[test]
fn partitioned_tables_behave_as_in_postgresql() {
    follow(include_str!("../tables/partitions.txt"));
}

#[test]
fn triggers_and_foreign_keys_share_one_queue() {
    follow(include_str!("../tables/queue.txt"));
}

#[test]
fn merge_and_views_behave_as_in_postgresql() {
    follow(include_str!("../tables/changes.txt"));
}

#[test]
fn triggers_fire_in_the_order_of_postgresql() {
    follow(include_str!("../tables/firing.txt"));
}

#[test]
fn definitions_respect_pending_checks_and_references() {
    follow(include_str!("../tables/pending.txt"));
}

#[test]
fn a_child_follows_its_parent_once_when_keys_shift_across_partitions() {
    let session = &mut node(&Arc::default());
    let schema = "create table p (a int primary key) partition by list (a); \
        create table p1 partition of p for values in (1); \
        create table p2 partition of p default; \
        create table c (was int, a int references p on update cascade); \
        insert into p values (2), (1); insert into c values (1, 1), (2, 2)";
    run(session, schema);
    assert_eq!(run(session, "update p set a = a + 1"), "UPDATE 2");
    assert_eq!(run(session, "select * from c order by was"), "1|2\n2|3");
}

#[test]
fn a_partition_keeps_the_promises_of_its_keys() {
    let session = &mut node(&Arc::default());
    let schema = "create table p (a int primary key); insert into p values (1); \
        create table c (a int references p initially deferred) partition by list (a); \
        create unique index on c (a); \
        create table c1 partition of c default; insert into c values (1)";
    run(session, schema);
    let defer = "alter table c1 add unique using index c1_a_idx deferrable";
    assert_eq!(run(session, defer), "ERROR:  0A000");
    run(session, "begin; delete from p; alter table c detach partition c1");
    assert_eq!(run(session, "commit"), "ERROR:  23503");
}

#[test]
fn a_type_that_a_partition_key_names_is_not_dropped() {
    let session = &mut node(&Arc::default());
    run(session, "create type e as enum ('x')");
    run(session, "create table a (k int) partition by list ((case when k > 0 then 'x'::e end))");
    assert_eq!(run(session, "drop type e"), "ERROR:  2BP01");
    assert_eq!(run(session, "drop type e cascade"), "ERROR:  0A000");
    assert_eq!(run(session, "drop table a; drop type e"), "DROP TABLE\nDROP TYPE");
}

#[test]
fn a_lookup_join_stops_at_its_limit() {
    let map = Arc::<TestMap>::default();
    let mut session = node(&map);
    run(&mut session, "create table a (id int primary key); insert into a values (1)");
    run(&mut session, "create table b (a int, id int, primary key (a, id))");
    run(&mut session, "insert into b select 1, generate_series(1, 5000)");
    let before = map.calls.load(SeqCst);
    assert_eq!(run(&mut session, "select b.id from a left join b on b.a = a.id limit 2"), "1\n2");
    assert!(map.calls.load(SeqCst) - before <= 4, "It reads no further page.");
}

#[test]
fn a_scan_reads_only_the_partitions_that_its_terms_allow() {
    let map = Arc::<TestMap>::default();
    let mut session = node(&map);
    run(&mut session, "create table r (a int) partition by range (a)");
    for low in [0, 10, 20, 30] {
        let bound = format!("for values from ({low}) to ({})", low + 10);
        run(&mut session, &format!("create table r{low} partition of r {bound}"));
    }
    // With a LIMIT, each partition takes a call of its own.
    let mut calls = |filter: &str| {
        let before = map.calls.load(SeqCst);
        assert_eq!(run(&mut session, &format!("select from r where {filter} limit 1")), "");
        map.calls.load(SeqCst) - before
    };
    let all = calls("a + 0 = 1");
    let filters = ["a = 15", "a in (1, 35)", "a < 20", "a <= 20", "a > 5 and a < 12", "a = 99"];
    assert_eq!(filters.map(|it| 4 + calls(it) - all), [1, 2, 2, 3, 2, 0]);
}

#[test]
fn another_node_notices_changes_of_the_partitions() {
    let map = Arc::default();
    let mut a = node(&map);
    run(&mut a, "create table l (k int) partition by list (k)");
    run(&mut a, "create table rest partition of l default");
    let mut b = node(&map);
    assert_eq!(run(&mut b, "insert into l values (9); table l"), "INSERT 0 1\n9");
    run(&mut a, "create table one partition of l for values in (1); insert into l values (1)");
    assert_eq!(run(&mut b, "table l"), "1\n9");
    run(&mut a, "create table two partition of l for values in (2)");
    assert_eq!(run(&mut b, "insert into rest values (2)"), "ERROR:  23514");
    run(&mut a, "alter table l detach partition two");
    assert_eq!(
        run(&mut b, "insert into l values (2) returning tableoid::regclass"),
        "rest\nINSERT 0 1"
    );
    run(&mut a, "create materialized view m as table l with no data");
    assert_eq!(run(&mut b, "table m"), "ERROR:  55000");
    run(&mut a, "refresh materialized view m");
    assert_eq!(run(&mut b, "select count(*) from m"), "3");
}

#[test]
fn names_and_indexes_of_an_earlier_release_are_accepted() {
    let mut session = node(&Arc::default());
    for name in ["pg_class", "pg_matviews"] {
        assert_eq!(run(&mut session, &format!("create table {name} (a int)")), "CREATE TABLE");
    }
    assert_eq!(run(&mut session, "select count(*) > 0 from pg_class"), "t");
    run(&mut session, "create type e as enum (); create table t (a oid)");
    assert_eq!(run(&mut session, "create unique index on t (format_type(a, -1))"), "CREATE INDEX");
    run(&mut session, "insert into t values (23), ('e'::regtype); alter type e rename to f");
    let again = "insert into t values (23) on conflict (format_type(a, -1)) do nothing";
    assert_eq!(run(&mut session, again), "INSERT 0 0");
    assert_eq!(run(&mut session, "select count(*) from t where format_type(a, -1) = 'f'"), "1");
}

/// The catalog's values for the definitions of [`SAMPLED`], in their first format.
const SAMPLE: &str = include_str!("../tables/catalog.sample");
const SAMPLED: &str = "\
    create table r (a int, b text, unique nulls not distinct (a, b) deferrable) \
        partition by range (a); \
    create table l partition of r for values from (minvalue) to (5) partition by list (b); \
    create table d partition of r default partition by hash (a); \
    create table x partition of l for values in ('x', null); \
    create table h partition of d for values with (modulus 1, remainder 0); \
    create table k (a int primary key deferrable); \
    create materialized view m as select a from r with no data";

#[test]
fn the_kept_sample_of_the_catalog_opens() {
    let map = Arc::<TestMap>::default();
    run(&mut node(&map), SAMPLED);
    let kept = stored_catalog(&map).into_iter().skip(1).zip(SAMPLE.lines());
    let writes = kept.map(|((key, _), json)| Write::Put(key, format!("\x02{json}").into()));
    let writes = Vec::from_iter(writes);
    assert_eq!(writes.len(), 7);
    let transaction = Database::new(map.clone(), Limits::default()).begin();
    wait(map.call(Request::Commit { transaction, known: Timestamp(u64::MAX), writes })).unwrap();
    let mut session = node(&map);
    let insert = "insert into r values (1, null), (7, 'y') returning tableoid::regclass";
    assert_eq!(run(&mut session, insert), "x\nh\nINSERT 0 2");
    assert_eq!(run(&mut session, "insert into r values (1, null)"), "ERROR:  23505");
    assert_eq!(run(&mut session, "insert into k values (1), (1)"), "ERROR:  23505");
    run(&mut session, "refresh materialized view m");
    assert_eq!(run(&mut session, "table m"), "1\n7");
}

#[test]
fn rows_that_exchange_their_keys_cascade_together_after_the_others() {
    let session = &mut node(&Arc::default());
    run(
        session,
        "create table p (id int primary key); create table log (n serial, seen text);
         create table c (n int, p int unique references p on update cascade);
         insert into p values (1), (2), (3), (4); insert into c select id, id from p;
         create function note() returns trigger language plpgsql as $$ begin
           insert into log (seen) select string_agg(p::text, '' order by n) from c; return null;
         end $$;
         create trigger note after update on p for each row execute function note()",
    );
    run(session, "update p set id = case when id < 3 then 3 - id else id + 1 end");
    assert_eq!(run(session, "select seen from log order by n"), "1235\n1245\n2145\n2145");
}
