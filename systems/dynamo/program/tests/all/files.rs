//! Nodes with more data than memory.

use std::fs;
use std::path::{Path, PathBuf};

use testkit::{Cluster, wait_for};

use crate::connection::Connection;
use crate::gauges::{gauge, ports, wait_for_gauges};
use crate::{Single, cluster, run};

const MEMORY_BYTES: u64 = 4 << 20;
const SMALL: &[&str] = &["--data-memory-bytes=4194304"];

/// With these flags, a node alone gives a request up after half a second.
const QUICK: &[&str] = &[SMALL[0], "--heartbeat-interval=10", "--election-timeout=30000"];

/// The keys have one and a half times the memory.
const KEYS: usize = 300;
const VALUE_BYTES: usize = 20 << 10;

fn value(number: usize) -> String {
    format!("{number:04}").repeat(VALUE_BYTES / 4)
}

fn fill(client: &mut Connection, options: &str) {
    client.expect(&[("dynamo.pipeline overlap", "")]);
    (0..KEYS).for_each(|number| client.send(&format!("set k{number} {}{options}", value(number))));
    (0..KEYS).for_each(|_| assert_eq!(client.receive(), "OK"));
}

fn assert_is_filled(client: &mut Connection) {
    for number in 0..KEYS {
        let reply = client.ask(&format!("get k{number}"));
        assert!(reply == value(number), "k{number} is {reply:.200}");
    }
}

fn data_files(data: &Path) -> Vec<PathBuf> {
    let list = |path: &Path| fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
    let directory = list(data).find(|path| path.to_str().unwrap().contains("/sstables-"));
    list(&directory.unwrap()).collect()
}

/// Changes the first block of a file.
fn damage(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    if let Some(byte) = bytes.get_mut(20) {
        *byte ^= 1;
    }
    fs::write(path, bytes).unwrap();
}

fn filled_cluster() -> Cluster {
    let cluster = cluster(3, SMALL);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("dynamo.consistency w 3", "")]);
    fill(&mut client, "");
    cluster
}

/// Kills a node whose log names all its files, and returns them. A crash can also leave the output
/// of a flush, or the files that it has replaced. A start removes those, and repairs none.
fn kill_between_flushes(cluster: &mut Cluster, node: u16) -> Vec<PathBuf> {
    let data = cluster.node_data(node);
    let port = ports(cluster)[usize::from(node)];
    cluster.kill(node);
    wait_for("a run without a flush", || {
        let before = data_files(&data);
        cluster.restart(node).unwrap();
        wait_for("the removal of unnamed files", || {
            let size = |path: &PathBuf| fs::metadata(path).ok().map(|it| it.len());
            let sizes: Vec<u64> = data_files(&data).iter().map(size).collect::<Option<_>>()?;
            let is_tidy = sizes.iter().sum::<u64>() == gauge(&[port], "file_bytes");
            (is_tidy && !sizes.contains(&0)).then_some(())
        });
        cluster.kill(node);
        let after = data_files(&data);
        after.iter().all(|path| before.contains(path)).then_some(after)
    })
}

#[test]
fn keys_in_files_change_and_outlast_a_crash_and_a_backup_of_the_directory() {
    let data = tempfile::tempdir().unwrap();
    let node = Single::start(data.path(), SMALL);
    let mut client = node.connect();
    client.expect(&[("rpush list a b", "2"), ("incr count", "1"), ("set gone x", "OK")]);
    // A key above 8 MiB stays in memory.
    client.expect(&[("setrange large 9000000 x", "9000001")]);
    fill(&mut client, "");
    client.expect(&[("rpush list c", "3"), ("incr count", "2"), ("del gone large", "2")]);
    wait_for("room", || (gauge(&[node.port], "data_memory_bytes") < MEMORY_BYTES).then_some(()));
    let info = client.ask("info memory");
    let used = info.lines().find_map(|line| line.strip_prefix("used_memory:")).unwrap();
    assert!(used.parse::<usize>().unwrap() > KEYS * VALUE_BYTES, "{info}");
    drop(node);

    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().join("backup");
    assert_eq!(testkit::back_up_directory(crate::PROGRAM, data.path(), &backup, "")["keys"], 302);
    let node = Single::start(data.path(), SMALL);
    let mut client = node.connect();
    assert_is_filled(&mut client);
    assert!(gauge(&[node.port], "fetched_blocks_total") > 0);
    client.expect(&[("lrange list 0 -1", "[a b c]"), ("get count", "2"), ("exists gone", "0")]);
    client.expect(&[("dbsize", "302"), ("keys k29[9]", "[k299]"), ("flushall", "OK")]);
    client.expect(&[("dbsize", "0")]);
}

