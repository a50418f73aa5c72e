//! Runs the jobs of the process, and passes their results back as calls.
//!
//! The jobs for the lock service have a thread and connections of their own. The commit log, reads
//! of blocks, and whole files each have a pool of threads, so none of them waits for another.

mod database;
mod files;
pub mod identity;
mod keys;
mod locks;
mod recovery;
mod roots;

use std::io;
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::time::{Duration, Instant};

use bigtable::{Call, Done, Fault, Job, JobId, Node, Reply};
use gfs_client::Client;
use node::Handle;
use node::request_queue::lock;
use spans::{Kind, Span};
use tokio::runtime::{self, Builder};
use tokio::sync::SetOnce;
use tokio::time::{sleep, timeout};

use database::Keys;
use files::Files;
use identity::{Obstacle, Places};
pub use locks::LockAccess;
use locks::LockClient;
use roots::Roots;

/// The threads for appends, for reads and for whole files. Each has one request to GFS in flight,
/// and ends after 10 s without work.
const POOLS: [(&str, usize); 3] = [("log", 8), ("read", 32), ("file", 8)];

/// The names of the spans of their jobs.
const JOB_SPANS: [&str; 3] = ["commit log", "block", "file"];

/// The silence after which a short request goes to another node of GFS. GFS itself needs 1.5 s to
/// give up a silent chunkserver.
const QUICK_TIMEOUT: Duration = Duration::from_secs(3);

/// The pause between two attempts to find the database.
const ATTACH_INTERVAL: Duration = Duration::from_millis(100);

/// The time for which the locks of another cluster may remain: two leases of the usual length.
const OCCUPIED_TIMEOUT: Duration = Duration::from_secs(4);

/// The time that a job waits for the database, and that a node which stops has to end its lease.
const SHORT_WAIT: Duration = Duration::from_secs(1);

/// The shortest time between two warnings about failed jobs.
const WARNING_INTERVAL: Duration = Duration::from_secs(5);

const NOT_ATTACHED: &str = "this node has not found its database yet";

const OCCUPIED: &str = "the servers of another cluster serve this database. To add this node to \
    them, start it with --join and the peer address of one. For a second database, use --root";

const IN_USE: &str = "servers of this database hold locks. Stop them all before --recover";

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
    database: SetOnce<Database>,
    locks: runtime::Handle,
    pools: Vec<runtime::Handle>,
    file_timeout: Duration,
    /// The time before which no warning is printed.
    quiet_until: Mutex<Instant>,
}

/// The database of a node, once it has found it.
struct Database {
    files: Arc<Files>,
    keys: Keys,
    roots: Roots,
}

/// The reason why a job has no result.
enum Failure {
    /// The process deals with it.
    Fault(Fault),
    /// A service does not have the database, so the node must stop.
    Fatal(String),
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
        let pool = |(name, threads)| {
            let pool = Builder::new_current_thread()
                .thread_name(name)
                .max_blocking_threads(threads)
                .build()?;
            Ok(Box::leak(Box::new(pool)).handle().clone())
        };
        let locks = Builder::new_current_thread().enable_all().build()?;
        let jobs = Jobs(Arc::new(Shared {
            node: node.clone(),
            database: SetOnce::new(),
            locks: locks.handle().clone(),
            pools: POOLS.into_iter().map(pool).collect::<io::Result<_>>()?,
            file_timeout: services.file_timeout,
            quiet_until: Mutex::new(Instant::now() + 2 * SHORT_WAIT),
        }));
        let (shared, config) = (jobs.0.clone(), config.clone());
        locks.spawn(async move {
            if let Err(reason) = shared.attach(services, config).await {
                shared.stop(reason);
            }
        });
        let forever = move || locks.block_on(std::future::pending::<()>());
        std::thread::Builder::new().name("locks".into()).spawn(forever)?;
        let listener = jobs.clone();
        node.queue().leave_sampling_to_front();
        node.queue().trace_shared_work(|notice| matches!(notice, Reply::Run(_, Job::Append(..))));
        node.queue().listen(move |notice| {
            if let Reply::Run(id, job) = notice {
                listener.run(id, job);
            }
        });
        Ok(jobs)
    }

    /// Counts a node that joins, and returns how many have joined with it.
    pub async fn count_join(&self) -> Result<u64, String> {
        let shared = self.0.clone();
        let count = async move { shared.database().await?.keys.count_join().await };
        match self.0.locks.spawn(count).await.map_err(|error| error.to_string())? {
            Ok(count) => Ok(count),
            Err(Failure::Fault(fault)) => Err(fault.to_string()),
            Err(Failure::Fatal(reason)) => Err(reason),
        }
    }

    /// Stops the node, and makes the program fail with this reason.
    pub fn refuse(&self, reason: String) {
        self.0.stop(reason);
    }

    /// Ends the node's lease. Its event loop must have ended, because reads rest on the lease.
    pub fn release(&self) {
        let (shared, (sender, released)) = (self.0.clone(), mpsc::channel::<()>());
        self.0.locks.spawn(async move {
            if let Some(database) = shared.database.get() {
                database.keys.release().await;
            }
            drop(sender);
        });
        _ = released.recv_timeout(SHORT_WAIT);
    }

    fn run(&self, id: JobId, job: Job) {
        let (shared, issued) = (self.0.clone(), Instant::now());
        if job.is_for_locks() {
            self.0.locks.spawn(async move {
                let result = match shared.database().await {
                    Ok(Database { keys, roots, .. }) => roots.run(keys, job).await,
                    // The node has no lease yet. `attach` warns, and knows which service fails.
                    Err(_) => Err(Fault::NotFound.into()),
                };
                shared.finish(id, result);
            });
            return;
        }
        let pool = match job {
            Job::Create(_) | Job::Append(..) => 0,
            Job::Read { .. } => 1,
            _ => 2,
        };
        let context = spans::current();
        let span = Span::below(context, JOB_SPANS[pool], Kind::Internal);
        self.0.pools[pool].spawn_blocking(move || {
            let result = match shared.database.get() {
                // This bounds the queue: the process has begun the job again.
                _ if issued.elapsed() > shared.file_timeout => Err(failed("GFS is too slow")),
                Some(database) => span.run(|| database.files.run(job)),
                None => Err(failed(NOT_ATTACHED)),
            };
            drop(span);
            spans::inside(context, || shared.finish(id, result));
        });
    }
}

