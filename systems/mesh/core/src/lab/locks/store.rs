//! A model of the store: durable rows with transactions, leases and watches.

use std::collections::{BTreeMap, BTreeSet};
use std::prelude::rust_2024::*;
use std::time::Duration;

use model::{NodeId, Out};

use super::Node;
use super::interface::{Indication, Message, Origin, Record, State, Timer, Version};
use crate::lab::interface::RequestId;
use crate::shared::{
    Answer, COPIED, Call, Condition, Key, Row, Select, Span, Update, Value, Write,
};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Store {
    pub log: Vec<Record>,
    /// The rows that exist, each with its lease.
    pub rows: BTreeMap<String, (Row, Option<u64>)>,
    revision: u64,
    leases: BTreeMap<u64, Duration>,
    last_lease: u64,
    seen: BTreeSet<(NodeId, RequestId)>,
    /// The changes of the rows that agents copy.
    history: Vec<Row>,
    /// The request of each agent that waits for changes, and the revision that it has.
    watchers: BTreeMap<NodeId, (RequestId, u64)>,
}

impl Store {
    pub fn apply(&mut self, record: Record) {
        self.log.push(record.clone());
        match record {
            Record::Row(row, lease) => {
                self.revision = row.revision;
                if row.key.starts_with(COPIED) {
                    self.history.push(row.clone());
                }
                match row.value {
                    Value::Removed => self.rows.remove(&row.key),
                    _ => self.rows.insert(row.key.clone(), (row, lease)),
                };
            }
            Record::Grant(lease, time) => {
                self.last_lease = lease;
                self.leases.insert(lease, time);
            }
            Record::Revoke(lease) => _ = self.leases.remove(&lease),
            Record::Seen(agent, id) => _ = self.seen.insert((agent, id)),
            Record::Start(_) => {}
        }
    }

    /// Gives every lease its whole time again, as a new leader of etcd does.
    pub fn start(&mut self, out: &mut Out<Node>) {
        for (&lease, &time) in &self.leases {
            out.set(Timer::Lease(lease), time..time);
        }
    }

