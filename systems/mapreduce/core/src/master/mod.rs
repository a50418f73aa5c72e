//! The master: it keeps the jobs, gives their tasks to workers, and notices lost workers.
//!
//! It is a replicated state machine, so a job survives any one master. All its decisions are made
//! while it applies a command, at the time of the log. That time stands still without a leader, so
//! an election loses no worker.

mod checkpoint;
mod job;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use alloc::{format, vec};

use bytes::Bytes;
use model::NodeId;
use replica::Machine;
use replica::workers::{HasWorkers, Registry, WorkerChange, WorkerReply};

pub use checkpoint::Part;
use checkpoint::{Clock, Registration};
pub use job::SCHEDULING;
use job::{Context, Job};

use crate::Mutant;
use crate::interface::{
    Command, Heartbeat, Orders, Profile, Query, Reply, Report, Split, Submission,
};
use crate::names::{AttemptId, JobId, Stage, TaskId, WorkerId};
use crate::status::{Fate, JobState, Verdict};

/// The version of the encoding of commands and checkpoints. A cluster has format 1 until its first
/// node without a seat.
pub const FORMAT: u64 = 2;

/// The place of the part with the registry. No other place is that short.
const REGISTRY: Bytes = Bytes::from_static(b"r");

/// The maximum number of maps of a job: 3 TiB in splits of 64 MiB.
pub const MAX_MAPS: usize = 50_000;

/// The maximum number of reduces of a job. Each one fetches from every map.
pub const MAX_REDUCES: u32 = 2_000;

/// The maximum size of a submission: half of what a connection between peers queues.
pub const MAX_SUBMISSION_BYTES: usize = 4 << 20;

/// The maximum number of jobs that have not ended. Each new attempt looks at all of them.
pub const MAX_ACTIVE_JOBS: usize = 256;

/// The number of ended jobs that are remembered.
pub const KEPT_JOBS: usize = 500;

/// The number of tasks that those may have together: about 100 MB.
const KEPT_TASKS: usize = 200_000;

/// The maximum number of attempts in a timeline.
pub const TIMELINE_ATTEMPTS: usize = 5_000;

/// The state of the master.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Master {
    clock: Clock,
    workers: BTreeMap<WorkerId, Registration>,
    /// A clone for a checkpoint shares the jobs until they change.
    jobs: BTreeMap<JobId, Arc<Job>>,
    /// The nodes without a seat. Each start of one is a new entry of `workers`.
    registry: Registry,
    /// A further cap on the tasks of a part and on the ended jobs. Only simulations set one.
    pub(crate) max_batch: Option<usize>,
    mutant: Option<Mutant>,
}

impl Master {
    /// Returns a master without jobs that has this bug, if any.
    pub fn with_mutant(mutant: Option<Mutant>) -> Master {
        Master { mutant, ..Master::default() }
    }

    /// Returns the time of the last command.
    pub fn time(&self) -> u64 {
        self.clock.now
    }

    fn submit(&mut self, submission: Submission) -> Reply {
        if let Some(known) = self.jobs.values().find(|job| job.nonce == submission.nonce) {
            return Reply::Submitted(known.id);
        }
        if let Err(why) = check_size(&submission) {
            return Reply::Refused(why);
        }
        if self.active().count() >= MAX_ACTIVE_JOBS {
            return Reply::Refused(format!("{MAX_ACTIVE_JOBS} jobs are running: try again later"));
        }
        self.clock.last_job += 1;
        let id = JobId(self.clock.last_job);
        self.jobs.insert(id, Arc::new(Job::new(id, submission, self.clock.now)));
        self.clock.version += 1;
        Reply::Submitted(id)
    }

    fn kill(&mut self, id: JobId) -> Reply {
        let Some(job) = self.jobs.get(&id) else { return unknown(id) };
        match job.summary().state {
            JobState::Ended(Verdict::Killed) => return Reply::Done,
            JobState::Running(Stage::Map | Stage::Reduce) => {}
            JobState::Running(Stage::Publish) if self.mutant == Some(Mutant::KillsPublisher) => {}
            // A publisher may have renamed the output already, and nothing can take that back.
            JobState::Running(_) => return Reply::Refused(format!("{id} is already ending")),
            JobState::Ended(Verdict::Unknown(_)) => {
                return Reply::Refused(format!("{id} has already ended"));
            }
            JobState::Ended(verdict) => {
                return Reply::Refused(format!("{id} has already {verdict}"));
            }
        }
        self.change(id, |job, context| job.decide(Verdict::Killed, context.now));
        Reply::Done
    }

