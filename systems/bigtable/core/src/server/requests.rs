//! Takes requests, and lets them wait for blocks, for room in the memtables, and for the log.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;
use core::mem;
use core::ops::Range;

use bigtable_rows::{Code, Error, Request};
use bytes::Bytes;
use model::{Moment, NodeId};

use super::operations::Attempt;
use super::reader::Stop;
use super::{BlockId, Server};
use crate::context::{Context, Outcome, Purpose, explain};
use crate::descriptor::{FileId, Folder, TableId};
use crate::format::Damaged;
use crate::format::sstable::Block;
use crate::interface::Reply;
use crate::job::{Done, Job};
use crate::message::Ticket;
use crate::mutant::Mutant;

/// A request that has had no effect yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Pending {
    pub client: (NodeId, Ticket),
    pub table: TableId,
    pub request: Request,
    /// The row at which `DropRowRange` goes on.
    pub from: Bytes,
    /// The blocks that it has waited for, and those read ahead with them. Each attempt has more, so
    /// the request ends however small the cache is.
    pub pinned: BTreeMap<BlockId, Block>,
    deadline: Moment,
}

impl Server {
    pub fn ask(
        &mut self,
        client: (NodeId, Ticket),
        (table, request, from): (TableId, Request, Bytes),
        cx: &mut Context<'_>,
    ) {
        // The client still waits at this deadline, so it learns that nothing has happened.
        let deadline = cx.now + cx.settings.patience / 2;
        let pending = Pending { client, table, request, from, pinned: BTreeMap::new(), deadline };
        if !self.stalled.is_empty() && !pending.request.is_read_only() {
            cx.effects.counters.stalled_writes += 1;
            return self.stalled.push_back(pending);
        }
        self.attempt(pending, cx);
    }

    /// Takes blocks that were read, and continues the requests that have waited for them.
    pub fn blocks_read(
        &mut self,
        file: FileId,
        places: Vec<Range<u64>>,
        outcome: Outcome,
        cx: &mut Context<'_>,
    ) {
        let path = || Folder::SsTables.path(file);
        let bytes = match outcome {
            Ok(Done::Bytes(bytes)) => Ok(bytes),
            outcome => Err(explain(outcome)),
        };
        let start = places.iter().map(|place| place.start).min().unwrap_or(0);
        let mut ready: Vec<Pending> = Vec::new();
        for place in places {
            let id = (file, place.start);
            let waiting = self.reading.remove(&id).unwrap_or_default();
            let within = (place.start - start) as usize..(place.end - start) as usize;
            match bytes.as_ref().map(|it| Block::open(id.1, it.get(within).unwrap_or_default())) {
                Ok(Ok(block)) => {
                    ready.extend(waiting);
                    for pending in &mut ready {
                        pending.pinned.insert(id, block.clone());
                    }
                    self.cache.insert(id, block.0, cx.settings.cache_bytes);
                }
                Ok(Err(Damaged)) => {
                    let text = format!("The SSTable {} cannot be read: {Damaged}.", path());
                    cx.warn("damaged_sstable", text.clone());
                    let error = Error::new(Code::DataLoss, text);
                    waiting.iter().for_each(|it| cx.answer(it.client, error.clone()));
                }
                // A compaction may have replaced the file, so the next attempt may not need it.
                Err(why) => {
                    if self
                        .tablets
                        .values()
                        .flat_map(|it| it.descriptor.files())
                        .any(|it| it.id == file)
                    {
                        cx.warn(
                            "read_fails",
                            format!("The SSTable {} cannot be read: {why}.", path()),
                        );
                    }
                    self.paused.extend(waiting);
                }
            }
        }
        ready.into_iter().for_each(|pending| self.attempt(pending, cx));
    }

    /// Tries the paused requests again, and refuses those that have waited too long.
    pub(super) fn retry(&mut self, cx: &mut Context<'_>) {
        let now = cx.now;
        let mut late = Vec::new();
        for waiting in self.reading.values_mut().chain([&mut self.paused]) {
            late.extend(waiting.extract_if(.., |it| it.deadline <= now));
        }
        for pending in late {
            cx.answer(pending.client, Error::not_executed("GFS does not return an SSTable"));
        }
        while let Some(pending) = self.stalled.pop_front_if(|it| it.deadline <= now) {
            cx.answer(pending.client, Error::not_executed("compactions lag behind the writes"));
        }
        // The memtables' limit bounds the responses to writes, and only this bounds the others.
        self.held.retain(|(_, to, ticket), (_, deadline)| {
            let is_late = deadline.is_some_and(|deadline| deadline <= now);
            if is_late {
                cx.answer((*to, *ticket), Error::not_executed("the commit log makes no progress"));
            }
            !is_late
        });
        mem::take(&mut self.paused).into_iter().for_each(|pending| self.attempt(pending, cx));
    }

    pub(super) fn resume_stalled(&mut self, cx: &mut Context<'_>) {
        while self.used_bytes < cx.settings.memtable_bytes
            && let Some(pending) = self.stalled.pop_front()
        {
            self.attempt(pending, cx);
        }
    }

    fn attempt(&mut self, pending: Pending, cx: &mut Context<'_>) {
        if self.used_bytes >= cx.settings.memtable_bytes && !pending.request.is_read_only() {
            cx.effects.counters.stalled_writes += 1;
            return self.stalled.push_back(pending);
        }
        let end = self.log.end();
        let mut attempt = Attempt { server: self, pending: &pending, missing: Vec::new(), seen: 0 };
        let result = attempt.execute(cx);
        let Attempt { missing, seen, .. } = attempt;
        let awaited = missing.first().map(|(file, places)| (*file, places[0].start));
        missing.into_iter().for_each(|(file, places)| self.read_blocks(file, places, cx));
        let reply = match result {
            Ok(response) => Reply::from(response),
            Err(Stop::Failed(error)) => Reply::from(error),
            Err(Stop::Missing) => {
                let awaited = awaited.expect("An attempt names the block that it lacks.");
                return self.reading.entry(awaited).or_default().push(pending);
            }
        };
        // A write is in the memtable before it is durable, so that writes of one row need not wait
        // for each other. In return, a response waits for every write that it depends on.
        let needed = match self.log.end() {
            new_end if new_end > end => new_end,
            _ if cx.is(Mutant::DirtyReads) => 0,
            _ => seen,
        };
        if needed <= self.log.durable() {
            return cx.answer(pending.client, reply);
        }
        let deadline = (self.log.end() == end).then_some(pending.deadline);
        self.held.insert((needed, pending.client.0, pending.client.1), (reply, deadline));
    }

    /// Reads adjacent blocks, up to the first that is being read already.
    fn read_blocks(&mut self, file: FileId, mut places: Vec<Range<u64>>, cx: &mut Context<'_>) {
        let is_new = |place: &&Range<u64>| !self.reading.contains_key(&(file, place.start));
        places.truncate(places.iter().take_while(is_new).count());
        let Some(offset) = places.iter().map(|place| place.start).min() else { return };
        let length = places.iter().map(|place| place.end - offset).max().unwrap_or(0);
        self.reading.extend(places.iter().map(|place| ((file, place.start), Vec::new())));
        cx.effects.counters.cache_misses += 1;
        let job = Job::Read { path: Folder::SsTables.path(file), offset, length };
        cx.run(Purpose::Blocks(file, places), job);
    }
}
