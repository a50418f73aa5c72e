//! Nodes whose disks are full.

use testkit::{request_json, wait_for};

use crate::cluster;
use crate::connection::Connection;

#[test]
fn the_second_full_disk_stops_what_adds_data_at_all_nodes() {
    let mut cluster = cluster(3, &[]);
    let make_room = cluster.restart_on_full_disk(0);
    let mut roomy = Connection::new(&cluster, 2);
    roomy.wait_for("set old x", "OK");
    Connection::new(&cluster, 0).expect(&[("set new x", "OOM"), ("rpush a b", "OOM")]);

    let admin = format!("127.0.0.1:{}", cluster.base_port() + 2);
    let get = |request| request_json(&admin, request, &[], "");
    wait_for("readiness", || get("GET /status")?["problem"].as_null());
    wait_for("the reason", || get("GET /health").filter(|it| it.to_string().contains("full")));

    let _stays_full = cluster.restart_on_full_disk(1);
    roomy.wait_for("set new x", "almost full");
    Connection::new(&cluster, 0).expect(&[
        ("multi", "OK"),
        ("del old", "QUEUED"),
        ("set old y", "QUEUED"),
        ("exec", "OOM"),
    ]);
    roomy.wait_for("strlen old", "1");
    roomy.wait_for("del old", "0");
    make_room();
    roomy.wait_for("set new x", "OK");
}