    fn heartbeat(&mut self, Heartbeat { worker, attempts }: Heartbeat) -> Orders {
        // A new worker at a known address shows that the old one is gone.
        let is_replaced =
            |it: &&Registration| it.profile.address == worker.address && it.profile.id != worker.id;
        if let Some(old) = self.workers.values().find(is_replaced) {
            self.lose(old.profile.id);
        }
        let deadline = self.clock.now.saturating_add(worker.timeout);
        let changed = self.workers.get(&worker.id).map_or(0, |it| it.changed);
        self.workers.insert(worker.id, Registration { profile: worker.clone(), deadline, changed });
        let named = Vec::from_iter(attempts.iter().map(|(id, _)| *id));
        for (id, report) in attempts {
            if self.jobs.get(&id.job).is_some_and(|job| job.is_owner(worker.id, id)) {
                self.change(id.job, |job, context| job.report(id, report, context));
            }
        }
        while let Some((job, task)) = self.choose(&worker) {
            self.change(job, |job, context| job.start(task, &worker, context.now));
        }
        let (keep, new): (Vec<_>, Vec<_>) =
            self.attempts_of(worker.id).partition(|id| named.contains(id));
        let mut start = Vec::new();
        for id in new {
            match self.jobs[&id.job].assignment(id) {
                Some(assignment) => start.push(assignment),
                None => self.change(id.job, |job, it| job.end(id, Fate::Stopped, it.now)),
            }
        }
        let jobs = self.active().map(|job| job.id).collect();
        Orders { worker: worker.id, version: self.clock.version, keep, start, jobs }
    }

    /// Returns the next task of a worker. The job with the fewest running attempts comes first, so
    /// that a small job does not wait for a large one. Publishing and cleaning need no slot.
    fn choose(&self, worker: &Profile) -> Option<(JobId, TaskId)> {
        let busy = self.attempts_of(worker.id).filter(|id| id.task.stage <= Stage::Reduce).count();
        let has_slot = busy < worker.slots as usize;
        let addresses = Vec::from_iter(self.workers.values().map(|it| &*it.profile.address));
        let fitting = self.active().filter(|job| has_slot || job.stage() > Some(Stage::Reduce));
        let offers = fitting.filter_map(|job| {
            Some((job.running.len(), job.id, job.choose(worker, &addresses, self.clock.now)?))
        });
        offers.min().map(|(_, job, task)| (job, task))
    }

    fn lose(&mut self, worker: WorkerId) {
        self.workers.remove(&worker);
        for id in Vec::from_iter(self.active().map(|job| job.id)) {
            self.change(id, |job, context| job.lose_worker(worker, context));
        }
    }

    /// Changes a job, and notes for which workers that is news.
    fn change(&mut self, id: JobId, edit: impl FnOnce(&mut Job, Context)) {
        let Some(job) = self.jobs.get_mut(&id).map(Arc::make_mut) else { return };
        let (before, was_active) = (job.running.clone(), job.ended.is_none());
        edit(job, Context { now: self.clock.now, mutant: self.mutant });
        let has_ended = was_active && job.ended.is_some();
        self.clock.version += u64::from(has_ended || job.running != before);
        for (worker, registration) in &mut self.workers {
            let is_own = |(_, owner): &(&AttemptId, &WorkerId)| *owner == worker;
            if has_ended || before.iter().filter(is_own).ne(job.running.iter().filter(is_own)) {
                registration.changed = self.clock.version;
            }
        }
        if has_ended {
            self.forget_old_jobs(id);
        }
    }