impl Shared {
    /// Waits for both services, and finds or creates the database in them.
    async fn attach(&self, services: Services, config: node::Config) -> Result<(), String> {
        let Services { gfs, locks, root, lost, file_timeout } = services;
        let node::Config { data, cluster, me, .. } = config;
        let client = |timeout| {
            let config = gfs_client::Config { timeout, patience: timeout, ..gfs.config().clone() };
            gfs.with_config(config).map_err(|error| error.to_string())
        };
        let (quick, patient) = (client(QUICK_TIMEOUT)?, client(file_timeout / 2)?);
        let (locks, mut occupied_since) = (LockClient::new(locks), None);
        let places = Places { root: &root, gfs: &quick, locks: &locks, data, cluster, me, lost };
        let identity = loop {
            match places.attach().await {
                Ok(identity) => break identity,
                Err(Obstacle::Passing(why)) => self.warn(&format!("{NOT_ATTACHED}: {why}")),
                Err(Obstacle::Occupied) => {
                    if occupied_since.get_or_insert(Instant::now()).elapsed() > OCCUPIED_TIMEOUT {
                        return Err(if lost.is_some() { IN_USE } else { OCCUPIED }.into());
                    }
                }
                Err(Obstacle::Lasting(why)) => return Err(why),
            }
            sleep(ATTACH_INTERVAL).await;
        };
        let folder = identity.folder(&root);
        let files = Arc::new(Files::new(quick, patient, folder.clone()));
        let (keys, roots) =
            (Keys::new(locks, &root, identity), Roots::new(files.clone(), identity.database));
        loop {
            match roots.read(&keys).await {
                Ok(_) => break,
                Err(Failure::Fault(why)) => self.warn(&format!("{NOT_ATTACHED}: {why}")),
                Err(Failure::Fatal(why)) => return Err(why),
            }
            sleep(ATTACH_INTERVAL).await;
        }
        tracing::info!(event = "database", folder, "the database is {folder}");
        _ = self.database.set(Database { files, keys, roots });
        Ok(())
    }

    async fn database(&self) -> Result<&Database, Failure> {
        timeout(SHORT_WAIT, self.database.wait()).await.map_err(|_| failed(NOT_ATTACHED))
    }

    fn finish(&self, id: JobId, result: Result<Done, Failure>) {
        let result = match result {
            Ok(done) => Ok(done),
            Err(Failure::Fault(fault)) => Err(fault),
            Err(Failure::Fatal(reason)) => return self.stop(reason),
        };
        if let (Err(Fault::Failed(why)), true) = (&result, self.database.initialized()) {
            self.warn(why);
        }
        // The port for clients leaves room in the queue, and its thread may be busy.
        self.node.queue().submit(Call::Finished(id, result), 0, drop);
        self.node.queue().wake();
    }

    fn stop(&self, reason: String) {
        _ = STOPPED.set(reason);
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

impl From<Fault> for Failure {
    fn from(fault: Fault) -> Failure {
        Failure::Fault(fault)
    }
}

fn failed(why: &str) -> Failure {
    Fault::Failed(why.into()).into()
}
