//! Support for machines that keep their states in files.
//!
//! Each replica decides by itself what it moves to files, so replicas agree only in their content.
//! A command never reads a file. So recovery needs none, and a replica with a damaged file still
//! follows its log and votes. It keeps what it has until the state of another replica replaces it.

use alloc::vec::Vec;

use model::Out;
use protocols_order::raft;

use super::Groups;
use crate::interface::{Entry, GroupId, Message, Record};
use crate::machine::{Machine, Parent};

impl<M: Machine> Groups<M> {
    /// Changes how a replica keeps its state, but not what commands or reads find there.
    pub fn edit<T>(&mut self, id: GroupId, change: impl FnOnce(&mut M) -> T) -> Option<T> {
        let group = self.groups.get_mut(&id)?;
        self.size -= group.machine.size();
        let result = change(&mut group.machine);
        self.size += group.machine.size();
        Some(result)
    }

    /// Changes how the state that is being received for a group keeps its parts so far.
    pub fn edit_incoming<T>(&mut self, id: GroupId, change: impl FnOnce(&mut M) -> T) -> Option<T> {
        Some(change(&mut self.transfers.incoming.get_mut(&id)?.machine))
    }

    /// Makes recovery reach the present state of a replica before the next record of the process.
    /// Returns false if the replica has applied an entry that the next flush saves.
    pub fn save_applied<P: Parent<M>>(&mut self, id: GroupId, out: &mut Out<P>) -> bool {
        let Some(group) = self.groups.get_mut(&id) else { return false };
        if group.applied > group.raft.log().saved() {
            return false;
        }
        group.saved_slot = group.applied;
        out.save(Record::Applied(id, group.applied).into());
        true
    }

    /// Returns the bytes of all entries that this node has applied, and of all states that it has
    /// taken. It bounds the growth of machines and logs, and never falls.
    pub fn intake(&self) -> u64 {
        self.intake
    }

    /// Returns the bytes of all entries that this node has applied. It bounds the growth of logs.
    pub fn logged(&self) -> u64 {
        self.logged
    }

    /// Returns the states that are being received, each with its group. One that is given up
    /// vanishes without a record, and so do all at a start.
    pub fn incoming_states(&self) -> impl Iterator<Item = (GroupId, &M)> {
        self.transfers.incoming.iter().map(|(id, transfer)| (*id, &transfer.machine))
    }

    /// Returns the states that are being sent to other nodes. They still need their files.
    pub fn outgoing_states(&self) -> impl Iterator<Item = &M> {
        self.transfers.outgoing()
    }

    /// Lets this node drop new states, and all entries with data, as a congested network would. So
    /// a group that needs this node slows down, and any other goes on without it.
    pub fn set_congested(&mut self, is_congested: bool) {
        self.is_congested = is_congested;
    }

    /// Lets this node pause the transfers to it, and drop the entries that would
    /// [load](Machine::is_loaded_by) its files.
    pub fn set_short_of_memory<P: Parent<M>>(&mut self, is_short: bool, out: &mut Out<P>) {
        let was_short = core::mem::replace(&mut self.is_short_of_memory, is_short);
        if was_short && !is_short {
            self.resume_transfers(out);
        }
    }

    /// Asks for the state of another replica, to replace this node's damaged one. The caller
    /// repeats that with the next `attempt`. A leader must first hand its role over.
    pub fn repair<P: Parent<M>>(&mut self, id: GroupId, attempt: u64, out: &mut Out<P>) {
        let Some(group) = self.groups.get(&id) else { return };
        let mut others = group.members();
        others.retain(|member| *member != self.me && self.is_live(*member));
        // The leader comes first, because its state is never too old.
        let leader = self.claimant(id).map(|(leader, _)| leader);
        let sources = Vec::from_iter(leader.into_iter().chain(others));
        self.repairs.insert(id);
        if !sources.is_empty() && !self.transfers.incoming.contains_key(&id) {
            let source = sources[attempt as usize % sources.len()];
            // Harmless to forget: it promises nothing.
            out.send(source, Message::Missing(id).into());
        }
    }

    /// Returns whether a message of a group must be dropped. A replica applies nothing while it
    /// receives the state for its repair, or that would be too old in the end.
    pub(crate) fn holds_back(
        &self,
        id: GroupId,
        message: &raft::Message<Entry<M::Command>>,
    ) -> bool {
        let is_replaced = self.repairs.contains(&id) && self.transfers.incoming.contains_key(&id);
        let must_wait = |entry: &raft::Entry<Entry<M::Command>>| {
            let Some(Entry::Machine(command)) = entry.content.command() else { return false };
            let loads = || self.get(id).is_some_and(|it| it.machine.is_loaded_by(command));
            (self.is_congested && M::weight(command) > 0) || (self.is_short_of_memory && loads())
        };
        match message {
            raft::Message::Append { entries, .. } => is_replaced || entries.iter().any(must_wait),
            raft::Message::Commit { .. } => is_replaced,
            _ => false,
        }
    }
}
