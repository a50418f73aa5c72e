//! The transfer of a group's state to a node that lacks it, one acknowledged part at a time.
//!
//! A state is committed, so any replica may send it. That matters after a split: a node that has
//! skipped the split cannot vote in the new group until it has that group's state.
//!
//! A part without an answer may be lost, or may wait in the queue of a narrow link. The echoes of
//! the window tell the two apart, so a part is repeated only once it has left the link.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

use bytes::Bytes;
use model::order::Order;
use model::{NodeId, Out, Process};
use protocols_order::raft;

use super::Groups;
use crate::group::{FIRST_SLOT, seat};
use crate::interface::{GroupId, Message, Record, StatePart, Ticks};
use crate::machine::{Machine, Parent};

/// The number of election timeouts without progress after which a transfer is given up. Until
/// then it resumes where it was. In 10 s, a link of 1 Mbit/s carries one part of each transfer.
const MAX_SILENT_TIMEOUTS: Ticks = 20;

/// The number of election timeouts after which the transfer of a silent sender yields to another.
const STALL_TIMEOUTS: Ticks = 4;

/// The number of times that the pause between the repetitions of a part doubles. A receiver that is
/// short of memory answers late on purpose.
const MAX_DOUBLINGS: u32 = 3;

/// The transfers from and to one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Transfers<M: Machine> {
    /// The states that wait for their turn, and whether each replaces a replica.
    wanted: BTreeMap<(GroupId, NodeId), bool>,
    outgoing: BTreeMap<(GroupId, NodeId), Outgoing<M>>,
    pub incoming: BTreeMap<GroupId, Incoming<M>>,
    requests: VecDeque<PartRequest<M>>,
    /// The number of transfers that this node has begun to send.
    begun: u64,
}

