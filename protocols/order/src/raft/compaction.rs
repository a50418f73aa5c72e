//! Log compaction (Raft §7): a snapshot of the state replaces the entries that led to it.
//!
//! In the served store, the layer above has the state, discards entries, and sends the state to
//! nodes that lack some. But a node can also do that by itself, with the simplest state there is:
//! the list of all commands so far ([`Setup::kept_entries`]). The lab uses this, so that
//! simulations and explorations of Raft alone cover logs that begin in the middle.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::order::{Indication, Order};
use model::{NodeId, Out, Value};
use serde::{Deserialize, Serialize};

use super::{AppendResult, Base, Message, Raft, Record, Setup};

/// The state after a slot: the commands up to it, and the place from which the log continues.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Snapshot<V> {
    /// The place from which the log continues.
    pub base: Base,
    /// The commands of all slots up to there.
    pub commands: Vec<Option<V>>,
}

impl<V> Setup<V> {
    /// Returns whether the node itself has a state and compacts its log.
    pub(super) fn compacts(&self) -> bool {
        self.kept_entries.is_some()
    }
}

impl<V: Value> Raft<V> {
    /// Delivers a command, and adds it to the state if the node has one.
    pub(super) fn deliver(&mut self, slot: u64, command: Option<V>, out: &mut Out<Self>) {
        if self.setup.compacts() {
            self.commands.push(command.clone());
        }
        out.indicate(Indication::Deliver { slot, command });
    }

    /// Delivers the commands of the recovered state again. The log has those after it.
    pub(super) fn deliver_state(&self, out: &mut Out<Self>) {
        for (slot, command) in (1..).zip(self.commands.clone()) {
            out.indicate(Indication::Deliver { slot, command });
        }
    }

    /// Discards entries, except the last ones that were delivered.
    pub(super) fn compact(&mut self) {
        if let Some(kept) = self.setup.kept_entries {
            self.log.discard_up_to(self.commit.saturating_sub(kept));
        }
    }

    /// Returns the state, if the node has one.
    pub(super) fn snapshot(&self) -> Option<Snapshot<V>> {
        let base = self.log.base_at(self.commit).filter(|_| !self.commands.is_empty())?;
        Some(Snapshot { base, commands: self.commands.clone() })
    }

    /// Continues from a leader's state, unless this node has delivered all of its commands. It then
    /// only tells the leader so, which may have missed an earlier reply (Raft fig. 13).
    pub(super) fn install_snapshot(
        &mut self,
        from: NodeId,
        snapshot: Snapshot<V>,
        out: &mut Out<Self>,
    ) {
        if self.is_leader() {
            return; // No other node leads this term.
        }
        self.follow(from, out);
        let missed = snapshot.commands.get(self.commands.len()..).unwrap_or_default().to_vec();
        if missed.is_empty() || !self.setup.compacts() {
            return self.reply_to_append(from, AppendResult::Matched(self.commit), out);
        }
        let (base, first) = (snapshot.base, self.commit + 1);
        out.save(Record::Snapshot(snapshot));
        self.restore(base, out);
        for (slot, command) in (first..).zip(missed) {
            self.deliver(slot, command, out);
        }
    }

    /// Sends the state to a node that lacks discarded entries, or asks the layer above to do it.
    pub(super) fn provide_state(&self, node: NodeId, out: &mut Out<Self>) {
        match self.snapshot() {
            // Harmless to forget: the state consists of committed commands.
            Some(snapshot) => {
                out.send(node, Message::InstallSnapshot { term: self.term, snapshot });
            }
            None => out.indicate(Indication::NeedsState(node)),
        }
    }
}

impl<V> Display for Snapshot<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "up to {}", self.base)
    }
}
