//! The transfer of a state to a node that lacks commands which the order has discarded.
//!
//! The node that leads offers its state, and the other node fetches it part by part. Each part is a
//! record on disk before the next one is requested, so the disk sets the pace, and a restart does
//! not lose what has arrived. Once the last part is durable, the order continues after the state,
//! and acknowledges it like any other copy.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use model::order::Order;
use model::{NodeId, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::execution::{COMMANDS_PER_WORK, State};
use super::{Command, Indication, Introductions, Message, Record, Replica};
use crate::Machine;

/// The last command that was applied of each node, as its incarnation and number.
pub(super) type Sessions = BTreeMap<NodeId, (u64, u64)>;

named! {
    /// The deliberate bugs of the replica, which the simulator must catch.
    pub enum ReplicaMutant {
        /// The replica is sound.
        None,
        /// A node installs a state although it has later commands.
        OldState,
        /// The log is cut although the state that replaces it is not on disk.
        StateNotSaved,
        /// A node keeps its own sessions instead of those of the state.
        LostSessions,
        /// Commands that were waiting are executed although the state includes them.
        AppliedTwice,
        /// A node that is offered a second state continues with the parts of the first.
        MixedStates,
        /// A node continues after a state that it has received, but with its old machine.
        OldMachine,
        /// Followers acknowledge commands, but execute none, so a failover loses all data.
        OnlyLeaderExecutes,
    }
}

/// A part of the state after all commands up to a slot.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct StatePart<B, P> {
    /// The last slot that the state includes.
    pub slot: u64,
    /// The place from which the order continues after that slot.
    pub base: B,
    /// The time of the last command; see [`Command::time`].
    pub time: u64,
    /// The last applied command of each node.
    pub sessions: Sessions,
    /// The place of the part in the state; empty for the first part.
    pub from: Bytes,
    /// The content.
    pub content: P,
    /// The place of the next part, or `None` if this is the last one.
    pub next: Option<Bytes>,
}

/// A state that other nodes fetch.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct OfferedState<B, M> {
    base: B,
    pub(super) state: State<M>,
    /// Whether a part was fetched since the retry timer last fired.
    pub(super) is_in_use: bool,
    /// The weight of the further commands that are kept for the nodes that fetch the state, or
    /// `None` if no node has begun to.
    pub(super) held_weight: Option<u64>,
}

