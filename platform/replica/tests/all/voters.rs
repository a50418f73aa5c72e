//! A cluster that limits the number of its voters.

use model::{NodeId, NodeSet};
use replica::{MemberChange, Operation, ReplicatedCommand, VoterLimit};

use crate::fleet::{Change, Fleet, update};

fn voters(fleet: &Fleet) -> Option<NodeSet> {
    fleet.nodes[&fleet.find_leader()?].member()?.settled_voters()
}

/// Returns five members of which three vote, with a voter that does not lead, and the spares.
fn five() -> (Fleet, NodeId, Vec<NodeId>) {
    let mut limit = VoterLimit::new(3);
    limit.patience = 5;
    let mut fleet = Fleet::new(5, Some(limit), 1);
    fleet.run_until(|it| voters(it).is_some_and(|voters| voters.len() == 3));
    fleet.run_for(2500);
    let voters = voters(&fleet).unwrap();
    let follower = voters.iter().find(|node| *node != fleet.leader()).unwrap();
    (fleet, follower, NodeId::first(5).filter(|node| !voters.contains(*node)).collect())
}

fn is_replaced(fleet: &Fleet, old: NodeId, new: NodeId) -> bool {
    voters(fleet).is_some_and(|it| it.len() == 3 && it.contains(new) && !it.contains(old))
}

#[test]
fn a_spare_that_runs_replaces_a_voter_that_stays_silent() {
    let (mut fleet, follower, spares) = five();
    let (leader, before) = (fleet.leader(), voters(&fleet));
    fleet.cut.extend([follower, spares[0]]);
    fleet.run_for(4000);
    assert_eq!(voters(&fleet), before);
    fleet.run_until(|it| is_replaced(it, follower, spares[1]));
    // The cluster tolerates a further loss, now of a majority of its first voters.
    fleet.cut.insert(leader);
    fleet.run_until(|it| it.find_leader().is_some());
    assert!(fleet.call(spares[1], update(Change::Append(1))).is_some());
    fleet.cut.clear();
    fleet.run_for(8000);
    assert!(is_replaced(&fleet, follower, spares[1]));
}

#[test]
fn a_silent_voter_stays_while_no_spare_can_take_its_place() {
    let (mut fleet, follower, spares) = five();
    let before = voters(&fleet);
    fleet.cut.extend([follower, spares[0], spares[1]]);
    fleet.run_for(10_000);
    assert_eq!(voters(&fleet), before);
}

#[test]
fn a_spare_replaces_a_removed_voter_at_once() {
    let (mut fleet, follower, spares) = five();
    let removal = Operation::Update(ReplicatedCommand::Member(MemberChange::Remove(follower)));
    fleet.call(fleet.leader(), removal);
    fleet.run_for(200);
    assert!(is_replaced(&fleet, follower, spares[0]));
}
