//! The threads that execute long commands and reads, so that the event loop never waits for them.

use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::{io, mem};

use served::Work;

use crate::long_commands::LongCommands;

/// The maximum number of long reads at a time. A reply with a million keys takes 100 MB.
const MAX_READERS: usize = 4;

/// The threads that work for a process. Commands have a thread of their own, because they must be
/// executed in order. One thread for each core executes reads, up to [`MAX_READERS`].
#[derive(Debug)]
pub struct Workers<W> {
    commands: Option<Sender<W>>,
    reads: Option<Sender<W>>,
    results: Receiver<Done<W>>,
    threads: Vec<JoinHandle<()>>,
    readers: usize,
    /// The number of reads that have begun and are not done.
    reads_in_flight: usize,
}

/// Whether work that is done was ordered, and the work itself if it has results.
type Done<W> = (bool, Option<W>);

impl<W: Work> Workers<W> {
    /// Starts the threads. They call `wake` when a result is ready.
    ///
    /// # Errors
    /// Fails if the operating system does.
    pub fn start(
        long: Arc<LongCommands>,
        wake: impl Fn() + Clone + Send + 'static,
    ) -> io::Result<Workers<W>> {
        let (results_sender, results) = mpsc::channel();
        let mut threads = Vec::new();
        let mut spawn = |name: &str, count: usize| {
            let (sender, tasks) = mpsc::channel();
            let tasks = Arc::new(Mutex::new(tasks));
            for _ in 0..count {
                let (tasks, results, wake) = (tasks.clone(), results_sender.clone(), wake.clone());
                let long = long.clone();
                let work = move || execute(&tasks, &results, &long, &wake);
                threads.push(thread::Builder::new().name(name.into()).spawn(work)?);
            }
            io::Result::Ok(Some(sender))
        };
        let readers = thread::available_parallelism().map_or(1, usize::from).min(MAX_READERS);
        let (commands, reads) = (spawn("commands", 1)?, spawn("reads", readers)?);
        Ok(Workers { commands, reads, results, threads, readers, reads_in_flight: 0 })
    }

    /// Returns whether a thread is free for a read.
    pub fn can_read(&self) -> bool {
        self.reads_in_flight < self.readers
    }

    /// Passes work to a thread.
    pub fn begin(&mut self, work: W) {
        self.reads_in_flight += usize::from(!work.is_ordered());
        let tasks = if work.is_ordered() { &self.commands } else { &self.reads };
        let tasks = tasks.as_ref().expect("The threads run until the node stops.");
        // It fails only if the thread has panicked. Then no further command is executed, and the
        // requests that wait for one fail when their time is over.
        _ = tasks.send(work);
    }

    /// Returns work that is done.
    pub fn take_finished(&mut self) -> Option<W> {
        self.results.try_iter().find_map(|(was_ordered, work)| {
            self.reads_in_flight -= usize::from(!was_ordered);
            work
        })
    }
}

/// Executes tasks until there are no more senders.
fn execute<W: Work>(
    tasks: &Mutex<Receiver<W>>,
    results: &Sender<Done<W>>,
    long: &LongCommands,
    wake: &impl Fn(),
) {
    loop {
        let next = tasks.lock().unwrap_or_else(PoisonError::into_inner).recv();
        let Ok(mut work) = next else { return };
        let is_ordered = work.is_ordered();
        match is_ordered {
            true => long.execute(|| work.run()),
            false => work.run(),
        }
        // A state that the process no longer needs is only dropped here, which can take long.
        let work = work.has_results().then_some(work);
        if work.is_some() || !is_ordered {
            if results.send((is_ordered, work)).is_err() {
                return;
            }
            wake();
        }
    }
}

impl<W> Drop for Workers<W> {
    fn drop(&mut self) {
        (self.commands, self.reads) = (None, None);
        for thread in mem::take(&mut self.threads) {
            // A thread that has panicked has reported that already.
            _ = thread.join();
        }
    }
}
