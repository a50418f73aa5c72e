//! A node that starts from an older copy of its folder.

use std::process::Command;

use super::node::{Node, found, has, list};

#[tokio::test]
async fn an_older_copy_stops_and_can_be_replaced() {
    let [a, b, mut c] = found(["a", "b", "c"]).await;
    let (list, copy) = (list([&a, &b, &c]), c.data().with_file_name("copy"));
    c.kill();
    assert!(Command::new("cp").arg("-Rp").args([&c.data(), &copy]).status().unwrap().success());
    c.start(&[&list]);
    c.client().await.put("later", "", None).await.unwrap();

    let mut twin = Node::new("c");
    std::fs::rename(&copy, twin.data()).unwrap();
    let moved = super::node::list([&a, &b, &twin]);
    let (code, output) = twin.run(&[&moved, "--force-new-cluster"]);
    assert!(code == Some(2) && output.contains("still runs"), "{output}");
    let (code, output) = twin.run(&[&moved]);
    assert!(code == Some(2) && output.contains("is a copy of"), "{output}");
    let (code, output) = twin.run(&[&format!("--initial-advertise-peer-urls={}", c.peer_url())]);
    assert!(code == Some(2) && output.contains("is a copy of"), "{output}");

    c.lose_data();
    std::fs::rename(twin.data(), c.data()).unwrap();
    let (code, output) = c.run(&[&list]);
    assert!(code == Some(3) && output.contains("an older copy"), "{output}");
    c.lose_data();
    c.start(&[&format!("--join=http://127.0.0.1:{}", a.port)]);
    assert!(has(&mut c.client().await, "later").await);
}
