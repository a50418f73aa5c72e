//! What a state tells its own node. It is no part of the replicated state.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use dynamo_types::channels::{NodeNumber, Publication};
use serde::{Deserialize, Serialize};

use crate::batch::Outcome;

/// Something that the clients of a node may wait for.
#[derive(Clone, Debug)]
pub enum Event {
    /// A key with this hash has changed, in any database.
    Changed(u64),
    /// Whole databases have changed.
    Replaced,
    /// The batch with this ticket has left the queue.
    Finished(u64, Outcome),
    /// Something concerns subscribers.
    Channels(ChannelEvent),
}

/// Something that concerns the subscribers of some nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum ChannelEvent {
    /// A message is for these nodes.
    Published(Publication, BTreeSet<NodeNumber>),
    /// The log has this announcement of a node.
    Announced(NodeNumber, Serial),
    /// The log has dropped the counts of a node.
    Dismissed(NodeNumber),
}

/// The identity of a node's announcement of its subscribers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Serial {
    /// A number that differs between the starts of its node.
    pub start: u64,
    /// Its place among the announcements of that start.
    pub number: u64,
}

/// The events since the node has last looked. A state that no node has looked at keeps none.
#[derive(Clone, Debug, Default)]
pub struct Events(Option<Vec<Event>>);

impl Events {
    pub fn push(&mut self, event: Event) {
        if let Some(events) = &mut self.0 {
            events.push(event);
        }
    }

    /// Returns the events since the last call, or `None` if this state has replaced the one that
    /// got that call.
    pub fn take(&mut self) -> Option<Vec<Event>> {
        self.0.replace(Vec::new())
    }
}

impl PartialEq for Events {
    fn eq(&self, _: &Events) -> bool {
        true
    }
}

impl Eq for Events {}

impl Hash for Events {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
