//! Follows the recipes of docs/systems/etcd/operations.md, and makes the mistakes that operators
//! make.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::thread;
use std::time::Instant;

use testkit::DEADLINE;

use super::node::{EXISTING, Node, found, has, list, members, wait_for_voters};
use crate::cluster::{eventually, run_until_exit};

/// The exit code of a node that has lost its data.
const LOST_DATA: Option<i32> = Some(3);

#[tokio::test]
async fn every_node_can_lose_its_disk_twice() {
    let mut nodes = found(["a", "b", "c"]).await;
    let founders = list(&nodes);
    let rejoin = format!("--rejoin={}", nodes.each_ref().map(url).join(","));
    assert_serve(&nodes).await;
    for node in [0, 1, 2, 0, 1, 2] {
        nodes[node].lose_data();
        nodes[node].start(&[&founders, &rejoin]);
        assert_serve(&nodes).await;
    }
    nodes[0].start(&[&founders]);
    assert_serve(&nodes).await;
}

#[tokio::test]
async fn a_sole_founder_without_its_disk_does_not_split_the_cluster() {
    let mut nodes = Vec::from(found(["a"]).await);
    let (alone, join) = (list(&nodes), format!("--join={}", url(&nodes[0])));
    for name in ["b", "c"] {
        let mut node = Node::new(name);
        node.start(&[&join]);
        nodes.push(node);
        assert_serve(&nodes).await;
    }
    nodes[0].start(&[&alone]);
    assert_serve(&nodes).await;
    nodes[0].lose_data();
    assert_eq!(nodes[0].run(&[&alone]).0, LOST_DATA);
    nodes[0].lose_data();
    let rejoin = format!("--rejoin={}", url(&nodes[1]));
    nodes[0].start(&[&alone, &rejoin]);
    assert_serve(&nodes).await;
}

#[tokio::test]
async fn a_learner_without_its_disk_stays_a_learner() {
    let ([a], mut b) = (found(["a"]).await, Node::new("b"));
    let (mut client, mut known) = (a.client().await, BTreeSet::new());
    b.add(&mut client, true).await;
    for is_interrupted in [false, false, true] {
        if is_interrupted {
            // The node stops after it has removed its old self.
            let relay = relay_until_removal(&a);
            assert_ne!(b.run(&[&format!("--join=http://127.0.0.1:{relay}")]).0, Some(0));
            assert_eq!(members(&mut client).await.len(), 1);
        }
        b.start(&[&format!("--join={}", url(&a))]);
        let deadline = Instant::now() + DEADLINE;
        while !members(&mut client).await.iter().any(|it| it.1 == "b" && known.insert(it.0)) {
            assert!(Instant::now() < deadline, "The node joins as a new member in time.");
        }
        // A promotion would take a few entries of the log.
        for _ in 0..50 {
            client.put("key", "value", None).await.unwrap();
        }
        assert!(members(&mut client).await.iter().any(|it| it.1 == "b" && it.2));
        b.lose_data();
    }
}

#[tokio::test]
async fn a_rejoin_continues_after_the_old_self_is_removed() {
    let ([a], mut b) = (found(["a"]).await, Node::new("b"));
    let (mut client, founders) = (a.client().await, list([&a, &b]));
    b.add(&mut client, true).await;
    b.start(&[&founders, EXISTING]);
    assert!(is_learner(&a, "b").await);
    b.lose_data();
    let relay = format!("--rejoin=http://127.0.0.1:{}", relay_until_removal(&a));
    assert_ne!(b.run(&[&founders, EXISTING, &relay]).0, Some(0));
    assert_eq!(members(&mut client).await.len(), 1);
    b.start(&[&founders, EXISTING, &format!("--rejoin={}", url(&a))]);
    assert!(is_learner(&a, "b").await);
}

#[tokio::test]
async fn a_leader_with_a_hung_disk_is_replaced() {
    let (mut nodes, gates) = (["a", "b", "c"].map(Node::new), tempfile::tempdir().unwrap());
    let (founders, gate) = (list(&nodes), |node: &Node| gates.path().join(node.name));
    for node in &mut nodes {
        let flag = format!("--disk-gate={}", gate(node).display());
        node.spawn(&[&founders, &flag]);
    }
    nodes.iter().for_each(Node::wait_until_ready);
    let old = wait_for_leader(&nodes).await;
    nodes.swap(0, old);
    let gate = File::open(gate(&nodes[0])).unwrap();
    gate.lock().unwrap();
    nodes[1].client().await.put("key", "value", None).await.unwrap();
    wait_for_leader(&nodes[1..]).await;
    drop(gate);
    assert_serve(&nodes).await;
}

#[tokio::test]
async fn removed_nodes_stop_even_if_they_were_down() {
    let mut nodes = found(["a", "b", "c"]).await;
    assert_serve(&nodes).await;
    let founders = list(&nodes);
    nodes[2].kill();
    remove(&nodes[0], "c").await.unwrap();
    assert_eq!(nodes[2].run(&[&founders]).0, Some(0));
    remove(&nodes[0], "b").await.unwrap();
    assert_eq!(nodes[1].wait_for_exit().0, Some(0));
    assert_serve(&nodes[..1]).await;
}