    /// Forgets the jobs that have ended first. The clients of the others, also of one that has
    /// begun long ago, may be about to ask for their results.
    fn forget_old_jobs(&mut self, latest: JobId) {
        let others = self.jobs.values().filter(|it| it.ended.is_some() && it.id != latest);
        let mut others = Vec::from_iter(others);
        others.sort_by_key(|job| job.end_time());
        let (mut tasks, mut old) = (0, Vec::new());
        for (count, job) in (2..).zip(others.into_iter().rev()) {
            tasks += job.tasks.len();
            old.extend((count > self.batch(KEPT_JOBS) || tasks > KEPT_TASKS).then_some(job.id));
        }
        old.iter().for_each(|id| _ = self.jobs.remove(id));
    }

    fn batch(&self, usual: usize) -> usize {
        usual.min(self.max_batch.unwrap_or(usual))
    }

    fn active(&self) -> impl Iterator<Item = &Job> {
        self.jobs.values().map(|job| &**job).filter(|job| job.ended.is_none())
    }

    fn attempts_of(&self, worker: WorkerId) -> impl Iterator<Item = AttemptId> {
        let all = self.active().flat_map(|job| &job.running);
        all.filter(move |(_, owner)| **owner == worker).map(|(id, _)| *id)
    }
}

impl Machine for Master {
    type Command = Command;
    type Query = Query;
    type Reply = Reply;
    type Part = Part;

    fn apply(&mut self, command: Command, time: u64) -> Reply {
        self.clock.now = self.clock.now.max(time);
        match command {
            Command::Submit(submission) => self.submit(submission),
            Command::Kill(job) => self.kill(job),
            Command::Registry(change) => Reply::Registry(self.registry.apply(change)),
            Command::Heartbeat(heartbeat) => Reply::Orders(self.heartbeat(heartbeat)),
            Command::Expire(worker) => {
                if self.workers.get(&worker).is_some_and(|it| it.deadline <= time) {
                    self.lose(worker);
                }
                Reply::Done
            }
        }
    }

    fn skip_lost_history(&mut self, _: u64) -> Option<&'static str> {
        /// A day of one job a second, as a round number: people type the numbers of jobs.
        const SKIPPED_JOBS: u64 = 100_000;
        const SKIPPED_VERSIONS: u64 = 1 << 32;
        self.registry.skip_lost_history();
        self.clock.last_job += SKIPPED_JOBS;
        self.clock.version += SKIPPED_VERSIONS;
        // New attempts would get the numbers, and so the files, of lost ones.
        for job in Vec::from_iter(self.jobs.keys().copied()) {
            self.kill(job);
        }
        Some("running jobs are killed. Submit them again, unless their output exists")
    }

    fn query(&self, query: &Query) -> Reply {
        let now = self.clock.now;
        match *query {
            Query::Jobs => Reply::Jobs(self.jobs.values().map(|job| job.summary()).collect()),
            Query::Status(id) => self.jobs.get(&id).map_or_else(
                || unknown(id),
                |job| Reply::Status(job.status(job.running.keys().copied(), now)),
            ),
            Query::Timeline(id) => self.jobs.get(&id).map_or_else(
                || unknown(id),
                |job| Reply::Status(job.status(job.attempts().take(TIMELINE_ATTEMPTS), now)),
            ),
            Query::Registry(first) => Reply::Registry(self.registry.page(first)),
            Query::HasNews(worker, version) => {
                let has_news =
                    |it: &Registration| it.changed > version || self.choose(&it.profile).is_some();
                let is_wanted = self.active().next().is_some();
                Reply::HasNews(self.workers.get(&worker).map_or(is_wanted, has_news))
            }
        }
    }

    fn due(&self) -> Option<(u64, Command)> {
        let first = self.workers.iter().min_by_key(|(_, it)| it.deadline);
        first.map(|(worker, it)| (it.deadline, Command::Expire(*worker)))
    }

    fn part(&self, from: &Bytes) -> (Part, Option<Bytes>) {
        if *from == REGISTRY {
            return (Part::Registry(self.registry.clone()), None);
        }
        let tasks = self.batch(checkpoint::TASKS_PER_PART);
        let (part, next) = checkpoint::part(self.clock, &self.workers, &self.jobs, tasks, from);
        (part, next.or((!self.registry.is_unused()).then_some(REGISTRY)))
    }

    fn add_part(&mut self, part: Part) {
        match part {
            Part::Workers(clock, workers) => (self.clock, self.workers) = (clock, workers),
            Part::Registry(registry) => self.registry = registry,
            Part::Job(job) => _ = self.jobs.insert(job.id, Arc::from(job)),
            Part::Tasks(id, tasks) => {
                let Some(job) = self.jobs.get_mut(&id).map(Arc::make_mut) else { return };
                tasks.into_iter().for_each(|task| job.push(task));
            }
        }
    }

    fn weight(command: &Command) -> usize {
        let of_report = |(_, report): &(AttemptId, Report)| match report {
            Report::Running(progress) => 16 + progress.status.len(),
            Report::Done(counters) => 16 + 48 * counters.0.len(),
            Report::Failed(why) | Report::Interrupted(why) | Report::Obstructed(why) => {
                16 + why.len()
            }
            Report::LacksMaps(maps) => 16 + 8 * maps.len(),
        };
        match command {
            Command::Submit(submission) => submission_bytes(submission),
            Command::Heartbeat(it) => 64 + it.attempts.iter().map(of_report).sum::<usize>(),
            Command::Kill(_) | Command::Expire(_) => 16,
            Command::Registry(_) => 128,
        }
    }

    fn size(&self) -> u64 {
        self.jobs.values().map(|job| (job.plan.len() + 500 * job.tasks.len()) as u64).sum()
    }

    fn gauges(&self) -> Vec<(&'static str, &'static str, i64)> {
        let slots = self.workers.values().map(|it| i64::from(it.profile.slots)).sum();
        let running = self.active().map(|job| job.running.len() as i64).sum();
        vec![
            ("mapreduce_workers", "The workers that take part in jobs.", self.workers.len() as i64),
            ("mapreduce_slots", "The tasks that those workers can run at once.", slots),
            ("mapreduce_running_attempts", "The attempts that are running.", running),
            (
                "mapreduce_active_jobs",
                "The jobs that have not ended.",
                self.active().count() as i64,
            ),
            ("mapreduce_submitted_jobs", "All jobs so far.", self.clock.last_job as i64),
        ]
    }
}

