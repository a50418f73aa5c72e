//! The event loop: one thread that owns the process, its log and its connections to peers.
//!
//! One iteration processes the available input (messages of peers, expired timers, requests) and
//! flushes the process. It then sends messages and responses, writes and syncs the log, and sends
//! what had to wait for the sync. The next batch of input accumulates during the sync, so a busier
//! node covers more requests with each sync; see also `batching.rs`. With a slow disk, iterations
//! go on during the sync: see `disk.rs`.

mod batching;
mod checkpoints;
mod clock;
mod commit_notices;
mod disk;
mod disk_guard;
mod environment;
mod network;
mod observer;
mod peer_input;
mod routes;
mod stopping;
mod thread;
mod timers;
mod watching;
mod workers;

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use mio::{Events, Poll};
use model::{Choices, Event as Step, Host, NodeId, Out, Random};
use served::{Exit, Input, Output, Served};
use spans::Context;

use crate::encoding::one_per_frame;
use crate::error::Error;
use crate::event::Event;
use crate::log::{Log, LogError, StaleMark};
use crate::recovery::encode_summary;
use crate::request_queue::{RequestError, RequestQueue, Response};
use crate::status::Status;
use crate::trace::Tracer;
use crate::traces::{Cause, Visits, trailer};
use batching::Batching;
pub use checkpoints::{Checkpoints, WriteCheckpoint};
use clock::Clock;
#[doc(hidden)]
pub use clock::since_boot;
use commit_notices::CommitNotices;
use disk::Disk;
use disk_guard::DiskGuard;
use environment::Environment;
pub use network::Network;
use network::Reported;
pub use observer::Observer;
pub use routes::Routes;
use stopping::Stage;
pub use thread::LoopThread;
use timers::Timers;
use watching::Inputs;
use workers::Workers;

/// The maximum number of poll events that one iteration processes. Others wait for the next one.
const MAX_POLL_EVENTS: usize = 256;

/// The time that one iteration spends on requests before it flushes, sends and responds: a tenth of
/// a heartbeat interval, so that expensive requests do not cause elections. The remaining requests
/// wait for the next iteration.
const REQUEST_TIME_SLICE: Duration = Duration::from_millis(5);

/// A running node: a process with its log, peers, timers and clients.
pub struct EventLoop<P: Served> {
    /// It is dropped first, which ends the wait of a log without room.
    disk_guard: DiskGuard,
    poll: Poll,
    /// The data directory.
    data: PathBuf,
    host: Host<P>,
    out: Out<P>,
    environment: Environment<P>,
    batching: Batching,
    checkpoints: Checkpoints,
    workers: Workers<P::Work>,
    routes: Routes,
    reported: Reported,
    queue: Arc<RequestQueue<P::Call, P::Reply>>,
    status: Arc<Status>,
    observer: Box<dyn Observer<P>>,
    clock: Clock,
    /// The calls that no iteration has processed yet.
    unprocessed: VecDeque<(u64, P::Call)>,
    /// The process has dropped all calls below this number.
    first_pending: u64,
    responses: Vec<Response<P::Reply>>,
    tracer: Tracer,
    visits: Visits,
    /// The kinds of input since the last flush.
    inputs: Inputs,
    /// The contexts of notices, each with its place among the indications.
    contexts: VecDeque<(usize, Context)>,
    /// The time of the last report of an unreadable message.
    unreadable_at: Option<Instant>,
    stop_timeout: Duration,
    stage: Stage,
    exit: Option<Exit>,
}

