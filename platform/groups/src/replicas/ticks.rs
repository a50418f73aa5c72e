//! The timers of the groups that are not idle, and the trimming of logs.

use alloc::vec::Vec;

use model::order::Order;
use model::{NodeSet, Out, Process};
use protocols_order::raft::{self, Timer};

use super::Groups;
use crate::group::seat;
use crate::interface::{GroupId, Record, Ticks};
use crate::machine::{Machine, Parent};

/// The ticks for which a leader repeats its commit index after the followers have all entries.
pub(crate) const QUIET_TICKS: Ticks = 2;

/// When the logs were trimmed.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Trim {
    at: Ticks,
    /// The bytes of all entries that the node had applied by then.
    logged: u64,
}

impl<M: Machine> Groups<M> {
    /// Lets one tick pass.
    pub fn tick<P: Parent<M>>(&mut self, out: &mut Out<P>) {
        self.now += 1;
        self.beat(out);
        for id in Vec::from_iter(self.watched.iter().copied()) {
            self.watch(id, out);
        }
        for id in Vec::from_iter(self.active.iter().copied()) {
            self.heartbeat(id, out);
        }
        self.tick_transfers(out);
        if self.now.is_multiple_of(self.settings.election) {
            self.save_applied_slots(out);
        }
        if self.now - self.last_trim.at >= self.settings.log_ticks {
            self.trim();
        }
    }

    /// Flushes a group that this node leads, and runs its heartbeat timer for at least this long.
    pub(crate) fn activate(&mut self, id: GroupId, ticks: Ticks) {
        let Some(group) = self.groups.get_mut(&id).filter(|group| group.is_leader) else { return };
        if group.active_for == 0 {
            self.active.insert(id);
        }
        group.active_for = group.active_for.max(ticks);
        if !core::mem::replace(&mut group.is_dirty, true) {
            self.dirty.push(id);
        }
    }

    /// Fires a group's election timer if it is due, unless a live peer leads the group.
    fn watch<P: Parent<M>>(&mut self, id: GroupId, out: &mut Out<P>) {
        let Some(group) = self.groups.get(&id).filter(|group| !group.is_leader) else {
            self.watched.remove(&id);
            return;
        };
        if self.now < group.election {
            return;
        }
        let own = group.raft.term();
        if let Some((leader, term)) = self.claimant(id) {
            // Raft answers a leader of an earlier term, which then steps down.
            self.receive(leader, id, raft::Message::Heartbeat { term, round: 0 }, out);
            if term >= own {
                self.watched.remove(&id);
                return;
            }
        }
        self.step(id, self.me, out, |raft, out| raft.timer(Timer::Election, out));
    }

    /// Fires a group's heartbeat timer, by which Raft repeats entries and checks its quorum.
    fn heartbeat<P: Parent<M>>(&mut self, id: GroupId, out: &mut Out<P>) {
        let Some(group) = self.groups.get(&id) else {
            self.active.remove(&id);
            return;
        };
        let (members, last) = (group.raft.log().members(), group.raft.last_slot());
        let live: NodeSet =
            members.all().iter().filter(|place| self.is_live(group.holder(*place))).collect();
        let is_quiet = group.applied == last
            && members.has_quorum(live)
            && live.iter().all(|place| group.raft.last_slot_of(place) == last);
        if group.is_leader {
            let me = seat(self.me);
            self.step(id, self.me, out, |raft, out| {
                let reply = raft::Message::HeartbeatReply { term: raft.term(), round: 0 };
                for place in live.iter().filter(|place| *place != me) {
                    raft.message(place, reply.clone(), out);
                }
                raft.timer(Timer::Heartbeat, out);
            });
            self.activate(id, 1);
        }
        let Some(group) = self.groups.get_mut(&id) else { return };
        group.announces_commit = true;
        group.active_for = if group.is_leader { group.active_for - u64::from(is_quiet) } else { 0 };
        if group.active_for == 0 {
            self.active.remove(&id);
        }
    }

    /// Saves how far the groups have come that have fallen idle. The others do so with their next
    /// entries. A survivor then knows which of its entries are committed.
    fn save_applied_slots<P: Parent<M>>(&mut self, out: &mut Out<P>) {
        for (id, group) in &mut self.groups {
            if group.saved_slot < group.applied && group.applied <= group.raft.log().saved() {
                group.saved_slot = group.applied;
                out.save(Record::Applied(*id, group.applied).into());
            }
        }
    }

    /// Trims the logs if more than so many bytes were applied since the last trim.
    pub fn trim_after(&mut self, bytes: u64) {
        if self.logged - self.last_trim.logged > bytes {
            self.trim();
        }
    }

    /// Discards the entries that were applied before the last trim. That happens by itself
    /// [`log_ticks`](crate::Settings::log_ticks) after it. Two trims in short succession would
    /// leave nothing for a follower that has paused.
    pub fn trim(&mut self) {
        self.last_trim = Trim { at: self.now, logged: self.logged };
        self.untrimmed.retain(|id| {
            let Some(group) = self.groups.get_mut(id) else { return false };
            let needed = self.transfers.oldest_slot(*id).unwrap_or(u64::MAX);
            group.raft.discard_up_to(group.trim_to.min(needed));
            if group.log_bytes <= self.settings.kept_bytes {
                return group.trim_to > needed;
            }
            if needed == u64::MAX {
                (group.trim_to, group.log_bytes) = (group.applied, 0);
            }
            true
        });
    }
}
