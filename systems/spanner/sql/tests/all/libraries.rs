//! What drivers, ORMs and job queues need, as far as a transcript of one session cannot show it.

use std::sync::Arc;

use spanner_sql::{Client, Message, Result, Task};

use crate::client::{node, run, wait};

/// The body of the last row.
#[derive(Default)]
struct LastRow(Vec<u8>);

impl Client for LastRow {
    fn send(&mut self, message: Message<'_>) {
        if let Message::Row(body) = message {
            self.0 = body.to_vec();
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
fn a_portal_keeps_its_formats_after_move_and_fetch() {
    let mut session = node(&Arc::default());
    run(&mut session, "begin");
    wait(session.parse("", "select generate_series(1, 9)", &[])).unwrap();
    wait(session.bind("p", "", &[], &[], &[1])).unwrap();
    for (step, answer, next) in [("fetch p", "1", 2), ("move 2 p", "MOVE 2", 5)] {
        assert_eq!(run(&mut session, step), answer);
        let mut row = LastRow::default();
        wait(session.execute("p", 1, false, &mut row)).unwrap();
        assert_eq!(row.0, [0, 1, 0, 0, 0, 4, 0, 0, 0, next]);
    }
}

#[test]
fn transaction_ids_grow_across_nodes_and_are_never_reused() {
    let map = Arc::default();
    let (mut a, mut b) = (node(&map), node(&map));
    run(&mut a, "begin");
    let first: i64 = run(&mut a, "select txid_current()").parse().unwrap();
    let second: i64 = run(&mut b, "select txid_current()").parse().unwrap();
    assert_eq!(run(&mut a, "select txid_current()"), first.to_string());
    run(&mut a, "rollback");
    let third: i64 = run(&mut a, "select txid_current()").parse().unwrap();
    assert!(first < second && second < third, "{first}, {second}, {third}");
}

#[test]
fn a_subquery_that_could_give_each_column_another_row_is_refused() {
    let mut session = node(&Arc::default());
    run(&mut session, "create table t (a float, b float); insert into t values (1, 1)");
    let update = "update t set (a, b) = (select r, r + t.a from random() r)";
    assert_eq!(run(&mut session, update), "ERROR:  0A000");
}

#[test]
fn the_workers_of_a_dump_share_its_snapshot() {
    let map = Arc::default();
    let (mut leader, mut worker, mut writer) = (node(&map), node(&map), node(&map));
    run(&mut writer, "create table t (a int); insert into t values (1)");
    run(&mut leader, "set datestyle = 'SQL, DMY'");
    run(&mut leader, "begin isolation level repeatable read, read only");
    let name = run(&mut leader, "select pg_export_snapshot()");
    run(&mut writer, "insert into t values (2)");
    run(&mut worker, "begin isolation level repeatable read, read only");
    assert_eq!(run(&mut worker, &format!("set transaction snapshot '{name}'")), "SET");
    assert_eq!(run(&mut worker, "select * from t"), "1");
    assert_eq!(run(&mut leader, "select * from t"), "1");
}
