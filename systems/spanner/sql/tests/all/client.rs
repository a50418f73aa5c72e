//! A client that prints as `psql -At` does, and a map that counts and refuses calls.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Refusal, Request, Response, Timestamp, View, Write};
use spanner_sql::{
    Client, Database, Limits, Map, MemoryMap, Message, Result, Session, Sizes, Task, TemporaryFiles,
};

/// More than the calls of one statement that yield.
const MAX_POLLS: usize = 10;

type Action = Box<dyn FnOnce() + Send>;

#[derive(Default)]
pub struct TestMap {
    pub inner: MemoryMap,
    pub files: Option<Box<dyn TemporaryFiles>>,
    pub calls: AtomicUsize,
    /// The number of reads that take locks.
    pub locking_reads: AtomicUsize,
    /// The microseconds that pass between two readings of the clock.
    pub step: AtomicU64,
    nodes: AtomicUsize,
    /// Whether every call fails.
    pub is_down: AtomicBool,
    /// The number of reads of the present without locks, which only a leader answers.
    pub strong_reads: AtomicUsize,
    /// Whether those reads fail.
    pub is_cut_off: AtomicBool,
    /// Whether the cluster has version 5.
    pub is_upgrading: AtomicBool,
    /// The number of commits that succeed before `refusal` applies.
    pub spared: AtomicUsize,
    /// The answer to the next commit.
    pub refusal: Mutex<Option<Refusal>>,
    /// The age in each commit.
    pub ages: Mutex<Vec<Timestamp>>,
    /// The answer to the next read with locks.
    pub read_refusal: Mutex<Option<Refusal>>,
    /// The answer to the next scan without locks.
    pub scan_refusal: Mutex<Option<Refusal>>,
    /// What happens while the next read waits for its locks.
    pub during_wait: Mutex<Option<Action>>,
    /// If set, the first exclusive read after a shared scan of rows aborts. It holds whether
    /// that scan has come.
    pub aborts_after_scan: Mutex<Option<bool>>,
    /// What happens before the next read that only tries to lock.
    pub during_try: Mutex<Option<Action>>,
    /// What happens before a commit, and the number of commits before that one.
    pub before_commit: Mutex<Option<(usize, Action)>>,
    /// What happens while the response to the next commit is in flight.
    pub after_commit: Mutex<Option<Action>>,
}

impl TestMap {
    /// Counts a commit, and runs the action that is planned before it.
    fn approach_planned_action(&self) {
        let planned = self.before_commit.lock().unwrap().take();
        match planned {
            Some((0, action)) => action(),
            Some((left, action)) => *self.before_commit.lock().unwrap() = Some((left - 1, action)),
            None => {}
        }
    }
}

