//! What the program of a simulated server is built with.

use model::{NodeId, NodeSet};
use served::Peer;

use super::application::{Application, MemberOf};
use super::disk::member_at;
use super::mutant::MutantIndex;
use crate::joiner::Place;
use crate::{JoinerMutant, Limits, Membership, Replica, VoterLimit, seat};

/// The further weight that some servers keep for followers that lag: ten times the usual log.
const LAG_WEIGHT: usize = 5_000;

/// The part of a server that no restart and no wipe changes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Setup {
    pub address: NodeId,
    /// Whether founders are given their numbers instead of names.
    pub is_numbered: bool,
    /// Whether connections refuse removed members.
    pub refuses_removed: bool,
    /// See [`Limits::kept_weight`].
    pub kept_weight: usize,
    pub voter_limit: Option<VoterLimit>,
    pub mutant: Option<MutantIndex>,
}

impl Setup {
    pub fn joiner_mutant(&self) -> JoinerMutant {
        self.mutant.and_then(MutantIndex::of_joiner).unwrap_or(JoinerMutant::None)
    }

    /// Returns the limit of its backlog. With the shortest log, every second server has one, so
    /// that a run has both backlogs and transfers.
    fn lag_weight(&self) -> usize {
        if self.kept_weight == 1 && self.address.0 % 2 == 1 { LAG_WEIGHT } else { 0 }
    }

    /// Creates the member with this place, before it recovers.
    pub fn member<A: Application>(&self, place: &Place) -> MemberOf<A> {
        let others = place.members.iter().filter(|(member, _)| **member != place.node);
        let configured = others.map(|(&member, it)| Peer { member, urls: it.peers.clone() });
        let setup = match place.has_joined {
            true => crate::Setup::joiner(place.node, member_at(self.address), configured.collect()),
            false => crate::Setup::founder(place.node, place.members.values().cloned().collect()),
        };
        let has_drawn = place.is_sole_founder() && !self.is_numbered;
        let setup = crate::Setup {
            has_current_addresses: self.is_numbered,
            sole_founder_of: has_drawn.then_some(place.cluster),
            ..setup
        };
        let (me, founders) = (seat(place.node), NodeSet::first(setup.founders.len()));
        let limits = Limits { kept_weight: self.kept_weight, ..Limits::default() };
        let replica =
            Replica::with_limits(me, founders, A::order(me, founders), Default::default(), limits);
        Membership::new(setup, replica.with_lag_weight(self.lag_weight()))
            .with_voter_limit(self.voter_limit)
            .with_mutant(self.mutant.and_then(MutantIndex::of_membership))
    }
}
