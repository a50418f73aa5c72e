//! The life of a member: its start, its peers, and its reasons to stop.

use model::NodeId;
use model::order::Order;
use replica::{MemberChange, MembershipMutant, ReplicatedCommand, Setup};
use served::{Connection, Exit, Input, Output, Peers, Served};

use crate::cluster::{Cluster, member};

fn last_peers(cluster: &Cluster, node: NodeId) -> &Peers {
    let mut outputs = cluster.outputs(node).iter().rev();
    let peers =
        outputs.find_map(|it| if let Output::Peers(peers) = it { Some(peers) } else { None });
    peers.expect("A node outputs its peers when it starts.")
}

#[test]
fn peers_follow_the_directory() {
    let mut cluster = Cluster::new(None).found(3);
    let added = cluster.grow();
    cluster.change(MemberChange::Move(NodeId(1), vec!["http://new:1".into()])).unwrap();
    cluster.change(MemberChange::Remove(NodeId(2))).unwrap();
    cluster.leader();
    let Peers { members, removed } = last_peers(&cluster, NodeId(0));
    assert!(members.iter().map(|peer| peer.member).eq([NodeId(1), added]));
    assert_eq!(
        (&members[0].urls[..], &removed[..]),
        (&["http://new:1".into()][..], &[NodeId(2)][..])
    );
}

#[test]
fn a_node_with_a_name_finds_a_founder_that_has_moved_after_a_restart() {
    let buggy = Some(MembershipMutant::PrefersFirstUrls);
    for (mutant, url) in [(None, "http://new:1"), (buggy, "http://n1:1")] {
        let mut cluster = Cluster::new(mutant);
        for me in NodeId::first(2) {
            let founder = Setup::founder(me, vec![member("n0"), member("n1")]);
            cluster.create(Setup { has_current_addresses: false, ..founder });
        }
        assert!(cluster.run_until(|it| NodeId::first(2).all(|node| it.get(node).is_ready())));
        cluster.change(MemberChange::Move(NodeId(1), vec!["http://new:1".into()])).unwrap();
        cluster.update(ReplicatedCommand::Machine(1)); // It saves the commit index.
        cluster.restart(NodeId(0));
        assert_eq!(last_peers(&cluster, NodeId(0)).members[0].urls, [url]);
    }
}

#[test]
fn a_node_that_is_listed_at_another_url_warns_with_the_hint_of_its_system() {
    let mut cluster = Cluster::new(None);
    let (me, founder) = (NodeId(0), Setup::founder(NodeId(0), vec![member("n0")]));
    cluster.create(Setup { has_current_addresses: false, ..founder });
    assert!(cluster.run_until(|it| it.get(me).is_ready()));
    cluster.change(MemberChange::Move(me, vec!["http://new:1".into()])).unwrap();
    cluster.update(ReplicatedCommand::Machine(1)); // It saves the commit index.
    cluster.restart(me);
    let text = "the log has this node at http://new:1, not at http://n0:1. Move it to http://n0:1";
    let warning = Output::Warning { event: "peer-urls".into(), text: text.into() };
    assert!(cluster.run_until(|it| it.outputs(me).contains(&warning)));
}

#[test]
fn a_leader_that_stops_hands_over_to_a_connected_voter() {
    let mut cluster = Cluster::new(None).found(3);
    let leader = cluster.leader();
    let others: Vec<_> = NodeId::first(3).filter(|node| *node != leader).collect();
    cluster.input(leader, Input::Connection(Connection::Connected(vec![others[0]])));
    cluster.input(leader, Input::Stop);
    assert_eq!(cluster.exit(leader), None);
    assert!(cluster.run_until(|it| it.exit(leader) == Some(Exit::Stopped)));
    assert_eq!(cluster.leader(), others[0]);
    cluster.input(others[1], Input::Stop);
    assert_eq!(cluster.exit(others[1]), Some(Exit::Stopped));
}