impl<P: Served> EventLoop<P> {
    /// Creates the event loop of a node whose process has recovered from `log`. Its clock and its
    /// first timers count from `start`.
    ///
    /// # Errors
    /// Fails if the operating system cannot start a thread, or if an earlier run has found that the
    /// log lacks what the node has promised.
    pub fn new(
        network: Network<P::Call, P::Reply>,
        host: Host<P>,
        mut log: Log,
        checkpoints: Checkpoints,
        status: Arc<Status>,
        observer: Box<dyn Observer<P>>,
        start: Instant,
    ) -> Result<Self, Error> {
        let data = log.dir().to_owned();
        refuse_stale_log(&data)?;
        let Network { poll, queue, peers, routes, stop_timeout, version } = network;
        let (waker, clock, seed) = (queue.clone(), Clock::new(start, log.gate()), seed());
        let wake = move || waker.wake();
        let progress = host.process().progress();
        status.set_progress(progress.committed, progress.size);
        let calls = Arc::downgrade(&queue);
        let is_stopping = move || calls.upgrade().is_none_or(|calls| calls.is_stopping());
        let disk_guard = DiskGuard::start(&mut log, status.clone(), is_stopping);
        let environment = Environment {
            disk: Disk::start(log, status.clone(), wake.clone()).map_err(Error::System)?,
            peers,
            status: status.clone(),
            version,
            notices: CommitNotices::new(P::is_commit_notice),
            timers: Timers::new(),
            random: Random::child(seed, "timers"),
            indications: Vec::new(),
            now: start,
            log_error: None,
            saved: 0,
            outbox: None,
            is_timed: false,
            informed: Vec::new(),
            informed_since: start,
        };
        status.set_connected(vec![host.me()]);
        Ok(EventLoop {
            disk_guard: disk_guard.map_err(Error::System)?,
            workers: Workers::start(queue.long_commands.clone(), wake).map_err(Error::System)?,
            visits: Visits::new(host.me(), start),
            inputs: Inputs::default(),
            contexts: VecDeque::new(),
            poll,
            data,
            host,
            out: Out::new(Choices::Seeded(Random::child(seed, "choices"))),
            environment,
            batching: Batching::default(),
            checkpoints,
            routes,
            reported: Reported::default(),
            queue,
            status,
            observer,
            clock,
            unprocessed: VecDeque::new(),
            first_pending: 1,
            responses: Vec::new(),
            tracer: Tracer::new(start),
            unreadable_at: None,
            stop_timeout: stop_timeout.max(P::STOP_TIME),
            stage: Stage::Running,
            exit: None,
        })
    }

    /// Runs until the process exits, or for a limited time after [`RequestQueue::stop`].
    ///
    /// # Errors
    /// Fails if the process exits for another reason than that request, or if the disk fails. The
    /// node must stop then, because it no longer knows what is durable.
    pub fn run(mut self) -> Result<(), Error> {
        match self.iterate() {
            // Only a stop ends that wait. Nothing that depends on the unwritten frames was sent.
            Err(Error::Log(why)) if why.is_disk_full() && self.status.health().is_log_waiting() => {
                Ok(())
            }
            ended => ended,
        }
    }

