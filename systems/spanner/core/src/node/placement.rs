//! Where the replicas and the leader of a range are. Each leader decides that for its own range,
//! from the counts and localities that all nodes publish, and from the gateways that use it. A move
//! first adds a replica, and then removes one.
//!
//! Localities come before the balance. Each move for them lowers a range's [`Crowding`], and no
//! move for the balance raises it, so the two never undo each other.
//!
//! A replica moves if its node is silent for a minute, is removed, or has two replicas more than
//! another, or if the replicas could be farther apart. Each leader ignores a random part of a small
//! difference, or all would correct it at once and overshoot.
//!
//! A leader hands its role over if it is outside the preferred region, if its node leads two ranges
//! more than another or stops, or if another replica's node sends nearly all small requests: 48 a
//! second, for a second. A leader that mostly serves its own node stays there until half a minute
//! after that ends. A cut link or a slow disk comes before all that; see `fitness.rs`.

use alloc::vec::Vec;
use core::cmp::Reverse;

use groups::{Group, seat};
use model::{NodeId, Out};

use super::Node;
use crate::locality::Crowding;
use crate::message::{Advice, Status};
use crate::names::RangeId;
use crate::range::Range;
use crate::settings::Ticks;

/// The election timeouts for which a node that was silent gets a leadership only as a last resort.
/// One that keeps pausing would otherwise stall its ranges again and again.
const PROBATION: Ticks = 10;

/// The next step of a range.
enum Step {
    Add(NodeId),
    Remove(NodeId),
    /// Stays with these voters, or goes on towards them.
    Pursue(Vec<NodeId>),
    HandOver(NodeId),
}

impl Node {
    /// Takes the next step in the placement of a range that this node leads.
    pub(super) fn place(&mut self, id: RangeId, out: &mut Out<Node>) {
        let Some((leader, group)) = self.leaders.get_mut(&id).zip(self.groups.get(id)) else {
            return;
        };
        let members = group.members();
        self.upkeep.news.extend((members != leader.announced).then_some(id));
        let Some(mut voters) = group.voters().filter(|_| leader.is_serving()) else { return };
        let advice = leader.advice.take_if(|advice| *advice != Advice::Merge);
        self.upkeep.moving.remove(&id);
        // Leaders that all correct the same small difference at once would overshoot, and then
        // correct that in step for ever. So each ignores a random part of it.
        let slack = 1 + u64::from(out.choose(self.statuses.len().max(1) as u32));
        match self.next_step(id, &voters, &members, advice, slack) {
            None => return,
            Some(Step::Add(node)) => {
                self.counts.moves += 1;
                self.statuses.entry(node).or_default().replicas += 1;
                self.leaders.get_mut(&id).into_iter().for_each(|it| it.newcomer = Some(node));
                voters.push(node);
            }
            Some(Step::Remove(node)) => {
                self.statuses
                    .entry(node)
                    .and_modify(|it| it.replicas = it.replicas.saturating_sub(1));
                voters.retain(|voter| *voter != node);
            }
            Some(Step::Pursue(wanted)) => voters = wanted,
            Some(Step::HandOver(node)) if self.postpones_transfer(id, node) => {
                self.leaders.entry(id).and_modify(|it| it.advice = it.advice.or(advice));
                return;
            }
            Some(Step::HandOver(node)) => {
                self.statuses.entry(node).or_default().leaders += 1;
                self.statuses
                    .entry(self.local.me)
                    .and_modify(|it| it.leaders = it.leaders.saturating_sub(1));
                self.with_leader(id, out, |leader, cx| leader.abdicate(cx));
                return self.groups.transfer(id, node);
            }
        }
        self.upkeep.moving.insert(id);
        self.groups.change(id, &voters);
    }

    /// Returns whether a transfer waits, because it would abort a patient transaction.
    fn postpones_transfer(&mut self, id: RangeId, successor: NodeId) -> bool {
        if self.status(self.local.me).is_stopping || self.yields_to(successor) {
            return false;
        }
        let Some((leader, group)) = self.leaders.get_mut(&id).zip(self.groups.get(id)) else {
            return true;
        };
        leader.postpones(group.machine().span(), self.local.now, &self.local.settings)
    }

    /// Returns the number of this node's ranges that may not survive the loss of a node. They have
    /// no leader, or lack a voter that is not retired. A leader also knows which voters are dead or
    /// behind. Followers count too, because leaders move while an operator asks each node in turn.
    pub(crate) fn short_ranges(&self) -> u64 {
        let wanted = self.wanted_replicas();
        let is_short = |(id, group): &(RangeId, &Group<Range>)| {
            let counts = |node: &NodeId| {
                self.groups.is_live(*node)
                    && !self.is_retired(*node)
                    && self.is_current(group, *node)
            };
            match self.leaders.contains_key(id) {
                true => group.steady_voters().into_iter().filter(counts).count() < wanted,
                false => {
                    let staying =
                        group.steady_voters().into_iter().filter(|it| !self.is_retired(*it));
                    self.groups.claimant(*id).is_none() || staying.count() < wanted
                }
            }
        };
        self.groups.from(RangeId(0)).filter(is_short).count() as u64
    }