impl Map for TestMap {
    fn call(&self, request: Request) -> Task<'_, Result<Response, Refusal>> {
        self.calls.fetch_add(1, SeqCst);
        if matches!(&request, Request::Read { view, .. } if view.locker().is_some()) {
            self.locking_reads.fetch_add(1, SeqCst);
        }
        if self.is_down.load(SeqCst) {
            return Box::pin(async { Err(Refusal::Unknown("no range answers".into())) });
        }
        if let Request::Read { view: View::Unlocked(_, None), .. } = &request {
            self.strong_reads.fetch_add(1, SeqCst);
            if self.is_cut_off.load(SeqCst) {
                return Box::pin(async { Err(Refusal::Unavailable("no leader answers".into())) });
            }
        }
        if let Request::Commit { transaction, .. } = &request {
            self.ages.lock().unwrap().push(transaction.age);
            self.approach_planned_action();
        }
        if let Request::Read { view, .. } = &request
            && matches!(view, View::Locked(..) | View::Present(..) | View::Lasting(..))
        {
            let action = self.during_wait.lock().unwrap().take();
            action.into_iter().for_each(|action| action());
            if let Some(refusal) = self.read_refusal.lock().unwrap().take() {
                return Box::pin(async { Err(refusal) });
            }
        }
        if let Request::Read { view: View::Locked(_, lock), reads, .. } = &request {
            let mut has_scanned = self.aborts_after_scan.lock().unwrap();
            let is_shared = *lock == spanner_keys::Lock::Shared;
            if is_shared && matches!(&reads[..], [spanner_keys::Read::Scan(it)] if it.limit > 1) {
                *has_scanned = has_scanned.map(|_| true);
            } else if !is_shared && has_scanned.take_if(|it| *it).is_some() {
                return Box::pin(async { Err(Refusal::Aborted("it is wounded".into())) });
            }
        }
        if let Request::Read { view: View::Tried(..), .. } = &request {
            let action = self.during_try.lock().unwrap().take();
            action.into_iter().for_each(|action| action());
        }
        if let Request::Read { view: View::Unlocked(..), reads, .. } = &request
            && matches!(reads[..], [spanner_keys::Read::Scan(_)])
            && let Some(refusal) = self.scan_refusal.lock().unwrap().take()
        {
            return Box::pin(async { Err(refusal) });
        }
        if matches!(request, Request::Commit { .. })
            && let Some(action) = self.after_commit.lock().unwrap().take()
        {
            return Box::pin(async {
                let response = self.inner.call(request).await;
                action();
                response
            });
        }
        let is_refused = matches!(request, Request::Commit { .. })
            && self.spared.try_update(SeqCst, SeqCst, |it| it.checked_sub(1)).is_err();
        match self.refusal.lock().unwrap().take_if(|_| is_refused) {
            Some(refusal) => Box::pin(async { Err(refusal) }),
            None => self.inner.call(request),
        }
    }

    fn abort(&self, number: u64) {
        self.inner.abort(number);
    }

    fn now(&self) -> Timestamp {
        if let step @ 1.. = self.step.load(SeqCst) {
            wait(self.inner.sleep(Duration::from_micros(step)));
        }
        self.inner.now()
    }

    fn is_upgrading(&self) -> bool {
        self.is_upgrading.load(SeqCst)
    }

    fn temporary_files(&self) -> Option<&dyn TemporaryFiles> {
        self.files.as_deref()
    }

    fn random(&self) -> u64 {
        self.inner.random()
    }

    fn sleep(&self, time: Duration) -> Task<'_, ()> {
        self.inner.sleep(time)
    }
}

/// The map of a second node, which can ask the first one.
struct PeerMap {
    inner: Arc<TestMap>,
    peer: Database,
}

impl Map for PeerMap {
    fn call(&self, request: Request) -> Task<'_, Result<Response, Refusal>> {
        self.inner.call(request)
    }

    fn abort(&self, number: u64) {
        self.inner.abort(number);
    }

    fn now(&self) -> Timestamp {
        self.inner.now()
    }

    fn node(&self) -> u16 {
        1
    }

    fn peers(&self) -> Task<'_, Option<Vec<u16>>> {
        Box::pin(async { Some(vec![0]) })
    }

    fn ask(&self, _: u16, question: Vec<u8>) -> Task<'_, Option<Vec<u8>>> {
        Box::pin(async move { self.peer.answer(&question).await })
    }

    fn random(&self) -> u64 {
        self.inner.random()
    }

    fn sleep(&self, time: Duration) -> Task<'_, ()> {
        self.inner.sleep(time)
    }
}

/// Returns a second node of a map, whose questions reach the first one.
pub fn with_peer(map: &Arc<TestMap>, peer: &Database) -> Database {
    let map = PeerMap { inner: map.clone(), peer: peer.clone() };
    let database = Database::new(Arc::new(map), Limits::default());
    // The map knows a transaction only by its number.
    for _ in 0..1000 {
        database.begin();
    }
    database
}

/// The lines so far, whether the current statement returns rows, and the data of COPY in reverse.
#[derive(Default)]
pub struct Lines(Vec<String>, bool, Vec<Bytes>);

impl Client for Lines {
    fn send(&mut self, message: Message<'_>) {
        match message {
            Message::Row(body) => {
                let (mut rest, mut fields) = (&body[2..], Vec::new());
                while let Some(size) = rest.split_off(..4) {
                    let size = usize::try_from(i32::from_be_bytes(size.try_into().unwrap()));
                    let field = size.map_or(&b"NULL"[..], |size| rest.split_off(..size).unwrap());
                    fields.push(String::from_utf8_lossy(field));
                }
                self.0.push(fields.join("|"));
            }
            Message::Columns(_) => self.1 = true,
            Message::Complete(tag) => {
                let is_change = ["INSERT", "UPDATE", "DELETE"].iter().any(|it| tag.starts_with(it));
                self.0.extend((!std::mem::take(&mut self.1) || is_change).then(|| tag.into()));
            }
            Message::Notice(severity, notice) => {
                self.0.push(format!("{severity}:  {}", notice.code))
            }
            Message::Notification { channel, payload, .. } => {
                self.0.push(format!("{channel}: {payload}"))
            }
            _ => {}
        }
    }

