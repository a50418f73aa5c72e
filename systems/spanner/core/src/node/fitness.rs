//! Moves leaders away from the ends of a cut link, and from a slow disk.
//!
//! A range needs only a majority, so its leader stays in office although some gateway cannot reach
//! it. A statement often needs several ranges, and would then fail at both ends of the link. So
//! each node publishes its *reach*: the number of members that it hears and that hear it, itself
//! included. A leader hands its role to a replica with a greater reach. A dead node lowers the
//! reach of all others alike, and moves nothing.
//!
//! Among equal reaches, a fast disk is better than a slow one. A slow node still takes replicas.

use model::{NodeId, Out, Process};
use served::{Input, Served};

use super::Node;
use crate::settings::Ticks;

/// The election timeouts for which another node must be fitter. Nodes notice a crash or a return at
/// different times.
const PATIENCE: Ticks = 3;

/// How well a node can lead. The greater is the better.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) struct Fitness {
    reach: u64,
    has_fast_disk: bool,
}

impl Node {
    /// Returns the reach of this node now.
    pub(super) fn count_reach(&self) -> u64 {
        let hears_me = |peer| self.statuses.get(&peer).is_some_and(|status| !status.is_deaf());
        let reached = self.groups.peers().filter(|it| self.groups.is_live(*it) && hears_me(*it));
        1 + reached.count() as u64
    }

    /// Returns the fitness that a node has published. All are equal while one runs an earlier
    /// release, which would give the ranges back for the balance.
    pub(super) fn fitness(&self, node: NodeId) -> Fitness {
        match self.statuses.get(&node) {
            Some(status) if !self.upkeep.has_earlier_release => {
                Fitness { reach: status.reach(), has_fast_disk: !status.has_slow_disk() }
            }
            _ => Fitness::default(),
        }
    }

    /// Returns whether this node should hand its roles over to another.
    pub(super) fn yields_to(&self, node: NodeId) -> bool {
        let patience = PATIENCE * self.local.settings.groups.election;
        self.upkeep.unfit_since.is_some_and(|since| self.local.now - since >= patience)
            && self.fitness(node) > self.fitness(self.local.me)
    }

    /// Compares this node's fitness with the others, and hands the cluster's own log over.
    pub(super) fn tick_fitness(&mut self, out: &mut Out<Node>) {
        let (me, now) = (self.local.me, self.local.now);
        let mut live = self.statuses.iter().filter(|(node, _)| self.groups.is_live(**node));
        self.upkeep.has_earlier_release = live.any(|(_, status)| status.reach() == 0);
        let usable = self.hosts().filter(|node| self.is_usable(*node));
        let best = usable.max_by_key(|node| self.fitness(*node)).unwrap_or(me);
        let is_unfit = self.fitness(best) > self.fitness(me);
        self.upkeep.unfit_since = is_unfit.then(|| self.upkeep.unfit_since.unwrap_or(now));
        // The platform moves that log away from a slow disk, and must not be contradicted.
        let is_due = now.is_multiple_of(PATIENCE * self.local.settings.groups.election)
            && self.fitness(best).has_fast_disk;
        if is_due && self.member.leader() == Some(me) && self.yields_to(best) {
            self.with_member(out, |member, out| member.request(Input::Transfer(best), out));
        }
    }
}
