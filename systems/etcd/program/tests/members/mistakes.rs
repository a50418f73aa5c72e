//! A wrong flag of a node that joins changes nothing in the cluster.

use std::net::TcpListener;
use std::time::Instant;

use testkit::DEADLINE;

use super::node::{EXISTING, Node, found, has, list, members, wait_for_voters};

fn join(via: &Node) -> String {
    format!("--join=http://127.0.0.1:{}", via.port)
}

#[tokio::test]
async fn the_url_of_a_running_member_does_not_replace_it() {
    let [a, b, _c] = found(["a", "b", "c"]).await;
    let mut client = a.client().await;
    wait_for_voters(&mut client, 3).await;
    let before = members(&mut client).await;
    let copied = format!("--initial-advertise-peer-urls={}", b.peer_url());
    let (code, output) = Node::new("d").run(&[&join(&a), &copied]);
    assert!(code == Some(2) && output.contains("the member b is running"), "{output}");
    assert_eq!(members(&mut client).await, before);
}

#[tokio::test]
async fn a_node_that_cannot_start_is_not_added() {
    let (mut a, mut b, wal) = (Node::new("a"), Node::new("b"), tempfile::tempdir().unwrap());
    let wal = format!("--wal-dir={}", wal.path().display());
    a.start(&[&wal]);
    let (code, output) = b.run(&[&join(&a), &wal]);
    assert!(code == Some(2) && output.contains("Check --data-dir"), "{output}");
    let _taken = TcpListener::bind(("127.0.0.1", b.port)).unwrap();
    let (code, output) = b.run(&[&join(&a)]);
    assert!(code == Some(2) && output.contains("is in use"), "{output}");
    assert_eq!(members(&mut a.client().await).await.len(), 1);
}

#[tokio::test]
async fn an_added_node_does_not_found_a_second_cluster() {
    let ([a], mut b) = (found(["a"]).await, Node::new("b"));
    let mut client = a.client().await;
    b.add(&mut client, true).await;
    let list = list([&a, &b]);
    let (code, output) = b.run(&[&list]);
    assert!(code == Some(2) && output.contains("--initial-cluster-state existing"), "{output}");
    b.start(&[&list, EXISTING]);
    let deadline = Instant::now() + DEADLINE;
    while members(&mut client).await[1].1.is_empty() {
        assert!(Instant::now() < deadline, "The node publishes its name in time.");
    }
    b.lose_data();
    assert_eq!(b.run(&[&list]).0, Some(3), "It has started before.");
    b.start(&[&list, &format!("--rejoin=http://127.0.0.1:{}", a.port)]);
    assert!(has(&mut b.client().await, "key").await);
}
