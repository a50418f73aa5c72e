//! Makes the survivor of a cluster without a majority its only member.
//!
//! The survivor acts as the leader of a new term. It commits its whole log, because the lost
//! members may have acknowledged any entry to a client. Then it appends the entries that remove all
//! other members. The cluster and the survivor keep their numbers, so old members that return are
//! refused like all removed ones. [`Survivor`] decides whether it does so.

use alloc::string::String;
use alloc::vec::Vec;

use model::order::Order;
use model::{NodeId, Process};

use super::Membership;
use crate::directory::{Directory, Member, MemberChange};
use crate::joiner::{Survivor, Takeover};
use crate::machine::Machine;
use crate::replica::{Command, Origin, Record, Replica};
use crate::sole_leader::SoleLeader;

/// The result of [`Membership::take_over`].
#[derive(Clone, Debug)]
pub struct TakeoverReport {
    /// What the member has decided.
    pub decision: Takeover,
    /// The members before that.
    pub former: Directory,
    /// The last slot that it has received from them.
    pub last_slot: u64,
    /// Sentences about what the system has lost beyond later slots.
    pub losses: Vec<String>,
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Membership<O, M> {
    /// Makes a member that has recovered, and has not started, the only one. `is_repeated` is
    /// [`Survivor::is_repeated`].
    ///
    /// Only memory changes, and this value must not start. After [`Takeover::Commit`], the caller
    /// replaces the log with a checkpoint of it. Later members get that state, which no command
    /// leads to; see [`Machine::skip_lost_history`].
    pub fn take_over(&mut self, leader: &SoleLeader<O>, is_repeated: bool) -> TakeoverReport {
        let founders = self.setup.founders.clone();
        let survivor = self.replica.survivor(leader, self.setup.me, founders, is_repeated);
        let former = survivor.directory.clone();
        let last_slot = survivor.last_slot;
        let (decision, _) = survivor.decide();
        let mut losses = Vec::new();
        if let Takeover::Commit(changes) = &decision {
            losses.extend(self.replica.go_on_alone(leader, changes.clone()).map(Into::into));
        }
        TakeoverReport { decision, former, last_slot, losses }
    }
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Applies all entries in memory, and describes the member `me` after them. The replica must
    /// not start afterwards.
    pub fn survivor(
        &mut self,
        leader: &SoleLeader<O>,
        me: NodeId,
        founders: Vec<Member>,
        is_repeated: bool,
    ) -> Survivor {
        self.recover(Record::Order(leader.commit_all(self.order())));
        Survivor {
            me,
            founders,
            directory: self.machine().directory().cloned().unwrap_or_default(),
            // A log without other members may be an older copy, which has lost history too.
            settled_voters: if is_repeated { self.order().settled_voters() } else { None },
            last_slot: self.order().last_slot(),
            is_repairing: self.is_repairing(),
            is_repeated,
        }
    }

    /// Commits these changes as the only voter, and calls [`Machine::skip_lost_history`], whose
    /// sentence it returns. Only memory changes: the caller replaces the log with a checkpoint.
    pub fn go_on_alone(
        &mut self,
        leader: &SoleLeader<O>,
        changes: Vec<MemberChange>,
    ) -> Option<&'static str> {
        for record in self.takeover_records(leader, changes) {
            self.recover(record);
        }
        let is_applied = self.applied() == self.order().last_slot();
        assert!(is_applied, "The checkpoint must leave no entry for a later member to replay.");
        let time = self.time();
        self.machine_mut().skip_lost_history(time)
    }

    /// Returns the records with which this replica commits these changes as the only voter.
    fn takeover_records(
        &self,
        leader: &SoleLeader<O>,
        changes: Vec<MemberChange>,
    ) -> Vec<<Self as Process>::Record> {
        // The number 0 marks a command for which no client waits.
        let origin = Origin { node: self.id(), incarnation: 0, number: 0 };
        let bodies = changes.into_iter().filter_map(M::member_change);
        let commands = bodies.map(|body| Command { origin, time: 0, body }).chain(self.drop_name());
        let of_order = leader.commit_alone(self.order(), self.id(), commands);
        let introductions = Record::Introductions(self.forced_introductions());
        [introductions].into_iter().chain(of_order.into_iter().map(Record::Order)).collect()
    }
}
