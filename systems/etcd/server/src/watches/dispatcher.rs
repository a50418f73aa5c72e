//! The thread that sends events to watchers.
//!
//! A watcher is either *current*: it has received all events up to `revision`, and gets new ones as
//! they come. Or it *lags*: it began at an old revision, or its client reads slowly. The thread
//! reads what such a watcher lacks from the state, some changes at a time, the furthest behind
//! first. Watchers that lag equally are served together.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::mem;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use api::etcd::watch::{Event, NO_WATCHER, Watch, WatchResponse, encode_events, head};
use api::etcd::{Header, etcdserverpb as pb};
use bytes::Bytes;
use store::etcd::{Etcd, KeyValue, Keys};

use super::interest::Interest;
use super::responses::Deliveries;
use super::{Content, Inbox, Outbox, Request, StreamId, Watched};

/// The number of changes that the thread reads for lagging watchers before it looks for new events
/// again. They take about a millisecond.
const CHANGES_AT_ONCE: usize = 2048;

/// The size in bytes at which a response is complete. The events of one revision stay together, so
/// a response can be larger. Client libraries of gRPC accept 4 MiB by default.
const RESPONSE_BYTES: usize = 1 << 20;

/// The same for a response in fragments, which the client joins: an eighth of what the streams of a
/// connection may leave unread.
const FRAGMENTED_BYTES: usize = 16 << 20;

/// The maximum number of ranges in a list of watched keys.
const MOST_LISTED: usize = 100;

/// A watcher: its stream, and its id in that stream.
type WatcherId = (StreamId, i64);

/// Sends events to watchers.
pub struct Dispatcher {
    inbox: Arc<Inbox>,
    deliveries: Arc<Deliveries>,
    header: Box<dyn Fn() -> Header + Send>,
    /// The latest state, while there are streams.
    state: Option<Etcd>,
    /// The revision up to which current watchers have received all events.
    revision: i64,
    streams: BTreeMap<StreamId, ClientStream>,
    /// The current watchers, by their keys.
    current: Interest<WatcherId>,
    /// The lagging watchers, by the first revision that they lack.
    lagging: BTreeMap<i64, Vec<WatcherId>>,
    /// Requests that wait for a state.
    early: Vec<Request>,
    progress_interval: Duration,
    next_progress: Instant,
}

/// A stream of a client with its watchers.
struct ClientStream {
    outbox: Outbox,
    watchers: BTreeMap<i64, Watcher>,
    /// The lowest id that no watcher may have yet.
    next_id: i64,
    /// Whether the client has asked for the revision that all watchers have reached.
    wants_progress: bool,
}

struct Watcher {
    watch: Watch,
    /// The first revision that a lagging watcher lacks. It is `None` for a current one.
    next: Option<i64>,
    /// Whether it waits for its client to read, rather than for this thread.
    is_blocked: bool,
    /// Whether it has received a response since the last notification of all watchers.
    is_informed: bool,
}

impl Dispatcher {
    pub fn new(
        inbox: Arc<Inbox>,
        deliveries: Arc<Deliveries>,
        progress_interval: Duration,
        header: impl Fn() -> Header + Send + 'static,
    ) -> Dispatcher {
        Dispatcher {
            inbox,
            deliveries,
            header: Box::new(header),
            state: None,
            revision: 0,
            streams: BTreeMap::new(),
            current: Interest::new(),
            lagging: BTreeMap::new(),
            early: Vec::new(),
            progress_interval,
            next_progress: Instant::now() + progress_interval,
        }
    }

    /// Runs until the node stops.
    pub fn run(mut self) {
        loop {
            let deadline = match (self.lagging.is_empty(), self.streams.is_empty()) {
                (false, _) => Some(Instant::now()),
                (true, false) => Some(self.next_progress),
                (true, true) => None,
            };
            let Content { state, requests, is_stopping } = self.inbox.receive(deadline);
            if is_stopping {
                return;
            }
            if let Some(state) = state {
                self.advance(state);
                let early = mem::take(&mut self.early);
                early.into_iter().for_each(|request| self.handle(request));
            }
            requests.into_iter().for_each(|request| self.handle(request));
            self.serve_lagging();
            self.report_progress();
            self.deliveries.flush();
        }
    }

