//! The store's promises to the last release.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::cluster::{Cluster, Endpoint, TIMEOUT};
use super::load;
use crate::process::{Run, command};
use crate::system::Promise;

pub const PROMISES: &[Promise] = &[
    Promise {
        name: "etcd-data",
        about: "data directories of the release open with all their content",
        check: data,
    },
    Promise {
        name: "etcd-upgrade",
        about: "clusters of 3 and 5 nodes upgrade node by node, under load",
        check: upgrade,
    },
];

/// Requests whose responses show what a node has. Keys are in Base64: `YQ==` is `a`.
const READS: &[(&str, &str)] = &[
    ("kv/range", r#"{"key": "YQ==", "range_end": "cg=="}"#),
    ("kv/range", r#"{"key": "YQ==", "range_end": "cg==", "revision": 3}"#),
    ("kv/range", r#"{"key": "AA==", "range_end": "AA==", "keys_only": true}"#),
    ("maintenance/hashkv", "{}"),
    ("lease/leases", "{}"),
    ("auth/user/get", r#"{"name": "before"}"#),
    ("auth/user/get", r#"{"name": "after"}"#),
    ("auth/role/get", r#"{"role": "before"}"#),
    ("cluster/member/list", r#"{"linearizable": true}"#),
];

/// Fills a cluster of the old program, with a checkpoint and a log after it, and kills it. The new
/// program must then respond alike on every node.
fn data(old: &Path, new: &Path) -> Result<()> {
    let mut cluster = Cluster::new(old, false, 3)?;
    cluster.start_all()?;
    let first = cluster.endpoints[0];
    write_everything(first, "before", 1)?;
    let mut load =
        load::background(old, &cluster, "put --clients 2 --keys 10 --value-size 500000")?;
    let is_checkpoint = |path: &Path| path.extension().is_some_and(|it| it == "checkpoint");
    for node in 0..3 {
        load.wait_for(TIMEOUT, || {
            let files = cluster.files(node)?;
            files.iter().find(|(path, _)| is_checkpoint(path)).map(drop).context("no checkpoint")
        })?;
    }
    drop(load);
    // Writes of the load may still be in flight.
    let mut last = 0;
    while std::mem::replace(&mut last, first.header("revision")?) != last {
        cluster.nodes[0].keep_running(Duration::from_millis(500))?;
    }
    write_everything(first, "after", 2)?;
    let before =
        cluster.endpoints.iter().map(|it| read_everything(*it)).collect::<Result<Vec<_>>>()?;

    cluster.program = new.into();
    cluster.start_all()?;
    for (node, before) in before.iter().enumerate() {
        let after = read_everything(cluster.endpoints[node])?;
        for ((before, after), (method, _)) in before.iter().zip(after).zip(READS) {
            ensure!(*before == after, "n{node} responds to {method} with\n{after}, not\n{before}");
        }
        println!("n{node} has the same content, at revision {}.", before[0]["header"]["revision"]);
    }
    write_everything(first, "upgraded", 3)
}

/// Writes keys, a lease, a user and a role.
fn write_everything(endpoint: Endpoint, name: &str, lease: u64) -> Result<()> {
    let permission = json!({ "permType": "READWRITE", "key": "YQ==", "range_end": "Yw==" });
    let requests = [
        ("lease/grant", json!({ "ID": lease, "TTL": 3600 })),
        ("kv/put", json!({ "key": "YQ==", "value": "MQ==" })),
        ("kv/put", json!({ "key": "Yg==", "value": "Mg==" })),
        ("kv/put", json!({ "key": "Yw==", "value": "Mw==", "lease": lease })),
        ("kv/deleterange", json!({ "key": "Yg==" })),
        ("auth/user/add", json!({ "name": name, "password": "secret" })),
        ("auth/role/add", json!({ "name": name })),
        ("auth/role/grant", json!({ "name": name, "perm": permission })),
        ("auth/user/grant", json!({ "user": name, "role": name })),
    ];
    requests.iter().try_for_each(|(method, request)| endpoint.call(method, request).map(drop))
}

fn read_everything(endpoint: Endpoint) -> Result<Vec<Value>> {
    let read = |(method, request): &(&str, &str)| {
        let mut response = endpoint.call(method, &serde_json::from_str(request)?)?;
        response["header"]["raft_term"].take(); // A restart causes an election.
        if *method == "cluster/member/list" {
            // The release sends a revision here, and etcd does not.
            response["header"]["revision"].take();
        }
        Ok(response)
    };
    READS.iter().map(read).collect()
}

fn upgrade(old: &Path, new: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    [3, 5].iter().try_for_each(|nodes| {
        let words = format!("chaos --nodes {nodes} --upgrade-from");
        command(new, &words).arg(old).current_dir(&folder).run()
    })
}
