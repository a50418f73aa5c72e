//! The cluster as the port for clients uses it, and the threads that work for the node's process.

mod disk;
mod disk_array;
mod errors;
mod hints;
mod inodes;
mod journal;
mod links;
mod open_files;
mod reader;
mod relay_budget;
mod removals;
mod room;
mod sync_times;
mod uncached;
mod upgrade;
mod writer;

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::{Duration, Instant};

use bytes::Bytes;
use gfs::disk::{DiskArray, Job, JobId};
use gfs::message::Survey;
use gfs::metadata::{Applied, Command, Query};
use gfs::node::{Call, Ordered, Reply};
use gfs::task::{Outcome, Place, Target, Task, Ticket};
use gfs::{ChunkStatus, MAX_RECORD, Node, PIECE, ServerStatus, Version};
use gfs_names::FileId;
use model::NodeId;
use node::peers::Question;
use node::request_queue::RequestError;
use node::{Config, Handle};
use protocols_order::raft::Raft;
use replica::workers::{FIRST_WORKER, WorkerReply, is_worker};
use replica::{Machine, Member, Operation, ReplicatedQuery, ReplicatedReply};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use disk::{Disk, replica_files};
use disk_array::Disks;
use errors::RecentError;
pub use gfs::Failure;
pub use hints::FileState;
use journal::SharedJournal;
pub use journal::close_journals;
pub use links::GREETING;
use links::Links;
pub use reader::Reader;
use sync_times::SyncTimes;
pub use uncached::allocate_buffers;
pub use writer::Writer;

/// The bytes of all writes in flight at one node. Four nodes then fill a chunkserver's buffer.
const WRITE_BUDGET: usize = 64 << 20;

/// The bytes that all readers together have read ahead.
const READ_BUDGET: usize = 64 << 20;

/// The pause before a thread reports again to a node that has too many calls.
const OVERLOAD_PAUSE: Duration = Duration::from_millis(5);

/// The process of a node.
pub type Process = Node<Raft<Ordered>>;

/// The result of a task, once it has one.
struct Pending(oneshot::Receiver<Result<Outcome, Failure>>);

/// The receivers of the results of tasks, each with its share of the budget for writes.
type Tasks =
    HashMap<Ticket, (oneshot::Sender<Result<Outcome, Failure>>, Option<OwnedSemaphorePermit>)>;

/// The file system, as the clients of one node reach it.
#[derive(Clone)]
pub struct FileSystem(Arc<Shared>, Reserve);

/// Whether a client may add names and bytes while the disks have only their reserve left.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reserve {
    Forbidden,
    Allowed,
}

struct Shared {
    node: Handle<Process>,
    config: Config,
    links: Arc<Links>,
    /// The state of the disks, if the flags name any.
    array: Option<Arc<Mutex<DiskArray>>>,
    tasks: Arc<Mutex<Tasks>>,
    last_ticket: AtomicU64,
    writes: Arc<Semaphore>,
    reads: Arc<Semaphore>,
    queues: Mutex<inodes::Queues>,
    /// Whether this node has seen that the cluster has the current format.
    has_format: AtomicBool,
}

