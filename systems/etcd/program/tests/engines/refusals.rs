//! What these orders cannot do.

use etcd_client::{AlarmAction, AlarmOptions, AlarmType, MemberAddOptions};
use server::StoreOrder;

use super::{ORDERS, known_leader, run, start};
use crate::cluster::{eventually, hand_over};

#[tokio::test]
async fn the_members_are_fixed_and_a_byzantine_leader_is_not_moved() {
    for order in ORDERS {
        let cluster = start(order, |_| {});
        let mut client = cluster.client(0).await;
        let leader = known_leader(&mut client).await.id();
        let members = client.member_list().await.unwrap();
        let other = members.members().iter().map(|it| it.id()).find(|id| *id != leader).unwrap();
        let (url, learner) = (["http://127.0.0.1:1"], MemberAddOptions::new().with_is_learner());
        let mut errors = vec![
            client.member_add(url.map(String::from), None).await.unwrap_err(),
            client.member_add(url.map(String::from), Some(learner)).await.unwrap_err(),
            client.member_remove(other).await.unwrap_err(),
            client.member_promote(other).await.unwrap_err(),
        ];
        if order.is_byzantine() {
            errors.push(client.member_update(other, url.map(String::from)).await.unwrap_err());
        }
        let fixed = format!("the members are fixed with --order {order}");
        assert!(errors.iter().all(|error| error.to_string().contains(&fixed)), "{errors:?}");
        if order.is_byzantine() {
            let refusal = client.move_leader(other).await.unwrap_err().to_string();
            assert!(refusal.contains("cannot hand over"), "{order}: {refusal}");
            continue;
        }
        eventually("a handover", async || {
            let leader = known_leader(&mut client).await;
            let target = members.members().iter().find(|it| it.id() != leader.id())?.id();
            let mut leader = cluster.client(leader.name()[1..].parse().unwrap()).await;
            hand_over(&mut leader, target).await.then_some(())
        })
        .await;
    }
}

/// The alarm is not the mark of a member, which a Byzantine order would drop.
#[tokio::test]
async fn an_operator_raises_and_disarms_corrupt() {
    let cluster = start(StoreOrder::Pbft, |_| {});
    let (mut client, mut options) = (cluster.client(0).await, AlarmOptions::new());
    options.with_member(client.member_list().await.unwrap().members()[1].id());
    for (action, is_refused) in [(AlarmAction::Activate, true), (AlarmAction::Deactivate, false)] {
        client.alarm(action, AlarmType::Corrupt, Some(options.clone())).await.unwrap();
        assert_eq!(client.put("key", "", None).await.is_err(), is_refused);
    }
}

#[test]
fn flags_that_an_order_cannot_obey_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(run(folder.path(), "keys --out keys").0, Some(0));
    let port = testkit::free_ports(4);
    let members =
        (0..4).map(|n| format!("127.0.0.1:{}/127.0.0.1:{}", port + 10 * n, port + 10 * n + 1));
    let node = format!("--node 0 --cluster 1 --members {}", Vec::from_iter(members).join(","));
    for (line, reason) in [
        ("up --order pbft --nodes 3", "needs at least 4 nodes, not 3: it takes 3f + 1"),
        ("up --lie twins", "--lie needs --order pbft or hotstuff, not raft"),
        ("up --order viewstamped --scheme bls", "--scheme needs --order pbft"),
        ("restore backup.db --order hotstuff --nodes 1", "needs at least 4 nodes"),
        ("serve NODE --order hotstuff", "needs --keys: `synod-etcd keys`"),
        ("serve NODE --keys keys", "--keys needs --order pbft or hotstuff, not raft"),
        ("serve NODE --order zab --lie clock", "--lie needs --order pbft"),
        ("serve NODE PBFT --leader-leases", "need the order raft"),
        ("serve NODE PBFT --force-new-cluster", "the members are fixed with --order pbft"),
        ("serve NODE PBFT --peer-auto-tls", "--keys has the certificates of all peers"),
        ("serve NODE PBFT --max-request-bytes 5000000", "can be at most 4194304"),
        ("serve NODE PBFT --rejoin 127.0.0.1:1", "--rejoin needs the order raft or zab"),
        ("serve --order viewstamped --join 127.0.0.1:1", "--join needs the order raft or zab"),
    ] {
        let line = line.replace("NODE", &node).replace("PBFT", "--order pbft --keys keys");
        let ports =
            if line.starts_with("up") { format!(" --base-port={port}") } else { String::new() };
        let (code, output) = run(folder.path(), &format!("{line}{ports}"));
        assert!(code == Some(2) && output.contains(reason), "{line}: {output}");
    }
    assert!(!folder.path().join("synod-data").exists());
}
