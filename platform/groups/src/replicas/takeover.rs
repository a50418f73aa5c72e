//! How the survivor of a lost majority becomes the only member of its groups. The groups have
//! recovered, and never start: a checkpoint of them replaces the log.

use alloc::sync::Arc;
use alloc::vec::Vec;

use model::Process;
use model::order::Order;
use protocols_order::raft::{self, Base, Members, Position};

use super::{Groups, seats};
use crate::group::Group;
use crate::interface::{Entry, GroupId, Origin, Record};
use crate::machine::Machine;

impl<M: Machine> Groups<M> {
    /// Applies every entry, because the lost members may have committed any of them.
    pub fn apply_whole_logs(&mut self) {
        let ends = self.groups.iter().map(|(id, group)| Record::Applied(*id, group.last().1));
        for record in Vec::from_iter(ends) {
            self.recover(record);
        }
    }

    /// Returns whether no other node can have entries of a group that this node lacks.
    pub fn is_sole_member(&self, group: &Group<M>) -> bool {
        group.raft.log().members().all() == seats(&[self.me])
    }

    /// Keeps only these groups, with these states, and with this node as their only member.
    ///
    /// # Panics
    /// Panics if this node lacks one of the groups.
    pub fn take_over(&mut self, states: Vec<(GroupId, M)>) {
        let former = core::mem::take(&mut self.groups);
        self.transfers.incoming.clear();
        self.size = 0;
        for (id, machine) in states {
            let old = &former[&id].raft;
            let term = old.term() + 1;
            let position = Position { index: old.last_slot() + 1, term };
            let base = Base { position, members: Members::voting(seats(&[self.me])) };
            let origin = Origin { holders: Vec::from([self.me]), parent: None };
            self.size += machine.size();
            let mut group =
                Group::new(self.me, &self.settings, &self.limits, machine, base, origin);
            group.raft.recover(raft::Record::Term { term, vote: None });
            self.groups.insert(id, group);
        }
    }
}

impl<M: Machine> Group<M> {
    /// Returns the commands in the log. After recovery, they are all since the last checkpoint.
    pub fn logged_commands(&self) -> impl Iterator<Item = &M::Command> {
        self.commands_up_to(self.raft.last_slot()).map(|command| &**command)
    }

    /// Returns the applied commands that the log still has, which a checkpoint omits.
    pub fn applied_commands(&self) -> impl Iterator<Item = &Arc<M::Command>> {
        self.commands_up_to(self.applied)
    }

    fn commands_up_to(&self, slot: u64) -> impl Iterator<Item = &Arc<M::Command>> {
        let base = self.raft.log().base().index;
        let entries = self.raft.log().entries_after(base).iter().take((slot - base) as usize);
        entries.filter_map(|it| match it.content.command()? {
            Entry::Machine(command) => Some(command),
            Entry::Admit(_) => None,
        })
    }
}
