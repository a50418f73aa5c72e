//! One job: its tasks, their attempts, and the arbiter that lets one attempt of a task commit.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::Mutant;
use crate::interface::{Assignment, Policy, Profile, Report, Split, Submission, Work};
use crate::names::{AttemptId, JobId, Stage, TaskId, WorkerId};
use crate::status::{
    Attempt, Counters, Fate, JobState, MAX_COUNTERS, Progress, Status, Summary, Verdict,
};

/// The group of the counters that the master keeps itself.
pub const SCHEDULING: &str = "Scheduling";

/// The number of waiting tasks that are considered for a worker. It passes over only those that
/// have failed or were interrupted on it.
const CANDIDATES: usize = 16;

/// The factor by which an attempt must outlast [`Policy::backup_after`] while no task of its stage
/// has committed, so that nothing tells how long one takes.
const BLIND_PATIENCE: u64 = 60;

/// A job. A task is *waiting* exactly if none of its attempts runs or is committed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Job {
    pub(super) id: JobId,
    pub(super) nonce: u64,
    name: String,
    pub(super) plan: Bytes,
    policy: Policy,
    /// The numbers of maps and of reduces.
    sizes: [u32; 2],
    /// The numbers of those that are committed.
    committed: [u32; 2],
    /// The numbers of all their commits, and the milliseconds that those attempts took together.
    durations: [(u64, u64); 2],
    /// The maps, the reduces, and the two tasks that publish and clean. They and the indexes of the
    /// waiting ones are in further parts of a checkpoint.
    #[serde(skip)]
    pub(super) tasks: Vec<Task>,
    #[serde(skip)]
    waiting: BTreeSet<TaskId>,
    /// The waiting maps under each host that has their split.
    #[serde(skip)]
    nearby: BTreeMap<String, BTreeSet<TaskId>>,
    pub(super) running: BTreeMap<AttemptId, WorkerId>,
    counters: Counters,
    verdict: Option<Verdict>,
    /// The time of the log at the submission.
    submitted: u64,
    /// The milliseconds from then to the end of the clean-up.
    pub(super) ended: Option<u64>,
}

/// A task.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Task {
    pub(super) split: Split,
    pub(super) attempts: Vec<(WorkerId, Attempt)>,
    /// The number of the committed attempt. A map loses it with its output.
    winner: Option<u32>,
    is_counted: bool,
}

/// What a job needs to know about the master.
#[derive(Clone, Copy)]
pub(super) struct Context {
    pub now: u64,
    pub mutant: Option<Mutant>,
}

/// Returns the index of a stage in the pairs of [`Policy`] and of [`Job`].
fn side(stage: Stage) -> usize {
    usize::from(stage != Stage::Map)
}

impl Task {
    fn count(&self, fate: Option<Fate>) -> u32 {
        self.attempts.iter().filter(|(_, it)| it.ended.map(|end| end.1) == fate).count() as u32
    }

    /// Returns the number of its attempts that have failed or were interrupted at an address.
    fn setbacks(&self, address: &str) -> usize {
        let is_bad = |it: &Attempt| matches!(it.ended, Some((_, Fate::Failed | Fate::Interrupted)));
        self.attempts.iter().filter(|(_, it)| is_bad(it) && it.address == address).count()
    }
}

impl Job {
    pub(super) fn new(id: JobId, submission: Submission, now: u64) -> Job {
        let Submission { nonce, name, plan, splits, reduces, policy } = submission;
        let mut job = Job {
            id,
            nonce,
            name,
            plan,
            policy,
            sizes: [splits.len() as u32, reduces],
            committed: [0; 2],
            durations: [(0, 0); 2],
            tasks: Vec::new(),
            waiting: BTreeSet::new(),
            nearby: BTreeMap::new(),
            running: BTreeMap::new(),
            counters: Counters::default(),
            verdict: None,
            submitted: now,
            ended: None,
        };
        splits.into_iter().for_each(|split| job.push(Task { split, ..Task::default() }));
        (0..reduces + 2).for_each(|_| job.push(Task::default()));
        job
    }