    fn handle(&mut self, request: Request) {
        match request {
            Request::Open(id, outbox) => {
                let (watchers, next_id, wants_progress) = (BTreeMap::new(), 0, false);
                let stream = ClientStream { outbox, watchers, next_id, wants_progress };
                self.streams.insert(id, stream);
            }
            Request::Close(stream) => self.close(stream),
            Request::Continue(stream) => self.resume(stream),
            // The client may be gone; ignore the error.
            Request::List(sender) => _ = sender.send(self.list()),
            _ if self.state.is_none() => self.early.push(request),
            Request::Create(stream, watch) => self.create(stream, watch),
            Request::Refuse(stream, reason) => self.refuse(stream, reason),
            Request::Cancel(stream, id) => {
                if self.remove((stream, id)) {
                    let canceled = pb::WatchResponse { canceled: true, ..self.head(id) };
                    self.send(stream, &canceled, Bytes::new());
                }
            }
            Request::Progress(id) => {
                if let Some(stream) = self.streams.get_mut(&id) {
                    stream.wants_progress = true;
                }
            }
        }
    }

    fn list(&self) -> Vec<Watched> {
        let mut list: HashMap<&Keys, Watched> = HashMap::new();
        for watcher in self.streams.values().flat_map(|stream| stream.watchers.values()) {
            let keys = &watcher.watch.keys;
            let new = || Watched { keys: keys.clone(), watchers: 0, lagging: 0 };
            let watched = list.entry(keys).or_insert_with(new);
            watched.watchers += 1;
            watched.lagging += usize::from(watcher.next.is_some());
        }
        let mut list: Vec<Watched> = list.into_values().collect();
        list.sort_by_key(|watched| Reverse(watched.watchers));
        list.truncate(MOST_LISTED);
        list
    }

    /// Returns the head of a response without events. It says that all events up to the current
    /// revision were sent.
    fn head(&self, watcher: i64) -> pb::WatchResponse {
        head((self.header)(), self.revision, watcher)
    }

    fn send(&self, stream: StreamId, head: &pb::WatchResponse, events: Bytes) {
        if let Some(stream) = self.streams.get(&stream) {
            stream.outbox.send(WatchResponse::new(head, events));
        }
    }

    fn create(&mut self, stream: StreamId, watch: Watch) {
        let Some(client) = self.streams.get_mut(&stream) else { return };
        let watchers = &client.watchers;
        while watch.id.is_none() && watchers.contains_key(&client.next_id) {
            client.next_id += 1;
        }
        let id = watch.id.unwrap_or(client.next_id);
        let is_empty = matches!(&watch.keys, Keys::Between(first, end) if end <= first);
        let reason = match () {
            () if is_empty => Some("mvcc: watcher range is empty"),
            () if watchers.contains_key(&id) => {
                Some("mvcc: duplicate watch ID provided on the WatchStream")
            }
            () => None,
        };
        if let Some(reason) = reason {
            return self.refuse(stream, reason.to_string());
        }
        self.send(stream, &pb::WatchResponse { created: true, ..self.head(id) }, Bytes::new());
        let next = if watch.start > 0 { watch.start } else { self.revision + 1 };
        let watcher = Watcher { watch, next: None, is_blocked: false, is_informed: false };
        if let Some(stream) = self.streams.get_mut(&stream) {
            stream.watchers.insert(id, watcher);
            self.inbox.watchers.fetch_add(1, Ordering::Relaxed);
        }
        self.continue_from((stream, id), next);
    }

    /// Tells a client that a watcher was refused.
    fn refuse(&self, stream: StreamId, cancel_reason: String) {
        let (created, canceled, head) = (true, true, self.head(NO_WATCHER));
        let refused = pb::WatchResponse { created, canceled, cancel_reason, ..head };
        self.send(stream, &refused, Bytes::new());
    }

