//! Passes the jobs of the process to its [`Database`], and carries out the requests of that.
//!
//! The requests to the lock service have a thread and connections of their own. The commit log,
//! reads of blocks, and whole files each have a pool of threads, so none of them waits for another.

mod files;
mod identity;
mod keys;
mod locks;

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::time::{Duration, Instant};

use bigtable::database::{
    Database, Effect, Error, ErrorKind, FileKind, FileRequest, LockRequest, Request, Response,
    Setup, Standing, Ticket,
};
use bigtable::{Call, Done, Fault, Job, JobId, Node, Reply};
use gfs_client::Client;
use model::Moment;
use node::Handle;
use node::request_queue::lock;
use spans::{Kind, Span};
use tokio::runtime::{self, Builder};
use tokio::sync::oneshot;
use tokio::time::sleep;

use files::Files;
pub use locks::LockAccess;
use locks::LockClient;

/// The threads for appends, for reads and for whole files. Each has one request to GFS in flight,
/// and ends after 10 s without work.
const POOLS: [(&str, usize); 3] = [("log", 8), ("read", 32), ("file", 8)];

/// The names of the spans of their requests.
const REQUEST_SPANS: [&str; 3] = ["commit log", "block", "file"];

/// The silence after which a short request goes to another node of GFS. GFS itself needs 1.5 s to
/// give up a silent chunkserver.
const QUICK_TIMEOUT: Duration = Duration::from_secs(3);

/// The pause between two attempts to open the database.
const OPEN_INTERVAL: Duration = Duration::from_millis(100);

/// The time that a node which stops has to write its last watermarks, and to end its lease.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// The pause after which it looks again whether they are written.
const RELEASE_INTERVAL: Duration = Duration::from_millis(2);

/// The time after the start before which no warning is printed. The services may start later.
const QUIET_START: Duration = Duration::from_secs(2);

/// The shortest time between two warnings about failed jobs.
const WARNING_INTERVAL: Duration = Duration::from_secs(5);

/// The reason why the jobs have stopped the node of this process.
static STOPPED: OnceLock<String> = OnceLock::new();

/// The services that a node stands on.
#[derive(Clone)]
pub struct Services {
    pub gfs: Client,
    pub locks: LockAccess,
    /// The folder in GFS, and the prefix of all keys.
    pub root: String,
    /// The number of a database whose keys are to be rebuilt from GFS.
    pub lost: Option<u64>,
    /// The time after which the process has given up a job on GFS.
    pub file_timeout: Duration,
}

/// The threads of a node. Its clones share them.
#[derive(Clone)]
pub struct Jobs(Arc<Shared>);

struct Shared {
    node: Handle<Node>,
    database: Mutex<Database>,
    files: Files,
    locks: LockClient,
    /// The node's directory.
    data: PathBuf,
    root: String,
    lock_thread: runtime::Handle,
    pools: Vec<runtime::Handle>,
    file_timeout: Duration,
    joins: Mutex<Joins>,
    /// The time before which no warning is printed.
    quiet_until: Mutex<Instant>,
}

/// The callers that wait for the count of nodes that have joined, by number.
#[derive(Default)]
struct Joins {
    last: u64,
    waiting: BTreeMap<u64, oneshot::Sender<Result<u64, String>>>,
}

/// Returns why the jobs have stopped the node, if they have.
pub fn reason_for_stop() -> Option<&'static str> {
    STOPPED.get().map(String::as_str)
}

