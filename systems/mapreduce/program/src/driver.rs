//! The thread of a worker: it sends heartbeats, and starts and stops the threads of attempts.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use mapreduce::interface::{Assignment, Command, Profile, Query, Reply, Report};
use mapreduce::names::{AttemptId, JobId, Stage};
use mapreduce::{Action, Worker};
use node::request_queue::lock;
use replica::Operation;

use crate::net::wire::MasterCall;
use crate::storage::Storage;
use crate::task::context::LocalJob;
use crate::task::shuffle::Peers;
use crate::task::tracker::Tracker;

/// The time between two questions to the node's own copy of the master, while there are jobs.
const BUSY_POLL: Duration = Duration::from_millis(5);

/// The same without jobs. It delays the start of the next one.
const IDLE_POLL: Duration = Duration::from_millis(25);

/// The factor by which both are longer if the questions go to the leader, which gets those of all.
const REMOTE_SLOWDOWN: u32 = 10;

/// The time between two heartbeats while attempts run, so that their progress shows.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// The number of heartbeats within a worker's timeout, at least.
const HEARTBEATS_PER_TIMEOUT: u32 = 5;

/// The maximum number of maps and reduces that a worker runs at once.
pub const MAX_SLOTS: i64 = 256;

/// Returns one slot for each core.
pub fn usual_slots() -> u32 {
    thread::available_parallelism().map_or(1, |cores| cores.get().min(MAX_SLOTS as usize) as u32)
}

/// The jobs of which a worker has files.
pub type Jobs = Arc<Mutex<BTreeMap<JobId, Arc<LocalJob>>>>;

/// Everything that a worker uses.
pub struct Setup {
    pub profile: Profile,
    pub master: MasterCall,
    pub storage: Storage,
    pub peers: Arc<Peers>,
    /// An absolute path.
    pub scratch: PathBuf,
    pub jobs: Jobs,
    /// Whether the node has no copy of the master.
    pub is_master_remote: bool,
    pub is_verbose: bool,
}

/// A running worker. Dropping it kills its programs.
pub struct Driver {
    events: Sender<Event>,
    thread: Option<JoinHandle<()>>,
}

enum Event {
    Ended(AttemptId, Report),
    Quit,
}

struct Running {
    tracker: Arc<Tracker>,
    last_advance: Instant,
    timeout: Option<Duration>,
}

struct EventLoop {
    setup: Setup,
    worker: Worker,
    running: BTreeMap<AttemptId, Running>,
    events: Sender<Event>,
    /// The threads that run attempts or delete files.
    threads: Vec<JoinHandle<()>>,
}

impl Driver {
    pub fn start(setup: Setup) -> Driver {
        // Each reduce has a file open for each run that it merges. If the limit cannot be raised,
        // an attempt that reaches it says so.
        commands::service::open_files::raise();
        let ((events, receiver), worker) = (mpsc::channel(), Worker::new(setup.profile.clone()));
        let (running, threads) = Default::default();
        let event_loop = EventLoop { setup, worker, running, events: events.clone(), threads };
        Driver { events, thread: Some(thread::spawn(move || event_loop.run(&receiver))) }
    }

    /// Stops the worker, and waits a moment until its threads write no more files.
    pub fn stop(mut self) {
        _ = self.events.send(Event::Quit);
        _ = self.thread.take().map(JoinHandle::join);
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        _ = self.events.send(Event::Quit); // The thread may have ended.
    }
}

impl EventLoop {
    fn run(mut self, events: &Receiver<Event>) {
        let idle = Duration::from_millis(self.setup.profile.timeout) / HEARTBEATS_PER_TIMEOUT;
        let mut last_heartbeat = Instant::now();
        loop {
            self.observe();
            let interval = if self.running.is_empty() { idle } else { idle.min(PROGRESS_INTERVAL) };
            let is_due = !self.worker.is_idle() && last_heartbeat.elapsed() >= interval;
            if self.worker.has_results() || is_due || self.has_news() {
                last_heartbeat = Instant::now();
                self.send_heartbeat();
            }
            let poll = if self.worker.is_idle() { IDLE_POLL } else { BUSY_POLL };
            let poll = if self.setup.is_master_remote { poll * REMOTE_SLOWDOWN } else { poll };
            for event in events.recv_timeout(poll).into_iter().chain(events.try_iter()) {
                let Event::Ended(id, report) = event else { return self.quit() };
                self.end(id, report);
            }
            self.threads.retain(|thread| !thread.is_finished());
        }
    }

