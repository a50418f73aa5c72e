//! Data that is larger than a node's memory.

use std::fs;
use std::path::PathBuf;

use testkit::{Cluster, wait_for};

use crate::client::{Client, gauge, wait_until_ready};
use crate::{cluster, expect_output};

const SMALL: &[&str] = &["--data-memory-bytes=4194304", "--range-bytes=1000000"];

const SUMMARY: &str = "SELECT count(*), sum(length(body)), sum(n) FROM t";

/// Fills a table with 3 MB, of which less than a third fits into the memtables.
fn fill(cluster: &Cluster) -> Client {
    let mut client = Client::new(&cluster.endpoint(0));
    client.rows("CREATE TABLE t (id int PRIMARY KEY, n int, body text)");
    for part in 0..6 {
        let rows = "repeat(md5(id::text), 32) FROM generate_series(0, 499) id";
        client.rows(&format!("INSERT INTO t SELECT 6 * id + {part}, 0, {rows}"));
    }
    for node in cluster.nodes() {
        let port = cluster.base_port() + 10 * node;
        let is_flushed = || gauge(port, "memtable_bytes") < 1_000_000;
        wait_for("flushes", || {
            (gauge(port, "range_bytes") > 3_000_000 && is_flushed()).then_some(())
        });
    }
    client
}

fn data_files(cluster: &Cluster, node: u16) -> Vec<PathBuf> {
    let paths = |directory| fs::read_dir(directory).unwrap().flatten().map(|entry| entry.path());
    let directories = paths(cluster.node_data(node)).filter(|path| path.is_dir());
    let files = directories.flat_map(paths);
    files.filter(|path| path.extension().is_some_and(|it| it == "sst")).collect()
}

/// Kills a node, changes a byte in the first block of each of its files, and starts it again.
fn damage(cluster: &mut Cluster, node: u16) {
    cluster.kill(node);
    for path in data_files(cluster, node) {
        let mut bytes = fs::read(&path).unwrap();
        bytes.iter_mut().take(30).skip(20).for_each(|byte| *byte ^= 1);
        fs::write(path, bytes).unwrap();
    }
    cluster.restart(node).unwrap();
    wait_until_ready(cluster.base_port() + 10 * node);
}

#[test]
fn rows_in_files_survive_a_kill_and_leave_the_disk_with_their_table() {
    let mut cluster = cluster(1, &[SMALL, &["--version-retention=1"]].concat());
    let mut client = fill(&cluster);
    client.rows("UPDATE t SET n = 1 WHERE id % 100 = 0; DELETE FROM t WHERE id % 100 = 1");
    cluster.kill_all();
    cluster.start().unwrap();
    let mut client = Client::new(&cluster.endpoint(0));
    assert_eq!(client.rows(SUMMARY), "2970|3041280|30");
    assert_eq!(
        client.rows("SELECT id FROM t WHERE id < 103 ORDER BY id DESC LIMIT 3"),
        "102 100 99"
    );
    assert!(client.query("INSERT INTO t VALUES (6)").responses().ends_with("E:23505 Z:I"));
    assert!(gauge(cluster.base_port(), "fetched_blocks_total") > 0);
    wait_for("a scrub", || (gauge(cluster.base_port(), "scrubbed_bytes_total") > 0).then_some(()));

    client.rows("DROP TABLE t");
    let size = |path: &PathBuf| path.metadata().map_or(0, |file| file.len());
    wait_for("room", || {
        (data_files(&cluster, 0).iter().map(size).sum::<u64>() < 9000).then_some(())
    });
}

#[test]
fn the_directory_of_one_dead_node_gives_a_whole_backup() {
    let mut old = cluster(1, SMALL);
    fill(&old).rows("UPDATE t SET n = 1 WHERE id % 100 = 0");
    old.kill_all();
    let directory = tempfile::tempdir().unwrap();
    let backup = directory.path().join("backup").display().to_string();
    let data = format!("--data={}", old.node_data(0).display());
    expect_output(&["backup", &backup, &data], true, "keys");
    let new = cluster(1, SMALL);
    expect_output(
        &["restore", &backup, "--endpoints", &new.peer_endpoint(0)],
        true,
        "The cluster has",
    );
    assert_eq!(Client::new(&new.endpoint(0)).rows(SUMMARY), "3000|3072000|30");
}

#[test]
fn damaged_files_are_replaced_from_other_replicas() {
    let mut cluster = cluster(3, SMALL);
    fill(&cluster);
    cluster.kill(1);
    data_files(&cluster, 1).iter().for_each(|path| fs::remove_file(path).unwrap());
    cluster.restart(1).unwrap();
    let port = cluster.base_port() + 10;
    wait_for("the repair", || {
        (gauge(port, "flushed_bytes_total") > 0 && gauge(port, "damaged_files") == 0).then_some(())
    });
    // Only the repaired node has sound files now, and it must lead.
    damage(&mut cluster, 0);
    cluster.kill(2);
    assert_eq!(Client::new(&cluster.endpoint(0)).rows(SUMMARY), "3000|3072000|0");
}

#[test]
fn the_only_replica_refuses_a_damaged_row_and_serves_the_others() {
    let mut cluster = cluster(1, SMALL);
    fill(&cluster).rows("CREATE TABLE other (id int PRIMARY KEY)");
    cluster.kill(0);
    // The middle of a large file has only rows of `t`, but a merge may have replaced those.
    for path in data_files(&cluster, 0) {
        let mut bytes = fs::read(&path).unwrap();
        let middle = bytes.len() / 2;
        if middle > 4_000 {
            bytes[middle] ^= 1;
            fs::write(path, bytes).unwrap();
        }
    }
    cluster.restart(0).unwrap();
    let mut client = Client::new(&cluster.endpoint(0));
    let responses = client.query(SUMMARY).responses();
    assert!(responses.ends_with("E:57P03 Z:I"), "{responses}");
    assert_eq!(client.rows("INSERT INTO other VALUES (1) RETURNING id"), "1");
}
