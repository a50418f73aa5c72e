//! What a replica does so that it can follow another node in the same seat of the order; see
//! `membership/seats.rs`.

use model::Out;
use model::order::Order;

use super::{Command, Replica};
use crate::Machine;

/// The distance between the first incarnations of two successive holders of a seat. No node starts
/// 2^32 times, so the commands of a later holder always have higher origins. The number of a read
/// batch has only the low 24 bits of the incarnation, and 2^14 makes those differ too.
const INCARNATIONS_PER_HOLDER: u64 = (1 << 32) + (1 << 14);

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Makes the incarnations of this node follow those of so many earlier holders of its seat. The
    /// replica must not have started.
    pub(crate) fn follow_holders(&mut self, earlier: u64) {
        self.incarnation = self.incarnation.max(earlier * INCARNATIONS_PER_HOLDER);
    }

    /// Calls [`Order::deliver_previous_configuration`].
    pub(crate) fn deliver_previous_configuration(&mut self, out: &mut Out<Self>) {
        if self.is_introduced() {
            self.with_order(out, O::deliver_previous_configuration);
        }
    }
}
