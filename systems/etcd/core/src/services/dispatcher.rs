//! Sends events to watchers.
//!
//! A watcher is either *current*: it has received all events up to `revision`, and gets new ones as
//! they come. Or it *lags*: it began at an old revision, or its client reads slowly. The dispatcher
//! reads what such a watcher lacks from the state, some changes at a time, the furthest behind
//! first. Watchers that lag equally are served together.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem;

use super::batch::Batch;
use super::interest::{Interest, KeyTable, OrderedKeys};
use super::watch::{BatchLimits, Head, NO_WATCHER, Request, StreamId, Transport, Watch, WatcherId};
use crate::etcd::{Etcd, Keys};

const LISTED: &str = "Only watchers that exist are listed as current or lagging.";

/// The watchers of one node. Each stream has an outbox of type `O`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Dispatcher<O, K = OrderedKeys> {
    limits: BatchLimits,
    /// The latest state, while the node keeps it up to date.
    state: Option<Etcd>,
    /// The revision up to which current watchers have received all events.
    revision: i64,
    streams: BTreeMap<StreamId, Stream<O>>,
    watcher_count: usize,
    /// The current watchers, by their keys.
    current: Interest<K>,
    /// The lagging watchers, by the first revision that they lack.
    lagging: BTreeMap<i64, Vec<WatcherId>>,
    /// Requests that wait for a state.
    early: Vec<Request<O>>,
}

