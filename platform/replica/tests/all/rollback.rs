//! A node that starts from an older copy of its disk stops, and no other node does.

use model::{Event, NodeId};
use replica::{Operation, ReplicatedCommand};
use served::{Exit, Input, Output};

use crate::cluster::{Cluster, Disk, MessageOf};
use crate::orders::{Tested, multi_paxos, raft, with_follower, zab};

/// Asks a node to add a number, which is also the id of the call.
fn call<O: Tested>(cluster: &mut Cluster<O>, node: NodeId, id: u64) {
    let call = Operation::Update(ReplicatedCommand::Machine(id));
    cluster.input(node, Input::Call { id, call });
}

fn has_replied<O: Tested>(cluster: &Cluster<O>, node: NodeId, call: u64) -> bool {
    cluster.outputs(node).iter().any(|it| matches!(it, Output::Reply { id, .. } if *id == call))
}

fn add_at<O: Tested>(cluster: &mut Cluster<O>, node: NodeId, number: u64) {
    call(cluster, node, number);
    assert!(cluster.run_until(|it| has_replied(it, node, number)), "{node} does not reply.");
}

/// Restarts the leader while a node is down, so that no leader knows what that node has stored.
fn elect_without<O: Tested>(cluster: &mut Cluster<O>, node: NodeId) {
    cluster.crash(node);
    let leader = cluster.leader();
    cluster.restart(leader);
    cluster.update(ReplicatedCommand::Machine(1));
}

fn start_from<O: Tested>(cluster: &mut Cluster<O>, node: NodeId, copy: Disk<O>) {
    *cluster.disk(node) = copy;
    cluster.restart(node);
}

/// Asserts that only this node stops, that it names another one, and that the others go on.
#[track_caller]
fn assert_stops<O: Tested>(cluster: &mut Cluster<O>, node: NodeId) {
    assert!(cluster.run_until(|it| it.exit(node).is_some()), "{node} goes on.");
    assert!(matches!(cluster.exit(node), Some(Exit::LostData { by }) if by != node));
    cluster.crash(node);
    cluster.update(ReplicatedCommand::Machine(1));
    assert!(cluster.nodes.keys().all(|other| *other == node || cluster.exit(*other).is_none()));
}

fn is_commit_notice<O: Tested>(message: &MessageOf<O>) -> bool {
    matches!(message, replica::Message::Order(message) if O::is_commit_notice(message))
}

/// Makes a module with one test of a story for each of these orders.
macro_rules! over {
    ($story:ident: $($order:ident),+) => {
        mod $story {
            $(
                #[test]
                fn $order() {
                    super::$story(super::$order());
                }
            )+
        }
    };
}

over!(a_follower_lacks_what_it_has_acknowledged: raft, zab);
fn a_follower_lacks_what_it_has_acknowledged<O: Tested>(cluster: Cluster<O>) {
    let (mut cluster, node) = with_follower(cluster);
    let copy = cluster.disk(node).clone();
    cluster.update(ReplicatedCommand::Machine(1));
    start_from(&mut cluster, node, copy);
    assert_stops(&mut cluster, node);
}

over!(a_founder_resumes_from_a_copy_of_its_memory: raft, zab, multi_paxos);
fn a_founder_resumes_from_a_copy_of_its_memory<O: Tested>(cluster: Cluster<O>) {
    let (mut cluster, node) = with_follower(cluster);
    let copy = cluster.node(node).host.clone();
    add_at(&mut cluster, node, 100);
    cluster.node(node).host = copy;
    assert_stops(&mut cluster, node);
}

over!(a_learner_lacks_what_it_has_acknowledged: raft, zab);
fn a_learner_lacks_what_it_has_acknowledged<O: Tested>(cluster: Cluster<O>) {
    let mut cluster = cluster.found(3);
    let setup = cluster.add(true);
    let node = setup.me;
    cluster.create(setup);
    assert!(cluster.run_until(|it| it.get(node).is_ready()));
    let copy = cluster.disk(node).clone();
    cluster.update(ReplicatedCommand::Machine(1));
    start_from(&mut cluster, node, copy);
    assert_stops(&mut cluster, node);
}

