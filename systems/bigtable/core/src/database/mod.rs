//! Connects a node to its database in GFS and the lock service.
//!
//! A [`Database`] finds, creates or recovers the database, guards its root, and turns each
//! [`Job`] into [`Request`]s. The program carries those out on sockets, and the lab on simulated
//! services.

mod files;
mod identity;
mod keys;
mod recovery;
mod refusal;
mod request;
mod roots;
mod script;
mod search;
mod setup;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use model::{Moment, Random};

use crate::job::{Done, Fault, Job, JobId, LeaseId};
pub use identity::Identity;
pub use refusal::{Refusal, Remedy};
pub use request::{
    Comparison, Error, ErrorKind, FileKind, FileRequest, LockRequest, Operation, Request, Response,
    StoredKey, Transacted, Transaction,
};
use roots::Attachment;
use script::{Halt, Script, Transcript};
use search::{Found, Search};
pub use setup::{JOINERS, Setup, Standing};

/// The time for which the locks of other servers may remain: two leases of the usual length.
const OCCUPIED_TIMEOUT: Duration = Duration::from_secs(4);

/// The time for which a job waits for the database.
const JOB_WAIT: Duration = Duration::from_secs(1);

const NOT_FOUND_YET: &str = "this node has not found its database yet";

/// The number of a request.
pub type Ticket = u64;

/// A node's access to its database. It needs [`Database::tick`] until the database is open, and
/// after that only if responses can be lost.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Database {
    setup: Setup,
    stage: Stage,
    /// The procedures that wait for a response, by the ticket of their request.
    running: BTreeMap<Ticket, Procedure>,
    /// The tasks that wait until the database is open, each with its deadline.
    waiting: Vec<(Moment, Task)>,
    occupied_since: Option<Moment>,
    /// The time of the last tick.
    now: Moment,
    last_ticket: Ticket,
    random: Random,
    effects: Vec<Effect>,
}

