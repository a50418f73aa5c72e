//! One replica, and the members in its seats.
//!
//! Raft keeps its nodes in sets of 64, so the member with the number `n` has the seat `n % 64`. An
//! entry of the group's own log gives a seat to a new holder, after a configuration without that
//! seat is committed. Like a configuration, the entry counts as soon as it is in the log. So each
//! seat of a node's latest configuration means one member, and only that member's votes and
//! acknowledgements count there.

use alloc::vec::Vec;

use model::order::Order;
use model::{NodeId, NodeSet, Process};
use protocols_order::raft::{self, Base, Members, Position, Raft, Setup};

use crate::interface::{Entry, Farewell, GroupId, Origin, Settings, Ticks};
use crate::limits::Limits;
use crate::machine::Machine;

/// The slot of a group's first state. It is not 0, so that an empty log is behind every replica.
pub(crate) const FIRST_SLOT: u64 = 1;

/// The bytes that an entry takes besides its command.
const ENTRY_BYTES: usize = 32;

/// Returns the seat of a member. Two members with the same seat cannot be in one group at a time.
pub fn seat(member: NodeId) -> NodeId {
    NodeId(member.0 % NodeSet::CAPACITY as u16)
}

/// A node's replica of one group.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Group<M: Machine> {
    pub(crate) raft: Raft<Entry<M::Command>>,
    pub(crate) machine: M,
    pub(crate) applied: u64,
    /// The holders after the applied entries.
    pub(crate) origin: Origin,
    /// The holders after all entries.
    holders: Vec<NodeId>,
    pub(crate) is_leader: bool,
    /// The seat of the leader of its term, if it knows that.
    pub(crate) leader: Option<NodeId>,
    /// The seats that get the leader's own acknowledgement of its unsaved entries.
    pub(crate) waiting: NodeSet,
    /// Whether it leads, and has applied an entry of its term.
    pub(crate) is_serving: bool,
    pub(crate) is_dirty: bool,
    /// Whether the next flush tells the followers the commit index. Otherwise they learn it with
    /// the next entries.
    pub(crate) announces_commit: bool,
    /// The tick at which the election timer fires.
    pub(crate) election: Ticks,
    /// The ticks for which the heartbeat timer runs on if the followers have everything.
    pub(crate) active_for: Ticks,
    /// The last applied slot that was saved.
    pub(crate) saved_slot: u64,
    /// The bytes of the applied entries after `trim_to`.
    pub(crate) log_bytes: usize,
    /// The slot up to which the next trim discards entries.
    pub(crate) trim_to: u64,
}

/// What the application of an entry returns.
pub(crate) type Outcome<M> = (<M as Machine>::Output, Option<(GroupId, M)>);

impl<M: Machine> Group<M> {
    /// Returns the state machine.
    pub fn machine(&self) -> &M {
        &self.machine
    }

    /// Returns the last slot that the machine has applied.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns the term and the slot of the last entry of the log.
    pub fn last(&self) -> (u64, u64) {
        let last = self.raft.log().last();
        (last.term, last.index)
    }

    /// Returns the voters, unless they are changing now.
    pub fn voters(&self) -> Option<Vec<NodeId>> {
        self.raft.settled_voters().map(|seats| self.holders_of(seats))
    }

    /// Returns the members of the last committed configuration and of the later ones.
    pub fn members(&self) -> Vec<NodeId> {
        self.holders_of(self.named_seats())
    }

    /// Returns the members that vote before, during and after a change that is in progress.
    pub fn steady_voters(&self) -> Vec<NodeId> {
        let configurations = [self.base().members, self.raft.log().members()];
        let sets = configurations.iter().flat_map(|it| [it.voters, it.outgoing]);
        let is_steady =
            |place: &NodeId| sets.clone().all(|it| it.is_empty() || it.contains(*place));
        self.holders_of(configurations[0].voters.iter().filter(is_steady).collect())
    }

    /// Returns whether a member has a state and lacks at most `lag` entries, as far as the leader
    /// knows.
    pub fn has_caught_up(&self, member: NodeId, lag: u64) -> bool {
        let last = self.raft.last_slot_of(seat(member));
        last >= FIRST_SLOT && self.raft.last_slot().saturating_sub(last) <= lag
    }

