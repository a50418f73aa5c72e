//! The client that writes to one node for as long as that runs, ready or not.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use node::request_queue::lock;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::ledger::Ledger;
use super::records::{Connector, RecordError, Session, block_on};

/// The pause after a write that has failed.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The writes after which the pause has grown by its first length. The records of a slow step thus
/// grow with the root of its time, and a slow machine does not get ever more to check.
const SLOWDOWN: u32 = 4;

/// What the writers of a cluster share.
pub struct Load {
    pub connector: Connector,
    /// The first pause between two writes that no step waits for.
    pub think_time: Duration,
    pub ledger: Mutex<Ledger>,
    /// The first response that no correct node gives.
    pub invalid_response: Mutex<Option<String>>,
}

/// A thread that writes new records. It stops when it is dropped.
pub struct Writer {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

/// How a writer fares.
#[derive(Default)]
pub struct Progress {
    /// The acknowledgements that a step still waits for.
    pub due: u64,
    /// The refusals since the last acknowledgement.
    pub refusals: u64,
    /// The error of the last write, if it has failed.
    pub error: Option<String>,
    /// The writes that have failed so far, and the last of their errors.
    pub failures: u64,
    pub last_error: Option<String>,
    /// The writes that have succeeded so far, and the sum of their latencies.
    pub writes: u32,
    pub time: Duration,
}

#[derive(Default)]
struct Shared {
    progress: Mutex<Progress>,
    hurry: Notify,
    stop: Notify,
}

impl Writer {
    pub fn start(load: Arc<Load>, node: SocketAddr) -> Writer {
        let shared = Arc::new(Shared::default());
        let own = shared.clone();
        let thread = thread::spawn(move || {
            block_on(async {
                tokio::select! {
                    () = write(&load, node, &own) => {}
                    () = own.stop.notified() => {}
                }
            });
        });
        Writer { shared, thread: Some(thread) }
    }

    /// Lets it write without pauses until this many further writes are acknowledged.
    pub fn demand(&self, writes: u64) {
        self.progress().due = writes;
        self.shared.hurry.notify_one();
    }

    pub fn progress(&self) -> MutexGuard<'_, Progress> {
        lock(&self.shared.progress)
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.shared.stop.notify_one();
        if let Some(thread) = self.thread.take() {
            thread.join().expect("A client does not panic.");
        }
    }
}

async fn write(load: &Load, node: SocketAddr, shared: &Shared) {
    let mut session = Session::new(load.connector, node);
    let mut pause = load.think_time;
    loop {
        let began = Instant::now();
        match session.insert(|| lock(&load.ledger).begin()).await {
            Ok(number) => {
                lock(&load.ledger).acknowledge(number);
                let is_awaited = lock(&shared.progress).acknowledge(began.elapsed());
                if is_awaited {
                    pause = load.think_time;
                } else {
                    _ = timeout(pause, shared.hurry.notified()).await;
                    pause += load.think_time / SLOWDOWN;
                }
            }
            Err(error) => {
                if let RecordError::Invalid(_) = error {
                    lock(&load.invalid_response).get_or_insert(format!("{node} gave {error}"));
                }
                lock(&shared.progress).fail(&error);
                sleep(RETRY_DELAY).await;
            }
        }
    }
}

impl Progress {
    /// Counts an acknowledgement, and returns whether more are due.
    fn acknowledge(&mut self, latency: Duration) -> bool {
        self.due = self.due.saturating_sub(1);
        self.refusals = 0;
        self.error = None;
        self.writes += 1;
        self.time += latency;
        self.due > 0
    }

    fn fail(&mut self, error: &RecordError) {
        self.refusals += u64::from(matches!(error, RecordError::Refused(_)));
        self.error = Some(error.to_string());
        self.failures += 1;
        self.last_error.clone_from(&self.error);
    }
}