impl HasWorkers for Master {
    /// A worker holds only the output of maps, which can run again.
    const KEEPS_EXPIRED: bool = false;

    fn workers(&self) -> &Registry {
        &self.registry
    }

    fn worker_command(change: WorkerChange) -> Command {
        Command::Registry(change)
    }

    fn is_worker_command(command: &Command) -> bool {
        matches!(command, Command::Registry(_))
    }

    fn worker_query(first: NodeId) -> Query {
        Query::Registry(first)
    }

    fn worker_reply(reply: Reply) -> Option<WorkerReply> {
        if let Reply::Registry(reply) = reply { Some(reply) } else { None }
    }
}

/// Checks that a job is within the limits.
///
/// # Errors
/// Returns the limit that it exceeds, and what to do.
pub fn check_size(job: &Submission) -> Result<(), String> {
    let (maps, bytes) = (job.splits.len(), submission_bytes(job));
    if job.reduces > MAX_REDUCES {
        Err(format!("a job has at most {MAX_REDUCES} reduces, not {}", job.reduces))
    } else if maps > MAX_MAPS || bytes > MAX_SUBMISSION_BYTES {
        Err(format!(
            "the job has {maps} splits and is described in {bytes} bytes, but the limits are \
             {MAX_MAPS} and {MAX_SUBMISSION_BYTES}: join small input files, or raise \
             mapreduce.input.fileinputformat.split.minsize"
        ))
    } else {
        Ok(())
    }
}

fn submission_bytes(job: &Submission) -> usize {
    let of_split = |split: &Split| {
        2 + split.place.len() + split.hosts.iter().map(|host| 1 + host.len()).sum::<usize>()
    };
    64 + job.name.len() + job.plan.len() + job.splits.iter().map(of_split).sum::<usize>()
}

fn unknown(job: JobId) -> Reply {
    Reply::Refused(format!("there is no {job}; only the last {KEPT_JOBS} ended jobs are kept"))
}
