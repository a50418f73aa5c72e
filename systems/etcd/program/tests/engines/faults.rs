//! Nodes that are killed, that lag, or that are restored from a backup.

use etcd_client::{Client, EventType};
use server::StoreOrder;

use super::{
    assert_content, content, keys_flag, known_leader, restart, rewrite_a_key, run, start, use_store,
};
use crate::cluster::{Cluster, eventually};

/// The number of values of 1 MiB that a node misses: more than the others keep in their logs.
const MISSED_WRITES: usize = 20;

macro_rules! for_each_order {
    ($($module:ident: $order:ident),*) => {$(
        mod $module {
            use super::*;

            #[tokio::test]
            async fn serves_clients_and_its_backup_is_restored() {
                serves_and_restores(StoreOrder::$order).await;
            }

            #[tokio::test]
            async fn writes_survive_killed_leaders_and_a_restart_of_all_nodes() {
                survives_kills(StoreOrder::$order).await;
            }

            #[tokio::test]
            async fn a_watcher_gets_both_changes_of_a_key_in_one_transaction() {
                keeps_rewrites(StoreOrder::$order).await;
            }

            #[tokio::test]
            async fn a_node_that_lags_gets_the_state() {
                catches_up(StoreOrder::$order).await;
            }
        }
    )*};
}

for_each_order!(viewstamped: Viewstamped, pbft: Pbft, hotstuff: HotStuff);

async fn serves_and_restores(order: StoreOrder) {
    let mut cluster = start(order, |_| {});
    let mut clients = cluster.clients().await;
    use_store(&mut clients).await;
    let before = content(&mut clients[1]).await;
    let backup = backup_of(&mut clients[1]).await;
    cluster.stop();
    let mut restored = start(order, |data| {
        let folder = data.parent().unwrap();
        std::fs::write(folder.join("backup.db"), backup).unwrap();
        let line = format!("restore backup.db --order {order} --data data --bump-revision 0");
        let (code, output) = run(folder, &line);
        assert_eq!(code, Some(0), "{output}");
    });
    let mut clients = restored.clients().await;
    assert_content(&mut clients, &before).await;
    let revision = clients[2].put("later", "", None).await.unwrap().header().unwrap().revision();
    restored.kill_all();
    restored.start().unwrap_or_else(|exit| panic!("{exit}"));
    assert_content(&mut restored.clients().await, &format!("{revision}: key lasting later")).await;
}

async fn keeps_rewrites(order: StoreOrder) {
    let cluster = start(order, |_| {});
    let mut client = cluster.client(0).await;
    assert_eq!(rewrite_a_key(&mut client).await, [EventType::Put, EventType::Delete]);
    for member in client.member_list().await.unwrap().members() {
        assert_eq!(member.client_urls().len(), 1, "{member:?}");
    }
}

async fn backup_of(client: &mut Client) -> Vec<u8> {
    let (mut pieces, mut backup) = (client.snapshot().await.unwrap(), Vec::new());
    while let Some(piece) = pieces.message().await.unwrap() {
        backup.extend_from_slice(piece.blob());
    }
    backup
}

