//! Whether a disk may be lost whose writes the members have not yet fetched again.
//!
//! A write is on two disks, so all members but one can show that a key is absent. That fails if
//! the other disk is lost: its member has started empty, or it was given up.

use alloc::collections::{BTreeMap, BTreeSet};

use model::NodeId;

use super::Node;
use crate::key::Partition;
use crate::roster::{Roster, Stage};

/// What a node has seen of the members since its start.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Losses {
    /// The members that it has seen join, and not restart. They are empty, but have lost nothing.
    newcomers: BTreeSet<NodeId>,
    /// The last start of each member.
    boots: BTreeMap<NodeId, u64>,
    /// The number of removed members when it last had fetched its partitions from all others.
    fetched_removals: usize,
}

impl Losses {
    pub fn note_join(&mut self, node: NodeId) {
        self.newcomers.insert(node);
    }

    pub fn note_boot(&mut self, node: NodeId, boot: u64) {
        if self.boots.insert(node, boot).is_some_and(|earlier| earlier != boot) {
            self.newcomers.remove(&node);
        }
    }

    /// Notes that this node has fetched from all members of a roster.
    pub fn note_fetched(&mut self, roster: &Roster) {
        self.fetched_removals = removals(roster);
    }
}

impl Node {
    /// Notes the members that join with a new roster. To a node without data, all may seem new.
    pub(super) fn note_joins(&mut self, roster: &Roster) {
        if self.copies().next().is_none() {
            return;
        }
        for (node, _) in roster.active() {
            if self.store.roster().stage(node) <= Some(Stage::Invited) {
                self.losses.note_join(node);
            }
        }
    }

    /// Returns whether the members that can be reached may have lost a copy of a partition.
    pub(super) fn may_have_lost_disk(&self, partition: Partition) -> bool {
        // The roster does not say whether a removed member has handed its data over.
        let is_primary = self.ring.is_primary(self.me, partition);
        let fetched_removals = if is_primary { self.losses.fetched_removals } else { 0 };
        if removals(self.store.roster()) > fetched_removals {
            return true;
        }
        let others = self.exchanges.keys().copied().filter(|node| self.can_reach(*node));
        let mut members = others.chain([self.me]);
        members.any(|node| self.may_be_empty(node) && !self.losses.newcomers.contains(&node))
    }

    /// Returns whether a node has no whole copy of any partition, or has not reported one yet.
    fn may_be_empty(&self, node: NodeId) -> bool {
        match self.peers.get(&node) {
            Some(peer) => peer.copies.is_empty(),
            None => self.copies().next().is_none(),
        }
    }
}

fn removals(roster: &Roster) -> usize {
    roster.0.values().filter(|member| member.stage == Stage::Removed).count()
}
