//! Whether a node holds its share of the replicas, so that an operator may take the next one away.
//!
//! After its start, a node passes once over all chunks. It stops at each one of its share that it
//! lacks, until it has a replica or enough others have. Its share is every chunk if it may have
//! replaced a lost disk: it is the newest member, or has started empty. Otherwise it is the chunks
//! that all nodes hold, and those of which it has a bad replica. So the loss of one node in a power
//! cut does not leave a large cluster without a ready node.
//!
//! A worker cannot pass over all chunks. If it has started empty or has a bad replica, it waits
//! until a pass of the master finds nothing to repair.

use alloc::vec::Vec;

use model::NodeId;
use replica::workers::is_worker;

use crate::chunk::{ChunkId, Version};
use crate::chunkserver::Chunkserver;
use crate::effects::Context;
use crate::hosts::separates;
use crate::message::{Attempt, Holders, ToAgent, ToMaster};
use crate::metadata::Chunk;
use crate::settings::Ticks;

/// The pages of chunks that one tick examines: a million chunks in 6 s with the usual settings.
const PAGES_PER_TICK: usize = 16;

/// The number of the attempt in tick 0. The attempts of clients never get that far.
const FIRST_ATTEMPT: u64 = 1 << 63;

/// The pass of a node over all chunks.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Readiness {
    is_ready: bool,
    /// Whether the disk had no replica at the start, once that is known.
    was_empty: Option<bool>,
    /// The first chunk that it has not passed.
    cursor: ChunkId,
    question: Option<Question>,
}

/// A request for the holders of chunks that this node lacks.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Question {
    asked: Ticks,
    chunks: Vec<ChunkId>,
    /// The chunk with which the pass continues after them, unless it ends.
    next: Option<ChunkId>,
}

impl Readiness {
    pub fn is_ready(&self) -> bool {
        self.is_ready
    }

    pub fn awaits(&self, attempt: Attempt, cx: &Context<'_>) -> bool {
        self.question.as_ref().is_some_and(|it| attempt == cx.attempt(FIRST_ATTEMPT + it.asked))
    }

    /// Examines the next chunks, unless it waits for the master.
    pub fn advance(&mut self, server: &Chunkserver, cx: &mut Context<'_>) {
        let waits = self.question.as_ref().is_some_and(|it| cx.now < it.asked + cx.settings.retry);
        if self.is_ready || waits || !server.has_checked_replicas() {
            return;
        }
        if cx.is_worker() {
            return self.advance_worker(server, cx);
        }
        let staying = staying(cx);
        if !staying.contains(&cx.me) {
            return self.continue_at(None);
        }
        let was_empty = *self.was_empty.get_or_insert(server.replicas.is_empty());
        let is_replacement =
            was_empty || staying.iter().rfind(|it| !is_worker(**it)) == Some(&cx.me);
        let lacks = |(id, chunk): &(ChunkId, Chunk)| match server.reported(*id) {
            _ if chunk.version == Version::NONE => false,
            Some(own) => own.is_damaged || own.version < chunk.version,
            None => is_replacement || usize::from(chunk.replication) >= staying.len(),
        };
        let mut rest = cx.metadata.table.chunks(self.cursor);
        let lacking = rest.by_ref().take(PAGES_PER_TICK * cx.settings.page).filter(lacks);
        let chunks = Vec::from_iter(lacking.take(cx.settings.page).map(|(id, _)| id));
        let next = rest.next().map(|(id, _)| id);
        if chunks.is_empty() {
            return self.continue_at(next);
        }
        cx.tell_master(ToMaster::Locate(cx.attempt(FIRST_ATTEMPT + cx.now), chunks.clone()));
        self.question = Some(Question { asked: cx.now, chunks, next });
    }

    /// Passes the chunks that other nodes hold often enough, those that none can repair, and those
    /// of which this host has its one replica.
    pub fn answer(&mut self, answer: ToAgent, cx: &Context<'_>) {
        if answer == ToAgent::Repaired {
            return self.continue_at(None);
        }
        let (Some(question), ToAgent::Located(all)) = (self.question.take(), answer) else {
            return;
        };
        let staying = staying(cx);
        // The master may still count the replicas of this node's lost disk.
        let is_other = |node: &&NodeId| **node != cx.me && cx.server(**node).is_some();
        let awaits_repair = |(id, holders): &(ChunkId, Holders)| {
            let Some(chunk) = cx.metadata.table.chunk(*id) else { return false };
            let sound = holders.sound.iter().filter(is_other).count();
            let silent = holders.silent.iter().filter(is_other).count();
            let wanted = usize::from(chunk.replication).min(staying.len());
            let is_neighbour =
                |node: &NodeId| staying.contains(node) && cx.host(*node) == cx.host(cx.me);
            let is_on_host = holders.sound.iter().filter(is_other).any(is_neighbour)
                && separates(wanted, staying.iter().filter_map(|node| cx.host(*node)));
            sound + silent > 0 && sound < wanted && !is_on_host
        };
        let first = question.chunks.into_iter().zip(all).find(awaits_repair);
        self.continue_at(first.map(|(id, _)| id).or(question.next));
    }

    fn advance_worker(&mut self, server: &Chunkserver, cx: &mut Context<'_>) {
        let is_bad = |(id, chunk): (ChunkId, Chunk)| {
            server.reported(id).is_some_and(|own| own.is_damaged || own.version < chunk.version)
        };
        if self.question.is_none()
            && !server.replicas.is_empty()
            && !cx.metadata.table.chunks(0).any(is_bad)
        {
            return self.continue_at(None);
        }
        cx.tell_master(ToMaster::AwaitRepairs(cx.attempt(FIRST_ATTEMPT + cx.now)));
        self.question = Some(Question { asked: cx.now, chunks: Vec::new(), next: None });
    }

    fn continue_at(&mut self, next: Option<ChunkId>) {
        self.question = None;
        match next {
            Some(chunk) => self.cursor = chunk,
            None => self.is_ready = true,
        }
    }
}

/// Returns the chunkservers that are not being drained, in the order of their numbers.
fn staying(cx: &Context<'_>) -> Vec<NodeId> {
    cx.servers().map(|(node, _)| node).filter(|node| !cx.is_draining(*node)).collect()
}
