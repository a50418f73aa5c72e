//! Flags that contradict a data directory, and a directory without room.

use std::fs;

use crate::cluster::{Cluster, run_until_exit};

#[tokio::test]
async fn a_founder_refuses_a_shorter_or_longer_list() {
    for order in ["raft", "multi-paxos"] {
        let mut cluster = Cluster::prepared(2, order, |_| {});
        let mut client = cluster.client(0).await;
        client.get("a", None).await.unwrap();
        cluster.stop();
        let [own, other] =
            [0, 1].map(|it| format!("{}/{}", cluster.endpoint(it), cluster.peer_endpoint(it)));
        let longer = format!("{own},{other},127.0.0.1:1/127.0.0.1:2");
        for (members, reason) in [(own, "the founder n1"), (longer, "never had the member n2")] {
            let mut arguments = cluster.serve_arguments(0);
            arguments.retain(|it| !it.starts_with("--members"));
            arguments.push(format!("--members={members}"));
            let exit = run_until_exit(&arguments);
            assert!(exit.code == Some(2) && exit.stderr.contains(reason), "{order}: {exit}");
        }
    }
}

#[test]
fn a_node_does_not_join_in_the_directory_of_another_system() {
    let cluster = Cluster::new(1);
    let data = tempfile::tempdir().unwrap();
    fs::write(data.path().join("log.db"), "Bayou's writes").unwrap();
    let port = testkit::free_ports(1);
    let exit = run_until_exit(&[
        "serve".into(),
        format!("--data={}", data.path().display()),
        format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1),
        format!("--join={}", cluster.endpoint(0)),
    ]);
    assert!(exit.code == Some(2) && exit.stderr.contains("another system"), "{exit}");
    assert_eq!(data.path().read_dir().unwrap().count(), 1);
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_node_stops_cleanly_while_its_log_waits_for_room() {
    let mut cluster = Cluster::new(1);
    cluster.stop();
    let mut node = testkit::Running::spawn(crate::PROGRAM, &cluster.serve_arguments(0));
    node.wait_for(r#""event":"serving""#);
    // The second segment is prepared already.
    let third = cluster.node_data(0).join("0000000000000003.next");
    std::os::unix::fs::symlink("/dev/full", &third).unwrap();
    let mut client = cluster.client(0).await;
    let stopped = tokio::task::spawn_blocking(move || {
        node.wait_for("no room for the log");
        node.stop()
    });
    let mut acknowledged = 0;
    while client.put("key", vec![1; 1 << 20], None).await.is_ok() {
        acknowledged += 1;
        assert!(acknowledged < 16, "Two segments hold less.");
    }
    let exit = stopped.await.unwrap();
    assert_eq!(exit.code, Some(0), "{exit}");
    fs::remove_file(third).unwrap();
    cluster.start().unwrap();
    let read = cluster.client(0).await.get("key", None).await.unwrap();
    assert!(read.kvs()[0].version() >= acknowledged);
}
