//! The answers about the instances of other agents.

use mesh::dns::{Transport, Zone};
use mesh::gossip::{Accusation, Entry, Message, State};
use mesh::{Change, Input, Instance, Output, StoreResponse, Timer};
use protocols_detector::swim;

use crate::support::{Driven, address, instance, member};

const NOERROR: u8 = 0;
const SERVFAIL: u8 = 2;
const NXDOMAIN: u8 = 3;

/// Returns a change of the agent `other`. An empty ID stands for its guard.
fn change(id: &str, revision: u64) -> Change {
    let instance = (!id.is_empty()).then(|| instance(id, "", 80));
    Change { agent: "other".into(), id: id.into(), instance, revision, has_left: false, created: 9 }
}

fn with_remote_instance() -> Driven {
    let mut driven = Driven::started(&[]);
    driven.input(Input::Store(StoreResponse::Changes(9, vec![change("", 9), change("x", 9)])));
    driven
}

fn hear(driven: &mut Driven, name: &str, incarnation: u32, state: State) {
    driven.input(Input::List(vec![Entry { member: member(name, 2), incarnation, state }]));
}

fn pass_periods(driven: &mut Driven, count: usize) {
    for _ in 0..count {
        driven.fire(Timer::Swim(swim::Timer::Period));
    }
}

/// Returns the code and the number of records for the addresses of `web`.
fn resolve(driven: &Driven) -> (u8, u8) {
    let query = b"\0\0\0\0\0\x01\0\0\0\0\0\0\x03web\x07service\x06consul\0\0\x01\0\x01";
    ask(driven, query)
}

fn ask(driven: &Driven, query: &[u8]) -> (u8, u8) {
    let zone = Zone::new("consul", "dc1").unwrap();
    let response = zone.respond(&driven.agent, query, Transport::Udp, 0).unwrap();
    (response[3] & 15, response[7])
}

#[test]
fn an_agent_that_gossip_has_never_mentioned_is_not_taken_for_failed() {
    for (state, expected) in
        [(State::Alive, (NOERROR, 1)), (State::Failed, (NOERROR, 0)), (State::Left, (NXDOMAIN, 0))]
    {
        let mut driven = with_remote_instance();
        assert_eq!(resolve(&driven), (SERVFAIL, 0));
        pass_periods(&mut driven, 100);
        hear(&mut driven, "third", 1, State::Alive);
        assert_eq!(resolve(&driven), (SERVFAIL, 0));
        hear(&mut driven, "other", 1, state);
        assert_eq!(resolve(&driven), expected);
    }
}

#[test]
fn a_lone_agent_waits_for_its_group_before_it_answers_with_its_own_instances() {
    let mut driven = with_remote_instance();
    driven.register(instance("own", "", 80));
    assert_eq!(resolve(&driven), (SERVFAIL, 0));
    pass_periods(&mut driven, 30);
    assert_eq!(resolve(&driven), (NOERROR, 1));
}

#[test]
fn instances_leave_with_their_agent_beyond_its_tombstone_and_return_with_it() {
    let mut driven = with_remote_instance();
    hear(&mut driven, "other", 1, State::Alive);
    hear(&mut driven, "other", 1, State::Left);
    assert_eq!(resolve(&driven), (NXDOMAIN, 0));
    pass_periods(&mut driven, 130);
    assert_eq!(driven.agent.gossip().find("other"), None);
    assert_eq!(resolve(&driven), (NXDOMAIN, 0));
    hear(&mut driven, "other", 2, State::Alive);
    assert_eq!(resolve(&driven), (NOERROR, 1));
}

#[test]
fn instances_that_the_store_has_lost_stay_until_their_agent_has_had_time_to_write_them() {
    for is_written in [true, false] {
        let mut driven = with_remote_instance();
        hear(&mut driven, "other", 1, State::Alive);
        for snapshot in [vec![], vec![change("", 1)]] {
            driven.input(Input::Store(StoreResponse::Snapshot(1, snapshot)));
            assert_eq!(resolve(&driven), (NOERROR, 1));
        }
        if is_written {
            driven.input(Input::Store(StoreResponse::Changes(2, vec![change("x", 2)])));
        }
        pass_periods(&mut driven, 30);
        assert_eq!(driven.agent.locate("web").count(), usize::from(is_written));
    }
}

