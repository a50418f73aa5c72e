//! The queue between the clients and the event loop. Requests go one way and responses the other,
//! both in batches: a busy node pays for one lock and one wake-up per batch, not per request.
//!
//! The clients' side keeps what is needed to respond, and the event loop sees only the numbers of
//! requests. So every request gets a response, even if the event loop hangs or has failed.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};
use std::{error, fmt, io};

use spans::Context;
use tokio::sync::{Notify, SetOnce, oneshot};

use crate::histogram::Histogram;
use crate::housekeeping::is_housekeeping;
use crate::long_commands::{LongCommands, Observation};
pub use crate::mutex::lock;
use crate::traces::TracedCall;

/// The number of requests that may wait for a response. A client library opens about a hundred
/// streams on a connection, so this serves more than a hundred busy connections. At 50,000 requests
/// a second it is the work of a third of a second.
pub const MAX_PENDING_REQUESTS: usize = 16_384;

/// The maximum total size of the pending updates in bytes. Together with [`MAX_PENDING_REQUESTS`]
/// it bounds the memory that requests use while the cluster is slow. 64 MiB hold 40 requests of the
/// largest size, or 4 KiB for each of the `MAX_PENDING_REQUESTS`.
pub const MAX_PENDING_BYTES: usize = 64 << 20;

/// The interval at which requests are checked for timeouts.
const TIMEOUT_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The usual number of intervals after which a request fails without a response: 7 to 7.5 seconds,
/// which allows for two elections with a retry in between. etcd waits for seven seconds, too.
const TIMEOUT_CHECKS: usize = 15;

/// The interval at which requests are checked for their clients' deadlines.
const DEADLINE_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The number of requests in flight from which new ones wait for a batch. With fewer, batches are
/// too small to make up for the delay.
pub const MIN_BUSY: usize = 4;

/// The time that a request waits for a batch at most: the resolution of the event loop's timers.
pub const MAX_BATCH_DELAY: Duration = Duration::from_millis(1);

/// The number that a notice has among the responses. Requests are numbered from 1.
const NOTICE: u64 = 0;

/// The number of a notice that has a context.
const TRACED_NOTICE: u64 = u64::MAX;

/// The reason why a request failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RequestError {
    /// Too many requests are pending. This one was not accepted.
    Overloaded,
    /// No response came in time. An update may still take effect.
    TimedOut,
    /// The node received a state that may include the update, so its reply is lost.
    Unknown,
    /// The node has stopped before it had the response. An update may still take effect.
    Stopping,
    /// The node is stopping, and has not accepted the request. It accepts no later one either.
    Closed,
}

impl RequestError {
    /// Returns whether an update that has failed in this way may still take effect.
    pub fn may_take_effect(self) -> bool {
        !matches!(self, RequestError::Overloaded | RequestError::Closed)
    }
}

impl fmt::Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            RequestError::Overloaded => "too many requests are pending",
            RequestError::TimedOut => "no response came in time",
            RequestError::Unknown => "the result of the update is unknown",
            RequestError::Stopping | RequestError::Closed => "the node is stopping",
        })
    }
}

impl error::Error for RequestError {}

/// The number of a request, with its response.
pub type Response<R> = (u64, Result<R, RequestError>);

/// Sends the response to the client.
type Respond<R> = Box<dyn FnOnce(Result<R, RequestError>) + Send>;

/// Receives the notices of the process.
type Listener<R> = Box<dyn FnMut(R) + Send>;

/// The queue of operations `O` and of their responses `R`.
pub struct RequestQueue<O, R> {
    queued: Mutex<Queued<O>>,
    responses: Mutex<Vec<Response<R>>>,
    has_requests: Notify,
    has_responses: Notify,
    /// Wakes the event loop.
    waker: mio::Waker,
    pending: Mutex<Pending<R>>,
    listener: Mutex<Option<Listener<R>>>,
    /// The contexts of the notices that have one, in their order.
    contexts: Mutex<VecDeque<Context>>,
    is_shared_work: OnceLock<fn(&R) -> bool>,
    /// Whether a call outside any trace may begin one.
    may_sample: AtomicBool,
    /// No client waits for requests with lower numbers.
    first_pending: AtomicU64,
    stopping: SetOnce<()>,
    /// Whether the event loop has ended. It changes under the lock of the pending requests.
    has_ended: AtomicBool,
    /// The number of requests that got no response in time.
    failed: AtomicU64,
    /// The latencies of the other requests.
    durations: Arc<Histogram>,
    /// The number of checks after which a request fails.
    timeout_checks: usize,
    /// Stops the timeouts while a long command is executed.
    pub long_commands: Arc<LongCommands>,
}