impl Jobs {
    /// Starts the threads, which last as long as the process, and gives them the node's notices.
    pub fn start(
        node: Handle<Node>,
        services: Services,
        config: &node::Config,
    ) -> io::Result<Jobs> {
        let Services { gfs, locks, root, lost, file_timeout } = services;
        let pool = |(name, threads)| {
            let pool = Builder::new_current_thread()
                .thread_name(name)
                .max_blocking_threads(threads)
                .build()?;
            Ok(Box::leak(Box::new(pool)).handle().clone())
        };
        let client = |timeout| {
            let config = gfs_client::Config { timeout, patience: timeout, ..gfs.config().clone() };
            gfs.with_config(config)
        };
        let remembered = identity::read(&config.data);
        let mut setup = Setup::new(&root, config.cluster, Standing::of(config.me));
        setup.lost = lost;
        setup.remembered = remembered.clone().unwrap_or_default();
        let seed = RandomState::new().hash_one(std::process::id());
        let lock_thread = Builder::new_current_thread().enable_all().build()?;
        let shared = Arc::new(Shared {
            node: node.clone(),
            database: Mutex::new(Database::new(setup, seed)),
            files: Files::new(client(QUICK_TIMEOUT)?, client(file_timeout / 2)?),
            locks: LockClient::new(locks),
            data: config.data.clone(),
            root,
            lock_thread: lock_thread.handle().clone(),
            pools: POOLS.into_iter().map(pool).collect::<io::Result<_>>()?,
            file_timeout,
            joins: Mutex::default(),
            quiet_until: Mutex::new(Instant::now() + QUIET_START),
        });
        match remembered {
            Ok(_) => _ = lock_thread.spawn(shared.clone().open()),
            Err(reason) => shared.stop(reason),
        }
        let forever = move || lock_thread.block_on(std::future::pending::<()>());
        std::thread::Builder::new().name("locks".into()).spawn(forever)?;
        let listener = shared.clone();
        node.queue().leave_sampling_to_front();
        node.queue().trace_shared_work(|notice| {
            matches!(notice, Reply::Run(_, Job::Append(..) | Job::AppendToLog(..)))
        });
        node.queue().listen(move |notice| {
            if let Reply::Run(id, job) = notice {
                listener.step(|database| database.run(id, job));
            }
        });
        Ok(Jobs(shared))
    }

    /// Counts a node that joins, and returns how many have joined with it.
    pub async fn count_join(&self) -> Result<u64, String> {
        let (sender, counted) = oneshot::channel();
        let number = {
            let joins = &mut *lock(&self.0.joins);
            joins.last += 1;
            joins.waiting.insert(joins.last, sender);
            joins.last
        };
        self.0.step(|database| database.count_join(number));
        counted.await.unwrap_or_else(|_| Err(reason_for_stop().unwrap_or_default().into()))
    }

    /// Returns the number of the database, once it is open.
    pub fn database(&self) -> Option<u64> {
        lock(&self.0.database).identity().map(|identity| identity.database)
    }

    /// Stops the node, and makes the program fail with this reason.
    pub fn refuse(&self, reason: String) {
        self.0.stop(reason);
    }

    /// Ends the node's lease. Its event loop must have ended, because reads rest on the lease.
    pub fn release(&self) {
        let Some(lease) = lock(&self.0.database).lease() else { return };
        let (shared, (sender, released)) = (self.0.clone(), mpsc::channel::<()>());
        self.0.lock_thread.spawn(async move {
            while lock(&shared.database).is_changing_keys() {
                sleep(RELEASE_INTERVAL).await;
            }
            _ = shared.locks.run(LockRequest::Revoke(lease)).await; // Otherwise it expires.
            drop(sender);
        });
        _ = released.recv_timeout(RELEASE_TIMEOUT);
    }
}

impl Shared {
    /// Gives the database its ticks until it is open.
    async fn open(self: Arc<Self>) {
        let start = Instant::now();
        while !self.is_open() {
            self.step(|database| database.tick(Moment::ZERO + start.elapsed()));
            sleep(OPEN_INTERVAL).await;
        }
    }

    fn is_open(&self) -> bool {
        lock(&self.database).identity().is_some()
    }

