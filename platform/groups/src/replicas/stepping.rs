//! Runs the handlers of a group's Raft, and carries out their effects.

use alloc::vec::Vec;
use core::mem;

use model::order::{Indication, Order};
use model::{Effect, NodeId, Out, Process};
use protocols_order::raft::{self, Base, Raft};

use super::{Groups, ticks};
use crate::group::{Group, seat, weight_of};
use crate::interface::{Entry, Event, GroupId, Message, Origin, Record};
use crate::machine::{Machine, Parent};

pub(crate) type Consensus<M> = Raft<Entry<<M as Machine>::Command>>;

/// What a step leaves to do after its group is no longer borrowed.
struct Sequel<M> {
    offspring: Vec<(GroupId, M, Base, Origin)>,
    lagging: Vec<NodeId>,
    saved_bytes: usize,
}

impl<M: Machine> Groups<M> {
    /// Saves and sends what the groups have gathered. The caller repeats it until it has no effect.
    pub fn flush<P: Parent<M>>(&mut self, out: &mut Out<P>) {
        let mut bytes = 0;
        while let Some(id) = self.dirty.pop_if(|_| bytes < self.limits.frame_bytes) {
            let Some(group) = self.groups.get_mut(&id) else { continue };
            group.raft.flush(&mut self.effects.0);
            // The group is still marked, so this does not list it again.
            bytes += self.carry_out(id, self.me, out);
            let Some(group) = self.groups.get_mut(&id) else { continue };
            group.announces_commit = false;
            group.is_dirty = group.raft.log().saved() < group.raft.last_slot();
            self.dirty.extend(group.is_dirty.then_some(id));
        }
    }

    /// Handles a message of one group.
    pub(crate) fn receive<P: Parent<M>>(
        &mut self,
        from: NodeId,
        id: GroupId,
        message: raft::Message<Entry<M::Command>>,
        out: &mut Out<P>,
    ) {
        let is_counted = Consensus::<M>::counts_for_quorum(&message);
        let Some(group) = self.groups.get(&id) else {
            if !is_counted {
                // Harmless to forget: it promises nothing.
                out.send(from, Message::Missing(id).into());
            }
            return;
        };
        let has_own_seat = from != self.me && seat(from) == seat(self.me);
        if has_own_seat || (is_counted && !(group.is_seated(from) && group.is_seated(self.me))) {
            return;
        }
        if self.count_copy(from, id, &message, out) {
            return;
        }
        self.step(id, from, out, |raft, out| raft.message(seat(from), message, out));
        self.activate(id, ticks::QUIET_TICKS);
    }

    /// Runs a handler of a group. Messages to the seat of `sender` go to that member.
    pub(crate) fn step<P: Parent<M>>(
        &mut self,
        id: GroupId,
        sender: NodeId,
        out: &mut Out<P>,
        run: impl FnOnce(&mut Consensus<M>, &mut Out<Consensus<M>>),
    ) {
        if let Some(group) = self.groups.get_mut(&id) {
            run(&mut group.raft, &mut self.effects.0);
            self.carry_out(id, sender, out);
        }
    }

    /// Carries out the effects of a group, and returns the bytes of the entries that it saves.
    fn carry_out<P: Parent<M>>(&mut self, id: GroupId, sender: NodeId, out: &mut Out<P>) -> usize {
        if self.effects.0.is_empty() {
            return 0;
        }
        let mut sequel = Sequel { offspring: Vec::new(), lagging: Vec::new(), saved_bytes: 0 };
        let mut effects = mem::take(&mut self.effects);
        for effect in effects.0.drain() {
            self.carry_out_one(id, sender, effect, &mut sequel, out);
        }
        self.effects = effects;
        for member in sequel.lagging {
            self.offer_state(id, member, true);
        }
        let leads = !sequel.offspring.is_empty() && self.get(id).is_some_and(|it| it.is_leader);
        if leads {
            // The followers must learn of the split before the new group asks for their votes.
            self.step(id, self.me, out, Process::flush);
        }
        for (child, machine, base, origin) in sequel.offspring {
            if self.insert_offspring(child, machine, base, origin) {
                self.step(child, self.me, out, Process::start);
                if leads {
                    self.campaign(child, out);
                }
            }
        }
        sequel.saved_bytes
    }

