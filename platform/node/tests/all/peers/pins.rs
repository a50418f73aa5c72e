//! Peers whose certificates are pinned to their numbers.

use std::sync::Arc;

use model::NodeId;
use node::tls::{Ciphers, Credentials, Pins};

use super::TestCluster;

/// Returns the credentials of the three members of a new cluster.
fn credentials() -> Vec<Arc<Credentials>> {
    let made: Vec<_> = NodeId::first(3).map(|node| Pins::generate(node).unwrap()).collect();
    let pins = Pins::new(made.iter().map(|(certificate, _)| certificate.clone())).unwrap();
    let pinned =
        |node: NodeId, key| Credentials::pinned(node, key, pins.clone(), Ciphers::default());
    assert!(pinned(NodeId(0), &made[1].1).is_err());
    NodeId::first(3).map(|node| Arc::new(pinned(node, &made[node.index()].1).unwrap())).collect()
}

/// Starts n0 and n1 with their own credentials, and waits until they are connected.
fn two_of_three(all: &[Arc<Credentials>]) -> TestCluster {
    let mut cluster = TestCluster::new(3);
    for index in [0, 1] {
        cluster.start(index);
        cluster.node(index).use_credentials(all[index].clone());
    }
    cluster.until("n0 and n1 are connected", |it| {
        [0, 1].map(|n| it.node(n).counters().connected) == [1, 1]
    });
    cluster
}

fn wait_for(cluster: &mut TestCluster, [start, end]: [&str; 2]) {
    cluster.until(&format!("{start} … {end}"), |cluster| {
        let mut texts = cluster.events.iter().map(ToString::to_string);
        texts.any(|text| text.starts_with(start) && text.contains(end))
    });
}

#[test]
fn a_member_cannot_take_the_number_of_another() {
    let all = credentials();
    let mut cluster = two_of_three(&all);
    // The node at the address of n2 calls itself n2, with the valid keys of n1.
    cluster.start(2);
    cluster.node(2).use_credentials(all[1].clone());
    cluster.node(2).set_removed(vec![NodeId(0)]);
    let reason = "it has the certificate of n1, not that of n2";
    wait_for(&mut cluster, ["no connection to n2", reason]);
    assert_eq!(cluster.node(0).removed_by(), None);
    cluster.stop(2);
    cluster.start(2);
    cluster.node(2).use_credentials(all[1].clone());
    wait_for(&mut cluster, ["rejected a connection", reason]);
    assert_eq!((cluster.node(0).counters().accepted, cluster.node(0).counters().connected), (1, 1));
}

#[test]
fn an_impostor_does_not_replace_the_connection_of_a_member() {
    let all = credentials();
    let mut cluster = two_of_three(&all);
    // n2 calls n0 under the number of n1, with its own valid keys, and from another cluster.
    for number in [super::CLUSTER, 7] {
        let (peers, registry) =
            (vec![(NodeId(0), cluster.addresses[0].into())], cluster.poll.registry());
        let (registry, tokens) =
            (registry.try_clone().unwrap(), 2 * super::TOKENS..3 * super::TOKENS);
        cluster.stop(2);
        let impostor =
            super::Peers::new(NodeId(1), number, ports::reserve_address(), peers, registry, tokens);
        cluster.nodes[2] = Some(impostor.unwrap());
        cluster.node(2).use_credentials(all[2].clone());
        cluster.events.clear();
        wait_for(&mut cluster, ["rejected a connection", "the certificate of n2, not that of n1"]);
    }
    cluster.send(1, 0, b"genuine");
    cluster.until("n0 has the frame", |cluster| !cluster.received[0].is_empty());
    assert_eq!(cluster.received[0], [(NodeId(1), b"genuine".to_vec())]);
    assert_eq!(cluster.node(0).last_foreigner(), None);
}

#[test]
fn a_node_with_other_keys_or_none_is_refused() {
    let mut cluster = two_of_three(&credentials());
    cluster.start(2);
    wait_for(&mut cluster, ["rejected a connection", "it does not speak TLS"]);
    cluster.stop(2);
    cluster.start(2);
    cluster.node(2).use_credentials(credentials()[2].clone());
    wait_for(&mut cluster, ["no connection to n2", "its certificate is that of no member"]);
    assert_eq!(cluster.node(0).counters().accepted, 1);
}
