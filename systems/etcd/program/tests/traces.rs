//! The path of a request, as the console of a real node draws it.

use serde_json::Value;
use testkit::{request_json, wait_for};

use crate::cluster::{Cluster, run_until_exit};

/// The spans of a write through a follower, with their depths.
const PATH: [(u64, &str); 12] = [
    (0, "etcdserverpb.KV/Put"),
    (2, "queue"),
    (2, "routing to "),
    (3, "leader"),
    (4, "replicate to "),
    (5, "replica"),
    (6, "log"),
    (4, "quorum"),
    (4, "commit"),
    (2, "commit"),
    (2, "state machine"),
    (2, "response"),
];

#[test]
fn the_console_has_the_whole_path_of_a_write_through_a_follower() {
    let mut cluster = Cluster::new(3);
    let first = cluster.leader_after(0).node;
    let mut node = first;
    let state = wait_for("a trace with every stage", || {
        // A busy machine may elect another leader.
        node = (node + 1) % 3;
        let address = cluster.endpoint(node);
        request_json(&address, "POST /v3/kv/put", &[], r#"{"key": "c2VjcmV0"}"#)?;
        let state = request_json(&address, "GET /console", &[], "")?;
        let traces = state["activity"]["traces"].as_array()?;
        let has_all = |trace: &Value| {
            let spans = trace["spans"].as_array().unwrap();
            let is = |span: &Value, name| span["name"].as_str().unwrap().starts_with(name);
            let has = |(depth, name)| spans.iter().any(|it| it["depth"] == depth && is(it, name));
            let is_remote = |it: &Value| it["name"] == "leader" && it["node"] != node;
            PATH.into_iter().all(has) && spans.iter().any(is_remote)
        };
        traces.iter().any(has_all).then_some(state)
    });
    assert!(!state["activity"].to_string().contains("secret"), "{state}");
    wait_for("the heartbeats of the leader", || {
        let state = request_json(&cluster.endpoint(first), "GET /console", &[], "")?;
        let mut kinds = state["activity"]["periodic"].as_array()?.iter().map(|row| &row[1]);
        kinds.any(|kind| kind == "Order.Heartbeat").then_some(())
    });
}

#[test]
fn wrong_flags_of_tracing_are_refused() {
    for (flag, advice) in [
        ("--distributed-tracing-sampling-rate=1000001", "from 0 to 1000000"),
        ("--experimental-distributed-tracing-address=nowhere", "must be HOST:PORT"),
    ] {
        let arguments =
            ["config", "check", "--", "--enable-distributed-tracing", flag].map(String::from);
        let exit = run_until_exit(&arguments);
        assert!(exit.stderr.contains(advice), "{exit}");
    }
}
