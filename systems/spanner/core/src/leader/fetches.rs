//! Requests that wait for blocks of files.
//!
//! Such a request is parked like any other. So when it goes on, it checks its lease, its span and
//! its locks again.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use lsm::table::Block;
use lsm::tree::{BlockId, Fetch, Pins};
use spanner_keys::{Refusal, Timestamp};

use super::{Context, Leader};
use crate::interface::Parent;
use crate::work;

/// The blocks that a request needs.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Needs {
    /// Those that have arrived.
    pub pins: Pins,
    pub awaited: Vec<BlockId>,
    /// Why one cannot be read, if no other replica may do better.
    failure: Option<String>,
}

impl Leader {
    /// Gives a block to the requests that wait for it.
    pub fn take_block(&mut self, id: BlockId, block: &Block) {
        for needs in self.end_wait_for(id) {
            needs.pins.insert(id, block.clone());
        }
    }

    /// Lets the requests that wait for a block try again, or fail for a reason.
    pub fn miss_block(&mut self, id: BlockId, failure: Option<&str>) {
        for needs in self.end_wait_for(id) {
            needs.failure = failure.map(String::from);
        }
    }

    /// Lets a request wait for blocks. Returns its refusal if they cannot come.
    pub(super) fn await_blocks(
        &self,
        fetches: Vec<Fetch>,
        needs: &mut Needs,
        cx: &mut Context<'_, impl Parent>,
    ) -> Option<(Refusal, Timestamp)> {
        if let Some(why) = needs.failure.take() {
            let text = format!("The data of {} is damaged on {}: {why}.", self.id, cx.local.me);
            return Some((Refusal::Unavailable(text), Timestamp(0)));
        }
        needs.awaited = fetches.iter().map(Fetch::first).collect();
        work::fetch(cx.engine, fetches, Some(self.id));
        None
    }

    fn end_wait_for(&mut self, id: BlockId) -> impl Iterator<Item = &mut Needs> {
        self.is_stirred = true;
        self.parked.iter_mut().filter_map(move |parked| {
            let place = parked.needs.awaited.iter().position(|awaited| *awaited == id)?;
            parked.needs.awaited.swap_remove(place);
            Some(&mut parked.needs)
        })
    }
}
