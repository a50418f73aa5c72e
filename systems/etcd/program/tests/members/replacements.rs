//! Clusters that have had more than 64 members.

use etcd_client::{AlarmAction, AlarmOptions, AlarmType, Client, GetOptions};

use super::node::{EXISTING, Node, found, has, list, members, wait_for_voters};
use crate::cluster::{eventually, hand_over};

/// Adds and removes members that never start, so that the next one gets at least this number.
async fn use_numbers(client: &mut Client, founders: usize, next: usize) {
    let nobody = Node::new("");
    for _ in founders..next {
        let id = nobody.add(client, true).await;
        client.member_remove(id).await.unwrap();
    }
}

/// Replaces the first of three nodes, the oldest, with a new member, which becomes the last.
async fn replace_oldest(nodes: &mut [Node; 3]) {
    let mut client = nodes[2].client().await;
    let is_oldest = |(_, name, _): &(u64, String, bool)| name == nodes[0].name;
    let (id, ..) = members(&mut client).await.into_iter().find(is_oldest).unwrap();
    client.member_remove(id).await.unwrap();
    nodes[0].lose_data();
    nodes[0].add(&mut client, false).await;
    let list = list(&*nodes);
    nodes[0].start(&[EXISTING, &list]);
    wait_for_voters(&mut client, 3).await;
    nodes.rotate_left(1);
}

/// Replaces the members with the numbers 60 to 69. With `SYNOD_REPLACEMENTS=200`, it replaces that
/// many, from the founders on.
#[tokio::test]
async fn members_are_replaced_in_a_row_and_no_write_is_lost() {
    let mut nodes = found(["a", "b", "c"]).await;
    let wanted = std::env::var("SYNOD_REPLACEMENTS").ok().map(|count| count.parse().unwrap());
    if wanted.is_none() {
        use_numbers(&mut nodes[0].client().await, 3, 60).await;
    }
    let count: i64 = wanted.unwrap_or(10);
    for index in 0..count {
        replace_oldest(&mut nodes).await;
        nodes[2].client().await.put(format!("write/{index}"), "", None).await.unwrap();
    }
    nodes.iter_mut().for_each(Node::kill);
    nodes.iter_mut().for_each(|node| node.spawn(&[]));
    for node in &nodes {
        node.wait_until_ready();
        let all = GetOptions::new().with_prefix().with_count_only();
        assert_eq!(node.client().await.get("write/", Some(all)).await.unwrap().count(), count);
    }
}

#[tokio::test]
async fn a_member_with_a_high_number_learns_leads_and_survives_alone() {
    let ([mut a], mut b) = (found(["a"]).await, Node::new("b"));
    let mut client = a.client().await;
    use_numbers(&mut client, 1, 70).await;
    let id = b.add(&mut client, true).await;
    b.start(&[EXISTING, &list([&a, &b])]);
    assert!(b.client().await.status().await.unwrap().is_learner());
    client.member_promote(id).await.unwrap();
    wait_for_voters(&mut client, 2).await;
    eventually("the new member to lead", async || {
        hand_over(&mut client, id).await;
        (client.status().await.unwrap().leader() == id).then_some(())
    })
    .await;

    let mut about_b = AlarmOptions::new();
    about_b.with_member(id);
    client.alarm(AlarmAction::Activate, AlarmType::Corrupt, Some(about_b.clone())).await.unwrap();
    let alarms = client.alarm(AlarmAction::Get, AlarmType::None, None).await.unwrap();
    assert!(alarms.alarms().iter().map(|alarm| alarm.member_id()).eq([id]));
    client.alarm(AlarmAction::Deactivate, AlarmType::Corrupt, Some(about_b)).await.unwrap();
    client.put("later", "", None).await.unwrap();

    [&mut a, &mut b].into_iter().for_each(Node::kill);
    b.start(&["--force-new-cluster"]);
    let mut client = b.client().await;
    assert_eq!(members(&mut client).await, [(id, "b".into(), false)]);
    let (code, output) = a.run(&[]);
    assert!(code == Some(0) && output.contains("was removed"), "{output}");
    a.lose_data();
    a.add(&mut client, false).await;
    a.start(&[EXISTING, &list([&a, &b])]);
    wait_for_voters(&mut client, 2).await;
    assert!(has(&mut a.client().await, "later").await);
}
