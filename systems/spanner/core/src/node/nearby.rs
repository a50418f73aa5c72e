//! Stale reads at a follower, for the gateways in its region (§4.1.3).
//!
//! A gateway sends such a read only once, and repeats it at the leader. A follower that cannot
//! serve it answers with no pages, which also sends the gateway to the leader.
//!
//! For example, a follower cannot serve a range that has been idle since the read's timestamp.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;

use lsm::table::Block;
use lsm::tree::{BlockId, Fetch, Pins, Reader};
use model::{NodeId, Out};
use spanner_keys::Timestamp;

use super::Node;
use crate::message::{Answer, Message, Reads, RequestId};
use crate::mutant::Mutant;
use crate::names::RangeId;
use crate::range::Budget;
use crate::settings::Ticks;
use crate::work;

/// The stale reads of a node's followers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Nearby {
    /// Those that wait for blocks of files.
    parked: Vec<StaleRead>,
    /// The replicas whose safe time will soon be too early for their readers.
    lagging: BTreeSet<RangeId>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct StaleRead {
    gateway: NodeId,
    id: RequestId,
    range: RangeId,
    reads: Arc<Reads>,
    /// The tick at which the gateway asks the leader instead.
    deadline: Ticks,
    pins: Pins,
    awaited: Vec<BlockId>,
}

impl Node {
    /// Takes the stale reads of a gateway.
    pub(super) fn take_stale_read(
        &mut self,
        (gateway, id): (NodeId, RequestId),
        range: RangeId,
        reads: Arc<Reads>,
        out: &mut Out<Node>,
    ) {
        assert!(reads.locker.is_none(), "Only a leader has locks.");
        self.note_lag(range, &reads);
        let deadline = self.local.now + self.local.settings.retry;
        let (pins, awaited) = Default::default();
        self.serve_stale(StaleRead { gateway, id, range, reads, deadline, pins, awaited }, out);
    }

    /// Gives a block to the stale reads that wait for it.
    pub(super) fn take_stale_block(&mut self, id: BlockId, block: &Block, out: &mut Out<Node>) {
        for mut read in mem::take(&mut self.nearby.parked) {
            if read.awaited.contains(&id) {
                read.awaited.retain(|awaited| *awaited != id);
                read.pins.insert(id, block.clone());
            }
            if read.awaited.is_empty() {
                self.serve_stale(read, out);
            } else {
                self.nearby.parked.push(read);
            }
        }
    }

    /// Drops the reads that have waited in vain, and asks for later safe times.
    pub(super) fn tick_nearby(&mut self, out: &mut Out<Node>) {
        let now = self.local.now;
        self.nearby.parked.retain(|read| now < read.deadline);
        let Some(time) = self.time.now(out.now()) else { return };
        for id in mem::take(&mut self.nearby.lagging) {
            if let Some((leader, _)) = self.groups.claimant(id) {
                self.ask_to_close(id, leader, Timestamp(time.earliest), out);
            }
        }
    }

    /// Notes a replica that has used up half of the staleness that a reader allows. A snapshot of
    /// the present is left out: it would cause an entry of the log at every tick.
    fn note_lag(&mut self, id: RangeId, reads: &Reads) {
        let Some(group) = self.groups.get(id) else { return };
        let staleness = reads.now.0.saturating_sub(reads.at.0);
        let is_stale = staleness >= self.local.settings.lease.as_micros() as u64 / 2;
        if is_stale && group.machine().head.closed.0 < reads.at.0 + staleness / 2 {
            self.nearby.lagging.insert(id);
        }
    }

    fn serve_stale(&mut self, mut read: StaleRead, out: &mut Out<Node>) {
        let (answer, fetches) = self.attempt_stale(&read);
        match answer {
            // Harmless to forget: it states only what a log has committed.
            Some(answer) => out.send(read.gateway, Message::Answer(read.id, answer)),
            None => {
                read.awaited = fetches.iter().map(Fetch::first).collect();
                self.nearby.parked.push(read);
            }
        }
        work::fetch(&mut self.engine, fetches, None);
    }

    /// Returns the answer unless the first read lacks blocks, and the blocks that are missing.
    fn attempt_stale(&mut self, stale: &StaleRead) -> (Option<Answer>, Vec<Fetch>) {
        let Reads { at, known, .. } = *stale.reads;
        let mut pages = Vec::new();
        let mut newest = Timestamp(0);
        let ignores_safe_time = self.local.mutant == Some(Mutant::IgnoresSafeTime);
        let range = match self.groups.get(stale.range).map(|group| group.machine()) {
            Some(range) if range.is_safe(at) || ignores_safe_time => range,
            _ => return (Some(Answer::Read(pages, newest, None)), Vec::new()),
        };
        let mut budget = Budget::new(&self.local.settings);
        let mut reader = Reader::new(self.engine.cache(), &stale.pins);
        for read in &stale.reads.reads {
            let seen = match range.read(read, (at, self.local.scanner), &mut budget, &mut reader) {
                Ok(Some(seen)) => seen,
                Err(_) if pages.is_empty() => return (None, reader.into_fetches()),
                Ok(None) | Err(_) => break,
            };
            let refusal = range.refusal(&seen.passed, known, at);
            if let Some((refusal, time)) = refusal.or(range.feed_refusal(read)) {
                return (Some(Answer::Refused(refusal, time)), Vec::new());
            }
            pages.push(seen.page);
            newest = newest.max(seen.newest);
            if budget.is_spent() {
                break;
            }
        }
        self.counts.local_reads += pages.len() as u64;
        (Some(Answer::Read(pages, newest, None)), reader.into_fetches())
    }
}
