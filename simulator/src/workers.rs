//! The threads that perform the runs of a campaign.
//!
//! No thread can be interrupted, so one whose step never ends is left behind. The campaign ends
//! with that run as its failure.

use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use crate::corpus::Corpus;
use crate::plan::Plan;
use crate::pulse::Pulse;
use crate::run::{Options, Outcome, perform, perform_with_coverage};
use crate::shard::Shard;
use crate::timed::FaultCounts;
use crate::{AnySubject, Violation};

/// The time between two looks at the threads.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// The looks after which a step counts as endless. A step usually takes microseconds. Looks are
/// counted, not seconds, because the whole program may have been suspended.
const MAX_LOOKS: u32 = 200;

/// The outcomes that may wait for the main thread.
const MAX_WAITING: usize = 1024;

/// Some runs of a campaign, with all that their threads need.
pub(crate) struct Job {
    pub subject: AnySubject,
    pub corpus: Corpus,
    pub options: Options,
    /// The seed of the campaign's first run.
    pub seed: u64,
    pub shard: Shard,
    pub indices: Range<u64>,
    pub is_guided: bool,
    pub keep_going: bool,
}

/// A run that is over.
pub(crate) struct Finished {
    pub plan: Arc<Plan>,
    pub outcome: Outcome,
    /// Whether it was left in a step without an end. Repeating it would hang.
    pub is_endless: bool,
}

struct Shared {
    job: Job,
    /// The index of the next run, and the first one that no longer begins.
    next: AtomicU64,
    limit: AtomicU64,
    may_begin: AtomicBool,
}

/// The run that a thread performs.
#[derive(Clone)]
struct Assignment {
    index: u64,
    seed: u64,
    plan: Arc<Plan>,
    pulse: Pulse,
}

/// A thread as the main thread sees it.
struct Worker {
    thread: JoinHandle<()>,
    assignment: Arc<Mutex<Option<Assignment>>>,
    /// The step in which the last looks have found it, and their number.
    step: Option<u64>,
    looks: u32,
}

/// Performs a job on several threads, and passes its runs to `add` in the order of their seeds. So
/// a report does not depend on the scheduling of threads.
pub(crate) fn perform_runs(
    job: Job,
    threads: usize,
    may_begin: &dyn Fn() -> bool,
    add: &mut dyn FnMut(Finished),
) {
    let Range { start, end } = job.indices;
    let shared = Arc::new(Shared {
        job,
        next: AtomicU64::new(start),
        limit: AtomicU64::new(end),
        may_begin: AtomicBool::new(true),
    });
    let (sender, receiver) = mpsc::sync_channel(MAX_WAITING);
    let mut workers = Vec::from_iter((0..threads).map(|_| Worker::start(&shared, &sender)));
    drop(sender);
    let mut pending = BTreeMap::new();
    let mut first = start;
    let mut looked = Instant::now();
    loop {
        let have_ended = workers.iter().all(|worker| worker.thread.is_finished());
        match receiver.recv_timeout(LOOK_INTERVAL) {
            Ok((index, run)) => _ = pending.insert(index, run),
            Err(RecvTimeoutError::Timeout) if !have_ended => {}
            Err(_) => break,
        }
        if looked.elapsed() >= LOOK_INTERVAL {
            looked = Instant::now();
            for worker in workers.extract_if(.., Worker::is_stuck) {
                let run = lock(&worker.assignment).take().expect("A step belongs to a run.");
                shared.limit.fetch_min(run.index + 1, Relaxed);
                pending.insert(run.index, run.abandon());
            }
        }
        while let Some(run) = pending.remove(&first) {
            add(run);
            first += 1;
        }
        shared.may_begin.store(may_begin(), Relaxed);
    }
    for worker in workers {
        worker.thread.join().unwrap_or_else(|panic| resume_unwind(panic));
    }
}

impl Worker {
    fn start(shared: &Arc<Shared>, sender: &SyncSender<(u64, Finished)>) -> Worker {
        let assignment = Arc::new(Mutex::new(None));
        let shared = shared.clone();
        let sender = sender.clone();
        let shown = assignment.clone();
        let thread = thread::spawn(move || shared.work(&shown, &sender));
        Worker { thread, assignment, step: None, looks: 0 }
    }

    /// Takes a look. Returns whether the thread has been in one step for too long.
    fn is_stuck(&mut self) -> bool {
        let step = lock(&self.assignment).as_ref().and_then(|run| run.pulse.step());
        self.looks = if step.is_some() && step == self.step { self.looks + 1 } else { 0 };
        self.step = step;
        self.looks >= MAX_LOOKS
    }
}

impl Shared {
    fn work(&self, shown: &Mutex<Option<Assignment>>, sender: &SyncSender<(u64, Finished)>) {
        let Job { subject, corpus, options, shard, .. } = &self.job;
        while self.may_begin.load(Relaxed) {
            let index = self.next.fetch_add(1, Relaxed);
            if index >= self.limit.load(Relaxed) {
                return;
            }
            let seed = self.job.seed.wrapping_add(shard.position(index));
            let (subject, plan) = corpus.plan(subject, seed, options);
            let plan = Arc::new(plan);
            *lock(shown) =
                Some(Assignment { index, seed, plan: plan.clone(), pulse: Pulse::own() });
            let outcome = match self.job.is_guided {
                true => perform_with_coverage(&subject, &plan, options.check_every),
                false => perform(&subject, &plan, options.check_every, 0),
            };
            if outcome.violation.is_some() && !self.job.keep_going {
                // Runs with lower seeds must still complete, even if this run finished first.
                self.limit.fetch_min(index + 1, Relaxed);
            }
            let run = Finished { plan, outcome: Outcome { seed, ..outcome }, is_endless: false };
            if sender.send((index, run)).is_err() {
                return;
            }
        }
    }
}

impl Assignment {
    fn abandon(self) -> Finished {
        let seconds = (LOOK_INTERVAL * MAX_LOOKS).as_secs();
        let what = format!("A step of the run has not ended after {seconds} s of real time.");
        let outcome = Outcome {
            seed: self.seed,
            violation: Some(Violation::Liveness(what)),
            undecided: None,
            ended: 0,
            hash: 0,
            events: 0,
            fault_counts: FaultCounts::default(),
            marks: Vec::new(),
            coverage: Vec::new(),
            trace: None,
        };
        Finished { plan: self.plan, outcome, is_endless: true }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
