//! Watches: streams of changes, from any revision that is not compacted.
//!
//! Watches are not replicated. Each node has a thread that follows the applied revisions and tells
//! its clients. It reads the changes from a clone of the state, which takes constant time to make,
//! so neither many watchers nor slow ones delay the event loop. [`store::services`] decides what
//! they receive.

mod responses;
mod worker;

use std::io;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use api::etcd::Header;
use api::etcd::watch::Watch;
use store::etcd::{Etcd, Keys};
use store::services::StreamId;
use tokio::sync::oneshot;

pub use responses::{Backlog, Delivery};
use responses::{Deliveries, Outbox};

/// The watches of a node.
#[derive(Debug)]
pub struct Watches {
    inbox: Arc<Inbox>,
    deliveries: Arc<Deliveries>,
    /// The number of the next stream.
    next_stream: AtomicU64,
    thread: Mutex<Option<JoinHandle<()>>>,
}

/// What the event loop and the clients tell the thread.
#[derive(Debug, Default)]
struct Inbox {
    content: Mutex<Content>,
    has_content: Condvar,
    /// The number of open streams, and of their watchers.
    streams: AtomicU64,
    watchers: AtomicU64,
    /// The revision and the oldest readable revision of the last published state. Both are 0 if the
    /// thread needs a new state.
    published: (AtomicI64, AtomicI64),
}

#[derive(Debug, Default)]
struct Content {
    state: Option<Etcd>,
    requests: Vec<Request>,
    /// The callers that wait for the watched keys.
    lists: Vec<oneshot::Sender<Vec<Watched>>>,
    is_stopping: bool,
}

type Request = store::services::Request<Outbox>;

/// Keys that clients watch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Watched {
    /// The keys.
    pub keys: Keys,
    /// The number of their watchers.
    pub watchers: usize,
    /// The number of those that have not received all events yet.
    pub lagging: usize,
}

impl Watches {
    /// Starts the thread. Watchers that want it hear of the revision at this interval. `header`
    /// returns the header of responses.
    ///
    /// # Errors
    /// Fails if the operating system does.
    pub fn start(
        progress_interval: Duration,
        header: impl Fn() -> Header + Send + 'static,
    ) -> io::Result<Watches> {
        let inbox = Arc::new(Inbox::default());
        let deliveries = Arc::<Deliveries>::default();
        let input = inbox.clone();
        let output = deliveries.clone();
        let work = move || worker::run(&input, &output, progress_interval, &header);
        let thread = thread::Builder::new().name("watches".into()).spawn(work)?;
        let (next_stream, thread) = (AtomicU64::new(1), Mutex::new(Some(thread)));
        Ok(Watches { inbox, deliveries, next_stream, thread })
    }

    /// Publishes a state, if there are watchers and it has changed. The event loop calls this
    /// before it responds to the requests that changed the state.
    pub fn publish(&self, state: &Etcd) {
        let inbox = &self.inbox;
        if inbox.streams.load(Ordering::Acquire) == 0 {
            return;
        }
        let (revision, compacted) = (state.revision(), state.compacted());
        let before = inbox.published.0.swap(revision, Ordering::AcqRel);
        let compacted_before = inbox.published.1.swap(compacted, Ordering::AcqRel);
        if (before, compacted_before) != (revision, compacted) {
            let old = inbox.lock().state.replace(state.clone());
            inbox.has_content.notify_one();
            drop(old);
        }
    }

    /// Passes responses to the streams of clients, forever. It must run on the thread of their
    /// connections.
    pub async fn deliver_responses(&self) {
        self.deliveries.distribute().await;
    }

    /// Returns the watched keys, those with the most watchers first.
    pub async fn list(&self) -> Vec<Watched> {
        let (sender, list) = oneshot::channel();
        self.inbox.lock().lists.push(sender);
        self.inbox.has_content.notify_one();
        list.await.unwrap_or_default()
    }

    /// Returns the number of open streams, and of their watchers.
    pub fn counts(&self) -> (u64, u64) {
        let count = |number: &AtomicU64| number.load(Ordering::Relaxed);
        (count(&self.inbox.streams), count(&self.inbox.watchers))
    }

    /// Opens a stream whose unread responses count with those of other streams. The caller must
    /// then wake the event loop, so that it publishes its state.
    pub fn open_within(
        &self,
        backlog: Arc<Backlog>,
        deliver: impl Fn(Delivery) + Send + Sync + 'static,
    ) -> Stream {
        let id = self.next_stream.fetch_add(1, Ordering::Relaxed);
        let stream = Stream { id, inbox: self.inbox.clone() };
        let outbox = Outbox::new(&stream, self.deliveries.clone(), backlog, deliver);
        if self.inbox.streams.fetch_add(1, Ordering::AcqRel) == 0 {
            self.inbox.lock().state = None; // Later states were not published.
            self.inbox.published.0.store(0, Ordering::Release);
        }
        self.inbox.send(Request::Open(id, outbox));
        stream
    }
}

impl Drop for Watches {
    fn drop(&mut self) {
        self.inbox.lock().is_stopping = true;
        self.inbox.has_content.notify_one();
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        // A thread that has panicked has reported that already.
        _ = thread.map(JoinHandle::join);
    }
}

/// A stream of a client, through which it creates and cancels watchers. Dropping it ends them.
#[derive(Debug)]
pub struct Stream {
    id: StreamId,
    inbox: Arc<Inbox>,
}

impl Stream {
    /// Creates a watcher.
    pub fn create(&self, watch: Watch) {
        self.inbox.send(Request::Create(self.id, watch));
    }

    /// Tells the client that a watcher was refused.
    pub fn refuse(&self, reason: String) {
        self.inbox.send(Request::Refuse(self.id, reason));
    }

    /// Cancels a watcher.
    pub fn cancel(&self, id: i64) {
        self.inbox.send(Request::Cancel(self.id, id));
    }

    /// Asks for the revision up to which all watchers have received all events.
    pub fn request_progress(&self) {
        self.inbox.send(Request::Progress(self.id));
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.inbox.send(Request::Close(self.id));
    }
}

impl Inbox {
    fn lock(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn send(&self, request: Request) {
        self.lock().requests.push(request);
        self.has_content.notify_one();
    }

    /// Returns the new content. Waits for some until `deadline`, if there is one.
    fn receive(&self, deadline: Option<Instant>) -> Content {
        let mut content = self.lock();
        while content.state.is_none()
            && content.requests.is_empty()
            && content.lists.is_empty()
            && !content.is_stopping
        {
            let Some(deadline) = deadline else {
                let waited = self.has_content.wait(content);
                content = waited.unwrap_or_else(PoisonError::into_inner);
                continue;
            };
            let Some(left) = deadline.checked_duration_since(Instant::now()) else { break };
            let waited = self.has_content.wait_timeout(content, left);
            content = waited.unwrap_or_else(PoisonError::into_inner).0;
        }
        std::mem::take(&mut *content)
    }
}
