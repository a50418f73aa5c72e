//! The journal of a disk, which its threads share. The thread that finds it free runs all the jobs
//! that wait, so a lone job changes no thread, and the jobs of one moment share a sync.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::mem;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use std::time::Duration;

use gfs::disk::{Done, Fault, Format, Job, Journal, JournalLimits, Lane, MAX_HOLE_MAP};
use node::DiskFiles;

use super::lock;
use super::open_files::OpenFiles;

/// How replicas are written: with a checksum for each 64 KiB, as in the paper.
pub const FORMAT: Format = Format {
    block: 64 << 10,
    hole_map: MAX_HOLE_MAP,
    checksum: crc32c::crc32c_append,
    mutant: None,
};

/// The time between two ticks of a journal.
const TICK: Duration = Duration::from_secs(1);

/// The time for which a node that stops waits for its disks. A start replays what is left.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The journals of this process.
static ALL: Mutex<Vec<Arc<SharedJournal>>> = Mutex::new(Vec::new());

pub struct SharedJournal {
    limits: JournalLimits,
    /// The journal's generation, for the reads that do not wait for it.
    generation: AtomicU64,
    state: Mutex<State>,
    returned: Condvar,
}

#[derive(Default)]
struct State {
    /// The journal, unless a thread works with it.
    free: Option<Box<Owned>>,
    last_ticket: u64,
    waiting: Vec<(u64, Job)>,
    results: HashMap<u64, Result<Done, Fault>>,
}

struct Owned {
    journal: Journal,
    files: OpenFiles,
    /// Whether the log has the reason why the journal is blocked.
    has_warned: bool,
}

/// Closes all journals, so that the replicas of a node that has stopped are whole by themselves.
pub fn close_journals() {
    let (sender, closed) = mpsc::channel::<()>();
    for shared in mem::take(&mut *lock(&ALL)) {
        let sender = sender.clone();
        thread::spawn(move || {
            shared.with(Owned::close);
            drop(sender);
        });
    }
    drop(sender);
    _ = closed.recv_timeout(CLOSE_TIMEOUT);
}

impl Owned {
    fn close(&mut self) {
        if let Err(fault) = self.journal.close(&mut self.files, FORMAT) {
            tracing::warn!(event = "disk", "the next start must replay a journal: {fault:?}");
        }
    }
}

impl SharedJournal {
    pub fn start(files: &DiskFiles) -> Arc<SharedJournal> {
        let limits = JournalLimits::default();
        let journal = Journal::new(limits, RandomState::new().hash_one(files.root()));
        let generation = AtomicU64::new(journal.generation());
        let files = OpenFiles::new(files.clone());
        let free = Some(Box::new(Owned { journal, files, has_warned: false }));
        let state = Mutex::new(State { free, ..State::default() });
        let shared =
            Arc::new(SharedJournal { limits, generation, state, returned: Condvar::new() });
        lock(&ALL).push(shared.clone());
        let own = shared.clone();
        thread::spawn(move || {
            loop {
                thread::park_timeout(TICK);
                own.with(|it| it.journal.tick(&mut it.files, FORMAT));
            }
        });
        shared
    }

    /// Runs a job. No other job of its chunk may run meanwhile.
    pub fn run(&self, job: Job, files: &mut DiskFiles) -> Result<Done, Fault> {
        match self.limits.lane(&job) {
            Lane::Read => {
                let generation = self.generation.load(Ordering::Acquire);
                match job.clone().run_beside(generation, files, FORMAT) {
                    Err(Fault::Damaged(_)) => self.run_in_group(job),
                    result => result,
                }
            }
            Lane::Large => {
                self.with(|it| it.journal.release(&job, &mut it.files, FORMAT))?;
                job.run(files, FORMAT)
            }
            Lane::Other => job.run(files, FORMAT),
            _ => self.run_in_group(job),
        }
    }

    fn run_in_group(&self, job: Job) -> Result<Done, Fault> {
        let mut state = lock(&self.state);
        state.last_ticket += 1;
        let ticket = state.last_ticket;
        state.waiting.push((ticket, job));
        loop {
            if let Some(result) = state.results.remove(&ticket) {
                return result;
            }
            let Some(mut owned) = state.free.take() else {
                state = self.returned.wait(state).unwrap_or_else(PoisonError::into_inner);
                continue;
            };
            let (tickets, jobs): (Vec<_>, _) = mem::take(&mut state.waiting).into_iter().unzip();
            drop(state);
            let results = owned.journal.run(jobs, &mut owned.files, FORMAT);
            state = self.give_back(owned);
            state.results.extend(tickets.into_iter().zip(results));
        }
    }

    fn with<T>(&self, work: impl FnOnce(&mut Owned) -> T) -> T {
        let free = self.returned.wait_while(lock(&self.state), |state| state.free.is_none());
        let taken = free.unwrap_or_else(PoisonError::into_inner).free.take();
        let mut owned = taken.expect("The wait has ended.");
        let result = work(&mut owned);
        drop(self.give_back(owned));
        result
    }

    fn give_back(&self, mut owned: Box<Owned>) -> MutexGuard<'_, State> {
        let Owned { journal, files, has_warned } = &mut *owned;
        if let Some(fault) = journal.take_fault()
            && !mem::replace(has_warned, true)
        {
            let root = files.root().display();
            tracing::warn!(event = "disk", "the journal in {root} has had an error: {fault:?}");
        }
        *has_warned &= journal.is_blocked();
        files.keep_only(|chunk| journal.holds(chunk));
        self.generation.store(journal.generation(), Ordering::Release);
        let mut state = lock(&self.state);
        state.free = Some(owned);
        self.returned.notify_all();
        state
    }
}
