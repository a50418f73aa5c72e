//! The event loop: one thread that owns the process, its log and its connections to peers.
//!
//! One iteration processes the available input (messages of peers, expired timers, requests) and
//! flushes the process. It then sends messages and responses, writes and syncs the log, and sends
//! what had to wait for the sync. The next batch of input accumulates during the sync, so a busier
//! node covers more requests with each sync; see also `batching.rs`. With a slow disk, iterations
//! go on during the sync: see `disk.rs`.

mod address_book;
mod batching;
mod checkpoints;
mod clock;
mod commit_notices;
mod disk;
mod environment;
mod members;
mod timers;
mod trace;
mod workers;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::{Duration, Instant};

use mio::{Events, Poll};
use model::order::Order;
use model::{Choices, Event, Host, NodeId, Out, Process, Random};
use node::ELECTION_TIMEOUT;
use store::{Indication, Machine, Operation, Replica, Request};

use crate::error::Error;
use crate::event::NodeEvent;
use crate::log::{Log, LogError};
use crate::peers::Peers;
use crate::recovery::encode_summary;
use crate::request_queue::{RequestError, RequestQueue, Response};
use crate::status::Status;
pub use address_book::{knows_members, saved_peer_address, saved_urls};
use batching::Batching;
pub use checkpoints::{Checkpoints, one_per_frame, write_records};
use clock::Clock;
use commit_notices::CommitNotices;
use disk::Disk;
use environment::Environment;
pub use environment::encode;
pub use members::Members;
use timers::Timers;
pub use trace::Trace;
use trace::Tracer;
use workers::Workers;

/// The maximum number of poll events that one iteration processes. Others wait for the next one.
const MAX_POLL_EVENTS: usize = 256;

/// The time that one iteration spends on requests before it flushes, sends and responds: a tenth of
/// a heartbeat interval, so that expensive requests do not cause elections. The remaining requests
/// wait for the next iteration.
const REQUEST_TIME_SLICE: Duration = Duration::from_millis(5);

/// The longest time that a leader has to hand its role over before it stops: half of the 10 s after
/// which Docker kills a process.
const MAX_HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);

/// An operation that a client of the machine `M` requests.
pub type ClientOperation<M> = Operation<<M as Machine>::Command, <M as Machine>::Query>;

/// The queue through which the clients of the machine `M` reach the event loop.
pub type ClientQueue<M> = RequestQueue<ClientOperation<M>, <M as Machine>::Reply>;

/// A running node: a replica with its log, peers, timers and clients.
pub struct EventLoop<O: Order<Command = store::Command<M::Command>>, M: Machine> {
    me: NodeId,
    poll: Poll,
    host: Host<Replica<O, M>>,
    out: Out<Replica<O, M>>,
    environment: Environment<Replica<O, M>>,
    batching: Batching,
    checkpoints: Checkpoints,
    workers: Workers<M>,
    members: Members,
    queue: Arc<ClientQueue<M>>,
    status: Arc<Status>,
    events: Sender<NodeEvent>,
    /// Sees every new state before the clients that caused it get their responses.
    observe: Box<dyn Fn(&M) + Send>,
    clock: Clock,
    /// The requests that no iteration has processed yet.
    unprocessed: VecDeque<(u64, ClientOperation<M>)>,
    /// The replica has dropped all requests below this number.
    first_pending: u64,
    /// The node that has refused this one, because it knows it from before it lost its data.
    refused_by: Option<NodeId>,
    responses: Vec<Response<M::Reply>>,
    tracer: Tracer,
    /// The time that a leader has to hand its role over before it stops. A transfer takes two round
    /// trips and two syncs; without it, the others would notice only after an election timeout.
    handover_timeout: Duration,
}