    fn iterate(&mut self) -> Result<(), Error> {
        let mut poll_events = Events::with_capacity(MAX_POLL_EVENTS);
        let (mut messages, mut requests) = (Vec::new(), Vec::new());
        // As in the simulator, a process can tell its starts apart by their times.
        self.read_clock();
        self.host.step(Step::Start, &mut self.out, &mut self.environment);
        self.follow_version();
        self.flush(false)?;
        while self.exit.is_none() && !self.stage.is_over(self.environment.now) {
            self.begin_work();
            self.wait(&mut poll_events)?;
            for event in &poll_events {
                self.environment.peers.process_event(event, &mut |from, bytes| {
                    messages.push((from, bytes.len(), trailer::split(bytes)));
                });
            }
            self.read_clock();
            // Messages come before timers. A heartbeat that arrived during a long sync must reach
            // the process before the election timeout that it should have reset.
            for (from, bytes, message) in messages.drain(..) {
                // The tables of peers have room only for members with a seat.
                if !self.environment.peers.is_worker(from) {
                    self.status.traffic.received.add(from, bytes);
                    self.status.contacts.note(from, self.environment.now);
                }
                self.process_message(from, message);
            }
            self.note_partial_messages();
            while let Some(timer) = self.environment.timers.take_expired(self.environment.now) {
                (self.inputs.has_timer, self.environment.is_timed) = (true, true);
                self.step(Step::Timer(timer));
                self.environment.is_timed = false;
            }
            self.follow_connections();
            self.follow_version();
            self.finish_work();
            let submitted = self.queue.take_with_traces(&mut requests, &mut self.visits.queued);
            if let Some((id, call)) = requests.first() {
                let is_update = self.observer.is_update(call);
                self.tracer.begin(*id, is_update, submitted, self.environment.now);
            }
            self.unprocessed.extend(requests.drain(..));
            // A leader with a lease must not serve a read that arrived after it. So the clock is
            // read after the requests were taken.
            self.read_clock();
            self.process_requests();
            self.flush(false)?;
            // A process may exit at once when it is asked to stop, so its calls are flushed first.
            if self.obey_operator() {
                self.flush(false)?;
            }
            self.advance_checkpoint()?;
            self.forget_requests();
            self.answer_questions();
        }
        match self.exit {
            // The messages that wait for the disk may include the vote for a successor.
            Some(Exit::Stopped) => self.flush(true),
            Some(reason) => Err(Error::Exit(reason)),
            None => Ok(()),
        }
    }

    fn read_clock(&mut self) {
        self.environment.now = Instant::now();
        self.out.set_now(self.clock.now());
        self.out.set_time_of_day(self.status.health().time_of_day(self.clock.time_of_day()));
    }

    /// Sleeps until input is available. Returns at once if the last iteration has left any.
    fn wait(&mut self, poll_events: &mut Events) -> Result<(), Error> {
        let now = Instant::now();
        let next_tick =
            self.environment.peers.tick(now).into_iter().chain(self.visits.tick(now)).min();
        let Environment { timers, notices, peers, .. } = &self.environment;
        let batch = self.batching.next_due();
        let stop = self.stage.next_due(now);
        let deadlines = [next_tick, timers.next_expiry(), notices.next_due(), batch, stop];
        let for_requests = match self.unprocessed.is_empty() && self.reported.is_current(peers) {
            true => self.queue.prepare_to_sleep(self.host.process().progress().calls_in_flight),
            false => Some(Duration::ZERO),
        };
        let timeouts = deadlines.into_iter().flatten().map(|at| at.saturating_duration_since(now));
        let timeout = timeouts.chain(for_requests).min();
        for event in self.environment.peers.take_events() {
            self.observer.report(Event::Peers(event));
        }
        match self.poll.poll(poll_events, timeout) {
            Err(error) if error.kind() != std::io::ErrorKind::Interrupted => {
                Err(Error::System(error))
            }
            _ => Ok(()),
        }
    }

    /// Processes one event and the messages that the process sends to itself as a result.
    fn step(&mut self, event: Step<P>) {
        let watch = self.visits.is_watching().then(|| self.begin_watch());
        self.host.step(event, &mut self.out, &mut self.environment);
        while self.host.step_loopback(&mut self.out, &mut self.environment) {}
        if let Some(watch) = watch {
            self.end_watch(watch, Cause::Input);
        }
    }

    /// Passes long commands and reads to the workers.
    fn begin_work(&mut self) {
        let EventLoop { host, out, environment, workers, .. } = self;
        while let Some(work) =
            host.run(|process, _| process.take_work(workers.can_read()), out, environment)
        {
            workers.begin(work);
        }
    }

    /// Passes the results of the workers to the process.
    fn finish_work(&mut self) {
        let EventLoop { host, out, environment, workers, .. } = self;
        while let Some(work) = workers.take_finished() {
            let finish = |process: &mut P, out: &mut Out<P>| process.finish_work(work, out);
            if let Some(rest) = host.run(finish, out, environment) {
                workers.begin(rest);
            }
        }
    }

