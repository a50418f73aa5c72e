//! The guarantees of etcd's watchers. Replies to writers and the events of other watchers show what
//! a watcher should have received.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bytes::Bytes;
use model::{NodeId, NodeSet};
use monitors::Monitor;
use replica::{Indication as StoreIndication, Operation, Request as StoreRequest};

use crate::etcd::{Command, Keys, Operation as TxnOperation, ROOT, Reply};
use crate::watched::{Indication, Request};

const ORDERED: &str = "Ordered: events are in the order of their revisions.";
const UNIQUE: &str = "Unique: a watcher never receives an event twice.";
const RELIABLE: &str = "Reliable: if a watcher has received an event, it has received all earlier \
                        ones.";
const ATOMIC: &str = "Atomic: the events of one revision arrive together.";
const RESUMABLE: &str = "Resumable: a new watcher begins with the revision that it names.";
const BOOKMARKABLE: &str =
    "Bookmarkable: a watcher that is told a revision has received all events up to it.";
const PERMITTED: &str = "A user only watches keys that the user may read.";

/// Checks what watchers receive.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct WatchGuarantees {
    /// The keys that users other than root may read.
    readable: Keys,
    /// What is known of each revision: the changed keys, and whether it has deleted them.
    changes: BTreeMap<i64, BTreeMap<Bytes, bool>>,
    watchers: BTreeMap<u64, Watcher>,
    /// The keys that the pending requests write, by the id of the request.
    writes: BTreeMap<u64, Vec<Bytes>>,
    is_quiet: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Watcher {
    node: NodeId,
    is_root: bool,
    keys: Keys,
    start: i64,
    /// The last revision before its events, once the node has opened it.
    begins_after: Option<i64>,
    /// The revision up to which it has received all events.
    told: i64,
    received: BTreeSet<(i64, Bytes)>,
    is_open: bool,
}