/// The requests that the event loop has not taken yet.
struct Queued<O> {
    requests: Vec<(u64, O)>,
    /// Those of them that are recorded.
    traced: Vec<(u64, Arc<TracedCall>)>,
    /// When the first of them was submitted.
    since: Instant,
    /// The number of requests at which the event loop is woken, or `None` if it is awake.
    wake_at: Option<usize>,
}

type Requests<R> = VecDeque<Option<PendingRequest<R>>>;

/// The requests that wait for their responses.
struct Pending<R> {
    /// The requests by number, from `first` on. One that has its response is `None`; it remains
    /// until all earlier requests have theirs.
    requests: Requests<R>,
    first: u64,
    count: usize,
    bytes: usize,
    /// The number of all requests of clients so far.
    from_clients: u64,
    /// The number of the next request at each of the last checks for timeouts, oldest first. This
    /// tells the age of requests without reading the clock for each.
    checks: VecDeque<u64>,
}

struct PendingRequest<R> {
    respond: Respond<R>,
    bytes: usize,
    submitted: Instant,
    deadline: Option<Instant>,
    /// Whether it comes from a client, and not from [housekeeping](crate::housekeeping()).
    is_from_client: bool,
}

impl<O, R> RequestQueue<O, R> {
    /// Creates a queue that wakes the event loop through `waker`.
    pub fn new(waker: mio::Waker) -> RequestQueue<O, R> {
        RequestQueue {
            queued: Mutex::new(Queued {
                requests: Vec::new(),
                traced: Vec::new(),
                since: Instant::now(),
                wake_at: None,
            }),
            responses: Mutex::new(Vec::new()),
            has_requests: Notify::new(),
            has_responses: Notify::new(),
            waker,
            pending: Mutex::new(Pending {
                requests: VecDeque::new(),
                first: 1,
                count: 0,
                bytes: 0,
                from_clients: 0,
                checks: VecDeque::new(),
            }),
            listener: Mutex::new(None),
            contexts: Mutex::default(),
            is_shared_work: OnceLock::new(),
            may_sample: AtomicBool::new(true),
            first_pending: AtomicU64::new(1),
            stopping: SetOnce::new(),
            has_ended: AtomicBool::new(false),
            failed: AtomicU64::new(0),
            durations: Arc::default(),
            timeout_checks: TIMEOUT_CHECKS,
            long_commands: Arc::default(),
        }
    }

    /// Returns this queue with another time after which requests fail.
    pub fn with_timeout(self, timeout: Duration) -> RequestQueue<O, R> {
        let intervals = timeout.as_millis().div_ceil(TIMEOUT_CHECK_INTERVAL.as_millis());
        RequestQueue { timeout_checks: intervals as usize + 1, ..self }
    }

    /// Passes every further [notice](served::Output::Notice) to `listener`, in order with the
    /// responses. Without a listener, notices are dropped.
    pub fn listen(&self, listener: impl FnMut(R) + Send + 'static) {
        *lock(&self.listener) = Some(Box::new(listener));
    }

    /// Stops sampling calls, because the front end begins a [`spans::Span`] for each request.
    pub fn leave_sampling_to_front(&self) {
        self.may_sample.store(false, Ordering::Relaxed);
    }

    /// Names the notices that work for all calls that wait, such as the write of a group commit. A
    /// listener runs in the context of a call for which its notice works.
    pub fn trace_shared_work(&self, is_shared: fn(&R) -> bool) {
        _ = self.is_shared_work.set(is_shared);
    }