    /// Returns the number of the ranges that this node leads, and whose replicas or leader will
    /// move because of localities.
    pub(crate) fn misplaced_ranges(&self) -> u64 {
        let is_misplaced = |id: &&RangeId| {
            let voters = self.groups.get(**id).map(Group::steady_voters).unwrap_or_default();
            let is_preferred = |node: &NodeId| self.local.localities.is_preferred(*node);
            let has_better_leader =
                !is_preferred(&self.local.me) && voters.iter().any(is_preferred);
            has_better_leader || self.spreading_candidate(&voters).is_some()
        };
        self.leaders.keys().filter(is_misplaced).count() as u64
    }

    pub(super) fn wanted_replicas(&self) -> usize {
        self.local.settings.replication.min(self.hosts().count()).max(1)
    }

    fn next_step(
        &self,
        id: RangeId,
        voters: &[NodeId],
        members: &[NodeId],
        advice: Option<Advice>,
        slack: u64,
    ) -> Option<Step> {
        let (me, localities) = (self.local.me, &self.local.localities);
        let successors = voters.iter().copied().filter(|node| {
            let is_current = self.groups.get(id).is_some_and(|it| self.is_current(it, *node));
            *node != me && is_current && self.is_usable(*node)
        });
        let rank = |node: &NodeId| {
            let is_preferred = localities.is_preferred(*node);
            let fitness = (self.fitness(*node), self.is_steady(*node));
            (Reverse(fitness), !is_preferred, self.status(*node).leaders)
        };
        let successor = successors.clone().min_by_key(rank);
        if self.status(me).is_stopping {
            return successor.map(Step::HandOver);
        }
        if members.len() > voters.len() {
            let stays = |node: &NodeId| voters.contains(node) || self.is_usable(*node);
            return Some(Step::Pursue(members.iter().copied().filter(stays).collect()));
        }
        let wanted = self.wanted_replicas();
        if voters.len() > wanted {
            let victim = self.victim(id, voters)?;
            return if victim == me {
                successor.map(Step::HandOver)
            } else {
                Some(Step::Remove(victim))
            };
        }
        if successor.is_some_and(|node| self.yields_to(node)) {
            return successor.map(Step::HandOver);
        }
        match advice {
            Some(Advice::MoveTo(node)) => {
                return self.candidates(voters).find(|it| *it == node).map(Step::Add);
            }
            Some(Advice::LeadAt(node)) => {
                return successors.clone().find(|it| *it == node).map(Step::HandOver);
            }
            _ => {}
        }
        if let Some(candidate) = self.next_replica(voters, slack) {
            return Some(Step::Add(candidate));
        }
        let successors = successors
            .filter(|node| self.fitness(*node) >= self.fitness(me) && self.is_steady(*node));
        let is_preferred = localities.is_preferred(me);
        let preferred = successors.clone().filter(|node| localities.is_preferred(*node));
        if !is_preferred && let Some(node) = preferred.min_by_key(rank) {
            return Some(Step::HandOver(node));
        }
        // A node of unknown locality may be outside the preferred region, and give the range back.
        let peers = successors.filter(|node| !is_preferred || localities.is_preferred(*node));
        self.better_leader(id, peers, slack).map(Step::HandOver)
    }

    /// Returns the node that a range should get, for a repair, for localities or for the balance.
    fn next_replica(&self, voters: &[NodeId], slack: u64) -> Option<NodeId> {
        let sound = voters.iter().copied().filter(|node| !self.is_lost(*node));
        if sound.clone().count() < self.wanted_replicas() {
            let crowding = |node| self.local.localities.crowding(node, sound.clone());
            let candidates = self.candidates(voters);
            return candidates.min_by_key(|node| (crowding(*node), self.status(*node).replicas));
        }
        let is_calm = voters.iter().all(|node| self.is_usable(*node));
        if !is_calm || self.upkeep.moving.len() >= self.local.settings.batches.moves {
            return None;
        }
        self.spreading_candidate(voters).or_else(|| self.balancing_candidate(voters, slack))
    }