    fn flush(&mut self) -> Task<'_, Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn receive(&mut self) -> Task<'_, Result<Option<Bytes>>> {
        Box::pin(async { Ok(self.2.pop()) })
    }
}

/// Returns a map with the keys and values that the lines of a sample have in hexadecimal.
pub fn with_sample(sample: &str) -> Arc<TestMap> {
    let bytes = |hex: &str| {
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        (0..hex.len()).step_by(2).map(byte).collect()
    };
    let pairs = sample.lines().map(|line| line.split_once(' ').unwrap());
    let kept = pairs.map(|(key, value)| Write::Put(bytes(key), bytes(value)));
    let map = Arc::<TestMap>::default();
    let transaction = Database::new(map.clone(), Limits::default()).begin();
    let writes = kept.collect();
    wait(map.call(Request::Commit { transaction, known: Timestamp(u64::MAX), writes })).unwrap();
    map
}

/// Connects to a new node, which has its own caches.
pub fn node(map: &Arc<TestMap>) -> Session {
    let limits = Limits { statement_bytes: 2 << 20, ..Limits::default() };
    let database = Database::new(map.clone(), limits);
    // The map knows a transaction only by its number, so each node begins with another.
    for _ in 0..1000 * map.nodes.fetch_add(1, SeqCst) {
        database.begin();
    }
    connect(&database)
}

/// Connects to a new database whose steps move their rows to files above some bytes.
pub fn spilling(
    files: impl TemporaryFiles + 'static,
    limits: Limits,
    bytes: Option<usize>,
) -> Session {
    let mut sizes = Sizes::default();
    sizes.work_bytes = bytes;
    if bytes.is_some() {
        sizes.page_rows = 7;
        sizes.buffer_bytes = bytes;
        sizes.part_keys = 5;
    }
    let map = TestMap { files: Some(Box::new(files)), ..TestMap::default() };
    connect(&Database::with_sizes(Arc::new(map), limits, sizes))
}

pub fn connect(database: &Database) -> Session {
    let parameters = ["user", "database"].map(|name| (name.into(), "postgres".into()));
    database.connect(&parameters).unwrap()
}

pub fn wait<T>(task: impl Future<Output = T>) -> T {
    let mut task = std::pin::pin!(task);
    for _ in 0..MAX_POLLS {
        if let Poll::Ready(result) = task.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return result;
        }
    }
    panic!("The map in memory never waits for long.")
}

/// Lets the other futures of a task run once.
pub async fn yield_once() {
    let mut has_yielded = false;
    std::future::poll_fn(|_| {
        if std::mem::replace(&mut has_yielded, true) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await
}

pub fn run(session: &mut Session, text: &str) -> String {
    run_with_input(session, text, Vec::new())
}

/// Runs a statement that may ask for the data of COPY.
pub fn run_with_input(session: &mut Session, text: &str, input: Vec<String>) -> String {
    let mut lines = Lines(Vec::new(), false, input.into_iter().rev().map(Bytes::from).collect());
    if let Err(error) = wait(session.query(text, &mut lines)) {
        lines.0.push(format!("ERROR:  {}", error.code));
    }
    lines.0.join("\n")
}

/// Returns the warnings and notifications that come before ReadyForQuery.
pub fn news(session: &mut Session) -> String {
    let mut lines = Lines::default();
    wait(session.send_news(&mut lines)).unwrap();
    lines.0.join("\n")
}

/// Returns each statement of a transcript, with its answer.
pub fn exchanges(transcript: &str) -> impl Iterator<Item = (&str, String)> {
    let mut lines = transcript.lines().peekable();
    std::iter::from_fn(move || {
        let statement = lines.next()?;
        let answer = std::iter::from_fn(|| lines.next_if(|it| !it.ends_with(';')));
        Some((statement, Vec::from_iter(answer).join("\n")))
    })
}

/// Runs the statements of a transcript, and compares their answers.
pub fn replay(session: &mut Session, transcript: &str) {
    let mut differences = Vec::new();
    for (statement, wanted) in exchanges(transcript) {
        let found = run(session, statement);
        if found != wanted {
            differences.push(format!("{statement}\n  wanted {wanted:?}\n  found  {found:?}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}
