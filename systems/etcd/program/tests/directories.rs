//! Flags that contradict a data directory.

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