#[test]
fn keys_expire_in_files() {
    let data = tempfile::tempdir().unwrap();
    let node = Single::start(data.path(), SMALL);
    fill(&mut node.connect(), " px 2000");
    assert!(!data_files(data.path()).is_empty());
    wait_for_gauges(&[node.port], &[("keys", 0)]);
}

#[test]
fn keys_move_to_files_with_less_memory_and_back_with_a_policy_of_eviction() {
    let data = tempfile::tempdir().unwrap();
    let node = Single::start(data.path(), &[]);
    fill(&mut node.connect(), "");
    assert!(data_files(data.path()).is_empty());
    drop(node);

    let node = Single::start(data.path(), SMALL);
    wait_for("a file", || (gauge(&[node.port], "file_bytes") > 0).then_some(()));
    drop(node);
    let node = Single::start(data.path(), SMALL);
    wait_for("room", || (gauge(&[node.port], "data_memory_bytes") < MEMORY_BYTES).then_some(()));
    drop(node);

    let node = Single::start(data.path(), &["--maxmemory-policy=allkeys-lru"]);
    wait_for("no files", || data_files(data.path()).is_empty().then_some(()));
    drop(node);
    assert_is_filled(&mut Single::start(data.path(), &[]).connect());
    let (code, text) = run(&[
        "serve",
        "--leaderless",
        "--data=/dev/null",
        SMALL[0],
        "--maxmemory-policy=allkeys-lru",
    ]);
    assert!(code != 0 && text.contains("keeps all its keys in memory"), "{text}");
}

#[test]
fn damaged_files_and_a_lost_disk_are_replaced_from_the_files_of_other_nodes() {
    let mut cluster = filled_cluster();
    let ports = ports(&cluster);
    let files = kill_between_flushes(&mut cluster, 1);
    fs::remove_file(&files[0]).unwrap();
    files[1..8].iter().for_each(|path| damage(path));
    cluster.restart(1).unwrap();
    // The scrub finds the damage, although no client reads.
    wait_for("the repairs", || (gauge(&ports, "repaired_ranges_total") >= 8).then_some(()));
    let whole = [("damaged_files", 0), ("filling_partitions", 0), ("keys", 3 * KEYS as u64)];
    wait_for_gauges(&ports, &whole);
    assert_eq!(gauge(&ports, "lossy_repairs_total"), 0);

    cluster.kill(2);
    fs::remove_dir_all(cluster.node_data(2)).unwrap();
    cluster.restart(2).unwrap();
    wait_for_gauges(&ports, &whole);
    cluster.kill(0);
    assert_is_filled(&mut Connection::new(&cluster, 2));
}

#[test]
fn the_only_replica_refuses_a_damaged_key_and_serves_the_others() {
    let data = tempfile::tempdir().unwrap();
    let node = Single::with_usual_timers(data.path(), &[crate::LEADERLESS, QUICK].concat());
    node.connect().expect(&[("setrange lost 2000000 x", "2000001")]);
    wait_for("the flush", || (gauge(&[node.port], "file_bytes") > 0).then_some(()));
    node.connect().expect(&[("set other x", "OK")]);
    drop(node);
    data_files(data.path()).iter().for_each(|path| damage(path));
    let node = Single::with_usual_timers(data.path(), &[crate::LEADERLESS, QUICK].concat());
    let mut client = node.connect();
    client.expect(&[("exists lost", "TRYAGAIN"), ("append lost y", "NOREPLICAS")]);
    client.expect(&[("get other", "x"), ("dbsize", "TRYAGAIN")]);
    assert_eq!(gauge(&[node.port], "damaged_files"), 1);
}