    /// Passes an event to the database, and carries out the effects.
    fn step(self: &Arc<Self>, event: impl FnOnce(&mut Database)) {
        let mut database = lock(&self.database);
        event(&mut database);
        let effects = database.take_effects();
        drop(database);
        for effect in effects {
            match effect {
                Effect::Ask { ticket, request, is_urgent } => self.ask(ticket, request, is_urgent),
                Effect::Finished(id, result) => self.finish(id, result),
                Effect::Counted(number, result) => {
                    if let Some(sender) = lock(&self.joins).waiting.remove(&number) {
                        _ = sender.send(result); // The caller may be gone.
                    }
                }
                Effect::Recovered(identity) => {
                    let (lost, new) = (identity.database.wrapping_sub(1), identity.database);
                    tracing::warn!(
                        event = "recovered",
                        "the database {lost:016x} is recovered from GFS, and is now {new:016x}"
                    );
                }
                Effect::Opened(identity) => {
                    let folder = identity.folder(&self.root);
                    tracing::info!(event = "database", folder, "the database is {folder}");
                }
                Effect::Warn(text) => self.warn(&text),
                Effect::Stop(refusal) => self.stop(refusal.text),
            }
        }
    }

    fn ask(self: &Arc<Self>, ticket: Ticket, request: Request, is_urgent: bool) {
        let shared = self.clone();
        match request {
            Request::Locks(request) => {
                self.lock_thread.spawn(async move {
                    shared.answer(ticket, shared.locks.run(request).await);
                });
            }
            Request::Remember(identity) => {
                self.lock_thread.spawn_blocking(move || {
                    let written = identity::write(&shared.data, identity);
                    let written = written.map_err(|why| Error::new(ErrorKind::Refused, why));
                    shared.answer(ticket, written.map(|()| Response::Nothing));
                });
            }
            Request::File(path, request) if is_urgent => {
                self.lock_thread.spawn_blocking(move || {
                    shared.answer(ticket, shared.files.run(path, request));
                });
            }
            Request::File(path, request) => shared.queue(ticket, path, request),
        }
    }

    /// Gives a request to GFS to its pool.
    fn queue(self: Arc<Self>, ticket: Ticket, path: String, request: FileRequest) {
        let pool = match request {
            FileRequest::Write(FileKind::Log, _)
            | FileRequest::Append(_)
            | FileRequest::AppendToLog(_)
            | FileRequest::Status
            | FileRequest::MakeDirectories => 0,
            FileRequest::Read { .. } => 1,
            _ => 2,
        };
        let (context, issued) = (spans::current(), Instant::now());
        let span = Span::below(context, REQUEST_SPANS[pool], Kind::Internal);
        self.pools[pool].clone().spawn_blocking(move || {
            // This bounds the queue: the process has begun the job again.
            let result = if issued.elapsed() > self.file_timeout {
                Err(Error::new(ErrorKind::Unavailable, "it is too slow"))
            } else {
                span.run(|| self.files.run(path, request))
            };
            drop(span);
            spans::inside(context, || self.answer(ticket, result));
        });
    }

    fn answer(self: &Arc<Self>, ticket: Ticket, result: Result<Response, Error>) {
        self.step(|database| database.answer(ticket, result));
    }

    fn finish(&self, id: JobId, result: Result<Done, Fault>) {
        if let Err(Fault::Failed(why)) = &result {
            self.warn(why);
        }
        // The port for clients leaves room in the queue, and its thread may be busy.
        node::housekeeping_now(|| self.node.queue().submit(Call::Finished(id, result), 0, drop));
        self.node.queue().wake();
    }

    fn stop(&self, reason: String) {
        _ = STOPPED.set(reason);
        lock(&self.joins).waiting.clear();
        self.node.stop();
    }

    fn warn(&self, text: &str) {
        let mut quiet_until = lock(&self.quiet_until);
        if *quiet_until <= Instant::now() {
            *quiet_until = Instant::now() + WARNING_INTERVAL;
            tracing::warn!(event = "job", "{text}");
        }
    }
}