    pub(crate) fn is_shared_work(&self, notice: &R) -> bool {
        self.is_shared_work.get().is_some_and(|is_shared| is_shared(notice))
    }

    /// Returns the number of the next notice among the responses.
    pub(crate) fn number_notice(&self, context: Option<Context>) -> u64 {
        let Some(context) = context else { return NOTICE };
        lock(&self.contexts).push_back(context);
        TRACED_NOTICE
    }

    /// Submits an operation, and calls `respond` with its response, exactly once. `bytes` is the
    /// approximate size of the operation in memory.
    ///
    /// The operation fails if the queue is full, if no response comes in time, or if the node is
    /// stopping.
    pub fn submit(
        &self,
        operation: O,
        bytes: usize,
        respond: impl FnOnce(Result<R, RequestError>) + Send + 'static,
    ) {
        self.submit_until(operation, bytes, None, respond);
    }

    /// Submits an operation as [`submit`](Self::submit) does. It also fails soon after a deadline.
    pub fn submit_until(
        &self,
        operation: O,
        bytes: usize,
        deadline: Option<Instant>,
        respond: impl FnOnce(Result<R, RequestError>) + Send + 'static,
    ) {
        let Some((span, call)) = TracedCall::begin(self.may_sample.load(Ordering::Relaxed)) else {
            return self.enqueue(operation, bytes, deadline, Box::new(respond), None);
        };
        let traced = Some(call.clone());
        let respond = move |response: Result<R, RequestError>| {
            call.end(span, response.as_ref().err().copied());
            respond(response);
        };
        self.enqueue(operation, bytes, deadline, Box::new(respond), traced);
    }

    fn enqueue(
        &self,
        operation: O,
        bytes: usize,
        deadline: Option<Instant>,
        respond: Respond<R>,
        traced: Option<Arc<TracedCall>>,
    ) {
        let is_from_client = !is_housekeeping();
        let mut pending = lock(&self.pending);
        // A process needs the results of its own jobs to finish its work before it exits.
        if self.is_stopping() && (is_from_client || self.has_ended.load(Ordering::Relaxed)) {
            drop(pending);
            return respond(Err(RequestError::Closed));
        }
        if !pending.has_room(bytes) {
            drop(pending);
            return respond(Err(RequestError::Overloaded));
        }
        let submitted = Instant::now();
        let number =
            pending.push(PendingRequest { respond, bytes, submitted, deadline, is_from_client });
        let must_wake = {
            // The other lock is still held, so the numbers in the queue ascend.
            let mut queued = lock(&self.queued);
            queued.requests.push((number, operation));
            if let Some(call) = traced {
                queued.traced.push((number, call));
            }
            if queued.requests.len() == 1 {
                queued.since = submitted;
            }
            queued.wake_at == Some(queued.requests.len())
        };
        drop(pending);
        if must_wake {
            self.has_requests.notify_one();
        }
    }

    /// Wakes the event loop for new requests, forever. It runs on the thread of the connections, so
    /// it gets its turn when they have decoded all that has arrived. Waking the event loop for the
    /// first request would give that one a message and a sync of its own.
    pub async fn announce_requests(&self) {
        loop {
            self.has_requests.notified().await;
            self.wake();
        }
    }

    /// Submits an operation as [`submit`](Self::submit) does, and waits for its response.
    ///
    /// # Errors
    /// Fails for the same reasons.
    pub async fn execute(&self, operation: O, bytes: usize) -> Result<R, RequestError>
    where
        R: Send + 'static,
    {
        let (sender, response) = oneshot::channel();
        // The client may have disconnected; ignore the error.
        self.submit(operation, bytes, |response| _ = sender.send(response));
        response.await.unwrap_or(Err(RequestError::Stopping))
    }

    /// Wakes the event loop.
    pub fn wake(&self) {
        // It fails only if the event loop has ended.
        _ = self.waker.wake();
    }

    /// Asks the event loop to stop.
    ///
    /// # Errors
    /// Fails if the operating system cannot wake the event loop.
    pub fn stop(&self) -> io::Result<()> {
        _ = self.stopping.set(()); // It fails only if the node is stopping already.
        self.waker.wake()
    }