impl FileSystem {
    /// Starts the threads of a node, and gives them its notices. Without `disks`, the replicas are
    /// in the data directory.
    pub fn start(
        node: Handle<Process>,
        config: &Config,
        disks: &[PathBuf],
        reserve: u64,
    ) -> FileSystem {
        let mut array = None;
        let mut sync_times = SyncTimes::default();
        let run: Box<dyn Fn(JobId, Job) + Send + Sync> = if disks.is_empty() {
            let files = sync_times.add(replica_files(&config.data, config));
            let health = node.status().health().clone();
            let recent = Arc::<Mutex<RecentError>>::default();
            let journal = SharedJournal::start(&files);
            let disk = Disk::start(&node, &files, &journal, move |_, result| {
                let mut recent = lock(&recent);
                health.set("disk", recent.note(result, Instant::now()));
                true
            });
            Box::new(move |id, job| disk.run(id, job))
        } else {
            let disks = Disks::start(&node, config, disks, reserve, &mut sync_times);
            array = Some(disks.array());
            Box::new(move |id, job| disks.run(id, job))
        };
        let verdict = sync_times.start(&node, array.clone());
        let links = Arc::new(Links::new(&node, config));
        let tasks = Arc::<Mutex<Tasks>>::default();
        let (own_links, own_tasks) = (links.clone(), tasks.clone());
        node.queue().leave_sampling_to_front();
        node.queue().listen(move |notice| match notice {
            Reply::Run(id, job) => run(id, job),
            Reply::Send(to, bulk) => own_links.send(to, bulk),
            Reply::Peers(peers) => own_links.follow(&peers),
            Reply::Done(ticket, result) => finish(&own_tasks, ticket, result),
            Reply::SlowDisk(is_slow) => verdict.set(is_slow),
            Reply::Master(_) | Reply::Accepted => {}
        });
        let (writes, reads) =
            (Semaphore::new(WRITE_BUDGET).into(), Semaphore::new(READ_BUDGET).into());
        let config = config.clone();
        let last_ticket = AtomicU64::new(0);
        let queues = Mutex::default();
        let has_format = AtomicBool::new(false);
        let shared = Shared {
            node,
            config,
            links,
            array,
            tasks,
            last_ticket,
            writes,
            reads,
            queues,
            has_format,
        };
        FileSystem(Arc::new(shared), Reserve::Forbidden)
    }

    /// Returns the file system for one request.
    pub fn with_reserve(&self, reserve: Reserve) -> FileSystem {
        FileSystem(self.0.clone(), reserve)
    }

    /// Takes a connection on which another node sends bytes, or an operator removes a member.
    /// Returns any other question.
    pub fn adopt(&self, question: Question) -> Option<Question> {
        self.adopt_removal(self.0.links.adopt(question)?)
    }

    /// Returns the number of the cluster.
    pub fn cluster(&self) -> u64 {
        self.0.config.cluster
    }

    /// Returns the number of this node.
    pub fn me(&self) -> NodeId {
        self.0.config.me
    }

    /// Changes the namespace.
    pub async fn change(&self, command: gfs_names::Command) -> Result<gfs_names::Reply, Failure> {
        match self.command(Command::Names(command)).await? {
            Applied::Names(reply, _) => Ok(reply),
            other => Err(unexpected(&other)),
        }
    }

    /// Reads the namespace. It sees every change that any node has answered.
    pub async fn query(&self, query: gfs_names::Query) -> Result<gfs_names::Reply, Failure> {
        match self.ask(Query::Names(query)).await? {
            Applied::Names(reply, _) => Ok(reply),
            other => Err(unexpected(&other)),
        }
    }

    /// Begins the only stream at the end of a file.
    pub async fn writer(&self, file: FileId) -> Result<Writer, Failure> {
        Writer::open(self.clone(), file).await
    }

    /// Returns a reader of a range within a file. With `server`, only that node's replicas answer.
    pub fn reader(&self, file: FileId, range: Range<u64>, server: Option<NodeId>) -> Reader {
        Reader::new(self.clone(), file, range, server)
    }

    /// Writes at most one piece at any offset.
    pub async fn write_at(&self, file: FileId, offset: u64, data: Bytes) -> Result<(), Failure> {
        self.mutate(file, Target::At(offset), data, PIECE).await?.wait().await.map(drop)
    }

    /// Appends a record at least once, and returns an offset at which it is.
    pub async fn append_record(&self, file: FileId, record: Bytes) -> Result<u64, Failure> {
        match self.mutate(file, Target::Record, record, MAX_RECORD).await?.wait().await? {
            Outcome::Written(offset) => Ok(offset),
            other => Err(unexpected(&other)),
        }
    }

