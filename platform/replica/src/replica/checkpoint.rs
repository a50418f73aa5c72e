//! Checkpoints: everything that a node must remember, as records that replace its log.

use alloc::vec::Vec;

use bytes::Bytes;
use model::Process;
use model::order::Order;

use super::Replica;
use super::identity::Introductions;
use super::interface::{Command, Record};
use super::state::State;
use crate::Machine;

/// Everything that a node must remember.
#[derive(Debug)]
pub struct Checkpoint<O: Order, M> {
    incarnation: u64,
    introductions: Introductions,
    base: O::Base,
    state: State<M>,
    order: Vec<O::Record>,
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Returns whether a checkpoint may replace the log while this node goes on. A checkpoint lacks
    /// the parts of an unfinished transfer, and the later parts are useless without them. It also
    /// gains nothing while many commands wait, because it would contain all of them.
    pub fn is_ready_for_checkpoint(&self) -> bool {
        let has_parts =
            self.transfers.incoming.as_ref().is_some_and(|state| !state.next.is_empty());
        !has_parts && self.execution.commands.len() <= self.limits.commands_per_work()
    }

    /// Returns everything that this node must remember, as of now. It takes little time, because
    /// the machine is cloned and the records are made only when they are read. Another thread can
    /// therefore write them to disk.
    pub fn checkpoint(&self) -> Checkpoint<O, M> {
        // Other nodes may need the state of the stable checkpoint, also after a restart.
        let state = self.distrust.as_ref().map_or(&self.state, |distrust| &distrust.snapshots[0]);
        let slot = state.slot;
        let base = self.order.base_at(slot).expect("The order knows the slots that it delivered.");
        let order = self.order.records_after(slot);
        let introductions = self.introductions.clone();
        Checkpoint {
            incarnation: self.incarnation.number,
            introductions,
            base,
            state: state.clone(),
            order,
        }
    }
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Checkpoint<O, M> {
    /// Returns the records from which the node recovers, in order. Each has at most about 256 KiB,
    /// except the last ones, which hold the commands that were not applied.
    pub fn records(self) -> impl Iterator<Item = <Replica<O, M> as Process>::Record> {
        let Checkpoint { incarnation, introductions, base, state, order } = self;
        let mut place = Some(Bytes::new());
        let parts = core::iter::from_fn(move || {
            let part = state.part(base.clone(), place.take()?);
            place = part.next.clone();
            Some(Record::State(part))
        });
        let own = [Record::Incarnation(incarnation), Record::Introductions(introductions)];
        own.into_iter().chain(parts).chain(order.into_iter().map(Record::Order))
    }
}
