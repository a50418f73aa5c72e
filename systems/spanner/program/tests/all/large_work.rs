//! Statements and transactions that are larger than their memory.

use std::fs;

use testkit::{Cluster, wait_for};

use crate::client::{Client, cancel};
use crate::cluster;

const SMALL: &[&str] = &["--max-statement-bytes=1200000", "--range-bytes=300000"];

/// Returns the number of temporary files that the node has open.
fn open_files(cluster: &Cluster) -> usize {
    let descriptors = fs::read_dir(format!("/proc/{}/fd", cluster.pids()[&0])).unwrap();
    let paths = descriptors.flatten().filter_map(|entry| fs::read_link(entry.path()).ok());
    paths.filter(|path| path.to_string_lossy().contains("temporary-rows-")).count()
}

#[test]
fn large_work_succeeds_and_leaves_no_file() {
    let mut cluster = cluster(1, SMALL);
    let mut client = Client::new(&cluster.endpoint(0));
    client.rows("CREATE TABLE t (id int PRIMARY KEY, body text)");
    client.rows("INSERT INTO t SELECT id, repeat(' ', 200) || id FROM generate_series(1, 2000) id");
    client.rows("UPDATE t SET id = id + 1");
    let summary = "SELECT min(id), count(DISTINCT body) FROM t";
    assert_eq!(client.rows(summary), "2|2000");

    let endless = "SELECT id FROM generate_series(1, 2000000000) id ORDER BY -id";
    client.query(endless).flush();
    wait_for("a file", || (open_files(&cluster) > 0).then_some(()));
    cancel(&cluster.endpoint(0), client.key.unwrap());
    assert!(client.responses().ends_with("E:57014 Z:I"));
    wait_for("the end of the file", || (open_files(&cluster) == 0).then_some(()));

    client.rows("BEGIN; UPDATE t SET id = id + 1");
    assert!(open_files(&cluster) > 0);
    cluster.kill(0);
    let mut names = fs::read_dir(cluster.node_data(0)).unwrap().flatten().map(|it| it.file_name());
    assert!(!names.any(|name| name.to_string_lossy().contains("temporary")));
    cluster.restart(0).unwrap();
    assert_eq!(Client::new(&cluster.endpoint(0)).rows(summary), "2|2000");
}
