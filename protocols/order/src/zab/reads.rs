//! Linearizable reads without transactions. ZooKeeper's `sync` does not go that far: its leader
//! replies without asking whether it still leads.
//!
//! A leader in the broadcast phase has committed everything of earlier epochs. It notes its last
//! committed slot, and sends a round of pings. Once a quorum has replied, no later epoch had begun
//! when the reads arrived. Reads that arrive during a round share the next one. The request of a
//! follower counts as its reply, so among three nodes it needs no round.

use alloc::vec::Vec;
use core::mem;

use model::order::Indication;
use model::{NodeId, NodeMap, NodeSet, Out, Value};

use super::{Message, Mutant, Phase, Role, Zab};

/// The reads that wait at a leader, each with the node that requested it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Reads {
    /// The last round of pings. Rounds are numbered from 1 in each epoch.
    pub round: u64,
    /// The reads that wait for a round to start.
    queued: Vec<(NodeId, u64)>,
    confirming: Option<Confirmation>,
}

/// Reads that wait for replies to a round or a later one.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Confirmation {
    reads: Vec<(NodeId, u64)>,
    round: u64,
    /// The last committed slot at the start of the round.
    slot: u64,
}

impl Reads {
    /// Returns whether any read waits.
    pub fn is_waiting(&self) -> bool {
        !self.queued.is_empty() || self.confirming.is_some()
    }
}

impl<V: Value> Zab<V> {
    /// Handles a read of the layer above, which repeats it if this node knows no leader.
    pub(super) fn read(&mut self, read: u64, out: &mut Out<Self>) {
        match self.primary() {
            Some(leader) if leader == self.me() => self.queue_read(leader, read, out),
            // Harmless to forget: the layer above never reuses the number of a read.
            Some(leader) => out.send(leader, Message::Read { epoch: self.accepted_epoch, read }),
            None => {}
        }
    }

    /// Queues a read for the next round, unless its node and this one are a quorum.
    pub(super) fn queue_read(&mut self, node: NodeId, read: u64, out: &mut Out<Self>) {
        let is_confirmed = self.members().has_quorum(NodeSet::from_iter([node, self.me()]))
            || self.is_mutant(Mutant::UnconfirmedRead);
        match self.role.broadcasting() {
            Some(_) if is_confirmed => self.permit_reads(self.commit, &[(node, read)], out),
            Some(leader) => leader.reads.queued.push((node, read)),
            None => {}
        }
    }

    /// Starts a round for the queued reads, unless one is running.
    pub(super) fn confirm_reads(&mut self, out: &mut Out<Self>) {
        let Some(reads) = self.role.broadcasting().map(|leader| &mut leader.reads) else { return };
        if !reads.queued.is_empty() && reads.confirming.is_none() {
            let (queued, round) = (mem::take(&mut reads.queued), reads.round + 1);
            reads.confirming = Some(Confirmation { reads: queued, round, slot: self.commit });
            self.send_pings(out);
        }
    }

    /// Asks all members, including this node, whether it still leads.
    pub(super) fn send_pings(&mut self, out: &mut Out<Self>) {
        let Role::Leading(leader) = &mut self.role else { return };
        leader.reads.round += 1;
        let (epoch, round) = (self.accepted_epoch, leader.reads.round);
        let is_established = leader.phase == Phase::Broadcast;
        // Harmless to forget: a restarted node never leads the same epoch again.
        self.others()
            .for_each(|node| out.send(node, Message::Ping { epoch, round, is_established }));
        out.send(self.me(), Message::Pong { epoch, round });
    }

    pub(super) fn handle_ping(&mut self, from: NodeId, round: u64, out: &mut Out<Self>) {
        self.save_commit(out);
        // Harmless to forget: it says that this node had promised no later epoch so far, and a
        // crash does not change that.
        out.send(from, Message::Pong { epoch: self.accepted_epoch, round });
    }

    /// Permits the reads of a round once a quorum has replied to it or to a later one. That quorum
    /// shares a node with the quorum of every later discovery.
    pub(super) fn handle_pong(&mut self, from: NodeId, round: u64, out: &mut Out<Self>) {
        let members = self.members();
        let Role::Leading(leader) = &mut self.role else { return };
        leader.contacts.insert(from);
        let before = leader.reached(members, |progress| progress.round);
        if let Some(progress) = leader.followers.get_mut(&from) {
            progress.round = progress.round.max(round);
            progress.is_link_busy = false;
        }
        let confirmed = leader.reached(members, |progress| progress.round);
        if let Some(done) = leader.reads.confirming.take_if(|it| it.round <= confirmed) {
            self.permit_reads(done.slot, &done.reads, out);
        }
        if confirmed > before {
            self.note_contact(out.now());
        }
    }

    /// Tells every node that requested reads that a state at `slot` may serve them.
    fn permit_reads(&self, slot: u64, reads: &[(NodeId, u64)], out: &mut Out<Self>) {
        let mut remote: NodeMap<Vec<u64>> = NodeMap::new();
        for &(node, read) in reads {
            match node == self.me() {
                true => out.indicate(Indication::Readable { read, slot }),
                false => remote.get_or_default(node).push(read),
            }
        }
        for (node, reads) in remote {
            // Harmless to forget: the slot stays committed.
            out.send(node, Message::ReadReply { epoch: self.accepted_epoch, reads, slot });
        }
    }
}
