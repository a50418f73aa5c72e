//! The threads that execute long commands and reads, so that the event loop never waits for them.

use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::{io, mem};

use node::long_commands::LongCommands;
use store::{Machine, Work};

/// The maximum number of long reads at a time. A reply with a million keys takes 100 MB.
const MAX_READERS: usize = 4;

/// The threads that work for a replica. Commands have a thread of their own, because they must be
/// executed in order. One thread for each core executes reads, up to [`MAX_READERS`].
#[derive(Debug)]
pub struct Workers<M: Machine> {
    commands: Option<Sender<Work<M>>>,
    reads: Option<Sender<Work<M>>>,
    results: Receiver<Work<M>>,
    threads: Vec<JoinHandle<()>>,
    idle_readers: usize,
}

impl<M> Workers<M>
where
    M: Machine<Command: Send, Query: Send, Reply: Send> + Send,
{
    /// Starts the threads. They call `wake` when a result is ready.
    ///
    /// # Errors
    /// Fails if the operating system does.
    pub fn start(
        long: Arc<LongCommands>,
        wake: impl Fn() + Clone + Send + 'static,
    ) -> io::Result<Workers<M>> {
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
        Ok(Workers { commands, reads, results, threads, idle_readers: readers })
    }

    /// Returns whether a thread is free for a read.
    pub fn can_read(&self) -> bool {
        self.idle_readers > 0
    }

    /// Passes work to a thread.
    pub fn begin(&mut self, work: Work<M>) {
        self.idle_readers -= usize::from(!work.has_commands());
        let tasks = if work.has_commands() { &self.commands } else { &self.reads };
        let tasks = tasks.as_ref().expect("The threads run until the node stops.");
        // It fails only if the thread has panicked. Then no further command is executed, and the
        // requests that wait for one fail when their time is over.
        _ = tasks.send(work);
    }

    /// Returns work that is done.
    pub fn take_finished(&mut self) -> Option<Work<M>> {
        let work = self.results.try_recv().ok()?;
        self.idle_readers += usize::from(!work.has_commands());
        Some(work)
    }
}

/// Executes tasks until there are no more senders.
fn execute<M: Machine>(
    tasks: &Mutex<Receiver<Work<M>>>,
    results: &Sender<Work<M>>,
    long: &LongCommands,
    wake: &impl Fn(),
) {
    loop {
        let next = tasks.lock().unwrap_or_else(PoisonError::into_inner).recv();
        let Ok(mut work) = next else { return };
        match work.has_commands() {
            true => long.execute(|| work.run()),
            false => work.run(),
        }
        // A state that the replica no longer needs is only dropped here, which can take long.
        if work.has_results() {
            if results.send(work).is_err() {
                return;
            }
            wake();
        }
    }
}

impl<M: Machine> Drop for Workers<M> {
    fn drop(&mut self) {
        (self.commands, self.reads) = (None, None);
        for thread in mem::take(&mut self.threads) {
            // A thread that has panicked has reported that already.
            _ = thread.join();
        }
    }
}