#[test]
fn a_failed_agent_is_no_node_once_an_operator_has_removed_it() {
    let mut driven = with_remote_instance();
    hear(&mut driven, "other", 1, State::Alive);
    let verdict = Accusation { name: "other".into(), incarnation: 1, from: "third".into() };
    driven.input(Input::Packet(address(3), vec![Message::Dead(verdict)]));
    assert_eq!(driven.agent.gossip().find("other").unwrap().1, State::Failed);
    assert!(driven.agent.is_agent("other"));
    let removals = vec![change("", 0), Change { instance: None, ..change("x", 10) }];
    let outputs = driven.input(Input::Store(StoreResponse::Changes(10, removals)));
    assert!(!driven.agent.is_agent("other"));
    assert!(outputs.contains(&Output::Changed(None)));
}

/// Returns the `CreateIndex` and the `ModifyIndex` of an agent's node.
fn indexes(driven: &Driven, agent: &str) -> (u64, u64) {
    let revisions = driven.agent.node_revisions(agent);
    (revisions.created, revisions.modified)
}

#[test]
fn the_indexes_of_a_node_only_grow_through_its_removal_and_return() {
    let mut driven = with_remote_instance();
    let mut apply = |revision, changes| {
        let outputs = driven.input(Input::Store(StoreResponse::Changes(revision, changes)));
        (indexes(&driven, "other"), outputs.contains(&Output::Changed(None)))
    };
    let mut labelled = Instance::node(true);
    labelled.meta.insert("rack".into(), "r1".into());
    labelled.revisions = labelled.revisions.or(12);
    let id = labelled.id.clone();
    let labels = Change { instance: Some(labelled), ..change(&id, 12) };
    assert_eq!(apply(11, vec![change("", 11)]), ((9, 9), false));
    assert_eq!(apply(12, vec![change("", 12), labels.clone()]), ((9, 12), true));
    // Gossip may announce the return before the store does.
    let removals = vec![change("", 0), Change { instance: None, ..change(&id, 15) }];
    assert_eq!(apply(15, removals), ((15, 15), true));
    let guard = Change { created: 20, ..change("", 20) };
    assert_eq!(apply(20, vec![guard.clone()]), ((20, 20), true));
    // An agent that has never stopped writes its instances with their old revisions.
    assert_eq!(apply(21, vec![labels]), ((20, 20), true));
    for (snapshot, expected) in [(vec![guard], 20), (vec![], 30)] {
        driven.input(Input::Store(StoreResponse::Snapshot(30, snapshot)));
        assert_eq!(indexes(&driven, "other"), (expected, expected));
    }
}

#[test]
fn a_node_returns_with_an_index_above_that_of_an_external_node_with_its_name() {
    for host in ["10.0.0.1", "10.0.0.9"] {
        let mut stored = Instance { address: host.into(), ..Instance::node(true) };
        stored.revisions = stored.revisions.or(5);
        let mut driven = Driven::new(&[]);
        driven.stored.push(stored);
        // An external node may have been written at any revision up to this one.
        driven.revision = 50;
        driven.start();
        let (_, modified) = indexes(&driven, "me");
        assert!(modified > 50, "{modified} at {host}");
        assert_eq!(driven.agent.catalog().agents().count(), 0, "an address is no instance");
    }
}

#[test]
fn the_name_of_an_agent_that_gossip_has_never_mentioned_is_not_denied() {
    let query = b"\0\0\0\0\0\x01\0\0\0\0\0\0\x05other\x04node\x06consul\0\0\x01\0\x01";
    let mut driven = with_remote_instance();
    assert_eq!(ask(&driven, query), (SERVFAIL, 0));
    hear(&mut driven, "other", 1, State::Alive);
    assert_eq!(ask(&driven, query), (NOERROR, 1));
}