    /// Records the progress of the attempts, and fails those that have none.
    fn observe(&mut self) {
        let mut stalled = Vec::new();
        for (id, Running { tracker, last_advance, timeout }) in &mut self.running {
            self.worker.report(*id, Report::Running(tracker.progress()));
            if tracker.take_advance() {
                *last_advance = Instant::now();
            } else if let Some(timeout) = timeout.filter(|it| last_advance.elapsed() > *it) {
                let why = format!(
                    "it has read, printed and reported nothing for {timeout:?}; \
                     mapreduce.task.timeout sets that limit"
                );
                stalled.push((*id, Report::Failed(tracker.describe(why))));
            }
        }
        stalled.into_iter().for_each(|(id, report)| self.end(id, report));
    }

    fn has_news(&self) -> bool {
        let query = Query::HasNews(self.setup.profile.id, self.worker.version());
        (self.setup.master)(Operation::LocalRead(query)) == Ok(Reply::HasNews(true))
    }

    fn send_heartbeat(&mut self) {
        let heartbeat = Operation::Update(Command::Heartbeat(self.worker.heartbeat()));
        // Without a reply, the next heartbeat says everything again.
        let Ok(Reply::Orders(orders)) = (self.setup.master)(heartbeat) else { return };
        for action in self.worker.obey(orders) {
            match action {
                Action::Start(assignment) => {
                    let id = assignment.attempt;
                    self.start(assignment).unwrap_or_else(|why| self.end(id, Report::Failed(why)));
                }
                Action::Stop(id) => {
                    self.running.remove(&id).iter().for_each(|it| it.tracker.stop())
                }
                Action::Forget(job) => {
                    // Deleting large files must not delay a heartbeat.
                    let files = lock(&self.setup.jobs).remove(&job);
                    self.threads.extend(thread::Builder::new().spawn(|| drop(files)));
                }
            }
        }
    }

    fn start(&mut self, Assignment { attempt: id, plan, work }: Assignment) -> Result<(), String> {
        let (job, tracker) = (self.job(id.job, &plan)?, Arc::new(Tracker::default()));
        // The timeout is for programs. A publisher that it ended could still rename the output.
        let has_timeout = job.plan.timeout > 0 && id.task.stage <= Stage::Reduce;
        let timeout = has_timeout.then(|| Duration::from_millis(job.plan.timeout));
        let running = Running { tracker: tracker.clone(), last_advance: Instant::now(), timeout };
        let (peers, events) = (self.setup.peers.clone(), self.events.clone());
        let thread = thread::Builder::new().spawn(move || {
            let run = AssertUnwindSafe(|| crate::task::run(&job, id, &work, &peers, &tracker));
            let panicked = |_| Report::Failed("the worker's thread has panicked".into());
            _ = events.send(Event::Ended(id, catch_unwind(run).unwrap_or_else(panicked)));
        });
        self.threads.push(thread.map_err(|error| format!("cannot start a thread: {error}"))?);
        self.running.insert(id, running);
        Ok(())
    }

    fn job(&self, id: JobId, plan: &[u8]) -> Result<Arc<LocalJob>, String> {
        let Setup { jobs, peers, storage, scratch, .. } = &self.setup;
        let mut jobs = lock(jobs);
        if let Some(job) = jobs.get(&id) {
            return Ok(job.clone());
        }
        let job = LocalJob::new(peers.dialer.token.open(plan)?, storage.clone(), scratch);
        let mut job =
            job.map_err(|error| format!("the worker cannot create a directory: {error}"))?;
        job.is_verbose = self.setup.is_verbose;
        Ok(jobs.entry(id).or_insert(job.into()).clone())
    }

    fn end(&mut self, id: AttemptId, report: Report) {
        let running = self.running.remove(&id);
        if let Report::Failed(why) | Report::Interrupted(why) | Report::Obstructed(why) = &report
            && running.is_some()
        {
            tracing::warn!(event = "attempt", "{id} has failed: {why}");
        }
        running.iter().for_each(|it| it.tracker.stop());
        self.worker.report(id, report);
    }

    fn quit(self) {
        self.running.values().for_each(|it| it.tracker.stop());
        // A process that has left its group can hold a pipe, and with it a thread, for ever.
        let deadline = Instant::now() + Duration::from_secs(10);
        while Instant::now() < deadline && !self.threads.iter().all(JoinHandle::is_finished) {
            thread::park_timeout(Duration::from_millis(1));
        }
    }
}