    /// Passes calls to the process until the time slice of this iteration is over.
    fn process_requests(&mut self) {
        while let Some((id, call)) = self.unprocessed.pop_front() {
            let is_recorded = self.visits.has_call(id)
                && self.visits.begin_call(id, &call, self.observer.is_update(&call));
            self.inputs.note(is_recorded);
            self.step(Step::Request(Input::Call { id, call }));
            if self.environment.now.elapsed() > REQUEST_TIME_SLICE {
                return;
            }
        }
    }

    /// Passes the requests to hand the leadership over and to stop to the process. Returns whether
    /// there were any.
    fn obey_operator(&mut self) -> bool {
        let successor = self.status.take_transfer();
        if let Some(successor) = successor {
            self.step(Step::Request(Input::Transfer(successor)));
        }
        let (now, queue) = (self.environment.now, &self.queue);
        let must_stop = queue.is_stopping()
            && self.stage.advance(now, queue.has_waiting_client(), self.stop_timeout);
        if must_stop {
            self.step(Step::Request(Input::Stop));
        }
        successor.is_some() || must_stop
    }

    /// Flushes the process, sends its messages and responses, and syncs the log; then repeats this
    /// for the messages that waited for the sync. With `must_wait`, it returns only when all frames
    /// are durable.
    fn flush(&mut self, must_wait: bool) -> Result<(), Error> {
        loop {
            self.settle(must_wait);
            if let Some(error) = self.environment.log_error.take() {
                return Err(Error::Log(error));
            }
            self.environment.flush_peers();
            self.process_outputs();
            // A node that has forgotten its promises must not make further ones durable.
            if let Some(reason @ Exit::LostData { by }) = self.exit {
                StaleMark::write(&self.data, by).map_err(Error::Log)?;
                return Err(Error::Exit(reason));
            }
            let frames = match self.host.pending_frames() {
                0 => 0,
                pending => self.advance_disk(pending, must_wait).map_err(Error::Log)?,
            };
            if frames == 0 {
                return Ok(());
            }
            self.tracer.sync();
            self.release_frames(frames);
        }
    }

    /// Calls [`Host::settle`], unless this node gathers a batch and may go on with that.
    fn settle(&mut self, must_flush: bool) {
        let watch = self.visits.is_watching().then(|| self.begin_watch());
        let EventLoop { host, out, environment, batching, inputs, .. } = self;
        let mut cause = Cause::Input;
        environment.is_timed = inputs.is_timed();
        while host.step_loopback(out, environment) {}
        if must_flush || !batching.must_wait(host.process().progress().committed, environment.now) {
            host.settle(out, environment);
            let progress = host.process().progress();
            batching.note_flush(progress.committed, progress.proposed);
            self.status.set_progress(progress.committed, progress.size);
            cause = Cause::Flush { is_alone: !std::mem::take(inputs).has_unrecorded };
        }
        if let Some(watch) = watch {
            self.end_watch(watch, cause);
        }
        self.environment.is_timed = false;
    }

    /// Calls [`Disk::advance`]. If that begins a sync, the summary is its last frame.
    fn advance_disk(&mut self, pending: usize, must_wait: bool) -> Result<usize, LogError> {
        let disk = &mut self.environment.disk;
        let summary = disk.log().map(|_| self.host.process().summary()).unwrap_or_default();
        if !summary.is_empty() {
            disk.append(|buffer| encode_summary(&summary, buffer))?;
        }
        disk.advance(pending, must_wait)
    }

    /// Begins a checkpoint if one is due.
    fn advance_checkpoint(&mut self) -> Result<(), Error> {
        self.checkpoints.poll().map_err(Error::Log)?;
        let size = self.status.size();
        let (log_size, now) = (self.environment.disk.size(), self.environment.now);
        let health = self.status.health();
        let is_due = self.checkpoints.is_due(log_size, size, now)
            || (health.is_disk_full()
                && health.space().is_some_and(|space| space.free > size)
                && self.checkpoints.may_make_room(log_size, size, now));
        if !is_due || !self.host.process().can_checkpoint() {
            return Ok(());
        }
        self.flush(true)?;
        if let Some((log, records)) =
            self.environment.disk.log().zip(self.host.process().checkpoint())
        {
            let checkpoint = log.begin_checkpoint();
            let write = Box::new(move || checkpoint.write(one_per_frame(records)));
            self.checkpoints.begin(log.size(), size, write);
        }
        Ok(())
    }