#[tokio::test]
async fn a_node_may_be_killed_as_soon_as_it_is_removed() {
    let mut nodes = found(["a", "b"]).await;
    assert_serve(&nodes).await;
    remove(&nodes[0], "b").await.unwrap();
    nodes[1].lose_data();
    assert_serve(&nodes[..1]).await;
}

#[tokio::test]
async fn a_member_that_never_started_does_not_replace_the_last_voter() {
    let [a] = found(["a"]).await;
    wait_for_voters(&mut a.client().await, 1).await;
    Node::new("b").add(&mut a.client().await, false).await;
    let refusal = remove(&a, "a").await.unwrap_err();
    assert!(refusal.contains("not enough started members"), "{refusal}");
}

#[tokio::test]
async fn a_failed_join_leaves_the_log_in_place() {
    let mut nodes = found(["a"]).await;
    let (founders, nobody) = (list(&nodes), Node::new("b"));
    assert_ne!(nodes[0].run(&[&format!("--join={}", url(&nobody))]).0, Some(0));
    nodes[0].start(&[&founders]);
    assert_serve(&nodes).await;
}

#[tokio::test]
async fn a_backup_from_a_node_without_a_leader_can_be_restored() {
    let ([a, mut b], folder) = (found(["a", "b"]).await, tempfile::tempdir().unwrap());
    b.lose_data();
    let (mut stream, mut content) = (a.client().await.snapshot().await.unwrap(), Vec::new());
    while let Some(part) = stream.message().await.unwrap() {
        content.extend(part.blob());
    }
    drop(a);
    let backup = folder.path().join("backup");
    fs::write(&backup, content).unwrap();
    let mut nodes = ["a", "b", "c"].map(Node::new);
    let (founders, token) = (list(&nodes), "--initial-cluster-token=second");
    for node in &mut nodes {
        let exit = run_until_exit(&[
            "restore".into(),
            backup.display().to_string(),
            format!("--name={}", node.name),
            format!("--data-dir={}", node.data().display()),
            founders.clone(),
            token.into(),
        ]);
        assert_eq!(exit.code, Some(0), "{exit}");
        node.spawn(&[&founders, token]);
    }
    nodes.iter().for_each(Node::wait_until_ready);
    assert_serve(&nodes).await;
}

fn url(node: &Node) -> String {
    format!("http://127.0.0.1:{}", node.port)
}

/// Waits until every node lists exactly these nodes as voters, and reads the key at each.
async fn assert_serve(nodes: &[Node]) {
    for node in nodes {
        let mut client = node.client().await;
        wait_for_voters(&mut client, nodes.len()).await;
        let voters = members(&mut client).await.into_iter().filter(|member| !member.2);
        let names: BTreeSet<String> = voters.map(|member| member.1).collect();
        assert_eq!(names, nodes.iter().map(|node| node.name.to_string()).collect());
        assert!(has(&mut client, "key").await);
    }
}

/// Waits until a member has published its name, and returns whether it is a learner.
async fn is_learner(via: &Node, name: &str) -> bool {
    let (mut client, deadline) = (via.client().await, Instant::now() + DEADLINE);
    loop {
        if let Some(member) = members(&mut client).await.iter().find(|member| member.1 == name) {
            return member.2;
        }
        assert!(Instant::now() < deadline, "The member publishes its name in time.");
    }
}

async fn remove(via: &Node, name: &str) -> Result<(), String> {
    let mut client = via.client().await;
    let (id, ..) = members(&mut client).await.into_iter().find(|it| it.1 == name).unwrap();
    client.member_remove(id).await.map(drop).map_err(|error| error.to_string())
}

/// Returns the position of the node that leads.
async fn wait_for_leader(nodes: &[Node]) -> usize {
    eventually("one of these nodes to lead", async || {
        for (position, node) in nodes.iter().enumerate() {
            let status = node.client().await.status().await.unwrap();
            if status.leader() == status.header().unwrap().member_id() {
                return Some(position);
            }
        }
        None
    })
    .await
}

/// Returns a port that passes one connection on to a node. It closes the connection at the first
/// response after the learner `b` is gone from the members.
fn relay_until_removal(node: &Node) -> u16 {
    let (listener, port) = (TcpListener::bind("127.0.0.1:0").unwrap(), node.port);
    let own = listener.local_addr().unwrap().port();
    let has_learner = move || -> io::Result<bool> {
        let (mut stream, mut response) = (TcpStream::connect(("127.0.0.1", port))?, String::new());
        let body = r#"{"linearizable":true}"#;
        let head = "POST /v3/cluster/member/list HTTP/1.0\r\nHost: 127.0.0.1\r\nContent-Length";
        write!(stream, "{head}: {}\r\n\r\n{body}", body.len())?;
        stream.read_to_string(&mut response)?;
        Ok(response.contains(r#""name":"b""#))
    };
    thread::spawn(move || -> io::Result<()> {
        let (mut client, _) = listener.accept()?;
        drop(listener);
        let mut server = TcpStream::connect(("127.0.0.1", port))?;
        let (mut from, mut to) = (client.try_clone()?, server.try_clone()?);
        thread::spawn(move || io::copy(&mut from, &mut to));
        let mut buffer = [0; 1 << 16];
        loop {
            let length = server.read(&mut buffer)?;
            if length == 0 || !has_learner()? {
                return client.shutdown(Shutdown::Both);
            }
            client.write_all(&buffer[..length])?;
        }
    });
    own
}
