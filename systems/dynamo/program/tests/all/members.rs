//! Nodes that die, join and leave.

use std::fs;
use std::net::Shutdown;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use testkit::{Cluster, DEADLINE};

use crate::connection::Connection;
use crate::gauges::{gauge, ports, wait_for_gauges, wait_until_whole};
use crate::stored::copy_directory;
use crate::{LEADERLESS, PROGRAM, Single, cluster, run};

const KEYS: usize = 300;

fn fill(client: &mut Connection) {
    client.set_all((0..KEYS).map(|key| (format!("k{key}"), format!("v{key}"))));
}

fn assert_is_filled(client: &mut Connection) {
    let names = String::from_iter((0..KEYS).map(|key| format!(" k{key}")));
    let values = Vec::from_iter((0..KEYS).map(|key| format!("v{key}"))).join(" ");
    assert_eq!(client.ask(&format!("mget{names}")), format!("[{values}]"));
}

#[test]
fn no_set_fails_while_a_node_is_killed_and_all_survive_the_whole_cluster() {
    let mut cluster = cluster(3, &[]);
    // This node will recover from a checkpoint, and the others from their logs.
    cluster.kill(2);
    cluster.restart_with(2, &["--checkpoint-bytes=4096".into()]).unwrap();
    wait_until_whole(&ports(&cluster));
    let mut client = Connection::new(&cluster, 1);
    client.wait_for("dbsize", "0");
    let is_killed = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            while !is_killed.load(Relaxed) {
                fill(&mut client);
            }
            fill(&mut client);
        });
        Connection::new(&cluster, 1).wait_for("get k100", "v100");
        cluster.kill(0);
        is_killed.store(true, Relaxed);
        writer.join().unwrap();
    });
    cluster.kill_all();
    cluster.start().unwrap();
    wait_until_whole(&ports(&cluster));
    assert_is_filled(&mut Connection::new(&cluster, 0));
    assert_eq!(Connection::new(&cluster, 0).ask("dbsize"), KEYS.to_string());
}

#[test]
fn both_sides_of_a_partition_take_writes_and_merge_them() {
    let mut cluster = cluster(2, &["--read-quorum=1", "--write-quorum=1"]);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("dynamo.consistency w 2", "OK"), ("sadd cart milk", "1"), ("set n 10", "OK")]);
    cluster.kill(1);
    wait_for_gauges(&ports(&cluster)[..1], &[("suspected_members", 1)]);
    client.expect(&[("incr n", "NOREPLICAS"), ("dynamo.consistency w 1", "OK"), ("incr n", "11")]);
    client.expect(&[("srem cart milk", "1"), ("set name left", "OK"), ("rpush list a", "1")]);
    cluster.kill(0);
    cluster.restart(1).unwrap();
    let mut client = Connection::new(&cluster, 1);
    client.expect(&[("sadd cart eggs", "1"), ("incrby n 5", "15"), ("set name right", "OK")]);
    client.expect(&[("rpush list b", "1"), ("scard cart", "2")]);
    cluster.restart(0).unwrap();
    wait_for_gauges(&ports(&cluster), &[("suspected_members", 0)]);
    client.expect(&[
        ("dynamo.consistency r 2", "OK"),
        ("smembers cart", "[eggs]"),
        ("get n", "16"),
    ]);
    client.expect(&[("get name", "right"), ("llen list", "2")]);
    assert!(client.ask("dynamo.get name").ends_with(" [right left]]"));
}

