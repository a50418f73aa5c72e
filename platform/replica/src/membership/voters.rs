//! The choice of the voters in a cluster that limits their number.
//!
//! The directory says who *may* vote. The leader gives the vote to some of those, and the others
//! are *spares*, which only receive the log. A spare that has caught up takes the place of a voter
//! that was removed or has long been silent, or whose region has two votes more than its own.
//!
//! The choice is only a request to the order, which changes its configuration as for any other new
//! voter. So a wrong suspicion costs a change of the configuration, and never safety. Nothing else
//! is stored: a new leader finds the voters in its log.

use alloc::vec::Vec;

use model::{NodeId, NodeSet};

/// The most voters that a cluster wants, and the silence after which it replaces one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct VoterLimit {
    /// The number of voters.
    pub voters: usize,
    /// The silence in seconds. It should outlast a restart.
    pub patience: u32,
}

impl VoterLimit {
    /// Returns a limit whose voters may be silent for 30 s.
    pub fn new(voters: usize) -> VoterLimit {
        VoterLimit { voters, patience: 30 }
    }
}

/// The observations of a leader, in rounds of at least a second.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Electorate {
    pub limit: VoterLimit,
    /// The sets of seats that may fail together.
    pub regions: Vec<NodeSet>,
    /// The seats that have sent a message in this round.
    heard: NodeSet,
    /// The whole rounds since the last message of each seat.
    silences: [u32; NodeSet::CAPACITY],
    /// The slot that was committed when this round began.
    goal: u64,
    /// The seats that have answered and reached the goal in the last round.
    caught_up: NodeSet,
}

impl Electorate {
    pub fn new(limit: VoterLimit, committed: u64) -> Electorate {
        let (heard, caught_up) = (NodeSet::EMPTY, NodeSet::EMPTY);
        Electorate {
            limit,
            regions: Vec::new(),
            heard,
            silences: [0; NodeSet::CAPACITY],
            goal: committed,
            caught_up,
        }
    }

    /// Forgets the observations of an earlier term.
    pub fn restart(&mut self, committed: u64) {
        let regions = core::mem::take(&mut self.regions);
        *self = Electorate { regions, ..Electorate::new(self.limit, committed) };
    }

    pub fn note_message(&mut self, seat: NodeId) {
        self.heard.insert(seat);
    }

    /// Ends a round, given the last slot that each seat is known to have.
    pub fn end_round(&mut self, committed: u64, last_slot_of: impl Fn(NodeId) -> u64) {
        let heard = core::mem::take(&mut self.heard);
        self.caught_up = heard.iter().filter(|seat| last_slot_of(*seat) >= self.goal).collect();
        self.goal = committed;
        for (seat, silence) in NodeId::first(NodeSet::CAPACITY).zip(&mut self.silences) {
            *silence = if heard.contains(seat) { 0 } else { silence.saturating_add(1) };
        }
    }

    /// Chooses among the `eligible` seats, given the `voters` of the last configuration. A silent
    /// voter keeps its place unless a spare can take it, so the number never falls by itself.
    pub fn choose(&self, leader: NodeId, eligible: NodeSet, voters: NodeSet) -> NodeSet {
        let present = eligible.intersection(voters);
        let silent_for = |range: core::ops::RangeInclusive<u32>| {
            present.iter().filter(move |seat| range.contains(&self.silences[seat.index()]))
        };
        let ranked = (present.contains(leader).then_some(leader).into_iter())
            .chain(silent_for(0..=0))
            .chain(silent_for(1..=self.limit.patience))
            .chain(eligible.intersection(self.caught_up).iter());
        let mut ranked = Vec::from_iter(ranked);
        let mut chosen = NodeSet::EMPTY;
        // The first seat of the regions with the fewest votes so far comes next.
        while chosen.len() < self.limit.voters
            && let Some(&next) = ranked.iter().min_by_key(|seat| self.votes_near(**seat, chosen))
        {
            chosen.insert(next);
            ranked.retain(|seat| *seat != next);
        }
        for seat in present.iter() {
            if chosen.len() < self.limit.voters {
                chosen.insert(seat);
            }
        }
        chosen
    }

    /// Returns the number of voters in the region of a seat. One without a region is near all.
    fn votes_near(&self, seat: NodeId, voters: NodeSet) -> usize {
        let region = self.regions.iter().find(|region| region.contains(seat));
        region.map_or(voters, |region| region.intersection(voters)).len()
    }
}
