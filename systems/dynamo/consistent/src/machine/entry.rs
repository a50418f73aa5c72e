//! What the log carries. Logs store these types, so new variants go at the end.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::channels::NodeNumber;
use serde::{Deserialize, Serialize};

use crate::batch::{Batch, Words, size};
use crate::keyspace::{Announcement, Serial, Use, Victim};

/// The approximate size of an entry without its commands, in bytes of memory.
const ENTRY_BYTES: usize = 128;

/// What the leader knows when it proposes a change. Replicas decide nothing by their own clocks or
/// settings.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Stamp {
    /// The milliseconds since 1970.
    pub now: u64,
    /// Whether the data has reached its limit, and no key may be evicted.
    pub is_full: bool,
}

/// A change with its stamp.
///
/// Entries with the same change are equal. The leader replaces the stamp, and a node must still
/// recognise its own entry in the log, or it would conclude that it has lost data.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    pub stamp: Stamp,
    pub change: Change,
}

/// A change of the keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Change {
    /// Runs the commands of clients. The log and its messages share them.
    Batch(Arc<Batch>),
    /// Deletes keys that have expired.
    Sweep,
    /// Changes the counts of a node's subscribers.
    Announce(Announcement),
    /// Drops the counts of a node that has been silent since this announcement.
    Dismiss(NodeNumber, Serial),
    /// Deletes the keys that the leader has chosen, because the data is at its limit.
    Evict(Vec<Victim>),
    /// Counts the reads of one node, so that every leader knows which keys to keep.
    Use(Vec<Use>),
    /// Begins format 2, in which fields can expire, and runs a batch.
    Upgrade(Arc<Batch>),
}

/// What one script has done in a rehearsal.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Performance {
    pub effects: Vec<Effect>,
    pub reply: Reply,
}

/// One write of a script.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Effect {
    /// A command in a database.
    Command(u8, Words),
    /// Keeps the source of a script under its digest.
    Keep(Bytes, Bytes),
    /// Forgets the script with this digest.
    Forget(Bytes),
    /// Forgets all scripts.
    ForgetAll,
}

impl Entry {
    pub fn batch(&self) -> Option<&Batch> {
        match &self.change {
            Change::Batch(batch) | Change::Upgrade(batch) => Some(batch),
            _ => None,
        }
    }

    pub fn has_script(&self) -> bool {
        self.batch().is_some_and(Batch::has_script)
    }

    pub fn bytes(&self) -> usize {
        ENTRY_BYTES
            + match &self.change {
                Change::Batch(batch) | Change::Upgrade(batch) => batch.bytes(),
                Change::Evict(victims) => size_of_val(&victims[..]),
                Change::Use(uses) => size_of_val(&uses[..]),
                Change::Announce(it) => it.counts.iter().map(|(topic, _)| topic.bytes()).sum(),
                Change::Sweep | Change::Dismiss(..) => 0,
            }
    }
}

impl PartialEq for Entry {
    fn eq(&self, other: &Entry) -> bool {
        self.change == other.change
    }
}

impl Eq for Entry {}

impl Hash for Entry {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.change.hash(state);
    }
}

impl Performance {
    pub fn bytes(&self) -> usize {
        self.reply.bytes() + self.effects.iter().map(Effect::bytes).sum::<usize>()
    }
}

impl Effect {
    pub fn bytes(&self) -> usize {
        size_of::<Effect>()
            + match self {
                Effect::Command(_, words) => size(words),
                Effect::Keep(digest, source) => digest.len() + source.len(),
                Effect::Forget(digest) => digest.len(),
                Effect::ForgetAll => 0,
            }
    }
}