    /// Returns a copy without the tasks, for a checkpoint.
    pub(super) fn head(&self) -> Job {
        Job {
            name: self.name.clone(),
            plan: self.plan.clone(),
            tasks: Vec::new(),
            waiting: BTreeSet::new(),
            nearby: BTreeMap::new(),
            running: self.running.clone(),
            counters: self.counters.clone(),
            verdict: self.verdict.clone(),
            ..*self
        }
    }

    /// Adds the next task.
    pub(super) fn push(&mut self, task: Task) {
        self.tasks.push(task);
        self.index(self.task_at(self.tasks.len() - 1));
    }

    /// Returns the time of the log at which it has ended.
    pub(super) fn end_time(&self) -> Option<u64> {
        self.ended.map(|elapsed| self.submitted + elapsed)
    }

    /// Returns the stage whose tasks may start, unless the job has ended.
    pub(super) fn stage(&self) -> Option<Stage> {
        let last = usize::from(self.sizes[1] > 0);
        match self.verdict {
            _ if self.ended.is_some() => None,
            Some(_) => Some(Stage::Clean),
            None if self.committed[last] == self.sizes[last] => Some(Stage::Publish),
            None if self.committed[0] == self.sizes[0] => Some(Stage::Reduce),
            None => Some(Stage::Map),
        }
    }

    /// Returns the task that a worker should start: one near it, any other, or a backup.
    /// `addresses` are those of all workers.
    pub(super) fn choose(&self, worker: &Profile, addresses: &[&str], now: u64) -> Option<TaskId> {
        let stage = self.stage()?;
        // One broken machine must not use up all attempts of a task, so the workers take turns.
        let suits = |id: &&TaskId| {
            let task = self.task(**id);
            let own = task.setbacks(&worker.address);
            own == 0 || addresses.iter().all(|it| task.setbacks(it) >= own)
        };
        let near = self.nearby.get(&worker.host).filter(|_| stage == Stage::Map);
        let any =
            self.waiting.range(TaskId { stage, index: 0 }..=TaskId { stage, index: u32::MAX });
        if any.clone().next().is_none() {
            return self.straggler(stage, worker, now);
        }
        near.into_iter().flatten().take(CANDIDATES).chain(any.take(CANDIDATES)).find(suits).copied()
    }

    /// Returns a task whose only attempt has run half as long again as the mean of its stage, on
    /// another worker (section 3.6 of the paper).
    fn straggler(&self, stage: Stage, worker: &Profile, now: u64) -> Option<TaskId> {
        let least = self.policy.backup_after[side(stage)].filter(|_| stage <= Stage::Reduce)?;
        let (commits, millis) = self.durations[side(stage)];
        let patience = match millis.checked_div(commits) {
            Some(mean) => least.max(mean + mean / 2),
            None => least.saturating_mul(BLIND_PATIENCE),
        };
        let straggles = |(id, owner): &(&AttemptId, &WorkerId)| {
            let task = self.task(id.task);
            id.task.stage == stage
                && **owner != worker.id
                && now - self.submitted - self.attempt(**id).started >= patience
                && task.count(None) == 1
                && task.setbacks(&worker.address) == 0
        };
        self.running.iter().find(straggles).map(|(id, _)| id.task)
    }

    /// Adds an attempt of a task.
    pub(super) fn start(&mut self, id: TaskId, worker: &Profile, now: u64) {
        assert_eq!(Some(id.stage), self.stage(), "Only tasks of the present stage start.");
        let started = now - self.submitted;
        let task = self.task_mut(id);
        assert!(task.winner.is_none(), "A committed task does not run again.");
        assert!(task.count(None) < 2, "A task has at most one backup.");
        let (number, is_backup) = (task.attempts.len() as u32, task.count(None) > 0);
        let is_near = task.split.hosts.contains(&worker.host);
        let (address, progress) = (worker.address.clone(), Progress::default());
        let attempt = Attempt { address, is_backup, started, ended: None, progress };
        task.attempts.push((worker.id, attempt));
        self.running.insert(AttemptId { job: self.id, task: id, number }, worker.id);
        self.index(id);
        for (holds, name) in [(is_backup, "Backup attempts"), (is_near, "Data-local maps")] {
            if holds {
                self.counters.add(SCHEDULING, name, 1);
            }
        }
    }