    fn watcher(&mut self, (stream, id): WatcherId) -> Option<&mut Watcher> {
        self.streams.get_mut(&stream)?.watchers.get_mut(&id)
    }

    /// Notes the first revision that a watcher lacks. It is current if that is in the future.
    fn continue_from(&mut self, id: WatcherId, next: i64) {
        let is_current = next > self.revision;
        let Some(watcher) = self.watcher(id) else { return };
        watcher.next = Some(next).filter(|_| !is_current);
        match is_current {
            true => {
                let keys = watcher.watch.keys.clone();
                self.current.insert(&keys, id);
            }
            false => self.lagging.entry(next).or_default().push(id),
        }
    }

    /// Removes a watcher. Returns whether there was one.
    fn remove(&mut self, id: WatcherId) -> bool {
        let stream = self.streams.get_mut(&id.0);
        let Some(watcher) = stream.and_then(|stream| stream.watchers.remove(&id.1)) else {
            return false;
        };
        self.inbox.watchers.fetch_sub(1, Ordering::Relaxed);
        match watcher.next {
            None => self.current.remove(&watcher.watch.keys, id),
            Some(next) => {
                if let Some(group) = self.lagging.get_mut(&next) {
                    group.retain(|other| *other != id);
                }
            }
        }
        true
    }

