//! Decides when the cluster can do without a node: when another may go, or a member be removed.

use model::NodeId;

use super::Node;
use crate::routes::Route;

/// The entries that a current replica may lack, because a busy range always has some in flight.
const MAX_LAG: u64 = 64;

impl Node {
    /// Returns whether an operator must wait before the next node goes. Once a node has had its
    /// share it stays ready, or one failure would take all nodes out of a load balancer. Only the
    /// newest member also waits for the repair after a later removal.
    pub(super) fn is_filling(&self) -> bool {
        let me = self.local.me;
        let is_newest = self.hosts().max() == Some(me) && !self.registry().founders.contains(&me);
        !self.has_filled || (is_newest && self.awaits_repair())
    }

    /// Returns whether this node votes wherever it should, with current replicas, and all ranges
    /// have their number of replicas.
    pub(super) fn holds_its_share(&self) -> bool {
        let me = self.local.me;
        let routes = &self.local.routes;
        let wanted = self.wanted_replicas();
        let is_whole = |route: &Route| {
            route.replicas.len() >= wanted
                && (!route.replicas.contains(&me) || self.votes_in(route))
        };
        if !self.hosts().any(|node| node == me) {
            // A learner has no share, and neither has a member that drains.
            return self.member.directory().is_some_and(|it| it.get(me).is_some());
        }
        self.registry().clocks.nodes.contains(&me)
            && self.time.voters().version == self.registry().clocks.version
            && self.time.is_settled()
            && !self.awaits_repair()
            && routes.is_complete()
            && routes.all().all(is_whole)
    }

    /// Returns whether every range with a replica on a member has a live majority without it.
    pub(super) fn can_spare(&self, member: NodeId) -> bool {
        let survives = |route: &Route| {
            let live =
                route.replicas.iter().filter(|it| **it != member && self.groups.is_live(**it));
            2 * live.count() > route.replicas.len()
        };
        self.local.routes.is_complete() && self.routes_on(member).all(survives)
    }

    /// Returns the routes that name a member.
    pub(super) fn routes_on(&self, member: NodeId) -> impl Iterator<Item = &Route> {
        self.local.routes.all().filter(move |route| route.replicas.contains(&member))
    }

    /// Returns whether the clock or a range still counts on a member that will not return.
    fn awaits_repair(&self) -> bool {
        let replicas = self.local.routes.all().flat_map(|route| &route.replicas);
        let mut voters = replicas.chain(&self.registry().clocks.nodes);
        voters.any(|node| self.is_retired(*node) && !self.groups.is_live(*node))
    }

    /// Returns whether this node's replica is current and votes. A route also lists one that is
    /// still being added.
    fn votes_in(&self, route: &Route) -> bool {
        let Some(group) = self.groups.get(route.range) else { return false };
        let (_, slot) = group.last();
        slot + MAX_LAG >= route.slot
            && group.machine().head.generation >= route.generation
            && group.voters().is_some_and(|voters| voters.contains(&self.local.me))
    }
}
