//! A row has an identity and a version, which `ctid` names.

use std::sync::Arc;

use spanner_sql::{Database, Limits, MemoryFiles, Sizes};

use crate::client::{TestMap, connect, node, replay, run};
use crate::transactions::two_nodes;

/// Runs a statement at READ COMMITTED, while a rival commits during its wait for a lock.
fn behind(rival: &'static str, statement: &str) -> String {
    let (map, mut a, mut b) = two_nodes();
    run(&mut b, "begin isolation level read committed");
    *map.during_wait.lock().unwrap() = Some(Box::new(move || {
        assert!(!run(&mut a, rival).contains("ERROR"), "{rival}");
    }));
    run(&mut b, statement)
}

#[test]
fn a_purge_by_ctid_keeps_a_row_that_changes_while_it_waits() {
    for rival in ["update t set v = 70 where k = 2", "update t set v = v where k = 2"] {
        for purge in [
            "delete from t where ctid in (select ctid from t where v < 4 and v > 0 limit 9)",
            "delete from t where ctid = any (array(select ctid from t where v < 4 and v > 0))",
            "with c as (select ctid from t where v < 4 and v > 0) \
             delete from t using c where t.ctid = c.ctid",
        ] {
            let deleted = behind(rival, &format!("{purge} returning k"));
            assert_eq!(deleted, "1\n3\nDELETE 2", "{rival}; {purge}");
        }
    }
}

#[test]
fn a_change_that_has_waited_skips_a_new_row_with_the_key_of_a_removed_one() {
    let replacement = "delete from t where k = 2; insert into t values (2, 70)";
    for (rival, statement, outcome) in [
        (replacement, "delete from t where k = 2", "DELETE 0"),
        (replacement, "delete from t where k between 1 and 3", "DELETE 2"),
        (replacement, "update t set v = 0 where k between 1 and 3", "UPDATE 2"),
        ("update t set v = 70 where k = 2", "delete from t where k = 2", "DELETE 1"),
    ] {
        assert_eq!(behind(rival, statement), outcome, "{rival}; {statement}");
    }
}

#[test]
fn locking_queries_and_merge_skip_a_new_row_with_the_key_of_a_removed_one() {
    let merge = "merge into t using (values (2)) s (k) on t.k = s.k when matched then";
    for rival in [
        "delete from t where k = 2; insert into t values (2, 70)",
        "delete from t where k = 2; insert into t values (2, 2)",
        "begin; delete from t where k = 2; commit; insert into t values (2, 70)",
    ] {
        for (statement, outcome) in [
            ("select k from t where k = 2 for update", ""),
            ("select k from t where k < 4 for share", "1\n3"),
            ("update t set v = 0 where k = 2 and v > 0", "UPDATE 0"),
            ("delete from t where k = 2", "DELETE 0"),
            (&format!("{merge} update set v = 0"), "MERGE 0"),
            (&format!("{merge} delete"), "MERGE 0"),
            (&format!("{merge} delete when not matched then insert values (0, 0)"), "MERGE 1"),
        ] {
            assert_eq!(behind(rival, statement), outcome, "{rival}; {statement}");
        }
    }
    let key_share = "select v from t where k = 2 for key share";
    assert_eq!(behind("delete from t where k = 2; insert into t values (2, 2)", key_share), "");
    for query in [key_share, "select v from t where k = 2 for update"] {
        assert_eq!(behind("update t set v = 70 where k = 2", query), "70", "{query}");
    }
}

#[test]
fn a_change_that_has_waited_skips_a_new_row_although_the_removal_was_in_a_file() {
    let mut map = TestMap::default();
    map.files = Some(Box::new(MemoryFiles::new(u64::MAX)));
    let map = Arc::new(map);
    let mut sizes = Sizes::default();
    sizes.buffer_bytes = Some(1000);
    let database = Database::with_sizes(map.clone(), Limits::default(), sizes);
    let [mut a, mut b] = [(); 2].map(|()| connect(&database));
    run(&mut a, "create table t (k int primary key, v int)");
    run(&mut a, "insert into t select i, 0 from generate_series(1, 300) i");
    run(&mut b, "begin isolation level read committed");
    *map.during_wait.lock().unwrap() = Some(Box::new(move || {
        let reload = "begin; delete from t; insert into t values (2, 70); commit";
        assert!(run(&mut a, reload).ends_with("COMMIT"));
    }));
    assert_eq!(run(&mut b, "delete from t where k = 2"), "DELETE 0");
}

#[test]
fn a_range_of_ctids_has_the_new_version_of_a_row() {
    let update = "update t set v = v + 1 where ctid > '(0,0)' and k < 3 returning v";
    assert_eq!(behind("update t set v = 70 where k = 2", update), "2\n71\nUPDATE 2");
}

#[test]
fn a_client_can_send_a_ctid_back_until_its_row_changes() {
    let (_, mut a, _) = two_nodes();
    let old = run(&mut a, "select ctid from t where k = 2");
    let numbers = old.strip_prefix('(').and_then(|it| it.strip_suffix(')')?.split_once(','));
    let (block, offset) = numbers.expect(&old);
    assert!(block.parse::<u32>().is_ok() && offset.parse::<u16>().is_ok_and(|it| it > 0), "{old}");
    run(&mut a, "alter table t add note text");
    let update = format!("update t set v = v + 1 where ctid = '{old}'::tid returning k");
    assert_eq!(run(&mut a, &update), "2\nUPDATE 1");
    assert_eq!(run(&mut a, &update), "UPDATE 0");
    let new = run(&mut a, "select ctid from t where k = 2");
    let both = format!("array['{old}', '{new}']::tid[]");
    assert_eq!(run(&mut a, &format!("select k from t where ctid = any ({both})")), "2");
    let join = format!("select k from unnest({both}) a join t on t.ctid = a");
    assert_eq!(run(&mut a, &join), "2");
}

#[test]
fn ctid_is_a_tid_that_only_a_temporary_table_can_hold() {
    let transcript = "\
create table t as select 1 n union all select 1;
SELECT 2
select pg_typeof(min(ctid)), pg_typeof(min(ctid) || ',') from t;
tid|text
select count(*) from t where ctid::text::tid = ctid;
2
create temp table chosen as select min(ctid) address from t;
SELECT 1
delete from t using chosen where t.ctid = address;
DELETE 1
create table kept as select ctid address from t;
ERROR:  0A000
alter table t add address tid;
ERROR:  0A000
create function purge() returns void language plpgsql as \
$$ declare a bytea; begin select ctid into a from t; delete from t where ctid = a; end $$;
CREATE FUNCTION
select purge() is null;
f
select count(*) from t;
0";
    replay(&mut node(&Arc::default()), transcript);
}

#[test]
fn explain_shows_the_estimates_that_a_foreign_server_reads() {
    let (_, mut a, _) = two_nodes();
    run(&mut a, "analyze t");
    let plan = run(&mut a, "explain select v from t");
    assert!(plan.starts_with("Seq Scan on t  (cost=0.00.."), "{plan}");
    assert!(plan.ends_with(" rows=300 width=8)"), "{plan}");
    assert_eq!(run(&mut a, "explain (costs off) select v from t"), "Seq Scan on t");
}