#[test]
fn hints_and_deletions_reach_a_node_that_returns_and_a_lost_disk_is_filled_again() {
    let mut cluster = cluster(4, &[]);
    let (mut client, ports) = (Connection::new(&cluster, 0), ports(&cluster));
    client.expect(&[("dynamo.consistency w 3", "OK")]);
    client.set_all((0..50).map(|key| (format!("old{key}"), "x".into())));
    cluster.kill(3);
    wait_for_gauges(&ports[..3], &[("suspected_members", 3)]);
    client.wait_for("flushall", "OK");
    client.expect(&[("set short x px 1", "OK")]);
    fill(&mut client);
    assert!(gauge(&ports[..3], "hints") > 0);
    cluster.restart(3).unwrap();
    wait_for_gauges(&ports, &[("suspected_members", 0)]);
    // A listing is refused if anti-entropy takes more than 4 s, but it is never stale.
    let list = || Some(Connection::new(&cluster, 3).ask("keys old*"));
    assert_eq!(testkit::wait_for("a listing", || list().filter(|it| it.starts_with('['))), "[]");
    let at_rest = [("keys", 3 * KEYS as u64), ("hints", 0), ("unsettled_keys", 0)];
    wait_for_gauges(&ports, &at_rest);
    cluster.kill(1);
    fs::remove_dir_all(cluster.node_data(1)).unwrap();
    cluster.restart(1).unwrap();
    wait_for_gauges(&ports, &[("suspected_members", 0)]);
    assert_is_filled(&mut Connection::new(&cluster, 1));
    wait_for_gauges(&ports, &at_rest);
}

#[test]
fn a_node_joins_and_another_leaves_and_every_key_keeps_its_copies() {
    let (cluster, folder) = (cluster(2, &["--replicas=2"]), tempfile::tempdir().unwrap());
    let mut client = Connection::new(&cluster, 1);
    fill(&mut client);
    let join = format!("--join={}", cluster.peer_endpoint(0));
    let start = || {
        let new = Single::start(folder.path(), &["--replicas=2", "--name=new", &join]);
        let all = [ports(&cluster), vec![new.port]].concat();
        wait_for_gauges(&all, &[("members", 9), ("suspected_members", 0)]);
        new
    };
    assert_is_filled(&mut start().connect());
    // It starts again at another address.
    let new = start();
    assert_is_filled(&mut new.connect());
    let all = [ports(&cluster), vec![new.port]].concat();
    wait_for_gauges(&all, &[("keys", 2 * KEYS as u64), ("hints", 0), ("filling_partitions", 0)]);
    assert!((KEYS as u64 / 2..KEYS as u64 * 5 / 6).contains(&gauge(&[new.port], "keys")));

    let (code, text) = run(&["members", &cluster.peer_endpoint(1), "--promote=n0"]);
    assert!(code == 2 && text.contains("Dynamo has no votes"), "{text}");
    let removal = ["members", &cluster.peer_endpoint(1), "--remove=n0"];
    assert!(run(&removal).1.contains("one more node"));
    let (code, text) = run(&[&removal[..], &["--accept-no-fault-tolerance"]].concat());
    assert!(
        code == 0 && text.contains("n0 hands its data over") && text.contains("  new  "),
        "{text}"
    );
    assert_is_filled(&mut client);
    wait_for_gauges(
        &all[1..],
        &[("keys", 2 * KEYS as u64), ("members", 4), ("filling_partitions", 0)],
    );
    let mut strict = new.connect();
    assert_eq!(strict.ask("dynamo.consistency strict"), "OK");
    assert_is_filled(&mut strict);
}

#[test]
fn a_sole_founder_that_has_lost_its_disk_does_not_begin_a_second_cluster() {
    let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let founder = Single::start(first.path(), &[]);
    let (port, peers) = (founder.port, format!("127.0.0.1:{}", founder.port + 1));
    let _member = Single::start(second.path(), &["--join", &peers]);
    drop(founder);
    let listen = format!("--listen=127.0.0.1:{port}/{peers}");
    for mode in [LEADERLESS, &[]] {
        let empty = tempfile::tempdir().unwrap();
        let own = ["serve", &listen, "--data", empty.path().to_str().unwrap()];
        let (code, text) = run(&[&own, mode].concat());
        assert!(code == 3 && text.contains("start it with --join"), "{text}");
    }
}