/// A violation: the sentence about it, and the guarantee.
type Violation = (String, &'static str);

impl WatchGuarantees {
    /// Creates a monitor. Users other than root may read these keys.
    pub fn new(readable: Keys) -> WatchGuarantees {
        let (changes, watchers, writes) = Default::default();
        WatchGuarantees { readable, changes, watchers, writes, is_quiet: false }
    }

    fn check(&mut self, node: NodeId, indication: &Indication) -> Result<(), Violation> {
        match indication {
            Indication::Store(StoreIndication::Reply { id, reply }) => self.learn(*id, reply),
            Indication::Store(_) | Indication::Refused { .. } => Ok(()),
            Indication::Opened { id, revision } => {
                let Some(watcher) = self.watchers.get_mut(id) else { return Ok(()) };
                (watcher.begins_after, watcher.told) = (Some(*revision), *revision);
                let is_expected = watcher.start == 0 || watcher.start == revision + 1;
                let text = || format!("Watcher {id} of {node} begins after revision {revision}.");
                if is_expected { Ok(()) } else { Err((text(), RESUMABLE)) }
            }
            Indication::Events { id, events, revision } => {
                for kv in events {
                    self.receive(*id, kv.mod_revision, &kv.key, kv.version == 0)?;
                }
                self.tell(*id, *revision)
            }
            Indication::Compacted { id, .. } => {
                self.watchers.remove(id);
                Ok(())
            }
        }
    }

    /// Notes the changes that a reply shows.
    fn learn(&mut self, id: u64, reply: &Reply) -> Result<(), Violation> {
        let keys = self.writes.remove(&id).unwrap_or_default();
        let (revision, is_deletion) = match reply {
            Reply::Put(reply) => (reply.revision, false),
            Reply::Txn(reply) => (reply.revision, false),
            Reply::DeleteRange(reply) if reply.deleted > 0 => (reply.revision, true),
            _ => return Ok(()),
        };
        keys.iter().try_for_each(|key| self.note_change(revision, key, is_deletion))
    }

    /// Notes a change. Every watcher that has passed its revision must have received it.
    fn note_change(&mut self, at: i64, key: &Bytes, is_deletion: bool) -> Result<(), Violation> {
        let known = self.changes.entry(at).or_default().insert(key.clone(), is_deletion);
        if known.is_some() {
            return Ok(());
        }
        let lacks = |(_, watcher): &(&u64, &Watcher)| watcher.lacks(at, key);
        match self.watchers.iter().find(lacks) {
            Some((id, watcher)) => Err(watcher.lacking(*id, at, key)),
            None => Ok(()),
        }
    }

    fn receive(
        &mut self,
        id: u64,
        at: i64,
        key: &Bytes,
        is_deletion: bool,
    ) -> Result<(), Violation> {
        let readable = self.readable.clone();
        let Some(watcher) = self.watchers.get_mut(&id) else { return Ok(()) };
        let Some(begins_after) = watcher.begins_after else { return Ok(()) };
        let name = Keys::One(key.clone());
        let event = format!("Watcher {id} of {} receives {name} at revision {at}", watcher.node);
        if !watcher.is_root && !readable.contains(key) {
            return Err((format!("{event}, which its user may not read."), PERMITTED));
        }
        if !watcher.received.insert((at, key.clone())) {
            return Err((format!("{event} twice."), UNIQUE));
        }
        if at <= begins_after {
            let start = begins_after + 1;
            return Err((format!("{event}, but wants events from {start} on."), UNIQUE));
        }
        if at <= watcher.told {
            let is_partial = at == watcher.told;
            let told = format!("{event} after it was told that it has all up to {}.", watcher.told);
            return Err((told, if is_partial { ATOMIC } else { BOOKMARKABLE }));
        }
        let last = watcher.received.last().map_or(0, |(last, _)| *last);
        if at < last {
            return Err((format!("{event} after one at {last}."), ORDERED));
        }
        self.note_change(at, key, is_deletion)
    }

    /// Notes that a watcher was told a revision.
    fn tell(&mut self, id: u64, revision: i64) -> Result<(), Violation> {
        let Some(watcher) = self.watchers.get_mut(&id) else { return Ok(()) };
        if watcher.begins_after.is_none() {
            return Ok(());
        }
        let before = std::mem::replace(&mut watcher.told, revision);
        if revision < before {
            let text = format!("Watcher {id} is told revision {revision} after {before}.");
            return Err((text, BOOKMARKABLE));
        }
        let changes = self.changes.range((Bound::Excluded(before), Bound::Included(revision)));
        let mut changes = changes.flat_map(|(at, keys)| keys.keys().map(|key| (*at, key)));
        match changes.find(|(at, key)| watcher.lacks(*at, key)) {
            Some((at, key)) => Err(watcher.lacking(id, at, key)),
            None => Ok(()),
        }
    }
}

impl Watcher {
    /// Returns whether the watcher should have received a change, but has not.
    fn lacks(&self, at: i64, key: &Bytes) -> bool {
        let has_begun = self.begins_after.is_some_and(|revision| revision < at);
        let is_due = has_begun && at <= self.told && self.keys.contains(key);
        is_due && !self.received.contains(&(at, key.clone()))
    }

    fn lacking(&self, id: u64, at: i64, key: &Bytes) -> Violation {
        let (node, told, key) = (self.node, self.told, Keys::One(key.clone()));
        let text = format!(
            "Watcher {id} of {node} has all events up to revision {told}, but not that of {key} at \
             revision {at}."
        );
        (text, RELIABLE)
    }
}

impl Monitor<Request, Indication> for WatchGuarantees {
    fn requested(&mut self, node: NodeId, request: &Request) {
        match request {
            Request::Store(StoreRequest::Execute { id, operation: Operation::Update(command) }) => {
                self.writes.insert(*id, written(command));
            }
            Request::Store(_) => {}
            Request::Watch { id, user, keys, start } => {
                let (is_root, keys, start) = (user == ROOT, keys.clone(), *start);
                let (begins_after, told) = (None, 0);
                let received = BTreeSet::new();
                let watcher = Watcher {
                    node,
                    is_root,
                    keys,
                    start,
                    begins_after,
                    told,
                    received,
                    is_open: true,
                };
                self.watchers.insert(*id, watcher);
            }
            Request::Cancel { id } => self.close(|other, _| other == *id),
        }
    }

    fn indicated(&mut self, node: NodeId, indication: &Indication) -> Result<(), String> {
        self.check(node, indication).map_err(|(text, _)| text)
    }

    fn guarantee(&self, node: NodeId, indication: &Indication) -> Option<&'static str> {
        self.clone().check(node, indication).err().map(|(_, guarantee)| guarantee)
    }

    fn crashed(&mut self, node: NodeId) {
        self.close(|_, watcher| watcher.node == node);
    }

    fn quiet(&mut self) {
        self.is_quiet = true;
    }

    /// Every watcher receives the last event in the end. While clients write, that is never over.
    fn check_liveness(&self, correct: NodeSet) -> Result<(), String> {
        let last = self.changes.last_key_value().map_or(0, |(last, _)| *last);
        let is_late = |watcher: &Watcher| {
            let is_watched = watcher.is_open && correct.contains(watcher.node);
            let has_begun = watcher.begins_after.is_some_and(|revision| revision < last);
            is_watched && has_begun && watcher.told < last
        };
        match self.watchers.iter().find(|(_, watcher)| self.is_quiet && is_late(watcher)) {
            Some((id, Watcher { node, told, .. })) => {
                Err(format!("Watcher {id} of {node} has no events from {told} up to {last}."))
            }
            None => Ok(()),
        }
    }
}

impl WatchGuarantees {
    /// Closes watchers. What they have received still counts.
    fn close(&mut self, is_closed: impl Fn(u64, &Watcher) -> bool) {
        for (id, watcher) in &mut self.watchers {
            watcher.is_open &= !is_closed(*id, watcher);
        }
    }
}

/// Returns the keys that a command of the clients writes or deletes.
fn written(command: &Command) -> Vec<Bytes> {
    match command {
        Command::Put(put) => vec![put.key.clone()],
        Command::DeleteRange(delete) => vec![delete.keys.first().clone()],
        Command::Txn(txn) => {
            let put = |operation: &TxnOperation| match operation {
                TxnOperation::Put(put) => Some(put.key.clone()),
                _ => None,
            };
            txn.success.iter().filter_map(put).collect()
        }
        _ => Vec::new(),
    }
}
