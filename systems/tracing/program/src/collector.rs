//! A store on real files. One thread drives the [`Committer`]. Readers take its latest [`View`],
//! and never wait for that thread.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use commands::failure::Failure;
use commands::file;
use commands::print::print_notice;
use commands::watch::ProgressLine;
use dapper::batch::Batch;
use dapper::commit::{Committer, Effect, View};
use dapper::question::{Answer, Question};
use dapper::store::{Bounds, OpenError, Store, file_name};
use files::{Error, Files};
use node::health::Space;
use node::request_queue::lock;
use node::{DiskFiles, Gate, Histogram};
use serde::{Deserialize, Serialize};
use spans::responses::{self, Outcome};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use crate::disk_limit;
use crate::refusal::{Refusal, Result};

/// The time that a commit may take. Exporters give up after 10 s, so they can still try elsewhere.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The bytes of blocks that wait for the disk. The blocks of a larger export wait alone.
const QUEUE_BYTES: u32 = 32 << 20;

/// The questions that are answered at a time. Each may hold a trace of 64 MiB.
const READERS: usize = 2;

/// Tells an exporter whether its spans are stored.
type Respond = Box<dyn FnOnce(bool) + Send>;

/// The problem of a collector without room.
pub const DISK_IS_FULL: &str = "the disk is full";

/// The spans of one folder.
pub struct Collector {
    path: PathBuf,
    gate: Option<Arc<Gate>>,
    bounds: Bounds,
    queue: mpsc::Sender<(Batch, Respond)>,
    room: Arc<Semaphore>,
    readers: Workers,
    shared: Arc<Shared>,
    /// The spans that were invalid.
    pub rejected: AtomicU64,
    /// The exports that were refused as a whole.
    pub refused: AtomicU64,
    /// The exports of which no peer has taken a copy.
    pub uncopied: AtomicU64,
}

/// A limit on the threads that do one kind of work.
pub struct Workers(Arc<Semaphore>);

/// The state of a collector, for operators.
#[derive(Serialize, Deserialize)]
pub struct Status {
    /// Why it cannot store spans now.
    pub problem: Option<String>,
    pub spans: u64,
    pub disk_bytes: u64,
    pub max_disk_bytes: u64,
    pub free_bytes: u64,
    pub damaged_bytes: u64,
    pub index_bytes: u64,
    pub accepted_spans: u64,
    pub rejected_spans: u64,
    pub refused_exports: u64,
    pub commits: u64,
}

#[derive(Default)]
struct Shared {
    view: Mutex<Arc<View>>,
    /// When the running commit began.
    committing: Mutex<Option<Instant>>,
    is_full: AtomicBool,
    accepted: AtomicU64,
    commits: AtomicU64,
    export_durations: Histogram,
}

