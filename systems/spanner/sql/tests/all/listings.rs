//! Transactions that read system tables while others change the schema.

use crate::client::run;
use crate::transactions::two_nodes;

const TABLES: &str = "select string_agg(table_name::text, ' ' order by table_name)
    from information_schema.tables where table_schema = 'public'";

/// Begins a transaction that locks its reads.
const BEGIN_WRITER: &str = "begin; lock log in row exclusive mode";

#[test]
fn system_tables_and_rows_are_of_one_state() {
    for (change, query, old) in [
        ("insert into log values (1)", "select count(*) from log", "0"),
        ("delete from t where k = 300", "select max(k) from t", "300"),
        ("update t set v = 0 where k = 250", "select min(v) from t", "1"),
        ("alter table t add w int", "select * from t where k = 1", "1|1"),
    ] {
        for (begin, expected) in
            [("begin read only", old), ("begin", old), (BEGIN_WRITER, "ERROR:  40001")]
        {
            let (_, mut a, mut b) = two_nodes();
            run(&mut b, begin);
            assert_eq!(run(&mut b, TABLES), "log t");
            run(&mut a, &format!("create table new (); {change}"));
            assert_eq!(run(&mut b, query), expected, "{begin}; {query}");
        }
    }
}

#[test]
fn a_transaction_keeps_its_system_tables_and_sees_its_own_changes() {
    let (_, mut a, mut b) = two_nodes();
    run(&mut b, &format!("begin; {TABLES}"));
    run(&mut a, "create table new ()");
    assert_eq!(run(&mut b, "update t set v = 0"), "UPDATE 300");
    assert_eq!(run(&mut b, "select max(k) from t"), "300");
    assert_eq!(run(&mut b, TABLES), "log t");
    run(&mut b, "create table own (); drop table log");
    assert_eq!(run(&mut b, TABLES), "own t");
    assert_eq!(run(&mut b, "commit"), "COMMIT");
    assert_eq!(run(&mut a, TABLES), "new own t");
}

#[test]
fn a_change_that_no_query_has_seen_is_no_conflict() {
    let (_, mut a, mut b) = two_nodes();
    let columns = "select count(*) from pg_attribute join pg_class c on c.oid = attrelid
        where relname = 't' and attnum > 0";
    assert_eq!(run(&mut b, &format!("{BEGIN_WRITER}; {columns}")), "BEGIN\nLOCK TABLE\n2");
    run(&mut a, "create table new (v int); insert into log values (1)");
    assert_eq!(run(&mut b, "select count(*) from log"), "1");
    assert_eq!(run(&mut b, &format!("{TABLES}; commit")), "log new t\nCOMMIT");
}

#[test]
fn a_change_of_the_schema_shows_no_later_state_than_the_system_tables() {
    for (rival, own) in [
        ("drop table t; create table t (fresh int)", "alter table t alter fresh set default 1"),
        ("alter table t add w int", "create index on t (v)"),
        ("alter table t add w int", "alter table t add if not exists w int"),
        ("alter table t add w int", "create table own as table t"),
        ("alter table t rename to old", "create table t ()"),
        ("drop table log", "drop table if exists log"),
        ("create view seen as table log", "drop table log"),
        ("create view seen as table log", "drop table log cascade"),
        ("create sequence own_id_seq", "create table own (id serial)"),
        ("alter table log add w int", "copy log from stdin"),
    ] {
        let (_, mut a, mut b) = two_nodes();
        run(&mut b, &format!("begin; {TABLES}"));
        run(&mut a, &format!("create table new (); {rival}"));
        assert_eq!(run(&mut b, own), "ERROR:  40001", "{rival}; {own}");
    }
}

#[test]
fn a_change_of_a_table_that_no_query_has_seen_is_no_conflict() {
    let (_, mut a, mut b) = two_nodes();
    run(&mut b, &format!("begin; select count(*) from log; {TABLES}"));
    run(&mut a, "alter table t add w int");
    assert_eq!(run(&mut b, "alter table t drop w; commit"), "ALTER TABLE\nCOMMIT");
}