    /// Returns a node that is less crowded than some voter, in that voter's place.
    fn spreading_candidate(&self, voters: &[NodeId]) -> Option<NodeId> {
        if !voters.iter().all(|node| self.local.localities.knows(*node)) {
            return None;
        }
        let victim = voters.iter().copied().max_by_key(|it| self.crowding(*it, *it, voters))?;
        let crowding = |node| self.crowding(node, victim, voters);
        let candidates = self.candidates(voters);
        let best = candidates.min_by_key(|node| (crowding(*node), self.status(*node).replicas))?;
        (crowding(best) < crowding(victim)).then_some(best)
    }

    /// Returns a node with fewer replicas than some voter, and no more crowded in its place.
    fn balancing_candidate(&self, voters: &[NodeId], slack: u64) -> Option<NodeId> {
        if !self.local.settings.is_balancing {
            return None;
        }
        let replicas = |node: NodeId| self.status(node).replicas;
        let relieves = |node: NodeId, voter: NodeId| {
            replicas(voter) > replicas(node) + slack
                && self.crowding(node, voter, voters) <= self.crowding(voter, voter, voters)
        };
        let useful =
            self.candidates(voters).filter(|node| voters.iter().any(|it| relieves(*node, *it)));
        useful.min_by_key(|node| replicas(*node))
    }

    /// Returns the members that could join these voters now.
    fn candidates(&self, voters: &[NodeId]) -> impl Iterator<Item = NodeId> {
        let has_seat = |node: &NodeId| voters.iter().all(|voter| seat(*voter) != seat(*node));
        self.hosts().filter(move |node| has_seat(node) && self.is_usable(*node))
    }

    /// Returns the crowding that a node has in the place of a voter.
    fn crowding(&self, node: NodeId, replaced: NodeId, voters: &[NodeId]) -> Crowding {
        let others = voters.iter().copied().filter(|voter| *voter != replaced);
        self.local.localities.crowding(node, others)
    }

    /// Returns the successor whose clients use a range most, or one that evens the leaders out.
    fn better_leader(
        &self,
        id: RangeId,
        successors: impl Iterator<Item = NodeId> + Clone,
        slack: u64,
    ) -> Option<NodeId> {
        let leader = self.leaders.get(&id)?;
        // A successor would get spans for hashed locks, and those block other transactions.
        if !self.local.settings.is_balancing || leader.hashed_locks() > 0 {
            return None;
        }
        let demand = &leader.demand;
        let attractor = successors.clone().find(|node| Some(*node) == demand.attractor());
        if attractor.is_some() {
            return attractor;
        } else if demand.keeps_leader(self.local.now) {
            return None;
        }
        let own = self.status(self.local.me).leaders;
        let least_busy = successors.min_by_key(|node| self.status(*node).leaders);
        least_busy.filter(|node| own > self.status(*node).leaders + slack)
    }

    /// Returns the voter that a range needs least, unless the others would have no live majority.
    fn victim(&self, id: RangeId, voters: &[NodeId]) -> Option<NodeId> {
        let newcomer = self.leaders.get(&id)?.newcomer;
        // A retired member may go at any time, so the rest needs a majority without it.
        let may_go = |node: &NodeId| {
            let staying = voters.iter().filter(|it| *it != node && !self.is_retired(**it));
            self.is_retired(*node) || 2 * staying.count() >= voters.len()
        };
        let victim = voters.iter().copied().filter(may_go).max_by_key(|&node| {
            let is_down = !self.groups.is_live(node);
            let is_other =
                (Some(node) != newcomer, self.status(node).replicas, node != self.local.me);
            (self.is_lost(node), is_down, self.crowding(node, node, voters), is_other)
        })?;
        let live = voters.iter().filter(|node| **node != victim && self.groups.is_live(**node));
        (2 * live.count() >= voters.len()).then_some(victim)
    }

    fn status(&self, node: NodeId) -> Status {
        self.statuses.get(&node).copied().unwrap_or_default()
    }

    /// Returns whether a member can take a replica or a leadership now.
    pub(super) fn is_usable(&self, node: NodeId) -> bool {
        self.groups.is_live(node)
            && self.statuses.get(&node).is_some_and(|status| !status.is_stopping)
            && !self.is_retired(node)
    }

    fn is_steady(&self, node: NodeId) -> bool {
        !self.groups.was_missed_within(node, PROBATION * self.local.settings.groups.election)
    }

    /// Returns whether a member lacks so few entries of a range that it may lead next.
    pub(super) fn is_current(&self, group: &Group<Range>, node: NodeId) -> bool {
        group.has_caught_up(node, self.local.settings.batches.successor_lag as u64)
    }

    /// Returns whether the replicas of a member must be replaced.
    fn is_lost(&self, node: NodeId) -> bool {
        let delay = self.local.settings.repair_delay;
        self.is_retired(node) || self.groups.silence(node).is_some_and(|silence| silence > delay)
    }
}
