//! Sessions that their nodes keep alive: what they write, and when they end.

use std::time::Duration;

use model::NodeId;
use replica::{Machine, Operation, ReplicatedCommand};
use zookeeper::Database;
use zookeeper::acl::Identity;
use zookeeper::database::{Applied, Command, GRACE, Handshake};
use zookeeper::request::{Read, Request};
use zookeeper::server::{Call, Greeting, Mutant, Reply};

use crate::stepped::Cluster;

const CLIENT: u64 = 1;
const TIMEOUT: Duration = Duration::from_secs(4);
const SECOND: Duration = Duration::from_secs(1);

/// Returns a cluster, and the follower at which a client has pinged for longer than its timeout.
fn with_client(is_upgraded: bool) -> (Cluster, NodeId) {
    let mut cluster = Cluster::new(3);
    let node = NodeId((cluster.leader().0 + 1) % 3);
    let handshake = Handshake { session: 0, password: [0; 16], timeout: 4_000, seen: 0 };
    let greeting = Greeting { handshake, identity: Identity::default(), can_be_read_only: false };
    cluster.call(node, Call::Connect(CLIENT, greeting.into()));
    if is_upgraded {
        cluster.call(node, Operation::Update(ReplicatedCommand::Machine(Command::Upgrade)).into());
    }
    ask_for_a_while(&mut cluster, node);
    (cluster, node)
}

fn ask_for_a_while(cluster: &mut Cluster, node: NodeId) {
    for request in [Request::Ping, Request::Read(Read::Exists("/".into(), false)), Request::Sync] {
        cluster.run_for(2 * SECOND);
        let reply = cluster.call(node, Call::Request(CLIENT, 0, request));
        assert!(matches!(reply, Reply::Response(_, Ok(_))), "{reply}");
    }
}

fn has_session(cluster: &Cluster) -> bool {
    cluster.servers[cluster.leader().index()].database().totals().sessions == 1
}

/// Checks that the session lasts for its timeout, and at most this much longer.
fn assert_expires(cluster: &mut Cluster, delay: Duration) {
    cluster.run_for(TIMEOUT);
    assert!(has_session(cluster));
    cluster.run_for(delay);
    assert!(!has_session(cluster));
}

#[test]
fn pings_and_reads_save_no_record_once_all_members_are_upgraded() {
    for is_upgraded in [false, true] {
        let (mut cluster, node) = with_client(is_upgraded);
        let before = cluster.saved;
        ask_for_a_while(&mut cluster, node);
        assert_eq!(cluster.saved == before, is_upgraded);
    }
}

#[test]
fn the_timeout_counts_from_the_last_request_whenever_the_connection_ends() {
    let (mut silent, node) = with_client(true);
    let mut closed = silent.clone();
    assert_expires(&mut silent, SECOND);
    closed.run_for(TIMEOUT - SECOND);
    closed.call(node, Call::Disconnect(CLIENT));
    closed.run_for(SECOND);
    assert!(has_session(&closed));
    closed.run_for(SECOND);
    assert!(!has_session(&closed));
}

#[test]
fn the_leader_ends_the_sessions_of_a_node_that_is_cut_off() {
    let (mut cluster, node) = with_client(true);
    cluster.isolated = Some(node);
    let mut mutated = cluster.clone();
    assert_expires(&mut cluster, 3 * SECOND);
    let mutate = |it: zookeeper::Server<_>| it.with_mutant(Some(Mutant::NoRevocation));
    mutated.servers = mutated.servers.into_iter().map(mutate).collect();
    mutated.run_for(2 * TIMEOUT);
    assert!(has_session(&mutated));
}

#[test]
fn the_loss_of_the_leader_does_not_restart_the_timeouts_of_other_nodes() {
    let (mut cluster, _) = with_client(true);
    cluster.run_for(TIMEOUT - SECOND);
    cluster.isolated = Some(cluster.leader());
    cluster.run_for(SECOND);
    assert!(has_session(&cluster));
    cluster.run_for(3 * SECOND / 2);
    assert!(!has_session(&cluster));
}

#[test]
fn a_deadline_follows_the_commit_of_its_own_revocation() {
    let mut database = Database::default();
    let handshake = Handshake { session: 0, password: [0; 16], timeout: 100, seen: 0 };
    let Applied::Connected(owner) = database.apply(Command::Connect(handshake), 0) else {
        panic!()
    };
    let node = NodeId(2);
    database.apply(Command::Hold(owner, node), 0);
    assert_eq!(database.due(), None);
    database.apply(Command::Revoke(node), 10);
    let (_, first) = database.due().unwrap();
    for command in [first.clone(), Command::Hold(owner, node), Command::Revoke(node), first] {
        database.apply(command, 20);
    }
    let (_, second) = database.due().unwrap();
    database.apply(second, 5_000);
    assert_eq!(database.due(), Some((5_000 + 100 + GRACE + 1, Command::Sweep)));
}
