//! The flags of a first start: a new node checks them, and a node with data ignores them.

use std::fs;
use std::process::Command;

use super::node::{EXISTING, Node, found, has, list, members};

/// Earlier versions wrote the same folders, without `founders.json`.
#[tokio::test]
async fn founders_with_data_ignore_the_initial_flags() {
    let mut nodes = found(["a", "b", "c"]).await;
    let before = members(&mut nodes[0].client().await).await;
    let stranger = list([&Node::new("x")]);
    let changes: [&[&str]; 3] = [
        &["--initial-cluster-token=other", "--initial-advertise-peer-urls=http://127.0.0.1:1"],
        &[EXISTING, &stranger, "--checkpoint-bytes=4096"],
        &["--discovery-srv=cluster.invalid", "--name-server=127.0.0.1:1"],
    ];
    for is_earlier in [false, true, true] {
        for (node, flags) in nodes.iter_mut().zip(changes) {
            node.kill();
            if is_earlier {
                fs::remove_file(node.data().join("founders.json")).unwrap();
            }
            node.spawn(flags);
        }
        for node in &nodes {
            node.wait_until_ready();
            let mut client = node.client().await;
            client.put("large", vec![0; 8192], None).await.unwrap();
            assert_eq!(members(&mut client).await, before);
            let listed = client.member_list().await.unwrap();
            assert_eq!(listed.members()[0].peer_urls(), [nodes[0].peer_url()]);
        }
    }
}

#[tokio::test]
async fn a_sole_founder_can_change_its_name_and_its_ports() {
    for order in ["--order=raft", "--order=multi-paxos", "--order=zab"] {
        let mut node = Node::new("a");
        node.start(&[order]);
        node.client().await.put("key", "", None).await.unwrap();
        let id = members(&mut node.client().await).await[0].0;
        node.kill();
        fs::remove_file(node.data().join("founders.json")).unwrap();
        (node.name, node.port) = ("b", node.port + 2);
        node.start(&[order]);
        let mut client = node.client().await;
        assert!(has(&mut client, "key").await);
        client.put("key", "", None).await.unwrap(); // It follows the publication of the name.
        assert_eq!(members(&mut client).await, [(id, "b".into(), false)]);
    }
}

#[tokio::test]
async fn a_founder_can_have_several_urls_in_any_order() {
    let (mut a, mut b) = (Node::new("a"), Node::new("b"));
    let (urls, spare) = (list([&a, &b]), format!("http://127.0.0.1:{}", a.port + 2));
    a.spawn(&[&format!("{urls},a={spare}")]);
    b.start(&[&urls.replacen('=', &format!("=a={spare},"), 1)]);
    let listed = b.client().await.member_list().await.unwrap();
    assert_eq!(listed.members()[0].peer_urls(), [a.peer_url(), spare]);
}

#[tokio::test]
async fn a_sole_founder_is_listed_with_all_urls_that_it_advertises() {
    let mut node = Node::new("a");
    let urls = [node.peer_url(), format!("http://127.0.0.1:{}", node.port + 2)];
    node.start(&[&format!("--initial-advertise-peer-urls={}", urls.join(","))]);
    assert_eq!(node.client().await.member_list().await.unwrap().members()[0].peer_urls(), urls);
}

#[test]
fn a_list_that_contradicts_itself_or_the_node_is_refused() {
    let mut node = Node::new("a");
    let (own, other) = (node.peer_url(), "http://127.0.0.1:1");
    let alias = own.replace("127.0.0.1", "localhost");
    for (entries, reason) in [
        (format!("a={own},b={own}"), "duplicate URL"),
        (format!("a={own},b={alias}"), "duplicate URL"),
        (format!("a={other},b={own}"), "gives that URL to b"),
        (format!("a={other}"), "lists it at http://127.0.0.1:1"),
        (format!("b={own}"), "does not contain this node"),
        (format!("a={own},={other}"), "has no name"),
    ] {
        let (code, output) = node.run(&[&format!("--initial-cluster={entries}")]);
        assert!(code == Some(2) && output.contains(reason), "{entries}: {output}");
        assert!(!node.data().exists());
    }
}

#[tokio::test]
async fn another_wal_dir_is_refused_with_a_command_that_moves_the_segments() {
    let mut node = Node::new("a");
    let flag = |name| format!("--wal-dir={}", node.data().with_file_name(name).display());
    let [first, second] = ["first", "it's second"].map(flag);
    node.start(&[&first]);
    node.client().await.put("key", "", None).await.unwrap();
    for flags in [&[&*second][..], &[], &[&*first]] {
        let (_, refusal) = node.run(flags);
        let command = refusal.rsplit('`').nth(1).expect("The message has a command.");
        let command = command.trim_end_matches(" && sync"); // It would wait for all other tests.
        assert!(Command::new("sh").args(["-c", command]).status().unwrap().success(), "{command}");
        node.start(flags);
        assert!(has(&mut node.client().await, "key").await);
    }
}
