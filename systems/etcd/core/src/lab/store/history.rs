//! The history of a run: the requests to all nodes with their replies, in real-time order.

use std::collections::BTreeMap;

use ::model::NodeId;
use bytes::Bytes;
use replica::{Indication, Operation, Request};
use simulator::{HistoryVerdict, InterfaceEvent};

use super::estimates::plain;
use super::record::Record;
use super::{StoreRequest, judge};
use crate::etcd::{Command, Error, LeaseCommand, Query, Reply};

/// The time of a lease that does not expire during a run, in seconds.
pub(super) const LONG_TTL: i64 = 3600;

/// The requests of a run with their replies.
#[derive(Default)]
pub(super) struct History {
    records: Vec<Record>,
    /// The index of each request, by node, incarnation and id. It is `None` if several pending
    /// requests have the same id, as a story allows: their replies are then ignored.
    indices: BTreeMap<(NodeId, u64, u64), Option<usize>>,
    /// The number of crashes of each node.
    incarnations: BTreeMap<NodeId, u64>,
    /// The number of events so far, which serves as the time of the next.
    events: u64,
    /// The first reply to a request that already had one.
    second_reply: Option<String>,
    /// The indices of the requests with each idempotency key.
    attempts: BTreeMap<Bytes, Vec<usize>>,
}

impl History {
    /// Records an event. Other events than requests, replies and crashes are ignored.
    pub fn observe(&mut self, event: &InterfaceEvent<StoreRequest, Indication<Reply>>) {
        self.events += 1;
        match event {
            InterfaceEvent::Request(node, Request::Execute { id, operation }) => {
                let incarnation = self.incarnation(*node);
                let is_pending = |index: usize| self.records[index].reply.is_none();
                let key = (*node, incarnation, *id);
                let earlier = self.indices.get(&key);
                let is_unique = earlier.is_none_or(|index| !index.is_none_or(is_pending));
                self.indices.insert(key, is_unique.then_some(self.records.len()));
                if let Operation::Update(Command::Once { key, .. }) = operation {
                    self.attempts.entry(key.clone()).or_default().push(self.records.len());
                }
                let (node, operation, invoked) = (*node, without_user(operation), self.events);
                let expiry = expiry_of(&operation);
                let is_ignored = is_administration(&operation);
                let record =
                    Record { node, incarnation, operation, invoked, reply: None, is_ignored };
                self.records.push(record);
                self.records.extend(expiry.map(|operation| Record {
                    node,
                    incarnation,
                    operation,
                    invoked,
                    reply: None,
                    is_ignored: false,
                }));
            }
            InterfaceEvent::Indication(node, Indication::Reply { id, reply }) => {
                let index = self.indices.get(&(*node, self.incarnation(*node), *id));
                let Some(&Some(index)) = index else { return };
                let record = &mut self.records[index];
                if matches!(reply, Reply::Refused(Error::Auth(_))) {
                    record.is_ignored = true;
                }
                if record.reply.is_some() {
                    let text = format!("{record} The node then replied again: {reply}.");
                    self.second_reply.get_or_insert(text);
                } else {
                    record.reply = Some((self.events, reply.clone()));
                }
            }
            InterfaceEvent::Crash(node) => *self.incarnations.entry(*node).or_default() += 1,
            _ => {}
        }
    }

    fn incarnation(&self, node: NodeId) -> u64 {
        self.incarnations.get(&node).copied().unwrap_or(0)
    }

    /// Checks that every request has at most one reply, and that one order of all requests explains
    /// the replies.
    pub fn check(&self) -> HistoryVerdict {
        match self.second_reply.clone().map_or_else(|| self.merge_attempts(), Err) {
            Err(text) => HistoryVerdict::Violated(text),
            Ok(records) => judge::check(&records),
        }
    }

    /// Returns the records, with one request for all attempts with the same idempotency key. It
    /// lasts from the first attempt to the first reply. A refused attempt stays a request of its
    /// own, because the store does not keep refusals.
    fn merge_attempts(&self) -> Result<Vec<Record>, String> {
        let mut records = self.records.clone();
        for mut attempts in self.attempts.values().cloned() {
            attempts.retain(|&index| !matches!(records[index].reply, Some((_, Reply::Refused(_)))));
            let Some((&first, later)) = attempts.split_first() else { continue };
            for &index in later {
                records[index].is_ignored = true;
                let (merged, again) = (&mut records[first], &self.records[index]);
                match (&merged.reply, &again.reply) {
                    (Some((_, one)), Some((_, other))) if one != other => {
                        return Err(format!("{merged} With the same idempotency key, {again}"));
                    }
                    (Some((one, _)), Some((other, _))) if one < other => {}
                    (_, Some(_)) => *merged = Record { invoked: merged.invoked, ..again.clone() },
                    (_, None) => {}
                }
            }
        }
        Ok(records)
    }
}

/// Returns an operation without the user who has requested it.
fn without_user(operation: &Operation<Command, Query>) -> Operation<Command, Query> {
    match operation {
        Operation::Update(command) => Operation::Update(plain(command).clone()),
        _ => operation.clone(),
    }
}

fn is_administration(operation: &Operation<Command, Query>) -> bool {
    matches!(operation, Operation::Update(Command::Auth(_) | Command::Member(_)))
}

/// Returns the revocation that a new lease causes when it expires, if that can happen during a run.
/// Nobody requests it, but its effects are the same.
fn expiry_of(operation: &Operation<Command, Query>) -> Option<Operation<Command, Query>> {
    match operation {
        Operation::Update(Command::Lease(LeaseCommand::Grant { id, ttl })) if *ttl < LONG_TTL => {
            Some(Operation::Update(Command::Lease(LeaseCommand::Revoke { id: *id })))
        }
        _ => None,
    }
}