/// A part of a transfer that the process must make from a machine's files.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct PartRequest<M> {
    /// The state that is being sent.
    pub machine: M,
    /// The place at which the part begins.
    pub place: Bytes,
    /// The group and the receiver.
    key: (GroupId, NodeId),
    /// The number of the transfer.
    number: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Outgoing<M: Machine> {
    number: u64,
    machine: M,
    /// The part in flight, and the place of the next one unless that was requested.
    part: StatePart<M::Part>,
    next: Option<Bytes>,
    /// The tick of the last progress.
    since: Ticks,
    /// The end of the part among the large messages to the receiver.
    end: u64,
    /// The tick at which the part is repeated, unless it has its answer.
    repeat_at: Option<Ticks>,
    /// The number of times that it was sent. Each doubles the pause.
    sends: u32,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Incoming<M: Machine> {
    /// The sender and the slot.
    source: (NodeId, u64),
    heard: Ticks,
    pub machine: M,
    /// The number of its parts so far.
    pub parts: usize,
}

impl<M: Machine> Default for Incoming<M> {
    fn default() -> Self {
        Incoming { source: Default::default(), heard: 0, machine: M::default(), parts: 0 }
    }
}

impl<M: Machine> Transfers<M> {
    /// Returns the slot of the oldest state of a group that is being sent.
    pub fn oldest_slot(&self, id: GroupId) -> Option<u64> {
        let own = self.outgoing.iter().filter(|((group, _), _)| *group == id);
        own.map(|(_, it)| it.part.base.position.index).min()
    }

    /// Returns the states that are being sent.
    pub fn outgoing(&self) -> impl Iterator<Item = &M> {
        self.outgoing.values().map(|transfer| &transfer.machine)
    }
}

impl<M: Machine> Groups<M> {
    /// Notes that a member needs a state. It is sent at the next tick, by which the member may have
    /// applied the split that creates the group.
    pub(crate) fn offer_state(&mut self, id: GroupId, to: NodeId, is_replacement: bool) {
        if !self.transfers.outgoing.contains_key(&(id, to)) {
            *self.transfers.wanted.entry((id, to)).or_default() |= is_replacement;
        }
    }

    pub(crate) fn tick_transfers<P: Parent<M>>(&mut self, out: &mut Out<P>) {
        let (now, timeout) = (self.now, self.settings.election);
        let limit = MAX_SILENT_TIMEOUTS * timeout;
        self.transfers.incoming.retain(|_, it| now - it.heard < limit);
        // A replica applies nothing during its repair, so it must not wait for a dead sender.
        for id in Vec::from_iter(self.stalled_transfers().filter(|id| self.repairs.contains(id))) {
            self.transfers.incoming.remove(&id);
        }
        self.transfers.outgoing.retain(|_, it| now - it.since < limit);
        let mut late = Vec::new();
        for (key, transfer) in &mut self.transfers.outgoing {
            let Some(repeat_at) = &mut transfer.repeat_at else { continue };
            let Some(peer) = self.peers.get(&key.1).filter(|peer| peer.is_live) else { continue };
            if !peer.has_passed(transfer.end) {
                *repeat_at = now + timeout.div_ceil(2);
            } else if now >= *repeat_at {
                late.push(*key);
            }
        }
        for key in late {
            self.send_part(key, out);
        }
        self.begin_transfers(out);
    }

    /// Iterates over the incoming states whose senders seem dead. They yield to other transfers.
    fn stalled_transfers(&self) -> impl Iterator<Item = GroupId> {
        let limit = STALL_TIMEOUTS * self.settings.election;
        let stalled = self
            .transfers
            .incoming
            .iter()
            .filter(move |(_, it)| self.now - it.heard >= limit && !self.is_live(it.source.0));
        stalled.map(|(id, _)| *id)
    }

    /// Drops the incoming states of a peer that has forgotten them.
    pub(crate) fn end_transfers_from(&mut self, peer: NodeId) {
        self.transfers.incoming.retain(|_, it| it.source.0 != peer);
    }

    /// Handles the answer to a part.
    pub(crate) fn continue_transfer<P: Parent<M>>(
        &mut self,
        id: GroupId,
        to: NodeId,
        slot: u64,
        parts: Option<usize>,
        out: &mut Out<P>,
    ) {
        let transfer = self.transfers.outgoing.get_mut(&(id, to));
        let Some(it) = transfer.filter(|it| it.part.base.position.index == slot) else { return };
        match parts {
            Some(parts) if parts == it.part.index + 1 => {
                let Some(place) = it.next.take() else { return };
                it.since = self.now;
                it.repeat_at = None;
                if let Some(part) = it.machine.part_for_peer(&place, self.settings.part_bytes) {
                    return self.send_next_part((id, to), part, out);
                }
                let machine = it.machine.clone();
                let request = PartRequest { machine, place, key: (id, to), number: it.number };
                self.transfers.requests.push_back(request);
            }
            Some(_) => {}
            None => {
                self.transfers.outgoing.remove(&(id, to));
                self.begin_transfers(out);
            }
        }
    }

    /// Returns a part that a transfer waits for. Without an answer, the transfer is given up.
    pub fn take_part_request(&mut self) -> Option<PartRequest<M>> {
        self.transfers.requests.pop_front()
    }

    /// Continues a transfer with a part, and the place of the next one if there is any.
    pub fn answer_part_request<P: Parent<M>>(
        &mut self,
        request: &PartRequest<M>,
        part: (M::Part, Option<Bytes>),
        out: &mut Out<P>,
    ) {
        let transfer = self.transfers.outgoing.get(&request.key);
        if transfer.is_some_and(|it| it.number == request.number) {
            self.send_next_part(request.key, part, out);
        }
    }

    fn send_next_part<P: Parent<M>>(
        &mut self,
        key: (GroupId, NodeId),
        (part, next): (M::Part, Option<Bytes>),
        out: &mut Out<P>,
    ) {
        let Some(transfer) = self.transfers.outgoing.get_mut(&key) else { return };
        transfer.part.part = part;
        transfer.part.index += 1;
        transfer.part.is_last = next.is_none();
        transfer.next = next;
        transfer.since = self.now;
        transfer.sends = 0;
        self.send_part(key, out);
    }

    pub(crate) fn receive_part<P: Parent<M>>(
        &mut self,
        from: NodeId,
        part: StatePart<M::Part>,
        out: &mut Out<P>,
    ) {
        let (group, slot) = (part.group, part.base.position.index);
        let parts = if self.needs(&part) {
            self.store(from, part, out)
        } else {
            self.acknowledge(from, &part, out);
            None
        };
        if parts.is_some() && self.is_short_of_memory {
            // The sender waits for the answer before it sends the next part.
            return;
        }
        // Harmless to forget: after a crash, the next part ends the transfer.
        out.send(from, Message::Stored { group, slot, parts }.into());
    }

    /// Answers the last part of each incoming state.
    pub(crate) fn resume_transfers<P: Parent<M>>(&self, out: &mut Out<P>) {
        for (&group, transfer) in &self.transfers.incoming {
            let (from, slot) = transfer.source;
            // Harmless to forget: after a crash, the next part ends the transfer.
            out.send(from, Message::Stored { group, slot, parts: Some(transfer.parts) }.into());
        }
    }

    fn needs(&self, part: &StatePart<M::Part>) -> bool {
        let position = part.base.position;
        match self.groups.get(&part.group) {
            Some(it) if self.repairs.contains(&part.group) => {
                !it.is_leader && it.applied <= position.index
            }
            Some(it) => part.is_replacement && !it.is_leader && it.applied < position.index,
            // An older state could lack entries that this node has acknowledged.
            None => {
                self.left.get(&part.group).is_none_or(|it| position.is_up_to_date_with(it.last))
            }
        }
    }

    /// Saves a part, and returns the number of parts so far if it needs more.
    fn store<P: Parent<M>>(
        &mut self,
        from: NodeId,
        part: StatePart<M::Part>,
        out: &mut Out<P>,
    ) -> Option<usize> {
        let (id, source, now) = (part.group, (from, part.base.position.index), self.now);
        if part.index == 0 {
            for stalled in Vec::from_iter(self.stalled_transfers()) {
                self.transfers.incoming.remove(&stalled);
            }
        }
        match self.transfers.incoming.get(&id) {
            Some(it) if it.source == source && part.index < it.parts => return Some(it.parts),
            Some(it) if it.source == source && part.index == it.parts => {}
            // Two senders must not take turns in interrupting each other.
            Some(it) if it.source.0 != from => return None,
            None if self.is_congested || self.is_short_of_memory => return None,
            None if self.transfers.incoming.len() >= self.limits.transfers => return None,
            _ if part.index == 0 => {}
            _ => return None,
        }
        let record = Record::Part(id, part.index, part.part.clone());
        let size_before = self.transfers.incoming.get(&id).map_or(0, |it| it.machine.size());
        out.save(record.clone().into());
        self.recover(record);
        if !part.is_last {
            let incoming = self.transfers.incoming.get_mut(&id)?;
            self.intake += incoming.machine.size().saturating_sub(size_before);
            (incoming.source, incoming.heard) = (source, now);
            return Some(incoming.parts);
        }
        let promised = self.left.get(&id).copied();
        let is_new = !self.groups.contains_key(&id);
        let record = Record::Install(id, part.base, part.origin.clone());
        out.save(record.clone().into());
        self.recover(record);
        if let Some(old) = promised {
            let new = self.groups[&id].farewell();
            assert!(
                new.term > old.term || (new.term, new.vote) == (old.term, old.vote),
                "A node that returns keeps its vote."
            );
            assert!(new.last.is_up_to_date_with(old.last), "It has all that it has acknowledged.");
        }
        if is_new {
            self.step(id, self.me, out, Process::start);
        }
        self.acknowledge(from, &part, out);
        None
    }

    /// Enters the term of a state, and tells a leader that has sent it how far this node has come.
    fn acknowledge<P: Parent<M>>(
        &mut self,
        from: NodeId,
        part: &StatePart<M::Part>,
        out: &mut Out<P>,
    ) {
        let Some(base) = self.groups.get(&part.group).map(|group| group.base()) else { return };
        let message = match part.term {
            Some(term) => raft::Message::Heartbeat { term, round: 0 },
            None => raft::Message::HeartbeatReply { term: base.position.term, round: 0 },
        };
        self.step(part.group, from, out, |raft, out| {
            raft.message(seat(from), message, out);
            raft.restore(base, out);
        });
    }

    fn begin_transfers<P: Parent<M>>(&mut self, out: &mut Out<P>) {
        while self.transfers.outgoing.keys().filter(|(_, to)| self.is_live(*to)).count()
            < self.limits.transfers
            && let Some(((id, to), is_replacement)) = self.transfers.wanted.pop_first()
        {
            let group = self.groups.get(&id).filter(|it| it.has_member(to) && self.is_live(to));
            // The state after a split lets its receiver skip the split. So it waits until a quorum
            // has the new group, or that group could be left with a single copy.
            let is_young =
                |it: &crate::Group<M>| it.origin.parent == Some(id) && it.applied == FIRST_SLOT;
            let Some(group) = group.filter(|_| !self.groups.values().any(is_young)) else {
                continue;
            };
            let first = group.machine.part_for_peer(&Bytes::new(), self.settings.part_bytes);
            let (part, next) = first.expect("The first part needs no file.");
            let part = StatePart {
                group: id,
                base: group.base(),
                origin: group.origin.clone(),
                term: group.is_leader.then(|| group.raft.term()),
                is_replacement,
                index: 0,
                is_last: next.is_none(),
                part,
            };
            self.transfers.begun += 1;
            let number = self.transfers.begun;
            let machine = group.machine.clone();
            let since = self.now;
            let transfer =
                Outgoing { number, machine, part, next, since, end: 0, repeat_at: None, sends: 0 };
            self.transfers.outgoing.insert((id, to), transfer);
            self.send_part((id, to), out);
        }
    }

    fn send_part<P: Parent<M>>(&mut self, key: (GroupId, NodeId), out: &mut Out<P>) {
        let Some(transfer) = self.transfers.outgoing.get(&key) else { return };
        let bytes = self.settings.part_bytes.min(transfer.machine.size() as usize);
        let is_admitted = self.admit(key.1, bytes, out);
        let Some(transfer) = self.transfers.outgoing.get_mut(&key) else { return };
        if !is_admitted {
            transfer.repeat_at = Some(self.now + 1);
            return;
        }
        transfer.end = self.peers.get(&key.1).map_or(0, |peer| peer.sent);
        let pause = self.settings.election.div_ceil(2) << transfer.sends.min(MAX_DOUBLINGS);
        transfer.repeat_at = Some(self.now + pause);
        transfer.sends += 1;
        // Harmless to forget: the state consists of committed commands.
        out.send(key.1, Message::Part(Box::new(transfer.part.clone())).into());
    }
}
