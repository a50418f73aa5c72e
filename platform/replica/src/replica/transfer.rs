//! The transfer of a state to a node that lacks commands which the order has discarded.
//!
//! The node that leads offers its state, and the other node fetches it part by part. Each part is a
//! record on disk before the next one is requested, so the disk sets the pace, and a restart does
//! not lose what has arrived. Once the last part is durable, the order continues after the state,
//! and acknowledges it like any other copy.

use bytes::Bytes;
use model::order::Order;
use model::{NodeId, Out};

use super::Replica;
use super::copies::{IncomingState, SPARE_PERIODS};
use super::interface::{Command, Indication, Message, Record, StatePart};
use super::journal::Journal;
use super::mutant::ReplicaMutant;
use super::state::State;
use crate::Machine;

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Fetches an offered state, unless this node has it already. An offer is repeated while the
    /// transfer is unfinished, and restarts it if no part has arrived since the last one.
    pub(super) fn handle_offer(&mut self, from: NodeId, slot: u64, out: &mut Out<Self>) {
        if self.is_old_state(slot) {
            // The leader does not know that this node has it: a reply was lost.
            if let Some(base) = self.order.base_at(self.delivered()) {
                self.with_order(out, |order, out| order.restore(base, out));
            }
            return;
        }
        if self.mutant == ReplicaMutant::MixedStates {
            self.transfers.incoming.iter_mut().for_each(|state| state.slot = slot);
        }
        let incoming = self.transfers.incoming.take_if(|state| state.slot == slot);
        let mut incoming = incoming.unwrap_or_else(|| IncomingState::new(slot));
        if !core::mem::replace(&mut incoming.is_moving, false) {
            // Harmless to forget: a part that nobody waits for is ignored.
            out.send(from, Message::FetchState { slot, from: incoming.next.clone() });
        }
        self.transfers.incoming = Some(incoming);
    }

    /// Sends a part of the offered state.
    pub(super) fn send_part(&mut self, to: NodeId, slot: u64, from: Bytes, out: &mut Out<Self>) {
        let offered = self.transfers.offered.as_mut().filter(|offered| offered.state.slot == slot);
        let Some(offered) = offered else {
            return; // The next offer has a later state.
        };
        offered.is_in_use = true;
        offered.held_weight.get_or_insert(0);
        offered.spare_periods = SPARE_PERIODS;
        // Harmless to forget: the state is committed.
        out.send(to, Message::State(offered.state.part(offered.base.clone(), from)));
    }

    /// Saves a part of a state, and fetches the next one or continues from the complete state.
    pub(super) fn handle_part(
        &mut self,
        from: NodeId,
        part: StatePart<O::Base, M::Part>,
        out: &mut Out<Self>,
    ) {
        let expected = self.transfers.incoming.as_ref().map(|state| (state.slot, &state.next));
        if expected != Some((part.slot, &part.from)) || self.is_old_state(part.slot) {
            return; // A duplicate, or a part of another state.
        }
        if !self.count_copy(from, &part) {
            return;
        }
        let (slot, base, next) = (part.slot, part.base.clone(), part.next.clone());
        if self.mutant != ReplicaMutant::StateNotSaved {
            out.save(Record::State(part.clone()));
        }
        self.add_part(part);
        match next {
            Some(place) if self.is_distrusting() => self.fetch_from_all(slot, place, out),
            Some(from_next) => {
                if let Some(state) = &mut self.transfers.incoming {
                    state.is_moving = true;
                }
                // Durable, so that the disk sets the pace of the transfer.
                out.send_durable(from, Message::FetchState { slot, from: from_next });
            }
            None => {
                self.with_order(out, |order, out| order.restore(base, out));
                self.resume_after_state(out);
            }
        }
    }

    /// Adds a part to the incoming state. The last part replaces the machine.
    pub(super) fn add_part(&mut self, part: StatePart<O::Base, M::Part>) {
        if part.from.is_empty() {
            self.transfers.incoming = Some(IncomingState::new(part.slot));
        }
        let Some(state) = self.transfers.incoming.as_mut() else {
            return;
        };
        state.machine.add_part(part.content);
        match part.next {
            Some(next) => state.next = next,
            None => {
                let state =
                    self.transfers.incoming.take().expect("The state was added to just now.");
                let (mut machine, slot) = (state.machine, state.slot);
                if self.mutant == ReplicaMutant::OldMachine && self.state.slot > 0 {
                    machine = self.state.machine.clone();
                }
                let sessions = match self.mutant {
                    ReplicaMutant::LostSessions => self.state.sessions.clone(),
                    _ => part.sessions,
                };
                let clock_lead = self.state.clock_lead;
                self.state = State { slot, time: part.time, sessions, machine, clock_lead };
                self.journal = Journal::after(&self.state);
                if let Some(distrust) = &mut self.distrust {
                    distrust.snapshots = [self.state.clone()].into();
                    distrust.sources.clear();
                }
                if self.mutant != ReplicaMutant::AppliedTwice {
                    self.execution.drop_commands();
                }
            }
        }
    }

    /// Responds to what was waiting while the state changed at once. Updates that the state may
    /// include have no known result: their replies were lost with the commands.
    fn resume_after_state(&mut self, out: &mut Out<Self>) {
        self.has_state = true;
        self.check_session();
        let (incarnation, number) = self.state.sessions.get(&self.me).copied().unwrap_or_default();
        if incarnation == self.incarnation.number {
            for update in self.updates.take_up_to(number) {
                out.indicate(Indication::Unknown { id: update.id });
            }
        }
        self.serve_waiting_reads(out);
    }
}