    /// Appends a record that readers may find only after a seal. The caller has just asked a query.
    pub async fn append_to_log(&self, file: FileId, record: Bytes) -> Result<u64, Failure> {
        let permit = self.reserve(&record).await;
        let task = Task::AppendToLog { file, record, may_use_reserve: self.1 == Reserve::Allowed };
        match self.begin(task, permit).wait().await? {
            Outcome::Written(offset) => Ok(offset),
            other => Err(unexpected(&other)),
        }
    }

    /// Makes a file refuse mutations, and returns once its length includes all acknowledged ones.
    pub async fn seal(&self, file: FileId) -> Result<(), Failure> {
        self.command(Command::Seal(file)).await.map(drop)
    }

    /// Returns the first chunks of a range, with their holders.
    pub async fn locate(
        &self,
        file: FileId,
        range: Range<u64>,
    ) -> Result<Vec<ChunkStatus>, Failure> {
        let places =
            match self.ask(Query::Places { file, start: range.start, end: range.end }).await? {
                Applied::Places(places) if places.is_empty() => return Ok(Vec::new()),
                Applied::Places(places) => places,
                other => return Err(unexpected(&other)),
            };
        let task = Task::Locate(places.iter().map(|place| place.chunk).collect());
        let holders = match self.begin(task, None).wait().await? {
            Outcome::Located(holders) => holders,
            other => return Err(unexpected(&other)),
        };
        let statuses = places.into_iter().zip(holders).map(|(place, holders)| {
            let Place { start, length, written, chunk, version, replication } = place;
            let (servers, damaged) = (holders.sound, holders.damaged);
            let is_hole = written == 0 || version == Version::NONE;
            ChunkStatus { start, length, chunk, version, replication, is_hole, servers, damaged }
        });
        Ok(statuses.collect())
    }

    /// Returns the chunkservers.
    pub async fn servers(&self) -> Result<Vec<ServerStatus>, Failure> {
        let members = self.call(Call::Master(Operation::Read(ReplicatedQuery::Members)), 0);
        let survey = self.begin(Task::Survey, None).wait();
        let (members, draining, survey) = tokio::join!(members, self.ask(Query::Draining), survey);
        let all = (members.map_err(unavailable)?, draining?, survey?);
        let (
            ReplicatedReply::Members(members),
            Applied::Draining(draining),
            Outcome::Surveyed(survey),
        ) = all
        else {
            return Err(unexpected(&all));
        };
        let has_workers = survey.last().is_some_and(|server| is_worker(server.node));
        let workers = if has_workers { self.workers().await? } else { BTreeMap::new() };
        let describe = |Survey { node, is_alive, heartbeat }| {
            let member = members.get(node).or(workers.get(&node))?;
            Some(ServerStatus {
                node,
                name: member.name.clone(),
                clients: member.clients.first().cloned().unwrap_or_default(),
                rack: heartbeat.rack,
                is_alive,
                is_draining: draining.contains(&node),
                chunks: heartbeat.replicas,
                capacity: heartbeat.space.capacity,
                free: heartbeat.space.free,
            })
        };
        Ok(survey.into_iter().filter_map(describe).collect())
    }

    async fn workers(&self) -> Result<BTreeMap<NodeId, Member>, Failure> {
        let (mut workers, mut next) = (BTreeMap::new(), Some(FIRST_WORKER));
        while let Some(first) = next {
            match self.ask(Query::Workers(first)).await? {
                Applied::Workers(WorkerReply::Page(page, after)) => {
                    workers.extend(page.into_iter().map(|(node, it)| (node, it.member)));
                    next = after;
                }
                other => return Err(unexpected(&other)),
            }
        }
        Ok(workers)
    }

    /// Moves the replicas of a chunkserver to others, or stops that. Returns `false` if the drain
    /// goes on, because the member is being removed.
    pub async fn drain(&self, server: NodeId, drains: bool) -> Result<bool, Failure> {
        Ok(self.command(Command::Drain(server, drains)).await? != Applied::BeingRemoved)
    }