impl<M, O> EventLoop<O, M>
where
    M: Machine<Command: Send, Query: Send, Reply: Send, Part: Send> + Send,
    O: Order<Command = store::Command<M::Command>, Record: Send, Base: Send>,
    Replica<O, M>: Process<
            Request = Request<M::Command, M::Query>,
            Indication = Indication<M::Reply>,
            Message = store::Message<O::Message, M::Command, O::Base, M::Part>,
            Timer = store::Timer<O::Timer>,
        >,
{
    /// Creates the event loop of a node whose replica has recovered from `log`. Its clock and its
    /// first timers count from `start`.
    ///
    /// # Errors
    /// Fails if the operating system cannot start a thread.
    #[expect(clippy::too_many_arguments, reason = "each argument is an independent part")]
    pub fn new(
        me: NodeId,
        members: Members,
        poll: Poll,
        host: Host<Replica<O, M>>,
        log: Log,
        checkpoints: Checkpoints,
        peers: Peers,
        queue: Arc<ClientQueue<M>>,
        status: Arc<Status>,
        events: Sender<NodeEvent>,
        observe: Box<dyn Fn(&M) + Send>,
        start: Instant,
    ) -> Result<Self, Error> {
        let (now, seed, peers) = (start, seed(), peers.0);
        let random = Random::child(seed, "timers");
        let choices = Choices::Seeded(Random::child(seed, "choices"));
        let (timers, indications) = (Timers::new(), Vec::new());
        let (waker, clock) = (queue.clone(), Clock::new(start, log.gate()));
        let wake = move || waker.wake();
        let disk = Disk::start(log, status.clone(), wake.clone()).map_err(Error::System)?;
        let notices = CommitNotices::new(
            |message| matches!(message, store::Message::Order(own) if O::is_commit_notice(own)),
        );
        let (sent, log_error) = (status.traffic.sent.clone(), None);
        let environment =
            Environment { disk, peers, sent, notices, timers, random, indications, now, log_error };
        let workers = Workers::start(queue.long_commands.clone(), wake).map_err(Error::System)?;
        Ok(EventLoop {
            me,
            members,
            workers,
            poll,
            host,
            out: Out::new(choices),
            environment,
            batching: Batching::default(),
            checkpoints,
            queue,
            status,
            events,
            observe,
            clock,
            unprocessed: VecDeque::new(),
            first_pending: 1,
            refused_by: None,
            responses: Vec::new(),
            tracer: Tracer::new(now),
            handover_timeout: ELECTION_TIMEOUT.end,
        })
    }

    /// Returns this event loop for a cluster whose longest election timeout is not the usual one.
    pub(crate) fn with_election_timeout(self, longest: Duration) -> Self {
        EventLoop { handover_timeout: longest.min(MAX_HANDOVER_TIMEOUT), ..self }
    }

    /// Runs until [`RequestQueue::stop`] is called.
    ///
    /// # Errors
    /// Fails if the disk fails. The node must stop then, because it no longer knows what is
    /// durable.
    pub fn run(mut self) -> Result<(), Error> {
        let mut poll_events = Events::with_capacity(MAX_POLL_EVENTS);
        let mut messages = Vec::new();
        let mut requests = Vec::new();
        self.host.step(Event::Start, &mut self.out, &mut self.environment);
        self.flush()?;
        self.follow_members();
        self.notice_readiness();
        let mut stop_at = None;
        while self.must_go_on(&mut stop_at) {
            self.wait(&mut poll_events)?;
            for event in &poll_events {
                self.environment.peers.process_event(event, &mut |from, bytes| {
                    self.status.traffic.received.add(from, bytes.len());
                    messages.push((from, postcard::from_bytes(bytes)));
                });
            }
            self.read_clock();
            // Messages come before timers. A heartbeat that arrived during a long sync must reach
            // the process before the election timeout that it should have reset.
            for (from, message) in messages.drain(..) {
                self.status.contacts.note(from, self.environment.now);
                if let Ok(store::Message::Forward(_)) = message {
                    self.environment.notices.note_forward(from, self.environment.now);
                }
                match message {
                    // The founders that would refuse this node may all have been replaced.
                    Ok(store::Message::Order(_)) if self.host.process().has_forgotten(from) => {
                        self.refused_by = Some(from);
                    }
                    Ok(message) => self.step(Event::Message(from, message)),
                    Err(_) => self.report(NodeEvent::UnreadableMessage(from)),
                }
            }
            while let Some(timer) = self.environment.timers.take_expired(self.environment.now) {
                if timer != store::Timer::Execute {
                    self.step(Event::Timer(timer));
                }
            }
            self.finish_work();
            let submitted = self.queue.take_requests(&mut requests);
            if let Some((id, operation)) = requests.first() {
                let is_update = matches!(operation, Operation::Update(_));
                self.tracer.begin(*id, is_update, submitted, self.environment.now);
            }
            self.unprocessed.extend(requests.drain(..));
            // A leader with a lease must not serve a read that arrived after it. So the clock is
            // read after the requests were taken.
            self.read_clock();
            self.process_requests();
            self.flush()?;
            self.begin_work();
            // The workers do what this timer is for, and wake this thread when they are done.
            self.environment.timers.cancel(&store::Timer::Execute);
            self.advance_members()?;
            self.advance_checkpoint()?;
            self.forget_requests();
        }
        Ok(())
    }

    fn read_clock(&mut self) {
        self.environment.now = Instant::now();
        self.out.set_now(self.clock.now());
    }

    /// Returns whether the node must go on: nobody has asked it to stop, or it still leads and has
    /// asked another node to take over.
    fn must_go_on(&mut self, stop_at: &mut Option<Instant>) -> bool {
        if !self.queue.is_stopping() {
            return true;
        }
        let now = Instant::now();
        match *stop_at {
            None => {
                *stop_at = Some(now + self.handover_timeout);
                self.hand_over()
            }
            Some(limit) => self.host.process().leader().1 == Some(self.me) && now < limit,
        }
    }

    /// Sleeps until input is available. Returns at once if the last iteration left requests
    /// unprocessed.
    fn wait(&mut self, poll_events: &mut Events) -> Result<(), Error> {
        let now = Instant::now();
        let next_tick = self.environment.peers.tick(now);
        let Environment { timers, notices, .. } = &self.environment;
        let deadlines =
            [next_tick, timers.next_expiry(), notices.next_due(), self.batching.next_due()];
        let for_requests = match self.unprocessed.is_empty() {
            true => self.queue.prepare_to_sleep(self.host.process().requests_in_flight()),
            false => Some(Duration::ZERO),
        };
        let timeouts = deadlines.into_iter().flatten().map(|at| at.saturating_duration_since(now));
        let timeout = timeouts.chain(for_requests).min();
        self.status.set_connected(self.environment.peers.connected().chain([self.me]).collect());
        for event in self.environment.peers.take_events() {
            // The receiver may be gone; ignore the error.
            let _ = self.events.send(NodeEvent::Peers(event));
        }
        match self.poll.poll(poll_events, timeout) {
            Err(error) if error.kind() != std::io::ErrorKind::Interrupted => {
                Err(Error::System(error))
            }
            _ => Ok(()),
        }
    }

    /// Processes one event and the messages that the process sends to itself as a result.
    fn step(&mut self, event: Event<Replica<O, M>>) {
        self.host.step(event, &mut self.out, &mut self.environment);
        while self.host.step_loopback(&mut self.out, &mut self.environment) {}
    }

    /// Passes long commands and reads to the workers.
    fn begin_work(&mut self) {
        let EventLoop { host, out, environment, workers, .. } = self;
        while let Some(work) =
            host.run(|replica, _| replica.take_work(workers.can_read()), out, environment)
        {
            workers.begin(work);
        }
    }

    /// Passes the results of the workers to the replica.
    fn finish_work(&mut self) {
        let EventLoop { host, out, environment, workers, .. } = self;
        while let Some(work) = workers.take_finished() {
            let finish =
                |replica: &mut Replica<O, M>, out: &mut Out<_>| replica.finish_work(work, out);
            if let Some(rest) = host.run(finish, out, environment) {
                workers.begin(rest);
            }
        }
    }

    /// Passes requests to the replica until the time slice of this iteration is over.
    fn process_requests(&mut self) {
        while let Some((id, operation)) = self.unprocessed.pop_front() {
            self.step(Event::Request(Request::Execute { id, operation }));
            if self.environment.now.elapsed() > REQUEST_TIME_SLICE {
                return;
            }
        }
    }

    /// Flushes the process, sends its messages and responses, and syncs the log; then repeats this
    /// for the messages that waited for the sync.
    fn flush(&mut self) -> Result<(), Error> {
        self.flush_and_sync(false)
    }

    /// Does the same. With `must_wait`, it returns only when all frames are durable.
    fn flush_and_sync(&mut self, must_wait: bool) -> Result<(), Error> {
        loop {
            self.settle(must_wait);
            if let Some(error) = self.environment.log_error.take() {
                return Err(Error::Log(error));
            }
            self.environment.flush_peers();
            self.process_indications();
            if let Some(by) = self.refused_by {
                return Err(Error::LostData { by });
            }
            let frames = match self.host.pending_frames() {
                0 => 0,
                pending => self.advance_disk(pending, must_wait).map_err(Error::Log)?,
            };
            if frames == 0 {
                return Ok(());
            }
            self.tracer.sync();
            self.host.synced(frames, &mut self.environment);
        }
    }

    /// Calls [`Host::settle`], unless this node gathers a batch and may go on with that.
    fn settle(&mut self, must_flush: bool) {
        let EventLoop { host, out, environment, batching, .. } = self;
        while host.step_loopback(out, environment) {}
        if must_flush || !batching.must_wait(host.process().delivered(), environment.now) {
            host.settle(out, environment);
            let replica = host.process();
            let open = replica.order().last_slot().saturating_sub(replica.delivered());
            let is_leader = replica.leader().1 == Some(self.me);
            batching.note_flush(replica.delivered(), if is_leader { open } else { 0 });
        }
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
        let is_due =
            self.checkpoints.is_due(self.environment.disk.size(), size, self.environment.now);
        if !is_due || !self.host.process().is_ready_for_checkpoint() {
            return Ok(());
        }
        self.flush_and_sync(true)?;
        let replica = self.host.process();
        if let Some(log) = self.environment.disk.log() {
            let (checkpoint, records) = (log.begin_checkpoint(), replica.checkpoint().records());
            let write = Box::new(move || write_records(checkpoint, records));
            self.checkpoints.begin(log.size(), size, write);
        }
        Ok(())
    }

    /// Responds to clients, and reports changes of the leader.
    fn process_indications(&mut self) {
        (self.observe)(self.host.process().machine());
        let replica = self.host.process();
        let (applied, last) = (replica.applied(), replica.order().last_slot());
        self.status.set_log(applied, last, replica.machine().size());
        if let Some(voters) = replica.order().settled_voters() {
            self.status.set_voters(voters);
        }
        if self.environment.indications.is_empty() {
            return;
        }
        for indication in self.environment.indications.drain(..) {
            match indication {
                Indication::Reply { id, reply } => {
                    self.tracer.finish(id).inspect(|trace| self.status.add_trace(*trace));
                    self.responses.push((id, Ok(reply)));
                }
                Indication::Unknown { id } => {
                    self.responses.push((id, Err(RequestError::Unknown)));
                }
                Indication::Refused { by } => self.refused_by = Some(by),
                Indication::Leader { term, leader } => {
                    self.status.set_leader(term, leader);
                    let _ = self.events.send(NodeEvent::Leader { term, leader });
                }
            }
        }
        self.follow_members();
        self.queue.respond(&mut self.responses);
    }

    /// Drops the requests that have timed out.
    fn forget_requests(&mut self) {
        let before = self.queue.first_pending();
        if before > self.first_pending {
            self.first_pending = before;
            self.unprocessed.retain(|(id, _)| *id >= before);
            self.step(Event::Request(Request::Forget { before }));
        }
    }

    fn report(&self, event: NodeEvent) {
        // The receiver may be gone; ignore the error.
        let _ = self.events.send(event);
    }
}

/// Returns a seed that differs between nodes and between starts, so that election timeouts do too.
fn seed() -> u64 {
    use std::hash::{BuildHasher, RandomState};
    RandomState::new().hash_one(std::process::id())
}
