//! Measures the syncs of the disks with replicas. The chunkserver decides whether they are slow.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use files::Files;
use gfs::disk::{DiskArray, Health};
use gfs::node::Call;
use node::health::{Problem, SyncMeter};
use node::histogram::Histogram;
use node::{DiskFiles, Handle};

use super::{Process, lock, report};

/// The time between two measurements.
const INTERVAL: Duration = Duration::from_millis(500);

/// The file whose syncs measure a disk that gets no writes.
const SYNC_FILE: &str = "sync-test";

/// The disks of a node, in the order of its [`DiskArray`].
#[derive(Default)]
pub struct SyncTimes(Vec<TimedDisk>);

struct TimedDisk {
    files: DiskFiles,
    times: Arc<Histogram>,
    meter: SyncMeter,
    median: Option<Duration>,
}

/// The way to tell the measuring thread the verdict.
pub struct Verdict {
    node: Handle<Process>,
    is_slow: Arc<AtomicBool>,
}

impl SyncTimes {
    /// Adds a disk. Returns its files, whose syncs are now timed.
    pub fn add(&mut self, files: DiskFiles) -> DiskFiles {
        let times = Arc::<Histogram>::default();
        let files = files.with_sync_times(times.clone());
        self.0.push(TimedDisk {
            files: files.clone(),
            times,
            meter: SyncMeter::default(),
            median: None,
        });
        files
    }

    /// Reports the median of the slowest working disk whenever it changes, until the node stops.
    pub fn start(
        mut self,
        node: &Handle<Process>,
        array: Option<Arc<Mutex<DiskArray>>>,
    ) -> Verdict {
        let verdict = Verdict { node: node.clone(), is_slow: Arc::default() };
        let (node, is_slow) = (node.clone(), verdict.is_slow.clone());
        let has_failed =
            move |disk| array.as_ref().is_some_and(|it| lock(it).health(disk) == Health::Failed);
        thread::spawn(move || {
            let began = Instant::now();
            let mut reported = None;
            while !node.queue().is_stopping() {
                thread::park_timeout(INTERVAL);
                let must_sync = is_slow.load(Ordering::Relaxed);
                let working = self.0.iter_mut().enumerate().filter(|(disk, _)| !has_failed(*disk));
                let slowest = working.filter_map(|(_, it)| it.measure(began, must_sync)).max();
                if slowest != reported {
                    report(&node, &Call::SyncTime(slowest));
                    reported = slowest;
                }
            }
        });
        verdict
    }
}

impl TimedDisk {
    fn measure(&mut self, began: Instant, must_sync: bool) -> Option<Duration> {
        // A disk that was idle is not to blame, and other nodes do not measure theirs either.
        if must_sync && self.median.is_some() {
            _ = self.sync(); // The jobs and the array's own probes report errors.
        }
        self.median = self.meter.measure(began.elapsed(), &self.times);
        self.median
    }

    fn sync(&mut self) -> Result<(), files::Error> {
        self.files.create(SYNC_FILE)?;
        self.files.write(SYNC_FILE, 0, b"\n")?;
        self.files.sync(SYNC_FILE)
    }
}

impl Verdict {
    pub fn set(&self, is_slow: bool) {
        self.is_slow.store(is_slow, Ordering::Relaxed);
        let why = "a disk with replicas is much slower than those of its peers";
        let problem = is_slow.then(|| Problem::Impaired(why.into()));
        self.node.status().health().set("slow-replicas", problem);
    }
}