    /// Returns what the worker of an attempt needs, unless a map's output was lost meanwhile.
    pub(super) fn assignment(&self, attempt: AttemptId) -> Option<Assignment> {
        let work = match attempt.task.stage {
            Stage::Map => Work::Map(self.task(attempt.task).split.place.clone()),
            Stage::Reduce if self.committed[0] < self.sizes[0] => return None,
            Stage::Reduce => {
                let mut sources = BTreeMap::<&str, Vec<AttemptId>>::new();
                for map in self.winners(Stage::Map) {
                    sources.entry(&self.attempt(map).address).or_default().push(map);
                }
                Work::Reduce(sources.into_iter().map(|(at, maps)| (at.into(), maps)).collect())
            }
            Stage::Publish if self.sizes[1] == 0 => Work::Publish(self.winners(Stage::Map)),
            Stage::Publish => Work::Publish(self.winners(Stage::Reduce)),
            Stage::Clean => Work::Clean,
        };
        Some(Assignment { attempt, plan: self.plan.clone(), work })
    }

    /// Takes the report of an attempt. Only one that still runs can commit, and its commit stops
    /// the other attempts of its task. So the log decides between them.
    pub(super) fn report(&mut self, id: AttemptId, report: Report, context: Context) {
        let now = context.now;
        if !self.running.contains_key(&id) {
            if let (Some(Mutant::BothCommit), Report::Done(counters)) = (context.mutant, &report)
                && id.task.stage == Stage::Reduce
                && self.task(id.task).winner.is_some_and(|winner| winner != id.number)
            {
                self.task_mut(id.task).winner = Some(id.number);
                self.count(counters);
            }
            return;
        }
        match report {
            Report::Running(progress) => self.attempt_mut(id).progress = progress,
            Report::Done(counters) => self.commit(id, &counters, context),
            Report::Failed(why) if id.task.stage == Stage::Publish => {
                self.give_up(id, Fate::Failed, &why, now);
                // This attempt or an earlier one may have renamed the output.
                if let Some(Verdict::Failed(why)) = &self.verdict {
                    self.verdict = Some(Verdict::Unknown(why.clone()));
                }
            }
            Report::Failed(why) | Report::Obstructed(why) => {
                self.give_up(id, Fate::Failed, &why, now);
            }
            Report::Interrupted(why) => self.give_up(id, Fate::Interrupted, &why, now),
            Report::LacksMaps(maps) => {
                let is_credible = self.is_credible(id);
                self.give_up(id, Fate::Interrupted, "it cannot read the output of a map", now);
                if !is_credible {
                    return;
                }
                // The other files of such a worker are suspect too. Finding them one by one would
                // use up the attempts of the reduce.
                let winners = self.winners(Stage::Map);
                let current = maps.into_iter().filter(|map| winners.binary_search(map).is_ok());
                for worker in BTreeSet::from_iter(current.map(|map| self.owner(map))) {
                    self.lose_outputs(worker, context);
                }
            }
        }
    }

    /// Returns whether maps run again because this reduce cannot read them. A worker on which
    /// reduces were interrupted before may be at fault itself, so a second attempt must agree.
    fn is_credible(&self, id: AttemptId) -> bool {
        let address = &self.attempt(id).address;
        let is_suspect = |(_, it): &(WorkerId, Attempt)| {
            matches!(it.ended, Some((_, Fate::Interrupted))) && it.address == *address
        };
        let reduces = &self.tasks[self.sizes[0] as usize..];
        self.task(id.task).count(Some(Fate::Interrupted)) > 0
            || !reduces.iter().flat_map(|task| &task.attempts).any(is_suspect)
    }

    fn commit(&mut self, id: AttemptId, counters: &Counters, context: Context) {
        let (now, stage) = (context.now, id.task.stage);
        let task = self.task_mut(id.task);
        assert!(task.winner.is_none(), "At most one attempt of a task is committed.");
        task.winner = Some(id.number);
        let was_counted = core::mem::replace(&mut task.is_counted, true);
        if !was_counted || context.mutant == Some(Mutant::CountsTwice) {
            self.count(counters);
        }
        self.end(id, Fate::Committed, now);
        self.stop(|other| other.task == id.task, now);
        match stage {
            Stage::Publish => self.decide(Verdict::Succeeded, now),
            Stage::Clean => self.close(now),
            Stage::Map | Stage::Reduce => {
                let millis = now - self.submitted - self.attempt(id).started;
                let (commits, sum) = &mut self.durations[side(stage)];
                (*commits, *sum) = (*commits + 1, *sum + millis);
                self.committed[side(stage)] += 1;
                if self.counters.0.len() > MAX_COUNTERS {
                    let why = format!("it has more than {MAX_COUNTERS} counters: use fewer");
                    self.decide(Verdict::Failed(why), now);
                } else if self.stage() == Some(Stage::Publish) {
                    self.stop(|_| true, now);
                }
            }
        }
    }

