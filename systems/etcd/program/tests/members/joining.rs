//! `member add`, followed by a start with `--initial-cluster-state existing`.

use super::node::{EXISTING, Node, enable_users, found, has, list, members, wait_for_voters};

#[tokio::test]
async fn one_node_with_users_grows_to_three() {
    let [mut a] = found(["a"]).await;
    let (mut b, mut c) = (Node::new("b"), Node::new("c"));
    enable_users(&mut a.client().await).await;
    let mut root = a.root().await;

    let learner = b.add(&mut root, true).await;
    assert_eq!(members(&mut root).await[1], (learner, String::new(), true));
    assert!(root.member_promote(learner).await.is_err(), "It has not started.");
    b.start(&[EXISTING, &list([&a, &b])]);
    assert!(has(&mut b.root().await, "key").await);
    assert!(b.client().await.get("key", None).await.is_err(), "It checks users.");
    b.start(&[]);
    assert_eq!(members(&mut root).await[1], (learner, "b".into(), true));
    let refusal = root.move_leader(learner).await.unwrap_err().to_string();
    assert!(refusal.contains("bad leader transferee"), "{refusal}");
    // Only a learner that has caught up is promoted, and a read waits for that.
    assert!(has(&mut b.root().await, "key").await);
    root.member_promote(learner).await.unwrap();
    wait_for_voters(&mut root, 2).await;

    // The list names a follower at most, and another member that has not started.
    let voter = c.add(&mut root, false).await;
    let unstarted = Node::new("");
    unstarted.add(&mut root, true).await;
    c.start(&[EXISTING, &list([&b, &c, &unstarted])]);
    wait_for_voters(&mut root, 3).await;
    assert_eq!(members(&mut root).await[2], (voter, "c".into(), false));
    a.kill();
    c.root().await.put("other", "", None).await.unwrap();
}

#[tokio::test]
async fn a_node_that_was_not_added_is_refused() {
    let ([a], mut b) = (found(["a"]).await, Node::new("b"));
    let (code, output) = b.run(&[EXISTING, &list([&a, &b])]);
    assert!(code == Some(2) && output.contains("etcdctl member add"), "{output}");
    let (code, output) = b.run(&[EXISTING]);
    assert!(code == Some(2) && output.contains("needs the other members"), "{output}");
    assert_eq!(members(&mut a.client().await).await.len(), 1);
}

#[tokio::test]
async fn a_member_that_has_lost_its_data_must_be_added_again() {
    let [a, b, mut c] = found(["a", "b", "c"]).await;
    let (list, mut client) = (list([&a, &b, &c]), a.client().await);
    let old = members(&mut client).await[2].0;
    c.lose_data();
    let (code, output) = c.run(&[EXISTING, &list]);
    assert!(code == Some(3) && output.contains(&format!("member remove {old:x}")), "{output}");

    client.member_remove(old).await.unwrap();
    let new = c.add(&mut client, false).await;
    c.start(&[EXISTING, &list]);
    assert!(new != old && has(&mut c.client().await, "key").await);

    c.lose_data();
    c.start(&[EXISTING, &list, &format!("--rejoin=127.0.0.1:{}", a.port)]);
    assert!(members(&mut client).await.iter().all(|(id, ..)| *id != new));
}

#[tokio::test]
async fn a_new_member_is_checked_as_in_etcd() {
    let mut a = Node::new("a");
    a.start(&["--max-learners=1"]);
    let mut client = a.client().await;
    Node::new("b").add(&mut client, true).await;
    let learner = || Some(etcd_client::MemberAddOptions::new().with_is_learner());
    for (url, options, reason) in [
        ("http://127.0.0.1:1", learner(), "too many learner members"),
        ("http://127.0.0.1:1/", None, "URLs are invalid"),
        (&a.peer_url(), None, "Peer URLs already exists"),
    ] {
        let refusal = client.member_add([url], options).await.unwrap_err().to_string();
        assert!(refusal.contains(reason), "{refusal}");
    }
}
