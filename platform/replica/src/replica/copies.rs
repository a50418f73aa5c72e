//! The copies that a replica keeps for nodes that lag behind: applied commands, and whole states
//! on their way in or out. `transfer.rs` has the messages that move those states.

use bytes::Bytes;

use super::state::State;
use crate::Machine;

/// The applied commands that the order must not discard yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct KeptCommands {
    /// The slot up to which the order may discard commands.
    pub from: u64,
    /// The weight that was applied since then.
    pub weight: usize,
}

impl KeptCommands {
    /// Counts the commands up to the slot `applied`. Once they reach `limit`, returns the slot up
    /// to which the order discards.
    pub fn add(&mut self, weight: usize, applied: u64, limit: usize) -> Option<u64> {
        self.weight += weight;
        let next = KeptCommands { from: applied, weight: 0 };
        (self.weight >= limit).then(|| core::mem::replace(self, next).from)
    }
}

/// The periods of the retry timer for which a leader keeps a state after the last fetch: 30 s.
/// A later offer would have another state, and the transfer would begin again.
pub(super) const SPARE_PERIODS: u8 = 15;

/// The states that this node sends and receives.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Transfers<B, M> {
    pub offered: Option<OfferedState<B, M>>,
    pub incoming: Option<IncomingState<M>>,
}

/// A state that other nodes fetch.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct OfferedState<B, M> {
    pub base: B,
    pub state: State<M>,
    /// Whether a part was fetched since the retry timer last fired.
    pub is_in_use: bool,
    /// The further periods of that timer for which a leader waits for the next fetch.
    pub spare_periods: u8,
    /// The weight of the further commands that are kept for the nodes that fetch the state, or
    /// `None` if no node has begun to.
    pub held_weight: Option<u64>,
}

/// A state that this node is receiving.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct IncomingState<M> {
    pub slot: u64,
    pub machine: M,
    /// The place of the next part.
    pub next: Bytes,
    /// Whether a part has arrived since the last offer.
    pub is_moving: bool,
}

impl<M: Machine> IncomingState<M> {
    /// Returns a state of which no part has arrived.
    pub fn new(slot: u64) -> IncomingState<M> {
        IncomingState { slot, machine: M::default(), next: Bytes::new(), is_moving: false }
    }
}

impl<B, M: Machine> Transfers<B, M> {
    /// Returns whether commands of this weight are kept for a node that fetches the offered state.
    /// It needs all commands after that state, or a transfer under load would begin again and
    /// again. Once they weigh more than the state, a new transfer is cheaper.
    pub fn hold(&mut self, weight: usize) -> bool {
        let Some(OfferedState { held_weight: Some(held), state, .. }) = &mut self.offered else {
            return false;
        };
        *held += weight as u64;
        *held <= state.machine.size()
    }

    /// Returns the slot of the offered state, while the commands after it are kept.
    pub fn held_after(&self) -> Option<u64> {
        let OfferedState { held_weight, state, .. } = self.offered.as_ref()?;
        ((*held_weight)? <= state.machine.size()).then_some(state.slot)
    }

    /// Drops the offered state if no node has fetched a part of it since the last call, unless a
    /// leader may still resume a transfer.
    pub fn drop_unused_state(&mut self, is_leader: bool) {
        let Some(state) = &mut self.offered else { return };
        if state.is_in_use {
            state.is_in_use = false;
        } else if is_leader && state.spare_periods > 0 {
            state.spare_periods -= 1;
        } else {
            self.offered = None;
        }
    }
}