impl Collector {
    /// Recovers a folder, or creates it. If the disk fails later, `failed` gets the reason.
    pub fn open(
        path: &Path,
        max_disk_mib: Option<u64>,
        gate: Option<Gate>,
        failed: tokio::sync::mpsc::UnboundedSender<Failure>,
    ) -> std::result::Result<Collector, Failure> {
        check_is_not_foreign(path)?;
        let folder_lock = node::log::lock(path).map_err(|why| Failure::new(why.to_string()))?;
        let max_disk_mib = max_disk_mib.map_or_else(|| disk_limit::recall(path), Ok)?;
        let bounds = Bounds::for_disk(max_disk_mib << 20);
        let gate = gate.map(Arc::new);
        let mut folder = DiskFiles::new(path, gate.clone()).for_sole_writer();
        let mut progress = ProgressLine::new();
        let report = |read: usize, all: usize| {
            progress.show(format_args!("{}: {read} of {all} segments read", path.display()));
        };
        let opened = Store::open_with_progress(&mut folder, bounds, None, report);
        progress.clear();
        let store = opened.map_err(|error| match error {
            OpenError::Files(error) => file::fail(path, describe(&error)),
            OpenError::Version(name, found) => file::fail(
                &path.join(name),
                format!("it has the unknown format {found}: use the release that wrote it"),
            ),
        })?;
        report_recovery(path, &store);
        // A collector on a full disk still serves reads.
        if let Err(why) = disk_limit::remember(path, max_disk_mib) {
            print_notice(format_args!("the next start needs --max-disk-mib again: {why}"));
        }
        let mut committer = Committer::new(store);
        let (shared, (queue, waiting)) = (Arc::<Shared>::default(), mpsc::channel());
        *lock(&shared.view) = Arc::new(committer.view());
        let (own, own_path) = (shared.clone(), path.to_owned());
        thread::spawn(move || {
            if let Err(error) = own.write(&mut committer, &mut folder, &waiting) {
                let why = format!("the disk has failed: {}", describe(&error));
                _ = failed.send(file::fail(&own_path, why));
            }
            drop(folder_lock);
        });
        let (room, readers) =
            (Arc::new(Semaphore::new(QUEUE_BYTES as usize)), Workers::new(READERS));
        let path = path.into();
        let (rejected, refused, uncopied) = Default::default();
        Ok(Collector {
            path,
            gate,
            bounds,
            queue,
            room,
            readers,
            shared,
            rejected,
            refused,
            uncopied,
        })
    }

    /// Returns once the spans are durable. After an error they may be stored, or not.
    pub async fn append(&self, batch: Batch) -> Result<()> {
        let bytes = batch.blocks.iter().map(|it| it.length()).sum::<u64>();
        let stored = async {
            // A small export takes more memory than its blocks.
            let weight = (bytes + 1024).min(QUEUE_BYTES.into()) as u32;
            let permit = self.room.clone().acquire_many_owned(weight).await.ok()?;
            let (sender, is_stored) = oneshot::channel();
            // The permit lasts as long as the blocks, also if the client has left.
            let respond = move |is_stored| drop((permit, sender.send(is_stored)));
            self.queue.send((batch, Box::new(respond))).ok()?;
            is_stored.await.ok()
        };
        let began = Instant::now();
        let result = timeout(COMMIT_TIMEOUT, stored).await;
        self.shared.export_durations.add(began.elapsed());
        let is_stored = result == Ok(Some(true));
        responses::count("export", if is_stored { Outcome::Ok } else { Outcome::Failed });
        let why = match result {
            Ok(Some(true)) => return Ok(()),
            Ok(Some(false)) => "is full",
            Ok(None) => "has failed",
            Err(_) => "is too slow",
        };
        Err(Refusal::unavailable(format!("The disk of this collector {why}. Try again.")))
    }

    /// Answers from the spans that are durable now.
    pub async fn answer(&self, question: Question) -> Result<Answer> {
        let (view, folder) = (lock(&self.shared.view).clone(), DiskFiles::new(&self.path, None));
        let answer = self.readers.run(move || view.answer(&question, &folder)).await?;
        answer.map_err(|why| Refusal::unavailable(format!("A read fails: {}.", describe(&why))))
    }

    pub fn export_durations(&self) -> &Histogram {
        &self.shared.export_durations
    }

    pub fn space(&self) -> Option<Space> {
        Space::measure(&self.path, self.gate.as_deref()).ok()?
    }

