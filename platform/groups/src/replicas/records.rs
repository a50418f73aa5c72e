//! Recovery from the shared log, and the checkpoints that replace it.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::iter;

use bytes::Bytes;
use model::Process;
use model::order::Order;
use protocols_order::raft::{self, Base};

use super::Groups;
use crate::group::Group;
use crate::interface::{Farewell, GroupId, Origin, Record};
use crate::machine::Machine;

impl<M: Machine> Groups<M> {
    /// Replays one durable record.
    pub fn recover(&mut self, record: Record<M::Command, M::Part>) {
        match record {
            Record::Raft(id, record) => {
                if let Some(group) = self.groups.get_mut(&id) {
                    group.raft.recover(record);
                }
            }
            Record::Applied(id, slot) => self.replay(id, slot),
            Record::Part(id, index, part) => {
                let incoming = self.transfers.incoming.entry(id).or_default();
                if index == 0 {
                    *incoming = Default::default();
                }
                incoming.machine.add_part(&part);
                incoming.parts += 1;
            }
            Record::Install(id, base, origin) => {
                let machine = self.transfers.incoming.remove(&id).unwrap_or_default().machine;
                self.insert(id, machine, base, origin);
            }
            Record::Left(id, farewell) => {
                self.size -= self.groups.remove(&id).map_or(0, |group| group.machine.size());
                self.repairs.remove(&id);
                self.left.insert(id, farewell);
            }
        }
    }

    /// Returns the records that recover all groups. The call is quick, because the parts of the
    /// states are made only when they are read.
    pub fn checkpoint(&self) -> impl Iterator<Item = Record<M::Command, M::Part>> + use<M> {
        let limit = self.settings.part_bytes;
        let left = Vec::from_iter(self.left.iter().map(|(id, it)| Record::Left(*id, *it)));
        let groups = Vec::from_iter(self.groups.iter().map(|(id, group)| {
            let log = group.raft.records_after(group.applied);
            (*id, group.machine.clone(), group.base(), group.origin.clone(), log)
        }));
        let groups = groups.into_iter().flat_map(move |(id, machine, base, origin, log)| {
            let log = log.into_iter().map(move |record| Record::Raft(id, record));
            of_state(id, machine, base, origin, limit).chain(log)
        });
        // The log continues with the next part of each.
        let incoming = self.transfers.incoming.iter().map(|(id, it)| (*id, it.machine.clone()));
        let incoming = Vec::from_iter(incoming).into_iter();
        let incoming = incoming.flat_map(move |(id, machine)| parts_of(id, machine, limit));
        left.into_iter().chain(groups).chain(incoming)
    }

    /// Checks that groups which were recovered from this node's disk keep all its promises.
    ///
    /// # Errors
    /// Returns the first difference.
    pub fn check_disk(&self, disk: &Self) -> Result<(), String> {
        let promises = |groups: &Self| -> Vec<(GroupId, Farewell)> {
            let kept = groups.groups.iter().map(|(id, group)| (*id, group.farewell()));
            kept.chain(groups.left.iter().map(|(id, it)| (*id, *it))).collect()
        };
        let (recovered, actual) = (promises(disk), promises(self));
        if recovered != actual {
            return Err(format!("the promises {recovered:?} instead of {actual:?}"));
        }
        let differs = |(id, old): &(&GroupId, &Group<M>)| {
            let own = self.get(**id).filter(|it| it.applied == old.applied);
            own.is_some_and(|it| !it.machine.agrees_with(&old.machine))
        };
        disk.groups.iter().find(differs).map_or(Ok(()), |(id, _)| Err(format!("another {id}")))
    }

    /// Sets the state of a group, and creates its replica if there is none.
    pub(crate) fn insert(&mut self, id: GroupId, machine: M, base: Base, origin: Origin) {
        self.size += machine.size();
        self.intake += machine.size();
        self.repairs.remove(&id);
        let Some(group) = self.groups.get_mut(&id) else {
            let mut group =
                Group::new(self.me, &self.settings, &self.limits, machine, base, origin);
            if let Some(Farewell { term, vote, .. }) = self.left.remove(&id) {
                group.raft.recover(raft::Record::Term { term, vote });
            }
            self.groups.insert(id, group);
            return;
        };
        self.size -= group.machine.size();
        group.raft.recover(raft::Record::Base(base));
        (group.machine, group.origin) = (machine, origin);
        (group.applied, group.saved_slot) = (base.position.index, base.position.index);
        group.find_holders();
    }

    /// Creates the group of a split and returns true, unless this node has got it in another way.
    pub(crate) fn insert_offspring(
        &mut self,
        id: GroupId,
        machine: M,
        base: Base,
        origin: Origin,
    ) -> bool {
        let is_new = !self.groups.contains_key(&id) && !self.left.contains_key(&id);
        if is_new {
            self.insert(id, machine, base, origin);
        }
        is_new
    }

    fn replay(&mut self, id: GroupId, slot: u64) {
        while let Some(group) = self.groups.get_mut(&id).filter(|group| group.applied < slot) {
            group.raft.recover(raft::Record::Commit(slot));
            let Some(entry) = group.raft.replay(group.applied + 1) else { return };
            self.size -= group.machine.size();
            let outcome = group.apply(entry.as_ref(), &self.context);
            self.size += group.machine.size();
            group.saved_slot = group.applied;
            if let Some((_, Some((child, machine)))) = outcome {
                let (base, origin) = group.offspring(id);
                self.insert_offspring(child, machine, base, origin);
            }
        }
    }
}

/// Returns the records that set the state of a group.
pub(crate) fn of_state<M: Machine>(
    id: GroupId,
    machine: M,
    base: Base,
    origin: Origin,
    limit: usize,
) -> impl Iterator<Item = Record<M::Command, M::Part>> {
    parts_of(id, machine, limit).chain([Record::Install(id, base, origin)])
}

fn parts_of<M: Machine>(
    id: GroupId,
    machine: M,
    limit: usize,
) -> impl Iterator<Item = Record<M::Command, M::Part>> {
    let mut place = Some(Bytes::new());
    let parts = iter::from_fn(move || {
        let (part, next) = machine.part(&place.take()?, limit);
        place = next;
        Some(part)
    });
    parts.enumerate().map(move |(index, part)| Record::Part(id, index, part))
}