/// A stream of a client with its watchers.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Stream<O> {
    outbox: O,
    watchers: BTreeMap<i64, Watcher>,
    /// The lowest id that this stream has not assigned yet.
    next_id: i64,
    /// Whether the client has asked for the revision that all watchers have reached.
    wants_progress: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Watcher {
    watch: Watch,
    position: Position,
    /// Whether it has received events since the last periodic notification.
    is_informed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Position {
    Current,
    /// It lacks the events from this revision on.
    Lagging(i64),
    /// It lacks the events from this revision on, and waits for its client to read.
    Blocked(i64),
}

impl<O, K: KeyTable> Dispatcher<O, K> {
    /// Creates a dispatcher without streams and without a state.
    pub fn new(limits: BatchLimits) -> Self {
        assert!(limits.response_bytes.min(limits.fragmented_bytes) > 0, "A batch needs room.");
        Dispatcher {
            limits,
            state: None,
            revision: 0,
            streams: BTreeMap::new(),
            watcher_count: 0,
            current: Interest::default(),
            lagging: BTreeMap::new(),
            early: Vec::new(),
        }
    }

    /// Follows a later state, handles requests, and serves some of the lagging watchers.
    pub fn turn(
        &mut self,
        state: Option<Etcd>,
        requests: Vec<Request<O>>,
        out: &mut impl Transport<O>,
    ) {
        if let Some(state) = state {
            self.advance(state, out);
            for request in mem::take(&mut self.early) {
                self.handle(request, out);
            }
        }
        for request in requests {
            self.handle(request, out);
        }
        self.serve_lagging(out);
        for stream in self.streams.values_mut().filter(|stream| stream.wants_progress) {
            if stream.watchers.values().all(|watcher| watcher.is_at(self.revision)) {
                stream.wants_progress = false;
                out.send(&stream.outbox, Head::new(NO_WATCHER, self.revision), None);
            }
        }
    }

    /// Reports the revision to the watchers that want it, and had no events since the last call.
    pub fn notify_progress(&mut self, out: &mut impl Transport<O>) {
        for stream in self.streams.values_mut() {
            for (id, watcher) in &mut stream.watchers {
                let was_informed = mem::replace(&mut watcher.is_informed, false);
                if watcher.watch.progress_notify && watcher.is_at(self.revision) && !was_informed {
                    out.send(&stream.outbox, Head::new(*id, self.revision), None);
                }
            }
        }
    }

    /// Drops the state, which is no longer updated. Requests then wait for a new one.
    ///
    /// # Panics
    /// A watcher is open.
    pub fn forget_state(&mut self) {
        assert!(self.watcher_count == 0 && self.current.is_empty(), "Watchers need a state.");
        self.state = None;
        self.lagging.clear();
    }

    /// Returns whether another turn has work even without input.
    pub fn has_work(&self) -> bool {
        !self.lagging.is_empty()
    }

    /// Returns whether a stream is open.
    pub fn has_streams(&self) -> bool {
        !self.streams.is_empty()
    }

    /// Returns the number of watchers.
    pub fn watcher_count(&self) -> usize {
        self.watcher_count
    }

    /// Returns the keys of each watcher, and whether it lacks events.
    pub fn watched(&self) -> impl Iterator<Item = (&Keys, bool)> {
        let watchers = self.streams.values().flat_map(|stream| stream.watchers.values());
        watchers.map(|watcher| (&watcher.watch.keys, watcher.position != Position::Current))
    }

    fn handle(&mut self, request: Request<O>, out: &mut impl Transport<O>) {
        match request {
            Request::Open(id, outbox) => {
                let watchers = BTreeMap::new();
                let stream = Stream { outbox, watchers, next_id: 0, wants_progress: false };
                assert!(self.streams.insert(id, stream).is_none(), "A stream opens once.");
            }
            Request::Close(stream) => self.close(stream),
            Request::Continue(stream) => self.resume(stream),
            _ if self.state.is_none() => self.early.push(request),
            Request::Create(stream, watch) => self.create(stream, watch, out),
            Request::Refuse(stream, reason) => self.refuse(stream, reason, out),
            Request::Cancel(stream, id) => self.cancel((stream, id), None, out),
            Request::Progress(id) => {
                if let Some(stream) = self.streams.get_mut(&id) {
                    stream.wants_progress = true;
                }
            }
        }
    }

    fn create(&mut self, stream: StreamId, watch: Watch, out: &mut impl Transport<O>) {
        let Some(client) = self.streams.get_mut(&stream) else { return };
        if matches!(&watch.keys, Keys::Between(first, end) if end <= first) {
            return self.refuse(stream, "mvcc: watcher range is empty".into(), out);
        }
        let id = match watch.id {
            Some(id) if client.watchers.contains_key(&id) => {
                let reason = "mvcc: duplicate watch ID provided on the WatchStream";
                return self.refuse(stream, reason.into(), out);
            }
            Some(id) => id,
            None => client.assign_id(),
        };
        out.send(&client.outbox, Head { is_created: true, ..Head::new(id, self.revision) }, None);
        let next = if watch.start > 0 { watch.start } else { self.revision + 1 };
        let watcher = Watcher { watch, position: Position::Lagging(next), is_informed: false };
        client.watchers.insert(id, watcher);
        self.watcher_count += 1;
        self.continue_from((stream, id), next);
    }

    fn refuse(&self, stream: StreamId, reason: String, out: &mut impl Transport<O>) {
        let Some(stream) = self.streams.get(&stream) else { return };
        let head = Head::new(NO_WATCHER, self.revision);
        let refusal = Head { is_created: true, is_canceled: true, reason, ..head };
        out.send(&stream.outbox, refusal, None);
    }

    /// Ends a watcher, if it exists, and tells its client.
    fn cancel(&mut self, id: WatcherId, compacted: Option<i64>, out: &mut impl Transport<O>) {
        let Some(stream) = self.streams.get_mut(&id.0) else { return };
        let Some(watcher) = stream.watchers.remove(&id.1) else { return };
        let head = Head { is_canceled: true, compacted, ..Head::new(id.1, self.revision) };
        out.send(&stream.outbox, head, None);
        self.unlist(id, &watcher);
    }

    fn close(&mut self, id: StreamId) {
        let Some(stream) = self.streams.remove(&id) else { return };
        for (number, watcher) in &stream.watchers {
            self.unlist((id, *number), watcher);
        }
        self.early.retain(|early| !matches!(early, Request::Create(stream, _) if *stream == id));
    }

    /// Removes the references to a watcher that has ended.
    fn unlist(&mut self, id: WatcherId, watcher: &Watcher) {
        self.watcher_count -= 1;
        match watcher.position {
            Position::Current => self.current.remove(&watcher.watch.keys, id),
            Position::Lagging(next) => {
                if let Some(group) = self.lagging.get_mut(&next) {
                    group.retain(|other| *other != id);
                }
            }
            Position::Blocked(_) => {}
        }
    }

    /// Lists a watcher under the first revision that it lacks, or as current if that is to come.
    fn continue_from(&mut self, id: WatcherId, next: i64) {
        let stream = self.streams.get_mut(&id.0).expect(LISTED);
        let watcher = stream.watchers.get_mut(&id.1).expect(LISTED);
        // A compaction before its first revision does not concern a watcher.
        let next = next.max(watcher.watch.start);
        if next > self.revision {
            watcher.position = Position::Current;
            self.current.insert(&watcher.watch.keys, id);
        } else {
            watcher.position = Position::Lagging(next);
            self.lagging.entry(next).or_default().push(id);
        }
    }

    /// Continues with the watchers of a client that has read what was sent.
    fn resume(&mut self, id: StreamId) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        for (number, watcher) in &mut stream.watchers {
            if let Position::Blocked(next) = watcher.position {
                watcher.position = Position::Lagging(next);
                self.lagging.entry(next).or_default().push((id, *number));
            }
        }
    }

    /// Continues with a later state, and sends its new events to the current watchers.
    fn advance(&mut self, state: Etcd, out: &mut impl Transport<O>) {
        let before = mem::replace(&mut self.revision, state.revision());
        let mut batch = Batch::default();
        if before < self.revision && !self.current.is_empty() {
            match state.changes(before, self.revision) {
                Ok(changes) => {
                    let mut watchers = Vec::new();
                    for kv in changes {
                        watchers.extend(self.current.find(&kv.key));
                        batch.add(kv, watchers.drain(..));
                    }
                }
                // Some of the new events were compacted already.
                Err(_) => self.lag_all(before + 1),
            }
        }
        self.state = Some(state);
        self.deliver(batch, self.revision, out);
    }

    /// Lets all current watchers continue from a revision.
    fn lag_all(&mut self, next: i64) {
        self.current = Interest::default();
        let mut ids = Vec::new();
        for (id, stream) in &self.streams {
            let current = stream.watchers.iter().filter(|(_, it)| it.position == Position::Current);
            ids.extend(current.map(|(number, _)| (*id, *number)));
        }
        for id in ids {
            self.continue_from(id, next);
        }
    }

    /// Sends events to their watchers, which then have everything up to `revision`. A watcher whose
    /// client reads slowly is blocked instead.
    fn deliver<T: Transport<O>>(&mut self, mut batch: Batch, revision: i64, out: &mut T) {
        let state = self.state.as_ref().expect("Events come from a state.");
        batch.receivers.sort();
        let all: Vec<u32> = batch.receivers.iter().map(|(_, index)| *index).collect();
        let mut rest = &all[..];
        // Watchers of the same keys share the encoded events.
        let mut shared = BTreeMap::new();
        for group in batch.receivers.chunk_by(|one, next| one.0 == next.0) {
            let id = group[0].0;
            let indices = rest.split_off(..group.len()).expect("Every receiver has an index.");
            let stream = self.streams.get_mut(&id.0).expect(LISTED);
            let watcher = stream.watchers.get_mut(&id.1).expect(LISTED);
            let watch = &watcher.watch;
            let has_begun = watch.start <= batch.revision(indices[0]);
            let wants_all = has_begun && watch.puts && watch.deletes;
            let wanted = if wants_all { indices } else { &batch.filter(indices, watch) };
            let Some(&first) = wanted.first() else { continue };
            if out.is_full(&stream.outbox) {
                if watcher.position == Position::Current {
                    self.current.remove(&watch.keys, id);
                }
                watcher.position = Position::Blocked(batch.revision(first));
                continue;
            }
            watcher.is_informed = true;
            let split = || batch.split(wanted, watch, state, self.limits.response_bytes, T::encode);
            let parts = if wants_all && !watch.fragment {
                shared.entry((indices, watch.prev_kv)).or_insert_with(split)
            } else {
                &mut split()
            };
            for part in parts {
                let mut head = Head::new(id.1, part.revision.unwrap_or(revision));
                head.is_fragment = watch.fragment && part.revision.is_some();
                out.send(&stream.outbox, head, Some(&mut part.events));
            }
        }
    }

    /// Reads some changes for the watchers that are the furthest behind.
    fn serve_lagging(&mut self, out: &mut impl Transport<O>) {
        let Some((next, group)) = self.lagging.pop_first() else { return };
        let state = self.state.as_ref().expect("Watchers have a state.");
        // The group stops where the next one begins, and joins it.
        let later = self.lagging.first_key_value().map_or(i64::MAX, |(later, _)| later - 1);
        let until = later.min(self.revision);
        let Ok((changes, mut reached)) = state.some_changes(next, until, self.limits.changes)
        else {
            let compacted = Some(state.compacted());
            return group.into_iter().for_each(|id| self.cancel(id, compacted, out));
        };
        let watches = Vec::from_iter(group.iter().map(|id| (*id, &self.watcher(*id).watch)));
        let limit = match watches.iter().any(|(_, watch)| watch.fragment) {
            true => self.limits.fragmented_bytes,
            false => self.limits.response_bytes,
        };
        let mut batch = Batch::default();
        let mut bytes = 0;
        let mut last = 0;
        let mut watchers = Vec::new();
        for kv in changes {
            // The client may not read, so it gets about one response at a time.
            if bytes >= limit && kv.mod_revision > last {
                reached = last;
                break;
            }
            last = kv.mod_revision;
            let matching = watches.iter().filter(|(_, watch)| watch.keys.contains(&kv.key));
            watchers.extend(matching.map(|(id, _)| *id));
            bytes += batch.add(kv, watchers.drain(..));
        }
        self.deliver(batch, reached, out);
        for id in group {
            if self.watcher(id).position == Position::Lagging(next) {
                self.continue_from(id, reached + 1);
            }
        }
    }

    fn watcher(&self, (stream, id): WatcherId) -> &Watcher {
        self.streams.get(&stream).and_then(|stream| stream.watchers.get(&id)).expect(LISTED)
    }
}

impl<O> Stream<O> {
    /// Returns an id that was never assigned. A client may still cancel a watcher that has ended,
    /// and must not hit another one.
    fn assign_id(&mut self) -> i64 {
        while self.watchers.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        self.next_id - 1
    }
}

impl Watcher {
    /// Returns whether its client may resume after the node's revision. One that is ahead of the
    /// node would receive events twice.
    fn is_at(&self, revision: i64) -> bool {
        self.position == Position::Current && self.watch.start <= revision + 1
    }
}
