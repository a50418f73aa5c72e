//! The client, which runs any number of transactions at the same time.

use std::collections::BTreeMap;

use model::{NodeId, Out};

use super::interface::{Id, Message, Mutant, Response, Timer, Timestamp, Transaction};
use super::range::WAIT;
use super::{Clock, CommitNode};

/// The transactions that have not ended, each with its response so far.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Client {
    clock: Clock,
    mutant: Option<Mutant>,
    has_one_round: bool,
    running: BTreeMap<Id, (Transaction, Response)>,
    /// The votes so far of those that commit in one round.
    votes: BTreeMap<Id, BTreeMap<NodeId, Timestamp>>,
}

impl Client {
    pub(super) fn new(clock: Clock, mutant: Option<Mutant>, has_one_round: bool) -> Client {
        Client { clock, mutant, has_one_round, running: BTreeMap::new(), votes: BTreeMap::new() }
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
            Message::Prepared(transaction, at) => {
                let Some(votes) = self.votes.get_mut(&transaction.id) else { return };
                votes.insert(from, at);
                if votes.len() == transaction.ranges().len() {
                    out.set(Timer::CommitWait(transaction.id), WAIT..WAIT);
                }
            }
            Message::Outcome(id, at) => self.end(id, at, out),
            _ => {}
        }
    }

    /// Shows a commit that has all its votes, once the greatest of them has certainly passed.
    pub(super) fn end_commit_wait(&mut self, id: Id, out: &mut Out<CommitNode>) {
        let Some(&at) = self.votes.get(&id).and_then(|votes| votes.values().max()) else { return };
        let (earliest, _) = self.clock.read(out);
        if earliest <= at && self.mutant != Some(Mutant::NoCommitWait) {
            return out.set(Timer::CommitWait(id), WAIT..WAIT);
        }
        self.votes[&id].keys().for_each(|range| out.send(*range, Message::Outcome(id, Some(at))));
        self.end(id, Some(at), out);
    }

    fn end(&mut self, id: Id, at: Option<Timestamp>, out: &mut Out<CommitNode>) {
        let Some((_, response)) = self.running.remove(&id) else { return };
        self.votes.remove(&id);
        let values = if at.is_some() { response.values } else { [None; 2] };
        out.indicate(Response { id, at, values });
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
        let mut request = Message::Prepare(transaction);
        if self.has_one_round && transaction.ranges().len() > 1 {
            let (_, latest) = self.clock.read(out);
            request = Message::Propose(transaction, latest);
            self.votes.insert(id, BTreeMap::new());
        }
        transaction.ranges().iter().for_each(|range| out.send(range, request));
    }
}
