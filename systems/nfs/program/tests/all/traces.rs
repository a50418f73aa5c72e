//! One trace through a gateway into GFS, in a real collector.

use testkit::{Cluster, Running, free_ports, request_json, wait_for};

use crate::support::{Client, PROGRAM, gfs_program, installed, place};

#[test]
fn a_trace_follows_a_call_into_gfs() {
    let (port, data) = (free_ports(1), tempfile::tempdir().unwrap());
    let up = format!("up --with-parent --nodes=1 --base-port={port}");
    let folder = format!("--data={}", data.path().display());
    let words = Vec::from_iter(up.split(' ').map(String::from).chain([folder]));
    let _collector = Running::spawn(installed("synod-tracing"), &words);
    let export = format!("--otlp-endpoint=http://127.0.0.1:{port}");
    let flags = ["--trust-user-name", "--superuser=root", &export];
    let gfs = Cluster::prepared(gfs_program(), 1, &flags, |_| {});
    let nodes = format!("--gfs={}", gfs.endpoint(0));
    let flags = [&nodes, "--gfs-user=root", &export, "--trace-one-in=1"];
    let gateway = Cluster::prepared(PROGRAM, 1, &flags, |_| {});
    let (mut client, mut looks) = (Client::new(&gateway.endpoint(0)), 0..);
    let get = |path: &str| {
        request_json(&format!("127.0.0.1:{}", port + 1), &format!("GET /api/{path}"), &[], "")
    };
    wait_for("a CREATE with a span of GFS", || {
        // The collector may not have started yet, so further calls follow.
        if let Some(look) = looks.next().filter(|look| look % 100 == 0) {
            client.create(place(&client.root, &look.to_string()));
        }
        get("search?service=nfs")?["traces"].as_array()?.iter().find_map(|found| {
            let trace = get(&format!("traces/{}", found["trace_id"].as_str()?))?;
            let spans = trace["spans"].as_array()?;
            let has = |key: &str, value: &str| spans.iter().any(|span| span[key] == value);
            (has("name", "CREATE") && has("service", "gfs")).then_some(())
        })
    });
}
