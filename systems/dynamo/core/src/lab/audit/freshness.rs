//! A coordinator executes no write that may have waited through a pause or a partition. Its client
//! may have gone on elsewhere, and its origin may not be left to store a fence.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Moment, NodeId, NodeSet};

use super::{REQUEST_BITS, Step};
use crate::Node;
use crate::node::Message;

/// A pause after which the others have surely given up on a simulated node.
const PAUSE: Duration = Duration::from_millis(500);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Freshness {
    last_step: Option<Moment>,
    /// The members that have answered a survey since the last pause or partition.
    answered: NodeSet,
    /// The origin of each forwarded write, and whether that write is known to be recent.
    writes: BTreeMap<u64, (NodeId, bool)>,
}

impl Freshness {
    pub fn receive(&mut self, node: &Node, from: NodeId, message: &Message, now: Moment) {
        self.note_time(now);
        match message {
            Message::Offers { .. } => _ = self.answered.insert(from),
            Message::Forward(forward) if forward.request.action.writes() => {
                // A node that still joins gets no surveys.
                let is_joining = node.store().roster().holders().all(|it| it != from);
                let (_, is_recent) = self.writes.entry(forward.tag).or_insert((from, false));
                *is_recent |= is_joining || self.answered.contains(from);
            }
            _ => {}
        }
    }

    pub(super) fn check(&mut self, step: &Step<'_>) -> Result<(), String> {
        self.note_time(step.now);
        for update in step.own_writes() {
            let tags = update.change.added.iter().map(|it| it.version.stamp.tag & REQUEST_BITS);
            let mut writes = tags.filter_map(|tag| self.writes.get(&tag));
            if let Some((origin, _)) = writes.find(|(_, is_recent)| !is_recent) {
                return Err(format!("executes {update}, which {origin} may have abandoned"));
            }
        }
        self.keep_members(step.reachable);
        Ok(())
    }

    pub fn forget_ended(&mut self, node: &Node) {
        if !node.is_coordinating() {
            self.writes.clear();
        }
    }

    fn note_time(&mut self, now: Moment) {
        if self.last_step.replace(now).is_some_and(|last| last + PAUSE < now) {
            self.keep_members(NodeSet::EMPTY);
        }
    }

    /// Doubts the writes of all but some members.
    fn keep_members(&mut self, members: NodeSet) {
        self.answered = self.answered.intersection(members);
        for (origin, is_recent) in self.writes.values_mut() {
            *is_recent &= members.contains(*origin);
        }
    }
}