#[test]
fn a_node_that_starts_from_an_older_copy_of_its_folder_corrupts_nothing() {
    let (mut cluster, copy) = (cluster(3, &[]), tempfile::tempdir().unwrap());
    let mut client = Connection::new(&cluster, 0);
    let pairs = |name| (0..KEYS).map(move |key| (format!("{name}{key}"), "x".into()));
    client.set_all(pairs("old"));
    cluster.kill(1);
    copy_directory(&cluster.node_data(1), copy.path());
    cluster.restart(1).unwrap();
    wait_for_gauges(&ports(&cluster), &[("suspected_members", 0)]);
    // A deletion is `UNKNOWN` if its node suspects the coordinator, or hears late of its restart.
    testkit::wait_for("an acknowledged flush", || (client.ask("flushall") == "OK").then_some(()));
    fill(&mut client);
    cluster.kill(1);
    fs::remove_dir_all(cluster.node_data(1)).unwrap();
    fs::rename(copy.path(), cluster.node_data(1)).unwrap();
    cluster.restart(1).unwrap();
    wait_for_gauges(&ports(&cluster), &[("suspected_members", 0)]);
    Connection::new(&cluster, 1).set_all(pairs("new"));
    wait_for_gauges(&ports(&cluster), &[("keys", 6 * KEYS as u64), ("unsettled_keys", 0)]);
    assert_is_filled(&mut client);
    assert_eq!(client.ask("keys old*"), "[]");
}

#[test]
fn histories_under_real_faults_are_linearizable() {
    let folder = tempfile::tempdir().unwrap();
    let history = format!("--history={}", folder.path().join("history.jsonl").display());
    let (code, text) = run(&["chaos", "--leaderless", "--seed=2", &history]);
    assert!(code == 0 && text.contains("no violation"), "{text}");
}

#[test]
fn a_node_that_resumes_drops_the_commands_of_a_client_that_has_given_up() {
    let flags = ["--leaderless", "--heartbeat-interval=100", "--election-timeout=2000"];
    let cluster = Cluster::prepared(PROGRAM, 2, &flags, |_| {});
    wait_until_whole(&ports(&cluster));
    let signal = |name| {
        let line = format!("kill -{name} {}", cluster.pids()[&1]);
        assert!(Command::new("sh").args(["-c", &line]).status().unwrap().success());
    };
    let mut client = Connection::new(&cluster, 1);
    client.wait_for("dbsize", "0");
    signal("STOP");
    wait_for_gauges(&ports(&cluster)[..1], &[("suspected_members", 1)]);
    client.send("set session late");
    client.0.get_ref().shutdown(Shutdown::Write).unwrap();
    signal("CONT");
    let reply = client.receive();
    assert!(reply.starts_with("TRYAGAIN"), "{reply}");
    Connection::new(&cluster, 1).wait_for("get session", "nil");
}

#[test]
fn the_rest_of_a_pipeline_does_not_overtake_the_next_write_of_a_client_that_has_given_up() {
    let mut cluster = cluster(3, &[]);
    cluster.kill(2);
    wait_for_gauges(&ports(&cluster)[..1], &[("suspected_members", 1)]);
    let mut first = Connection::new(&cluster, 0);
    let mut second = Connection::new(&cluster, 0);
    // The write with W = 3 waits for a second. The end of the input follows 500 kB of commands.
    let rest = format!("\r\nping {}", "x".repeat(10_000)).repeat(50);
    first.send(&format!(
        "client setname impatient\r\ndynamo.consistency w 3\r\nset slow 1\r\n\
         dynamo.consistency w 2\r\nset other first\r\nset shared first{rest}",
    ));
    second.wait_for("client list", "impatient");
    first.0.get_ref().set_read_timeout(Some(Duration::from_millis(50))).unwrap();
    _ = std::io::BufRead::fill_buf(&mut first.0);
    first.0.get_ref().set_read_timeout(Some(DEADLINE)).unwrap();
    first.0.get_ref().shutdown(Shutdown::Write).unwrap();
    assert_eq!(second.ask("set shared later"), "OK");
    while first.receive() != "closed" {}
    assert_eq!(second.ask("mget other shared"), "[first later]");
}

#[test]
fn a_node_without_clients_counts_no_requests() {
    testkit::check_counts_only_clients(&Cluster::prepared(PROGRAM, 1, LEADERLESS, |_| {}), "ring");
}