/// A state that this node is receiving.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct IncomingState<M> {
    pub(super) slot: u64,
    machine: M,
    /// The place of the next part.
    pub(super) next: Bytes,
    /// Whether a part has arrived since the last offer.
    is_moving: bool,
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Returns the same replica with a deliberate bug.
    #[must_use]
    pub fn with_mutant(self, mutant: ReplicaMutant) -> Self {
        Replica { mutant, ..self }
    }

    /// Returns whether a state up to this slot has nothing new for this node.
    fn is_old_state(&self, slot: u64) -> bool {
        slot <= self.delivered() && self.mutant != ReplicaMutant::OldState
    }

    /// Offers a state to a node that needs one: the same one as to other nodes if the order can
    /// still continue from there.
    pub(super) fn offer_state(&mut self, node: NodeId, out: &mut Out<Self>) {
        let has_current =
            self.offered.as_ref().is_some_and(|offered| self.can_follow(offered.state.slot));
        if !has_current {
            let Some(base) = self.order.base_at(self.state.slot) else {
                return; // The order has not committed the slot yet after a restart.
            };
            self.offered = Some(OfferedState {
                base,
                state: self.state.clone(),
                is_in_use: true,
                held_weight: None,
            });
        }
        if let Some(offered) = &mut self.offered {
            offered.is_in_use = true;
            // Harmless to forget: an offer says nothing that can become wrong.
            out.send(node, Message::OfferState { slot: offered.state.slot });
        }
        self.set_retry_timer(out);
    }

    /// Returns whether the order still has all commands after this slot.
    fn can_follow(&self, slot: u64) -> bool {
        self.order.base_at(slot).is_some()
    }

    /// Returns whether commands of this weight are kept for a node that fetches the offered state.
    /// It needs all commands after that state, or a transfer under load would begin again and
    /// again. Once they weigh more than the state, a new transfer is cheaper.
    pub(super) fn hold_for_transfer(&mut self, weight: usize) -> bool {
        let Some(OfferedState { held_weight: Some(held), state, .. }) = &mut self.offered else {
            return false;
        };
        *held += weight as u64;
        *held <= state.machine.size()
    }

    /// Drops the offered state if no node has fetched a part of it since the last call.
    pub(super) fn drop_unused_state(&mut self) {
        self.offered.take_if(|state| !state.is_in_use);
        if let Some(state) = &mut self.offered {
            state.is_in_use = false;
        }
    }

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
            self.incoming.iter_mut().for_each(|state| state.slot = slot);
        }
        let incoming = self.incoming.take_if(|state| state.slot == slot);
        let mut incoming = incoming.unwrap_or_else(|| IncomingState {
            slot,
            machine: M::default(),
            next: Bytes::new(),
            is_moving: false,
        });
        if !core::mem::replace(&mut incoming.is_moving, false) {
            // Harmless to forget: a part that nobody waits for is ignored.
            out.send(from, Message::FetchState { slot, from: incoming.next.clone() });
        }
        self.incoming = Some(incoming);
    }

    /// Drops the incoming state if this node has caught up without it.
    pub(super) fn drop_late_state(&mut self) {
        if self.incoming.as_ref().is_some_and(|state| self.is_old_state(state.slot)) {
            self.incoming = None;
        }
    }

    /// Sends a part of the offered state.
    pub(super) fn send_part(&mut self, to: NodeId, slot: u64, from: Bytes, out: &mut Out<Self>) {
        let offered = self.offered.as_mut().filter(|offered| offered.state.slot == slot);
        let Some(offered) = offered else {
            return; // The next offer has a later state.
        };
        offered.is_in_use = true;
        offered.held_weight.get_or_insert(0);
        // Harmless to forget: the state is committed.
        out.send(to, Message::State(offered.part(from)));
    }

    /// Saves a part of a state, and fetches the next one or continues from the complete state.
    pub(super) fn handle_part(
        &mut self,
        from: NodeId,
        part: StatePart<O::Base, M::Part>,
        out: &mut Out<Self>,
    ) {
        let expected = self.incoming.as_ref().map(|state| (state.slot, &state.next));
        if expected != Some((part.slot, &part.from)) || self.is_old_state(part.slot) {
            return; // A duplicate, or a part of another state.
        }
        let (slot, base, next) = (part.slot, part.base.clone(), part.next.clone());
        if self.mutant != ReplicaMutant::StateNotSaved {
            out.save(Record::State(part.clone()));
        }
        self.add_part(part);
        match next {
            Some(from_next) => {
                if let Some(state) = &mut self.incoming {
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
            let (slot, machine, next) = (part.slot, M::default(), Bytes::new());
            self.incoming = Some(IncomingState { slot, machine, next, is_moving: false });
        }
        let Some(state) = self.incoming.as_mut() else {
            return;
        };
        state.machine.add_part(part.content);
        match part.next {
            Some(next) => state.next = next,
            None => {
                let state = self.incoming.take().expect("The state was added to just now.");
                let (mut machine, slot) = (state.machine, state.slot);
                if self.mutant == ReplicaMutant::OldMachine && self.state.slot > 0 {
                    machine = self.state.machine.clone();
                }
                let sessions = match self.mutant {
                    ReplicaMutant::LostSessions => self.state.sessions.clone(),
                    _ => part.sessions,
                };
                self.state = State { slot, time: part.time, sessions, machine };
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
        let (incarnation, number) = self.state.sessions.get(&self.me).copied().unwrap_or_default();
        if incarnation == self.incarnation {
            let later = self.updates.split_off(&(number + 1));
            for (_, update) in core::mem::replace(&mut self.updates, later) {
                out.indicate(Indication::Unknown { id: update.id });
            }
        }
        self.serve_waiting_reads(out);
    }

    /// Returns whether a checkpoint may replace the log while this node goes on. A checkpoint lacks
    /// the parts of an unfinished transfer, and the later parts are useless without them. It also
    /// gains nothing while many commands wait, because it would contain all of them.
    pub fn is_ready_for_checkpoint(&self) -> bool {
        let has_parts = self.incoming.as_ref().is_some_and(|state| !state.next.is_empty());
        !has_parts && self.execution.commands.len() <= COMMANDS_PER_WORK
    }

    /// Returns everything that this node must remember, as of now. It takes little time, because
    /// the machine is cloned and the records are made only when they are read. Another thread can
    /// therefore write them to disk.
    pub fn checkpoint(&self) -> Checkpoint<O, M> {
        let slot = self.state.slot;
        let base = self.order.base_at(slot).expect("The order knows the slots that it delivered.");
        let state =
            OfferedState { base, state: self.state.clone(), is_in_use: false, held_weight: None };
        let order = self.order.records_after(slot);
        let introductions = self.introductions.clone();
        Checkpoint { incarnation: self.incarnation, introductions, state, order }
    }
}

/// Everything that a node must remember.
#[derive(Debug)]
pub struct Checkpoint<O: Order, M> {
    incarnation: u64,
    introductions: Introductions,
    state: OfferedState<O::Base, M>,
    order: Vec<O::Record>,
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Checkpoint<O, M> {
    /// Returns the records from which the node recovers, in order. Each has at most about 256 KiB,
    /// except the last ones, which hold the commands that were not applied.
    pub fn records(self) -> impl Iterator<Item = <Replica<O, M> as Process>::Record> {
        let Checkpoint { incarnation, introductions, state, order } = self;
        let mut place = Some(Bytes::new());
        let parts = core::iter::from_fn(move || {
            let part = state.part(place.take()?);
            place = part.next.clone();
            Some(Record::State(part))
        });
        let own = [Record::Incarnation(incarnation), Record::Introductions(introductions)];
        own.into_iter().chain(parts).chain(order.into_iter().map(Record::Order))
    }
}

impl<B: Clone, M: Machine> OfferedState<B, M> {
    /// Returns the part that begins at a place.
    fn part(&self, from: Bytes) -> StatePart<B, M::Part> {
        let State { slot, time, sessions, machine } = &self.state;
        let (content, next) = machine.part(&from);
        let (base, sessions) = (self.base.clone(), sessions.clone());
        StatePart { slot: *slot, base, time: *time, sessions, from, content, next }
    }
}

impl<B: Display, P: Display> Display for StatePart<B, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let end = if self.next.is_none() { ", the last" } else { "" };
        write!(f, "State up to slot {}: {}{end}", self.slot, self.content)
    }
}