/// What the driver of a [`Database`] must do.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Effect {
    /// Carry out a request, and pass its result to [`Database::answer`].
    Ask {
        /// The number of the request.
        ticket: Ticket,
        /// The request.
        request: Request,
        /// Whether a lock depends on it, so that it must not wait behind other work on GFS.
        is_urgent: bool,
    },
    /// Pass the result of a job to the node.
    Finished(JobId, Result<Done, Fault>),
    /// The call of [`Database::count_join`] with this number has its result.
    Counted(u64, Result<u64, String>),
    /// This node has rebuilt the keys, and the database has this identity now.
    Recovered(Identity),
    /// The database takes jobs from now on.
    Opened(Identity),
    /// Tell the operator why the database is not open yet.
    Warn(String),
    /// Stop the node. No effect follows.
    Stop(Refusal),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Stage {
    Searching,
    /// The node compares the root with its copies.
    Checking(Attachment),
    Open(Attachment),
    /// The node must stop. It has last used this lease.
    Stopped(Option<LeaseId>),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Procedure {
    task: Task,
    transcript: Transcript,
    /// The time of the last tick before its request.
    asked_at: Moment,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Task {
    /// Takes the database to its next stage.
    Open,
    Job(JobId, Job),
    CountJoin(u64),
    /// Deletes the copies of the root before this revision.
    Sweep(u64),
}

impl Database {
    /// Returns the access of a node that starts. The seed must differ from start to start.
    pub fn new(setup: Setup, seed: u64) -> Database {
        let mut random = Random::new(seed);
        Database {
            setup,
            stage: Stage::Searching,
            running: BTreeMap::new(),
            waiting: Vec::new(),
            occupied_since: None,
            now: Moment::ZERO,
            // A response to the node's last life must not match a request of this one.
            last_ticket: random.bits() >> 1,
            random,
            effects: Vec::new(),
        }
    }

    /// Returns the identity of the database, once that is open.
    pub fn identity(&self) -> Option<Identity> {
        if let Stage::Open(it) = &self.stage { Some(it.keys.identity) } else { None }
    }

    /// Returns the lease that the node has last used. A node that has stopped should revoke it, so
    /// that nobody waits for it to expire.
    pub fn lease(&self) -> Option<LeaseId> {
        match &self.stage {
            Stage::Open(attachment) => attachment.keys.lease,
            Stage::Stopped(lease) => *lease,
            Stage::Searching | Stage::Checking(_) => None,
        }
    }

    /// Returns whether a job is changing a key. A node that has stopped keeps its lease until then,
    /// because its last watermarks need its locks.
    pub fn is_changing_keys(&self) -> bool {
        self.running.values().any(|it| matches!(it.task, Task::Job(_, Job::Swap { .. })))
    }

    /// Removes and returns the effects so far.
    pub fn take_effects(&mut self) -> Vec<Effect> {
        mem::take(&mut self.effects)
    }

    /// Gives up what is overdue, and makes the next attempt to open the database.
    pub fn tick(&mut self, now: Moment) {
        self.now = now;
        for (_, task) in Vec::from_iter(self.waiting.extract_if(.., |it| it.0 <= now)) {
            // The node has no lease yet, so it need not warn. The search knows which service fails.
            self.fail(&task, Fault::NotFound);
        }
        if let Some(timeout) = self.setup.request_timeout {
            let late = self.running.iter().filter(|(_, it)| it.asked_at + timeout <= now);
            for ticket in Vec::from_iter(late.map(|(ticket, _)| *ticket)) {
                self.answer(ticket, Err(Error::new(ErrorKind::Unavailable, "it does not respond")));
            }
        }
        if matches!(self.stage, Stage::Searching | Stage::Checking(_)) && self.running.is_empty() {
            self.advance(Task::Open, Transcript::default());
        }
    }

    /// Begins a job of the node. Its result may be lost, as [`Job`] allows.
    pub fn run(&mut self, id: JobId, job: Job) {
        self.begin(Task::Job(id, job));
    }

    /// Counts a node that joins. The result is the number of nodes that have joined with it.
    pub fn count_join(&mut self, number: u64) {
        self.begin(Task::CountJoin(number));
    }

    /// Takes the result of a request. It ignores one that is late or duplicated.
    pub fn answer(&mut self, ticket: Ticket, result: Result<Response, Error>) {
        if let Some(Procedure { task, mut transcript, .. }) = self.running.remove(&ticket) {
            transcript.add(result);
            self.advance(task, transcript);
        }
    }

    fn begin(&mut self, task: Task) {
        match self.stage {
            Stage::Searching | Stage::Checking(_) => self.waiting.push((self.now + JOB_WAIT, task)),
            Stage::Open(_) => self.advance(task, Transcript::default()),
            Stage::Stopped(_) => {}
        }
    }

    fn advance(&mut self, task: Task, mut transcript: Transcript) {
        match self.replay(&task, transcript.replay()) {
            Ok(()) | Err(Halt::Superseded) => {}
            Err(Halt::Ask(request)) => {
                let is_urgent = !matches!(&task, Task::Job(_, job) if !job.is_for_locks());
                self.last_ticket += 1;
                let ticket = self.last_ticket;
                self.running.insert(ticket, Procedure { task, transcript, asked_at: self.now });
                self.effects.push(Effect::Ask { ticket, request, is_urgent });
            }
            Err(Halt::Fault(fault)) => self.fail(&task, fault),
            Err(Halt::Occupied) => {
                if self.now - *self.occupied_since.get_or_insert(self.now) > OCCUPIED_TIMEOUT {
                    self.stop(Refusal::occupied(self.setup.lost.is_some()));
                }
            }
            Err(Halt::Refusal(refusal)) => self.stop(refusal),
        }
    }

    /// Runs a task as far as its transcript reaches, and to its end if that is enough.
    fn replay(&mut self, task: &Task, mut script: Script<'_>) -> Result<(), Halt> {
        match (task, &mut self.stage) {
            (Task::Open, Stage::Searching) => {
                let mut search = Search { setup: &self.setup, script };
                let Found { identity, is_recovered } = search.run(&mut self.random)?;
                if is_recovered {
                    self.effects.push(Effect::Recovered(identity));
                }
                let random = Random::new(self.random.bits());
                self.stage = Stage::Checking(Attachment::new(&self.setup, identity, random));
                self.advance(Task::Open, Transcript::default());
            }
            (Task::Open, Stage::Checking(attachment)) => {
                attachment.read_root(&mut script)?;
                self.effects.push(Effect::Opened(attachment.keys.identity));
                self.stage = Stage::Open(attachment.clone());
                mem::take(&mut self.waiting).into_iter().for_each(|(_, task)| self.begin(task));
            }
            (Task::Job(id, job), Stage::Open(attachment)) => {
                let done = attachment.run(job, &mut script)?;
                self.effects.push(Effect::Finished(*id, Ok(done)));
                if let Some(revision) = attachment.obsolete_before.take() {
                    self.begin(Task::Sweep(revision));
                }
            }
            (Task::CountJoin(number), Stage::Open(attachment)) => {
                let count = attachment.keys.count_join(&mut script)?;
                self.effects.push(Effect::Counted(*number, Ok(count)));
            }
            (Task::Sweep(before), Stage::Open(attachment)) => {
                attachment.sweep(*before, &mut script)?;
            }
            _ => unreachable!("Jobs run only on an open database, and nothing runs after a stop."),
        }
        Ok(())
    }

    fn fail(&mut self, task: &Task, fault: Fault) {
        self.effects.push(match (task, fault) {
            (Task::Open, fault) => Effect::Warn(format!("{NOT_FOUND_YET}: {fault}")),
            (Task::Job(id, _), fault) => Effect::Finished(*id, Err(fault)),
            (Task::CountJoin(number), Fault::Failed(why)) => Effect::Counted(*number, Err(why)),
            (Task::CountJoin(number), _) => {
                Effect::Counted(*number, Err(NOT_FOUND_YET.to_string()))
            }
            (Task::Sweep(_), _) => return,
        });
    }

    fn stop(&mut self, refusal: Refusal) {
        self.stage = Stage::Stopped(self.lease());
        self.running.clear();
        self.waiting.clear();
        self.effects.push(Effect::Stop(refusal));
    }
}
