//! The state of a leader, its heartbeats, and the end of its leadership.

use model::{NodeId, NodeMap, NodeSet, Out, Value};

use super::progress::{Progress, Stage};
use super::reads::Reads;
use super::{Mandate, Role, Setup, Timer, Zab};
use crate::raft::Members;

/// The state that only a leader has, from discovery on.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Leader {
    pub phase: Phase,
    /// The last slot of the initial history.
    pub initial: u64,
    /// The progress of every member, including this node.
    pub followers: NodeMap<Progress>,
    pub reads: Reads,
    /// The members that the layer above has requested and that are not in the log yet.
    pub pending_members: Option<Members>,
    /// The node that is to lead next.
    pub successor: Option<NodeId>,
    /// Whether it was asked to take over since the last heartbeat.
    pub has_asked_successor: bool,
    /// The nodes that have replied to a Ping since the last check of the quorum.
    pub contacts: NodeSet,
    /// The number of heartbeats since that check.
    heartbeats: u32,
}

/// The phase of a leader.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) enum Phase {
    Discovery {
        mandate: Mandate,
        /// The nodes that have promised the epoch and have no later history.
        promises: NodeSet,
        /// The other nodes that want the same epoch.
        rivals: NodeSet,
    },
    Synchronisation,
    Broadcast,
}

impl Leader {
    pub fn new(mandate: Mandate, members: Members, initial: u64) -> Leader {
        let mut leader = Leader {
            phase: Phase::Discovery { mandate, promises: NodeSet::EMPTY, rivals: NodeSet::EMPTY },
            initial,
            followers: NodeMap::new(),
            reads: Reads::default(),
            pending_members: None,
            successor: None,
            has_asked_successor: false,
            contacts: NodeSet::EMPTY,
            heartbeats: 0,
        };
        leader.track(members);
        leader
    }

    /// Tracks exactly these members. A removed member is forgotten.
    pub fn track(&mut self, members: Members) {
        self.followers.retain(|node, _| members.all().contains(*node));
        members.all().iter().for_each(|node| _ = self.followers.get_or_default(node));
    }

    /// Returns the members at this stage.
    pub fn members_at(&self, stage: Stage) -> NodeSet {
        let at_stage = self.followers.iter().filter(|(_, progress)| progress.stage == stage);
        at_stage.map(|(node, _)| *node).collect()
    }

    /// Returns the highest value of a number that a quorum has reached.
    pub fn reached(&self, members: Members, number: fn(&Progress) -> u64) -> u64 {
        members.reached(|node| self.followers.get(&node).map_or(0, number), 0)
    }
}

impl<V: Value> Zab<V> {
    pub(super) fn reset_heartbeat_timer(&self, out: &mut Out<Self>) {
        let interval = self.setup.heartbeat_interval;
        out.set(Timer::Heartbeat, interval..interval);
    }

    /// Repeats what may have been lost, and pings the members.
    pub(super) fn heartbeat(&mut self, out: &mut Out<Self>) {
        let (me, saved, limit) = (self.me(), self.log.saved(), self.setup.max_silent_heartbeats);
        let Some(&Leader { phase, .. }) = self.leading() else { return };
        self.reset_heartbeat_timer(out);
        if let Phase::Discovery { mandate, rivals, .. } = phase {
            // Rivals may have split the promises. The one with the highest number tries again.
            return match rivals.iter().max().is_some_and(|rival| rival < me) {
                true => self.begin_discovery(self.accepted_epoch, mandate, out),
                false => self.request_promises(mandate, out),
            };
        }
        let Role::Leading(leader) = &mut self.role else { return };
        leader.has_asked_successor = false;
        let Setup { weight_of, message_weight, .. } = *self.setup;
        for progress in leader.followers.values_mut() {
            let is_heavy =
                self.log.is_heavy_after(progress.known_slot(), weight_of, message_weight);
            progress.note_heartbeat(limit, is_heavy);
        }
        let unknown = leader.members_at(Stage::Unknown);
        // The layer above may drop acknowledgements for a while; see `Order::counts_for_quorum`.
        if leader.followers.get(&me).is_some_and(|own| !own.has_reached(saved, 0)) {
            self.acknowledge(me, out);
        }
        unknown.iter().filter(|node| *node != me).for_each(|node| self.invite(node, out));
        self.send_pings(out);
        self.check_quorum(out);
    }

    /// Steps down if no quorum has replied in time: another leader may have been elected, and
    /// clients should find it.
    fn check_quorum(&mut self, out: &mut Out<Self>) {
        let timeout = self.quorum_timeout();
        let (members, me, setup) = (self.members(), self.me(), &self.setup);
        let Role::Leading(leader) = &mut self.role else { return };
        leader.heartbeats += 1;
        let waited = setup.heartbeat_interval * leader.heartbeats;
        if waited < setup.election_timeout.start {
            return;
        }
        // A successor that could not take over in this time never will.
        leader.successor = None;
        leader.contacts.insert(me);
        if members.has_quorum(leader.contacts) {
            leader.heartbeats = 0;
            leader.contacts = NodeSet::EMPTY;
            self.backoff.note_quorum(waited, setup.election_timeout.start);
        } else if waited >= timeout {
            self.look(out);
        }
    }

    /// Prepares to hand the leadership over: this leader accepts no more commands, and `successor`
    /// begins the next epoch as soon as it has the whole history.
    pub(super) fn transfer_to(&mut self, successor: NodeId) {
        let can_lead = self.members().voters.contains(successor) && successor != self.me();
        if let Some(leader) = self.role.broadcasting().filter(|_| can_lead) {
            (leader.successor, leader.has_asked_successor) = (Some(successor), false);
            leader.heartbeats = 0;
        }
    }
}

impl Role {
    /// Returns the state of a leader in the broadcast phase.
    pub(super) fn broadcasting(&mut self) -> Option<&mut Leader> {
        match self {
            Role::Leading(leader) if leader.phase == Phase::Broadcast => Some(leader),
            _ => None,
        }
    }
}