    fn close(&mut self, id: StreamId) {
        let Some(stream) = self.streams.get(&id) else { return };
        let watchers: Vec<i64> = stream.watchers.keys().copied().collect();
        for watcher in watchers {
            self.remove((id, watcher));
        }
        self.streams.remove(&id);
        self.early
            .retain(|request| !matches!(request, Request::Create(stream, _) if *stream == id));
        if self.inbox.streams.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.state = None; // Nobody keeps it up to date any more.
        }
    }

    /// Continues with the watchers of a client that has read what was sent.
    fn resume(&mut self, id: StreamId) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let blocked = stream.watchers.iter_mut().filter(|(_, watcher)| watcher.is_blocked);
        let mut ready = Vec::new();
        for (watcher, state) in blocked {
            state.is_blocked = false;
            ready.extend(state.next.map(|next| ((id, *watcher), next)));
        }
        for (watcher, next) in ready {
            self.lagging.entry(next).or_default().push(watcher);
        }
    }

    /// Continues with a later state, and sends its new events to the current watchers.
    fn advance(&mut self, state: Etcd) {
        let before = std::mem::replace(&mut self.revision, state.revision());
        let is_watched = before < self.revision && !self.current.is_empty();
        let mut batch = Batch::default();
        match state.changes(before, self.revision) {
            Ok(changes) if is_watched => changes.for_each(|kv| {
                let watchers = self.current.find(&kv.key).collect();
                batch.add(kv, watchers);
            }),
            // The new events were compacted already, so the watchers have missed some.
            Err(_) if is_watched => self.lag_all(before + 1),
            _ => {}
        }
        self.state = Some(state);
        self.deliver(batch, self.revision);
    }

    /// Makes all current watchers lag.
    fn lag_all(&mut self, next: i64) {
        self.current = Interest::new();
        for (id, stream) in &mut self.streams {
            for (watcher, state) in &mut stream.watchers {
                if state.next.is_none() {
                    state.next = Some(next);
                    self.lagging.entry(next).or_default().push((*id, *watcher));
                }
            }
        }
    }

    /// Sends events to their watchers, which then have everything up to `revision`. A watcher whose
    /// client reads slowly is blocked instead.
    fn deliver(&mut self, mut batch: Batch, revision: i64) {
        let Some(state) = &self.state else { return };
        let header = (self.header)();
        batch.receivers.sort();
        let all: Vec<u32> = batch.receivers.iter().map(|(_, index)| *index).collect();
        let mut rest = &all[..];
        // Watchers of the same keys share the encoded events.
        let mut shared: BTreeMap<(&[u32], bool), Vec<Part>> = BTreeMap::new();
        let mut blocked = Vec::new();
        for group in batch.receivers.chunk_by(|one, next| one.0 == next.0) {
            let id = group[0].0;
            let indices = rest.split_off(..group.len()).expect("Every receiver has an index.");
            let Some(stream) = self.streams.get_mut(&id.0) else { continue };
            let Some(watcher) = stream.watchers.get_mut(&id.1) else { continue };
            let first = batch.events[indices[0] as usize].mod_revision;
            if stream.outbox.is_full() {
                blocked.push((id, first));
                continue;
            }
            watcher.is_informed = true;
            let Watch { start, puts, deletes, prev_kv, fragment, .. } = watcher.watch;
            let mut own;
            let parts = if puts && deletes && !fragment && start <= first {
                let encode = || batch.encode(indices, state, prev_kv, false);
                shared.entry((indices, prev_kv)).or_insert_with(encode)
            } else {
                let is_wanted = |index: &u32| {
                    let kv = &batch.events[*index as usize];
                    kv.mod_revision >= start && if kv.version == 0 { deletes } else { puts }
                };
                let wanted: Vec<u32> = indices.iter().copied().filter(is_wanted).collect();
                own = batch.encode(&wanted, state, prev_kv, fragment);
                &mut own
            };
            for part in parts {
                stream.outbox.send(part.response(header, revision, id.1));
            }
        }
        for (id, next) in blocked {
            self.block(id, next);
        }
    }

    /// Lets a watcher wait until its client has read.
    fn block(&mut self, id: WatcherId, next: i64) {
        let Some(watcher) = self.watcher(id) else { return };
        let was_current = watcher.next.is_none();
        (watcher.next, watcher.is_blocked) = (Some(next), true);
        let keys = watcher.watch.keys.clone();
        if was_current {
            self.current.remove(&keys, id);
        }
    }

    /// Reads some changes for the watchers that are the furthest behind.
    fn serve_lagging(&mut self) {
        let Some(state) = &self.state else { return };
        let Some((next, group)) = self.lagging.pop_first() else { return };
        let later = self.lagging.first_key_value().map_or(i64::MAX, |(later, _)| later - 1);
        let until = later.min(self.revision);
        let Ok((changes, mut reached)) = state.some_changes(next, until, CHANGES_AT_ONCE) else {
            let compacted = state.compacted();
            return group.into_iter().for_each(|id| self.cancel_compacted(id, compacted));
        };
        let keys_of = |id: WatcherId| {
            let watcher = self.streams.get(&id.0)?.watchers.get(&id.1)?;
            Some((id, watcher.watch.keys.clone()))
        };
        let group: Vec<(WatcherId, Keys)> = group.into_iter().filter_map(keys_of).collect();
        let wants_fragments = |(id, _): &(WatcherId, Keys)| {
            let watcher = self.streams.get(&id.0).and_then(|stream| stream.watchers.get(&id.1));
            watcher.is_some_and(|watcher| watcher.watch.fragment)
        };
        let limit =
            if group.iter().any(wants_fragments) { FRAGMENTED_BYTES } else { RESPONSE_BYTES };
        let (mut batch, mut bytes, mut last) = (Batch::default(), 0, 0);
        for kv in changes {
            // The client may not read, so it gets about one response at a time.
            if bytes >= limit && kv.mod_revision > last {
                reached = last;
                break;
            }
            let watchers = group.iter().filter(|(_, keys)| keys.contains(&kv.key));
            let watchers: Vec<_> = watchers.map(|(id, _)| *id).collect();
            bytes += if watchers.is_empty() { 0 } else { kv.key.len() + kv.value.len() };
            last = kv.mod_revision;
            batch.add(kv, watchers);
        }
        self.deliver(batch, reached);
        for (id, _) in group {
            if self.watcher(id).is_some_and(|watcher| !watcher.is_blocked) {
                self.continue_from(id, reached + 1);
            }
        }
    }

    /// Tells a client that a watcher has missed events that no longer exist.
    fn cancel_compacted(&mut self, id: WatcherId, compacted: i64) {
        self.remove(id);
        let head = self.head(id.1);
        let canceled = pb::WatchResponse { canceled: true, compact_revision: compacted, ..head };
        self.send(id.0, &canceled, Bytes::new());
    }

    /// Reports the revision to the clients that have asked for it, and from time to time to the
    /// watchers that want it.
    fn report_progress(&mut self) {
        let now = Instant::now();
        let is_due = now >= self.next_progress;
        if is_due {
            self.next_progress = now + self.progress_interval;
        }
        let (header, revision) = ((self.header)(), self.revision);
        let report = |outbox: &Outbox, id| {
            outbox.send(WatchResponse::new(&head(header, revision, id), Bytes::new()));
        };
        for stream in self.streams.values_mut() {
            let is_current = |watcher: &Watcher| watcher.next.is_none();
            if stream.wants_progress && stream.watchers.values().all(is_current) {
                stream.wants_progress = false;
                report(&stream.outbox, NO_WATCHER);
            }
            for (id, watcher) in stream.watchers.iter_mut().filter(|_| is_due) {
                let was_informed = mem::replace(&mut watcher.is_informed, false);
                if watcher.watch.progress_notify && watcher.next.is_none() && !was_informed {
                    report(&stream.outbox, *id);
                }
            }
        }
    }
}