    /// Every response waits for the disk, as one of the real store waits for its commit.
    pub fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Node>) {
        match message {
            Message::Call(id, _, call) if call.is_commit() && self.seen.contains(&(from, id)) => {}
            Message::Call(id, origin, call) => {
                if call.is_commit() {
                    self.save(Record::Seen(from, id), out);
                }
                let answer = self.answer(origin, call, out);
                out.send_durable(from, Message::Answer(id, answer));
            }
            Message::Follow(id, None) => {
                let rows = self.select(&Select::all(Span::prefix(COPIED)));
                out.send_durable(from, Message::Update(id, self.revision, Update::Snapshot(rows)));
            }
            Message::Follow(id, Some(after)) => _ = self.watchers.insert(from, (id, after)),
            _ => {}
        }
        self.answer_watchers(out);
    }

    pub fn expire(&mut self, lease: u64, out: &mut Out<Node>) {
        self.save(Record::Revoke(lease), out);
        let attached = self.rows.iter().filter(|(_, (_, own))| *own == Some(lease));
        let changes = attached.map(|(key, _)| (key.clone(), (Value::Removed, None))).collect();
        self.change(Origin::Expiry, changes, out);
        self.answer_watchers(out);
    }

    pub fn state(&self) -> State {
        let mut state = State::default();
        for (Row { key, revision, value }, _) in self.rows.values() {
            match (Key::parse(key), value) {
                (Some(Key::Entry(key)), Value::Entry(content)) => {
                    let holder = content.session.clone();
                    let version = Version { stamp: content.flags, holder, revision: *revision };
                    state.entries.insert(key.into(), version);
                }
                (Some(Key::Alive(id)), _) => _ = state.alive.insert(id.into()),
                (Some(Key::Delay(key)), _) => _ = state.delayed.insert(key.into()),
                _ => {}
            }
        }
        state
    }

    fn answer(&mut self, origin: Origin, call: Call, out: &mut Out<Node>) -> Answer {
        let lease = match call {
            Call::Read { selects, .. } => {
                if let Origin::Client(call) = origin {
                    out.indicate(Indication::Read(call, self.state()));
                }
                let rows = selects.iter().flat_map(|select| self.select(select));
                return Answer::Rows(self.revision, rows.collect());
            }
            Call::Commit(conditions, writes) => {
                return self.commit(origin, &conditions, writes, out);
            }
            Call::ReadAndCommit(selects, conditions, writes) => {
                let rows = selects.iter().flat_map(|select| self.select(select)).collect();
                return match self.commit(origin, &conditions, writes, out) {
                    Answer::Committed(revision) => Answer::Rows(revision, rows),
                    failure => failure,
                };
            }
            Call::Revoke(lease) => {
                out.cancel(Timer::Lease(lease));
                self.expire(lease, out);
                return Answer::NoLease;
            }
            Call::Grant(time) => {
                self.save(Record::Grant(self.last_lease + 1, time), out);
                self.last_lease
            }
            Call::Renew(lease) => lease,
        };
        let Some(&time) = self.leases.get(&lease) else { return Answer::NoLease };
        out.set(Timer::Lease(lease), time..time);
        if let Origin::Client(call) = origin {
            out.indicate(Indication::Leased(call, time));
        }
        Answer::Leased(lease)
    }

    fn commit(
        &mut self,
        origin: Origin,
        conditions: &[Condition],
        writes: Vec<Write>,
        out: &mut Out<Node>,
    ) -> Answer {
        let holds = |condition: &Condition| match condition {
            Condition::Revision(key, at) => self.rows.get(key).map_or(0, |it| it.0.revision) == *at,
            Condition::NoneAfter(span, at) => self.within(span).all(|row| row.revision <= *at),
        };
        if !conditions.iter().all(holds) {
            return Answer::Conflict;
        }
        let mut changes = BTreeMap::new();
        for write in &writes {
            match write {
                Write::Put(_, _, Some(lease)) if !self.leases.contains_key(lease) => {
                    return Answer::Failed("the lease has ended".into());
                }
                Write::Put(key, value, lease) => {
                    let deletes = |it: &Write| matches!(it, Write::Delete(it) if it.contains(key));
                    assert!(!writes.iter().any(deletes), "etcd refuses a put of a deleted key.");
                    changes.insert(key.clone(), (value.clone(), *lease));
                }
                Write::Delete(span) => {
                    let rows = self.within(span);
                    changes.extend(rows.map(|row| (row.key.clone(), (Value::Removed, None))));
                }
            }
        }
        self.change(origin, changes, out);
        Answer::Committed(self.revision)
    }

    fn change(
        &mut self,
        origin: Origin,
        changes: BTreeMap<String, (Value, Option<u64>)>,
        out: &mut Out<Node>,
    ) {
        let before = self.state();
        let revision = self.revision + 1;
        for (key, (value, lease)) in changes {
            self.save(Record::Row(Row { key, revision, value }, lease), out);
        }
        out.indicate(Indication::Committed(origin, before, self.state(), out.now()));
    }

    fn save(&mut self, record: Record, out: &mut Out<Node>) {
        out.save(record.clone());
        self.apply(record);
    }

    fn within<'a>(&'a self, span: &'a Span) -> impl Iterator<Item = &'a Row> {
        self.rows.values().map(|(row, _)| row).filter(|row| span.contains(&row.key))
    }

    fn select(&self, select: &Select) -> Vec<Row> {
        self.within(&select.span).take(select.limit.unwrap_or(usize::MAX)).cloned().collect()
    }

    fn answer_watchers(&mut self, out: &mut Out<Node>) {
        let last = self.history.last().map_or(0, |row| row.revision);
        for (agent, (id, after)) in self.watchers.extract_if(.., |_, it| it.1 < last) {
            let rows = &self.history[self.history.partition_point(|row| row.revision <= after)..];
            out.send_durable(agent, Message::Update(id, last, Update::Changes(rows.into())));
        }
    }
}
