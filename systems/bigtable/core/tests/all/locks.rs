//! Locks that an operator deletes or brings back, and an outage of the lock service.

use std::time::Duration;

use bigtable::{Call, Reply, Settings};
use bigtable_rows::{FamilyChange, Filter, Mutation, Read, Request, Schema};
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

#[test]
fn an_outage_of_half_a_lease_costs_no_lock_whenever_it_begins() {
    for ticks in 0..6 {
        let settings = Settings::default();
        let delay = settings.tick * ticks;
        let mut cluster = Cluster::with_table(1, settings);
        let start = cluster.now + delay;
        cluster.run_until(|cluster| cluster.now >= start);
        cluster.isolated = Some(NodeId(0));
        cluster.pass(1);
        cluster.isolated = None;
        cluster.pass(2);
        assert!(!cluster.warnings.contains(&"lock_lost".into()), "after {delay:?}");
    }
}

/// Returns the appends and the reads of a server's lock for one more write.
fn commit_costs(cluster: &mut Cluster) -> (usize, usize) {
    cluster.put("a", b"1");
    cluster.jobs.clear();
    cluster.put("a", b"2");
    let count = |start: &str| cluster.jobs.iter().filter(|it| it.starts_with(start)).count();
    (count("append logs/"), count("get locks/servers/"))
}

#[test]
fn a_commit_is_one_append() {
    let mut cluster = Cluster::with_table(1, Settings::default());
    assert_eq!(commit_costs(&mut cluster), (1, 0));
}

#[test]
fn a_server_whose_lock_is_deleted_is_fenced_by_the_seal_of_its_log() {
    let mut cluster = Cluster::with_table(2, Settings { lease_seconds: 60, ..Settings::default() });
    cluster.pass(1);
    let master = cluster.master();
    let former = NodeId(1 - master.0);
    cluster.move_row("a", former);
    assert_eq!(put(&mut cluster, former, "old"), "ok");
    cluster.isolated = Some(former);
    cluster.delete_key(&format!("locks/servers/{:05}", former.0));
    cluster.pass(1);
    assert_eq!(put(&mut cluster, master, "new"), "ok");

    assert_ne!(put(&mut cluster, former, "late"), "ok");
    assert!(cluster.warnings.contains(&"lock_lost".into()));
    assert_eq!(get(&mut cluster, master), "a f:@0=new");
}

/// Returns three servers, and one that has lost its lock, but still takes writes for the row `a`.
fn with_deposed_server() -> (Cluster, NodeId) {
    let settings = Settings { lease_seconds: 60, ..tiny() };
    let mut cluster = Cluster::with_table(3, settings);
    cluster.pass(1);
    let former = NodeId((cluster.master().0 + 1) % 3);
    cluster.move_row("a", former);
    assert_eq!(put(&mut cluster, former, "old"), "ok");
    cluster.isolated = Some(former);
    (cluster, former)
}

#[test]
fn a_server_whose_lock_is_deleted_takes_no_write_for_a_deleted_table() {
    for replaces_master in [false, true] {
        let (mut cluster, former) = with_deposed_server();
        let master = cluster.master();
        let other = NodeId(3 - master.0 - former.0);
        cluster.cut([(master, former), (other, former)]);
        let deletion = Call::Request(Request::DeleteTable { table: "t".into() });
        let first = cluster.send(master, deletion.clone());
        cluster.run_until(|_| true);
        cluster.delete_key(&format!("locks/servers/{:05}", former.0));
        if replaces_master {
            cluster.kill(master);
            cluster.delete_key("locks/master");
            cluster.delete_key(&format!("locks/servers/{:05}", master.0));
            cluster.pass(1);
            assert_eq!(cluster.call_at(other, deletion).to_string(), "NotFound");
        } else {
            assert_eq!(cluster.reply(first).to_string(), "ok");
        }
        assert_ne!(put(&mut cluster, former, "late"), "ok");
    }
}

#[test]
fn a_change_of_a_schema_waits_for_the_seal_of_a_dead_server() {
    let (mut cluster, former) = with_deposed_server();
    let master = cluster.master();
    cluster.refused = Some("seal ");
    cluster.delete_key(&format!("locks/servers/{:05}", former.0));
    cluster.pass(1);
    let changes = vec![FamilyChange::Drop { name: "f".into() }];
    let change = Call::Request(Request::ModifyFamilies { table: "t".into(), changes });
    let reply = cluster.call_at(master, change);
    assert!(matches!(reply, Reply::Response(Err(_))), "{reply}");
    assert!(cluster.warnings.contains(&"seal_fails".into()));

    cluster.refused = None;
    let reply = cluster.call_at(master, Call::Request(Request::GetTable { table: "t".into() }));
    assert!(matches!(reply, Reply::Response(Ok(_))), "{reply}");
    assert_ne!(put(&mut cluster, former, "late"), "ok");
}

#[test]
fn the_log_of_a_dead_server_is_deleted_only_after_its_seal() {
    let mut cluster = Cluster::with_table(2, tiny());
    cluster.pass(1);
    cluster.request(Request::DeleteTable { table: "t".into() }).unwrap();
    let before = cluster.count_files("logs/");
    cluster.refused = Some("seal ");
    let other = NodeId(1 - cluster.master().0);
    cluster.kill(other);
    cluster.pass(5);
    assert_eq!(cluster.count_files("logs/"), before);
    cluster.refused = None;
    cluster.run_until(|cluster| cluster.count_files("logs/") < before);
}

#[test]
fn an_idle_server_writes_only_four_renewals_in_the_time_of_a_lease() {
    for lease_seconds in [2, 20] {
        let mut cluster = Cluster::with_table(3, Settings { lease_seconds, ..Settings::default() });
        cluster.pass(5);
        cluster.jobs.clear();
        cluster.pass(20);
        cluster.jobs.retain(|job| !job.starts_with("get ") && !job.starts_with("list "));
        assert!(cluster.jobs.iter().all(|job| job.starts_with("keep ")), "{:?}", cluster.jobs);
        assert_eq!(cluster.jobs.len() as u64, 3 * 4 * 20 / lease_seconds);
    }
}