    /// Returns whether the node is stopping.
    pub fn is_stopping(&self) -> bool {
        self.stopping.initialized()
    }

    /// Waits until the node is stopping.
    pub async fn wait_until_stopping(&self) {
        self.stopping.wait().await;
    }

    /// Returns the number of requests without a response.
    pub fn pending(&self) -> u64 {
        lock(&self.pending).count as u64
    }

    /// Returns whether a client waits for a response.
    pub(crate) fn has_waiting_client(&self) -> bool {
        lock(&self.pending).requests.iter().flatten().any(|request| request.is_from_client)
    }

    /// Returns the number of clients' requests that were accepted.
    pub fn submitted(&self) -> u64 {
        lock(&self.pending).from_clients
    }

    /// Returns the number of clients' requests that got no response in time.
    pub fn failed(&self) -> u64 {
        self.failed.load(Ordering::Relaxed)
    }

    /// Returns the latencies of clients' requests. A front end adds those that it answers itself.
    pub fn durations(&self) -> &Arc<Histogram> {
        &self.durations
    }

    /// Returns the lowest number of a request whose client may still wait.
    pub fn first_pending(&self) -> u64 {
        self.first_pending.load(Ordering::Acquire)
    }

    /// Moves all queued requests into `requests`, which must be empty, and adds the recorded ones
    /// to `traced`. Returns when the first was submitted.
    pub(crate) fn take_with_traces(
        &self,
        requests: &mut Vec<(u64, O)>,
        traced: &mut VecDeque<(u64, Arc<TracedCall>)>,
    ) -> Instant {
        let mut queued = lock(&self.queued);
        std::mem::swap(&mut queued.requests, requests);
        traced.extend(queued.traced.drain(..));
        queued.wake_at = None;
        queued.since
    }

    /// Returns how long the event loop may sleep at most. It must call this before it does.
    ///
    /// While many requests are `in_flight`, their messages wake the event loop soon anyway. New
    /// requests then wait for that, as in Nagle's algorithm, unless they are twice as many.
    pub fn prepare_to_sleep(&self, in_flight: usize) -> Option<Duration> {
        let batch = if in_flight < MIN_BUSY { 1 } else { 2 * in_flight };
        let mut queued = lock(&self.queued);
        queued.wake_at = Some(batch);
        match queued.requests.len() >= batch {
            true => Some(Duration::ZERO),
            false => (batch > 1).then_some(MAX_BATCH_DELAY),
        }
    }

    /// Queues responses for delivery, and empties the vector. The event loop calls this.
    pub fn respond(&self, responses: &mut Vec<Response<R>>) {
        if responses.is_empty() {
            return;
        }
        lock(&self.responses).append(responses);
        self.has_responses.notify_one();
    }

    /// Delivers responses to clients, forever. It runs on the thread of their connections, so that
    /// waking these needs no system call. `on_batch` gets the size of each batch.
    pub async fn deliver_responses(&self, mut on_batch: impl FnMut(usize)) {
        let mut responses = Vec::new();
        loop {
            self.has_responses.notified().await;
            std::mem::swap(&mut *lock(&self.responses), &mut responses);
            on_batch(responses.len());
            let now = Instant::now();
            for (number, response) in responses.drain(..) {
                self.deliver(number, response, now);
            }
        }
    }

    /// Fails requests that get no response in time, forever.
    pub async fn expire_requests(&self) {
        tokio::join!(self.enforce_deadlines(), self.enforce_timeout());
    }

    async fn enforce_deadlines(&self) {
        loop {
            tokio::time::sleep(DEADLINE_CHECK_INTERVAL).await;
            let late = lock(&self.pending).take_late(Instant::now());
            late.into_iter().for_each(|respond| respond(Err(RequestError::TimedOut)));
        }
    }

