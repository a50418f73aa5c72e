//! A node whose disk is full, or whose data has reached its limit.

use testkit::{request_json, wait_for};

use crate::client::{Client, count_responses};
use crate::{cluster, expect_output, run};

#[test]
fn a_full_disk_stops_only_what_adds_data() {
    let mut cluster = cluster(1, &[]);
    let table = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)";
    Client::new(&cluster.endpoint(0)).rows(table);
    let make_room = cluster.restart_on_full_disk(0);
    let mut client = Client::new(&cluster.endpoint(0));
    for sql in ["INSERT INTO t VALUES (3)", "COPY t FROM STDIN", "CREATE INDEX ON t (id)"] {
        assert_eq!(client.query(sql).responses(), "E:53100 Z:I", "{sql}");
    }
    client.rows("DELETE FROM t WHERE id = 1");
    assert_eq!(client.rows("SELECT id FROM t"), "2");
    client.rows("DROP TABLE t");
    make_room();
    wait_for("room", || client.query(table).responses().starts_with("C:").then_some(()));
}

#[test]
fn a_restore_needs_room() {
    let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/samples/v1.backup");
    let mut cluster = cluster(1, &[]);
    let make_room = cluster.restart_on_full_disk(0);
    let node = cluster.peer_endpoint(0);
    let restore = ["restore", sample, "--endpoints", &node];
    expect_output(&restore, false, "disk");
    make_room();
    wait_for("room", || run(&restore, "").0.then_some(()));
}

#[test]
fn a_node_at_its_data_limit_is_ready_but_unhealthy() {
    let cluster = cluster(1, &["--max-data-bytes=500000"]);
    let mut client = Client::new(&cluster.endpoint(0));
    client.rows("CREATE TABLE t (v text)");
    for length in [50_000, 2_000] {
        let insert = format!("INSERT INTO t VALUES (repeat('x', {length}))");
        while client.query(&insert).responses().starts_with("C:") {}
    }
    assert_eq!(client.query("SELECT repeat('x', 2000000000)").responses(), "E:54000 Z:I");
    let inserts = |outcome| count_responses(cluster.base_port(), "INSERT", outcome);
    assert_eq!([inserts("failed"), inserts("rejected")], [2, 0]);
    assert_eq!(count_responses(cluster.base_port(), "SELECT", "rejected"), 1);
    let admin = format!("127.0.0.1:{}", cluster.base_port() + 2);
    let get = |request| request_json(&admin, request, &[], "");
    wait_for("readiness", || get("GET /status")?["problem"].as_null());
    wait_for("the reason", || get("GET /health")?.to_string().find("has reached its limit"));
}
