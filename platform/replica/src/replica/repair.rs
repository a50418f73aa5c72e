//! The replica's part in the repair of a damaged log; see [`Process::summary`].
//!
//! The order fetches the lost commands, or a state. Until then the machine is older than a state
//! that clients have read here, so even local reads wait.

use alloc::vec::Vec;

use model::Process;
use model::order::Order;

use super::{Command, Record, Replica};
use crate::Machine;

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Returns whether the machine may lack commands that this node had before its log was damaged.
    pub fn is_repairing(&self) -> bool {
        self.order.has_lost_after(self.state.slot)
    }

    /// Returns whether the machine has all commands that this node had applied before it started.
    pub fn serves_local_reads(&self) -> bool {
        self.has_state && !self.is_repairing()
    }

    /// Returns the summary of the order, if it has one, with the incarnation and introductions.
    pub(super) fn repair_records(&self) -> Vec<<Self as Process>::Record> {
        let order = self.order.summary();
        if order.is_empty() {
            return Vec::new();
        }
        let introductions = Record::Introductions(self.introductions.clone());
        let own = [Record::Incarnation(self.incarnation.number), introductions];
        own.into_iter().chain(order.into_iter().map(Record::Order)).collect()
    }
}
