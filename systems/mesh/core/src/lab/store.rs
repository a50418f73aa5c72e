//! A model of the store: one durable log of keys, with transactions and watches. Clients reach it
//! through [`NODES`] nodes, of which one may be cut off from the others.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use model::{NodeId, Out};

use super::Node;
use super::interface::{Call, Message, Record, RequestId, Topic};
use crate::store::{Answer, Operation, Pair, Transaction, Value};

/// The number of nodes of the store.
pub(super) const NODES: usize = 3;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Store {
    pub log: Vec<Pair>,
    /// The node that answers no transaction, and whose watches stay open and silent.
    pub isolated: Option<usize>,
    /// The revision before which no watch can begin.
    compacted: u64,
    /// The request of each agent that waits for changes, its node, and the first revision.
    watchers: BTreeMap<NodeId, (RequestId, usize, u64)>,
}

impl Store {
    /// Every response waits for the disk, as one of the real store waits for its commit.
    pub fn serve(&mut self, from: NodeId, id: RequestId, at: usize, it: Call, out: &mut Out<Node>) {
        if self.isolated == Some(at) {
            return;
        }
        let topic = it.topic();
        let answer = match it {
            Call::Transact(transaction) => self.transact(transaction, out),
            Call::Watch(start) if start < self.compacted => Answer::Failed("compacted".into()),
            Call::Watch(start) => {
                self.watchers.insert(from, (id, at, start));
                return self.answer_watchers(out);
            }
        };
        out.send_durable(from, Message::Response(id, topic, answer));
    }

    /// Forgets the history, and ends the open watches as it would those that lag.
    pub fn compact(&mut self, out: &mut Out<Node>) {
        self.compacted = self.revision();
        let isolated = self.isolated;
        for (agent, (id, ..)) in self.watchers.extract_if(.., |_, it| isolated != Some(it.1)) {
            out.send(
                agent,
                Message::Response(id, Topic::Watch, Answer::Failed("compacted".into())),
            );
        }
    }

    /// Iterates over the keys that exist.
    pub fn current(&self) -> impl Iterator<Item = &Pair> {
        let last = BTreeMap::from_iter(self.log.iter().map(|it| ((&it.agent, &it.id), it)));
        last.into_values().filter(|it| it.value != Value::Removed)
    }

    fn revision(&self) -> u64 {
        self.log.last().map_or(0, |pair| pair.revision)
    }

    fn transact(&mut self, transaction: Transaction, out: &mut Out<Node>) -> Answer {
        let Transaction { agent, guard, operations } = transaction;
        let last = self.log.iter().rfind(|it| it.agent == agent && it.id.is_empty());
        let found = last.filter(|it| it.value != Value::Removed).map_or(0, |it| it.revision);
        if guard.is_some_and(|guard| guard != found) {
            return Answer::Refused;
        }
        let read = operations.last().cloned();
        let mut writes = BTreeMap::new();
        for operation in operations {
            match operation {
                Operation::Set(id, it) => {
                    writes.insert(id, it.map_or(Value::Removed, Value::Instance));
                }
                Operation::SetGuard(has_left) => {
                    writes.insert(String::new(), Value::Guard(has_left));
                }
                Operation::RemoveAll => {
                    let own = self.current().filter(|it| it.agent == agent);
                    writes.extend(own.map(|it| (it.id.clone(), Value::Removed)));
                }
                Operation::ReadOwn | Operation::ReadCatalog | Operation::Probe => {}
            }
        }
        let revision = self.revision() + 1;
        for (id, value) in writes {
            let last = self.log.iter().rfind(|it| it.agent == agent && it.id == id);
            let created = match last {
                _ if value == Value::Removed => 0,
                Some(last) if last.value != Value::Removed => last.created,
                _ => revision,
            };
            let pair = Pair { agent: agent.clone(), id, revision, value, created };
            out.save(Record::Pair(pair.clone()));
            self.log.push(pair);
        }
        self.answer_watchers(out);
        let pairs = match read {
            Some(Operation::ReadOwn) => {
                self.current().filter(|it| it.agent == agent).cloned().collect()
            }
            Some(Operation::ReadCatalog) => self.current().cloned().collect(),
            _ => Vec::new(),
        };
        Answer::Committed(self.revision(), pairs)
    }

    fn answer_watchers(&mut self, out: &mut Out<Node>) {
        let (revision, isolated) = (self.revision(), self.isolated);
        let due = self.watchers.extract_if(.., |_, it| it.2 <= revision && isolated != Some(it.1));
        for (agent, (id, _, start)) in due {
            let pairs = self.log[self.log.partition_point(|it| it.revision < start)..].to_vec();
            out.send_durable(agent, Message::Response(id, Topic::Watch, Answer::Events(pairs)));
        }
    }
}
