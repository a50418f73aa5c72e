//! A client's `reconfig`: a success is complete, and an error has changed nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use model::NodeId;
use served::{Connection, Exit, Input, Output};
use zookeeper::acl::{Id, Identity};
use zookeeper::database::Handshake;
use zookeeper::reconfiguration::{Plan, Reconfiguration};
use zookeeper::request::Request;
use zookeeper::response::{Error, Outcome, Response};
use zookeeper::server::{Call, Greeting, Mutant, Reply};

use crate::stepped::Cluster;

const CLIENT: u64 = 1;

fn outcome(cluster: &mut Cluster, node: NodeId, call: Call) -> Outcome {
    match cluster.call(node, call) {
        Reply::Response(_, outcome) => outcome,
        other => panic!("{other}"),
    }
}

fn request(cluster: &mut Cluster, node: NodeId, joining: &str, leaving: &str) -> Outcome {
    let handshake = Handshake { session: 0, password: [0; 16], timeout: 40_000, seen: 0 };
    let identity = Identity { address: None, logins: vec![Id::Super] };
    let greeting = Greeting { handshake, identity, can_be_read_only: false };
    cluster.call(node, Call::Connect(CLIENT, greeting.into()));
    let wanted = Reconfiguration {
        joining: joining.into(),
        leaving: leaving.into(),
        members: String::new(),
        version: -1,
    };
    outcome(cluster, node, Call::Request(CLIENT, 0, Request::Reconfigure(wanted.into())))
}

/// Returns the plan of a client that removes the node to which it is connected.
fn removal(cluster: &mut Cluster, node: NodeId) -> Plan {
    match request(cluster, node, "", &(node.0 + 1).to_string()) {
        Ok(Response::Plan(plan)) => plan,
        other => panic!("{other:?}"),
    }
}

fn begin(cluster: &mut Cluster, plan: &Plan) -> Result<(), Error> {
    let connected = NodeId::first(cluster.servers.len()).filter(|it| Some(*it) != cluster.isolated);
    let call = Call::BeginPlan(plan.clone().into(), connected.collect());
    outcome(cluster, cluster.leader(), call).map(drop)
}

fn complete(cluster: &mut Cluster, node: NodeId, plan: &Plan) {
    cluster.run_until(|it| outcome(it, node, Call::PlanResult(plan.clone().into())).ok());
}

fn followers(cluster: &Cluster) -> Vec<NodeId> {
    NodeId::first(cluster.servers.len()).filter(|it| *it != cluster.leader()).collect()
}

fn member_count(cluster: &Cluster) -> usize {
    let leader = &cluster.servers[usize::from(cluster.leader().0)];
    leader.member().directory().unwrap().members().count()
}

#[test]
fn no_quorum_needs_a_server_once_the_configuration_omits_it() {
    for [leaving, staying] in [[0, 1], [1, 0]].map(|it| it.map(NodeId)) {
        let mut cluster = Cluster::new(2);
        let plan = removal(&mut cluster, leaving);
        begin(&mut cluster, &plan).unwrap();
        complete(&mut cluster, staying, &plan);
        let voters = cluster.servers[usize::from(staying.0)].member().settled_voters();
        assert_eq!(voters, Some([staying].into_iter().collect()));
    }
}

#[test]
fn only_one_plan_for_a_configuration_begins() {
    let mut cluster = Cluster::new(3);
    let others = followers(&cluster);
    let [first, second] = [0, 1].map(|it| removal(&mut cluster, others[it]));
    begin(&mut cluster, &first).unwrap();
    let last = cluster.run_until(|it| match begin(it, &second) {
        Err(Error::ReconfigInProgress) => None,
        result => Some(result),
    });
    assert_eq!(last, Err(Error::BadVersion));
    assert_eq!(member_count(&cluster), 2);
}

#[test]
fn a_deposed_leader_does_not_retry_its_plan() {
    let mut cluster = Cluster::new(3);
    let leaving = followers(&cluster)[0];
    let plan = removal(&mut cluster, leaving);
    begin(&mut cluster, &plan).unwrap();
    cluster.isolated = Some(cluster.leader());
    cluster.settle();
    cluster.isolated = None;
    cluster.settle();
    assert_eq!(member_count(&cluster), 3);
}

#[test]
fn a_plan_takes_effect_whole_or_not_at_all_whenever_its_leader_is_lost() {
    assert_eq!(sizes_after_losses(None), BTreeSet::from([1, 3]));
    assert!(sizes_after_losses(Some(Mutant::NoIntent)).contains(&2));
}

/// Removes two of three servers, and cuts the leader off after each step. Returns the numbers of
/// members that result.
fn sizes_after_losses(mutant: Option<Mutant>) -> BTreeSet<usize> {
    let mut cluster = Cluster::new(3);
    cluster.servers = cluster.servers.into_iter().map(|it| it.with_mutant(mutant)).collect();
    let leader = cluster.leader();
    let [staying, leaving] = followers(&cluster)[..] else { panic!() };
    // After only one of the removals, every quorum would need the lost leader.
    let ids = format!("{},{}", leader.0 + 1, leaving.0 + 1);
    let Ok(Response::Plan(plan)) = request(&mut cluster, staying, "", &ids) else { panic!() };
    begin(&mut cluster, &plan).unwrap();
    let mut sizes = BTreeSet::new();
    while outcome(&mut cluster, staying, Call::PlanResult(plan.clone().into())).is_err() {
        let mut cut = cluster.clone();
        cut.isolated = Some(leader);
        cut.settle();
        let size = cut.servers[staying.index()].member().directory().unwrap().members().count();
        let voters = cut.servers[staying.index()].member().settled_voters();
        assert!(mutant.is_some() || voters.map(|it| it.len()) == Some(size));
        let result = outcome(&mut cut, staying, Call::PlanResult(plan.clone().into()));
        assert!(mutant.is_some() || result.is_ok() == (size == 1));
        sizes.insert(size);
        cluster.step();
    }
    sizes
}

