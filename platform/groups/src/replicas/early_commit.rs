//! Lets a follower commit an entry a round trip before its leader could tell it.
//!
//! An entry is committed once a quorum has stored it in its own term (Raft §5.4.2), whoever counts
//! the copies. In a group of three, the leader and one follower are a quorum. So the leader sends
//! the acknowledgement of its own copy to a follower that waits, and that one adds its own.
//!
//! The follower's configuration may lack a change that the leader has appended later. The leader
//! could have counted the same two copies before that change, so this is safe too.
//!
//! The acknowledgement is Raft's `AppendReply`.

use model::order::Order;
use model::{NodeId, NodeSet, Out, Process};
use protocols_order::raft::{self, AppendResult};

use super::Groups;
use crate::group::{Group, seat};
use crate::interface::{Entry, GroupId, Message};
use crate::machine::{Machine, Parent};

impl<M: Machine> Groups<M> {
    /// Lets a member apply the commands so far as early as it can, if this node leads the group.
    /// That has an effect only if the two are a quorum, and no message is lost.
    pub fn commit_early_at(&mut self, id: GroupId, member: NodeId) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        if member != self.me && group.is_seated(member) && group.is_quorum(self.me, member) {
            group.waiting.insert(seat(member));
        }
    }

    /// As a follower, counts the leader's copy of some entries, and then its own. Returns false
    /// for any other message.
    pub(crate) fn count_copy<P: Parent<M>>(
        &mut self,
        from: NodeId,
        id: GroupId,
        message: &raft::Message<Entry<M::Command>>,
        out: &mut Out<P>,
    ) -> bool {
        let me = self.me;
        let Some(group) = self.groups.get(&id) else { return false };
        let Some(leader) = group.leader.filter(|leader| *leader != seat(me)) else {
            // Raft would take this node for the leader.
            return from == me && matches!(message, raft::Message::Commit { .. });
        };
        let completes_quorum = |term: u64, slot: u64| {
            term == group.raft.term()
                && slot > group.applied
                && group.raft.log().term_at(slot) == Some(term)
                && group.is_quorum(me, leader)
        };
        match *message {
            raft::Message::AppendReply { term, result: AppendResult::Matched(commit) }
                if seat(from) == leader && completes_quorum(term, commit) =>
            {
                // Durable, because this node's own copy counts.
                let notice = raft::Message::Commit { term, commit };
                out.send_durable(me, Message::Raft(id, notice).into());
            }
            raft::Message::Commit { term, commit } if from == me => {
                if completes_quorum(term, commit) {
                    self.step(id, me, out, |raft, out| raft.message(leader, message.clone(), out));
                }
            }
            _ => return false,
        }
        true
    }
}

impl<M: Machine> Group<M> {
    /// As the leader, copies its own acknowledgement to the followers that wait for it.
    pub(crate) fn share_acknowledgement<P: Parent<M>>(
        &mut self,
        id: GroupId,
        message: &raft::Message<Entry<M::Command>>,
        out: &mut Out<P>,
    ) {
        let raft::Message::AppendReply { result: AppendResult::Matched(slot), .. } = *message
        else {
            return;
        };
        for place in self.waiting.iter() {
            // Durable, because the follower counts this node's copy.
            out.send_durable(self.holder(place), Message::Raft(id, message.clone()).into());
        }
        if slot == self.raft.last_slot() {
            self.waiting = NodeSet::EMPTY;
        }
    }

    fn is_quorum(&self, one: NodeId, other: NodeId) -> bool {
        self.raft.log().members().has_quorum(NodeSet::from_iter([seat(one), seat(other)]))
    }
}
