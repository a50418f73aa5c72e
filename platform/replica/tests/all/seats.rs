//! Clusters that use their seats again. Each story of a rule ends differently with its mutant.

use model::order::Order;
use model::{Event, NodeId, NodeSet};
use protocols_order::raft;
use replica::{MemberChange, MembershipMutant, ReplicatedCommand, ReplicatedReply, seat};
use served::Served;

use crate::cluster::{Cluster, LONG, Message};

/// Checks that a story ends well, and that it does not with the mutant.
fn catches(mutant: MembershipMutant, ends_well: impl Fn(Cluster) -> bool) {
    assert!(ends_well(Cluster::new(None)), "The story ends badly.");
    assert!(!ends_well(Cluster::new(Some(mutant))), "The story does not catch {mutant}.");
}

/// Removes a member, and stops its node once it is no longer needed.
fn remove(cluster: &mut Cluster, node: NodeId) {
    cluster.change(MemberChange::Remove(node)).unwrap();
    cluster.crash(node);
}

#[test]
fn two_hundred_replacements_lose_no_write() {
    let mut cluster = Cluster::new(None);
    cluster.limits.kept_weight = 100; // Most new members receive a state.
    let mut cluster = cluster.found(3);
    let mut members: Vec<_> = NodeId::first(3).collect();
    for count in 1..=200 {
        members.push(cluster.grow());
        let oldest = members.remove(0);
        remove(&mut cluster, oldest);
        cluster.nodes.remove(&oldest);
        if count % 10 == 0 {
            members.iter().for_each(|node| cluster.restart(*node));
        }
        let reply = cluster.update(ReplicatedCommand::Machine(1));
        assert_eq!(reply, ReplicatedReply::Machine(count));
    }
    assert_eq!(members, [200, 201, 202].map(NodeId));
    assert!(cluster.run_until(|it| members.iter().all(|n| it.get(*n).machine().inner().0 == 200)));
}

#[test]
fn a_member_that_slept_through_all_seats_follows_a_leader_that_it_does_not_know() {
    for kept_weight in [20, usize::MAX] {
        let mut cluster = Cluster::new(None);
        cluster.limits.kept_weight = kept_weight;
        let mut cluster = cluster.found(5);
        let sleeper = NodeId(4);
        cluster.crash(sleeper);
        cluster.use_numbers_up_to(120);
        for founder in NodeId::first(4) {
            cluster.grow();
            remove(&mut cluster, founder);
        }
        cluster.use_numbers_up_to(191);
        for old in (121..125).map(NodeId) {
            assert!(seat(cluster.grow()) < sleeper);
            remove(&mut cluster, old);
        }
        let leader = cluster.leader();
        cluster.restart(sleeper);
        assert!(cluster.run_until(|it| it.directory(sleeper) == it.directory(leader)));
        assert_eq!(cluster.get(sleeper).leader(), Some(leader));
    }
}

#[test]
fn a_new_member_gets_its_commands_executed_after_those_of_the_earlier_holder() {
    catches(MembershipMutant::KeepsSession, |cluster| {
        let mut cluster = cluster.found(3);
        (0..3).for_each(|_| {
            cluster.restart(NodeId(0));
            cluster.run_until(|it| it.get(NodeId(0)).is_ready());
        });
        // Only a command makes an incarnation known.
        let call = replica::Operation::Update(ReplicatedCommand::Machine(1));
        cluster.input(NodeId(0), served::Input::Call { id: 1 << 40, call });
        assert!(cluster.run_until(|it| it.get(NodeId(0)).machine().inner().0 == 1));
        remove(&mut cluster, NodeId(0));
        cluster.use_numbers_up_to(63);
        let setup = cluster.add(false);
        assert_eq!(setup.me, NodeId(64));
        // A skipped command is sent again at once, so the story cannot wait for the vote.
        let me = setup.me;
        cluster.create(setup);
        let slot = |it: &Cluster| it.get(me).replica().applied();
        let limit = cluster.get(NodeId(1)).replica().applied() + 100;
        cluster.run_until(|it| it.get(me).is_ready() || slot(it) > limit);
        cluster.get(me).is_ready()
    });
}

#[test]
fn a_new_member_is_not_elected_by_the_configuration_of_the_earlier_holder() {
    catches(MembershipMutant::CountsLaterHolder, |mut cluster| {
        cluster.tune = |order| order.append_weight = 1;
        let mut cluster = cluster.found(1);
        cluster.grow();
        remove(&mut cluster, NodeId(0));
        cluster.use_numbers_up_to(63);
        let setup = cluster.add(false);
        let me = setup.me;
        cluster.create(setup);
        // The log begins with the founder as the only voter.
        let voters = |it: &Cluster| it.get(me).replica().order().configurations().unwrap().voters;
        assert!(cluster.run_until(|it| voters(it).iter().eq([seat(me)])));
        cluster.isolated = vec![me];
        !cluster.run_until(|it| it.leads(me))
    });
}

/// Returns a cluster in which n64 has the seat of n0, which does not know of its removal and is
/// down. The member n1 may have been down since before that removal.
fn with_former_holder(cluster: Cluster, is_n1_down: bool) -> Cluster {
    let mut cluster = cluster.found(5);
    cluster.crash(NodeId(0));
    if is_n1_down {
        cluster.crash(NodeId(1));
    }
    cluster.update(ReplicatedCommand::Machine(LONG));
    cluster.change(MemberChange::Remove(NodeId(0))).unwrap();
    cluster.use_numbers_up_to(63);
    assert_eq!(cluster.grow(), NodeId(64));
    for node in [3, 4].map(NodeId) {
        remove(&mut cluster, node);
    }
    cluster
}