    fn carry_out_one<P: Parent<M>>(
        &mut self,
        id: GroupId,
        sender: NodeId,
        effect: Effect<Consensus<M>>,
        sequel: &mut Sequel<M>,
        out: &mut Out<P>,
    ) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        let recipient = |group: &Group<M>, place| {
            let known = [self.me, sender].into_iter().find(|member| seat(*member) == place);
            known.unwrap_or_else(|| group.holder(place))
        };
        match effect {
            // The beats of the node replace these.
            Effect::Send(_, raft::Message::Heartbeat { .. })
            | Effect::Send(_, raft::Message::HeartbeatReply { .. }) => {}
            Effect::Send(_, raft::Message::Commit { .. }) if !group.announces_commit => {}
            Effect::Send(place, message) => {
                let to = recipient(group, place);
                let is_admitted = match &message {
                    raft::Message::Append { term, base, entries, .. } => {
                        let slots = base.index + 1..base.index + 1 + entries.len() as u64;
                        self.admit_entries((id, to), *term, slots, weight_of::<M>(entries), out)
                    }
                    _ => true,
                };
                // Raft sends the entries again.
                if is_admitted {
                    out.send(to, Message::Raft(id, message).into());
                }
            }
            Effect::SendDurable(place, message) => {
                if place == seat(self.me) {
                    group.share_acknowledgement(id, &message, out);
                }
                out.send_durable(recipient(group, place), Message::Raft(id, message).into());
            }
            Effect::Save(record) => {
                if let raft::Record::Entries { entries, .. } = &record {
                    sequel.saved_bytes += weight_of::<M>(entries);
                }
                out.save(Record::Raft(id, record).into());
                if mem::replace(&mut group.saved_slot, group.applied) < group.applied {
                    out.save(Record::Applied(id, group.applied).into());
                }
            }
            Effect::Set(raft::Timer::Election, range) => {
                let tick = self.settings.tick.as_nanos().max(1);
                let [least, most] = [range.start, range.end].map(|it| it.as_nanos() / tick);
                let spread = if most > least { out.choose((most - least) as u32 + 1) } else { 0 };
                group.election = self.now + least as u64 + u64::from(spread);
                self.watched.insert(id);
            }
            Effect::Set(raft::Timer::Heartbeat, _) | Effect::Cancel(_) => {}
            Effect::Indicate(indication) => self.indicate(id, indication, sequel, out),
        }
    }

    fn indicate<P: Parent<M>>(
        &mut self,
        id: GroupId,
        indication: Indication<Entry<M::Command>>,
        sequel: &mut Sequel<M>,
        out: &mut Out<P>,
    ) {
        let Some(group) = self.groups.get_mut(&id) else { return };
        match indication {
            Indication::Deliver { slot, command } => {
                assert!(slot == group.applied + 1, "Raft delivers the slots in order.");
                self.size -= group.machine.size();
                let logged = group.log_bytes;
                let outcome = group.apply(command.as_ref(), &self.context);
                let entry_bytes = (group.log_bytes - logged) as u64;
                self.intake += entry_bytes;
                self.logged += entry_bytes;
                self.size += group.machine.size();
                if group.log_bytes > self.settings.kept_bytes {
                    self.untrimmed.insert(id);
                }
                let is_own = group.is_leader && group.base().position.term == group.raft.term();
                if is_own && !mem::replace(&mut group.is_serving, true) {
                    self.events.push_back(Event::Elected(id));
                }
                let (Some(Entry::Machine(command)), Some((output, split))) = (command, outcome)
                else {
                    return;
                };
                self.events.extend(is_own.then(|| Event::Applied(id, command, output)));
                if let Some((child, machine)) = split {
                    // The followers need the new group before its first election.
                    (group.saved_slot, group.announces_commit) = (slot, true);
                    out.save(Record::Applied(id, slot).into());
                    let (base, origin) = group.offspring(id);
                    sequel.offspring.push((child, machine, base, origin));
                }
            }
            Indication::Leader { leader, .. } => {
                let leads = leader == Some(seat(self.me));
                group.leader = leader;
                self.roster.1 += u64::from(mem::replace(&mut group.is_leader, leads) != leads);
                if mem::take(&mut group.is_serving) {
                    self.events.push_back(Event::Deposed(id));
                }
            }
            Indication::Members { .. } => {
                group.find_holders();
                self.roster.1 += u64::from(group.is_leader);
            }
            // The node's own name would report an old copy of its disk. That concerns the whole
            // node, so the layer above detects it.
            Indication::NeedsState(place) if place == seat(self.me) => {}
            Indication::NeedsState(place) => sequel.lagging.push(group.holder(place)),
            Indication::Readable { .. } => {}
        }
    }
}