#[test]
fn a_refused_request_changes_nothing() {
    let mut cluster = Cluster::new(3);
    let others = followers(&cluster);
    let moved = request(&mut cluster, others[0], "server.1=n0:2888:3888;2182", "");
    assert_eq!(moved, Err(Error::BadArguments));
    let plan = removal(&mut cluster, others[0]);
    cluster.isolated = Some(others[1]);
    assert_eq!(begin(&mut cluster, &plan), Err(Error::NewConfigNoQuorum));
    cluster.settle();
    assert_eq!(member_count(&cluster), 3);
}

#[test]
fn a_removed_server_waits_a_limited_time_for_the_response_to_its_client() {
    let mut cluster = Cluster::new(3);
    let leaving = followers(&cluster)[0];
    let leader = cluster.leader();
    let plan = removal(&mut cluster, leaving);
    begin(&mut cluster, &plan).unwrap();
    complete(&mut cluster, leader, &plan);
    cluster.isolated = Some(leaving);
    cluster.input(leaving, Input::Connection(Connection::RemovedBy(leader)));
    cluster.run_for(Duration::from_millis(800));
    let exit = (leaving, Output::Exit(Exit::Removed));
    assert!(!cluster.outputs.contains(&exit));

    let mut answered = cluster.clone();
    answered.call(leaving, Call::Disconnect(CLIENT));
    assert!(answered.outputs.contains(&exit));
    cluster.settle();
    assert!(cluster.outputs.contains(&exit));
}

/// Returns the plan that adds the server which `start_next` starts.
fn addition(cluster: &mut Cluster, node: NodeId) -> Plan {
    let next = cluster.servers.len();
    match request(cluster, node, &format!("server.9=n{next}:2888:3888;2181"), "") {
        Ok(Response::Plan(plan)) => plan,
        other => panic!("{other:?}"),
    }
}

fn voter_count(cluster: &Cluster) -> Option<usize> {
    cluster.servers[cluster.leader().index()].member().settled_voters().map(|it| it.len())
}

#[test]
fn a_server_is_listed_before_it_starts_and_votes_only_afterwards() {
    let (mut cluster, first) = (Cluster::new(1), NodeId(0));
    let plan = addition(&mut cluster, first);
    begin(&mut cluster, &plan).unwrap();
    complete(&mut cluster, first, &plan);
    let result = outcome(&mut cluster, first, Call::PlanResult(plan.into()));
    let Ok(Response::Data(Some(data), _)) = result else { panic!("{result:?}") };
    let text = String::from_utf8_lossy(&data);
    assert!(text.contains("\nserver.9=n1:2888:2889:participant;n1:2181\n"), "{text}");
    cluster.settle();
    assert_eq!(voter_count(&cluster), Some(1));
    let plan = removal(&mut cluster, first);
    assert_eq!(begin(&mut cluster, &plan), Err(Error::NewConfigNoQuorum));
    cluster.start_next();
    cluster.settle();
    assert_eq!(voter_count(&cluster), Some(2));
}

#[test]
fn a_new_server_must_be_the_only_change_and_have_an_address_of_its_own() {
    let mut cluster = Cluster::new(3);
    for (joining, leaving, error) in [
        ("server.9=a:1:2;3", "2", Error::NewConfigNoQuorum),
        ("server.8=a:1:2;3,server.9=b:1:2;3", "", Error::NewConfigNoQuorum),
        ("server.9=n1:2888:3888;2181", "", Error::NewConfigNoQuorum),
        ("server.9=0.0.0.0:1:2;3", "", Error::BadArguments),
        ("server.9=a b:1:2;3", "", Error::BadArguments),
        ("server.9=a:0:2;3", "", Error::BadArguments),
    ] {
        assert_eq!(request(&mut cluster, NodeId(0), joining, leaving), Err(error), "{joining}");
    }
}

#[test]
fn an_addition_is_listed_or_undone_whenever_its_leader_is_lost() {
    let mut cluster = Cluster::new(3);
    let (leader, follower) = (cluster.leader(), followers(&cluster)[0]);
    let plan = addition(&mut cluster, follower);
    let result = |it: &mut Cluster| outcome(it, follower, Call::PlanResult(plan.clone().into()));
    begin(&mut cluster, &plan).unwrap();
    let mut sizes = BTreeSet::new();
    while result(&mut cluster).is_err() {
        let mut cut = cluster.clone();
        cut.isolated = Some(leader);
        cut.settle();
        assert_eq!(result(&mut cut).is_ok(), member_count(&cut) == 4);
        sizes.insert(member_count(&cut));
        cluster.step();
    }
    assert_eq!(sizes, BTreeSet::from([3, 4]));
}