    async fn command(&self, command: Command) -> Result<Applied, Failure> {
        self.check_room(&command)?;
        let weight = gfs::Metadata::weight(&command);
        let reply = self.call(Call::command(command), weight).await.map_err(|error| match error {
            _ if !error.may_take_effect() => unavailable(error),
            _ => Failure::Unknown(format!("{error}, so the change may have taken effect or not")),
        });
        applied(reply?)
    }

    async fn ask(&self, query: Query) -> Result<Applied, Failure> {
        applied(self.call(Call::query(query), 0).await.map_err(unavailable)?)
    }

    async fn call(
        &self,
        call: Call,
        weight: usize,
    ) -> Result<ReplicatedReply<Applied>, RequestError> {
        self.0.node.call(call, weight).await?.try_into().map_err(|()| RequestError::Unknown)
    }

    /// Begins a mutation of at most `limit` bytes, once the budget has room for it.
    async fn mutate(
        &self,
        file: FileId,
        target: Target,
        data: Bytes,
        limit: usize,
    ) -> Result<Pending, Failure> {
        if data.len() > limit {
            return Err(Failure::TooLarge(format!("at most {limit} bytes fit here: split them")));
        }
        let permit = self.reserve(&data).await;
        let task = match self.1 {
            Reserve::Forbidden => Task::Mutate(file, target, data),
            Reserve::Allowed => Task::MutateInReserve(file, target, data),
        };
        Ok(self.begin(task, permit))
    }

    /// Waits until the budget for writes has room for these bytes.
    async fn reserve(&self, data: &Bytes) -> Option<OwnedSemaphorePermit> {
        self.0.writes.clone().acquire_many_owned(data.len() as u32).await.ok()
    }

    /// Begins a task. It runs to its end even if nobody waits for it.
    fn begin(&self, task: Task, permit: Option<OwnedSemaphorePermit>) -> Pending {
        let ticket = self.0.last_ticket.fetch_add(1, Ordering::Relaxed);
        let ((sender, receiver), tasks) = (oneshot::channel(), self.0.tasks.clone());
        lock(&tasks).insert(ticket, (sender, permit));
        self.0.node.queue().submit(Call::Start(ticket, task), 0, move |accepted| match accepted {
            Ok(_) => {}
            Err(error) if !error.may_take_effect() => {
                finish(&tasks, ticket, Err(unavailable(error)))
            }
            Err(error) => finish(&tasks, ticket, Err(Failure::Unknown(error.to_string()))),
        });
        Pending(receiver)
    }
}

impl Pending {
    async fn wait(self) -> Result<Outcome, Failure> {
        self.0.await.unwrap_or_else(|_| Err(Failure::Unknown(RequestError::Stopping.to_string())))
    }
}

/// Passes a call to the process from a thread that works for it. The process waits for the call,
/// so it is repeated while the queue is full.
fn report(node: &Handle<Process>, call: &Call) {
    loop {
        let (sender, refusal) = mpsc::channel();
        node::housekeeping_now(|| {
            node.queue().submit(call.clone(), 0, move |reply| _ = sender.send(reply.err()));
        });
        node.queue().wake();
        if refusal.try_recv() != Ok(Some(RequestError::Overloaded)) {
            return;
        }
        std::thread::park_timeout(OVERLOAD_PAUSE);
    }
}

fn finish(tasks: &Mutex<Tasks>, ticket: Ticket, result: Result<Outcome, Failure>) {
    if let Some((sender, _)) = lock(tasks).remove(&ticket) {
        _ = sender.send(result); // The client may have left.
    }
}

fn applied(reply: ReplicatedReply<Applied>) -> Result<Applied, Failure> {
    match reply {
        ReplicatedReply::Machine(Applied::Failed(failure)) => Err(failure),
        ReplicatedReply::Machine(applied) => Ok(applied),
        other => Err(unexpected(&other)),
    }
}

fn unavailable(error: RequestError) -> Failure {
    Failure::Unavailable(format!("{error}: try again, or try another node"))
}

fn unexpected(reply: &impl std::fmt::Debug) -> Failure {
    Failure::Unknown(format!("the node has answered another question: {reply:?}"))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
