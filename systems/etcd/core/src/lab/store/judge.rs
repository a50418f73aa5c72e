//! Decides whether one order of all requests explains every reply.
//!
//! The order must be consistent with real time, and the reference must give the same replies in it.
//! A local read may be stale: it only has to come after the earlier replies of the same node in the
//! same incarnation, and before all requests that were sent after its reply.
//!
//! Most replies contain the revision of the store, so their place is known. A search is needed only
//! for updates without a reply: each can be the one that created an otherwise unexplained revision.

use std::collections::{BTreeMap, BTreeSet};

use replica::Operation;
use simulator::HistoryVerdict;

use super::record::Record;
use super::reference::Reference;
use crate::etcd::{Command, Error, KeyValue, LeaseReply, OperationReply, Query, Reply};

/// The maximum number of states that the search visits. Without going back, it visits one for each
/// update: a few hundred in a run.
const MAX_VISITED: usize = 20_000;

/// Checks a history.
pub(super) fn check(records: &[Record]) -> HistoryVerdict {
    let seen = seen_versions(records);
    // The next state to visit is the last one.
    let mut states = vec![State::new(records, &seen)];
    let mut furthest: Option<State<'_>> = None;
    for _ in 0..MAX_VISITED {
        let Some(mut state) = states.pop() else { break };
        state.place_reads();
        if state.unexplained() == 0 {
            return HistoryVerdict::Holds;
        }
        let mut next = state.successors();
        next.reverse();
        if next.is_empty()
            && furthest.as_ref().is_none_or(|best| state.unexplained() < best.unexplained())
        {
            furthest = Some(state);
        }
        states.append(&mut next);
    }
    match furthest {
        Some(state) if states.is_empty() => HistoryVerdict::Violated(state.explain()),
        _ => HistoryVerdict::Undecided(format!("no order found in {MAX_VISITED} steps")),
    }
}

/// The versions of keys that replies contain, by the revision that wrote them.
type Seen = BTreeMap<i64, Vec<KeyValue>>;

/// A prefix of an order that explains the replies in it.
#[derive(Clone)]
struct State<'a> {
    records: &'a [Record],
    seen: &'a Seen,
    reference: Reference,
    /// The requests after the prefix, by the time of the request. Queries without a reply are left
    /// out.
    rest: Vec<usize>,
    /// The last request that changed the reference.
    last_change: Option<usize>,
}

