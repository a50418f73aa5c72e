//! The client, which runs any number of transactions at the same time.

use std::collections::BTreeMap;

use model::{NodeId, Out};

use super::interface::{Id, Message, Mutant, Response, Transaction};
use super::{Clock, CommitNode};

/// The transactions that have not ended, each with its response so far.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Client {
    clock: Clock,
    mutant: Option<Mutant>,
    running: BTreeMap<Id, (Transaction, Response)>,
}

impl Client {
    pub(super) fn new(clock: Clock, mutant: Option<Mutant>) -> Client {
        Client { clock, mutant, running: BTreeMap::new() }
    }

    pub(super) fn begin(&mut self, transaction: Transaction, out: &mut Out<CommitNode>) {
        let Transaction { id, reads, writes } = transaction;
        // Section 4.1.4: every commit that has ended has a timestamp before `latest`.
        let at = writes.is_empty().then(|| match self.clock.read(out) {
            (earliest, _) if self.mutant == Some(Mutant::ReadsAtEarliest) => earliest,
            (_, latest) => latest,
        });
        let read = at.map_or(Message::Lock(transaction), |at| Message::Read(id, at));
        reads.iter().for_each(|range| out.send(range, read));
        self.running.insert(id, (transaction, Response { id, at, values: [None; 2] }));
        self.finish_reads(id, out);
    }

    pub(super) fn message(&mut self, from: NodeId, message: Message, out: &mut Out<CommitNode>) {
        match message {
            Message::Value(id, value) => {
                let Some((_, response)) = self.running.get_mut(&id) else { return };
                let Some(slot) = response.values.get_mut(from.index()) else { return };
                *slot = Some(value);
                self.finish_reads(id, out);
            }
            Message::Outcome(id, at) => {
                let Some((_, response)) = self.running.remove(&id) else { return };
                let values = if at.is_some() { response.values } else { [None; 2] };
                out.indicate(Response { id, at, values });
            }
            _ => {}
        }
    }

    /// Ends a read-only transaction or begins a commit, once all reads have returned.
    fn finish_reads(&mut self, id: Id, out: &mut Out<CommitNode>) {
        let (transaction, response) = self.running[&id];
        if response.values.iter().flatten().count() < transaction.reads.len() {
            return;
        }
        if transaction.writes.is_empty() {
            self.running.remove(&id);
            return out.indicate(response);
        }
        transaction.ranges().iter().for_each(|it| out.send(it, Message::Prepare(transaction)));
    }
}
