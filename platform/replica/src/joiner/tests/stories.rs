//! The steps of nodes that nothing disturbs.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use model::{Moment, NodeId};

use super::world::{CLUSTER, World, claim, found, join, member, settings, url, urls};
use crate::directory::{Member, MemberChange};
use crate::joiner::{
    Answer, Folder, Intent, Joiner, JoinerMutant, Place, Roster, Settings, Step, has_same_founder,
};

fn without_rejoin(intent: Intent) -> Settings {
    Settings::new(url("d"), intent)
}

fn last(steps: &[String]) -> &str {
    steps.last().expect("A joiner has a step.")
}

#[test]
fn a_learner_that_has_lost_its_log_replaces_its_old_self() {
    let mut world = World::with_started(true).without_log();
    world.running.remove(0);
    let expected = [
        "ask http://a:1: list members",
        "ask http://b:1: list members",
        "ask whether n3 runs",
        "write: was a learner",
        "ask http://b:1: remove member n3",
        "ask http://b:1: add learner http://d:1",
        "write: old files aside",
        "write: member n4 of cluster 700000000",
        "start as member n4 of cluster 700000000",
    ];
    assert_eq!(world.run(settings(join())), expected);
}

#[test]
fn a_member_with_its_log_restarts_whatever_its_flags_say() {
    let founder = Intent::Given(Place::founder(1, NodeId(0), vec![member("d")]));
    for intent in [join(), claim(&["a"]), found(1, &[]), found(1, &["a"]), founder] {
        let steps = World::with_started(false).run(settings(intent));
        assert_eq!(steps, ["start as member n3 of cluster 700000000"]);
    }
}

#[test]
fn a_member_without_its_log_and_without_contacts_refuses() {
    let founder = Intent::Given(Place::founder(1, NodeId(0), vec![member("d")]));
    for intent in [Intent::JoinAgain, found(1, &[]), founder] {
        let steps = World::with_started(false).without_log().run(without_rejoin(intent));
        assert_eq!(steps, ["refuse: the log is gone"]);
    }
}

#[test]
fn a_founder_asks_the_others_first() {
    let expected = [
        "ask http://a:1: roster",
        "write: founder n1 of cluster 1",
        "start as founder n1 of cluster 1",
    ];
    assert_eq!(World::new().run(settings(found(1, &["a"]))), expected);
    let steps = World::with_added(false).run(settings(found(1, &["a"])));
    assert_eq!(last(&steps), "refuse: a running cluster has added this node");
}

#[test]
fn a_sole_founder_never_founds_the_same_cluster_twice() {
    let cluster = |random, mutant| {
        let mut world = World::default();
        world.run(Settings { random, mutant, ..without_rejoin(found(CLUSTER, &[])) });
        world.folder.place.expect("It has founded a cluster.").cluster
    };
    let [first, second] = [1, 2].map(|random| cluster(random, JoinerMutant::None));
    assert!(first != second && has_same_founder(first, second));
    assert_eq!(cluster(1, JoinerMutant::SameCluster), cluster(2, JoinerMutant::SameCluster));
}

#[test]
fn a_sole_founder_with_contacts_and_no_log_joins_at_once() {
    let steps = World::with_started(false).wiped().run(settings(found(1, &[])));
    assert_eq!(last(&steps), "start as member n4 of cluster 700000000");
}

#[test]
fn a_patient_node_asks_its_contacts_until_its_time_is_over() {
    let patience = Duration::from_secs(1);
    let mut world = World { running: vec![NodeId(2)], ..World::new() };
    let steps = world.run(Settings { patience, ..settings(join()) });
    let refusal = "refuse: no member has accepted this node; http://a:1: down; http://b:1: down";
    assert_eq!((last(&steps), world.now), (refusal, Moment::ZERO + patience));
}

#[test]
fn a_claim_is_refused_after_a_change_in_flight_would_have_arrived() {
    let refusal = |mut world: World, settings| {
        let steps = world.run(settings);
        (String::from(last(&steps)), (world.now - Moment::ZERO).as_secs())
    };
    let claim = || without_rejoin(claim(&["a"]));
    let started =
        "refuse: member n3 at http://d:1 has started before, but the data directory is empty";
    assert_eq!(refusal(World::with_started(false).wiped(), claim()), (started.into(), 2));
    let not_added = "refuse: the cluster has no member at http://d:1";
    assert_eq!(refusal(World::new(), claim()), (not_added.into(), 2));
    let silent = "refuse: neither the leader nor a majority answers; http://a:1: down";
    assert_eq!(refusal(World::default(), claim()), (silent.into(), 10));
    let fixed = Settings { has_fixed_members: true, ..claim() };
    let are_fixed = "refuse: the members of the cluster are fixed";
    assert_eq!(refusal(World::with_added(false), fixed), (are_fixed.into(), 0));
}

#[test]
fn the_latest_roster_of_the_leader_or_a_majority_decides_a_claim() {
    let worlds = [World::new(), World::with_added(false), World::with_started(false)];
    let roster = |node, changes: usize| {
        let directory = worlds[changes].directory.clone();
        Roster { cluster: CLUSTER, node: NodeId(node), leads: node == 0, applied: 0, directory }
    };
    let verdict = |rosters: &[Roster]| {
        let mut joiner =
            Joiner::new(Folder::default(), without_rejoin(claim(&["a", "b"])), Moment::ZERO);
        let answer = Answer::Rosters(rosters.iter().cloned().map(Ok).collect());
        joiner.advance(answer, Moment::ZERO + Duration::from_secs(3));
        match joiner.step() {
            Step::Wait(_) => "wait",
            Step::Write(_) => "join",
            _ => "refuse",
        }
    };
    let foreigner = Roster { cluster: 8, ..roster(0, 0) };
    assert_eq!(verdict(&[]), "wait");
    assert_eq!(verdict(&[roster(1, 1)]), "wait");
    assert_eq!(verdict(&[roster(1, 1), roster(1, 1)]), "wait");
    assert_eq!(verdict(&[foreigner.clone(), roster(1, 1)]), "wait");
    assert_eq!(verdict(&[foreigner, roster(0, 1)]), "join");
    assert_eq!(verdict(&[roster(1, 0), roster(2, 1)]), "join");
    assert_eq!(verdict(&[roster(1, 1), roster(0, 2)]), "refuse");
    assert_eq!(verdict(&[roster(0, 0)]), "refuse");
}

#[test]
fn urls_with_the_same_socket_name_the_same_member() {
    let claims = |added: &str, own: &str| {
        let mut world = World::new();
        world.change(MemberChange::Add(Member { peers: vec![added.into()], ..Member::default() }));
        let intent = Intent::Claim { own: Vec::from([own.into()]), others: urls(&["a"]) };
        last(&world.run(without_rejoin(intent))).starts_with("start")
    };
    assert!(claims("http://127.0.0.1:4", "http://LOCALHOST:4"));
    assert!(claims("https://Host:4/", "host:4"));
    assert!(claims("http://[::1]:4", "http://[0:0:0:0:0:0:0:1]:4"));
    assert!(!claims("http://127.0.0.1:4", "http://localhost:5"));
    assert!(!claims("http://host:4", "http://other:4"));
}