    fn count(&mut self, counters: &Counters) {
        for ((group, name), amount) in &counters.0 {
            self.counters.add(group, name, *amount);
        }
    }

    /// Ends an attempt without a result, and the job too if its task has had too many of those.
    /// Interrupted attempts count as lost.
    pub(super) fn give_up(&mut self, id: AttemptId, fate: Fate, why: &str, now: u64) {
        self.end(id, fate, now);
        let (limit, counter) = match (fate, id.task.stage) {
            (Fate::Failed, stage) => (self.policy.max_failures[side(stage)], "Failed attempts"),
            // A lost publisher may have renamed the output, and only the next one can tell.
            (_, Stage::Publish) => (u32::MAX, "Lost attempts"),
            _ => (self.policy.max_losses, "Lost attempts"),
        };
        self.counters.add(SCHEDULING, counter, 1);
        let count_of = |fate| self.task(id.task).count(Some(fate));
        let count = match fate {
            Fate::Failed => count_of(fate),
            _ => count_of(Fate::Lost) + count_of(Fate::Interrupted),
        };
        if count >= limit && id.task.stage == Stage::Clean {
            self.close(now);
        } else if count >= limit {
            let (task, address) = (id.task, &self.attempt(id).address);
            let verb = if fate == Fate::Failed { "failed" } else { "was lost" };
            let times = if count == 1 { "once,".into() } else { format!("{count} times, last") };
            self.decide(Verdict::Failed(format!("{task} {verb} {times} on {address}: {why}")), now);
        }
    }

    /// Gives up the attempts of a worker, and the maps whose output is on its disk (section 3.3).
    pub(super) fn lose_worker(&mut self, worker: WorkerId, context: Context) {
        while let Some((&id, _)) = self.running.iter().find(|(_, owner)| **owner == worker) {
            self.give_up(id, Fate::Lost, "its worker was lost", context.now);
        }
        self.lose_outputs(worker, context);
    }

    /// Lets the committed maps of a worker run again, if a reduce may still need them.
    fn lose_outputs(&mut self, worker: WorkerId, context: Context) {
        for map in self.winners(Stage::Map) {
            let is_needed = self.sizes[1] > 0 && self.stage().is_some_and(|it| it <= Stage::Reduce);
            let is_lost =
                self.owner(map) == worker && context.mutant != Some(Mutant::KeepsLostMaps);
            if is_needed && is_lost {
                self.task_mut(map.task).winner = None;
                self.committed[0] -= 1;
                self.give_up(map, Fate::Lost, "its output was lost", context.now);
            }
        }
    }

    /// Fixes the result. Only the clean-up runs from now on.
    pub(super) fn decide(&mut self, verdict: Verdict, now: u64) {
        assert!(self.verdict.is_none(), "The verdict of a job is final.");
        self.verdict = Some(verdict);
        self.stop(|_| true, now);
    }

    /// Ends the job, and drops what only its tasks have needed.
    fn close(&mut self, now: u64) {
        assert!(self.verdict.is_some(), "The clean-up follows the verdict.");
        assert!(self.running.is_empty(), "No attempt outlives its job.");
        self.ended = Some(now - self.submitted);
        self.tasks.iter_mut().for_each(|task| task.split = Split::default());
        (self.plan, self.nearby) = Default::default();
    }

    fn stop(&mut self, is_needless: impl Fn(&AttemptId) -> bool, now: u64) {
        for id in Vec::from_iter(self.running.keys().copied().filter(is_needless)) {
            self.end(id, Fate::Stopped, now);
        }
    }