    /// Carries out the outputs of the process. The observer sees the state before the clients that
    /// caused it get their responses.
    fn process_outputs(&mut self) {
        self.observer.observe(self.host.process());
        let mut outputs = std::mem::take(&mut self.environment.indications);
        for (index, output) in outputs.drain(..).enumerate() {
            match output {
                Output::Reply { id, reply } => {
                    self.tracer.finish(id).inspect(|trace| self.status.add_trace(*trace));
                    self.visits.note_reply(id);
                    self.responses.push((id, Ok(reply)));
                }
                Output::Unknown { id } => self.responses.push((id, Err(RequestError::Unknown))),
                Output::Notice(notice) => {
                    let number = self.number_notice(index, &notice);
                    self.responses.push((number, Ok(notice)));
                }
                Output::Peers(peers) => self.set_peers(peers),
                Output::Ready => {
                    self.status.set_ready();
                    self.observer.report(Event::Ready);
                }
                Output::Leader { term, leader } => {
                    self.status.set_leader(term, leader);
                    self.observer.report(Event::Leader { term, leader });
                }
                Output::Warning { event, text } => tracing::warn!(event, "{text}"),
                Output::Exit(reason) => _ = self.exit.get_or_insert(reason),
            }
        }
        self.environment.indications = outputs;
        self.queue.respond(&mut self.responses);
    }

    fn set_peers(&mut self, served::Peers { members, removed }: served::Peers) {
        let mut numbers: Vec<NodeId> = members.iter().map(|peer| peer.member).collect();
        numbers.retain(|number| !self.environment.peers.is_worker(*number));
        self.status.traffic.retain(&numbers);
        self.environment.version.core.set_members(&numbers);
        self.disk_guard.note_roles(&self.host.process().report(), self.status.health());
        self.status.health().set_peers(&numbers);
        self.status.contacts.retain(&numbers);
        self.environment.notices.retain(&numbers);
        // New routes end the attempts to connect back to members that the process does not know.
        if let Some(routes) = self.routes.replace(members, &self.environment.peers) {
            self.environment.peers.set_routes(routes);
        }
        self.status.set_departed(removed.clone());
        self.environment.peers.set_removed(removed);
    }

    /// Drops the requests that have timed out.
    fn forget_requests(&mut self) {
        let before = self.queue.first_pending();
        if before > self.first_pending {
            self.first_pending = before;
            self.unprocessed.retain(|(id, _)| *id >= before);
            self.step(Step::Request(Input::Forget { before }));
        }
    }

    /// Passes on the questions of other nodes, and provides the reports that somebody waits for.
    fn answer_questions(&mut self) {
        self.environment.peers.take_questions().for_each(|question| self.observer.ask(question));
        self.status.provide_report(|| self.host.process().report());
        if self.disk_guard.needs_roles(self.environment.now) {
            self.disk_guard.note_roles(&self.host.process().report(), self.status.health());
        }
    }
}

/// Returns a seed that differs between nodes and between starts, so that election timeouts do too.
fn seed() -> u64 {
    use std::hash::{BuildHasher, RandomState};
    RandomState::new().hash_one(std::process::id())
}

fn refuse_stale_log(data: &Path) -> Result<(), Error> {
    let Some(mark) = StaleMark::find(data).map_err(Error::Log)? else { return Ok(()) };
    tracing::warn!(
        event = "stale",
        "an earlier start has found this log to be stale. If you have put the latest log back \
         since, delete {}",
        mark.path.display()
    );
    Err(Error::Exit(Exit::LostData { by: mark.witness }))
}