#[test]
fn a_removed_leader_stops_once_it_is_no_longer_needed() {
    for (mutant, exit) in
        [(None, Some(Exit::Removed)), (Some(MembershipMutant::IgnoresRemoval), None)]
    {
        let mut cluster = Cluster::new(mutant).found(3);
        let leader = cluster.leader();
        cluster.change(MemberChange::Remove(leader)).unwrap();
        assert_ne!(cluster.leader(), leader);
        assert_eq!(cluster.exit(leader), exit);
    }
}

#[test]
fn a_founder_without_its_data_stops_although_the_other_founders_are_gone() {
    for mutant in [None, Some(MembershipMutant::IgnoresParticipants)] {
        let mut cluster = Cluster::new(mutant).found(2);
        let founders = vec![member("n0"), member("n1")];
        (0..2).for_each(|_| _ = cluster.grow());
        cluster.change(MemberChange::Remove(NodeId(1))).unwrap();
        cluster.crash(NodeId(1));
        cluster.create(Setup::founder(NodeId(0), founders));
        let has_lost_data =
            |it: &Cluster| matches!(it.exit(NodeId(0)), Some(Exit::LostData { .. }));
        assert_eq!(cluster.run_until(has_lost_data), mutant.is_none());
    }
}

#[test]
fn a_sole_founder_stops_if_a_member_of_its_first_cluster_connects() {
    let (own, by) = (7 << 32 | 1, NodeId(1));
    for (mutant, other, exit) in [
        (None, own + 1, Some(Exit::FoundedTwice { by })),
        (None, 8 << 32 | 1, None),
        (Some(MembershipMutant::IgnoresForeigner), own + 1, None),
    ] {
        let mut cluster = Cluster::new(mutant);
        let founder = Setup::founder(NodeId(0), vec![member("n0")]);
        cluster.create(Setup { sole_founder_of: Some(own), ..founder });
        let foreigner = Connection::Foreigner { cluster: other, member: by };
        cluster.input(NodeId(0), Input::Connection(foreigner));
        assert_eq!(cluster.exit(NodeId(0)), exit);
    }
}

/// The directory does not list the member as started, so a joiner gives it the same number again.
#[test]
fn a_member_that_loses_its_data_before_it_has_started_gets_the_log_again() {
    let mut cluster = Cluster::new(None).found(3);
    let (setup, leader) = (cluster.add(false), cluster.leader());
    let me = setup.me;
    cluster.create(setup.clone());
    assert!(cluster.run_until(|it| it.get(leader).replica().order().last_slot_of(me) > 0));
    assert!(cluster.directory(leader).unstarted().contains(me));
    cluster.create(setup);
    assert!(cluster.run_until(|it| it.get(me).is_ready()));
}

#[test]
fn the_next_node_may_go_once_a_replacement_reports_no_problem() {
    for waits_for_report in [true, false] {
        let mut cluster = Cluster::new(None).found(3);
        cluster.crash(NodeId(2));
        cluster.change(MemberChange::Remove(NodeId(2))).unwrap();
        let setup = cluster.add(false);
        let me = setup.me;
        cluster.create(setup);
        assert!(cluster.run_until(|it| it.get(me).is_ready()));
        if waits_for_report {
            assert!(cluster.run_until(|it| it.get(me).report().problem.is_none()));
        }
        let next = cluster.leader();
        cluster.crash(next);
        let has_leader = |it: &Cluster| it.nodes.keys().any(|node| it.leads(*node));
        assert_eq!(cluster.run_until(has_leader), waits_for_report);
    }
}

#[test]
fn a_learner_does_not_wait_for_a_vote() {
    let mut cluster = Cluster::new(None).found(1);
    let setup = cluster.add(true);
    let me = setup.me;
    cluster.create(setup);
    assert!(cluster.run_until(|it| it.get(me).is_ready()));
    assert_eq!(cluster.get(me).report().problem, None);
}