    /// Records the fate of an attempt. A map whose output is lost keeps the time of its commit.
    pub(super) fn end(&mut self, id: AttemptId, fate: Fate, now: u64) {
        let elapsed = now - self.submitted;
        let attempt = self.attempt_mut(id);
        attempt.ended = Some((attempt.ended.map_or(elapsed, |end| end.0), fate));
        attempt.progress = Progress::default();
        self.running.remove(&id);
        self.index(id.task);
    }

    /// Brings the indexes of waiting tasks up to date for one task.
    fn index(&mut self, id: TaskId) {
        let task = &self.tasks[self.place(id)];
        let is_waiting = task.winner.is_none() && task.count(None) == 0;
        let update = |set: &mut BTreeSet<TaskId>| match is_waiting {
            true => set.insert(id),
            false => set.remove(&id),
        };
        update(&mut self.waiting);
        for host in &task.split.hosts {
            update(self.nearby.entry(host.clone()).or_default());
        }
    }

    pub(super) fn summary(&self) -> Summary {
        let state = match (&self.verdict, self.stage()) {
            (Some(verdict), None) => JobState::Ended(verdict.clone()),
            (_, stage) => JobState::Running(stage.unwrap_or(Stage::Clean)),
        };
        let [maps, reduces] = [0, 1].map(|side| (self.committed[side], self.sizes[side]));
        Summary { job: self.id, name: self.name.clone(), state, maps, reduces }
    }

    pub(super) fn status(&self, attempts: impl Iterator<Item = AttemptId>, now: u64) -> Status {
        Status {
            summary: self.summary(),
            elapsed: self.ended.unwrap_or(now - self.submitted),
            counters: self.counters.clone(),
            attempts: attempts.map(|id| (id, self.attempt(id).clone())).collect(),
        }
    }

    /// Returns all attempts, from the last task to the first.
    pub(super) fn attempts(&self) -> impl Iterator<Item = AttemptId> {
        self.tasks.iter().enumerate().rev().flat_map(|(place, task)| {
            let (job, id) = (self.id, self.task_at(place));
            (0..task.attempts.len() as u32).map(move |number| AttemptId { job, task: id, number })
        })
    }

    /// Returns whether a worker was given an attempt.
    pub(super) fn is_owner(&self, worker: WorkerId, id: AttemptId) -> bool {
        let place = self.place(id.task);
        let task = self.tasks.get(place).filter(|_| self.task_at(place) == id.task);
        task.and_then(|task| task.attempts.get(id.number as usize)).is_some_and(|it| it.0 == worker)
    }

    fn winners(&self, stage: Stage) -> Vec<AttemptId> {
        let winner = |index| {
            let number = self.task(TaskId { stage, index }).winner?;
            Some(AttemptId::new(self.id, stage, index, number))
        };
        let winners = Vec::from_iter((0..self.sizes[side(stage)]).filter_map(winner));
        let committed = self.committed[side(stage)] as usize;
        assert_eq!(winners.len(), committed, "Each committed task is counted once.");
        winners
    }

    /// Returns the place of a task in `tasks`.
    fn place(&self, id: TaskId) -> usize {
        let [maps, reduces] = self.sizes.map(|size| size as usize);
        [0, maps, maps + reduces, maps + reduces + 1][id.stage as usize] + id.index as usize
    }

    fn task_at(&self, place: usize) -> TaskId {
        let first = |stage| self.place(TaskId { stage, index: 0 });
        let mut later = [Stage::Clean, Stage::Publish, Stage::Reduce].into_iter();
        let stage = later.find(|stage| first(*stage) <= place).unwrap_or(Stage::Map);
        TaskId { stage, index: (place - first(stage)) as u32 }
    }

    fn task(&self, id: TaskId) -> &Task {
        &self.tasks[self.place(id)]
    }

    fn task_mut(&mut self, id: TaskId) -> &mut Task {
        let place = self.place(id);
        &mut self.tasks[place]
    }

    fn attempt(&self, id: AttemptId) -> &Attempt {
        &self.task(id.task).attempts[id.number as usize].1
    }

    fn owner(&self, id: AttemptId) -> WorkerId {
        self.task(id.task).attempts[id.number as usize].0
    }

    fn attempt_mut(&mut self, id: AttemptId) -> &mut Attempt {
        &mut self.task_mut(id.task).attempts[id.number as usize].1
    }
}
