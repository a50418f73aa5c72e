//! The thread that runs the [`Dispatcher`], and encodes its responses.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use api::etcd::watch::{self, Event, WatchResponse, encode_events};
use api::etcd::{Header, etcdserverpb as pb};
use bytes::Bytes;
use store::etcd::Keys;
use store::services::{BatchLimits, Dispatcher, Head, KeyTable, Transport, WatcherId};

use super::responses::{Deliveries, Outbox};
use super::{Content, Inbox, Request, Watched};

/// The maximum number of ranges in a list of watched keys.
const MOST_LISTED: usize = 100;

/// Runs until the node stops.
pub fn run(
    inbox: &Inbox,
    deliveries: &Deliveries,
    progress_interval: Duration,
    header: &dyn Fn() -> Header,
) {
    let mut dispatcher = Dispatcher::new(BatchLimits::SERVED);
    let mut next_progress = Instant::now() + progress_interval;
    loop {
        let deadline = match (dispatcher.has_work(), dispatcher.has_streams()) {
            (true, _) => Some(Instant::now()),
            (false, true) => Some(next_progress),
            (false, false) => None,
        };
        let Content { state, requests, lists, is_stopping } = inbox.receive(deadline);
        if is_stopping {
            return;
        }
        let closed = requests.iter().filter(|it| matches!(it, Request::Close(_))).count() as u64;
        let mut encoder = Encoder(header());
        dispatcher.turn(state, requests, &mut encoder);
        // This also drops a state that was published just before the last stream closed.
        if inbox.streams.fetch_sub(closed, Ordering::AcqRel) == closed {
            dispatcher.forget_state();
        }
        let now = Instant::now();
        if now >= next_progress {
            next_progress = now + progress_interval;
            dispatcher.notify_progress(&mut encoder);
        }
        inbox.watchers.store(dispatcher.watcher_count() as u64, Ordering::Relaxed);
        deliveries.flush();
        for sender in lists {
            _ = sender.send(list(&dispatcher)); // The client may be gone.
        }
    }
}

fn list(dispatcher: &Dispatcher<Outbox, HashedKeys>) -> Vec<Watched> {
    let mut list: HashMap<&Keys, Watched> = HashMap::new();
    for (keys, is_lagging) in dispatcher.watched() {
        let new = || Watched { keys: keys.clone(), watchers: 0, lagging: 0 };
        let watched = list.entry(keys).or_insert_with(new);
        watched.watchers += 1;
        watched.lagging += usize::from(is_lagging);
    }
    let mut list: Vec<Watched> = list.into_values().collect();
    list.sort_by_key(|watched| Reverse(watched.watchers));
    list.truncate(MOST_LISTED);
    list
}

/// Encodes responses with this header.
struct Encoder(Header);

struct EncodedEvents {
    bytes: Bytes,
    /// The last response with these events, and the id of its watcher. Ids count within a stream,
    /// so many watchers share one.
    last: Option<(i64, WatchResponse)>,
}

impl Encoder {
    fn response(&self, head: Head, events: Bytes) -> WatchResponse {
        let head = pb::WatchResponse {
            created: head.is_created,
            canceled: head.is_canceled,
            fragment: head.is_fragment,
            compact_revision: head.compacted.unwrap_or(0),
            cancel_reason: head.reason,
            ..watch::head(self.0, head.revision, head.watcher)
        };
        WatchResponse::new(&head, events)
    }
}

impl Transport<Outbox> for Encoder {
    type Events = EncodedEvents;

    fn encode(events: Vec<Event>) -> EncodedEvents {
        EncodedEvents { bytes: encode_events(events.into_iter()), last: None }
    }

    fn is_full(&mut self, outbox: &Outbox) -> bool {
        outbox.is_full()
    }

    fn send(&mut self, outbox: &Outbox, head: Head, events: Option<&mut EncodedEvents>) {
        let Some(EncodedEvents { bytes, last }) = events else {
            return outbox.send(self.response(head, Bytes::new()));
        };
        last.take_if(|(watcher, _)| *watcher != head.watcher);
        let encode = || (head.watcher, self.response(head, bytes.clone()));
        outbox.send(last.get_or_insert_with(encode).1.clone());
    }
}

/// A table whose look-ups take constant time.
#[derive(Default)]
struct HashedKeys(HashMap<Bytes, BTreeSet<WatcherId>>);

impl KeyTable for HashedKeys {
    fn watchers(&self, key: &[u8]) -> Option<&BTreeSet<WatcherId>> {
        self.0.get(key)
    }

    fn watchers_mut(&mut self, key: &Bytes) -> &mut BTreeSet<WatcherId> {
        self.0.entry(key.clone()).or_default()
    }

    fn remove_key(&mut self, key: &[u8]) {
        self.0.remove(key);
    }

    fn has_keys(&self) -> bool {
        !self.0.is_empty()
    }
}