    pub(crate) fn new(
        me: NodeId,
        settings: &Settings,
        limits: &Limits,
        machine: M,
        base: Base,
        origin: Origin,
    ) -> Self {
        let timeout = settings.tick * settings.election as u32;
        let mut raft = Raft::new(Setup {
            members: NodeSet::EMPTY,
            has_pre_vote: true,
            election_timeout: timeout..timeout * 3 / 2,
            heartbeat_interval: settings.tick,
            max_in_flight: limits.batches_in_flight,
            append_weight: settings.part_bytes,
            weight_of: weight::<M>,
            ..Setup::new(seat(me), 0)
        });
        raft.recover(raft::Record::Base(base));
        let slot = base.position.index;
        Group {
            raft,
            machine,
            applied: slot,
            holders: origin.holders.clone(),
            origin,
            is_leader: false,
            leader: None,
            waiting: NodeSet::EMPTY,
            is_serving: false,
            is_dirty: false,
            announces_commit: false,
            election: 0,
            active_for: 0,
            saved_slot: slot,
            log_bytes: 0,
            trim_to: slot,
        }
    }

    /// Applies the entry at the next slot.
    pub(crate) fn apply(
        &mut self,
        entry: Option<&Entry<M::Command>>,
        context: &M::Context,
    ) -> Option<Outcome<M>> {
        self.applied += 1;
        self.log_bytes += entry.map_or(ENTRY_BYTES, weight::<M>);
        match entry? {
            Entry::Machine(command) => Some(self.machine.apply(command, context)),
            Entry::Admit(member) => {
                admit(&mut self.origin.holders, *member);
                self.find_holders();
                None
            }
        }
    }

    /// Returns the base and the origin of a group that the last applied entry has split off.
    pub(crate) fn offspring(&self, id: GroupId) -> (Base, Origin) {
        let members = self.base().members;
        (first_base(members), Origin { holders: self.origin.holders.clone(), parent: Some(id) })
    }

    /// Returns the place in the log that belongs to the state.
    pub(crate) fn base(&self) -> Base {
        self.raft.log().base_at(self.applied).expect("A log keeps the position of its state.")
    }

    /// Derives the holders from the state and the log. Call it when the configuration changes.
    pub(crate) fn find_holders(&mut self) {
        self.holders.clone_from(&self.origin.holders);
        for entry in self.raft.log().entries_after(self.applied) {
            if let Some(Entry::Admit(member)) = entry.content.command() {
                admit(&mut self.holders, *member);
            }
        }
    }

    pub(crate) fn holder(&self, place: NodeId) -> NodeId {
        self.holders.iter().copied().find(|holder| seat(*holder) == place).unwrap_or(place)
    }

    pub(crate) fn is_seated(&self, member: NodeId) -> bool {
        self.holder(seat(member)) == member
    }

    /// Returns whether the latest configuration has this member.
    pub(crate) fn has_member(&self, member: NodeId) -> bool {
        self.raft.log().members().all().contains(seat(member)) && self.is_seated(member)
    }

    pub(crate) fn named_seats(&self) -> NodeSet {
        self.raft.configurations().map_or(NodeSet::EMPTY, |log| log.named)
    }

    /// Returns what this node has promised.
    pub(crate) fn farewell(&self) -> Farewell {
        let log = self.raft.log();
        let vote = self.raft.records_after(log.saved()).into_iter().find_map(|it| match it {
            raft::Record::Term { vote, .. } => vote,
            _ => None,
        });
        let last = log.position(log.saved()).expect("A log has its saved entries.");
        Farewell { term: self.raft.term(), vote, last }
    }

    fn holders_of(&self, seats: NodeSet) -> Vec<NodeId> {
        seats.iter().map(|place| self.holder(place)).collect()
    }
}

/// Returns the base of a new group.
pub(crate) fn first_base(members: Members) -> Base {
    Base { position: Position { index: FIRST_SLOT, term: 0 }, members }
}

/// Returns the bytes of some entries.
pub(crate) fn weight_of<M: Machine>(entries: &[raft::Entry<Entry<M::Command>>]) -> usize {
    entries.iter().filter_map(|entry| entry.content.command()).map(weight::<M>).sum()
}

fn weight<M: Machine>(entry: &Entry<M::Command>) -> usize {
    match entry {
        Entry::Machine(command) => ENTRY_BYTES + M::weight(command),
        Entry::Admit(_) => ENTRY_BYTES,
    }
}

fn admit(holders: &mut Vec<NodeId>, member: NodeId) {
    holders.retain(|holder| seat(*holder) != seat(member));
    holders.push(member);
}
