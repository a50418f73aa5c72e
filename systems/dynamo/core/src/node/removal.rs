//! Decides whether a member may be removed without a handover.
//!
//! That loses the writes which only it has, but it must never lose a whole partition. A reachable
//! primary proves nothing: it may have joined, or lost its disk. So during an outage all nodes
//! report their *whole copies*: the replicas that are complete, or were so until the ring changed.
//!
//! Each partition needs a reachable primary, and a reachable node that has once fetched all of it.
//! A member that has handed its data over exits once the others know that, and waits 30 s for one
//! that is down.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::{NodeId, Out};
use protocols_detector::Status;

use super::Node;
use super::members::START_TICKS;
use super::message::Message;
use crate::key::Partition;
use crate::ring::Ring;
use crate::roster::Stage;

/// The ticks between two reports. SWIM takes longer to declare a member failed.
const REPORT_TICKS: u64 = 5;

impl Node {
    pub(super) fn remove(&mut self, node: NodeId, out: &mut Out<Self>) -> Result<(), String> {
        let roster = self.store.roster();
        let stage = roster.stage(node).filter(|stage| *stage < Stage::Removed);
        let stage = stage.ok_or_else(|| format!("{node} is no member"))?;
        if roster.active().all(|(other, _)| other == node) {
            return Err(format!("{node} is the last member with a part of the ring"));
        }
        // SWIM hears of a node that runs within a few periods, even from its start.
        let has_failed =
            self.verdict(node).map_or(self.ticks > 3 * START_TICKS, |it| it == Status::Failed);
        let is_cut_off = roster.holders().any(|it| !self.can_reach(it));
        let next = match (stage, self.can_reach(node), has_failed) {
            (Stage::Invited, ..) if is_cut_off && !self.reaches_all_copies() => {
                return Err(format!(
                    "{node} may have taken keys from a member that cannot be reached: start that \
                     member first, or ask another one"
                ));
            }
            (Stage::Invited, ..) => Stage::Removed,
            (_, false, true) if self.is_last_primary(node) || !self.reaches_all_copies() => {
                return Err(format!(
                    "no member that can be reached has a copy of some keys of {node}: start it \
                     again first, with an empty directory if its data is lost"
                ));
            }
            (_, false, true) => Stage::Removed,
            (_, true, _) => Stage::Leaving,
            _ => {
                return Err(format!("{node} cannot be reached, but has not failed yet: try again"));
            }
        };
        self.set_stage(node, next, out);
        Ok(())
    }

    /// Reports the whole copies of this node during an outage, and forgets all reports after it.
    pub(super) fn tick_copies(&mut self, out: &mut Out<Self>) {
        if self.peers.values().all(|peer| peer.is_reachable) {
            self.peers.values_mut().for_each(|peer| peer.copies.clear());
        } else if self.ticks.is_multiple_of(REPORT_TICKS) {
            let copies = Vec::from_iter(self.copies());
            for (node, _) in self.peers.iter().filter(|(_, it)| it.is_reachable) {
                out.send_durable(*node, Message::Copies(copies.clone()));
            }
        }
    }

    /// Iterates over the partitions of which this node has a whole copy.
    pub(super) fn copies(&self) -> impl Iterator<Item = Partition> {
        let replicas = self.store.replicas().iter();
        replicas
            .filter(|(at, it)| it.header().is_complete || self.former_copies.contains(at))
            .map(|(partition, _)| *partition)
    }

    /// Returns whether each partition has a whole copy at a node that can be reached.
    fn reaches_all_copies(&self) -> bool {
        let mut copies = BTreeSet::from_iter(self.copies());
        for peer in self.peers.values().filter(|peer| peer.is_reachable) {
            copies.extend(&peer.copies);
        }
        self.settings.layout.partitions().all(|partition| copies.contains(&partition))
    }

    /// Returns whether a member has a partition of which no primary can be reached.
    fn is_last_primary(&self, node: NodeId) -> bool {
        // The successors of a member that leaves may have nothing yet.
        let mut roster = self.store.roster().clone();
        for member in roster.0.values_mut().filter(|it| it.stage == Stage::Leaving) {
            member.stage = Stage::Active;
        }
        let ring = Ring::new(&roster, self.settings.layout);
        let mut all = self.settings.layout.partitions().map(|partition| ring.primaries(partition));
        all.any(|nodes| nodes.contains(&node) && !nodes.iter().any(|it| self.can_reach(*it)))
    }
}