/// Returns whether n1 stays a follower while it reaches only n0. The voters are n1, n2 and n64.
fn needs_more_than_former_holder(mut cluster: Cluster) -> bool {
    cluster.isolated = vec![NodeId(0), NodeId(1)];
    cluster.restart(NodeId(0));
    cluster.restart(NodeId(1));
    !cluster.run_until(|it| it.leads(NodeId(1)))
}

#[test]
fn the_vote_of_an_earlier_holder_does_not_count() {
    catches(MembershipMutant::HearsFormerHolder, |cluster| {
        let mut cluster = with_former_holder(cluster, false);
        cluster.update(ReplicatedCommand::Machine(1));
        needs_more_than_former_holder(cluster)
    });
}

/// The three votes would be a majority of five seats, but one is that of a removed member.
#[test]
fn a_candidate_forgets_its_votes_when_a_state_gives_their_seats_to_others() {
    let mut cluster = Cluster::new(None);
    cluster.limits.kept_weight = 20;
    let mut cluster = cluster.found(5);
    let [former, candidate, voter] = [0, 1, 2].map(NodeId);
    cluster.crash(former);
    cluster.crash(candidate);
    cluster.change(MemberChange::Remove(former)).unwrap();
    cluster.use_numbers_up_to(63);
    assert_eq!(seat(cluster.grow()), former);
    // An earlier state, in which the new holder has no vote yet, must no longer be on offer.
    (0..100).for_each(|_| _ = cluster.update(ReplicatedCommand::Machine(1)));
    cluster.restart(candidate);
    let is_last_part = |it: &Message| matches!(it, Message::State(part) if part.next.is_none());
    let (leader, state) = cluster.intercept(candidate, is_last_part);
    let term = cluster.get(leader).replica().order().term();
    let vote = || Message::Order(raft::Message::Vote { term: term + 1, granted: true });
    for (from, message) in [
        (leader, Message::Order(raft::Message::TimeoutNow { term })),
        (former, vote()),
        (leader, state),
        (voter, vote()),
    ] {
        cluster.step(candidate, Event::Message(from, message));
    }
    assert_eq!(cluster.get(candidate).replica().order().term(), term + 1);
    assert_eq!(cluster.directory(candidate).holder(former), Some(NodeId(64)));
    assert_eq!(cluster.get(candidate).settled_voters(), Some(NodeSet::first(5)));
    assert!(!cluster.leads(candidate));
}

/// Lets n1 receive all that it has missed in one message, and no later one.
fn catch_up_at_once(cluster: &mut Cluster) {
    let leader = cluster.leader();
    let last_slot = |it: &Cluster, node| it.get(node).replica().order().last_slot();
    cluster.restart(NodeId(1));
    assert!(cluster.run_until(|it| last_slot(it, NodeId(1)) == last_slot(it, leader)));
}

#[test]
fn a_member_that_has_lost_its_commit_index_does_not_take_the_earlier_holder_for_the_later() {
    catches(MembershipMutant::TrustsOldDirectory, |cluster| {
        let mut cluster = with_former_holder(cluster, true);
        catch_up_at_once(&mut cluster);
        needs_more_than_former_holder(cluster)
    });
}

#[test]
fn a_member_whose_machine_lags_does_not_take_the_earlier_holder_for_the_later() {
    catches(MembershipMutant::TrustsOldDirectory, |cluster| {
        let mut cluster = with_former_holder(cluster, true);
        cluster.node(NodeId(1)).is_busy = true;
        catch_up_at_once(&mut cluster);
        needs_more_than_former_holder(cluster)
    });
}

#[test]
fn a_member_that_has_lost_its_commit_index_is_elected_if_it_has_the_longest_log() {
    let mut cluster = with_former_holder(Cluster::new(None), true);
    cluster.update(ReplicatedCommand::Machine(1));
    catch_up_at_once(&mut cluster);
    cluster.crash(NodeId(2));
    cluster.restart(NodeId(1));
    cluster.node(NodeId(64)).never_campaigns = true;
    cluster.restart(NodeId(64));
    assert_eq!(cluster.leader(), NodeId(1));
}

#[test]
fn a_seat_stays_taken_while_a_configuration_names_it() {
    catches(MembershipMutant::KeepsProgress, |mut cluster| {
        cluster.tune = |order| order.max_lag = 0;
        let mut cluster = cluster.found(3);
        // The voters cannot change until the promoted learner has caught up.
        let setup = cluster.add(true);
        let learner = setup.me;
        cluster.create(setup);
        assert!(cluster.run_until(|it| it.get(learner).is_ready()));
        cluster.crash(learner);
        cluster.change(MemberChange::Promote(learner)).unwrap();
        let leader = cluster.leader();
        let removed = NodeId::first(3).find(|node| *node != leader).unwrap();
        cluster.change(MemberChange::Remove(removed)).unwrap();
        cluster.use_numbers_up_to(63);
        if seat(cluster.add(true).me) == removed {
            return false;
        }
        cluster.restart(learner);
        cluster.run_until(|it| it.directory(leader).holder(removed).is_none())
    });
}
