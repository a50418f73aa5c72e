//! Nodes with `syncLimit` and `initLimit`: whom they wait for, and what expires meanwhile.

use std::time::Duration;

use model::{NodeId, NodeSet};
use replica::joiner::MemberCall;
use replica::{Operation, ReplicatedCommand};
use served::{Input, Output};
use zookeeper::acl::Identity;
use zookeeper::database::{Command, Handshake};
use zookeeper::server::{Call, Greeting, Reply};

use crate::stepped::Cluster;

const LIMIT: Duration = Duration::from_secs(10);
const SECOND: Duration = Duration::from_secs(1);

/// The ways in which a node falls silent while its connections stay open.
const SILENCES: [fn(&mut Cluster, Option<NodeId>); 2] =
    [|cluster, node| cluster.paused = node, |cluster, node| cluster.isolated = node];

/// Returns three nodes without outputs so far, and their leader.
fn patient_cluster() -> (Cluster, NodeId) {
    let mut cluster = Cluster::with_limit(3, LIMIT);
    cluster.outputs.clear();
    let leader = cluster.leader();
    (cluster, leader)
}

fn others(node: NodeId) -> NodeSet {
    NodeId::first(3).filter(|other| *other != node).collect()
}

fn has_lost_leader(cluster: &Cluster) -> bool {
    cluster.outputs.iter().any(|(_, output)| matches!(output, Output::Leader { .. }))
}

fn has_elected(cluster: &Cluster) -> bool {
    cluster.outputs.iter().any(|(_, it)| matches!(it, Output::Leader { leader: Some(_), .. }))
}

#[test]
fn a_silent_leader_is_replaced_only_after_the_limit() {
    for silence in SILENCES {
        let (mut cluster, leader) = patient_cluster();
        silence(&mut cluster, Some(leader));
        cluster.run_for(LIMIT - SECOND);
        let mut returned = cluster.clone();
        silence(&mut returned, None);
        returned.run_for(LIMIT);
        assert!(!has_lost_leader(&returned));
        cluster.run_for(2 * SECOND);
        assert_ne!(cluster.leader(), leader);
    }
}

#[test]
fn a_leader_without_a_quorum_steps_down_after_the_limit_or_with_its_connections() {
    let (mut silent, leader) = patient_cluster();
    silent.isolated = Some(leader);
    let mut closed = silent.clone();
    silent.run_for(LIMIT + SECOND);
    closed.connect(NodeSet::from_iter([leader]));
    closed.run_for(SECOND / 2);
    for cluster in [silent, closed] {
        assert_eq!(cluster.servers[leader.index()].member().replica().leader().1, None);
    }
}

#[test]
fn a_leader_whose_connections_close_is_replaced_at_once() {
    let (mut cluster, leader) = patient_cluster();
    cluster.paused = Some(leader);
    cluster.run_for(SECOND);
    cluster.connect(others(leader));
    cluster.run_for(SECOND / 20);
    assert_ne!(cluster.leader(), leader);
}

#[test]
fn followers_do_not_wait_for_a_leader_that_has_stepped_down() {
    let (mut cluster, leader) = patient_cluster();
    cluster.isolated = Some(leader);
    cluster.connect(NodeSet::from_iter([leader]));
    cluster.run_for(SECOND);
    cluster.isolated = None;
    cluster.run_for(SECOND);
    assert!(has_elected(&cluster));
}

#[test]
fn followers_do_not_wait_for_a_leader_that_has_removed_itself() {
    let (mut cluster, leader) = patient_cluster();
    let call = Call::Members(Box::new(MemberCall::Remove(leader).operation()));
    cluster.input(leader, Input::Call { id: 1, call });
    cluster.run_for(2 * SECOND);
    assert!(others(leader).contains(cluster.leader()));
}

#[test]
fn an_election_ends_on_a_link_that_is_slower_than_the_election_timeout() {
    let (mut cluster, leader) = patient_cluster();
    cluster.latency = Duration::from_millis(400);
    cluster.paused = Some(leader);
    cluster.connect(others(leader));
    cluster.run_for(2 * LIMIT);
    assert!(has_elected(&cluster));
    cluster.outputs.clear();
    cluster.run_for(2 * LIMIT);
    assert!(!has_lost_leader(&cluster));
}

/// Opens sessions of 4 s at a node, whose connections have the numbers 1 and 2.
fn open_sessions(cluster: &mut Cluster, node: NodeId) {
    for connection in [1, 2] {
        let handshake = Handshake { session: 0, password: [0; 16], timeout: 4_000, seen: 0 };
        let identity = Identity::default();
        let greeting = Greeting { handshake, identity, can_be_read_only: false };
        let reply = cluster.call(node, Call::Connect(connection, greeting.into()));
        assert!(matches!(reply, Reply::Connected(_)), "{reply}");
    }
    cluster.run_for(SECOND / 2);
}

#[test]
fn sessions_do_not_age_while_the_leader_is_silent() {
    for silence in SILENCES {
        for (has_holds, is_replaced) in [(false, false), (true, false), (true, true)] {
            let (mut cluster, leader) = patient_cluster();
            let node = NodeId((leader.0 + 1) % 3);
            if has_holds {
                let upgrade = Operation::Update(ReplicatedCommand::Machine(Command::Upgrade));
                cluster.call(node, upgrade.into());
            }
            open_sessions(&mut cluster, node);
            silence(&mut cluster, Some(leader));
            // One client gives its node up. The other one keeps its connection.
            cluster.run_for(2 * SECOND);
            cluster.call(node, Call::Disconnect(1));
            cluster.run_for(LIMIT - 3 * SECOND);
            if !is_replaced {
                silence(&mut cluster, None);
            }
            let sessions = |it: &Cluster| it.servers[node.index()].database().totals().sessions;
            cluster.run_for(3 * SECOND);
            assert_eq!(sessions(&cluster), 2, "holds: {has_holds}, replaced: {is_replaced}");
            cluster.run_for(4 * SECOND);
            assert_eq!(sessions(&cluster), 0);
            let expired = cluster.servers[cluster.leader().index()].expired_sessions();
            assert_eq!(expired, 2);
        }
    }
}