/// An operator restores another backup at n3 than at the others.
#[tokio::test]
async fn a_node_whose_state_differs_refuses_requests_and_the_others_go_on() {
    let mut backups = Vec::new();
    for value in ["right", "wrong"] {
        let source = Cluster::new(1);
        let mut client = source.client(0).await;
        client.put("a", value, None).await.unwrap();
        backups.push(backup_of(&mut client).await);
    }
    let mut cluster = start(StoreOrder::Pbft, |data| {
        let folder = data.parent().unwrap();
        let restore = |backup: &[u8], flags: &str| {
            std::fs::write(folder.join("backup.db"), backup).unwrap();
            // Only states with the same revision can be compared.
            let line = format!("restore backup.db --order pbft --bump-revision 9 {flags}");
            let (code, output) = run(folder, &line);
            assert_eq!(code, Some(0), "{output}");
        };
        restore(&backups[0], "--data data");
        let file = std::fs::read(data.join("cluster.json")).unwrap();
        let file: serde_json::Value = serde_json::from_slice(&file).unwrap();
        std::fs::remove_dir_all(data.join("n3")).unwrap();
        let number = file["cluster"].as_str().unwrap();
        restore(&backups[1], &format!("--node 3 --cluster {number} --data data/n3"));
    });
    cluster.kill(3);
    let flags = [keys_flag(&cluster), vec!["--corrupt-check-time=1s".into()]].concat();
    cluster.restart_with(3, &flags).unwrap_or_else(|exit| panic!("{exit}"));
    let mut wrong = cluster.client(3).await;
    eventually("the node to refuse its wrong state", async || {
        wrong.get("a", None).await.err().filter(|error| error.to_string().contains("corrupt"))
    })
    .await;
    cluster.client(1).await.put("b", "", None).await.unwrap();
}

async fn survives_kills(order: StoreOrder) {
    let (mut cluster, mut keys) = (start(order, |_| {}), Vec::new());
    assert_content(&mut cluster.clients().await, "1: ").await;
    for round in 0..2 {
        let leader = known_leader(&mut cluster.client(0).await).await;
        let leader: u16 = leader.name()[1..].parse().unwrap();
        let mut client = cluster.client((leader + 2) % order.usual_nodes()).await;
        keys.extend([format!("{round}a"), format!("{round}b")]);
        client.put(keys[2 * round].clone(), "", None).await.unwrap();
        cluster.kill(leader);
        client.put(keys[2 * round + 1].clone(), "", None).await.unwrap();
        restart(&mut cluster, leader);
        let expected = format!("{}: {}", keys.len() + 1, keys.join(" "));
        assert_content(&mut cluster.clients().await, &expected).await;
    }
    cluster.kill_all();
    cluster.start().unwrap_or_else(|exit| panic!("{exit}"));
    assert_content(&mut cluster.clients().await, "5: 0a 0b 1a 1b").await;
    cluster.stop();
    let mut arguments = cluster.serve_arguments(0);
    arguments.retain(|argument| !argument.starts_with("--order"));
    let exit = crate::cluster::run_until_exit(&arguments);
    assert!(exit.stderr.contains(&format!("whose order is that of {order}")), "{exit}");
}

async fn catches_up(order: StoreOrder) {
    let (mut cluster, last) = (start(order, |_| {}), order.usual_nodes() - 1);
    let mut client = cluster.client(0).await;
    cluster.client(last).await.put("first", "", None).await.unwrap();
    assert_content(&mut cluster.clients().await, "2: first").await;
    cluster.kill(last);
    for round in 0..MISSED_WRITES {
        client.put("large", vec![round as u8; 1 << 20], None).await.unwrap();
        // So the state stays small, and only the log has the earlier values.
        client.delete("large", None).await.unwrap();
        client.compact(2 * round as i64 + 4, None).await.unwrap();
    }
    let expected = content(&mut client).await;
    restart(&mut cluster, last);
    assert_eq!(content(&mut cluster.client(last).await).await, expected);
    assert!(received_mib(&cluster, last) < MISSED_WRITES, "It has received the whole log.");
    // No quorum is left without the node that has lagged.
    cluster.kill(1);
    cluster.client(last).await.put("last", "", None).await.unwrap();
    assert!(content(&mut client).await.ends_with(": first last"));
}

/// Returns what a node has received from its peers since it started.
fn received_mib(cluster: &Cluster, node: u16) -> usize {
    let text = cluster.http_get(node, "/metrics");
    let lines = text.lines().filter(|line| line.starts_with("etcd_network_peer_received_bytes"));
    let bytes = lines.map(|line| line.rsplit(' ').next().unwrap().parse::<usize>().unwrap());
    bytes.reduce(|sum, bytes| sum + bytes).expect("It has peers.") >> 20
}