    pub fn status(&self) -> Status {
        let (shared, totals) = (&self.shared, lock(&self.shared.view).index().totals());
        let is_stalled = lock(&shared.committing).is_some_and(|it| it.elapsed() > COMMIT_TIMEOUT);
        let free_bytes =
            DiskFiles::new(&self.path, self.gate.clone()).space().unwrap_or_default().free;
        // A collector that is not ready gets no exports, which could show that it has room again.
        let has_failed = shared.is_full.load(Relaxed);
        let is_full = free_bytes == 0 || (has_failed && free_bytes < self.bounds.segment_bytes);
        let problems = [(is_stalled, "the disk does not respond"), (is_full, DISK_IS_FULL)];
        Status {
            problem: problems.iter().find(|it| it.0).map(|it| it.1.into()),
            spans: totals.spans,
            disk_bytes: totals.bytes,
            max_disk_bytes: self.bounds.disk_bytes,
            free_bytes,
            damaged_bytes: totals.damaged,
            index_bytes: totals.memory,
            accepted_spans: shared.accepted.load(Relaxed),
            rejected_spans: self.rejected.load(Relaxed),
            refused_exports: self.refused.load(Relaxed),
            commits: shared.commits.load(Relaxed),
        }
    }
}

impl Shared {
    fn write(
        &self,
        committer: &mut Committer<Respond>,
        folder: &mut DiskFiles,
        waiting: &mpsc::Receiver<(Batch, Respond)>,
    ) -> std::result::Result<(), Error> {
        for first in waiting {
            for (batch, respond) in [first].into_iter().chain(waiting.try_iter()) {
                committer.enqueue(batch, respond);
            }
            *lock(&self.committing) = Some(Instant::now());
            let effects = committer.commit(folder)?;
            *lock(&self.committing) = None;
            self.commits.fetch_add(1, Relaxed);
            effects.into_iter().for_each(|effect| self.carry_out(effect));
        }
        Ok(())
    }

    fn carry_out(&self, effect: Effect<Respond>) {
        match effect {
            Effect::Publish(view) => *lock(&self.view) = Arc::new(view),
            Effect::Acknowledge(respond, spans) => {
                self.is_full.store(false, Relaxed);
                self.accepted.fetch_add(spans, Relaxed);
                respond(true);
            }
            Effect::Refuse(respond) => {
                if !self.is_full.swap(true, Relaxed) {
                    print_notice("the disk is full: make room, or lower --max-disk-mib");
                }
                respond(false);
            }
        }
    }
}

impl Workers {
    pub fn new(count: usize) -> Workers {
        Workers(Arc::new(Semaphore::new(count)))
    }

    /// Does work on another thread, once it has its turn.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T> {
        let turn = self.0.clone().acquire_owned().await;
        // The turn lasts as long as the work, also if the client has left.
        let done = tokio::task::spawn_blocking(move || (work(), turn).0).await;
        done.map_err(|why| Refusal::unavailable(format!("The collector has failed: {why}.")))
    }
}

/// Returns whether a directory is that of a collector.
pub fn has_segments(path: &Path) -> bool {
    let mut entries = path.read_dir().into_iter().flatten().flatten();
    entries.any(|entry| entry.path().extension().is_some_and(|extension| extension == "spans"))
}

/// Refuses the directory of another system's node, or of a replica of Bayou.
pub fn check_is_not_foreign(path: &Path) -> std::result::Result<(), Failure> {
    if node::log::has_log(path) || path.join("log.db").exists() && !has_segments(path) {
        return Err(file::fail(path, "it has the data of another system: change --data"));
    }
    Ok(())
}

fn report_recovery(path: &Path, store: &Store) {
    node::private::warning(path).into_iter().for_each(print_notice);
    if store.discarded > 0 {
        let (path, bytes) = (path.display(), store.discarded);
        print_notice(format!("{path}: the last commit is incomplete; {bytes} bytes are cut off"));
    }
    for segment in store.index().segments().filter(|segment| segment.totals.damaged > 0) {
        let file = path.join(file_name(segment.number));
        let bytes = segment.totals.damaged;
        print_notice(format!(
            "{}: {bytes} bytes are damaged or missing, and their spans are lost",
            file.display()
        ));
    }
}

/// Returns an error as a part of a sentence.
pub fn describe(error: &Error) -> &str {
    match error {
        Error::Missing => "a file is missing",
        Error::Full => "the disk is full",
        Error::Failed(why) => why,
    }
}