impl<'a> State<'a> {
    fn new(records: &'a [Record], seen: &'a Seen) -> State<'a> {
        let matters = |&index: &usize| {
            let record: &Record = &records[index];
            let is_update = matches!(record.operation, Operation::Update(_));
            !record.is_ignored && (record.reply.is_some() || is_update)
        };
        let rest = (0..records.len()).filter(matters).collect();
        State { records, seen, reference: Reference::default(), rest, last_change: None }
    }

    /// Returns the requests after the prefix.
    fn rest(&self) -> impl Iterator<Item = (usize, &'a Record)> {
        self.rest.iter().map(|&index| (index, &self.records[index]))
    }

    /// Returns the number of replies after the prefix.
    fn unexplained(&self) -> usize {
        self.rest().filter(|(_, record)| record.reply.is_some()).count()
    }

    /// Returns the time of the first reply after the prefix. A request that was sent later is not
    /// ready, unless it is a local read.
    fn first_reply(&self) -> u64 {
        let replies = self.rest().filter_map(|(_, record)| record.reply.as_ref());
        replies.map(|(at, _)| *at).min().unwrap_or(u64::MAX)
    }

    /// Returns whether the prefix contains every request that must come before this one.
    fn is_ready(&self, record: &Record, first_reply: u64) -> bool {
        let source = (record.node, record.incarnation);
        let must_come_before = |other: &Record| {
            let is_earlier = other.reply.as_ref().is_some_and(|(at, _)| *at < record.invoked);
            is_earlier && (other.node, other.incarnation) == source
        };
        record.invoked < first_reply
            || matches!(record.operation, Operation::LocalRead(_))
                && !self.rest().any(|(_, other)| must_come_before(other))
    }

    /// Returns the updates after the prefix that can come next.
    fn ready_updates(&self) -> Vec<(usize, &'a Record)> {
        let first_reply = self.first_reply();
        self.rest()
            .take_while(|(_, record)| record.invoked < first_reply)
            .filter(|(_, record)| matches!(record.operation, Operation::Update(_)))
            .collect()
    }

    /// Returns the reference after a request, and its reply.
    fn execute(&self, record: &Record) -> (Reference, Reply) {
        let mut reference = self.reference.clone();
        let reply = match &record.operation {
            Operation::Read(query) | Operation::LocalRead(query) => reference.query(query),
            Operation::Update(command) => reference.apply(command, 0),
        };
        (reference, reply)
    }

    /// Returns whether the reply can be that of the current revision, without a change.
    fn is_candidate(&self, record: &Record) -> bool {
        let Some((_, reply)) = &record.reply else { return false };
        let is_current =
            record.revision().is_none_or(|revision| revision == self.reference.revision());
        let has_effect = record.has_changed() || record.has_changed_leases();
        is_current && !has_effect && !matches!(reply, Reply::Compact(_))
    }

    /// Returns whether the reference gives the reply of a candidate.
    fn explains(&self, record: &Record) -> bool {
        let Some((_, reply)) = &record.reply else { return false };
        match &record.operation {
            Operation::Read(query) | Operation::LocalRead(query) => {
                is_same(&self.reference.query(query), reply)
            }
            Operation::Update(_) => is_same(&self.execute(record).1, reply),
        }
    }

    /// Appends every request that the current state of the reference explains and that does not
    /// change it. It is never wrong to place such a request as early as possible.
    fn place_reads(&mut self) {
        loop {
            let first_reply = self.first_reply();
            let is_next = |(_, record): &(usize, &'a Record)| {
                self.is_candidate(record)
                    && self.is_ready(record, first_reply)
                    && self.explains(record)
            };
            let placed: Vec<usize> = self.rest().filter(is_next).map(|(index, _)| index).collect();
            if placed.is_empty() {
                return;
            }
            self.rest.retain(|index| !placed.contains(index));
        }
    }

    /// Returns the state after a request that changes the reference, unless its reply differs.
    fn place(&self, index: usize) -> Option<State<'a>> {
        let record = &self.records[index];
        let (reference, expected) = self.execute(record);
        if record.reply.as_ref().is_some_and(|(_, reply)| !is_same(reply, &expected)) {
            return None;
        }
        let rest = self.rest.iter().copied().filter(|&other| other != index).collect();
        let State { records, seen, .. } = *self;
        Some(State { records, seen, reference, rest, last_change: Some(index) })
    }

    /// Returns the possible states after the next change, the most likely one first. All reads of
    /// the current state have been placed.
    fn successors(&self) -> Vec<State<'a>> {
        let ready = self.ready_updates();
        let revision = self.reference.revision();
        let compactions = ready.iter().filter(|(_, record)| {
            matches!(record.reply, Some((_, Reply::Compact(current))) if current == revision)
        });
        // The lowest compaction comes first, because a higher one would refuse it.
        let lowest = compactions.min_by_key(|(_, record)| compacted_by(record));
        let mut next = match lowest {
            Some(&(index, _)) => self.place(index).into_iter().collect(),
            None => self.writes(&ready),
        };
        let leases = ready.iter().filter(|(_, record)| record.has_changed_leases());
        next.extend(leases.filter_map(|&(index, _)| self.place(index)));
        next.extend(self.unanswered_changes(&ready));
        next
    }

    /// Returns the possible states at the next revision.
    fn writes(&self, ready: &[(usize, &'a Record)]) -> Vec<State<'a>> {
        let current = self.reference.revision();
        if self.rest().any(|(_, record)| record.revision().is_some_and(|at| at <= current)) {
            return Vec::new(); // No later state explains this reply.
        }
        let creates_next =
            |record: &Record| record.has_changed() && record.revision() == Some(current + 1);
        let has_reply = self.rest().any(|(_, record)| creates_next(record));
        let candidates = ready.iter().filter(|(_, record)| match has_reply {
            true => creates_next(record),
            false => record.reply.is_none(),
        });
        let next = candidates.filter_map(|&(index, _)| self.place(index));
        next.filter(|next| next.reference.revision() > current && next.has_seen_versions())
            .collect()
    }

    /// Returns whether the current revision wrote the versions that replies contain.
    fn has_seen_versions(&self) -> bool {
        let seen = self.seen.get(&self.reference.revision()).into_iter().flatten();
        seen.into_iter().all(|seen| {
            self.reference.get(&seen.key).is_some_and(|kv| {
                // A reply without values has empty ones.
                let is_value_equal = seen.value.is_empty() || kv.value == seen.value;
                let numbers = |kv: &KeyValue| (kv.mod_revision, kv.create_revision, kv.version);
                is_value_equal && numbers(kv) == numbers(seen)
            })
        })
    }

    /// Returns the states after a request without a reply that creates no revision: a compaction,
    /// or a change of a lease. It is needed only if it explains another reply, or lets another
    /// request without a reply write.
    fn unanswered_changes(&self, ready: &[(usize, &'a Record)]) -> Vec<State<'a>> {
        let first_reply = self.first_reply();
        let depends = |record: &Record| {
            let is_compacted = matches!(record.reply, Some((_, Reply::Refused(Error::Compacted))));
            (is_compacted || uses_lease(&record.operation)) && self.is_ready(record, first_reply)
        };
        let unexplained = |record: &&Record| match &record.reply {
            Some(_) => depends(record) && !self.explains(record),
            None => depends(record) && !self.writes_with(record),
        };
        let waiting: Vec<&Record> = self.rest().map(|(_, r)| r).filter(unexplained).collect();
        if waiting.is_empty() {
            return Vec::new();
        }
        let is_silent = |record: &Record| {
            let is_lease = matches!(record.operation, Operation::Update(Command::Lease(_)));
            record.reply.is_none() && (is_lease || compacted_by(record).is_some())
        };
        let helps = |next: &State<'a>, record: &Record| match &record.reply {
            Some(_) => {
                let missing = self.missing_changes(record);
                next.explains(record) || next.missing_changes(record) < missing
            }
            None => next.writes_with(record),
        };
        let is_needed = |next: &State<'a>| {
            let is_silent = next.reference.revision() == self.reference.revision();
            is_silent && waiting.iter().any(|record| helps(next, record))
        };
        let silent = ready.iter().filter(|(_, record)| is_silent(record));
        silent.filter_map(|&(index, _)| self.place(index)).filter(is_needed).collect()
    }

    /// Returns whether a request would create a revision now.
    fn writes_with(&self, record: &Record) -> bool {
        self.execute(record).0.revision() > self.reference.revision()
    }

    /// Returns how many changes of leases are missing at least to explain a reply. A reply can show
    /// the effects of several requests without one.
    fn missing_changes(&self, record: &Record) -> usize {
        match &record.reply {
            Some((_, Reply::Leases { ids, .. })) => {
                let current: BTreeSet<i64> = self.reference.leases().collect();
                current.symmetric_difference(&ids.iter().copied().collect()).count()
            }
            _ => 0,
        }
    }

    /// Explains why no order can continue from here, in sentences.
    fn explain(mut self) -> String {
        let current = self.reference.revision();
        let replies = || self.rest().filter(|(_, record)| record.reply.is_some());
        let is_late = |record: &Record| record.revision().is_some_and(|at| at <= current);
        let creates_next =
            |record: &Record| record.has_changed() && record.revision() == Some(current + 1);
        let (wrong, record) = replies()
            .find(|(_, record)| is_late(record))
            .or_else(|| replies().find(|(_, record)| creates_next(record)))
            .or_else(|| replies().min_by_key(|(_, record)| record.reply.as_ref().map(|r| r.0)))
            .expect("A reply is unexplained.");
        // Without this reply, the order continues to the first state that the request can see.
        self.rest.retain(|&index| index != wrong);
        while !self.is_ready(record, self.first_reply()) {
            self.place_reads();
            let Some(next) = self.successors().into_iter().next() else { break };
            self = next;
        }
        let expected = self.execute(record).1;
        let revision = self.reference.revision();
        let cause = self.last_change.map(|index| format!(" {}", self.records[index]));
        format!(
            "{record} No order of the requests explains this reply. At revision {revision}, the \
             reference replies: {expected}. The last change before it:{}",
            cause.unwrap_or_else(|| " none.".into())
        )
    }
}

/// Returns whether the reply to an operation depends on leases.
fn uses_lease(operation: &Operation<Command, Query>) -> bool {
    match operation {
        Operation::Update(Command::Lease(_)) | Operation::Read(Query::Leases) => true,
        Operation::Update(Command::Put(put)) => put.lease != 0,
        Operation::Update(Command::Txn(txn)) => txn.uses_lease(),
        _ => false,
    }
}

/// Returns whether two replies are the same, apart from the remaining time of a lease, and from the
/// order in which leases expire.
fn is_same(one: &Reply, other: &Reply) -> bool {
    match (one, other) {
        (Reply::Leases { revision, ids }, Reply::Leases { revision: later, ids: others }) => {
            let sorted = |ids: &[i64]| {
                let mut ids = ids.to_vec();
                ids.sort_unstable();
                ids
            };
            revision == later && sorted(ids) == sorted(others)
        }
        (Reply::Lease(one), Reply::Lease(other)) if one.granted_ttl > 0 => {
            LeaseReply { ttl: other.ttl, ..one.clone() } == *other
        }
        _ => one == other,
    }
}

/// Returns the revision of a compaction.
fn compacted_by(record: &Record) -> Option<i64> {
    match &record.operation {
        Operation::Update(Command::Compact(compact)) => Some(compact.revision),
        _ => None,
    }
}

/// Collects the versions of keys in all replies.
fn seen_versions(records: &[Record]) -> Seen {
    let mut seen = Seen::new();
    for record in records {
        let Some((_, reply)) = &record.reply else { continue };
        // A transaction that writes a key twice also sees a version that no other request sees.
        let own = record.revision().filter(|_| record.has_changed());
        let mut add = |kvs: &[KeyValue]| {
            for kv in kvs.iter().filter(|kv| Some(kv.mod_revision) != own) {
                seen.entry(kv.mod_revision).or_default().push(kv.clone());
            }
        };
        match reply {
            Reply::Range(reply) => add(&reply.kvs),
            Reply::Put(reply) => add(reply.prev_kv.as_slice()),
            Reply::DeleteRange(reply) => add(&reply.prev_kvs),
            Reply::Txn(reply) => add_responses(&reply.responses, &mut add),
            Reply::Compact(_)
            | Reply::Lease(_)
            | Reply::Leases { .. }
            | Reply::Member(_)
            | Reply::Auth(_)
            | Reply::Refused(_) => {}
        }
    }
    seen
}

fn add_responses(responses: &[OperationReply], add: &mut impl FnMut(&[KeyValue])) {
    for response in responses {
        match response {
            OperationReply::Range(reply) => add(&reply.kvs),
            OperationReply::Put(reply) => add(reply.prev_kv.as_slice()),
            OperationReply::DeleteRange(reply) => add(&reply.prev_kvs),
            OperationReply::Txn(reply) => add_responses(&reply.responses, add),
        }
    }
}
