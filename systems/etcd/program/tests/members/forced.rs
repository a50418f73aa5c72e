//! `--force-new-cluster` after the loss of a majority.

use etcd_client::{GetOptions, PutOptions};

use super::node::{EXISTING, Node, enable_users, found, has, list, members, wait_for_voters};

const FORCE: &str = "--force-new-cluster";

#[tokio::test]
async fn the_survivor_keeps_everything_and_refuses_the_old_members() {
    let [mut a, mut b, mut c] = found(["a", "b", "c"]).await;
    let id = members(&mut b.client().await).await[1].0;
    enable_users(&mut b.client().await).await;
    let mut root = b.root().await;
    let lease = root.lease_grant(600, None).await.unwrap().id();
    root.put("leased", "", Some(PutOptions::new().with_lease(lease))).await.unwrap();
    [&mut b, &mut a, &mut c].into_iter().for_each(Node::kill);

    for _ in 0..2 {
        b.start(&[FORCE]);
        root = b.root().await;
        assert_eq!(members(&mut root).await, [(id, "b".into(), false)]);
        assert!(has(&mut root, "leased").await);
        assert!(root.lease_time_to_live(lease, None).await.unwrap().ttl() > 0);
        assert!(b.client().await.get("key", None).await.is_err(), "It checks users.");
    }
    root.put("later", "", None).await.unwrap();
    let (code, output) = a.run(&[]);
    assert!(code == Some(0) && output.contains("was removed"), "{output}");

    a.lose_data();
    a.add(&mut root, false).await;
    a.start(&[EXISTING, &list([&a, &b])]);
    wait_for_voters(&mut root, 2).await;
    assert!(has(&mut a.root().await, "later").await);
}

#[tokio::test]
async fn it_waits_until_the_others_have_stopped_and_repeats_no_revision() {
    let [mut a, mut b, mut c] = found(["a", "b", "c"]).await;
    c.kill();
    let (code, output) = c.run(&[FORCE]);
    assert!(code == Some(2) && output.contains("still runs"), "{output}");

    let mut client = a.client().await;
    let written = loop {
        if let Ok(response) = client.put("lost", "", None).await {
            break response;
        }
    };
    let lost = written.header().unwrap().revision();
    [&mut a, &mut b].into_iter().for_each(Node::kill);
    c.start(&[FORCE]);
    c.start(&[]);
    let mut client = c.client().await;
    assert!(client.put("later", "", None).await.unwrap().header().unwrap().revision() > lost);
    let at_lost = client.get("lost", Some(GetOptions::new().with_revision(lost))).await;
    assert!(at_lost.unwrap_err().to_string().contains("compacted"));
}

#[tokio::test]
async fn a_flag_that_is_left_on_removes_no_later_member() {
    let ([mut a], mut b) = (found(["a"]).await, Node::new("b"));
    a.start(&[FORCE]);
    b.add(&mut a.client().await, false).await;
    b.start(&[EXISTING, &list([&a, &b])]);
    wait_for_voters(&mut a.client().await, 2).await;
    a.start(&[FORCE]);
    assert_eq!(members(&mut a.client().await).await.len(), 2);

    b.kill();
    let (code, output) = a.run(&[FORCE]);
    assert!(code == Some(2) && output.contains("Remove the flag"), "{output}");
    a.start(&[]);
    a.start(&[FORCE]);
    assert_eq!(members(&mut a.client().await).await.len(), 1);
}

#[tokio::test]
async fn a_learner_can_survive_but_a_node_without_data_cannot() {
    let ([mut a], mut b) = (found(["a"]).await, Node::new("b"));
    b.add(&mut a.client().await, true).await;
    b.start(&[EXISTING, &list([&a, &b])]);
    a.lose_data();
    b.start(&[FORCE]);
    assert!(has(&mut b.client().await, "key").await);
    let (code, output) = a.run(&[FORCE, &list([&a, &b])]);
    assert!(code == Some(2) && output.contains("has no data"), "{output}");
}

#[tokio::test]
async fn a_survivor_of_zab_leads_alone_and_takes_a_new_member() {
    const ZAB: &str = "--order=zab";
    let (mut a, mut b) = (Node::new("a"), Node::new("b"));
    let founders = list([&a, &b]);
    a.spawn(&[ZAB, &founders]);
    b.start(&[ZAB, &founders]);
    b.client().await.put("key", "", None).await.unwrap();
    [&mut a, &mut b].into_iter().for_each(Node::kill);

    b.start(&[ZAB, FORCE]);
    let mut client = b.client().await;
    assert_eq!(members(&mut client).await.len(), 1);
    a.lose_data();
    a.add(&mut client, false).await;
    a.start(&[ZAB, EXISTING, &list([&a, &b])]);
    wait_for_voters(&mut client, 2).await;
    assert!(has(&mut a.client().await, "key").await);
}
