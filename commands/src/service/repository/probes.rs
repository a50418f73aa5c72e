//! The metrics and probes of a scheduled or continuous backup.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use archive::Moment;
use net::LimitedPort;
use node::admin;
use node::health::Problem;
use node::metrics::Metrics;
use node::request_queue::lock;

use crate::failure::Failure;
use crate::print::print_notice;
use crate::program::runtime;

/// The age at which changes are late, as in `deploy/alerts.yaml`.
const LATE: Duration = Duration::from_secs(30);

/// A job that is repeated.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Job {
    Open,
    BackUp,
    ReadChanges,
    StoreChanges,
}

/// The state of the jobs.
pub struct Status {
    /// The time of the last good backup, or without one the start of this process.
    pub last_backup: Moment,
    /// The same for the last moment that can be restored, if changes are stored.
    pub last_change: Option<Moment>,
    interval: Duration,
    failures: BTreeMap<Job, String>,
}

impl Status {
    pub fn new(interval: Duration, is_continuous: bool) -> Status {
        let now = Moment::now();
        let last_change = is_continuous.then_some(now);
        Status { last_backup: now, last_change, interval, failures: BTreeMap::new() }
    }

    /// Records the end of an attempt, and prints it if the job begins or ceases to fail.
    pub fn note(&mut self, job: Job, failure: Option<String>) {
        let what = match job {
            Job::Open => "opening the repository",
            Job::BackUp => "the backup",
            Job::ReadChanges => "reading changes",
            Job::StoreChanges => "storing changes",
        };
        let Some(why) = failure else {
            if self.failures.remove(&job).is_some() {
                print_notice(format_args!("{what} works again"));
            }
            return;
        };
        let sentence = format!("{what} has failed: {why}");
        if self.failures.insert(job, sentence).is_none() || job == Job::BackUp {
            print_notice(format_args!("{what} has failed, and is tried again: {why}"));
        }
    }

    /// Returns a failure, or says that changes are late. A server that hangs causes no error soon.
    fn problem(&self) -> Option<String> {
        if let Some(failure) = self.failures.values().next() {
            return Some(failure.clone());
        }
        let last = self.last_change?;
        (Moment::now().since(last) > LATE).then(|| format!("no moment after {last} is stored"))
    }

    fn metrics(&self, system: &str) -> Metrics {
        let age = |time| Moment::now().since(time).as_secs() as i64;
        let mut metrics = Metrics::new(system);
        let help = "The age of the last good backup.";
        metrics.gauge("backup_age_seconds", help, age(self.last_backup));
        let help = "The intended time between two backups.";
        metrics.gauge("backup_interval_seconds", help, self.interval.as_secs() as i64);
        if let Some(time) = self.last_change {
            let help = "The age of the last moment that can be restored.";
            metrics.gauge("backup_changes_age_seconds", help, age(time));
        }
        metrics
    }
}

/// Opens the admin port. Its thread ends with the process.
pub fn listen(
    address: SocketAddr,
    system: &'static str,
    status: &Arc<Mutex<Status>>,
) -> Result<(), Failure> {
    let runtime = runtime()?;
    let port = runtime
        .block_on(async { LimitedPort::open(address, admin::MAX_CONNECTIONS) })
        .map_err(|why| Failure::new(format!("cannot open the admin port {address}: {why}")))?;
    let judged = status.clone();
    let measured = status.clone();
    let serving = admin::serve_probes(
        port,
        move || lock(&judged).problem().map(Problem::Impaired),
        move || lock(&measured).metrics(system),
    );
    thread::spawn(move || runtime.block_on(serving));
    Ok(())
}