over!(a_long_log_of_a_deposed_leader_is_not_applied: raft, zab);
fn a_long_log_of_a_deposed_leader_is_not_applied<O: Tested>(cluster: Cluster<O>) {
    let (mut cluster, _) = with_follower(cluster);
    let node = cluster.leader();
    cluster.isolated = vec![node];
    (100..110).for_each(|number| call(&mut cluster, node, number));
    let copy = cluster.disk(node).clone();
    cluster.crash(node);
    cluster.update(ReplicatedCommand::Machine(1));
    cluster.isolated.clear();
    cluster.restart(node);
    assert!(cluster.run_until(|it| it.get(node).machine().inner().0 == 2));
    cluster.update(ReplicatedCommand::Machine(1));
    start_from(&mut cluster, node, copy);
    cluster.run_until(|it| it.exit(node).is_some());
    assert!(cluster.get(node).machine().inner().0 < 100, "It applies uncommitted commands.");
    assert_stops(&mut cluster, node);
}

over!(a_command_of_a_forgotten_start_answers_no_client: raft, zab, multi_paxos);
fn a_command_of_a_forgotten_start_answers_no_client<O: Tested>(cluster: Cluster<O>) {
    let (mut cluster, node) = with_follower(cluster);
    let copy = cluster.disk(node).clone();
    cluster.restart(node);
    add_at(&mut cluster, node, 100);
    elect_without(&mut cluster, node);
    start_from(&mut cluster, node, copy);
    call(&mut cluster, node, 200);
    cluster.run_until(|it| it.exit(node).is_some());
    assert!(!has_replied(&cluster, node, 200), "It acknowledges an update that was skipped.");
    assert_stops(&mut cluster, node);
}

over!(the_log_has_a_command_of_a_forgotten_start: raft, zab, multi_paxos);
fn the_log_has_a_command_of_a_forgotten_start<O: Tested>(cluster: Cluster<O>) {
    let (mut cluster, node) = with_follower(cluster);
    let copy = cluster.disk(node).clone();
    (0..3).for_each(|_| cluster.restart(node));
    add_at(&mut cluster, node, 100);
    elect_without(&mut cluster, node);
    start_from(&mut cluster, node, copy);
    assert_stops(&mut cluster, node);
}

over!(a_state_has_a_command_of_a_forgotten_start: raft, zab, multi_paxos);
fn a_state_has_a_command_of_a_forgotten_start<O: Tested>(mut cluster: Cluster<O>) {
    cluster.limits.kept_weight = 1;
    let (mut cluster, node) = with_follower(cluster);
    let copy = cluster.disk(node).clone();
    cluster.restart(node);
    add_at(&mut cluster, node, 100);
    elect_without(&mut cluster, node);
    (0..5).for_each(|_| _ = cluster.update(ReplicatedCommand::Machine(1)));
    start_from(&mut cluster, node, copy);
    assert_stops(&mut cluster, node);
    assert!(cluster.disk(node).iter().any(|record| matches!(record, replica::Record::State(_))));
}

over!(a_copy_that_nobody_can_tell_from_a_slow_node_catches_up: raft, zab, multi_paxos);
fn a_copy_that_nobody_can_tell_from_a_slow_node_catches_up<O: Tested>(cluster: Cluster<O>) {
    let (mut cluster, node) = with_follower(cluster);
    let copy = cluster.disk(node).clone();
    add_at(&mut cluster, node, 100);
    elect_without(&mut cluster, node);
    start_from(&mut cluster, node, copy);
    add_at(&mut cluster, node, 200);
    assert_eq!((cluster.get(node).machine().inner().0, cluster.exit(node)), (302, None));
}

over!(late_messages_stop_no_node_that_has_its_disk: raft, zab);
fn late_messages_stop_no_node_that_has_its_disk<O: Tested>(cluster: Cluster<O>) {
    let (mut cluster, node) = with_follower(cluster);
    let mut late = Vec::new();
    for number in 100..104 {
        let leader = cluster.leader();
        add_at(&mut cluster, node, number);
        if leader != node {
            late.push(cluster.intercept(node, is_commit_notice::<O>));
        }
        for restarted in [node, leader] {
            cluster.restart(restarted);
            for (from, message) in late.clone() {
                cluster.step(node, Event::Message(from, message));
            }
        }
    }
    add_at(&mut cluster, node, 200);
    assert!(NodeId::first(3).all(|node| cluster.exit(node).is_none()));
}