/// Events with the watchers that receive them.
#[derive(Default)]
struct Batch {
    events: Vec<KeyValue>,
    /// Each pair is a watcher and the index of one of its events.
    receivers: Vec<(WatcherId, u32)>,
}

/// The content of a response.
struct Part {
    events: Bytes,
    /// The revision of the last event, if more responses follow.
    revision: Option<i64>,
    /// Whether the client joins it with the next response.
    is_fragment: bool,
    /// The last response with this content, and the id of its watcher.
    last: Option<(i64, WatchResponse)>,
}

impl Part {
    /// Returns the response to a watcher. Ids count within a stream, so many watchers share one.
    fn response(&mut self, header: Header, revision: i64, id: i64) -> WatchResponse {
        self.last.take_if(|(last, _)| *last != id);
        let encode = || {
            let head = head(header, self.revision.unwrap_or(revision), id);
            let head = pb::WatchResponse { fragment: self.is_fragment, ..head };
            (id, WatchResponse::new(&head, self.events.clone()))
        };
        self.last.get_or_insert_with(encode).1.clone()
    }
}

impl Batch {
    /// Adds an event for these watchers.
    fn add(&mut self, kv: KeyValue, watchers: Vec<WatcherId>) {
        if watchers.is_empty() {
            return;
        }
        let index = self.events.len() as u32;
        self.receivers.extend(watchers.into_iter().map(|id| (id, index)));
        self.events.push(kv);
    }

    /// Encodes events as one or more responses.
    fn encode(&self, indices: &[u32], state: &Etcd, prev_kv: bool, fragment: bool) -> Vec<Part> {
        let (mut parts, mut events, mut size) = (Vec::new(), Vec::new(), 0);
        let mut last = 0;
        for kv in indices.iter().map(|index| &self.events[*index as usize]) {
            let is_same_revision = kv.mod_revision == last;
            if size >= RESPONSE_BYTES && (fragment || !is_same_revision) {
                parts.push(Part {
                    events: encode_events(events.drain(..)),
                    revision: Some(last),
                    is_fragment: fragment,
                    last: None,
                });
                size = 0;
            }
            let previous = prev_kv.then(|| state.previous(&kv.key, kv.mod_revision)).flatten();
            let bytes = |kv: &KeyValue| kv.key.len() + kv.value.len();
            size += bytes(kv) + previous.as_ref().map_or(0, bytes);
            events.push(Event { kv: kv.clone(), previous });
            last = kv.mod_revision;
        }
        if !events.is_empty() {
            let events = encode_events(events.into_iter());
            parts.push(Part { events, revision: None, is_fragment: false, last: None });
        }
        parts
    }
}