    async fn enforce_timeout(&self) {
        let mut observed = Observation::default();
        loop {
            tokio::time::sleep(TIMEOUT_CHECK_INTERVAL).await;
            if self.long_commands.delay_check(&mut observed) {
                continue;
            }
            let expired = lock(&self.pending).take_expired(self.timeout_checks);
            if let Some((first, expired)) = expired {
                self.first_pending.store(first, Ordering::Release);
                let count = expired.iter().flatten().filter(|it| it.is_from_client).count() as u64;
                self.failed.fetch_add(count, Ordering::Relaxed);
                fail(expired, RequestError::TimedOut);
            }
        }
    }

    /// Fails all pending requests. Call it when the event loop has ended.
    pub fn fail_pending(&self) {
        let requests = {
            let mut pending = lock(&self.pending);
            self.has_ended.store(true, Ordering::Relaxed);
            let next = pending.next();
            pending.take_before(next)
        };
        fail(requests, RequestError::Stopping);
    }

    /// Responds to a client, unless its request has failed already.
    fn deliver(&self, number: u64, response: Result<R, RequestError>, now: Instant) {
        if number == NOTICE || number == TRACED_NOTICE {
            let context = (number != NOTICE).then(|| lock(&self.contexts).pop_front()).flatten();
            if let (Some(listener), Ok(notice)) = (&mut *lock(&self.listener), response) {
                spans::inside(context, || listener(notice));
            }
            return;
        }
        let request = lock(&self.pending).take(number);
        if let Some(request) = request {
            if request.is_from_client {
                self.durations.add(now - request.submitted);
            }
            (request.respond)(response);
        }
    }
}

impl<R> Pending<R> {
    fn has_room(&self, bytes: usize) -> bool {
        let has_too_many_bytes = self.bytes > 0 && self.bytes + bytes > MAX_PENDING_BYTES;
        self.count < MAX_PENDING_REQUESTS && !has_too_many_bytes
    }

    /// Returns the number of the next request.
    fn next(&self) -> u64 {
        self.first + self.requests.len() as u64
    }

    /// Adds a request and returns its number.
    fn push(&mut self, request: PendingRequest<R>) -> u64 {
        let number = self.next();
        self.count += 1;
        self.bytes += request.bytes;
        self.from_clients += u64::from(request.is_from_client);
        self.requests.push_back(Some(request));
        number
    }

    /// Removes and returns a request, if it still has no response.
    fn take(&mut self, number: u64) -> Option<PendingRequest<R>> {
        let index = number.checked_sub(self.first)?;
        let request = self.requests.get_mut(index as usize)?.take()?;
        self.count -= 1;
        self.bytes -= request.bytes;
        while let Some(None) = self.requests.front() {
            self.requests.pop_front();
            self.first += 1;
        }
        Some(request)
    }

    /// Removes and returns the requests that have waited for too long, if there are any, with the
    /// number of the first one that has not. Counts as one check for timeouts.
    fn take_expired(&mut self, checks: usize) -> Option<(u64, Requests<R>)> {
        self.checks.push_back(self.next());
        if self.checks.len() <= checks {
            return None;
        }
        let first = self.checks.pop_front().filter(|first| *first > self.first)?;
        Some((first, self.take_before(first)))
    }

    /// Returns the means to respond to the requests whose deadlines have passed. These requests
    /// still count, because the event loop still has them.
    fn take_late(&mut self, now: Instant) -> Vec<Respond<R>> {
        let late = self.requests.iter_mut().flatten().filter_map(|request| {
            request.deadline.take_if(|deadline| *deadline <= now)?;
            Some(std::mem::replace(&mut request.respond, Box::new(|_| {})))
        });
        late.collect()
    }

    /// Removes and returns all requests below a number, which must not be below `first`.
    fn take_before(&mut self, first: u64) -> Requests<R> {
        let remaining = self.requests.split_off((first - self.first) as usize);
        let taken = std::mem::replace(&mut self.requests, remaining);
        self.first = first;
        for request in taken.iter().flatten() {
            self.count -= 1;
            self.bytes -= request.bytes;
        }
        taken
    }
}

fn fail<R>(requests: Requests<R>, error: RequestError) {
    for request in requests.into_iter().flatten() {
        (request.respond)(Err(error));
    }
}
