//! The responses to a client, from the thread of the watches to that of the connection.
//!
//! They pass through one queue for all clients. A task on the thread of the connections distributes
//! them, and then all streams of a connection have something to write at the same time. If the
//! thread of the watches woke each stream itself, every response would be a write of its own.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use std::{fmt, mem};

use api::etcd::watch::WatchResponse;
use bytes::Bytes;
use node::guarded;
use node::request_queue::lock;
use tokio::sync::Notify;

use super::{Inbox, Request, Stream, StreamId};

/// The size in bytes at which the responses that a client has not read count as too many. Its
/// watchers then wait, and later read what they have missed from the state. A gigabit link
/// transfers that much in 8 ms.
const MAX_UNREAD_BYTES: usize = 1 << 20;

/// The same for all streams of a connection. Fewer than 128 streams that are not read leave room
/// for the others.
const MAX_BACKLOG_BYTES: usize = 128 << 20;

/// The interval at which a client's requests check whether it has read enough.
const BACKLOG_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The approximate memory in bytes that a connection needs for a response, without its content.
const OVERHEAD: usize = 384;

/// The responses that were sent, but not distributed to their streams.
#[derive(Debug, Default)]
pub struct Deliveries {
    waiting: Mutex<Vec<(Sink, Delivery)>>,
    has_waiting: Notify,
}

/// Passes the responses of a stream to its client.
#[derive(Clone)]
struct Sink(Arc<dyn Fn(Delivery) + Send + Sync>);

impl fmt::Debug for Sink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sink")
    }
}

impl Deliveries {
    /// Wakes the task that distributes what was sent.
    pub fn flush(&self) {
        if !self.lock().is_empty() {
            self.has_waiting.notify_one();
        }
    }

    /// Distributes responses, forever. It must run on the thread of the connections.
    pub async fn distribute(&self) {
        let mut responses = Vec::new();
        loop {
            self.has_waiting.notified().await;
            mem::swap(&mut *self.lock(), &mut responses);
            responses.drain(..).for_each(|(sink, delivery)| sink.0(delivery));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Vec<(Sink, Delivery)>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The unread responses of all streams of a connection.
#[derive(Debug, Default)]
pub struct Backlog {
    bytes: AtomicUsize,
    /// The streams whose watchers wait until half of them are read.
    waiting: Mutex<BTreeSet<StreamId>>,
}

impl Backlog {
    /// Waits while a client makes requests but does not read. Their responses are sent whatever is
    /// unread. Events stop at a lower limit, so they alone delay no request.
    pub async fn wait_for_room(&self) {
        while self.bytes.load(Ordering::SeqCst) >= MAX_BACKLOG_BYTES + MAX_BACKLOG_BYTES / 4 {
            tokio::time::sleep(BACKLOG_CHECK_INTERVAL).await;
        }
    }

    /// Returns whether a stream must wait. In that case [`Self::remove`] returns it later.
    fn blocks(&self, stream: StreamId) -> bool {
        let is_full = || self.bytes.load(Ordering::SeqCst) >= MAX_BACKLOG_BYTES;
        if !is_full() {
            return false;
        }
        // The client may have read before the lock was taken.
        let mut waiting = lock(&self.waiting);
        is_full().then(|| waiting.insert(stream)).is_some()
    }

    /// Counts bytes as read. Returns the streams that can continue.
    fn remove(&self, bytes: usize) -> BTreeSet<StreamId> {
        let before = self.bytes.fetch_sub(bytes, Ordering::SeqCst);
        match before >= MAX_BACKLOG_BYTES / 2 && before - bytes < MAX_BACKLOG_BYTES / 2 {
            true => mem::take(&mut lock(&self.waiting)),
            false => BTreeSet::new(),
        }
    }
}

/// The responses of a stream that the client has not read yet.
#[derive(Debug)]
struct Unread {
    bytes: AtomicUsize,
    /// Whether watchers wait until the client has read.
    is_awaited: AtomicBool,
    stream: StreamId,
    inbox: Weak<Inbox>,
    backlog: Arc<Backlog>,
}

/// Sends responses to a client.
#[derive(Debug)]
pub struct Outbox {
    sink: Sink,
    unread: Arc<Unread>,
    deliveries: Arc<Deliveries>,
}

impl Outbox {
    /// Creates the outbox of a stream. The thread of the connections calls `deliver`.
    pub fn new(
        stream: &Stream,
        deliveries: Arc<Deliveries>,
        backlog: Arc<Backlog>,
        deliver: impl Fn(Delivery) + Send + Sync + 'static,
    ) -> Outbox {
        let (bytes, is_awaited) = Default::default();
        let (stream, inbox) = (stream.id, Arc::downgrade(&stream.inbox));
        let unread = Arc::new(Unread { bytes, is_awaited, stream, inbox, backlog });
        Outbox { sink: Sink(Arc::new(deliver)), unread, deliveries }
    }

    /// Sends a response, whatever its size. It leaves with the next call of [`Deliveries::flush`].
    pub fn send(&self, response: WatchResponse) {
        let receipt = Receipt { unread: self.unread.clone(), bytes: response.size() + OVERHEAD };
        self.unread.bytes.fetch_add(receipt.bytes, Ordering::SeqCst);
        self.unread.backlog.bytes.fetch_add(receipt.bytes, Ordering::SeqCst);
        self.deliveries.lock().push((self.sink.clone(), Delivery { response, receipt }));
    }

    /// Returns whether the client must read before it gets more events. In that case
    /// `Request::Continue` follows when it has.
    pub fn is_full(&self) -> bool {
        let is_full = || self.unread.bytes.load(Ordering::SeqCst) >= MAX_UNREAD_BYTES;
        if self.unread.backlog.blocks(self.unread.stream) {
            return true;
        }
        if !is_full() {
            return false;
        }
        self.unread.is_awaited.store(true, Ordering::SeqCst);
        // The client may have read everything before it could see that it is awaited.
        is_full() || !self.unread.is_awaited.swap(false, Ordering::SeqCst)
    }
}

/// A response that counts as unread until it is dropped.
#[derive(Debug)]
pub struct Delivery {
    pub response: WatchResponse,
    receipt: Receipt,
}

impl Delivery {
    /// Returns the bytes of the response. It counts as unread until the last of them is sent.
    pub fn into_chunks(self) -> impl Iterator<Item = Bytes> {
        let mut chunks = self.response.into_chunks();
        let last = chunks.next_back().map(|last| guarded(last, self.receipt));
        chunks.chain(last)
    }
}

/// Marks a response as read when it is dropped.
#[derive(Debug)]
struct Receipt {
    unread: Arc<Unread>,
    bytes: usize,
}

impl Drop for Receipt {
    fn drop(&mut self) {
        let Unread { bytes, is_awaited, stream, inbox, backlog } = &*self.unread;
        let left = bytes.fetch_sub(self.bytes, Ordering::SeqCst) - self.bytes;
        let has_room = left < MAX_UNREAD_BYTES / 2 && is_awaited.swap(false, Ordering::SeqCst);
        for stream in backlog.remove(self.bytes).into_iter().chain(has_room.then_some(*stream)) {
            if let Some(inbox) = inbox.upgrade() {
                inbox.send(Request::Continue(stream));
            }
        }
    }
}
