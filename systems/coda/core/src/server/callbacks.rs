//! The clients that wait for the volume to change.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// The watches of one server, each under a ticket.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Callbacks {
    /// The version that the replica of this server has shown last.
    version: u64,
    /// The version that the client of each watch knows.
    watches: BTreeMap<u64, u64>,
}

impl Callbacks {
    /// Begins a watch, and returns its ticket. Returns `None` if its callback is due already.
    pub fn watch(&mut self, known: u64) -> Option<u64> {
        if self.version > known {
            return None;
        }
        let ticket = self.watches.last_key_value().map_or(0, |(last, _)| last + 1);
        self.watches.insert(ticket, known);
        Some(ticket)
    }

    /// Returns whether the driver must look at the version of its replica.
    pub fn is_awaited(&self) -> bool {
        !self.watches.is_empty()
    }

    /// Notes the version of the replica, and returns the watches whose callbacks are due.
    pub fn note_version(&mut self, version: u64) -> Vec<u64> {
        self.version = version;
        self.watches.keys().copied().filter(|ticket| self.is_due(*ticket)).collect()
    }

    /// Returns whether the callback of a watch is due.
    pub fn is_due(&self, ticket: u64) -> bool {
        self.watches.get(&ticket).is_some_and(|known| self.version > *known)
    }

    /// Ends a watch, whether or not it is due. Its ticket may then be used again.
    pub fn end(&mut self, ticket: u64) {
        assert!(self.watches.remove(&ticket).is_some(), "A watch ends once.");
    }
}
