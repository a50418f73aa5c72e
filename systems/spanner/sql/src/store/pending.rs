//! The effects of NOTIFY, LISTEN and UNLISTEN, which wait for the commit of their transaction.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use spanner_values::Result;

use super::{Budget, Store};

/// The most bytes of the notifications of one transaction: half of what a listener may queue.
const MAX_PENDING_BYTES: usize = 64 << 20;

/// The memory of a notification or a command beside its texts.
const ENTRY_BYTES: usize = 128;

/// A notification. A value of the feed is a list of these.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Notification {
    pub database: u32,
    pub process_id: i32,
    pub channel: String,
    pub payload: String,
}

pub struct Pending {
    /// The notifications, in the order in which each was first sent.
    sent: Vec<Arc<Notification>>,
    known: BTreeSet<Arc<Notification>>,
    changes: Vec<Change>,
    budget: Budget,
}

/// A state to which [`Pending`] can return.
#[derive(Clone, Copy)]
pub struct PendingMark {
    sent: usize,
    changes: usize,
    bytes: usize,
}

enum Change {
    Listen(String),
    /// `None` stands for all channels.
    Unlisten(Option<String>),
}

impl Notification {
    /// Returns the memory that it takes.
    pub fn size(&self) -> usize {
        ENTRY_BYTES + self.channel.len() + self.payload.len()
    }
}

impl Pending {
    pub fn new(database: &Store) -> Pending {
        Pending {
            sent: Vec::new(),
            known: BTreeSet::new(),
            changes: Vec::new(),
            budget: database.budget(MAX_PENDING_BYTES),
        }
    }

    pub fn notifications(&self) -> &[Arc<Notification>] {
        &self.sent
    }

    /// Adds a notification, unless it is a duplicate.
    pub fn send(&mut self, notification: Notification) -> Result<()> {
        if !self.known.contains(&notification) {
            self.budget.take(notification.size())?;
            let notification = Arc::new(notification);
            self.known.insert(notification.clone());
            self.sent.push(notification);
        }
        Ok(())
    }

    pub fn listen(&mut self, channel: &str) -> Result<()> {
        self.budget.take(ENTRY_BYTES + channel.len())?;
        self.changes.push(Change::Listen(channel.into()));
        Ok(())
    }

    pub fn unlisten(&mut self, channel: Option<&str>) -> Result<()> {
        self.budget.take(ENTRY_BYTES + channel.map_or(0, str::len))?;
        self.changes.push(Change::Unlisten(channel.map(String::from)));
        Ok(())
    }

    /// Returns the channels of a session after the commit, unless there was no command for them.
    pub fn changed_channels(&self, before: &BTreeSet<String>) -> Option<BTreeSet<String>> {
        if self.changes.is_empty() {
            return None;
        }
        let mut channels = before.clone();
        for change in &self.changes {
            match change {
                Change::Listen(channel) => _ = channels.insert(channel.clone()),
                Change::Unlisten(Some(channel)) => _ = channels.remove(channel),
                Change::Unlisten(None) => channels.clear(),
            }
        }
        Some(channels)
    }

    pub fn mark(&self) -> PendingMark {
        PendingMark { sent: self.sent.len(), changes: self.changes.len(), bytes: self.budget.used }
    }

    pub fn roll_back(&mut self, mark: PendingMark) {
        for notification in self.sent.drain(mark.sent.min(self.sent.len())..) {
            self.known.remove(&notification);
        }
        self.changes.truncate(mark.changes);
        self.budget.shrink(mark.bytes);
    }
}
