//! A node without a replica of the log. It asks for the entries that a seated node reads itself.
//!
//! | before it | it asks for |
//! |---|---|
//! | serves, once the log has its restart | the version, length and watermark of each replica |
//! | passes the reply to a commit to its client | the restarts of that mutation's chunkservers |
//! | passes any reply to a write of NFS | whether the request has a result |
//! | answers a snapshot | whether the leases of its chunks have ended |
//!
//! Each of these queries is linearizable and follows the reply, so it shows at least what a replica
//! would have shown. A running chunkserver remembers its own writes, which include all that the log
//! learns later. It still renews its entries slowly, for a commit that its restart has overtaken.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Range;

use model::Out;
use model::order::Order;
use replica::{Operation, ReplicatedQuery};

use super::log::pass_reply;
use super::{Effects, Node, Ordered};
use crate::chunk::ChunkId;
use crate::chunkserver::Stage;
use crate::effects::Asker;
use crate::metadata::{Applied, Metadata, Needs, Query};
use crate::settings::Ticks;

/// The least number of chunks in a query, whatever the size of the pages of reports.
const MIN_PAGE: usize = 64;

/// The state that a worker has in place of a replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Worker {
    pub metadata: Metadata,
    /// The purpose of each query for an excerpt, by the number of its call.
    pub queries: BTreeMap<u64, Purpose>,
    /// The first chunk of the next page of replicas, and the tick at which that is due.
    next_page: (ChunkId, Ticks),
    /// The reply for which the chunkserver waits, until all its replicas have their entries.
    pub restart: Option<Applied>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Purpose {
    /// This reply waits for the excerpt.
    Reply(Box<Applied>),
    /// The excerpt has the replicas in this range.
    Replicas(Range<ChunkId>),
    /// It has this many of the last chunks of a snapshot.
    Snapshot(usize),
}

impl Worker {
    pub fn new() -> Worker {
        let metadata = Metadata::of_worker();
        Worker { metadata, queries: BTreeMap::new(), next_page: (0, 0), restart: None }
    }
}

impl<O: Order<Command = Ordered>> Node<O> {
    /// Asks for the entries that are due, and frees those that no task needs.
    pub(super) fn tick_worker(&mut self, effects: &mut Effects, out: &mut Out<Self>) {
        let Some(worker) = &mut self.worker else { return };
        let agent = &self.roles.agent;
        worker.queries.retain(|id, _| self.pending.contains_key(id));
        worker.metadata.retain_results(|id| agent.runs(id));
        if agent.is_idle() {
            worker.metadata.table.forget_restarts();
        }
        let is_due =
            self.roles.chunkserver.stage == Stage::Serving && self.now >= worker.next_page.1;
        if (is_due || worker.restart.is_some()) && !self.is_pending(Asker::Replicas) {
            self.ask_about_replicas(effects, out);
        }
        for id in Vec::from_iter(self.held.keys().copied()) {
            if !self.is_pending(Asker::Snapshot(id)) {
                self.ask_about_snapshot(id, effects, out);
            }
        }
    }

    /// Continues with the reply to a role's call `id`, or with `None` if its result is unknown.
    pub(super) fn take_worker_reply(
        &mut self,
        (id, asker): (u64, Asker),
        reply: Option<Applied>,
        effects: &mut Effects,
        out: &mut Out<Self>,
    ) {
        let worker = self.worker.as_mut().expect("This node is a worker.");
        let reply = match (worker.queries.remove(&id), asker, reply) {
            (None, Asker::Chunkserver, Some(reply)) => {
                worker.restart = Some(reply);
                return self.ask_about_replicas(effects, out);
            }
            (None, Asker::Agent(number), Some(reply)) => match self.roles.agent.needs(number) {
                Some(needs) => {
                    return self.ask(asker, needs, Purpose::Reply(reply.into()), effects, out);
                }
                None => Some(reply),
            },
            (Some(Purpose::Reply(reply)), _, Some(Applied::Excerpt(excerpt))) => {
                worker.metadata.absorb(&excerpt, 0..0);
                Some(*reply)
            }
            (Some(Purpose::Replicas(range)), _, Some(Applied::Excerpt(excerpt))) => {
                worker.metadata.absorb(&excerpt, range.clone());
                return self.finish_page(range.end, effects, out);
            }
            (Some(Purpose::Snapshot(count)), Asker::Snapshot(id), Some(Applied::Excerpt(it))) => {
                let Some(Applied::Names(_, revoked)) = self.held.get_mut(&id) else { return };
                let goes_on = it.revoked.is_empty() && revoked.len() > count;
                revoked.splice(revoked.len() - count.., it.revoked);
                if goes_on {
                    self.ask_about_snapshot(id, effects, out);
                }
                return;
            }
            _ => None,
        };
        self.step(effects, out, |roles, cx| pass_reply(roles, asker, reply, cx));
    }

    fn finish_page(&mut self, end: ChunkId, effects: &mut Effects, out: &mut Out<Self>) {
        let worker = self.worker.as_mut().expect("This node is a worker.");
        let is_last = end == ChunkId::MAX;
        worker.next_page = (if is_last { 0 } else { end }, self.now + self.settings.step);
        if let Some(reply) = worker.restart.take_if(|_| is_last) {
            self.step(effects, out, |it, cx| pass_reply(it, Asker::Chunkserver, Some(reply), cx));
        } else if worker.restart.is_some() {
            self.ask_about_replicas(effects, out);
        }
    }

    fn ask_about_replicas(&mut self, effects: &mut Effects, out: &mut Out<Self>) {
        let (first, _) = self.worker.as_ref().expect("This node is a worker.").next_page;
        let mut rest = self.roles.chunkserver.replicas.range(first..).map(|(id, _)| *id);
        let chunks = rest.by_ref().take(self.settings.page.max(MIN_PAGE)).collect();
        let purpose = Purpose::Replicas(first..rest.next().unwrap_or(ChunkId::MAX));
        self.ask(Asker::Replicas, Needs { chunks, ..Needs::default() }, purpose, effects, out);
    }

    fn ask_about_snapshot(&mut self, id: u64, effects: &mut Effects, out: &mut Out<Self>) {
        let Some(Applied::Names(_, all)) = self.held.get(&id) else { return };
        let count = all.len().min(self.settings.page.max(MIN_PAGE));
        let needs = Needs { revoked: all[all.len() - count..].to_vec(), ..Needs::default() };
        self.ask(Asker::Snapshot(id), needs, Purpose::Snapshot(count), effects, out);
    }

    fn ask(
        &mut self,
        asker: Asker,
        needs: Needs,
        purpose: Purpose,
        effects: &mut Effects,
        out: &mut Out<Self>,
    ) {
        let worker = self.worker.as_mut().expect("This node is a worker.");
        worker.queries.insert(self.last_call + 1, purpose);
        let query = ReplicatedQuery::Machine(Query::Excerpt(Box::new(needs)));
        self.call(asker, Operation::Read(query), effects, out);
    }
}
