//! Locks that an operator deletes or brings back, and an outage of the lock service.

use std::time::Duration;

use bigtable::{Call, Settings};
use bigtable_rows::{Filter, Mutation, Read, Request, Schema};
use model::NodeId;

use crate::cluster::{Cluster, tiny, write};

fn put(cluster: &mut Cluster, node: NodeId, value: &'static str) -> String {
    cluster.call_at(node, Call::Request(write("a", Mutation::set("f", "", 0, value)))).to_string()
}

fn get(cluster: &mut Cluster, node: NodeId) -> String {
    let read = Request::ReadRows(Read::row("t", b"a", Filter::PassAll));
    cluster.call_at(node, Call::Request(read)).to_string()
}

#[test]
fn a_lock_that_a_backup_brings_back_loses_no_write() {
    let mut cluster = Cluster::with_table(2, Settings::default());
    cluster.pass(1);
    let master = cluster.master();
    let former = NodeId(1 - master.0);
    cluster.move_row("a", former);
    assert_eq!(put(&mut cluster, former, "old"), "ok");
    let backup = cluster.services.clone();
    cluster.isolated = Some(former);
    cluster.pass(3);
    assert_eq!(put(&mut cluster, master, "new"), "ok");

    cluster.restore_locks(backup);
    cluster.isolated = None;
    cluster.pass(1);
    assert_eq!(put(&mut cluster, former, "last"), "ok");
    assert_eq!(get(&mut cluster, master), "a f:@0=last");
}

#[test]
fn a_master_whose_lock_is_deleted_does_not_return_with_its_old_tables() {
    let mut cluster = Cluster::with_table(2, tiny());
    cluster.pass(1);
    let former = cluster.master();
    let other = NodeId(1 - former.0);
    cluster.delete_key("locks/master");
    cluster.isolated = Some(former);
    cluster.pass(1);
    cluster.isolated = None;
    cluster.pass(1);
    assert_eq!(cluster.master(), other);
    let schema = Schema::with_families(&["f"]).unwrap();
    cluster.request(Request::CreateTable { table: "u".into(), schema, splits: vec![] }).unwrap();
    cluster.kill(other);
    cluster.request(Request::GetTable { table: "u".into() }).unwrap();
}

#[test]
fn a_server_returns_within_a_second_of_an_outage_that_its_lock_has_outlasted() {
    let mut cluster = Cluster::with_table(1, tiny());
    cluster.put("a", b"1");
    let before = cluster.services.clone();
    cluster.isolated = Some(NodeId(0));
    cluster.pass(3);
    cluster.restore_locks(before);
    cluster.isolated = None;
    let began = cluster.now;
    assert_eq!(get(&mut cluster, NodeId(0)), "a f:@0=1");
    assert!(cluster.now - began < Duration::from_secs(1), "{:?}", cluster.now - began);
}
